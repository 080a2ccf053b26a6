//! The hourly usage of tenants.

use std::collections::BTreeMap;

use strandline_admin_api::types::{ListTenantUsage, ListUsage, Usage};
use strandline_admin_api::{Page, Result};
use strandline_metadata::MeteredUsage;
use strandline_metering::HOUR_MS;

use crate::http::session::Session;

pub(super) async fn list(cx: &Session, request: ListUsage) -> Result<Page<Usage>> {
    let is_wanted = |tenant: &str, topic: &str| is_seen(cx, &request, tenant, topic);
    let _place = cx.serving()?.usage_readers.enter(&cx.visitor.share()).await;
    cx.serving()?.usage_history.list(&request, 0, &is_wanted).await
}

pub(super) async fn of_tenant(cx: &Session, request: ListTenantUsage) -> Result<Page<Usage>> {
    let ListTenantUsage { tenant: name, from_ms, to_ms, by, after, limit } = request;
    let request = ListUsage { from_ms, to_ms, by, after, limit };
    // The hours of a former customer of the same name are for the operator only.
    let since_ms = match cx.visitor.tenant().is_none() {
        true => 0,
        false => own_since_ms(cx, &name)?,
    };
    let is_wanted =
        |tenant: &str, topic: &str| tenant == name && is_seen(cx, &request, tenant, topic);
    let _place = cx.serving()?.usage_readers.enter(&cx.visitor.share()).await;
    let page = cx.serving()?.usage_history.list(&request, since_ms, &is_wanted).await?;
    // An empty bill must not hide a misspelt name.
    if page.items.is_empty() && request.after.is_none() && cx.visitor.tenant().is_none() {
        let metadata = cx.metadata()?;
        super::tenants::find(metadata, &metadata.topology(), &name)?;
    }
    Ok(page)
}

/// The time from which whole hours belong to the present tenant of a name.
fn own_since_ms(cx: &Session, tenant: &str) -> Result<i64> {
    let topology = cx.metadata()?.topology();
    let deletions = topology.erasures().filter(|of| of.tenant == tenant && of.topic.is_none());
    // Old erasures are forgotten, so the hour of its creation is a limit too.
    let created = topology.tenant(tenant).map(|entry| entry.created_ms / HOUR_MS * HOUR_MS);
    Ok(deletions.map(|of| of.requested_ms).chain(created).max().unwrap_or(0))
}

/// A list by topic has only the topics that the visitor may know of.
fn is_seen(cx: &Session, request: &ListUsage, tenant: &str, topic: &str) -> bool {
    match cx.visitor.tenant().is_none() {
        _ if !request.by.has_topics() || topic.is_empty() => true,
        true => cx.visitor.sees(&format!("{tenant}/{topic}")),
        false => cx.visitor.sees(topic),
    }
}

/// Sums by tenant that begin with bytes in, bytes out and requests.
type Sums<const N: usize> = BTreeMap<String, [u64; N]>;

/// Replaces this broker's traffic since its start by its totals, which a restart does not reset.
pub(super) fn set_own_totals<const N: usize>(cx: &Session, sums: &mut Sums<N>) {
    if let Some(counters) = cx.serving().ok().and_then(|it| it.replicas.usage_counters.as_ref()) {
        sums.values_mut().for_each(|sums| sums[..3].fill(0));
        for (tenant, totals) in counters.totals() {
            sums.entry(tenant).or_insert([0; N])[..3].copy_from_slice(&totals);
        }
    }
}

/// Adds the totals that brokers which are down or removed have reported last.
pub(super) fn add_absent_totals<const N: usize>(cx: &Session, sums: &mut Sums<N>) -> Result<()> {
    let (topology, usage) = (cx.metadata()?.topology(), cx.metadata()?.tables().metered());
    let live: Vec<_> = topology.live_brokers().map(|broker| broker.broker_id).collect();
    let rows = usage.hour(MeteredUsage::TOTALS).into_iter().flat_map(|of| of.rows());
    for ((tenant, ..), figures) in rows.filter(|(key, _)| !live.contains(&key.2)) {
        let sums = sums.entry(tenant.to_string()).or_insert([0; N]);
        sums[..3].iter_mut().zip(figures).for_each(|(sum, figure)| *sum += figure);
    }
    Ok(())
}
