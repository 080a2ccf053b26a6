//! The clients that are connected to any broker.

use maud::html;
use strandline_admin_api::types::{ConnectedClient, ListClients};

use crate::context::Context;
use crate::error::Result;
use crate::html::form::{filter, input};
use crate::html::format::{UNKNOWN, byte_rate, clip, count, record_rate};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::{Key, Sorting};
use crate::html::widgets::{NAME_MAX, badge, empty, live, name, notice};

const COLUMNS: [&str; 8] = [
    "^Client id",
    "^~User",
    "^~Host",
    "^~Software",
    "^~#Connections",
    "^~#Requests",
    "^#In",
    "^#Out",
];

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let request = |broker| ListClients { broker: Some(broker), ..Default::default() };
    let (connections, silent) = cx.ask_brokers(request).await?;
    let mut clients = ConnectedClient::merged(connections);
    clients.retain(|of| cx.matches(&of.key()));
    let sorting = Sorting::new(cx, &COLUMNS);
    sorting.sort(&mut clients, |of, column| match column {
        "User" => Key::Text(&of.user),
        "Host" => Key::Text(&of.host),
        "Software" => Key::Text(&of.software),
        "Connections" => Key::number(of.connections),
        "Requests" => Key::fraction(Some(of.requests_per_second)),
        "In" => Key::fraction(Some(of.in_bytes_per_second)),
        "Out" => Key::fraction(Some(of.out_bytes_per_second)),
        _ => Key::Text(&of.client_id),
    });
    let (shown, pager) = paging::page(cx, &clients, |of| of.key().len())?;
    let rows = shown.iter().map(|of| html! {
        th scope="row" { (name(&of.client_id)) @if of.throttle.is_some() { " " (badge("warn", "throttled")) } }
        td { (clip(&of.qualified_user(), NAME_MAX)) } td { (of.host) } td { (of.library().as_deref().unwrap_or(UNKNOWN)) }
        td.n { (count(of.connections)) } td.n { (record_rate(of.requests_per_second)) }
        td.n { (byte_rate(of.in_bytes_per_second)) } td.n { (byte_rate(of.out_bytes_per_second)) }
    });
    let list = html! {
        @for broker in silent { (notice("warn", format!("Broker {broker} does not respond, so its clients are missing here."))) }
        @if shown.is_empty() { (empty("No clients", "No connected client matches. A client appears here with its first request.")) }
        @else { (sorting.table("Clients", rows)) (pager) }
    };
    let field = input(cx, "q", "Any column contains", "");
    let body = html! { (filter(cx, &Sorting::PARAMETERS, field, "Filter")) (live(list)) };
    Ok(Page::new("Clients", body).command(cx.admin_command("client list")))
}
