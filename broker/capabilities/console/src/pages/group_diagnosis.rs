//! Why a group is slow or stuck, and its latest rebalances.

use maud::{Markup, html};
use strandline_admin::units::seconds;
use strandline_admin_api::types::{
    Cause, ExplainGroup, Explanation, Finding, Participant, Rebalance, RebalanceCause,
};

use crate::context::Context;
use crate::error::Result;
use crate::html::format::{UNKNOWN, clip, time};
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, notice};

/// Findings on a page, and the bytes of a message.
const FINDINGS_MAX: usize = 12;
const MESSAGE_BYTES_MAX: usize = 600;

pub(super) async fn view(cx: &Context<'_>, group: &str) -> Result<Markup> {
    let Explanation { findings, unchecked, rebalances, .. } =
        cx.api().call(ExplainGroup { group: group.to_owned() }).await?;
    let columns = ["~Time", "Member", "Event", "#Took", "~Waited for"];
    Ok(html! {
        @if findings.is_empty() { (notice(if unchecked.is_empty() { "good" } else { "plain" }, "No problem was found.")) }
        @for of in findings.iter().take(FINDINGS_MAX) { (finding(of)) }
        @if findings.len() > FINDINGS_MAX { p.muted { "The command below shows more findings." } }
        @for text in &unchecked { p.muted { "Not checked: " (text) } }
        h2 { "Latest rebalances" }
        @if rebalances.is_empty() { p.muted { "None since this group's coordinator has taken it over." } }
        @else { (table("Rebalances", &columns, rebalances.iter().map(rebalance))) }
    })
}

fn finding(of: &Finding) -> Markup {
    let title = match of.cause {
        Cause::OfflinePartition => "A partition is offline",
        Cause::OpenTransaction => "An open transaction holds the group back",
        Cause::Quota => "A member is throttled",
        Cause::FlappingMember => "A member keeps leaving and joining",
        Cause::BlockedRebalance => "A member holds up rebalances",
        Cause::HeldPartition => "A record holds back later ones",
        Cause::StuckPartition => "A partition does not advance",
        Cause::SlowMember => "Processing is too slow",
        Cause::Paused => "The queue is paused",
        Cause::NoConsumer => "Nobody reads a topic",
        Cause::DeletedRecords => "Records were deleted before they were read",
        Cause::OffsetOutOfRange => "An offset is beyond the end",
    };
    let topic = of.topic.as_deref().map(|topic| url("/console/topic", &[("topic", topic)]));
    notice(
        "warn",
        html! {
            strong { (title) }
            p { (clip(&of.message, MESSAGE_BYTES_MAX)) }
            p {
                // Commands stand between backticks.
                @for (at, part) in of.advice.split('`').enumerate() { @if at % 2 == 0 { (part) } @else { code { (part) } } }
                @if let Some(href) = topic { " " a href=(href) { "Open the topic" } }
            }
        },
    )
}

fn rebalance(of: &Rebalance) -> Markup {
    let member = |member: Option<&Participant>| {
        member.map_or_else(|| UNKNOWN.to_owned(), ToString::to_string)
    };
    let event = match of.cause {
        RebalanceCause::Joined => "joined",
        RebalanceCause::Left => "left",
        RebalanceCause::Expired => "timed out",
        RebalanceCause::Changed => "needed a new assignment",
    };
    html! {
        td { (time(of.at_ms)) } th scope="row" { (member(of.member.as_ref())) } td { (event) }
        td.n { @if let Some(ms) = of.duration_ms { (seconds(ms)) } @else { (badge("warn", "in progress")) } }
        td { (member(of.awaited.as_ref())) @if of.awaited.is_some() { ", " (seconds(of.awaited_ms)) } }
    }
}
