//! Quotas of users, clients and addresses.

use maud::html;
use strandline_admin::quotas::{self, BYTES, ENTITIES, Entity, NUMBERS, Quota};
use strandline_security::{Operation, Resource};

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::Result;
use crate::html::form::{confirmation, form, input, select};
use crate::html::format::{byte_rate, or_unknown};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{empty, name};

const LIST: &str = "/console/quotas";

fn limit(quota: &Quota) -> String {
    match &*quota.name {
        bytes if BYTES.contains(&bytes) => byte_rate(quota.value),
        "request_percentage" => format!("{} %", quota.value),
        _ => format!("{}/s", quota.value),
    }
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (all, may_change) =
        (quotas::list(&cx.client).await?, cx.may(Operation::AlterConfigs, Resource::CLUSTER));
    let (shown, pager) =
        paging::page(cx, &all, |quota| quota.entity.iter().flatten().map(String::len).sum())?;
    let rows = shown.iter().map(|quota| {
        let named = ENTITIES.into_iter().zip(&quota.entity).filter_map(|(kind, of)| Some((kind, of.as_deref()?)));
        let exact: Vec<_> = named.chain([("quota", &*quota.name)]).collect();
        html! {
            @for of in &quota.entity { td { (or_unknown(of.as_deref(), name)) } } td { (quota.name) } td.n { (limit(quota)) }
            td.links { @if may_change { a href=(url("/console/quotas/delete", &exact)) { "Delete" } } }
        }
    });
    let body = html! {
        @if all.is_empty() { (empty("No quotas", "Set a quota to limit how much of each broker a user, client or IP address can use.")) }
        @else { (table("Quotas", &["User", "Client id", "Address", "Quota", "#Limit for each broker", "Actions"], rows)) (pager) }
    };
    Ok(Page::new("Quotas", body)
        .action(may_change, "Set quota", "/console/quotas/new")
        .command(cx.command("quota list")))
}

/// In a form, an empty field means that the entity type is not part of the quota.
fn entered(cx: &Context<'_>) -> Entity {
    exact(cx).map(|of| of.filter(|of| !of.is_empty()))
}

fn exact(cx: &Context<'_>) -> Entity {
    ENTITIES.map(|kind| cx.given(kind).map(str::to_owned))
}

fn command(cx: &Context<'_>, verb: &str, entity: &Entity, argument: &str) -> Command {
    let named =
        ENTITIES.into_iter().zip(entity).filter_map(|(kind, of)| Some((kind, of.as_deref()?)));
    let command = cx.command(&format!("quota {verb}")).argument(argument);
    named.fold(command, |command, (kind, of)| command.option(&format!("--{kind}"), of))
}

fn assignment(cx: &Context<'_>) -> String {
    format!("{}={}", cx.text_or("quota", BYTES[0]), cx.text_or("limit", "LIMIT").trim())
}

pub(super) fn new(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (input(cx, "user", "User", "* is the default for each user that has no specific quota."))
        (input(cx, "client-id", "Client id", "If a user is given too, the quota applies only to that user's clients."))
        (input(cx, "ip", "Address", "For connection_creation_rate; leave user and client id empty."))
        (select(cx, "quota", "Quota", BYTES.into_iter().chain(NUMBERS).map(|quota| (quota, quota))))
        (input(cx, "limit", "Limit", "Per broker and per second. Byte rates may have a unit, such as 10MiB."))
    };
    let page = Page::new("Set quota", form(cx, &[], fields, "Set quota"));
    Ok(page.below("Quotas", LIST).command(command(cx, "set", &entered(cx), &assignment(cx))))
}

pub(super) async fn set(cx: &Context<'_>) -> Result<Done> {
    cx.required("limit")?;
    let (entity, assignment) = (entered(cx), assignment(cx));
    quotas::alter(&cx.client, &entity, vec![quotas::limit(&assignment)?]).await?;
    Ok(Done::new(
        LIST,
        "The quota now applies on all brokers.",
        command(cx, "set", &entity, &assignment),
    ))
}

pub(super) fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let (entity, quota) = (exact(cx), cx.required("quota")?);
    let text = html! { "This deletes " (name(quota)) " of" @for of in entity.iter().flatten() { " " strong { (name(of)) } } "." };
    let page = Page::new(
        "Delete quota",
        confirmation(cx, &["user", "client-id", "ip", "quota"], text, "Delete quota"),
    );
    Ok(page.below("Quotas", LIST).command(command(cx, "delete", &entity, quota)))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    let (entity, quota) = (exact(cx), cx.required("quota")?);
    quotas::alter(&cx.client, &entity, vec![quotas::removal(quota)]).await?;
    Ok(Done::new(LIST, "Deleted the quota.", command(cx, "delete", &entity, quota)))
}
