//! Lists of groups with their lag: all of them, and those that read one topic.

use std::collections::HashMap;

use maud::{Markup, html};
use strandline_admin_api::types::{GroupKind, GroupLag, ListGroupLags};
use strandline_security::{Operation, Resource, ResourceType};

use super::groups::{address, all, silent_brokers, state};
use super::topic::{describe, tabbed};
use crate::context::Context;
use crate::error::Result;
use crate::html::form::{filter, input};
use crate::html::format::{UNKNOWN, count, or_unknown};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::{Key, Sorting};
use crate::html::widgets::{curve, empty, live, name, notice};

const COLUMNS: [&str; 7] =
    ["^Group", "^~Type", "^State", "^~#Partitions", "^#Lag", "^~#Zero in", "~Trend"];

/// The lags that the brokers report, and the brokers that do not.
pub(super) async fn lags(
    cx: &Context<'_>,
    request: ListGroupLags,
) -> Result<(Vec<GroupLag>, Vec<i32>)> {
    let authorizer = &cx.console.options.authorizer;
    let on_any = |operation| authorizer.check_any(cx.user.caller(), operation, ResourceType::Group);
    // Otherwise every refresh would be a refusal in the audit log.
    if !cx.may(Operation::Describe, Resource::CLUSTER)
        && ![Operation::Describe, Operation::Read, Operation::Delete].into_iter().any(on_any)
    {
        return Ok(Default::default());
    }
    cx.ask_brokers(|broker| ListGroupLags { broker: Some(broker), ..request.clone() }).await
}

pub(super) fn outlook(group: &GroupLag) -> String {
    strandline_admin::units::outlook(group).unwrap_or_else(|| UNKNOWN.to_owned())
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (listing, (lags, _)) = tokio::try_join!(all(cx), lags(cx, ListGroupLags::default()))?;
    let mut lags: HashMap<_, _> = lags.into_iter().map(|of| (of.group.clone(), of)).collect();
    let wanted = listing.groups.iter().filter(|group| cx.matches(&group.id));
    let groups = wanted.map(|group| GroupLag {
        group: group.id.clone(),
        kind: GroupKind::from_word(group.kind.name()).unwrap_or_default(),
        state: group.state.clone(),
        ..lags.remove(&group.id).unwrap_or_default()
    });
    let (groups, has_any): (Vec<_>, _) = (groups.collect(), !listing.groups.is_empty());
    let list = html! {
        (silent_brokers(&listing))
        @if !has_any { (empty("No groups", "A group appears here when a consumer joins it, if you have permission to describe it.")) }
        @else if groups.is_empty() { (empty("No group matches the filter", "Try a shorter part of the id.")) }
        @else { (table(cx, "Groups", groups)?) }
    };
    let field = input(cx, "q", "Id contains", "");
    let body =
        html! { @if has_any { (filter(cx, &Sorting::PARAMETERS, field, "Filter")) } (live(list)) };
    Ok(Page::new("Groups", body).command(cx.command("group list")).command(cx.admin_command("top")))
}

pub(super) async fn of_topic(cx: &Context<'_>) -> Result<Page> {
    describe(cx).await?;
    let request = ListGroupLags { topic: Some(cx.text("topic").to_owned()), ..Default::default() };
    let (mut groups, silent) = lags(cx, request).await?;
    groups.sort_by(|one, other| one.group.cmp(&other.group));
    let body = live(html! {
        @for broker in silent { (notice("warn", format!("Broker {broker} does not respond, so its groups are missing here."))) }
        @if groups.is_empty() { (empty("No consumers", "A group appears here when it subscribes to this topic or commits an offset for it.")) }
        @else { (table(cx, "Consumers", groups)?) }
    });
    Ok(tabbed(cx, &body).command(cx.curl(&format!("/v1/group-lags?topic={}", cx.text("topic")))))
}

fn table(cx: &Context<'_>, label: &str, mut groups: Vec<GroupLag>) -> Result<Markup> {
    let sorting = Sorting::new(cx, &COLUMNS);
    sorting.sort(&mut groups, |of, column| match column {
        "Type" => Key::Text(of.kind.word()),
        "State" => Key::Text(&of.state),
        "Partitions" => Key::number(of.partitions),
        "Lag" => Key::Number(of.lag),
        "Zero in" => Key::fraction(of.lag.map(|_| of.catch_up_seconds.unwrap_or(f64::INFINITY))),
        _ => Key::Text(&of.group),
    });
    let (shown, pager) = paging::page(cx, &groups, |of| of.group.len())?;
    let rows = shown.iter().map(|of| {
        // Each user has a separate history, because users may see different topics.
        let key = ("lag", &cx.user.tenant, &cx.user.principal, &of.group, cx.text("topic"));
        let trend = cx.console.history.record(key, of.lag.map(|lag| lag as f64));
        html! {
            th scope="row" { a href=(address("", &of.group)) { (name(&of.group)) } } td { (of.kind.word()) } td { (state(&of.state)) }
            td.n { (or_unknown(of.lag.map(|_| of.partitions), count)) } td.n { (or_unknown(of.lag, count)) }
            td.n { (outlook(of)) } td { (curve(&trend, count)) }
        }
    });
    Ok(html! { (sorting.table(label, rows)) (pager) })
}
