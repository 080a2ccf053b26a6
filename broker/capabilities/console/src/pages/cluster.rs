//! The brokers, replicas that move between them, drains and upgrades.

use maud::{Markup, html};
use strandline_admin::departure::set_drain;
use strandline_admin::pages::skews;
use strandline_admin_api::types::{
    Broker, BrokerState, Cluster, FinalizeLevel, GetCluster, GetLevel, GetTraffic, ListDepartures,
    ListMoves,
};
use strandline_security::Operation;

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::Result;
use crate::html::form::{confirmation, form};
use crate::html::format::{UNKNOWN, byte_rate, count, joined, or_unknown, size};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, empty, live, notice};

const PAGE: &str = "/console/cluster";

pub(super) fn state_badge(broker: &Broker) -> Markup {
    let tone = match broker.state {
        BrokerState::Up => "good",
        BrokerState::Draining => "warn",
        BrokerState::Down => "bad",
    };
    badge(tone, broker.state.word())
}

pub(super) async fn status(cx: &Context<'_>) -> Result<Cluster> {
    Ok(cx.api().call(GetCluster {}).await?)
}

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let (status, api) = (status(cx).await?, cx.api());
    let (leaving, moves) =
        tokio::try_join!(api.all(ListDepartures::default()), api.all(ListMoves::default()))?;
    let traffic = api.call(GetTraffic {}).await?;
    let rate = |bytes: Option<u64>| or_unknown(bytes, |bytes| byte_rate(bytes as f64));
    let may_drain = cx.may_operate(Operation::AlterConfigs);
    let brokers = status.brokers.iter().map(|broker| {
        let (id, is_leaving) = (broker.id.to_string(), leaving.iter().any(|of| of.broker == broker.id));
        let href = url("/console/cluster/drain", &[("broker", &id), ("undo", if is_leaving { "on" } else { "" })]);
        let rates = traffic.brokers.iter().find(|rates| rates.broker == broker.id);
        html! {
            th scope="row" { (id) } td { (state_badge(broker)) } td { (broker.address.as_deref().unwrap_or(UNKNOWN)) } td { (broker.role()) }
            td.n { (or_unknown(broker.behind, count)) } td.n { (count(broker.partitions)) } td.n { (broker.groups_percent) " %" }
            td.n { (rate(rates.map(|rates| rates.in_bytes_per_second))) } td.n { (rate(rates.map(|rates| rates.out_bytes_per_second))) }
            td.links { @if may_drain { a href=(href) { @if is_leaving { "Undo drain" } @else { "Drain" } } } }
        }
    });
    let (shown, pager) = paging::page(cx, &moves, |of| of.topic.len())?;
    let moving = shown.iter().map(|of| html! {
        th scope="row" { @if let Some(tenant) = &of.tenant { (tenant) "/" } (of.topic) "-" (of.partition) } td { (joined(&of.from)) } td { (joined(&of.to)) } td { (of.copied(size)) } td { (of.reason) }
    });
    let columns = [
        "Broker",
        "State",
        "Clients connect to",
        "Metadata",
        "#Entries behind",
        "#Partitions led",
        "#Groups",
        "#In",
        "#Out",
        "Actions",
    ];
    let body = live(html! {
        p.muted { "Cluster " code { (status.cluster_id) } @if let Some(id) = status.metadata_leader { ". Broker " (id) " leads the metadata." } }
        @for fault in &status.faults { (notice("bad", &fault.message)) }
        @for skew in skews(&traffic) { (notice("warn", skew)) }
        (table("Brokers", &columns, brokers))
        h2 { "Moves" }
        @for of in &leaving { (notice("warn", format!("Broker {} {of}", of.broker))) }
        @if shown.is_empty() { (empty("No replicas are moving", "Replicas move when a broker is added or drained.")) }
        @else { (table("Moves", &["Partition", "From brokers", "To brokers", "Copied", "Reason"], moving)) (pager) }
    });
    let page = Page::new("Cluster", body)
        .action(
            cx.may_operate(Operation::DescribeConfigs),
            "Broker settings",
            "/console/cluster/settings",
        )
        .action(true, "Upgrade", "/console/cluster/upgrade");
    Ok(page.command(cx.admin_command("cluster status")).command(cx.admin_command("cluster moves")))
}

fn draining(cx: &Context<'_>, broker: i32) -> Command {
    let command = cx.command("cluster drain").argument(&broker.to_string());
    if cx.text("undo").is_empty() { command } else { command.flag("--undo") }
}

pub(super) fn drain_form(cx: &Context<'_>) -> Result<Page> {
    let broker: i32 = cx.required_number("broker")?;
    let (title, text) = match cx.text("undo").is_empty() {
        true => (
            format!("Drain broker {broker}"),
            "All its replicas move to other brokers without interrupting clients. After that, it \
             can be stopped and removed.",
        ),
        false => {
            (format!("Undo the drain of broker {broker}"), "It can be assigned partitions again.")
        }
    };
    let page = Page::new(&title, form(cx, &["broker", "undo"], html! { p { (text) } }, &title));
    Ok(page.below("Cluster", PAGE).command(draining(cx, broker)))
}

pub(super) async fn drain(cx: &Context<'_>) -> Result<Done> {
    let (broker, is_drained) = (cx.required_number::<i32>("broker")?, cx.text("undo").is_empty());
    set_drain(&cx.client, broker, is_drained).await?;
    let state = if is_drained { "is being drained" } else { "can be assigned partitions again" };
    Ok(Done::new(PAGE, format!("Broker {broker} {state}."), draining(cx, broker)))
}

pub(super) async fn upgrade_form(cx: &Context<'_>) -> Result<Page> {
    let level = cx.api().call(GetLevel {}).await?;
    let is_open = !level.is_final();
    let body = html! {
        (notice(if is_open { "warn" } else { "good" }, format!("This broker has version {}; {level}.", env!("CARGO_PKG_VERSION"))))
        p.prose { "To upgrade, install the new version on one broker at a time. Then finalize the \
             upgrade here." }
        @for line in level.preview(size) { p.prose { (line) } }
        @if is_open && cx.may_operate(Operation::Alter) {
            (confirmation(cx, &[], "After this, no broker can be downgraded to the previous version.", "Finalize upgrade"))
        }
    };
    let command = cx.admin_command("cluster upgrade");
    Ok(Page::new("Upgrade", body).below("Cluster", PAGE).command(if is_open {
        command.flag("--finalize")
    } else {
        command
    }))
}

pub(super) async fn upgrade(cx: &Context<'_>) -> Result<Done> {
    cx.api().call(FinalizeLevel {}).await?;
    Ok(Done::new(
        cx.path,
        "The upgrade is finalized.",
        cx.admin_command("cluster upgrade").flag("--finalize"),
    ))
}
