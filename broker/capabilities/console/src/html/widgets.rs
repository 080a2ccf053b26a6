//! Figures, curves and notices.

use maud::{Markup, Render, html};

use super::format::{clip, duration};
use super::url;
use crate::command::Command;
use crate::history::Series;

/// A longer command is not shown.
const COMMAND_BYTES_MAX: usize = 4_000;

/// The longest name that is shown whole, in bytes: that of a topic.
pub(crate) const NAME_MAX: usize = 249;

/// A part that the script refreshes.
pub(crate) fn live(content: impl Render) -> Markup {
    html! { div #live { (content) } }
}

/// Numbers with their names.
pub(crate) fn figures<const N: usize>(figures: [(&str, Markup); N]) -> Markup {
    html! { dl.figures { @for (name, value) in figures { div { dt { (name) } dd { (value) } } } } }
}

/// `tone` is `good`, `warn`, `bad` or `plain`.
pub(crate) fn badge(tone: &str, text: &str) -> Markup {
    html! { span class={ "badge " (tone) } { (text) } }
}

/// A message, in a tone as for a [`badge`].
pub(crate) fn notice(tone: &str, content: impl Render) -> Markup {
    html! { div class={ "notice " (tone) } { (content) } }
}

/// Stands in for a list without entries, and says what to do next.
pub(crate) fn empty(title: &str, next: impl Render) -> Markup {
    html! { div.empty { strong { (title) } p { (next) } } }
}

pub(crate) fn button(text: &str, href: &str) -> Markup {
    html! { a.button href=(href) { (text) } }
}

/// Links to the views of one thing: text, address, and whether it is shown.
pub(crate) fn tabs(
    label: &str,
    tabs: impl IntoIterator<Item = (&'static str, String, bool)>,
) -> Markup {
    html! {
        nav.tabs aria-label=(label) { @for (text, href, is_shown) in tabs {
            a href=(href) aria-current=[is_shown.then_some("page")] { (text) }
        } }
    }
}

/// A name of any length; a link needs some text.
pub(crate) fn name(text: &str) -> String {
    if text.trim().is_empty() {
        format!("“{}”", clip(text, NAME_MAX))
    } else {
        clip(text, NAME_MAX)
    }
}

pub(crate) fn topic_link(topic: &str) -> Markup {
    html! { a href=(url("/console/topic", &[("topic", topic)])) { (name(topic)) } }
}

pub(crate) fn command(command: &Command) -> Markup {
    let text = command.to_string();
    html! {
        @if text.len() > COMMAND_BYTES_MAX { p.muted { "The command is too long to be shown." } }
        @else { div.command { code { (text) } (copy_button("command")) } }
    }
}

/// A button that copies the preceding element. It is hidden until the script enables it.
pub(crate) fn copy_button(what: &str) -> Markup {
    html! { button.copy type="button" aria-label={ "Copy " (what) } hidden { "Copy" } }
}

/// A sparkline of a value, scaled from zero to its maximum.
pub(crate) fn curve(series: &Series, format: impl Fn(f64) -> String) -> Markup {
    let (Some((begin, _)), Some((end, _))) =
        (series.0.front(), series.0.iter().skip(1).next_back())
    else {
        return html! { span.curve {} };
    };
    let top = series.0.iter().map(|(_, value)| *value).fold(0.0, f64::max);
    let point = |(time, value): &(f64, f64)| {
        format!(
            "{:.0},{:.0} ",
            (time - begin) / (end - begin) * 99.0,
            23.0 - value / top.max(1.0) * 22.0
        )
    };
    let label = format!("At most {} in the last {}", format(top), duration(end - begin));
    html! {
        svg.curve viewBox="0 0 99 24" preserveAspectRatio="none" role="img" {
            title { (label) }
            polyline points=(series.0.iter().map(point).collect::<String>()) {}
        }
    }
}
