//! The start page: cluster health, and what to do about each problem.

use std::collections::BTreeMap;

use maud::{Markup, html};
use strandline_admin_api::types::Cluster;
use strandline_admin_api::types::{GetHealth, Health, HealthFinding, Severity};
use strandline_security::{Operation, Resource};

use super::cluster;
use crate::context::Context;
use crate::error::Result;
use crate::html::format::{byte_rate, clip, count, duration, joined, or_unknown, size};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::widgets::{curve, empty, figures, live, notice};
use crate::usage::{Question, Usage};

/// Warnings that are shown, of all brokers together.
const WARNINGS_MAX: usize = 12;

/// Findings that are shown.
const FINDINGS_MAX: usize = 20;

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    if !cx.may_operate(Operation::Describe) {
        return own(cx).await;
    }
    let usages = &cx.console.options.usages;
    let (status, usage) = tokio::join!(cluster::status(cx), usages.read(&Question::Broker));
    let (status, history) = (status?, &cx.console.history);
    // Key the series by the responding brokers, so that a broker's return does not appear as a
    // traffic spike.
    let answering: Vec<&i32> = usage.keys().collect();
    let traffic = |direction: &str, of: fn(&Usage) -> u64| {
        let total = usage.values().map(|usage| of(usage) as f64).sum();
        let rates = history.record((direction, &answering), Some(total)).rates();
        html! { (or_unknown(rates.last(), byte_rate)) (curve(&rates, byte_rate)) }
    };
    let sum = |metric| usage.values().map(|usage| usage.metric(metric)).sum::<f64>();
    let topics = usages.metadata.topology().topics().count();
    let body = html! {
        (banner(&status))
        (figures([
            ("From producers", traffic("in", |usage| usage.traffic.0)),
            ("To consumers", traffic("out", |usage| usage.traffic.1)),
            ("Topics", html! { a href="/console/topics" { (count(topics)) } }),
            ("On disk", html! { (size(sum("journal_live_bytes"))) }),
            ("Upload backlog", html! { (size(sum("tier_upload_debt_bytes"))) }),
        ]))
        @if topics == 0 {
            (empty("No topics yet", html! { a href="/console/topics/new" { "Create a topic" } ", or point any Kafka client at " code { (cx.console.options.bootstrap) } "." }))
        }
        h2 { "Brokers" }
        (brokers(cx, &status, &usage)?)
        @if sees_all_topics(cx) { (warnings(&usage)) }
    };
    let page = Page::new("Overview", live(body));
    Ok(page.command(cx.admin_command("status")).command(cx.admin_command("cluster status")))
}

/// The overview for users without permission to describe the cluster.
async fn own(cx: &Context<'_>) -> Result<Page> {
    let (topics, groups) = tokio::try_join!(super::topics::all(cx), super::groups::all(cx))?;
    let health = match cx.may(Operation::Describe, Resource::CLUSTER) {
        true => cx.api().call(GetHealth {}).await?,
        false => Health::default(),
    };
    let body = html! {
        (findings(&health.findings, health.time_ms))
        (findings(&health.notices, health.time_ms))
        (figures([
            ("Your topics", html! { a href="/console/topics" { (count(topics.len())) } }),
            ("Your groups", html! { a href="/console/groups" { (count(groups.groups.len())) } }),
        ]))
        p.muted { "You see what the ACLs allow you to describe. Ask an operator for more." }
    };
    Ok(Page::new("Overview", body)
        .command(cx.command("topic list"))
        .command(cx.command("group list")))
}

fn banner(status: &Cluster) -> Markup {
    let health = &status.health;
    let backup = health
        .restore_point_age_seconds
        .map(|age| format!(" The last complete restore point is {} old.", duration(age as f64)));
    html! {
        @if health.is_healthy {
            (notice("good", html! { "All brokers are up, and every replica is in sync." @if let Some(backup) = backup { (backup) } }))
        }
        (findings(&health.findings, health.time_ms))
        (findings(&health.notices, health.time_ms))
        @if !status.level.is_final() {
            (notice("warn", format!("An upgrade is not finalized: {}", status.level)))
        }
    }
}

/// One notice for each finding of the health report.
pub(super) fn findings(findings: &[HealthFinding], now_ms: i64) -> Markup {
    let shown = |finding: &HealthFinding| {
        let tone = if finding.severity == Severity::Critical { "bad" } else { "warn" };
        let age = duration((now_ms - finding.since_ms).max(0) as f64 / 1e3);
        let place = match finding.brokers.len() {
            0 => String::new(),
            _ => format!(", on broker {}", joined(&finding.brokers)),
        };
        notice(
            tone,
            html! { span { (finding) br; span.muted { "For " (age) (place) ". " (finding.affects) } } },
        )
    };
    html! {
        @for finding in findings.iter().take(FINDINGS_MAX) { (shown(finding)) }
        @if findings.len() > FINDINGS_MAX {
            (notice("warn", format!("There are {} more findings; see: strandline status", findings.len() - FINDINGS_MAX)))
        }
    }
}

fn brokers(cx: &Context<'_>, status: &Cluster, usage: &BTreeMap<i32, Usage>) -> Result<Markup> {
    let (shown, pager) = paging::page(cx, &status.brokers, |_| 0)?;
    let rows = shown.iter().map(|broker| {
        let usage = usage.get(&broker.id);
        let metric = |metric: &str| {
            usage.filter(|of| of.metrics.contains_key(metric)).map(|of| of.metric(metric))
        };
        let recovery_point = metric("tier_recovery_point_seconds")
            .filter(|_| metric("tier_recovery_point_unknown") != Some(1.0));
        let written =
            cx.console.history.record(("in", broker.id), usage.map(|of| of.traffic.0 as f64));
        html! {
            th scope="row" { (broker.id) } td { (cluster::state_badge(broker)) }
            td.n { (or_unknown(written.rates().last(), byte_rate)) }
            td.n { (or_unknown(metric("connections"), count)) }
            td.n { (or_unknown(metric("journal_live_bytes"), size)) }
            td.n { (or_unknown(metric("disk_free_bytes"), size)) }
            td.n { (or_unknown(metric("tier_upload_debt_bytes"), size)) }
            td.n { (or_unknown(recovery_point, duration)) }
            td.n { (or_unknown(metric("process_resident_bytes"), size)) }
        }
    });
    let columns = [
        "Broker",
        "State",
        "#From producers",
        "#Clients",
        "#On disk",
        "#Disk free",
        "#Upload backlog",
        "#Recovery point",
        "#Memory",
    ];
    Ok(html! { (table("Brokers", &columns, rows)) (pager) })
}

/// Warnings can name any topic.
fn sees_all_topics(cx: &Context<'_>) -> bool {
    let topology = cx.console.options.usages.metadata.topology();
    topology.topics().all(|topic| {
        let name = format!("{}/{}", &*topic.tenant, &*topic.name);
        cx.may(Operation::Describe, Resource::topic(name.trim_start_matches('/')))
    })
}

fn warnings(usage: &BTreeMap<i32, Usage>) -> Markup {
    let each = WARNINGS_MAX.div_ceil(usage.len().max(1));
    let newest = usage
        .iter()
        .flat_map(|(id, of)| of.warnings.iter().rev().take(each).map(move |line| (id, line)));
    let rows = newest
        .take(WARNINGS_MAX)
        .map(|(id, line)| html! { th scope="row" { (id) } td.text { (clip(line, 400)) } });
    let rows: Vec<Markup> = rows.collect();
    html! { @if !rows.is_empty() { h2 { "Latest warnings" } (table("Warnings", &["Broker", "Warning"], rows)) } }
}
