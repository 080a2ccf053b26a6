//! Links to other clusters.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use maud::html;
use strandline_admin_api::types::{
    DeleteLink, GetLinkInventory, LinkStatus, ListLinks, OpenTopic, SetLink,
};
use strandline_admin_api::{Code, Secret};
use strandline_security::{Operation, Resource};
use strandline_settings::translate::parse_properties;

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{self, checkbox, form, input, secret_lines};
use crate::html::format::{clip, count, or_unknown};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, empty, live, name, notice, topic_link};

const LIST: &str = "/console/links";

/// Problems of one link that are shown.
const PROBLEMS_MAX: usize = 3;

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (links, may_change) =
        (cx.api().all(ListLinks::default()).await?, cx.may(Operation::Alter, Resource::CLUSTER));
    let sources = links.iter().map(|link| html! {
        th scope="row" { (title(link)) } td { (name(&link.bootstrap)) } td.n { (count(link.topics.len())) }
        td.text { @if link.problems.is_empty() { (badge("good", "copying")) } @for text in link.problems.iter().take(PROBLEMS_MAX) { (notice("bad", clip(text, 400))) } }
        td.links { @if may_change { a href=(action(link, "/console/links/delete", ("name", &link.name))) { "Delete" } } }
    });
    let topics: Vec<_> =
        links.iter().flat_map(|link| link.topics.iter().map(move |topic| (link, topic))).collect();
    let (shown, pager) =
        paging::page(cx, &topics, |(link, topic)| link.name.len() + topic.topic.len())?;
    let rows = shown.iter().map(|(link, topic)| html! {
        th scope="row" { @if link.tenant.is_some() { (name(&topic.topic)) } @else { (topic_link(&topic.topic)) } } td { (title(link)) } td.n { (count(topic.partitions)) } td.n { (or_unknown(topic.lag, count)) }
        td.links { @if may_change { a href=(action(link, "/console/links/open", ("topic", &topic.topic))) { "Make writable" } } }
    });
    let body = live(html! {
        @if links.is_empty() { (empty("No links", "Create one to copy topics of another cluster with the same offsets, for a migration or a standby.")) }
        @else { (table("Links", &["Link", "Source", "#Topics", "State", "Actions"], sources)) }
        @if !topics.is_empty() { h2 { "Linked topics" } (table("Linked topics", &["Topic", "Link", "#Partitions", "#Lag", "Actions"], rows)) (pager) }
    });
    Ok(Page::new("Links", body)
        .action(may_change, "Create link", "/console/links/new")
        .command(cx.admin_command("link status")))
}

/// The name of a link, with its tenant if the operator looks at a tenant's.
fn title(link: &LinkStatus) -> String {
    link.tenant.iter().map(|tenant| format!("{tenant}/")).chain([link.name.clone()]).collect()
}

fn action(link: &LinkStatus, path: &str, subject: (&str, &str)) -> String {
    match &link.tenant {
        Some(tenant) => url(path, &[subject, ("tenant", tenant)]),
        None => url(path, &[subject]),
    }
}

fn tenant(cx: &Context<'_>) -> Option<String> {
    Some(cx.text("tenant").to_owned()).filter(|tenant| !tenant.is_empty())
}

/// A list without the spaces that people put after commas.
fn names(cx: &Context<'_>, field: &str) -> String {
    cx.text(field).split(',').map(str::trim).collect::<Vec<_>>().join(",")
}

fn creation(cx: &Context<'_>) -> Command {
    let command = cx
        .admin_command("link create")
        .argument(cx.text_or("name", "NAME"))
        .option("--from", cx.text_or("source", "HOST:PORT"));
    let command = command
        .optional("--topics", &names(cx, "topics"))
        .optional("--groups", &names(cx, "groups"))
        .optional("--prefix", cx.text("prefix"))
        .optional("--tenant", cx.text("tenant"));
    command.optional(
        "--command-config",
        if cx.text("properties").is_empty() { "" } else { "source.properties" },
    )
}

pub(super) fn new(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (input(cx, "name", "Name", "An existing link with this name is updated."))
        (input(cx, "source", "Source", "Bootstrap servers of the source cluster, as a comma-separated list of HOST:PORT."))
        (input(cx, "topics", "Topics", "Comma-separated names, or patterns such as orders.*"))
        (input(cx, "groups", "Groups", "Groups whose committed offsets and configs are copied, or * for all. Other groups lose their positions."))
        (input(cx, "prefix", "Prefix", "Prefix for the names of the copied topics in this cluster."))
        @if cx.may_operate(Operation::Alter) { (input(cx, "tenant", "Tenant", "The tenant that gets the link and its topics, if any.")) }
        (secret_lines("properties", "Client properties", "TLS and SASL settings for the source, as in a Kafka properties file: one NAME=VALUE \
             per line."))
    };
    Ok(Page::new("Create link", form(cx, &[], fields, "Create link"))
        .below("Links", LIST)
        .command(creation(cx)))
}

/// Reads the form field with the parser that the command line uses for `--command-config`.
fn client_properties(text: &str) -> Result<BTreeMap<String, String>> {
    let lines: Vec<&str> = text.lines().collect();
    let property = |(line, name, value): (usize, String, String)| {
        // The error does not quote the line, which may contain a password.
        if !lines[line - 1].contains('=') {
            return Err(Error::invalid("A client property is NAME=VALUE."));
        }
        Ok((name, value))
    };
    parse_properties(text).into_iter().map(property).collect()
}

pub(super) async fn create(cx: &Context<'_>) -> Result<Done> {
    cx.required("source").and_then(|_| cx.required("topics"))?;
    let properties = client_properties(cx.text("properties"))?.into_iter();
    let list = |field| names(cx, field).split_terminator(',').map(str::to_owned).collect();
    let link = SetLink {
        name: cx.required("name")?.to_owned(),
        bootstrap: names(cx, "source"),
        topics: list("topics"),
        groups: (!cx.text("groups").is_empty()).then(|| list("groups")),
        prefix: names(cx, "prefix"),
        properties: properties.map(|(key, value)| (key, Secret(value))).collect(),
        tenant: tenant(cx),
        acls: false,
    };
    cx.api().call(link).await?;
    let name = cx.text("name").to_owned();
    let mut message = format!("Created the link {name}.");
    let inventory = cx.api().call(GetLinkInventory { name, tenant: tenant(cx) }).await;
    if !inventory.is_ok_and(|found| found.items.iter().all(|item| !item.is_warning())) {
        message += " It may leave groups, schemas, ACLs or quotas behind: strandline link verify lists them.";
    }
    Ok(Done::new(LIST, message, creation(cx)))
}

fn deletion(cx: &Context<'_>) -> Command {
    cx.admin_command("link delete")
        .argument(cx.text("name"))
        .optional("--tenant", cx.text("tenant"))
}

pub(super) fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let text = html! { strong { (name(cx.required("name")?)) } " will stop copying. Its topics stay read-only until you run strandline link promote." };
    Ok(Page::new("Delete link", form::deletion(cx, &["name", "tenant"], text, "Delete link"))
        .below("Links", LIST)
        .command(deletion(cx)))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    cx.api()
        .call(DeleteLink {
            name: cx.confirmed("name")?.to_owned(),
            tenant: tenant(cx),
            dry_run: None,
        })
        .await?;
    Ok(Done::new(LIST, format!("Deleted the link {}.", cx.text("name")), deletion(cx)))
}

fn opening(cx: &Context<'_>) -> Command {
    cx.admin_command(if cx.text("force").is_empty() { "link cutover" } else { "link promote" })
        .argument(cx.text("topic"))
        .optional("--tenant", cx.text("tenant"))
}

pub(super) fn open_form(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        p { strong { (name(cx.required("topic")?)) } " will stop following the source and accept records in this cluster. Stop its \
             producers at the source first." }
        (checkbox(cx, "force", "The source is lost: make the topic writable even if records are missing"))
    };
    Ok(Page::new("Make writable", form(cx, &["topic", "tenant"], fields, "Make topic writable"))
        .below("Links", LIST)
        .command(opening(cx)))
}

pub(super) async fn open(cx: &Context<'_>) -> Result<Done> {
    let (topic, is_forced) = (cx.required("topic")?, !cx.text("force").is_empty());
    match cx
        .api()
        .call(OpenTopic { topic: topic.to_owned(), force: is_forced, tenant: tenant(cx) })
        .await
    {
        Err(reason) if reason.code == Code::Behind => Err(Error::new(
            StatusCode::CONFLICT,
            format!("The topic cannot be made writable yet: {reason}"),
        )),
        Err(problem) => Err(problem.into()),
        Ok(()) => Ok(Done::new(LIST, format!("{topic} is now writable."), opening(cx))),
    }
}
