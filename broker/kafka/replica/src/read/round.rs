//! One pass over the partitions of a request: from memory at once, from files and the object store later.

use std::ops::Range;
use std::time::Duration;

use strandline_log::{BATCH_BYTES_MAX, LocalRead, ReadPlan};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_resources::{MEMORY_TIMEOUT, Reservation, SMALL_RESPONSE_BYTES};
use strandline_supervisor::spawn_owned;
use strandline_tiering::Wanted;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::batches::{end_offset, has_packed};
use super::gap::{Gap, has_records, may_end_in_gap};
use super::range::{self, without_records};
use super::search::Search;
use super::{Limits, Position, Readable, Reader};
use crate::Isolation;

/// The shortest timeout of a read from the object store: an impatient client would never get any data
/// otherwise.
const REMOTE_TIMEOUT_MIN: Duration = Duration::from_millis(500);

/// A read from the object store has at least the time for its topic's largest batch at this rate. A
/// large batch takes longer than a client usually waits, even from the cache.
const REMOTE_BYTES_PER_MS: u64 = 8 << 10;

/// A response takes at most the free memory of the pool divided by this, so that many large fetches leave
/// room for small ones.
const FREE_SHARE: usize = 4;

/// The store does not tell the size of a batch that is too large, so the reservation grows by this factor.
const GROWTH: usize = 4;

/// The read of a partition that has records.
struct Read<'a> {
    /// Its place in the response.
    index: usize,
    partition: &'a dyn Readable,
    wanted: Wanted,
    source: Source,
    /// The client's limit for this partition.
    partition_bytes: usize,
    keeps_packed: bool,
    gap: Gap,
}

enum Source {
    /// Nothing is left to read.
    Local,
    /// It is read again once there is memory for its first batch.
    Unplanned,
    Disk(ReadPlan),
    /// The task continues after a timeout, so that its data is in the cache when the client retries.
    Store(Option<JoinHandle<Result<Records, ErrorCode>>>),
}

/// The first batch of a response needs more memory than was reserved. Batches can be older than the
/// topic's `max.message.bytes`, and a link does not apply it.
struct Oversize {
    /// Its place in the response.
    index: usize,
    /// What to reserve for it.
    bytes: usize,
}

/// One pass over all partitions of a request.
pub struct Round<'a> {
    reader: Reader<'a>,
    limits: Limits,
    data: Vec<PartitionData>,
    reads: Vec<Read<'a>>,
    /// Bytes that were read from memory.
    bytes: usize,
    /// The most bytes that files, the object store and reads after gaps are expected to add.
    elsewhere: usize,
    /// A result must not wait, or a limit ended a read before the end of the log.
    is_due: bool,
}

impl std::fmt::Debug for Round<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Round").field("limits", &self.limits).finish_non_exhaustive()
    }
}

impl<'a> Round<'a> {
    /// Reads what is in memory of every partition, in order. Does not block.
    pub fn start(
        reader: Reader<'a>,
        mut limits: Limits,
        partitions: impl ExactSizeIterator<Item = (Result<&'a dyn Readable, ErrorCode>, Position)>,
    ) -> Self {
        let share = reader.memory.responses().available() / FREE_SHARE;
        limits.max_bytes = limits.max_bytes.min(share.max(SMALL_RESPONSE_BYTES));
        let (data, reads) = (Vec::with_capacity(partitions.len()), Vec::new());
        let mut round = Self { reader, limits, data, reads, bytes: 0, elsewhere: 0, is_due: false };
        for (partition, position) in partitions {
            let mut data = without_records(position.partition, ErrorCode::None);
            if let Err(error) = partition.and_then(|found| round.add(found, &position, &mut data)) {
                round.is_due = true;
                data = without_records(position.partition, error);
            }
            round.data.push(data);
        }
        round
    }

    /// Whether the response can be sent now.
    pub fn is_satisfied(&self) -> bool {
        // The size of a read from disk is not known in advance, but it is not empty.
        self.is_due || self.elsewhere > 0 || self.bytes >= self.limits.min_bytes
    }

    fn add(
        &mut self,
        partition: &'a dyn Readable,
        position: &Position,
        data: &mut PartitionData,
    ) -> Result<(), ErrorCode> {
        let Some((log, end)) = range::check(partition, position, self.limits.isolation, data)?
        else {
            self.is_due = true;
            return Ok(());
        };
        let (offset, taken) = (position.offset, self.bytes + self.elsewhere);
        let (is_first, left) = (taken == 0, self.limits.max_bytes.saturating_sub(taken));
        if offset >= end {
            return Ok(());
        }
        let partition_bytes = usize::try_from(position.max_bytes).unwrap_or(0);
        let wanted = wanted(offset..end, partition_bytes.min(left), is_first);
        let (index, source, gap) = (self.data.len(), Source::Local, Gap::at(offset));
        let keeps_packed = position.keeps_packed;
        let mut read =
            Read { index, partition, wanted, source, partition_bytes, keeps_packed, gap };
        let mut is_complete = true;
        if wanted.max_bytes == 0 && !is_first {
            self.is_due = true;
        } else {
            match log.read_for_consumer(offset, wanted.max_bytes, end, is_first) {
                Ok(LocalRead::Ready(records)) => is_complete = self.take(&mut read, records, data),
                Ok(LocalRead::Disk(plan)) => read.source = Source::Disk(plan),
                Err(error) => {
                    self.reader.fallback(partition, offset, &error)?;
                    read.source = Source::Store(None);
                }
            }
        }
        let is_needed = if !is_complete || !matches!(read.source, Source::Local) {
            // The first batch is read whatever its size.
            let pool = usize::try_from(self.reader.memory.responses().limit());
            let batch = partition.batch_bytes_max().min(pool.unwrap_or(usize::MAX) / FREE_SHARE);
            self.elsewhere += wanted.max_bytes.max(if is_first { batch } else { 0 }).max(1);
            true
        } else if let Some(records) = data.records.as_ref().filter(|it| !it.is_empty()) {
            // A read of small batches needs no further step, and so no allocation.
            self.limits.isolation == Isolation::ReadCommitted || has_packed(records)
        } else {
            // It gets the room of an earlier read that finds only a gap.
            self.elsewhere > 0
        };
        if is_needed {
            self.reads.push(read);
        }
        Ok(())
    }

    /// Takes batches from memory. Returns false if they may be only a gap.
    fn take(&mut self, read: &mut Read<'_>, records: Records, data: &mut PartitionData) -> bool {
        let skips = !self.limits.keeps_empty_batches;
        let kept = if skips { read.gap.strip(&records) } else { None };
        self.bytes += kept.as_ref().unwrap_or(&records).original_len();
        if self.bytes < self.limits.min_bytes {
            self.is_due |= end_offset(&records).is_some_and(|end| end < read.wanted.limit_offset);
        }
        let records = data.records.insert(kept.unwrap_or(records));
        read.gap.is_empty() && !(skips && may_end_in_gap(records, read.wanted.offset))
    }

    /// Reads the rest, and reserves memory for all records until the response is written.
    pub async fn complete(
        mut self,
        deadline: Instant,
    ) -> (Vec<PartitionData>, Option<Reservation>) {
        if self.bytes + self.elsewhere == 0 {
            return (self.data, None);
        }
        let memory = loop {
            let needed = self.reservable(self.bytes + self.elsewhere);
            let pool = self.reader.memory.response_pool(self.bytes + self.elsewhere);
            let Ok(mut memory) = pool.reserve(needed, MEMORY_TIMEOUT).await else {
                self.drop_records();
                return (self.data, None);
            };
            if self.elsewhere == 0 {
                break memory;
            }
            match Box::pin(self.read_within(&mut memory, deadline)).await {
                Ok(()) => break memory,
                // Waiting for more while holding some could block all responses.
                Err(oversize) => self.start_again(&oversize),
            }
        };
        if self.limits.isolation == Isolation::ReadCommitted {
            for read in &self.reads {
                let (data, is_stored) = (&mut self.data[read.index], read.is_stored());
                let added =
                    self.reader.add_aborted(read.partition, read.wanted.offset, is_stored, data);
                if let Err(error) = added.await {
                    // Without its aborted transactions, there are no records either.
                    *data = without_records(data.partition_index, error);
                }
            }
        }
        if !self.reads.is_empty() {
            Box::pin(self.unpack()).await;
        }
        (self.data, Some(memory))
    }

    /// The part of `bytes` that a pool can grant. A batch that is larger than the pool takes all of it.
    fn reservable(&self, bytes: usize) -> usize {
        let limit = self.reader.memory.response_pool(bytes).limit();
        bytes.min(usize::try_from(limit).unwrap_or(usize::MAX))
    }

    fn drop_records(&mut self) {
        self.data.iter_mut().for_each(|data| data.records = Some(Records::default()));
    }

    /// Reads from files and the object store, and leaves `memory` with the size of the records.
    async fn read_within(
        &mut self,
        memory: &mut Reservation,
        deadline: Instant,
    ) -> Result<(), Oversize> {
        self.plan_again();
        let reserved = memory.bytes();
        let has_room_for_any = self.elsewhere >= self.reservable(BATCH_BYTES_MAX);
        let first_bytes_max = if has_room_for_any { usize::MAX } else { reserved };
        if let Some(index) = self.read_elsewhere(first_bytes_max, deadline).await {
            return Err(Oversize { index, bytes: self.elsewhere.saturating_mul(GROWTH) });
        }
        if !self.limits.keeps_empty_batches && self.may_have_gaps() {
            Box::pin(self.skip_gaps(reserved.min(self.limits.max_bytes), deadline)).await;
        }
        let bytes = self.keep_within_limit();
        let more = self.reservable(bytes).saturating_sub(reserved);
        let is_right_pool = memory.pool().name() == self.reader.memory.response_pool(bytes).name();
        if bytes > self.bytes + self.elsewhere && !(is_right_pool && memory.try_grow(more)) {
            let index = self.data.iter().position(has_records).unwrap_or_default();
            return Err(Oversize { index, bytes });
        }
        memory.shrink_to(bytes);
        Ok(())
    }

    /// Drops all records, and plans to read the oversize batch again.
    fn start_again(&mut self, oversize: &Oversize) {
        self.drop_records();
        (self.bytes, self.elsewhere) = (0, oversize.bytes);
        self.reads.retain(|read| read.index == oversize.index);
        let Some(read) = self.reads.first_mut() else { return };
        let Wanted { offset, max_bytes, limit_offset, .. } = read.wanted;
        (read.wanted, read.gap) = (wanted(offset..limit_offset, max_bytes, true), Gap::at(offset));
        read.source = Source::Unplanned;
    }

    /// Plans the read of an oversize batch, which holds no records or files while it waits for memory.
    fn plan_again(&mut self) {
        let Some(read) = self.reads.first_mut().filter(|it| matches!(it.source, Source::Unplanned))
        else {
            return;
        };
        let Wanted { offset, max_bytes, limit_offset, .. } = read.wanted;
        read.source = Source::Local;
        let local = read.partition.log().view();
        let result = match local.read_for_consumer(offset, max_bytes, limit_offset, true) {
            Ok(LocalRead::Ready(records)) => Ok(records),
            Ok(LocalRead::Disk(plan)) => return read.source = Source::Disk(plan),
            Err(error) => match self.reader.fallback(read.partition, offset, &error) {
                Ok(_) => return read.source = Source::Store(None),
                Err(code) => Err(code),
            },
        };
        read.set_result(&mut self.data[read.index], result, self.limits);
    }

    /// The last step, because all others work on stored batches and may drop some.
    async fn unpack(&mut self) {
        let (mut places, mut packed) = (Vec::new(), Vec::new());
        for read in self.reads.iter().filter(|read| !read.keeps_packed) {
            if let Some(records) = self.data[read.index].records.take_if(|it| has_packed(it)) {
                places.push(read.index);
                packed.push((read.partition.log().topic_partition(), records));
            }
        }
        if packed.is_empty() {
            return;
        }
        let originals =
            self.reader.originals.of(packed, self.reader.tenant, self.reader.blocking).await;
        for (index, result) in places.into_iter().zip(originals) {
            let data = &mut self.data[index];
            match result {
                Ok(records) => data.records = Some(records),
                Err(error) => *data = without_records(data.partition_index, error),
            }
        }
    }

    /// Returns the place of the first partition if the store has not supplied its first batch, which
    /// is then larger than `first_bytes_max`.
    async fn read_elsewhere(&mut self, first_bytes_max: usize, deadline: Instant) -> Option<usize> {
        self.begin_stored(first_bytes_max);
        self.read_files().await;
        // Ranges that turned out to be unreadable on disk.
        self.begin_stored(first_bytes_max);
        let deadline = store_deadline(self.reads.iter().filter(|read| read.is_stored()), deadline);
        for read in &mut self.reads {
            // If it is not ready, the client retries.
            if let Source::Store(Some(task)) = &mut read.source
                && let Ok(Ok(result)) = tokio::time::timeout_at(deadline, task).await
            {
                let is_first = read.wanted.first_bytes_max == usize::MAX;
                if is_first
                    && first_bytes_max < usize::MAX
                    && result.as_ref().is_ok_and(Records::is_empty)
                {
                    return Some(read.index);
                }
                read.set_result(&mut self.data[read.index], result, self.limits);
            }
        }
        None
    }

    fn may_have_gaps(&self) -> bool {
        self.reads.iter().any(|read| {
            let records = self.data[read.index].records.as_ref();
            !read.gap.is_empty()
                || records.is_some_and(|records| may_end_in_gap(records, read.wanted.offset))
        })
    }

    /// Continues the reads that have found only a gap, and gives the room that they do not need to
    /// those that got none. The response has memory for `reserved` bytes.
    async fn skip_gaps(&mut self, reserved: usize, deadline: Instant) {
        let mut search = Search::new(self.reader);
        for read in &mut self.reads {
            if let Some(records) = &mut self.data[read.index].records
                && search.is_consumed(records, read.wanted.offset).await
            {
                read.gap.extend(&std::mem::take(records));
            }
        }
        let deadline = store_deadline(self.reads.iter(), deadline);
        let mut taken: usize = self.data.iter().map(bytes).sum();
        let mut first = self.data.iter().position(has_records).unwrap_or(usize::MAX);
        for read in &mut self.reads {
            let data = &mut self.data[read.index];
            if data.error_code != 0 || has_records(data) {
                continue;
            }
            let Wanted { offset, limit_offset, max_bytes: tried, .. } = read.wanted;
            let is_first = read.index < first;
            let max_bytes = read.partition_bytes.min(reserved.saturating_sub(taken));
            let mut found = Ok(None);
            if is_first || max_bytes > if read.gap.is_empty() { tried } else { 0 } {
                let wanted = wanted(offset..limit_offset, max_bytes, is_first);
                let searching = search.after(&mut read.gap, read.partition, wanted);
                found = tokio::time::timeout_at(deadline, searching).await.unwrap_or(Ok(None));
            }
            match found {
                Ok(Some((records, is_stored))) => {
                    read.source = if is_stored { Source::Store(None) } else { Source::Local };
                    (data.records, first) = (Some(records), first.min(read.index));
                }
                Ok(None) => data.records = Some(read.gap.to_batch()),
                Err(error) => *data = without_records(data.partition_index, error),
            }
            taken += bytes(data);
        }
    }

    fn begin_stored(&mut self, first_bytes_max: usize) {
        let Some(tier) = self.reader.tier else {
            return;
        };
        for read in &mut self.reads {
            if let Source::Store(task @ None) = &mut read.source {
                let first_bytes_max = first_bytes_max.min(read.wanted.first_bytes_max);
                let wanted = Wanted { first_bytes_max, ..read.wanted };
                *task = Some(spawn_owned(self.reader.read_stored(tier, read.partition, wanted)));
            }
        }
    }

    /// Runs the plans on a thread that may block.
    async fn read_files(&mut self) {
        let (mut reads, mut plans) = (Vec::new(), Vec::new());
        for read in self.reads.iter_mut().filter(|read| !read.is_stored()) {
            if let Source::Disk(plan) = std::mem::replace(&mut read.source, Source::Local) {
                plans.push(plan);
                reads.push(read);
            }
        }
        if plans.is_empty() {
            return;
        }
        let results = self.reader.blocking.run(move || ReadPlan::run_all(plans)).await;
        for (read, result) in reads.into_iter().zip(results.unwrap_or_default()) {
            let result = result.or_else(|error| {
                self.reader.fallback(read.partition, read.wanted.offset, &error)?;
                read.source = Source::Store(None);
                Ok(Records::default())
            });
            read.set_result(&mut self.data[read.index], result, self.limits);
        }
    }

    /// Drops the records that no longer fit because the first batch was larger than expected. Returns
    /// the bytes that are left.
    fn keep_within_limit(&mut self) -> usize {
        let (mut total, mut has_first) = (0, false);
        for data in &mut self.data {
            // A client that does not advance past a gap must still get the other partitions.
            let is_first = total == 0 || (!has_first && has_records(data));
            let with_these = total + bytes(data);
            if is_first || with_these <= self.limits.max_bytes {
                total = with_these;
            } else {
                data.records = Some(Records::default());
            }
            has_first |= has_records(data);
        }
        total
    }
}

impl Read<'_> {
    fn is_stored(&self) -> bool {
        matches!(self.source, Source::Store(_))
    }

    fn set_result(
        &mut self,
        data: &mut PartitionData,
        result: Result<Records, ErrorCode>,
        limits: Limits,
    ) {
        match result {
            Ok(records) if limits.keeps_empty_batches => data.records = Some(records),
            Ok(records) => data.records = Some(self.gap.strip(&records).unwrap_or(records)),
            Err(error) => *data = without_records(data.partition_index, error),
        }
    }
}

/// Only the first read of a response gets a batch that is larger than `max_bytes`.
fn wanted(offsets: Range<i64>, max_bytes: usize, is_first: bool) -> Wanted {
    let first_bytes_max = if is_first { usize::MAX } else { max_bytes };
    Wanted { offset: offsets.start, max_bytes, first_bytes_max, limit_offset: offsets.end }
}

fn bytes(data: &PartitionData) -> usize {
    data.records.as_ref().map_or(0, Records::original_len)
}

/// The client's deadline, or a later one if that leaves the object store too little time.
fn store_deadline<'a>(reads: impl Iterator<Item = &'a Read<'a>>, deadline: Instant) -> Instant {
    let batch_bytes = reads.map(|read| read.partition.batch_bytes_max()).max().unwrap_or(0);
    let millis = batch_bytes.min(BATCH_BYTES_MAX) as u64 / REMOTE_BYTES_PER_MS;
    deadline.max(Instant::now() + REMOTE_TIMEOUT_MIN.max(Duration::from_millis(millis)))
}
