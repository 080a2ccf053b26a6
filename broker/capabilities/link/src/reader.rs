//! Reads a range of a partition from a cluster.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, bail};
use strandline_client::{Client, Fetched};
use strandline_protocol::record_batch::{RecordBatch, RecordView};

use crate::entries::{BatchLimit, Entry, entries};

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// The size of a fetch for a sample.
pub(crate) const SAMPLE_BYTES: i32 = 32 << 10;

/// Fetches of one offset that may be empty. A tiered source cancels a read that takes too long.
const ATTEMPTS_MAX: u32 = 10;

const EMPTY_BACKOFF: Duration = Duration::from_millis(100);

/// Reads either entries or records.
pub(crate) struct Reader<'a> {
    client: &'a Client,
    topic: &'a str,
    partition: i32,
    /// The offsets that have not been fetched yet.
    unfetched: Range<i64>,
    wanted: Range<i64>,
    batches: VecDeque<RecordBatch>,
    entries: VecDeque<Entry>,
    is_committed: bool,
    bytes_max: i32,
    limit: BatchLimit,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(
        client: &'a Client,
        topic: &'a str,
        partition: i32,
        wanted: Range<i64>,
    ) -> Self {
        Self {
            client,
            topic,
            partition,
            unfetched: wanted.clone(),
            wanted,
            batches: VecDeque::new(),
            entries: VecDeque::new(),
            is_committed: false,
            bytes_max: FETCH_BYTES_MAX,
            limit: BatchLimit::OPERATOR,
        }
    }

    /// Reads only what a `read_committed` consumer would receive.
    pub(crate) fn committed(self) -> Self {
        Self { is_committed: true, ..self }
    }

    pub(crate) fn within(self, limit: BatchLimit) -> Self {
        Self { limit, ..self }
    }

    pub(crate) fn fetching(self, bytes_max: i32) -> Self {
        Self { bytes_max, ..self }
    }

    /// The offset of the next entry.
    pub(crate) async fn peek(&mut self) -> Result<Option<i64>> {
        while self.entries.is_empty() {
            if let Some(batch) = self.batches.pop_front() {
                let found = entries(&batch, self.limit)?.into_iter();
                self.entries.extend(found.filter(|entry| self.wanted.contains(&entry.offset)));
            } else if self.unfetched.is_empty() {
                break;
            } else {
                self.fetch().await?;
            }
        }
        Ok(self.entries.front().map(|entry| entry.offset))
    }

    /// The entry that [`Self::peek`] has found, if it is at `offset`.
    pub(crate) fn take(&mut self, offset: i64) -> Option<Entry> {
        self.entries.front().filter(|entry| entry.offset == offset)?;
        self.entries.pop_front()
    }

    /// Calls `each` for every record.
    pub(crate) async fn for_each(
        mut self,
        mut each: impl FnMut(&RecordView<'_>) -> Result<()>,
    ) -> Result<()> {
        while !self.unfetched.is_empty() {
            self.fetch().await?;
            for batch in std::mem::take(&mut self.batches) {
                for record in &batch.records(self.limit.bytes)? {
                    let record = record?;
                    if self.wanted.contains(&record.offset) {
                        each(&record)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Fetches at least one more batch.
    async fn fetch(&mut self) -> Result<()> {
        let Self { client, topic, partition, bytes_max, .. } = *self;
        let offset = self.unfetched.start;
        for _ in 0..ATTEMPTS_MAX {
            let fetched = match self.is_committed {
                true => Box::pin(client.fetch_committed(topic, partition, offset, bytes_max)).await,
                false => {
                    Box::pin(client.fetch(topic, partition, offset, Duration::ZERO, bytes_max))
                        .await
                }
            };
            self.add(fetched?)?;
            if self.unfetched.start > offset {
                return Ok(());
            }
            tokio::time::sleep(EMPTY_BACKOFF).await;
        }
        bail!("{topic}-{partition} returned no records at offset {offset}")
    }

    fn add(&mut self, mut fetched: Fetched) -> Result<()> {
        fetched.aborted.sort_unstable_by_key(|(_, first_offset)| *first_offset);
        let (mut coming, mut aborted) = (fetched.aborted.iter().peekable(), BTreeSet::new());
        for batch in fetched.records.batches() {
            let batch = batch?;
            let header = *batch.header();
            self.unfetched.start = self.unfetched.start.max(header.end_offset());
            if header.base_offset >= self.wanted.end {
                break;
            }
            batch.verify_crc()?;
            while let Some((id, _)) = coming.next_if(|(_, first)| *first <= header.last_offset()) {
                aborted.insert(*id);
            }
            let is_hidden = header.attributes.is_control()
                || (header.attributes.is_transactional() && aborted.contains(&header.producer_id));
            if header.attributes.is_control() {
                aborted.remove(&header.producer_id);
            }
            if !(self.is_committed && is_hidden) {
                self.batches.push_back(batch);
            }
        }
        Ok(())
    }
}
