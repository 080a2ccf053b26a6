//! One tenant: its limits, and the forms that create, change, suspend and delete it.

use std::collections::BTreeMap;

use maud::{Markup, html};
use strandline_admin::answer::assignments;
use strandline_admin::plans::limit_text;
use strandline_admin_api::Secret;
use strandline_admin_api::types::{
    AlterTenant, CreateTenant, DeleteTenant, GetTenant, ListPlans, ResumeTenant, SuspendTenant,
    Tenant, TenantLimit, TenantState,
};
use strandline_security::Operation;

use super::tenants::{LIST, resources};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{confirmation, deletion, form, input, password, select, textarea};
use crate::html::format::{count, or_unknown, size};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, figures};

pub(super) const LIMITS_HINT: &str =
    "One NAME=VALUE per line, such as topics=10 or produce.rate=5MiB.";

pub(super) fn state(state: TenantState) -> Markup {
    let tone = match state {
        TenantState::Active => "good",
        TenantState::Suspended => "warn",
        TenantState::Deleted => "plain",
    };
    badge(tone, state.word())
}

pub(super) fn policy(policy: &BTreeMap<String, String>) -> Markup {
    let rows =
        policy.iter().map(|(rule, value)| html! { th scope="row" { (rule) } td { (value) } });
    html! { @if !policy.is_empty() { h2 { "Topic policy" } (table("Topic policy", &["Rule", "Value"], rows)) } }
}

fn limits(tenant: &Tenant) -> Markup {
    let row = |of: &TenantLimit| {
        let used =
            |used: u64| if of.name.ends_with(".bytes") { size(used as f64) } else { count(used) };
        let is_full = of.limit.zip(of.used).is_some_and(|(limit, used)| used >= limit);
        html! {
            th scope="row" { (of.name) @if is_full { " " (badge("warn", "reached")) } }
            td.n { (or_unknown(of.used, used)) }
            td.n { (of.limit.map_or_else(|| "none".to_owned(), |limit| limit_text(&of.name, limit))) }
        }
    };
    html! { h2 { "Limits" } (table("Limits", &["Limit", "#Used", "#Allowed"], tenant.limits.iter().map(row))) }
}

fn address(path: &str, tenant: &str) -> String {
    url(&format!("/console/tenant{path}"), &[("tenant", tenant)])
}

fn command(cx: &Context<'_>, verb: &str) -> Command {
    cx.admin_command(&format!("tenant {verb}")).argument(cx.text_or("tenant", "NAME"))
}

fn with_limits(cx: &Context<'_>, verb: &str) -> Command {
    let command = command(cx, verb).optional("--plan", cx.text("plan"));
    cx.lines("limits").iter().fold(command, |command, limit| command.option("--limit", limit))
}

/// What a tenant's administrator sees of its own tenant.
pub(super) async fn own(cx: &Context<'_>) -> Result<Page> {
    let name = cx.user.tenant.name();
    if name.is_empty() {
        return Err(Error::not_found("You belong to no tenant."));
    }
    let tenant = cx.api().call(GetTenant { tenant: name.to_owned() }).await?;
    let body = html! { (problems(cx, &tenant)) (summary(&tenant)) (limits(&tenant)) (policy(&tenant.policy)) };
    Ok(Page::new("Limits and usage", body)
        .action(true, "Usage", &address("/usage", name))
        .command(cx.admin_command("tenant describe").argument(name)))
}

fn summary(tenant: &Tenant) -> Markup {
    let administrators = Vec::from_iter(tenant.administrators.iter().cloned()).join(", ");
    figures([
        (
            "State",
            html! { (state(tenant.state)) @if tenant.restore_at_ms.is_some() { " " (badge("warn", "restore unfinished")) } },
        ),
        ("Plan", html! { (tenant.plan.as_deref().unwrap_or("none")) }),
        (
            "Administrators",
            html! { @if administrators.is_empty() { "none" } @else { (administrators) } },
        ),
    ])
}

pub(super) async fn describe(cx: &Context<'_>) -> Result<Page> {
    cx.require_operator(Operation::Describe)?;
    let name = cx.required("tenant")?;
    let tenant = cx.api().call(GetTenant { tenant: name.to_owned() }).await?;
    let body = html! { (problems(cx, &tenant)) (summary(&tenant)) (resources(cx, name).await?) (limits(&tenant)) (policy(&tenant.policy)) };
    let may_change = cx.may_operate(Operation::Alter) && tenant.state != TenantState::Deleted;
    let is_active = tenant.state == TenantState::Active;
    Ok(Page::new(name, body)
        .below("Tenants", LIST)
        .action(
            tenant.state != TenantState::Deleted,
            "Inspect",
            &url(crate::inspection::PATH, &[("tenant", name)]),
        )
        .action(true, "Usage", &address("/usage", name))
        .action(may_change, "Change plan or limits", &address("/alter", name))
        .action(may_change && is_active, "Suspend", &address("/suspend", name))
        .action(may_change && !is_active, "Resume", &address("/resume", name))
        .action(may_change, "Delete", &address("/delete", name))
        .command(command(cx, "describe")))
}

fn problems(cx: &Context<'_>, tenant: &Tenant) -> Markup {
    super::overview::findings(&tenant.findings, cx.console.options.clock.unix_millis())
}

/// A choice of the plans that a tenant can have, after one that is called `first`.
async fn plan_choice(cx: &Context<'_>, first: &str) -> Result<Markup> {
    let plans = cx.api().all(ListPlans::default()).await?;
    let names = plans.iter().map(|plan| &*plan.name).filter(|name| *name != "cluster");
    Ok(select(cx, "plan", "Plan", [("", first)].into_iter().chain(names.map(|name| (name, name)))))
}

fn chosen_plan(cx: &Context<'_>) -> Option<String> {
    cx.required("plan").ok().map(str::to_owned)
}

pub(super) async fn new(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (input(cx, "tenant", "Name", "Its users log in as NAME/USER, and its administrator as NAME/admin."))
        (plan_choice(cx, "The default plan, if there is one").await?)
        (password("password", "Password of the administrator"))
    };
    let page = Page::new("Create tenant", form(cx, &[], fields, "Create tenant"));
    Ok(page.below("Tenants", LIST).command(with_limits(cx, "create")))
}

pub(super) async fn create(cx: &Context<'_>) -> Result<Done> {
    let request = CreateTenant {
        name: cx.required("tenant")?.trim().to_owned(),
        plan: chosen_plan(cx),
        password: Some(Secret(cx.required("password")?.to_owned())),
        ..CreateTenant::default()
    };
    let created = cx.api().call(request).await?;
    let text = format!("Created {}. {} can log in.", created.tenant, created.user);
    Ok(Done::new(address("", &created.tenant), text, with_limits(cx, "create")))
}

fn form_page(cx: &Context<'_>, title: &str, form: Markup, command: Command) -> Result<Page> {
    let tenant = cx.required("tenant")?;
    Ok(Page::new(title, form).below(tenant, &address("", tenant)).command(command))
}

fn done(cx: &Context<'_>, text: &str, command: Command) -> Done {
    Done::new(address("", cx.text("tenant")), text, command)
}

pub(super) async fn alter_form(cx: &Context<'_>) -> Result<Page> {
    let hint =
        format!("{LIMITS_HINT} The value none lifts a limit, and plan returns to the plan's.");
    let fields =
        html! { (plan_choice(cx, "Unchanged").await?) (textarea(cx, "limits", "Limits", &hint)) };
    form_page(
        cx,
        "Change plan or limits",
        form(cx, &["tenant"], fields, "Save"),
        with_limits(cx, "alter"),
    )
}

pub(super) async fn alter(cx: &Context<'_>) -> Result<Done> {
    let (tenant, plan) = (cx.required("tenant")?.to_owned(), chosen_plan(cx));
    let limits =
        assignments(&cx.lines("limits")).map_err(|error| Error::invalid(error.to_string()))?;
    cx.api()
        .call(AlterTenant { tenant, plan, limits, administrators: None, dry_run: None })
        .await?;
    Ok(done(cx, "The limits are saved.", with_limits(cx, "alter")))
}

pub(super) fn suspend_form(cx: &Context<'_>) -> Result<Page> {
    let text = "The tenant's connections are closed, and its users cannot log in. Its data stays.";
    let form = confirmation(cx, &["tenant"], text, "Suspend tenant");
    form_page(cx, "Suspend tenant", form, command(cx, "suspend"))
}

pub(super) async fn suspend(cx: &Context<'_>) -> Result<Done> {
    cx.api().call(SuspendTenant { tenant: cx.required("tenant")?.to_owned() }).await?;
    Ok(done(cx, "The tenant is suspended.", command(cx, "suspend")))
}

pub(super) fn resume_form(cx: &Context<'_>) -> Result<Page> {
    let text = html! { p { "The tenant's users can log in again." } };
    form_page(
        cx,
        "Resume tenant",
        form(cx, &["tenant"], text, "Resume tenant"),
        command(cx, "resume"),
    )
}

pub(super) async fn resume(cx: &Context<'_>) -> Result<Done> {
    cx.api().call(ResumeTenant { tenant: cx.required("tenant")?.to_owned() }).await?;
    Ok(done(cx, "The tenant is active.", command(cx, "resume")))
}

pub(super) async fn delete_form(cx: &Context<'_>) -> Result<Page> {
    let protected = cx
        .api()
        .call(GetTenant { tenant: cx.required("tenant")?.to_owned() })
        .await?
        .protected_topics;
    let text = html! { "This deletes " strong { (cx.required("tenant")?) } " with its users, groups and topics, and erases its records from \
    all disks, clones and backups. It cannot be undone."
    @if !protected.is_empty() { (crate::html::form::checkbox(cx, "protected", &format!("Also erase its protected topics: {}", protected.join(", ")))) } };
    let form = deletion(cx, &["tenant"], text, "Delete tenant");
    form_page(cx, "Delete tenant", form, command(cx, "delete"))
}

pub(super) async fn delete(cx: &Context<'_>) -> Result<Done> {
    let tenant = cx.confirmed("tenant")?;
    let erase_protected = (!cx.text("protected").is_empty()).then_some(true);
    let erasure = cx
        .api()
        .call(DeleteTenant { tenant: tenant.to_owned(), erase_protected, dry_run: None })
        .await?;
    let text = format!("Deleted {tenant}. The erasure of its records has begun.");
    let text = [vec![text], erasure.pins.unwrap_or_default().warnings()].concat().join(" ");
    Ok(Done::new("/console/erasures", text, command(cx, "delete")))
}
