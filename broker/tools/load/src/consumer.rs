//! A consumer: fetches its partitions from their leaders, and checks off the batches of this run.
//!
//! It joins no group, so it needs no rights on one and leaves no offsets behind.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Error, Result};
use futures::future::join_all;
use strandline_client::{FETCH_BY_NAME, whole_batches};
use strandline_protocol::codec::Records;
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};

use crate::batch::Stamp;
use crate::failure::{Retries, check, explained, retriable};
use crate::leaders::Connections;
use crate::load::Load;
use crate::schedule::Due;
use crate::tally::Tally;

/// Short, because a leader change takes effect only when all fetches have returned.
const WAIT_MS: i32 = 100;

const PARTITION_BYTES_MAX: i32 = 4 << 20;
const RESPONSE_BYTES_MAX: i32 = 16 << 20;

/// The next offset to read in a partition.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Position {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
}

/// Runs until it is aborted, or fails.
pub(crate) async fn run(
    load: Arc<Load>,
    connections: Connections,
    positions: Vec<Position>,
) -> Result<()> {
    follow(&load, &connections, positions).await.map_err(|error| {
        let what = format!("read from `{}`", load.leaders.topic);
        explained(error, &what, "the user needs Read on the topic, or use --produce-only")
    })
}

async fn follow(load: &Load, connections: &Connections, mut all: Vec<Position>) -> Result<()> {
    let mut retries = Retries::default();
    loop {
        let mut by_leader: HashMap<_, Vec<Position>> = HashMap::new();
        for position in all {
            by_leader.entry(load.leaders.address(position.partition)).or_default().push(position);
        }
        let has_failed = AtomicBool::new(false);
        let mut fetchers = Vec::new();
        for positions in by_leader.values_mut() {
            fetchers.push(fetch_until_failure(load, connections, positions, &has_failed));
        }
        let (successes, errors): (Vec<bool>, Vec<_>) = join_all(fetchers).await.into_iter().unzip();
        if !successes.contains(&false) {
            retries = Retries::default();
        }
        // An error that no retry can fix takes precedence.
        if let Some(error) = errors.into_iter().flatten().min_by_key(retriable) {
            load.recover(error, &mut retries).await?;
        }
        all = by_leader.into_values().flatten().collect();
    }
}

/// Fetches from one leader until a fetch from any leader fails. Returns whether one has succeeded,
/// and its own error.
async fn fetch_until_failure(
    load: &Load,
    connections: &Connections,
    positions: &mut [Position],
    has_failed: &AtomicBool,
) -> (bool, Option<Error>) {
    let mut has_succeeded = false;
    loop {
        if let Err(error) = fetch(load, connections, positions).await {
            has_failed.store(true, Ordering::Relaxed);
            return (has_succeeded, Some(error));
        }
        if has_failed.load(Ordering::Relaxed) {
            return (true, None);
        }
        has_succeeded = true;
        // The size limit of a response must not always cut off the same partitions.
        positions.rotate_left(1);
    }
}

async fn fetch(load: &Load, connections: &Connections, positions: &mut [Position]) -> Result<()> {
    let leader = connections.leader(&load.leaders, positions[0].partition).await?;
    let version = leader.version::<FetchRequest>()?.min(FETCH_BY_NAME);
    let response = leader.request_at(&request(&load.leaders.topic, positions), version).await?;
    check(response.error_code, None)?;
    let mut offsets: HashMap<i32, &mut i64> =
        positions.iter_mut().map(|position| (position.partition, &mut position.offset)).collect();
    let mut result = Ok(());
    for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
        let partition = data.partition_index;
        // The other partitions continue while one has no leader.
        result = result.and_then(|()| check(data.error_code, None));
        if let (Some(records), Some(offset)) = (&data.records, offsets.get_mut(&partition)) {
            let read = read(load, records, offset);
            read.with_context(|| format!("partition {partition} is damaged at offset {offset}"))?;
        }
    }
    if let Some(throttle) = load.throttled(response.throttle_time_ms) {
        tokio::time::sleep(throttle).await;
    }
    result
}

fn request(topic: &str, positions: &[Position]) -> FetchRequest {
    let partition = |position: &Position| FetchPartition {
        partition: position.partition,
        current_leader_epoch: -1,
        fetch_offset: position.offset,
        partition_max_bytes: PARTITION_BYTES_MAX,
        ..Default::default()
    };
    let partitions = positions.iter().map(partition).collect();
    FetchRequest {
        replica_id: -1,
        max_wait_ms: WAIT_MS,
        min_bytes: 1,
        max_bytes: RESPONSE_BYTES_MAX,
        session_epoch: -1,
        topics: vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }],
        ..Default::default()
    }
}

/// Verifies the batches, counts those of this run, and moves `offset` past them.
fn read(load: &Load, records: &Records, offset: &mut i64) -> Result<()> {
    let now_ns = load.schedule.now_ns();
    for batch in whole_batches(records).batches() {
        let batch = batch?;
        batch.verify_crc()?;
        *offset = batch.header().end_offset().max(*offset);
        let Some(stamp) = Stamp::of(&batch).filter(|stamp| stamp.run_id == load.run_id) else {
            continue;
        };
        let records = u64::try_from(batch.header().records_count)?;
        let Tally { ledger, read, .. } = &mut *load.tally.lock();
        if ledger.read(stamp.stream as usize, stamp.sequence, records) {
            let due = Due { planned_ns: stamp.planned_ns, records };
            load.schedule.latencies(due, now_ns, |ns, records| read.recent.record(ns, records));
        }
    }
    Ok(())
}
