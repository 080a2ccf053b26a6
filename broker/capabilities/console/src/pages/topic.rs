//! One topic: its partitions, more of them, and its deletion.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use maud::{Markup, html};
use strandline_admin::topics;
use strandline_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use strandline_security::{Operation, Resource};

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::history::Series;
use crate::html::form::{self, form, input};
use crate::html::format::{count, or_unknown, record_rate, size};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::placement;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, curve, figures, live, tabs};
use crate::usage::Replica;

/// By partition and broker.
type Replicas = BTreeMap<(i32, i32), Replica>;

/// The sums over the leaders of a topic; `None` while one of them does not answer.
#[derive(Debug)]
pub(super) struct Summary {
    pub(super) records: Option<i64>,
    pub(super) local_bytes: Option<f64>,
    pub(super) tiered_bytes: Option<f64>,
    pub(super) rates: Series,
}

impl Summary {
    pub(super) fn new(
        cx: &Context<'_>,
        topic: &MetadataResponseTopic,
        replicas: &Replicas,
    ) -> Self {
        let leaders =
            || topic.partitions.iter().map(|of| replicas.get(&(of.partition_index, of.leader_id)));
        let sum = |value: fn(&Replica) -> f64| {
            leaders().map(|leader| leader.map(value)).sum::<Option<f64>>()
        };
        Self {
            records: leaders().try_fold(0_i64, |sum, of| {
                Some(sum.saturating_add((of?.high_watermark - of?.start).max(0)))
            }),
            local_bytes: sum(|of| of.local_bytes as f64),
            tiered_bytes: sum(|of| of.tiered_bytes as f64),
            rates: cx
                .console
                .history
                .record(topic.topic_id, sum(|of| of.high_watermark as f64))
                .rates(),
        }
    }
}

pub(super) fn health(partitions: &[MetadataResponsePartition]) -> Markup {
    if partitions.iter().any(|partition| partition.leader_id < 0) {
        badge("bad", "offline")
    } else if partitions
        .iter()
        .any(|partition| partition.isr_nodes.len() < partition.replica_nodes.len())
    {
        badge("warn", "under-replicated")
    } else {
        badge("good", "in sync")
    }
}

/// The topic of the page. With the parameter `id` it must still be that one, and not another of its
/// name.
pub(super) async fn describe(cx: &Context<'_>) -> Result<MetadataResponseTopic> {
    let topic = topics::describe(&cx.client, cx.required("topic")?).await?;
    if cx.given("id").is_some_and(|id| id != topic.topic_id.to_string()) {
        return Err(Error::new(
            StatusCode::CONFLICT,
            "The topic was deleted and recreated in the meantime. Reload the page and start again.",
        ));
    }
    Ok(topic)
}

/// The parameter `partition`, which the topic must have.
pub(super) fn partition_of(cx: &Context<'_>, topic: &MetadataResponseTopic) -> Result<Option<i32>> {
    match cx.number::<i32>("partition")? {
        Some(wanted) if topic.partitions.iter().all(|of| of.partition_index != wanted) => {
            Err(Error::not_found(format!("{} has no partition {wanted}.", cx.text("topic"))))
        }
        partition => Ok(partition),
    }
}

/// The address of a page of this topic, such as `/records`.
pub(super) fn address(cx: &Context<'_>, page: &str) -> String {
    url(&format!("/console/topic{page}"), &[("topic", cx.text("topic"))])
}

/// A page with the tabs and buttons of the topic.
pub(super) fn tabbed(cx: &Context<'_>, body: &Markup) -> Page {
    let may = |operation| cx.may(operation, Resource::topic(cx.text("topic")));
    let all = [
        ("Partitions", "", Operation::Describe),
        ("Records", "/records", Operation::Read),
        ("Consumers", "/consumers", Operation::Describe),
        ("Configs", "/configs", Operation::DescribeConfigs),
    ];
    let offered = all.into_iter().filter(|(.., operation)| may(*operation));
    let offered = offered.map(|(text, page, _)| {
        (text, address(cx, page), cx.path.strip_prefix("/console/topic") == Some(page))
    });
    Page::new(cx.text("topic"), html! { (tabs("Topic", offered)) (body) })
        .below("Topics", "/console/topics")
        .action(may(Operation::Write), "Produce", &address(cx, "/produce"))
        .action(may(Operation::Alter), "Add partitions", &address(cx, "/partitions"))
        .action(
            may(Operation::Read) && cx.may(Operation::Alter, Resource::CLUSTER),
            "Clone",
            &address(cx, "/clone"),
        )
        .action(
            cx.console.options.usages.tier.is_some() && cx.may_operate(Operation::Alter),
            "Offload",
            &address(cx, "/offload"),
        )
        .action(may(Operation::Delete), "Empty", &address(cx, "/empty"))
        .action(may(Operation::Delete), "Delete", &address(cx, "/delete"))
}

pub(super) async fn partitions(cx: &Context<'_>) -> Result<Page> {
    let topic = describe(cx).await?;
    let replicas =
        cx.console.options.usages.replicas(&[topic.topic_id]).await.pop().unwrap_or_default();
    let summary = Summary::new(cx, &topic, &replicas);
    let (shown, pager) = paging::page(cx, &topic.partitions, |_| 0)?;
    let rows = shown.iter().map(|partition| row(partition, &replicas));
    let columns = [
        "Partition",
        "~Leader",
        "Replicas",
        "~#Start",
        "#End",
        "#Local",
        "~#In the bucket",
        "~Offsets",
    ];
    let body = live(html! {
        (figures([
            ("Records", html! { (or_unknown(summary.records, count)) }),
            ("Rate", html! { (or_unknown(summary.rates.last(), record_rate)) (curve(&summary.rates, record_rate)) }),
            ("Local", html! { (or_unknown(summary.local_bytes, size)) }),
            ("In the bucket", html! { (or_unknown(summary.tiered_bytes, size)) }),
        ]))
        (table("Partitions", &columns, rows)) (placement::legend()) (pager)
        p.muted { "These sizes count batches as they are stored, after packing, so consumers can get several times as many bytes. The bucket compresses them further, so its objects can be smaller." }
    });
    let command = |of: &str| cx.command(of).argument(cx.text("topic"));
    Ok(tabbed(cx, &body).command(command("topic describe")).command(command("tier ls")))
}

fn row(partition: &MetadataResponsePartition, replicas: &Replicas) -> Markup {
    let on = |broker: i32| replicas.get(&(partition.partition_index, broker));
    let leader = on(partition.leader_id);
    let replica = |broker: i32| {
        let lag = leader.zip(on(broker)).map(|(leader, own)| (leader.end - own.end).max(0));
        match (partition.isr_nodes.contains(&broker), lag) {
            (true, Some(0) | None) => badge("plain", &broker.to_string()),
            (true, Some(lag)) => badge("plain", &format!("{broker}: {} behind", count(lag))),
            (false, Some(lag)) => {
                badge("warn", &format!("{broker}: out of sync, {} behind", count(lag)))
            }
            (false, None) => badge("bad", &format!("{broker}: out of sync")),
        }
    };
    html! {
        th scope="row" { (partition.partition_index) }
        td { @if partition.leader_id < 0 { (badge("bad", "none")) } @else { "Broker " (partition.leader_id) } }
        td { @for broker in &partition.replica_nodes { (replica(*broker)) " " } }
        td.n { (or_unknown(leader.map(|of| of.start), count)) }
        td.n { (or_unknown(leader.map(|of| of.high_watermark), count)) }
        td.n { (or_unknown(leader.map(|of| of.local_bytes as f64), size)) }
        td.n { (or_unknown(leader.map(|of| of.tiered_bytes as f64), size)) }
        td { @if let Some(leader) = leader { (placement::bar(leader)) } }
    }
}

fn growth(cx: &Context<'_>) -> Command {
    cx.command("topic alter")
        .argument(cx.text("topic"))
        .option("--partitions", cx.text_or("partitions", "N").trim())
}

pub(super) async fn grow_form(cx: &Context<'_>) -> Result<Page> {
    let now = describe(cx).await?.partitions.len();
    let hint = format!(
        "The topic has {now} now. Adding partitions changes which partition a key maps to, and \
         cannot be undone."
    );
    let body =
        form(cx, &["topic"], input(cx, "partitions", "Total partitions", &hint), "Add partitions");
    Ok(Page::new("Add partitions", body)
        .below(cx.text("topic"), &address(cx, ""))
        .command(growth(cx)))
}

pub(super) async fn grow(cx: &Context<'_>) -> Result<Done> {
    let (topic, partitions) = (cx.required("topic")?, cx.required_number("partitions")?);
    topics::add_partitions(&cx.client, topic, partitions, false).await?;
    Ok(Done::new(address(cx, ""), format!("{topic} has {partitions} partitions."), growth(cx)))
}

fn deletion(cx: &Context<'_>) -> Command {
    cx.command("topic delete").argument(cx.text("topic"))
}

pub(super) async fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let id = describe(cx).await?.topic_id;
    let text = html! { "This deletes " strong { (cx.text("topic")) } " with all its records." input type="hidden" name="id" value=(id); };
    let losses =
        crate::html::losses::of_topic(cx, strandline_admin_api::types::DeletingChange::Delete)
            .await?;
    let page = Page::new(
        "Delete topic",
        html! { (losses) (form::deletion(cx, &["topic"], text, "Delete topic")) },
    );
    Ok(page.below(cx.text("topic"), &address(cx, "")).command(deletion(cx)))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    describe(cx).await?;
    topics::delete(&cx.client, cx.confirmed("topic")?).await?;
    Ok(Done::new("/console/topics", format!("Deleted {}.", cx.text("topic")), deletion(cx)))
}
