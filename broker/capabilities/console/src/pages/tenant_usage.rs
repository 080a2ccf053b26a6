//! What a tenant has used, by topic or by hour.

use maud::html;
use strandline_admin::timestamp::timestamp;
use strandline_admin_api::types::{ListTenantUsage, Usage, UsageGrouping};

use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::form::{filter, input, select};
use crate::html::format::{count, size, time};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::widgets::{empty, name};
use crate::html::{paging, url};

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let tenant = cx.required("tenant")?;
    let instant = |name| cx.given(name).map(timestamp).transpose().map_err(Error::invalid);
    let by = if cx.text("by") == "hour" { UsageGrouping::Hour } else { UsageGrouping::Topic };
    let (from_ms, to_ms) = (instant("start")?, instant("end")?);
    let request =
        ListTenantUsage { tenant: tenant.to_owned(), from_ms, to_ms, by, ..Default::default() };
    let items = cx.api().all(request).await?;
    let (shown, pager) = paging::page(cx, &items, |of| of.topic.as_ref().map_or(0, String::len))?;
    let row = |of: &Usage| {
        html! {
            th scope="row" {
                @if let Some(hour) = of.hour_ms { (time(hour)) }
                @else if let Some(topic) = &of.topic { (name(topic)) }
                @else { "No topic" }
            }
            td.n { (size(of.in_bytes as f64)) } td.n { (size(of.out_bytes as f64)) }
            td.n { (size(of.local_byte_hours)) "·h" } td.n { (size(of.tiered_byte_hours)) "·h" }
            td.n { (format!("{:.2}", of.partition_hours)) } td.n { (format!("{:.2}", of.connection_hours)) }
            td.n { (count(of.requests)) } td.n { (count(of.store_requests)) }
        }
    };
    let columns = [
        if by.has_hours() { "Hour" } else { "Topic" },
        "#Produced",
        "#Consumed",
        "#On disk",
        "#In the bucket",
        "#Partition-hours",
        "#Connection-hours",
        "#Requests",
        "#Store requests",
    ];
    let fields = html! {
        (input(cx, "start", "From", "A date in UTC or an age; 24 hours by default"))
        (input(cx, "end", "To", "Now by default"))
        (select(cx, "by", "By", [("topic", "Topic"), ("hour", "Hour")]))
    };
    let body = html! {
        (filter(cx, &["tenant"], fields, "Show"))
        @if items.is_empty() { (empty("No usage", "This tenant has used nothing in this range.")) }
        @else { (table("Usage", &columns, shown.iter().map(row))) (pager) }
    };
    let command = cx.admin_command("tenant usage").argument(tenant).option("--by", by.word());
    let command = command.optional("--from", cx.text("start")).optional("--to", cx.text("end"));
    let parent = url("/console/tenant", &[("tenant", tenant)]);
    Ok(Page::new("Usage", body).below(tenant, &parent).command(command))
}
