//! Finds and discards offsets that cannot be read, so that consumers can continue after them.
//!
//! All other records are kept. Empty batches replace the records that are damaged on disk or lost
//! in the object store.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use strandline_client::{Client, ClientError, EARLIEST, LATEST};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::DeleteRecordsRequest;
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use crate::answer::{check, check_partition};

/// Timeout of a read; object stores are slow.
const WAIT: Duration = Duration::from_secs(10);

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// How long the leader may take for one range, in ms.
const DISCARD_TIMEOUT_MS: i32 = 600_000;

/// Attempts while the leader compacts something else, and the pause between two.
const ATTEMPTS_MAX: u32 = 60;
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// The ranges of `log` that the leader cannot read.
pub async fn find(
    client: &Client,
    name: &str,
    partition: i32,
    log: &Range<i64>,
) -> Result<Vec<Range<i64>>> {
    damaged(log, |offset| read(client, name, partition, offset)).await
}

/// Discards the `damaged` ranges.
pub async fn discard_all(
    client: &Client,
    name: &str,
    partition: i32,
    damaged: &[Range<i64>],
) -> Result<()> {
    for range in damaged {
        discard(client, name, partition, range).await?;
    }
    for range in damaged {
        // An older broker ignores the request, so verify the result.
        let is_readable = read(client, name, partition, range.start).await?.is_some();
        ensure!(
            is_readable,
            "cannot repair {name}-{partition}: its leader is too old to discard offsets; upgrade \
             it first"
        );
    }
    Ok(())
}

/// Replicas that do not lead.
pub async fn followers(client: &Client, name: &str, partition: i32) -> Result<Vec<i32>> {
    let answer = client.metadata(Some(&[name])).await?;
    let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
    let known = partitions.filter(|known| known.partition_index == partition);
    let replicas =
        known.flat_map(|known| known.replica_nodes.iter().map(|id| (*id, known.leader_id)));
    Ok(replicas.filter(|(id, leader)| id != leader).map(|(id, _)| id).collect())
}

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

/// Reads at `offset`: the offset after the records, or `None` if that offset is damaged according
/// to the broker. A temporary failure of a disk or store is an error.
async fn read(client: &Client, name: &str, partition: i32, offset: i64) -> Result<Option<i64>> {
    let fetched = client.fetch(name, partition, offset, WAIT, FETCH_BYTES_MAX).await;
    let fetched = match fetched {
        Ok(fetched) => fetched,
        Err(ClientError::Damaged { .. }) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let batches = fetched.records.batches().filter_map(Result::ok);
    match batches.last().map(|batch| batch.header().end_offset()) {
        Some(next) if next > offset => Ok(Some(next)),
        _ => bail!("{name}-{partition} returned nothing at offset {offset}; try again later"),
    }
}

/// Damaged ranges of `log`, found with `read`. Everything after the last one is intact.
async fn damaged<F: Future<Output = Result<Option<i64>>>>(
    log: &Range<i64>,
    read: impl Fn(i64) -> F,
) -> Result<Vec<Range<i64>>> {
    let mut damaged = Vec::new();
    let mut offset = log.start;
    while offset < log.end {
        match read(offset).await? {
            Some(next) => offset = next,
            None => {
                let end = end_of_damage(offset, log.end, &read).await?;
                damaged.push(offset..end);
                offset = end;
            }
        }
    }
    Ok(damaged)
}

/// The end of the damage at `damaged`, or `end`: an offset that can be read while its predecessor
/// cannot. Damage can span millions of offsets, so steps grow, and the last one is searched by
/// halves. Small intact parts between damage may be missed; the broker keeps them.
async fn end_of_damage<F: Future<Output = Result<Option<i64>>>>(
    mut damaged: i64,
    end: i64,
    read: &impl Fn(i64) -> F,
) -> Result<i64> {
    let mut readable = end;
    let mut step = 1;
    while damaged + step < end {
        if read(damaged + step).await?.is_some() {
            readable = damaged + step;
            break;
        }
        damaged += step;
        step *= 2;
    }
    while damaged + 1 < readable {
        let middle = damaged + (readable - damaged) / 2;
        match read(middle).await? {
            Some(_) => readable = middle,
            None => damaged = middle,
        }
    }
    Ok(readable)
}

/// Asks the leader to discard the unreadable offsets in a range. An older leader does nothing,
/// because it sees a request to delete records before offset 0.
async fn discard(client: &Client, name: &str, partition: i32, lost: &Range<i64>) -> Result<()> {
    let asked = DeleteRecordsPartition {
        partition_index: partition,
        offset: 0,
        lost_from: lost.start,
        lost_to: lost.end,
    };
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic { name: name.into(), partitions: vec![asked] }],
        timeout_ms: DISCARD_TIMEOUT_MS,
    };
    for _ in 0..ATTEMPTS_MAX {
        let answer = client.leader(name, partition).await?.request(&request).await?;
        let result = answer
            .topics
            .first()
            .and_then(|topic| topic.partitions.first())
            .context("the broker's response has no result for the partition")?;
        if ErrorCode::from_code(result.error_code) != ErrorCode::RequestTimedOut {
            return check(result.error_code, None, "cannot discard the damaged offsets");
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    bail!("cannot repair {name}-{partition}: its leader is busy; try again later")
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Searches for damage, given as (start, end), in a log of batches with three records. Returns
    /// the result and the number of reads.
    async fn find(end: i64, bad: &[(i64, i64)]) -> (Vec<(i64, i64)>, u32) {
        let reads = Cell::new(0);
        let is_bad = |offset: i64| bad.iter().any(|bad| bad.0 <= offset && offset < bad.1);
        let read = |offset: i64| {
            reads.set(reads.get() + 1);
            std::future::ready(Ok((!is_bad(offset)).then(|| (offset / 3 + 1) * 3)))
        };
        let found = damaged(&(0..end), read).await.unwrap();
        let found = found.into_iter().map(|range| (range.start, range.end));
        (found.collect(), reads.get())
    }

    #[tokio::test]
    async fn damage_is_found_where_it_is() {
        let cases: [&[(i64, i64)]; 5] =
            [&[], &[(0, 3)], &[(27, 30)], &[(3, 6), (21, 24)], &[(0, 30)]];
        for bad in cases {
            assert_eq!(find(30, bad).await.0, bad);
        }
    }

    #[tokio::test]
    async fn nothing_behind_the_last_range_is_damaged() {
        // The steps have grown where the second range starts.
        let (found, _) = find(3_000, &[(3, 300), (306, 309), (900, 903)]).await;
        assert_eq!(found.first().unwrap().0, 3);
        assert_eq!(found.last().unwrap().1, 903);
    }

    #[tokio::test]
    async fn long_damage_takes_few_reads() {
        let (found, reads) = find(30_000_000, &[(3, 29_999_997)]).await;
        assert_eq!(found, [(3, 29_999_997)]);
        assert!(reads < 60, "{reads} reads");
    }
}
