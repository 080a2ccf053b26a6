//! Tenants, and what they use of all brokers.

use maud::{Markup, html};
use strandline_admin_api::types::{ListTenantResources, ListTenants};
use strandline_security::Operation;

use super::tenant::state;
use crate::context::Context;
use crate::error::Result;
use crate::html::format::{count, size};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{NAME_MAX, empty, live, name};

pub(super) const LIST: &str = "/console/tenants";

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    cx.require_operator(Operation::Describe)?;
    let all = cx.api().all(ListTenants::default()).await?;
    let (shown, pager) = paging::page(cx, &all, |of| 2 * of.tenant.len())?;
    let rows = shown.iter().map(|of| {
        html! {
            th scope="row" { a href=(url("/console/tenant", &[("tenant", &of.tenant)])) { (of.tenant) } }
            @for bytes in [of.in_bytes, of.out_bytes, of.local_bytes, of.tiered_bytes] { td.n { (size(bytes as f64)) } }
            td.n { (count(of.requests)) } td { (of.plan.as_deref().unwrap_or("none")) } td { (state(of.state)) }
        }
    });
    let columns = [
        "Tenant",
        "#Produced",
        "#Consumed",
        "#On disk",
        "#In the bucket",
        "#Requests",
        "Plan",
        "State",
    ];
    let body = live(html! {
        @if all.is_empty() { (empty("No tenants", "With tenant.users=true a user TENANT/NAME has topics and groups that no other tenant sees.")) }
        @else { (table("Tenants", &columns, rows)) (pager) }
    });
    Ok(Page::new("Tenants", body)
        .action(cx.may_operate(Operation::Alter), "Create tenant", "/console/tenants/new")
        .command(cx.admin_command("tenant list")))
}

pub(super) async fn resources(cx: &Context<'_>, tenant: &str) -> Result<Markup> {
    let request = ListTenantResources { tenant: tenant.to_owned(), ..Default::default() };
    let lines = cx.api().all(request).await?;
    let (shown, pager) = paging::page(cx, &lines, |of| of.name.len().min(NAME_MAX))?;
    let rows = shown.iter().map(|of| html! { th scope="row" { (name(&of.name)) } td { (of.kind.word()) } td.n { (of.size) } });
    Ok(html! {
        h2 { "Topics and groups" }
        @if lines.is_empty() { (empty("No topics or groups", "They appear when users of this tenant create them.")) }
        @else { (table("Topics and groups", &["Name", "Kind", "#Partitions or members"], rows)) (pager) }
    })
}
