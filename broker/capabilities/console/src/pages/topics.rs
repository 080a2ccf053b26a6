//! The list of topics, and new ones.

use std::collections::HashMap;

use maud::html;
use strandline_admin::previews::warning_of_creation;
use strandline_admin::topics;
use strandline_protocol::messages::MetadataRequest;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;
use strandline_security::ResourceType;
use strandline_security::{Operation, Resource};

use super::topic::{Summary, health};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::Result;
use crate::html::form::{filter, form, input, textarea};
use crate::html::format::{count, or_unknown, record_rate, size};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::{Key, Sorting};
use crate::html::url;
use crate::html::widgets::{empty, live, topic_link};

const COLUMNS: [&str; 8] = [
    "^Topic",
    "~State",
    "^~#Partitions",
    "~#Replicas",
    "^#Records",
    "~#Rate",
    "^#Local",
    "^~#In the bucket",
];

/// The topics that the user may describe, in any order.
pub(super) async fn all(cx: &Context<'_>) -> Result<Vec<MetadataResponseTopic>> {
    // Not `Client::metadata`, which would remember the leaders of all of them.
    let request =
        MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
    Ok(cx.client.request(&request).await?.topics)
}

pub(super) fn name_of(topic: &MetadataResponseTopic) -> &str {
    topic.name.as_deref().unwrap_or_default()
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (all, sorting) = (all(cx).await?, Sorting::new(cx, &COLUMNS));
    let mut topics: Vec<_> = all.iter().filter(|topic| cx.matches(name_of(topic))).collect();
    topics.sort_unstable_by_key(|topic| name_of(topic));
    let sizes = match sorting.by {
        "Topic" | "Partitions" => HashMap::new(),
        _ => cx.console.options.usages.sizes().await,
    };
    let size_of =
        |topic: &MetadataResponseTopic| sizes.get(&topic.topic_id.0).copied().unwrap_or_default();
    let mut topics: Vec<_> = topics.into_iter().map(|topic| (topic, size_of(topic))).collect();
    sorting.sort(
        &mut topics,
        |(topic, [records, local_bytes, tiered_bytes]), column| match column {
            "Partitions" => Key::number(topic.partitions.len()),
            "Records" => Key::number(*records),
            "Local" => Key::number(*local_bytes),
            "In the bucket" => Key::number(*tiered_bytes),
            _ => Key::Text(name_of(topic)),
        },
    );
    let topics: Vec<_> = topics.into_iter().map(|(topic, _)| topic).collect();
    let (shown, pager) = paging::page(cx, &topics, |topic| name_of(topic).len())?;
    let ids: Vec<_> = shown.iter().map(|topic| topic.topic_id).collect();
    let replicas = cx.console.options.usages.replicas(&ids).await;
    let rows = shown.iter().zip(&replicas).map(|(topic, replicas)| {
        let summary = Summary::new(cx, topic, replicas);
        html! {
            th scope="row" { (topic_link(name_of(topic))) } td { (health(&topic.partitions)) }
            td.n { (count(topic.partitions.len())) }
            td.n { (topic.partitions.first().map_or(0, |first| first.replica_nodes.len())) }
            td.n { (or_unknown(summary.records, count)) }
            td.n { (or_unknown(summary.rates.last(), record_rate)) }
            td.n { (or_unknown(summary.local_bytes, size)) } td.n { (or_unknown(summary.tiered_bytes, size)) }
        }
    });
    let may_create = cx.may(Operation::Create, Resource::CLUSTER)
        || cx.console.options.authorizer.check_any(
            cx.user.caller(),
            Operation::Create,
            ResourceType::Topic,
        );
    let list = match (all.is_empty(), shown.is_empty()) {
        (true, _) if may_create => {
            empty("No topics yet", "Create one, and produce a first record to it.")
        }
        (true, _) => empty(
            "No topics",
            "There are no topics that you have permission to describe. Ask an operator for an \
                 ACL.",
        ),
        (_, true) => empty("No topic matches the filter", "Try a shorter part of the name."),
        _ => html! { (sorting.table("Topics", rows)) (pager) },
    };
    let body = html! { @if !all.is_empty() { (filter(cx, &Sorting::PARAMETERS, input(cx, "q", "Name contains", ""), "Filter")) } (live(list)) };
    let (command, wanted) = (cx.command("topic list"), cx.text("q").trim());
    let command =
        if wanted.is_empty() { command } else { command.argument(&format!("*{wanted}*")) };
    Ok(Page::new("Topics", body)
        .action(may_create, "Create topic", "/console/topics/new")
        .action(
            may_create && cx.may(Operation::Alter, Resource::CLUSTER),
            "Undelete",
            "/console/topics/undelete",
        )
        .command(command))
}

fn creation(cx: &Context<'_>) -> Command {
    let command = cx.command("topic create").argument(cx.text_or("name", "NAME"));
    let command = command.optional("--partitions", cx.text("partitions").trim());
    let command = command.optional("--replication-factor", cx.text("replicas").trim());
    cx.lines("configs").iter().fold(command, |command, config| command.option("--set", config))
}

pub(super) fn new(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (input(cx, "name", "Name", "Letters, digits, dots, dashes and underscores."))
        (input(cx, "partitions", "Partitions", "Empty for the broker's default."))
        (input(cx, "replicas", "Replicas", "Replicas per partition. Empty for the broker's default."))
        (textarea(cx, "configs", "Configs", "One on each line, such as retention.ms=7d"))
    };
    let page = Page::new("Create topic", form(cx, &[], fields, "Create topic"));
    Ok(page.below("Topics", "/console/topics").command(creation(cx)))
}

pub(super) async fn create(cx: &Context<'_>) -> Result<Done> {
    let (topic, configs) = (cx.required("name")?, cx.lines("configs"));
    topics::create(&cx.client, topic, cx.number("partitions")?, cx.number("replicas")?, &configs)
        .await?;
    let mut text = format!("Created {topic}.");
    text.extend(warning_of_creation(topic, &configs).map(|warning| format!(" {warning}")));
    Ok(Done::new(url("/console/topic", &[("topic", topic)]), text, creation(cx)))
}
