//! Clones, undeletes, offloads and empties topics.

use maud::html;
use strandline_admin::timestamp::timestamp;
use strandline_admin::topics;
use strandline_admin_api::types::{
    CloneTopic, DeletingChange, OffloadTopic, StoredTopic, UndeleteTopic,
};

use super::topic::{address, describe};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{deletion, form, input};
use crate::html::format::counted;
use crate::html::layout::Page;
use crate::html::{losses, url};

/// The parameter `at`, in ms since 1970.
fn time(cx: &Context<'_>) -> Result<Option<i64>> {
    let text = Some(cx.text("at").trim()).filter(|text| !text.is_empty());
    text.map(timestamp)
        .transpose()
        .map_err(|reason| Error::invalid(format!("Invalid time: {reason}.")))
}

fn made(topic: &StoredTopic, command: Command) -> Result<Done> {
    let summary = topic.summary().map_err(|failure| Error::invalid(format!("{failure}.")))?;
    Ok(Done::new(url("/console/topic", &[("topic", &topic.name)]), format!("{summary}."), command))
}

fn cloning(cx: &Context<'_>) -> Command {
    let command = cx.admin_command("topic clone").argument(cx.text("topic"));
    command.argument(cx.text_or("name", "NAME")).optional("--at", cx.text("at").trim())
}

pub(super) fn clone_form(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        p { "A clone shares the records in the object store instead of copying them. Afterwards, either topic can change without affecting the other." }
        (input(cx, "name", "Name of the clone", ""))
        (input(cx, "at", "As it was at", "An age such as 2h, or a date. Empty for now."))
    };
    let page = Page::new("Clone topic", form(cx, &["topic"], fields, "Clone topic"));
    Ok(page.below(cx.required("topic")?, &address(cx, "")).command(cloning(cx)))
}

pub(super) async fn clone(cx: &Context<'_>) -> Result<Done> {
    let (source, name) = (cx.required("topic")?.to_owned(), cx.required("name")?.to_owned());
    made(&cx.api().call(CloneTopic { source, name, at_ms: time(cx)? }).await?, cloning(cx))
}

fn undeletion(cx: &Context<'_>) -> Command {
    let command = cx.admin_command("topic undelete").argument(cx.text_or("name", "NAME"));
    command.optional("--at", cx.text("at").trim())
}

pub(super) fn undelete_form(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        p { "A deleted topic can be restored from the object store for tier.trash.retention, one day by default." }
        (input(cx, "name", "Name", ""))
        (input(cx, "at", "Existed at", "An age such as 2h, or a date. Empty for the topic of this name that was deleted last."))
    };
    let page = Page::new("Undelete topic", form(cx, &[], fields, "Undelete topic"));
    Ok(page.below("Topics", "/console/topics").command(undeletion(cx)))
}

pub(super) async fn undelete(cx: &Context<'_>) -> Result<Done> {
    let request = UndeleteTopic { name: cx.required("name")?.to_owned(), at_ms: time(cx)? };
    made(&cx.api().call(request).await?, undeletion(cx))
}

fn offloading(cx: &Context<'_>) -> Command {
    cx.admin_command("tier offload").argument(cx.text("topic"))
}

pub(super) fn offload_form(cx: &Context<'_>) -> Result<Page> {
    let text = html! {
        p { "This uploads all records and deletes their local copies, so that consumers read them from the bucket. It also empties the brokers' caches of the bucket, for all topics." }
    };
    let page = Page::new("Offload topic", form(cx, &["topic"], text, "Offload topic"));
    Ok(page.below(cx.required("topic")?, &address(cx, "")).command(offloading(cx)))
}

pub(super) async fn offload(cx: &Context<'_>) -> Result<Done> {
    let name = cx.required("topic")?;
    cx.api().call(OffloadTopic { name: name.to_owned(), broker: None, dry_run: None }).await?;
    let text = format!("The records of {name} are now read from the bucket.");
    Ok(Done::new(address(cx, ""), text, offloading(cx)))
}

fn emptying(cx: &Context<'_>) -> Command {
    cx.command("topic empty").argument(cx.text("topic"))
}

pub(super) async fn empty_form(cx: &Context<'_>) -> Result<Page> {
    let (id, topic) = (describe(cx).await?.topic_id, cx.text("topic"));
    let text = html! {
        "This deletes all records of " strong { (topic) } ". The topic keeps its configs, and new records continue its offsets."
        input type="hidden" name="id" value=(id);
    };
    let losses = losses::of_topic(cx, DeletingChange::Empty).await?;
    let page = Page::new(
        "Empty topic",
        html! { (losses) (deletion(cx, &["topic"], text, "Empty topic")) },
    );
    Ok(page.below(topic, &address(cx, "")).command(emptying(cx)))
}

pub(super) async fn empty(cx: &Context<'_>) -> Result<Done> {
    describe(cx).await?;
    let topic = cx.confirmed("topic")?;
    let offsets = topics::empty(&cx.client, topic, false).await?;
    Ok(Done::new(
        address(cx, ""),
        format!("Deleted {} of {topic}.", counted(offsets, "offset")),
        emptying(cx),
    ))
}
