//! A consumer of all partitions, and the checks of what it gets.

use std::collections::HashSet;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::record_batch::{ControlRecord, HEADER_LEN};
use strandline_replica::Isolation;
use strandline_replica::read::{Limits, Position, Readable, Reader, Round, packed_as_zstd};
use tokio::time::Instant;

use crate::reference::Record;
use crate::world::{PARTITIONS, World, checksum, tp};

/// The store is in memory, so no read may take this long.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Continues after the last batch.
    Java,
    /// Continues after the last record, so it keeps asking for a gap at the end.
    Kafkajs,
    /// Gets the stored batches.
    Broker,
}

/// A consumer's position in one partition.
struct Cursor {
    kind: Kind,
    index: usize,
    /// The offset of the next fetch.
    next: i64,
    /// The end of the last batch.
    covered: i64,
    /// The readable end.
    end: i64,
    delivered: Vec<Record>,
}

/// Whether the consumer of this partition takes packed batches as zstd batches.
fn has_zstd(index: usize) -> bool {
    index == 1
}

fn bytes(data: &PartitionData) -> usize {
    data.records.as_ref().unwrap().original_len()
}

fn is_gap(data: &PartitionData) -> bool {
    bytes(data) == HEADER_LEN
}

impl World {
    /// Reads every partition from a random offset to its end.
    pub(crate) async fn consume(&mut self) -> Result<(), String> {
        let node = self.random.random_range(0..self.nodes.len());
        let isolation = Isolation::from_code(self.random.random_bool(0.7).into());
        let [max_bytes, partition_bytes] = [(); 2].map(|()| match self.random.random_range(0..8) {
            0 => self.random.random_range(0..300),
            1..4 => self.random.random_range(300..4_000),
            _ => 1 << 20,
        });
        let starts: [i64; PARTITIONS] = std::array::from_fn(|index| {
            let reference = &self.references[index];
            let any = self.random.random_range(reference.log_start..=reference.log_end);
            if self.random.random_bool(0.5) { reference.log_start } else { any }
        });
        let kind = *[Kind::Java, Kind::Kafkajs, Kind::Broker].choose(&mut self.random).unwrap();
        let about = format!(
            "{kind:?} on node {node}, {isolation:?}, {max_bytes} and {partition_bytes} bytes"
        );
        let mut cursors: [Cursor; PARTITIONS] = std::array::from_fn(|index| {
            let (next, end) = (starts[index], self.references[index].visible_end(isolation));
            Cursor { kind, index, next, covered: next, end, delivered: Vec::new() }
        });
        let keeps_empty_batches = kind == Kind::Broker;
        let limits = Limits { isolation, max_bytes, min_bytes: 1, keeps_empty_batches };
        let stored_before = self.tier.stats().reads;
        while cursors.iter().any(|cursor| cursor.covered < cursor.end) {
            let before = cursors.each_ref().map(|cursor| (cursor.next, cursor.covered));
            let offsets = before.map(|(next, _)| next);
            let response = self.fetch(node, limits, partition_bytes, offsets).await;
            let failed = |error| format!("{about}, at {offsets:?}: {error}");
            self.check_sizes(&response, max_bytes, partition_bytes).map_err(failed)?;
            let has_records = response.iter().any(|data| !is_gap(data) && bytes(data) > 0);
            for (data, cursor) in response.iter().zip(&mut cursors) {
                self.check_gaps(data, cursor, has_records).map_err(failed)?;
                self.deliver(data, cursor).map_err(failed)?;
            }
            if cursors.each_ref().map(|cursor| (cursor.next, cursor.covered)) == before {
                // The response has no room for a gap at the end of each partition. No record may be missing.
                if kind == Kind::Kafkajs && max_bytes < PARTITIONS * HEADER_LEN {
                    break;
                }
                return Err(format!("{about}: nothing at {offsets:?}"));
            }
        }
        self.reach("read from the store", self.tier.stats().reads > stored_before);
        self.reach("unpacked", self.unpacked.get() > 0);
        self.reach("read from a follower", node != self.leader);
        for (index, reference) in self.references.iter().enumerate() {
            let checked = reference.check(starts[index], isolation, &cursors[index].delivered);
            checked.map_err(|error| {
                format!("{about}, partition {index} from {}: {error}", starts[index])
            })?;
        }
        self.check_deleted(node, limits).await
    }

    pub(crate) async fn fetch(
        &self,
        node: usize,
        limits: Limits,
        partition_bytes: usize,
        offsets: [i64; PARTITIONS],
    ) -> Vec<PartitionData> {
        let reader = Reader {
            tier: Some(&self.tier),
            markers: &self.nodes[node].markers,
            originals: &self.originals,
            tenant: "",
            memory: &self.memory,
            blocking: &self.blocking,
            read_ahead: None,
        };
        let replicas: [_; PARTITIONS] = std::array::from_fn(|index| self.replica(node, index));
        let partitions = replicas.iter().enumerate().map(|(index, replica)| {
            let position = Position {
                partition: tp(index).partition,
                offset: offsets[index],
                max_bytes: partition_bytes.try_into().unwrap(),
                current_leader_epoch: -1,
                last_fetched_epoch: -1,
                committed_log_start: self.references[index].log_start,
                nearby: None,
                keeps_packed: has_zstd(index),
            };
            (Ok(replica as &dyn Readable), position)
        });
        Round::start(reader, limits, partitions).complete(Instant::now() + TIMEOUT).await.0
    }

    /// Only the first batch with records may exceed the limits, and the batch of a gap that of its partition.
    fn check_sizes(
        &mut self,
        response: &[PartitionData],
        max_bytes: usize,
        partition_bytes: usize,
    ) -> Result<(), String> {
        let (mut total, mut has_first) = (0, false);
        for data in response.iter().filter(|data| bytes(data) > 0) {
            let is_single = data.records.as_ref().unwrap().batches().count() == 1;
            let is_first = is_single && if is_gap(data) { total == 0 } else { !has_first };
            (total, has_first) = (total + bytes(data), has_first || !is_gap(data));
            let fits = (bytes(data) <= partition_bytes || is_gap(data)) && total <= max_bytes;
            self.reach("batch above the limit", !fits);
            if !fits && !is_first {
                return Err(format!(
                    "{} bytes, and {total} in all, exceed the limits",
                    bytes(data)
                ));
            }
        }
        Ok(())
    }

    /// A consumer gets an empty batch only alone, and before the end only if the response has other records.
    fn check_gaps(
        &mut self,
        data: &PartitionData,
        cursor: &Cursor,
        has_records: bool,
    ) -> Result<(), String> {
        let (reference, mut next) = (&self.references[cursor.index], cursor.next);
        let (mut is_skipped, mut is_at_end) = (false, false);
        for batch in data.records.as_ref().unwrap().batches() {
            let header = *batch.unwrap().header();
            let last = header.last_offset();
            let is_allowed = match cursor.kind {
                Kind::Broker => header.base_offset <= next,
                _ if header.records_count > 0 => true,
                _ => is_gap(data) && (has_records || last + 1 == cursor.end),
            };
            if !is_allowed || !(next..cursor.end).contains(&last) {
                return Err(format!("{header:?} comes at offset {next} of {}", cursor.end));
            }
            let epoch = reference.epoch_at(last);
            if epoch != Some(header.partition_leader_epoch) && !reference.is_discarded(last) {
                return Err(format!("{header:?} does not have the epoch {epoch:?}"));
            }
            is_skipped |= header.base_offset > next;
            is_at_end |= cursor.kind != Kind::Broker && is_gap(data) && !has_records;
            next = last + 1;
        }
        self.reach("gap skipped", is_skipped);
        self.reach("gap at the end", is_at_end);
        Ok(())
    }

    /// Filters one response as Kafka's `CompletedFetch` does.
    fn deliver(&mut self, data: &PartitionData, cursor: &mut Cursor) -> Result<(), String> {
        if data.error_code != 0 {
            return Err(format!("{:?}", ErrorCode::from_code(data.error_code)));
        }
        let mut coming = data.aborted_transactions.iter().flatten().peekable();
        let mut aborting = HashSet::new();
        let mut sent = data.records.clone().unwrap();
        if has_zstd(cursor.index) {
            self.reach("sent as zstd", sent.len() < sent.original_len());
            sent = packed_as_zstd(tp(cursor.index), sent).unwrap();
        }
        for batch in sent.batches() {
            let batch = batch.unwrap();
            batch.verify_crc().unwrap();
            if batch.is_packed() {
                return Err(format!("{:?} is packed", batch.header()));
            }
            let header = batch.header();
            let records = batch.records(usize::MAX).unwrap();
            let records = || records.iter().map(Result::unwrap);
            while let Some(begun) = coming.next_if(|it| it.first_offset <= header.last_offset()) {
                aborting.insert(begun.producer_id);
            }
            if header.attributes.is_control() {
                let marker = ControlRecord::of_batch(batch.bytes());
                if matches!(marker, Some(ControlRecord::EndTransaction(end)) if !end.committed) {
                    aborting.remove(&header.producer_id);
                }
            } else if header.attributes.is_transactional() && aborting.contains(&header.producer_id)
            {
                self.reach("aborted records hidden", true);
            } else {
                let wanted = records().filter(|record| record.offset >= cursor.next);
                cursor.delivered.extend(wanted.map(|record| Record {
                    offset: record.offset,
                    key: record.key.unwrap()[0],
                    value: record.value.map(checksum),
                    timestamp: record.timestamp,
                }));
            }
            cursor.covered = cursor.covered.max(header.end_offset());
            cursor.next = match cursor.kind {
                Kind::Kafkajs => records().map(|it| it.offset + 1).fold(cursor.next, i64::max),
                Kind::Java | Kind::Broker => header.end_offset(),
            };
        }
        Ok(())
    }

    /// No replica serves an offset below the committed log start.
    async fn check_deleted(&self, node: usize, limits: Limits) -> Result<(), String> {
        let below = std::array::from_fn(|index| self.references[index].log_start - 1);
        let response = self.fetch(node, limits, 1, below).await;
        match response.iter().find(|data| data.error_code != ErrorCode::OffsetOutOfRange.code()) {
            Some(data) => Err(format!("node {node} answers {data:?} below the log start")),
            None => Ok(()),
        }
    }

    /// A search by time, in the store and then in the leader's log, must not pass a record that is late enough.
    pub(crate) async fn search_by_time(&mut self, index: usize) -> Result<(), String> {
        let timestamp = self.now_ms() - self.random.random_range(-30_000..200_000);
        let Some(expected) = self.references[index].first_since(timestamp) else {
            return Ok(());
        };
        let (log, start) = (self.log(self.leader, index), self.references[index].log_start);
        let mut found = None;
        if start < log.local_log_start_offset() {
            found = self.tier.batch_for_timestamp(tp(index), timestamp, start).await.unwrap();
        }
        let found = found.or_else(|| log.batch_for_timestamp(timestamp, start, i64::MAX).unwrap());
        match found.map(|batch| batch.header().base_offset) {
            Some(offset) if offset <= expected => Ok(()),
            other => Err(format!("a search for {timestamp} finds {other:?} instead of {expected}")),
        }
    }
}
