//! What a change would delete.

use maud::{Markup, html};
use strandline_admin::configs::{Owner, alter_humane};
use strandline_admin::previews::{Preview, describe, preview};
use strandline_admin_api::types::{DeletingChange, Loss};

use super::form::checkbox;
use super::widgets::notice;
use crate::context::Context;
use crate::error::{Error, Result};

/// The topics whose losses a page spells out.
const SHOWN_MAX: usize = 20;

/// The checkbox with which the user accepts them.
const ACCEPTS: &str = "deletes";

/// What emptying or deleting the page's topic would delete, or why the topic refuses that.
pub(crate) async fn of_topic(cx: &Context<'_>, change: DeletingChange) -> Result<Markup> {
    let preview =
        preview(&cx.client, &[Owner::Topic(cx.text("topic"))], change, &[], false).await?;
    Ok(preview
        .allowed()
        .map_or_else(|error| notice("warn", format!("{error:#}")), |found| list(&found.losses)))
}

/// What the change of a config in a form would delete, with a checkbox to accept it. The form has
/// none before it was sent.
pub(crate) async fn of_config(cx: &Context<'_>, owner: Owner<'_>) -> Result<Markup> {
    let losses = match cx.given("value") {
        Some(_) => config_preview(cx, owner).await?.losses,
        None => Vec::new(),
    };
    Ok(
        html! { @if !losses.is_empty() { (list(&losses)) (checkbox(cx, ACCEPTS, "Delete these records")) } },
    )
}

/// Makes the change of a config in a form, and returns the message for the user. It fails if it
/// deletes records and the user has not accepted that.
pub(crate) async fn alter_config(cx: &Context<'_>, owner: Owner<'_>) -> Result<String> {
    let Preview { losses, mut warnings, .. } = config_preview(cx, owner).await?;
    if cx.text(ACCEPTS).is_empty() && !losses.is_empty() {
        return Err(Error::invalid(
            "Nothing was changed yet, because this deletes records. Confirm it below.",
        ));
    }
    alter_humane(&cx.client, owner, config(cx)?, false).await?;
    warnings.insert(0, format!("Changed {}.", cx.text("config")));
    Ok(warnings.join(" "))
}

fn config(cx: &Context<'_>) -> Result<[(String, Option<String>); 1]> {
    let value = cx.text("unset").is_empty().then(|| cx.text("value").trim().to_owned());
    Ok([(cx.required("config")?.to_owned(), value)])
}

async fn config_preview(cx: &Context<'_>, owner: Owner<'_>) -> Result<Preview> {
    Ok(preview(&cx.client, &[owner], DeletingChange::Alter, &config(cx)?, false).await?)
}

fn list(losses: &[Loss]) -> Markup {
    html! {
        @for loss in losses.iter().take(SHOWN_MAX) { (notice("warn", describe(loss))) }
        @if losses.len() > SHOWN_MAX { (notice("warn", format!("{} more topics lose records.", losses.len() - SHOWN_MAX))) }
    }
}
