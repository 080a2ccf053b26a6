//! Forms. Fields show the parameter of their name, so that a form that is refused comes back as it
//! was filled in.

use maud::{Markup, Render, html};

use crate::context::{CONFIRM, Context};
use crate::submissions::ONCE;

/// A form that changes something. It is sent to its own page, with the parameters that say what it
/// is `about`.
pub(crate) fn form(cx: &Context<'_>, about: &[&str], fields: impl Render, submit: &str) -> Markup {
    post(cx, about, fields, "primary", submit)
}

/// A form that asks before something is done that cannot be undone.
pub(crate) fn confirmation(
    cx: &Context<'_>,
    about: &[&str],
    consequence: impl Render,
    submit: &str,
) -> Markup {
    post(cx, about, html! { p { (consequence) } }, "danger", submit)
}

/// A [`confirmation`] for which the user types the value of the first parameter in `about`. The
/// change checks that with [`Context::confirmed`].
pub(crate) fn deletion(
    cx: &Context<'_>,
    about: &[&str],
    consequence: impl Render,
    submit: &str,
) -> Markup {
    let fields = html! { p { (consequence) } (input(cx, CONFIRM, "Type its name to confirm", "")) };
    post(cx, about, fields, "danger", submit)
}

fn post(
    cx: &Context<'_>,
    about: &[&str],
    fields: impl Render,
    class: &str,
    submit: &str,
) -> Markup {
    html! {
        form.fields.card method="post" action=(cx.url_of(about)) {
            input type="hidden" name="csrf" value=(cx.csrf);
            input type="hidden" name=(ONCE) value=(cx.once);
            (fields)
            button class=(class) { (submit) }
        }
    }
}

/// A form that selects what its page shows.
pub(crate) fn filter(
    cx: &Context<'_>,
    about: &[&str],
    fields: impl Render,
    submit: &str,
) -> Markup {
    html! {
        form.filter action=(cx.path) role="search" aria-label="This page" {
            @for name in about { input type="hidden" name=(name) value=(cx.text(name)); }
            (fields)
            button { (submit) }
        }
    }
}

/// A field with its label, and below it a hint if that is not empty.
fn field(
    name: &str,
    label: &str,
    hint: &str,
    control: impl FnOnce(Option<String>) -> Markup,
) -> Markup {
    let hint_id = (!hint.is_empty()).then(|| format!("{name}-hint"));
    html! {
        div.field {
            label for=(name) { (label) }
            (control(hint_id.clone()))
            @if let Some(id) = hint_id { small id=(id) { (hint) } }
        }
    }
}

pub(crate) fn input(cx: &Context<'_>, name: &str, label: &str, hint: &str) -> Markup {
    field(name, label, hint, |hint| {
        html! {
            input id=(name) name=(name) value=(cx.field(name)) aria-describedby=[hint] autocomplete="off" autocapitalize="off" spellcheck="false";
        }
    })
}

pub(crate) fn textarea(cx: &Context<'_>, name: &str, label: &str, hint: &str) -> Markup {
    // Browsers drop the first line break.
    field(name, label, hint, |hint| {
        html! {
            textarea id=(name) name=(name) rows="4" aria-describedby=[hint] spellcheck="false" { "\n" (cx.field(name)) }
        }
    })
}

/// A password field. Its value is never sent back to the browser or put in a URL.
pub(crate) fn password(name: &str, label: &str) -> Markup {
    field(name, label, "", |_| {
        html! {
            input id=(name) name=(name) type="password" autocomplete="new-password" required data-secret;
        }
    })
}

/// As [`password`], for several lines.
pub(crate) fn secret_lines(name: &str, label: &str, hint: &str) -> Markup {
    field(name, label, hint, |hint| {
        html! {
            textarea id=(name) name=(name) rows="4" aria-describedby=[hint] spellcheck="false" autocomplete="off" data-secret {}
        }
    })
}

/// A choice of values, each with its text.
pub(crate) fn select<'a>(
    cx: &Context<'_>,
    name: &str,
    label: &str,
    choices: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Markup {
    field(name, label, "", |_| {
        html! {
            select id=(name) name=(name) { @for (value, text) in choices {
                option value=(value) selected[value == cx.field(name)] { (text) }
            } }
        }
    })
}

pub(crate) fn checkbox(cx: &Context<'_>, name: &str, label: &str) -> Markup {
    html! { label.check { input type="checkbox" name=(name) checked[!cx.field(name).is_empty()]; (label) } }
}
