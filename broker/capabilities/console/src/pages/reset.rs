//! Resets the offsets of a group. The form carries the offsets of the preview, so that exactly
//! those are set.

use maud::{Markup, html};
use strandline_admin::offsets::{self, Target};

use super::groups::{address, id};
use super::topic::describe;
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{confirmation, filter, input};
use crate::html::format::{count, counted, or_unknown};
use crate::html::layout::Page;
use crate::html::table::table;

/// Partitions whose changes are listed.
const LISTED_MAX: usize = 300;

/// Offsets by partition, as a parameter.
pub(super) fn format_offsets(offsets: impl Iterator<Item = (i32, i64)>) -> String {
    offsets.map(|(partition, offset)| format!("{partition}.{offset}")).collect::<Vec<_>>().join("_")
}

pub(super) fn parse_offsets(text: &str) -> Result<Vec<(i32, i64)>> {
    let pair = |text: &str| {
        let (partition, offset) = text.split_once('.')?;
        Some((partition.parse().ok()?, offset.parse().ok().filter(|offset| *offset >= 0)?))
    };
    text.split('_')
        .map(pair)
        .collect::<Option<_>>()
        .ok_or_else(|| Error::invalid("The offsets are malformed."))
}

fn command(cx: &Context<'_>) -> Command {
    let command = cx
        .command("group reset")
        .argument(cx.text("group"))
        .option("--topic", cx.text_or("topic", "TOPIC"));
    command.option("--to", cx.text_or("to", "earliest").trim()).flag("--execute")
}

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let group = id(cx)?;
    let fields = html! {
        (input(cx, "topic", "Topic", ""))
        (input(cx, "to", "Reset to", "earliest, latest, an offset, @1h, or @ followed by a date"))
    };
    let preview = match cx.text("to").is_empty() {
        true => {
            html! { p.muted { "Nothing changes before you have seen a preview. Stop the members of the group first." } }
        }
        false => {
            preview(cx, group).await.unwrap_or_else(|error| crate::html::layout::refusal(&error))
        }
    };
    let body = html! { (filter(cx, &["group"], fields, "Preview")) (preview) };
    Ok(Page::new("Reset offsets", body).below(group, &address("", group)).command(command(cx)))
}

async fn preview(cx: &Context<'_>, group: &str) -> Result<Markup> {
    let (topic, to) = (describe(cx).await?, Target::parse(cx.text("to").trim())?);
    let plan = offsets::plan_reset(&cx.client, group, cx.text("topic"), to).await?;
    let rows = plan.iter().take(LISTED_MAX).map(|change| html! {
        th scope="row" { (change.partition) } td.n { (or_unknown(change.before, count)) } td.n { (count(change.after)) }
        td.n { (count((change.range.end - change.after).max(0))) }
    });
    let text = html! {
        "This sets the offsets above"
        @if plan.len() > LISTED_MAX { ", and those of " (counted(plan.len() - LISTED_MAX, "more partition")) }
        ", even if records arrive in the meantime."
        input type="hidden" name="id" value=(topic.topic_id);
        input type="hidden" name="offsets" value=(format_offsets(plan.iter().map(|of| (of.partition, of.after))));
    };
    Ok(html! {
        (table("Preview", &["Partition", "#Before", "#After", "#Lag after"], rows))
        @if let Some(warning) = offsets::repeat_warning(&plan) { (crate::html::widgets::notice("warn", format!("With this reset, {warning}."))) }
        (confirmation(cx, &["group", "topic", "to"], text, "Reset offsets"))
    })
}

pub(super) async fn execute(cx: &Context<'_>) -> Result<Done> {
    let group = id(cx)?;
    describe(cx).await?;
    offsets::reset(&cx.client, group, cx.text("topic"), &parse_offsets(cx.text("offsets"))?)
        .await?;
    Ok(Done::new(address("", group), "The offsets are reset.", command(cx)))
}
