//! The lists of tenants, and of the resources that they own.

use std::collections::BTreeMap;

use strandline_admin_api::types::{
    ListTenantResources, ListTenants, ResourceKind, TenantResource, TenantUsage,
};
use strandline_admin_api::{Page, Paged as _, Result};
use strandline_metrics::Metrics;
use strandline_security::{Namespace, Operation, Resource, Tenant};
use strandline_settings::own_settings::TENANT_USERS;

use super::{count, tenants, usage};
use crate::http::session::Session;

const METRICS: [&str; 5] = [
    "tenant_in_bytes",
    "tenant_out_bytes",
    "tenant_requests",
    "tenant_local_bytes",
    "tenant_tiered_bytes",
];

/// By tenant, in the order of [`METRICS`].
type Sums = BTreeMap<String, [u64; METRICS.len()]>;

pub(super) async fn list(cx: &Session, request: ListTenants) -> Result<Page<TenantUsage>> {
    let mut sums = Sums::new();
    if request.broker == Some(cx.process.node_id) {
        sums = own(&cx.process.metrics);
        usage::set_own_totals(cx, &mut sums);
    } else {
        if request.broker.is_none() {
            usage::add_absent_totals(cx, &mut sums)?;
        }
        let of = |broker| ListTenants { broker: Some(broker), ..Default::default() };
        for of in cx.gather(request.broker, of).await? {
            let parts = [of.in_bytes, of.out_bytes, of.requests, of.local_bytes, of.tiered_bytes];
            let sum = sums.entry(of.tenant).or_default();
            sum.iter_mut().zip(parts).for_each(|(sum, part)| *sum += part);
        }
    }
    // The counters of one broker are statistics, which it also shows without a controller.
    let topology = match request.broker {
        Some(_) => {
            cx.metadata()?.try_catch_up().await;
            cx.metadata()?.topology()
        }
        None => tenants::current(cx).await?,
    };
    if request.broker.is_none() && cx.process.settings.get(&TENANT_USERS) {
        for name in tenants::names(cx.metadata()?, &topology) {
            sums.entry(name).or_default();
        }
    }
    let usage = sums.into_iter().map(|(tenant, sums)| {
        let [in_bytes, out_bytes, requests, local_bytes, tiered_bytes] = sums;
        let plan = tenants::plan_of(&topology, &tenant).map(|plan| plan.name.clone());
        let state = tenants::state(topology.tenant_state(&tenant));
        TenantUsage {
            tenant,
            plan,
            state,
            in_bytes,
            out_bytes,
            requests,
            local_bytes,
            tiered_bytes,
        }
    });
    Ok(request.page(usage, |usage| usage.tenant.clone()))
}

fn own(metrics: &Metrics) -> Sums {
    let mut sums = Sums::new();
    for (column, metric) in METRICS.into_iter().enumerate() {
        for (tenant, value) in metrics.by_label(metric) {
            sums.entry(tenant).or_default()[column] = count(value);
        }
    }
    sums
}

pub(super) async fn resources(
    cx: &Session,
    request: ListTenantResources,
) -> Result<Page<TenantResource>> {
    let (topology, tables) = (cx.metadata()?.topology(), cx.metadata()?.tables());
    let tenant = Tenant::new(&request.tenant);
    let topics = Namespace.topics(&topology, &tenant).filter(|topic| cx.visitor.sees_topic(topic));
    let topics = topics.map(|topic| TenantResource {
        kind: ResourceKind::Topic,
        name: topic.name.to_string(),
        size: topic.partitions.len(),
    });
    let mut resources: Vec<_> = topics.collect();
    for key in &tables.groups() {
        let is_seen = |name: &&str| {
            cx.visitor.may(Operation::Describe, Resource::group(&format!("{tenant}/{name}")))
        };
        let Some(name) = Namespace.name_of_key(&tenant, key).filter(is_seen) else { continue };
        let modern = tables.modern_group(key).map(|group| group.members.len());
        let classic = || tables.group(key).map(|group| group.members.len());
        let size = modern.or_else(classic).unwrap_or(0);
        resources.push(TenantResource { kind: ResourceKind::Group, name: name.to_owned(), size });
    }
    Ok(request.page(resources, |of| format!("{} {}", of.kind as u8, of.name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_has_a_line_for_each_tenant() {
        let metrics = Metrics::new(2_000);
        metrics.topic("acme", "orders").appended(7, 1);
        metrics.topic("acme", "bills").appended(1, 1);
        metrics.topic("acme", "orders").sent(5, 1);
        metrics.tenant("zeta").requests.inc();
        let expected = [("acme".to_owned(), [8, 5, 0, 0, 0]), ("zeta".to_owned(), [0, 0, 1, 0, 0])];
        assert_eq!(own(&metrics), expected.into());
    }
}
