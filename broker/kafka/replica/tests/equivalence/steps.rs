//! What happens to a partition. Options are chosen as the broker's drivers choose them.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use object_store::ObjectStoreExt as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use strandline_log::compaction::{Compaction, CompactionOptions, Progress, empty_batches};
use strandline_log::{AppendOrigin, PartitionLog, TransactionEnd};
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatch, RecordBatchBuilder, patch_max_timestamp};
use strandline_replica::batch_validation::{Rules, validate};
use strandline_replica::packer::Packer;
use strandline_settings::{Profile, Settings, TopicConfig};
use strandline_tiering::{
    CompactionHost, Copies, Found, Keys, MergeOutcome, Missing, ProducersAtEnd, RetentionSettings,
    TierCompactionOptions, segments_to_expire,
};

use crate::reference::Record;
use crate::world::{CLUSTER, Node, PARTITIONS, World, checksum, open_tier, tp};

const KEYS: u8 = 6;

/// Transactional producers. Each has many transactions.
const PRODUCERS: i64 = 2;

const DELETE_RETENTION_MS: i64 = 1_000;

static CONFIG: LazyLock<TopicConfig> =
    LazyLock::new(|| Settings::defaults(Profile::Server).topic(&Default::default()));

struct Host(Arc<PartitionLog>);

#[async_trait]
impl CompactionHost for Host {
    async fn run(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    async fn worked(&self, _: u64) -> bool {
        true
    }

    fn local_log(&self) -> Option<Arc<PartitionLog>> {
        Some(Arc::clone(&self.0))
    }
}

impl World {
    /// Writes something, and then does a few things in the background.
    pub(crate) async fn step(&mut self) -> Result<(), String> {
        // Faults need a long history in one partition.
        let index = usize::from(self.random.random_bool(0.2));
        let seconds = *[0, 1, 5, 70].choose(&mut self.random).unwrap();
        self.clock.advance(Duration::from_secs(seconds));
        for _ in 0..self.random.random_range(0..3) {
            match self.random.random_range(0..100) {
                0..65 => self.produce(index),
                65..93 => self.end_transaction(index),
                _ => self.leave_gap(index),
            }
            if self.random.random_bool(0.5) {
                self.log(self.leader, index).roll();
            }
        }
        for _ in 0..self.random.random_range(1..4) {
            let node = self.random.random_range(0..self.nodes.len());
            let choice = self.random.random_range(0..100);
            self.trace(index, format_args!("choice {choice} on node {node}"));
            match choice {
                0..30 => drop(self.upload(index).await),
                30..50 if self.is_compacted => self.compact_journal(node, index),
                50..62 if self.is_compacted => self.compact_store(index).await,
                30..50 => self.merge(index).await,
                50..62 | 90..93 if !self.has_old_data => self.search_by_time(index).await?,
                62..76 => self.evict(node, index),
                76..80 => self.log(node, index).roll(),
                80..84 => self.retain(index).await?,
                84 => self.delete_records(index),
                85..88 => self.restart(node),
                88..90 => self.elect(node),
                93 => self.is_compacted = !self.is_compacted,
                94 => self.lose_object(index).await,
                95 => self.packs = !self.packs,
                _ => drop(self.nodes[node].journal.maintain()),
            }
        }
        Ok(())
    }

    /// Leaves the stable records only in the store, and nothing of them in memory.
    pub(crate) async fn move_to_store(&mut self) {
        for index in 0..PARTITIONS {
            self.log(self.leader, index).roll();
            while self.upload(index).await {
                if self.is_compacted && self.random.random_bool(0.5) {
                    self.compact_journal(self.leader, index);
                }
            }
            for node in 0..self.nodes.len() {
                let log = self.log(node, index);
                log.drop_local_below(self.tier.tiered_end_offset(tp(index)), 0).unwrap();
                log.flush().unwrap();
            }
        }
        (0..self.nodes.len()).for_each(|node| self.restart(node));
    }

    fn trace(&self, index: usize, what: std::fmt::Arguments<'_>) {
        if std::env::var_os("STRANDLINE_TRACE").is_some() {
            let starts = [0, 1].map(|node| self.log(node, index).local_log_start_offset());
            let (tiered, end) =
                (self.tier.tiered_end_offset(tp(index)), self.references[index].log_end);
            println!(
                "{index}: local {starts:?}, tiered {tiered}, end {end}, leader {}: {what}",
                self.leader
            );
        }
    }

    fn produce(&mut self, index: usize) {
        let log = self.log(self.leader, index);
        let is_text = self.random.random_bool(0.4);
        let codec = *Codec::ALL.choose(&mut self.random).unwrap();
        let mut builder = RecordBatchBuilder::new(if is_text { Codec::None } else { codec });
        let producer = self.random.random_bool(0.7).then(|| self.random.random_range(0..PRODUCERS));
        if let Some(id) = producer {
            let known = log.producers().into_iter().find(|state| state.producer_id == id);
            let sequence = known.map_or(0, |state| state.last_sequence() + 1);
            builder = builder.producer(id, 0, sequence).transactional();
        }
        let mut records = Vec::new();
        for offset in (log.log_end_offset()..).take(self.random.random_range(1..=3)) {
            let mut value = vec![0; *[1, 1, 40, 40, 2_000].choose(&mut self.random).unwrap()];
            let noise = if is_text { value.len().div_ceil(8) } else { value.len() };
            self.random.fill(&mut value[..noise]);
            let value = self.random.random_bool(0.85).then_some(value);
            let key = self.random.random_range(0..KEYS);
            let timestamp = self.now_ms() - self.random.random_range(0..30_000);
            builder.append(timestamp, Some(&[key]), value.as_deref(), &[]).unwrap();
            records.push(Record { offset, key, value: value.as_deref().map(checksum), timestamp });
        }
        let batch = self.accept(&builder.build().unwrap());
        self.trace(index, format_args!("producer {producer:?} writes {records:?}"));
        let in_transaction = AppendOrigin::Transaction { index: i64::MAX, begins_at_zero: false };
        let origin = if producer.is_some() { in_transaction } else { AppendOrigin::Client };
        log.append(batch, self.leader_epoch, origin, None).unwrap();
        self.references[index].append(records, producer);
        self.replicate(index);
    }

    /// Appends empty batches, as links and restores do. Kafka also leaves markers without their record.
    fn leave_gap(&mut self, index: usize) {
        let log = self.log(self.leader, index);
        for _ in 0..self.random.random_range(1..4) {
            let batch = RecordBatchBuilder::default().base_offset(log.log_end_offset());
            let batch = match self.random.random_bool(0.2) {
                true => batch.producer(PRODUCERS, 0, -1).transactional().control().covering(0),
                false => batch.covering(self.random.random_range(0..5)),
            };
            let batch = batch.max_timestamp(self.now_ms()).build().unwrap();
            log.append(batch, self.leader_epoch, AppendOrigin::Linked, None).unwrap();
        }
        self.trace(index, format_args!("a gap ends at {}", log.log_end_offset()));
        self.replicate(index);
    }

    /// The batch that the leader stores for one whose producer may not set the largest timestamp.
    fn accept(&mut self, batch: &[u8]) -> Bytes {
        let mut batch = BytesMut::from(batch);
        if self.random.random_bool(0.3) {
            patch_max_timestamp(&mut batch, -1);
            if self.has_old_data {
                self.reach("unset timestamp stored", true);
                return batch.freeze();
            }
        }
        let rules =
            Rules { config: &CONFIG, produce_version: 9, now_ms: self.now_ms(), cluster_ms: 0 };
        let batch = validate(Some(&Records::from(batch.freeze())), rules).unwrap().batch;
        // Also small batches, and in compacted topics, which stands for compaction that is enabled later.
        let packed = self.packs.then(|| Packer::default().pack(&batch)).flatten();
        self.reach("packed before compaction", packed.is_some() && self.is_compacted);
        packed.unwrap_or(batch)
    }

    fn end_transaction(&mut self, index: usize) {
        self.decisions += 1;
        let end = TransactionEnd {
            producer_id: self.random.random_range(0..PRODUCERS),
            producer_epoch: 0,
            committed: self.random.random_bool(0.5),
            coordinator_epoch: 0,
            decision_index: Some(self.decisions),
        };
        self.trace(index, format_args!("{end:?}"));
        let marker = self.log(self.leader, index).end_transaction(&end, self.leader_epoch).unwrap();
        self.references[index].end_transaction(end.producer_id, end.committed, marker.base_offset);
        self.replicate(index);
    }

    pub(crate) fn replicate(&mut self, index: usize) {
        let (leader, follower) = (self.log(self.leader, index), self.log(1 - self.leader, index));
        leader.flush().unwrap();
        let end = leader.log_end_offset();
        for run in leader.batches(follower.log_end_offset(), end) {
            for batch in Records::from(run.unwrap()).batches() {
                let batch = batch.unwrap().into_bytes();
                follower.append(batch, 0, AppendOrigin::Replica, None).unwrap();
            }
        }
        follower.flush().unwrap();
        for log in [leader, follower] {
            let _ = log.high_watermark_advanced(end);
        }
        self.references[index].log_end = end;
    }

    /// Uploads the next segment, if it is stable. Returns whether there was one.
    async fn upload(&mut self, index: usize) -> bool {
        let log = self.log(self.leader, index);
        let start = self.tier.tiered_end_offset(tp(index)).max(log.log_start_offset());
        let next = log.sealed_segments().into_iter().find(|segment| segment.end_offset() > start);
        let Some(next) = next.filter(|next| next.end_offset() <= log.last_stable_offset()) else {
            return false;
        };
        self.tier.upload(tp(index), self.leader_epoch, Arc::new(next)).await.unwrap();
        true
    }

    fn evict(&mut self, node: usize, index: usize) {
        let (log, tiered_end) = (self.log(node, index), self.tier.tiered_end_offset(tp(index)));
        let ends = log.segments().into_iter().map(|segment| segment.end_offset);
        let ends: Vec<i64> = ends.filter(|end| *end < tiered_end).chain([tiered_end]).collect();
        log.drop_local_below(*ends.choose(&mut self.random).unwrap(), 0).unwrap();
        log.flush().unwrap();
    }

    fn compact_journal(&mut self, node: usize, index: usize) {
        let (log, tiered_end) = (self.log(node, index), self.tier.tiered_end_offset(tp(index)));
        let options = CompactionOptions {
            end_offset: log.dirtiness(tiered_end, 0).end_offset,
            high_watermark: log.durable_end_offset(),
            uploaded_end: if self.has_old_data { i64::MAX } else { tiered_end },
            now_ms: self.now_ms(),
            delete_retention_ms: DELETE_RETENTION_MS,
            deletes_below: self.tier.dirtiness(tp(index)).unwrap().clean_end_offset,
            key_bytes_max: 1 << 10,
            message_bytes_max: usize::MAX,
        };
        if log.dirtiness(tiered_end, 0).clean_end_offset >= options.end_offset {
            return;
        }
        let mut pass = Compaction::begin(&log, &options).unwrap();
        while let Progress::Worked(_) = pass.step().unwrap() {}
        self.compacted(index, "journal compacted", tiered_end);
    }

    async fn compact_store(&mut self, index: usize) {
        let (log, tiered_end) =
            (self.log(self.leader, index), self.tier.tiered_end_offset(tp(index)));
        let options = TierCompactionOptions {
            end_offset: None,
            now_ms: self.now_ms(),
            delete_retention_ms: DELETE_RETENTION_MS,
            lag_ms: 0,
            deletes_below: log.dirtiness(tiered_end, 0).clean_end_offset,
            key_bytes_max: 1 << 10,
            message_bytes_max: usize::MAX,
            spill: None,
            segment_bytes: *[1, 4_000, 1 << 20].choose(&mut self.random).unwrap(),
            retention_ms: None,
        };
        let markers = self.stored_markers(index).await;
        let compacted = self.tier.compact(tp(index), self.leader_epoch, options, &Host(log)).await;
        if let Some(compacted) = compacted.unwrap() {
            let is_explained = !self.references[index].discarded.is_empty();
            assert!(compacted.lost_offset.is_none() || is_explained, "{compacted:?}");
            self.compacted(index, "store compacted", tiered_end);
            let has_fewer = self.stored_markers(index).await < markers;
            self.reach("marker removed", has_fewer);
        }
    }

    /// Abort markers in the store.
    async fn stored_markers(&self, index: usize) -> usize {
        let Some(range) = self.tier.range(tp(index)).unwrap() else {
            return 0;
        };
        let all = self.tier.aborted_transactions(tp(index), range.start_offset, range.end_offset);
        all.await.unwrap().len()
    }

    fn compacted(&mut self, index: usize, event: &'static str, end_offset: i64) {
        self.references[index].compacted_end = end_offset;
        self.reach(event, true);
    }

    async fn merge(&mut self, index: usize) {
        let start = self.references[index].log_start;
        let entries = self.tier.segments(tp(index), start, usize::MAX).await.unwrap();
        let size = self.random.random_range(2..5);
        if let Some(sources) = entries.windows(size).collect::<Vec<_>>().choose(&mut self.random) {
            let outcome = self.tier.merge(tp(index), self.leader_epoch, sources).await.unwrap();
            self.reach("merged", matches!(outcome, MergeOutcome::Merged));
        }
    }

    async fn retain(&mut self, index: usize) -> Result<(), String> {
        let (log, now_ms) = (self.log(self.leader, index), self.now_ms());
        let retention_ms = *[20_000, 100_000, 400_000].choose(&mut self.random).unwrap();
        let settings = RetentionSettings { retention_ms: Some(retention_ms), ..Default::default() };
        let above = self.tier.tiered_end_offset(tp(index)).max(log.log_start_offset());
        let local = segments_to_expire(&log, above, &settings, Some(now_ms)).await;
        let limit = log.last_stable_offset();
        let start =
            self.tier.start_after_retention(tp(index), &settings, Some(now_ms), limit, &local);
        let Some(start) = start.await.unwrap() else {
            return Ok(());
        };
        let deleted = log.log_start_offset()..start;
        let newest = self.references[index].newest_in(&deleted);
        if let Some(age) = newest.map(|newest| now_ms - newest).filter(|age| *age <= retention_ms) {
            return Err(format!("a retention of {retention_ms} ms deletes a record of {age} ms"));
        }
        self.reach("retention", true);
        self.set_log_start(index, start);
        self.tier.retain(tp(index), self.leader_epoch, start).await.unwrap();
        Ok(())
    }

    fn delete_records(&mut self, index: usize) {
        let log = self.log(self.leader, index);
        let start = log.log_start_offset();
        let offset = self.random.random_range(start..=log.last_stable_offset().max(start));
        self.set_log_start(index, offset);
    }

    /// The follower's log learns of it only now and then.
    fn set_log_start(&mut self, index: usize, offset: i64) {
        self.trace(index, format_args!("the log starts at {offset}"));
        self.manifests.set_log_start(tp(index), offset);
        self.references[index].log_start = offset;
        for node in 0..self.nodes.len() {
            if node == self.leader || self.random.random_bool(0.5) {
                self.log(node, index).set_log_start_offset(offset, 0).unwrap();
            }
        }
    }

    fn restart(&mut self, node: usize) {
        if self.random.random_bool(0.5) {
            self.nodes[node].journal.close().unwrap();
        }
        // The former process keeps its own copy of the disk.
        self.nodes[node] = Node::open(self.nodes[node].disk.fork(), &self.clock);
        self.tier = open_tier(&self.store, &self.manifests, &self.clock, self.random.random());
        for index in 0..PARTITIONS {
            let _ = self.log(node, index).high_watermark_advanced(self.references[index].log_end);
        }
        self.elect(self.leader);
    }

    /// An object that no disk has is lost, and an operator discards its records and markers.
    async fn lose_object(&mut self, index: usize) {
        let (start, leader) = (self.references[index].log_start, self.log(self.leader, index));
        let local_start = self.log(1 - self.leader, index).local_log_start_offset();
        let local_start = local_start.min(leader.local_log_start_offset());
        let mut entries = self.tier.segments(tp(index), start, usize::MAX).await.unwrap();
        entries.retain(|entry| entry.base_offset >= start && entry.end_offset <= local_start);
        let Some(entry) = entries.choose(&mut self.random) else {
            return;
        };
        let lost = entry.base_offset..entry.end_offset;
        self.trace(index, format_args!("{lost:?} is lost"));
        self.store.delete(&Keys::new(CLUSTER).object(tp(index), entry)).await.unwrap();
        self.tier = open_tier(&self.store, &self.manifests, &self.clock, self.random.random());
        let repaired = self.tier.repair(tp(index), self.leader_epoch, &EmptyBatches, None).await;
        self.reach("repaired", repaired.unwrap().objects > 0);
        self.references[index].discarded.push(lost);
    }
}

/// Stands in for everything that is lost, so that readers and compaction meet transactions without
/// markers, as released versions have left them.
struct EmptyBatches;

#[async_trait]
impl Copies for EmptyBatches {
    async fn find(&self, missing: &Missing) -> Found {
        let batches =
            empty_batches(missing.offsets.clone(), &missing.epochs, missing.max_timestamp);
        Found::Batches(batches.unwrap().iter().map(|it| RecordBatch::parse(it).unwrap()).collect())
    }

    async fn producers(&self, _: i64) -> Option<ProducersAtEnd> {
        None
    }
}
