//! The state of one broker, from its metrics.

use strandline_admin_api::Result;
use strandline_admin_api::types::{ApiTime, BrokerStatus, GetStatus, MemoryPool, TopicSize};
use strandline_coordinator::OffsetMemory;
use strandline_health::clock_problems;
use strandline_replica::tier::TierInventory;

use super::{count, erasures, tables};
use crate::http::session::Session;

/// Number of APIs in the list of the slowest.
const SLOWEST: usize = 5;

/// Number of topics in the list of the largest.
const LARGEST: usize = 3;

pub(super) async fn get(cx: &Session, request: GetStatus) -> Result<BrokerStatus> {
    let (process, metrics) = (&cx.process, &cx.process.metrics);
    if let Some(broker) = request.broker.filter(|broker| *broker != process.node_id) {
        return cx.on(broker).call(request).await;
    }
    let values = metrics.values();
    let number = |name: &str| values.get(name).map(|labelled| labelled.values().sum::<f64>());
    let whole = |name| number(name).map(count);
    let topics = metrics.by_label("topic_local_bytes").into_iter();
    let topics = topics.filter(|(topic, bytes)| *bytes > 0.0 && cx.visitor.sees(topic));
    let topics = topics.map(|(topic, bytes)| TopicSize { topic, bytes: count(bytes) });
    let slowest = metrics.slowest(SLOWEST).into_iter().map(|(api, requests, mean)| ApiTime {
        api: api.to_owned(),
        requests,
        mean_ms: mean.as_secs_f64() * 1e3,
    });
    let uptime = process.clock.monotonic().saturating_sub(process.started);
    Ok(BrokerStatus {
        broker: process.node_id,
        uptime_ms: u64::try_from(uptime.as_millis()).unwrap_or(u64::MAX),
        disk_free_bytes: whole("disk_free_bytes"),
        disk_growth_bytes_per_second: number("disk_growth_bytes_per_second"),
        disk_full_seconds: number("disk_full_seconds"),
        journal_live_bytes: whole("journal_live_bytes"),
        journal_dead_bytes: whole("journal_dead_bytes"),
        journal_unused_bytes: whole("journal_unused_bytes"),
        journal_written_bytes: whole("journal_written_bytes"),
        journal_files: whole("journal_files"),
        journal_space_level: whole("journal_space_level"),
        metadata_bytes: whole("metadata_bytes"),
        largest_topics: topics.take(LARGEST).collect(),
        tier_backlog_bytes: whole("tier_upload_debt_bytes"),
        tier_recovery_point_seconds: number("tier_recovery_point_seconds"),
        is_recovery_point_unknown: whole("tier_recovery_point_unknown") == Some(1),
        tier_problem: cx.inventory().ok().and_then(TierInventory::problem),
        bucket_problems: cx.store().map(|store| store.bucket.problems()).unwrap_or_default(),
        clock_problems: cx.metadata().map(clock_problems).unwrap_or_default(),
        erasure_problems: erasures::problems(cx),
        table_problems: tables::problems(cx),
        connections: whole("connections"),
        refused_connections: metrics.refused(),
        resident_bytes: whole("process_resident_bytes"),
        memory_used_bytes: whole("memory_used_bytes"),
        memory_limit_bytes: whole("memory_limit_bytes"),
        memory_pools: memory_pools(cx),
        slowest: slowest.collect(),
        warnings: cx.sees_all_topics().then(|| process.warnings.lines()),
    })
}

/// The caches report their sizes to the pools when the metrics are read, which must come first.
fn memory_pools(cx: &Session) -> Vec<MemoryPool> {
    let pools = cx.process.memory.pools().iter();
    let pools = pools.map(|pool| (pool.name().label(), pool.used(), pool.limit()));
    let offsets_max = OffsetMemory::from_settings(&cx.process.settings).bytes_max;
    let offsets = cx.metadata().ok().map(|metadata| metadata.tables().offset_bytes("").0);
    let all = pools.chain(offsets.map(|used| ("offsets", used, offsets_max)));
    let pool = |(name, used_bytes, limit_bytes): (&str, _, _)| MemoryPool {
        name: name.to_owned(),
        used_bytes,
        limit_bytes,
    };
    all.map(pool).collect()
}
