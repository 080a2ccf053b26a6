//! A group of any kind: its lag and its members.

use std::time::Duration;

use maud::{Markup, html};
use strandline_admin::groups::{self, Kind, Listing, Member};
use strandline_admin::lag::{self, Position};
use strandline_admin_api::types::ListGroupLags;
use strandline_security::{Operation, Resource};

use super::{group_diagnosis, group_list};
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::deletion;
use crate::html::format::{UNKNOWN, clip, count, duration, joined, or_unknown};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::{Key, Sorting, table};
use crate::html::url;
use crate::html::widgets::{
    NAME_MAX, badge, curve, empty, figures, live, name, notice, tabs, topic_link,
};

/// The groups of a broker that takes longer to respond are left out of the page.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn all(cx: &Context<'_>) -> Result<Listing> {
    Ok(groups::list(&cx.client, RESPONSE_TIMEOUT).await?)
}

pub(super) fn silent_brokers(listing: &Listing) -> Markup {
    html! { @for (broker, _) in &listing.silent { (notice("warn", format!("Broker {broker} does not respond, so its groups are missing here."))) } }
}

/// The parameter `group`. Its id may be empty.
pub(super) fn id<'a>(cx: &'a Context<'_>) -> Result<&'a str> {
    cx.given("group").ok_or_else(|| Error::invalid("The group is missing."))
}

pub(super) fn address(page: &str, group: &str) -> String {
    url(&format!("/console/group{page}"), &[("group", group)])
}

pub(super) fn state(text: &str) -> Markup {
    badge(
        match text {
            "Stable" => "good",
            "Empty" | "Dead" => "plain",
            _ => "warn",
        },
        text,
    )
}

pub(super) async fn describe(cx: &Context<'_>) -> Result<Page> {
    let group = id(cx)?;
    let described = groups::describe(&cx.client, group).await?;
    let positions = async {
        let mut positions = lag::positions(&cx.client, group, &described).await?;
        lag::add_times(&cx.client, &mut positions).await?;
        Ok(positions)
    };
    let request = ListGroupLags { group: Some(group.to_owned()), ..Default::default() };
    let (mut positions, (rates, _)) = tokio::try_join!(positions, group_list::lags(cx, request))?;
    let (lag, now_ms) = (lag::total(&positions), cx.console.options.clock.unix_millis());
    // Each user has a separate history, because users may see different topics.
    let key = ("lag", &cx.user.tenant, &cx.user.principal, group, "");
    let trend = cx.console.history.record(key, lag.map(|lag| lag as f64));
    let outlook = rates.first().filter(|_| lag != Some(0)).map(group_list::outlook);
    let topic = positions.first().map(|first| first.topic.clone()).unwrap_or_default();
    let figures = figures([
        ("Lag", html! { (or_unknown(lag, count)) (curve(&trend, count)) }),
        ("Time behind", html! { (or_unknown(lag::total_seconds(&positions, now_ms), duration)) }),
        ("Zero in", html! { (outlook.as_deref().unwrap_or(UNKNOWN)) }),
        ("State", html! { (described.state) }),
        ("Type", html! { (described.kind.name()) small { (clip(&described.protocol, 40)) } }),
        ("Members", html! { (count(described.members.len())) }),
    ]);
    let describing = cx.command("group describe");
    let (shown, view, command) = match cx.text("view") {
        "members" => ("members", members(cx, &described.members, described.kind)?, describing),
        "diagnosis" => (
            "diagnosis",
            group_diagnosis::view(cx, group).await?,
            cx.admin_command("group explain"),
        ),
        _ => ("", lags(cx, group, &mut positions, described.kind)?, describing),
    };
    let views = [("Lag", ""), ("Members", "members"), ("Why is it slow?", "diagnosis")].map(
        |(text, view)| {
            (text, url("/console/group", &[("group", group), ("view", view)]), view == shown)
        },
    );
    let may = |operation| cx.may(operation, Resource::group(group));
    Ok(Page::new(group, live(html! { (figures) (tabs("Group", views)) (view) }))
        .below("Groups", "/console/groups")
        .action(
            may(Operation::Read),
            "Reset offsets",
            &url("/console/group/reset", &[("group", group), ("topic", &topic)]),
        )
        .action(may(Operation::Delete), "Delete", &address("/delete", group))
        .command(command.argument(group)))
}

fn lags(cx: &Context<'_>, group: &str, positions: &mut [Position], kind: Kind) -> Result<Markup> {
    if positions.is_empty() {
        return Ok(empty(
            "No offsets",
            "Offsets appear when a member has consumed records, or after a reset.",
        ));
    }
    let offset = if kind == Kind::Share { "~#Start offset" } else { "~#Committed" };
    let columns = ["^Topic", "#Partition", offset, "~#End", "^#Lag", "^#Behind", "~Trend"];
    let (sorting, now_ms) = (Sorting::new(cx, &columns), cx.console.options.clock.unix_millis());
    sorting.sort(positions, |at, column| match column {
        "Lag" => Key::Number(at.lag()),
        "Behind" => Key::fraction(at.lag_seconds(now_ms)),
        _ => Key::Text(&at.topic),
    });
    let (shown, pager) = paging::page(cx, positions, |at| at.topic.len())?;
    let rows = shown.iter().map(|at| {
        let key = (&cx.user.tenant, group, &at.topic, at.partition);
        let trend = cx.console.history.record(key, at.lag().map(|lag| lag as f64));
        html! {
            th scope="row" { (topic_link(&at.topic)) } td.n { (at.partition) }
            td.n { @if let Some(offset) = at.offset { (count(offset)) } @else { span.muted { "never" } } }
            td.n { (or_unknown(at.end, count)) } td.n { (or_unknown(at.lag(), count)) }
            td.n { (or_unknown(at.lag_seconds(now_ms), duration)) } td { (curve(&trend, count)) }
        }
    });
    Ok(html! { (sorting.table("Lag by partition", rows)) (pager) })
}

fn members(cx: &Context<'_>, members: &[Member], kind: Kind) -> Result<Markup> {
    if members.is_empty() {
        return Ok(empty(
            "No members",
            "Start a consumer with this group id. Until then its offsets can be reset.",
        ));
    }
    let texts = |member: &Member| {
        let assigned: Vec<_> = member
            .assignment
            .iter()
            .map(|(of, numbers)| format!("{of}: {}", joined(numbers)))
            .collect();
        let id = member
            .instance
            .as_ref()
            .map_or_else(|| member.id.clone(), |instance| format!("{} ({instance})", member.id));
        [id, member.client.clone(), member.host.clone(), assigned.join("; ")]
            .map(|text| clip(&text, NAME_MAX))
    };
    let all: Vec<_> = members.iter().map(texts).collect();
    let (shown, pager) = paging::page(cx, &all, |row| row.iter().map(String::len).sum())?;
    let rows = shown.iter().map(|[id, client, host, assigned]| html! { th scope="row" { (id) } td { (client) } td { (host) } td.text { (assigned) } });
    let assigned = if kind == Kind::Streams { "Tasks by subtopology" } else { "Partitions" };
    Ok(html! { (table("Members", &["~Member", "Client", "~Host", assigned], rows)) (pager) })
}

pub(super) fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let group = id(cx)?;
    let text = html! { "This deletes " strong { (name(group)) } " with its offsets. It must have no members." };
    let page = Page::new("Delete group", deletion(cx, &["group"], text, "Delete group"));
    Ok(page.below(group, &address("", group)).command(cx.command("group delete").argument(group)))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    let group = cx.confirmed("group")?;
    groups::delete(&cx.client, group).await?;
    Ok(Done::new(
        "/console/groups",
        format!("Deleted {group}."),
        cx.command("group delete").argument(group),
    ))
}
