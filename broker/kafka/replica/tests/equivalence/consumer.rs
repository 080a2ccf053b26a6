//! A consumer of all partitions, and the checks of what it gets.

use std::collections::HashSet;
use std::time::Duration;

use rand::Rng as _;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::record_batch::ControlRecord;
use strandline_replica::Isolation;
use strandline_replica::read::{Limits, Position, Readable, Reader, Round};
use tokio::time::Instant;

use crate::reference::Record;
use crate::world::{PARTITIONS, World, checksum, tp};

/// The store is in memory, so no read may take this long.
const TIMEOUT: Duration = Duration::from_secs(60);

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
        let about = format!("node {node}, {isolation:?}, {max_bytes} and {partition_bytes} bytes");
        let (mut next, mut delivered) = (starts, [const { Vec::new() }; PARTITIONS]);
        let limits = Limits { isolation, max_bytes, min_bytes: 1 };
        let stored_before = self.tier.stats().reads;
        while (0..PARTITIONS).any(|at| next[at] < self.references[at].visible_end(isolation)) {
            let (before, response) = (next, self.fetch(node, limits, partition_bytes, next).await);
            let mut bytes = 0;
            for (index, data) in response.iter().enumerate() {
                let failed =
                    |error| format!("{about}, partition {index} at {}: {error}", before[index]);
                self.check_sizes(data, &mut bytes, max_bytes, partition_bytes).map_err(failed)?;
                self.deliver(data, &mut next[index], &mut delivered[index]).map_err(failed)?;
            }
            if next == before {
                return Err(format!("{about}: nothing at {next:?}"));
            }
        }
        self.reach("read from the store", self.tier.stats().reads > stored_before);
        self.reach("read from a follower", node != self.leader);
        for (index, reference) in self.references.iter().enumerate() {
            let checked = reference.check(starts[index], isolation, &delivered[index]);
            checked.map_err(|error| {
                format!("{about}, partition {index} from {}: {error}", starts[index])
            })?;
        }
        self.check_deleted(node, limits).await
    }

    async fn fetch(
        &self,
        node: usize,
        limits: Limits,
        partition_bytes: usize,
        offsets: [i64; PARTITIONS],
    ) -> Vec<PartitionData> {
        let reader = Reader {
            tier: Some(&self.tier),
            markers: &self.nodes[node].markers,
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
            };
            (Ok(replica as &dyn Readable), position)
        });
        Round::start(reader, limits, partitions).complete(Instant::now() + TIMEOUT).await.0
    }

    /// Only the first batch of a response may exceed the limits. `bytes` are those of the partitions before.
    fn check_sizes(
        &mut self,
        data: &PartitionData,
        bytes: &mut usize,
        max_bytes: usize,
        partition_bytes: usize,
    ) -> Result<(), String> {
        let records = data.records.as_ref().unwrap();
        let is_first_batch = *bytes == 0 && records.batches().count() == 1;
        *bytes += records.len();
        let fits = records.is_empty() || (records.len() <= partition_bytes && *bytes <= max_bytes);
        self.reach("batch above the limit", !fits);
        if fits || is_first_batch {
            return Ok(());
        }
        Err(format!("{} bytes, and {bytes} in the response, exceed the limits", records.len()))
    }

    /// Filters one response as Kafka's `CompletedFetch` does.
    fn deliver(
        &mut self,
        data: &PartitionData,
        next: &mut i64,
        delivered: &mut Vec<Record>,
    ) -> Result<(), String> {
        if data.error_code != 0 {
            return Err(format!("{:?}", ErrorCode::from_code(data.error_code)));
        }
        let mut coming = data.aborted_transactions.iter().flatten().peekable();
        let mut aborting = HashSet::new();
        for batch in data.records.as_ref().unwrap().batches() {
            let batch = batch.unwrap();
            batch.verify_crc().unwrap();
            let header = batch.header();
            if !(header.base_offset..header.end_offset()).contains(next) {
                return Err(format!("{header:?} does not have the offset {next}"));
            }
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
                let records = batch.records(usize::MAX).unwrap();
                let wanted = records.iter().map(Result::unwrap).filter(|it| it.offset >= *next);
                delivered.extend(wanted.map(|record| Record {
                    offset: record.offset,
                    key: record.key.unwrap()[0],
                    value: record.value.map(checksum),
                    timestamp: record.timestamp,
                }));
            }
            *next = header.end_offset();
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
