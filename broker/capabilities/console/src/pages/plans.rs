//! Plans.

use maud::html;
use strandline_admin::answer::assignments;
use strandline_admin::plans::limit_text;
use strandline_admin_api::types::{DeletePlan, GetPlan, ListPlans, SetPlan};
use strandline_security::Operation;

use super::tenant::{LIMITS_HINT, policy};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{deletion, form, input, textarea};
use crate::html::format::{count, counted, or_unknown};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::{paging, url};

const LIST: &str = "/console/plans";

/// The limits that the list shows.
const LISTED: [&str; 4] = ["produce.rate", "consume.rate", "partitions", "stored.bytes"];

fn address(path: &str, plan: &str) -> String {
    url(&format!("/console/plan{path}"), &[("name", plan)])
}

fn command(cx: &Context<'_>, verb: &str) -> Command {
    let command = cx.admin_command(&format!("plan {verb}")).argument(cx.text_or("name", "NAME"));
    let command = command.optional("--based-on", cx.text("based-on"));
    let limits = cx.lines("limits").into_iter().map(|line| ("--limit", line));
    let rules = cx.lines("policy").into_iter().map(|line| ("--policy", line));
    limits.chain(rules).fold(command, |command, (option, line)| command.option(option, &line))
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let all = cx.api().all(ListPlans::default()).await?;
    let (shown, pager) = paging::page(cx, &all, |plan| 2 * plan.name.len())?;
    let rows = shown.iter().map(|plan| {
        html! {
            th scope="row" { a href=(address("", &plan.name)) { (plan.name) } } td.n { (count(plan.tenants)) }
            @for name in LISTED { td.n { (or_unknown(plan.limits.get(name), |value| limit_text(name, *value))) } }
        }
    });
    let columns = [
        "Plan",
        "#Tenants",
        "#Produced per second",
        "#Consumed per second",
        "#Partitions",
        "#Stored",
    ];
    Ok(Page::new("Plans", html! { (table("Plans", &columns, rows)) (pager) })
        .action(cx.may_operate(Operation::Alter), "Create plan", "/console/plan/set")
        .command(cx.admin_command("plan list")))
}

pub(super) async fn describe(cx: &Context<'_>) -> Result<Page> {
    let plan = cx.api().call(GetPlan { name: cx.required("name")?.to_owned() }).await?;
    let row = |(name, value): (&String, &u64)| html! { th scope="row" { (name) } td.n { (limit_text(name, *value)) } };
    let body = html! {
        p.muted { "The plan of " (counted(plan.tenants, "tenant")) ". Rates are per second, and all limits are for the whole cluster." }
        @if !plan.limits.is_empty() { (table("Limits", &["Limit", "#Allowed"], plan.limits.iter().map(row))) }
        (policy(&plan.policy))
    };
    let may_change = cx.may_operate(Operation::Alter);
    Ok(Page::new(&plan.name, body)
        .below("Plans", LIST)
        .action(may_change, "Change", &address("/set", &plan.name))
        .action(may_change, "Delete", &address("/delete", &plan.name))
        .command(command(cx, "describe")))
}

pub(super) fn set_form(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (input(cx, "name", "Name", "An existing plan changes for all of its tenants."))
        (input(cx, "based-on", "Based on", "For a new plan: the plan to copy, such as small."))
        (textarea(cx, "limits", "Limits", LIMITS_HINT))
        (textarea(cx, "policy", "Topic policy", "One rule per line, such as segment.ms.min=10m. The value none removes a rule or limit."))
    };
    let page = Page::new("Create or change plan", form(cx, &[], fields, "Save"));
    Ok(page.below("Plans", LIST).command(command(cx, "set")))
}

pub(super) async fn set(cx: &Context<'_>) -> Result<Done> {
    let lines =
        |field| assignments(&cx.lines(field)).map_err(|error| Error::invalid(error.to_string()));
    let request = SetPlan {
        name: cx.required("name")?.trim().to_owned(),
        based_on: cx.required("based-on").ok().map(str::to_owned),
        limits: lines("limits")?,
        policy: lines("policy")?,
        dry_run: None,
    };
    let plan = cx.api().call(request).await?;
    Ok(Done::new(address("", &plan.name), "Saved the plan.", command(cx, "set")))
}

pub(super) fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let text = html! { "This deletes " strong { (cx.required("name")?) } ", unless a tenant has it. A built-in plan gets its original values back." };
    let page = Page::new("Delete plan", deletion(cx, &["name"], text, "Delete plan"));
    Ok(page.below("Plans", LIST).command(command(cx, "delete")))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    cx.api().call(DeletePlan { name: cx.confirmed("name")?.to_owned(), dry_run: None }).await?;
    Ok(Done::new(LIST, "Deleted your settings for the plan.", command(cx, "delete")))
}
