//! The newest events of the audit logs of all brokers.

use maud::html;
use serde::Deserialize;
use strandline_security::Operation;
use strandline_settings::own_settings::{AUDIT_FILE, AUDIT_TOPIC};

use crate::command::Command;
use crate::context::Context;
use crate::error::Result;
use crate::html::form::{filter, input};
use crate::html::format::date;
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::widgets::{badge, empty, live};
use crate::usage::Question;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Event {
    time: String,
    event: String,
    principal: String,
    tenant: String,
    host: String,
    api: String,
    operation: String,
    resource_type: String,
    resource: String,
    listener: String,
    detail: String,
    error: String,
}

impl Event {
    fn what(&self) -> String {
        let parts = [
            &self.listener,
            &self.api,
            &self.operation,
            &self.resource_type,
            &self.resource,
            &self.detail,
            &self.error,
        ];
        parts
            .map(String::as_str)
            .into_iter()
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(" ")
    }
}

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    // Events reveal all users and resources, so only users who could grant themselves any
    // permission may see them.
    cx.require_operator(Operation::Alter)?;
    let usage = cx.console.options.usages.read(&Question::Audit).await;
    if usage.values().all(|of| of.audit.is_none()) {
        let next = "Set audit.file or audit.topic to record logins, denied requests and changes.";
        return Ok(Page::new("Audit log", empty("The audit log is off", next)));
    }
    let lines = usage
        .iter()
        .flat_map(|(id, of)| of.audit.iter().flatten().rev().map(move |line| (id, line)));
    let lines = lines.filter(|(_, line)| line.contains(cx.text("q")));
    let mut events: Vec<(_, Event)> =
        lines.filter_map(|(id, line)| Some((id, serde_json::from_str(line).ok()?))).collect();
    events.sort_by(|(_, one), (_, other)| other.time.cmp(&one.time));
    let (shown, pager) =
        paging::page(cx, &events, |(_, event)| event.what().len() + event.principal.len())?;
    let rows = shown.iter().map(|(broker, event)| html! {
        th scope="row" { (date(&event.time)) }
        td { (badge(match &*event.event { "change" => "good", "login" => "plain", _ => "bad" }, &event.event)) }
        td { (event.principal) @if !event.tenant.is_empty() { " of " (event.tenant) } } td.text { (event.what()) } td { (event.host) } td.n { (broker) }
    });
    let list = html! {
        @if events.is_empty() { (empty("No events", "Logins, denied requests and changes appear here as they happen.")) }
        @else { (table("Events", &["Time", "Event", "User", "What", "From", "#Broker"], rows)) (pager) }
    };
    let settings = &cx.console.options.settings;
    let of_topic = settings
        .get(&AUDIT_TOPIC)
        .map(|topic| cx.command("consume").argument(&topic).flag("--follow"));
    let of_file = settings.get(&AUDIT_FILE).map(|file| Command::other("tail -F").argument(&file));
    let body =
        html! { (filter(cx, &[], input(cx, "q", "Event contains", ""), "Filter")) (live(list)) };
    Ok(Page::new("Audit log", body).command(of_topic.or(of_file)))
}
