//! Fetches the committed records of all partitions in turns, ahead of their decoding.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use futures::{FutureExt as _, StreamExt as _};
use strandline_client::{Client, ClientError, EARLIEST, Fetched};
use strandline_protocol::ErrorCode;
use strandline_protocol::record_batch::RecordBatch;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::marks::Mark;
use crate::task::{Blocked, Shared};

pub(crate) const FETCH_BYTES: i32 = 2 << 20;
const CONCURRENT_FETCHES: usize = 4;

#[derive(Debug)]
pub(crate) enum Event {
    Records(Chunk),
    /// The partition has no records at an offset below its end. The next round asks again.
    Stalled,
    /// The log ends before the table's position.
    Diverged,
    /// The other partitions continue.
    Failed(anyhow::Error),
    /// Nothing follows.
    End,
}

#[derive(Debug, Clone)]
pub(crate) struct Chunk {
    pub(crate) partition: i32,
    /// The offset that was fetched. It is higher than the wanted one if records were deleted.
    pub(crate) start: i64,
    /// Each with whether it belongs to an aborted transaction.
    pub(crate) batches: Vec<(RecordBatch, bool)>,
    pub(crate) mark: Mark,
}

/// Dropping it stops the fetches.
#[derive(Debug)]
pub(crate) struct Reader {
    events: mpsc::Receiver<Event>,
    _task: JoinSet<()>,
}

#[derive(Debug, Clone, Copy)]
struct Cursor {
    partition: i32,
    offset: i64,
    /// The last stable offset at the first fetch.
    goal: Option<i64>,
    /// No batch from here on is read.
    limit: i64,
}

impl Reader {
    /// Reads each partition from its offset in `starts` to the end that it has now, or to that in
    /// `limits`.
    pub(crate) fn start(
        shared: Arc<Shared>,
        client: Arc<Client>,
        topic: String,
        starts: Vec<i64>,
        limits: &[i64],
    ) -> Self {
        let (sender, events) = mpsc::channel(1);
        let limits = limits.iter().copied().chain(std::iter::repeat(i64::MAX));
        let cursors = (0..).zip(starts).zip(limits).map(|((partition, offset), limit)| Cursor {
            partition,
            offset,
            goal: None,
            limit,
        });
        let mut open: Vec<_> = cursors.collect();
        // A round that ends early must not always favour the same partitions.
        let first = rand::random_range(0..open.len().max(1));
        open.rotate_left(first);
        let reading = async move {
            while !open.is_empty() {
                let fetches = futures::stream::iter(std::mem::take(&mut open));
                let fetches = fetches.map(|cursor| step(&shared, &client, &topic, cursor).boxed());
                let mut fetches = fetches.buffer_unordered(CONCURRENT_FETCHES);
                while let Some(result) = fetches.next().await {
                    let (event, next) = result.unwrap_or_else(|error| (Event::Failed(error), None));
                    open.extend(next);
                    // The receiver outlives this task.
                    let _ = sender.send(event).await;
                }
            }
            let _ = sender.send(Event::End).await;
        };
        Self { events, _task: JoinSet::from_iter([reading]) }
    }

    pub(crate) async fn next(&mut self) -> Result<Event> {
        self.events.recv().await.context("the task that fetches has panicked")
    }
}

/// One fetch, and where the next one starts unless the goal is reached.
async fn step(
    shared: &Shared,
    client: &Client,
    topic: &str,
    cursor: Cursor,
) -> Result<(Event, Option<Cursor>)> {
    let Cursor { partition, offset, goal, limit } = cursor;
    let Some((start, fetched)) = fetch(client, topic, partition, offset).await? else {
        return Ok((Event::Diverged, None));
    };
    let (mut batches, goal) = (fetched.batches()?, goal.unwrap_or(fetched.end).min(limit));
    shared.limits.pay(batches.iter().map(|(batch, _)| batch.bytes().len()).sum()).await;
    let end = batches.last().map_or(start, |(batch, _)| batch.header().end_offset());
    if end <= start && start < goal {
        return Ok((Event::Stalled, None));
    }
    batches.retain(|(batch, _)| batch.header().base_offset < limit);
    let mark = Mark { stable: fetched.end, end: fetched.high_watermark };
    let next = (end < goal).then_some(Cursor { partition, offset: end, goal: Some(goal), limit });
    Ok((Event::Records(Chunk { partition, start, batches, mark }), next))
}

/// Continues at the log start if `offset` is below it. `None` if it is above the log's end.
async fn fetch(
    client: &Client,
    topic: &str,
    partition: i32,
    mut offset: i64,
) -> Result<Option<(i64, Fetched)>> {
    loop {
        match client.fetch_committed(topic, partition, offset, FETCH_BYTES).await {
            Err(ClientError::Kafka { code, .. }) if code == ErrorCode::OffsetOutOfRange.code() => {
                match client.offset_at(topic, partition, EARLIEST).await? {
                    Some(start) if start > offset => offset = start,
                    _ => return Ok(None),
                }
            }
            Err(error @ ClientError::Damaged { .. }) => {
                return Err(Blocked::for_operator(format!(
                    "{error}; see `strandline topic repair`"
                )));
            }
            fetched => {
                return Ok(Some((
                    offset,
                    fetched.with_context(|| format!("cannot read partition {partition}"))?,
                )));
            }
        }
    }
}
