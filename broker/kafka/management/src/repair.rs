//! Has the leader of a partition verify and repair it, and discard the offsets that have no copy.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use strandline_admin_api::Code;
use strandline_admin_api::types::{OffsetRange, Repair};
use strandline_client::{Client, ClientError, EARLIEST, LATEST};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::DeleteRecordsRequest;
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::delete_records_response::DeleteRecordsPartitionResult;

use crate::answer::{self, check_partition};

/// How long the leader may take for one request, in ms.
const TIMEOUT_MS: i32 = 600_000;
/// Attempts while the leader is busy or changes, and the pause between two.
const ATTEMPTS_MAX: u32 = 10;
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Explains the choice about [`Repair::unproven`].
pub const UNPROVEN_CHOICE: &str = "some damaged offsets have readable batches, but nothing proves \
    that those belong to this partition. If the object was only truncated or has flipped bits, add \
    --keep-unproven. If other data may have overwritten a part of it, add --discard-unproven, or \
    consumers could get another topic's records";

/// The offsets of a partition.
pub async fn log(client: &Client, name: &str, partition: i32) -> Result<Range<i64>> {
    check_partition(name, &client.partitions(name).await?, partition)?;
    let at = |timestamp| async move {
        client
            .offset_at(name, partition, timestamp)
            .await?
            .with_context(|| format!("{name}-{partition} has no offsets"))
    };
    Ok(at(EARLIEST).await?..at(LATEST).await?)
}

/// Verifies a partition, restores what has another copy, and returns what is left. With `force`, damage
/// on the leader's disk is returned even if the store does not respond.
pub async fn check(client: &Client, name: &str, partition: i32, force: bool) -> Result<Repair> {
    let is_leader_gone = |error: &anyhow::Error| {
        answer::error_code(error) == Some(ErrorCode::NotLeaderOrFollower)
            || error.downcast_ref().is_some_and(ClientError::is_retriable)
    };
    for _ in 1..ATTEMPTS_MAX {
        match check_at_leader(client, name, partition, force).await {
            // A new leader does not know what the former one has found, so it starts from the beginning.
            Err(error) if is_leader_gone(&error) => tokio::time::sleep(RETRY_BACKOFF).await,
            checked => return checked,
        }
        client.partitions(name).await?;
    }
    check_at_leader(client, name, partition, force).await
}

async fn check_at_leader(
    client: &Client,
    name: &str,
    partition: i32,
    force: bool,
) -> Result<Repair> {
    let mut asked = DeleteRecordsPartition {
        partition_index: partition,
        check_from: 0,
        is_forced: force,
        ..Default::default()
    };
    let mut obstacles = Vec::new();
    let result = loop {
        let result = ask(client, name, &asked, "cannot check the partition").await?;
        // Apache Kafka does nothing, because it sees a request to delete records before offset 0.
        ensure!(result.checked_to > asked.check_from, "the leader cannot check {name}-{partition}");
        obstacles.extend(result.error_message.lines().map(str::to_owned));
        if result.checked_to == i64::MAX {
            break result;
        }
        asked.check_from = result.checked_to;
    };
    let ranges = || result.unreadable.iter();
    obstacles.extend(ranges().map(|it| it.obstacle.to_string()).filter(|it| !it.is_empty()));
    obstacles.sort();
    obstacles.dedup();
    Ok(Repair {
        damaged: ranges()
            .map(|it| OffsetRange { start: it.start_offset, end: it.end_offset })
            .collect(),
        unproven: result
            .unproven
            .iter()
            .map(|it| OffsetRange { start: it.start_offset, end: it.end_offset })
            .collect(),
        followers: replicas_down(client, name, partition).await?,
        repaired_offsets: result.repaired_offsets.unsigned_abs(),
        obstacles,
        is_discarded: false,
    })
}

/// Discards what [`check`] has `found`. The leader searches once more, and keeps what has a copy.
pub async fn discard(
    client: &Client,
    name: &str,
    partition: i32,
    found: &Repair,
    force: bool,
    keep_unproven: Option<bool>,
) -> Result<()> {
    let Some((first, last)) = found.damaged.first().zip(found.damaged.last()) else {
        return Ok(());
    };
    if let Some(obstacle) = found.obstacles.first().filter(|_| !force) {
        bail!(Code::Conflict.because(format!(
            "nothing was discarded, because a copy may exist: {obstacle}. The repair continues by \
             itself when that changes. If it never will, force the discard (--force)"
        )));
    }
    if keep_unproven.is_none() && !found.unproven.is_empty() {
        bail!(Code::Conflict.because(format!("nothing was discarded: {UNPROVEN_CHOICE}")));
    }
    // An object is replaced as a whole, so all of its gaps have to be in one request.
    let asked = DeleteRecordsPartition {
        partition_index: partition,
        lost_from: first.start,
        lost_to: last.end,
        keeps_unproven: keep_unproven == Some(true),
        discards_unproven: keep_unproven == Some(false),
        is_forced: force,
        ..Default::default()
    };
    ask(client, name, &asked, "cannot discard the damaged offsets").await.map(drop)
}

async fn replicas_down(client: &Client, name: &str, partition: i32) -> Result<Vec<i32>> {
    let answer = client.metadata(Some(&[name])).await?;
    let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
    let replicas =
        partitions.filter(|it| it.partition_index == partition).flat_map(|it| &it.replica_nodes);
    Ok(replicas.copied().filter(|id| answer.brokers.iter().all(|it| it.node_id != *id)).collect())
}

async fn ask(
    client: &Client,
    name: &str,
    asked: &DeleteRecordsPartition,
    what: &str,
) -> Result<DeleteRecordsPartitionResult> {
    let topics = vec![DeleteRecordsTopic { name: name.into(), partitions: vec![asked.clone()] }];
    let request = DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS };
    for _ in 0..ATTEMPTS_MAX {
        let answer = client.leader(name, asked.partition_index).await?.request(&request).await?;
        let result = answer.topics.into_iter().flat_map(|topic| topic.partitions).next();
        let result = result.context("the broker's response has no result for the partition")?;
        if ErrorCode::from_code(result.error_code) != ErrorCode::RequestTimedOut {
            answer::check(result.error_code, Some(&result.error_message), what)?;
            return Ok(result);
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    bail!("{what}: its leader is still repairing it; try again later")
}
