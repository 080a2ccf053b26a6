//! The broker's side of the tier driver.

use std::collections::HashSet;
use std::sync::Arc;

use async_trait::async_trait;
use strandline_log::{Backfill, Journal, PartitionLog};
use strandline_metadata::Metadata;
use strandline_metadata::records::DeletedEnd;
use strandline_metadata::records::SetLogStart;
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::Uuid;
use strandline_protocol::invariant::{self, Violation};
use strandline_settings::TopicConfig;
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::{
    LedPartition, LocalBackfill, OtherReplicas, RetainedSegment, RetentionSettings, SegmentSource,
    TierError, TierHost, TierMode,
};

use super::local_restore::LocalRestore;
use super::missing_store::{begins_in_store, lacks_store};
use super::stored_tails::{StoredTails, Writer};
use crate::{Partition, Partitions, table_hold};

const UPLOAD_POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(10);

/// [`TierHost`] over this broker's partitions.
#[derive(Debug, Clone)]
pub struct BrokerTier {
    partitions: Arc<Partitions>,
    metadata: Metadata,
    journal: Arc<Journal>,
    clock: Arc<dyn Clock>,
    tails: Arc<StoredTails>,
}

impl BrokerTier {
    /// The partitions of this broker.
    #[must_use]
    pub fn new(
        partitions: Arc<Partitions>,
        metadata: Metadata,
        journal: Arc<Journal>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { partitions, metadata, journal, clock, tails: Arc::default() }
    }

    /// Partitions that this broker leads.
    pub fn led_partitions(&self) -> Vec<Arc<Partition>> {
        self.led().collect()
    }

    /// Waits until this broker's partitions have the roles that its metadata gives them now.
    pub async fn roles_applied(&self) {
        self.partitions.applied(self.metadata.topology().index).await;
    }

    /// Where the partitions of these deleted topics have ended, if this broker led them. Each end is
    /// returned once.
    pub fn take_deleted_ends(&self, topic_ids: &[Uuid]) -> Vec<(Uuid, DeletedEnd)> {
        self.partitions.deleted_ends.take(topic_ids)
    }

    /// Seals the partitions of these topics that this broker uploads, and waits until their stable
    /// records are in segments. It never ends while the store fails.
    pub async fn upload_segments(&self, topic_ids: &[Uuid]) {
        let mut left: Vec<_> =
            topic_ids.iter().flat_map(|id| self.partitions.of_topic(id)).collect();
        left.retain(|it| {
            self.mode(it) == Some(TierMode::Copy)
                && it.last_stable_offset() >= it.log().log_end_offset()
        });
        let seal = |partition: Arc<Partition>| {
            let end_offset = partition.last_stable_offset();
            partition.log().roll();
            self.partitions.tier_waker().wake(partition.topic_partition());
            (partition, end_offset)
        };
        for (partition, end_offset) in left.into_iter().map(seal).collect::<Vec<_>>() {
            let state = || self.metadata.tables().partition_state(&partition.topic_partition());
            while state().tiered_end_offset.max(state().log_start_offset) < end_offset {
                tokio::time::sleep(UPLOAD_POLL_INTERVAL).await;
            }
        }
    }

    /// Bytes that this broker's journal has written.
    pub fn journal_bytes(&self) -> u64 {
        self.journal.stats().bytes_written
    }

    /// The first offset that is neither in a segment nor in a tail object of the store. `None` if the partition is not copied
    /// there.
    pub fn next_unstored(&self, partition: &Partition) -> Option<i64> {
        let leader_epoch = partition.leader_epoch()?;
        if self.mode(partition) != Some(TierMode::Copy) {
            return None;
        }
        let tp = partition.topic_partition();
        let tiered_end_offset = self.metadata.tables().partition_state(&tp).tiered_end_offset;
        let start = tiered_end_offset.max(partition.log().log_start_offset());
        Some(start.max(self.tails.end_offset(&tp, self.writer(leader_epoch)).unwrap_or(0)))
    }

    /// Whether it is known how far the store has the tails of a partition in this leadership.
    pub fn knows_tails(&self, tp: &TopicPartition, leader_epoch: i32) -> bool {
        self.tails.end_offset(tp, self.writer(leader_epoch)).is_some()
    }

    fn writer(&self, leader_epoch: i32) -> Writer {
        (self.metadata.topology().tier_store_id, leader_epoch)
    }

    /// The records of a partition up to `end_offset` are in the store `store_id`, uploaded in
    /// `leader_epoch`.
    pub fn tail_stored(
        &self,
        tp: TopicPartition,
        store_id: Uuid,
        leader_epoch: i32,
        end_offset: i64,
    ) {
        self.tails.set_end_offset(tp, (store_id, leader_epoch), end_offset);
    }

    /// Some tail objects of a partition are lost, so that all its records after the manifest have
    /// to be uploaded again.
    pub fn tails_lost(&self, tp: &TopicPartition) {
        if let Some(leader_epoch) = self.partitions.get(tp).and_then(|it| it.leader_epoch()) {
            self.tails.set_end_offset(*tp, self.writer(leader_epoch), 0);
        }
    }

    /// Forgets the tails of partitions that this broker no longer leads.
    pub fn forget_former_tails(&self) {
        let is_led = |tp: &TopicPartition| {
            self.partitions.get(tp).is_some_and(|partition| partition.leader_epoch().is_some())
        };
        self.tails.retain(is_led);
    }

    /// All led partitions.
    pub(super) fn led(&self) -> impl Iterator<Item = Arc<Partition>> + use<> {
        let all = self.partitions.all().into_iter();
        all.filter(|partition| partition.leader_epoch().is_some())
    }

    /// All followed partitions.
    pub(super) fn followed(&self) -> impl Iterator<Item = Arc<Partition>> + use<> {
        self.partitions.all().into_iter().filter(|partition| partition.followed_leader().is_some())
    }

    /// The log start that is committed for a partition.
    pub(super) fn committed_log_start(&self, tp: &TopicPartition) -> i64 {
        self.metadata.tables().partition_state(tp).log_start_offset
    }

    /// Whether the local log alone decides what retention deletes. Otherwise one expired local segment
    /// would take all earlier records in the store with it, however young they are.
    pub(super) fn is_retained_locally(&self, partition: &Partition) -> bool {
        !partition.topic().config().tiered
            && !lacks_store(&self.metadata, partition)
            && !begins_in_store(&self.metadata, partition)
    }

    /// What the tier has to do for a partition; `None` for nothing.
    fn mode(&self, partition: &Partition) -> Option<TierMode> {
        let config = partition.topic().config();
        let leads = partition.leader_epoch().is_some();
        if !leads && partition.followed_leader().is_none() {
            return None;
        }
        let keeps = if leads { TierMode::Keep } else { TierMode::Follow };
        if config.tiered {
            return Some(if config.tier_copy_disabled || !leads { keeps } else { TierMode::Copy });
        }
        let state = || {
            let tp = partition.topic_partition();
            self.metadata.tables().partition_state(&tp)
        };
        if !config.tier_discarded {
            // It was tiered by a default that this broker lacks.
            return begins_in_store(&self.metadata, partition).then_some(keeps);
        }
        // Also when nothing is referred to any more: what was is in the trash for a while.
        (state().manifest_version != 0).then_some(TierMode::Leave)
    }

    /// What the followers have said; a log without others is as complete as its leader's.
    fn others(partition: &Partition, log_start_offset: i64) -> Option<OtherReplicas> {
        let starts = partition.local_starts()?;
        let complete_since = |(start, version): &(i64, i64)| {
            if *start <= log_start_offset { *version } else { -1 }
        };
        let none = OtherReplicas::NONE;
        Some(OtherReplicas {
            lowest_start: starts.iter().map(|told| told.0).min().unwrap_or(none.lowest_start),
            complete_since: starts.iter().map(complete_since).min().unwrap_or(none.complete_since),
        })
    }

    /// Topics that the journal has a log of.
    pub(super) fn topics_with_logs(&self) -> HashSet<Uuid> {
        let logs = self.journal.logs();
        logs.iter().map(|log| log.topic_partition().topic_id).collect()
    }

    /// What retention and upload need to know about a partition; `None` if there is nothing to do for it.
    fn describe(&self, partition: &Partition) -> Option<LedPartition> {
        let mode = self.mode(partition)?;
        let log = partition.log();
        let config = partition.topic().config();
        let segments = log.sealed_segments();
        let active = log.segments().into_iter().rfind(|segment| segment.active);
        let mut retention = retention(&config);
        if partition.topic().evicts_at(self.clock.unix_millis()) {
            retention.local_retention_bytes = Some(0);
        }
        let tp = partition.topic_partition();
        let is_offloaded = Arc::strong_count(&partition.topic().offloads) > 1;
        // A follower's log adopts a new start late, and the leader uploads nothing below it.
        let log_start_offset = log.log_start_offset().max(self.committed_log_start(&tp));
        let tiered_end_offset = self.metadata.tables().partition_state(&tp).tiered_end_offset;
        let urgent = partition.urgent_upload(tiered_end_offset.max(log_start_offset));
        Some(LedPartition {
            tp,
            // Nothing is committed for a partition that is followed.
            leader_epoch: partition.leader_epoch().unwrap_or(-1),
            log_start_offset,
            local_start_offset: log.queued_local_log_start_offset(),
            last_stable_offset: partition.last_stable_offset(),
            high_watermark: partition.high_watermark(),
            urgent: urgent.map(|part| Arc::new(part) as Arc<dyn SegmentSource>),
            seals_at_ms: log.seals_at_ms(),
            active: active
                .filter(|segment| segment.base_offset < segment.end_offset)
                .map(RetainedSegment::from),
            mode,
            // A compacted topic has live keys anywhere.
            keeps_local_copy: config.tier_local_copy
                || config.cleanup_compact && mode == TierMode::Leave,
            backfill_bytes_max: Backfill::bytes_max(log),
            evicts_below: if is_offloaded { i64::MAX } else { partition.evicts_below() },
            replicas: Self::others(partition, log_start_offset),
            retention,
            segments: segments
                .into_iter()
                .map(|segment| Arc::new(segment) as Arc<dyn SegmentSource>)
                .collect(),
        })
    }

    /// The time by which data may be deleted, `None` while no clock can be trusted.
    pub(super) fn time_ms(&self) -> Option<i64> {
        self.metadata.deletion_time_ms()
    }

    /// Commits a log start, then applies it to the local log (I21: never the other way round).
    pub(super) async fn set_log_start(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        offset: i64,
    ) -> Result<(), String> {
        let command = SetLogStart {
            topic_id: tp.topic_id,
            partition: tp.partition,
            leader_epoch,
            log_start_offset: offset,
            is_requested: false,
        };
        self.metadata.propose(command).await.map_err(|error| error.to_string())?;
        if let Some(partition) = self.partitions.get(&tp) {
            let reason = deletion_reason(&partition.topic().config());
            let offsets = partition.log().log_start_offset()..offset;
            partition.report(crate::PartitionEvent::Deleted { reason }, leader_epoch, offsets);
        }
        self.apply_log_start(tp, offset).await
    }

    /// Deletes local records below a committed log start.
    pub(super) async fn apply_log_start(
        &self,
        tp: TopicPartition,
        offset: i64,
    ) -> Result<(), String> {
        let index = self.metadata.applied_index();
        // If it is not there: the topic went in the meantime, and its data with it.
        let Some(log) = self.journal.log(&tp) else {
            return Ok(());
        };
        if offset >= log.log_end_offset() {
            // As Kafka does: what is old goes although nothing new has closed it.
            log.roll();
        }
        let set = move || log.set_log_start_offset(offset, index);
        let set = spawn_blocking(set).await;
        set.map_err(|e| e.to_string())?.map_err(|e| e.to_string())
    }
}

/// The configs by which the broker deletes a topic's records of its own accord.
fn deletion_reason(config: &TopicConfig) -> String {
    let reasons = [
        config.retention.map(|age| format!("retention.ms={}", age.as_millis())),
        config.retention_bytes.map(|bytes| format!("retention.bytes={bytes}")),
        config.tier_discarded.then(|| "remote.log.delete.on.disable=true".to_owned()),
        config.active_link().map(|link| format!("deleted at the source of link {link}")),
    ];
    reasons.into_iter().flatten().collect::<Vec<_>>().join(" or ")
}

/// The limits of a topic as the tier counts them.
pub(super) fn retention(config: &TopicConfig) -> RetentionSettings {
    let ms = |age: std::time::Duration| i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
    RetentionSettings {
        retention_ms: config.retention.map(ms),
        retention_bytes: config.retention_bytes,
        local_retention_ms: config.local_retention.map(ms),
        local_retention_bytes: config.local_retention_bytes,
    }
}

#[async_trait]
impl TierHost for BrokerTier {
    fn partitions(&self) -> Vec<TopicPartition> {
        let all = self.partitions.all().into_iter();
        let concerned = all.filter(|partition| self.mode(partition).is_some());
        concerned.map(|partition| partition.topic_partition()).collect()
    }

    fn partition(&self, tp: TopicPartition) -> Option<LedPartition> {
        self.describe(&*self.partitions.get(&tp)?)
    }

    fn cluster_time_ms(&self) -> Option<i64> {
        self.time_ms()
    }

    fn local_log(&self, tp: TopicPartition) -> Option<Arc<PartitionLog>> {
        self.journal.log(&tp)
    }

    fn retention_limit(&self, tp: TopicPartition) -> i64 {
        self.partitions.get(&tp).map_or(0, |of| table_hold::retention_limit(&self.metadata, &of))
    }

    fn is_compacted(&self, tp: TopicPartition) -> bool {
        self.partitions.get(&tp).is_some_and(|it| it.topic().config().cleanup_compact)
    }

    fn clones(&self, tp: TopicPartition) -> Vec<TopicPartition> {
        let topology = self.metadata.topology();
        let clones = topology.clones_of(&tp.topic_id);
        clones.map(|clone| TopicPartition { topic_id: clone.id, ..tp }).collect()
    }

    async fn advance_log_start(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        offset: i64,
    ) -> Result<(), TierError> {
        self.set_log_start(tp, leader_epoch, offset)
            .await
            .map_err(|reason| TierError::CommitUnknown { tp, reason })
    }

    fn stop(&self, tp: TopicPartition, violation: Violation) {
        if let Some(partition) = self.partitions.get(&tp) {
            partition.stop(violation);
        }
    }

    fn seal(&self, tp: TopicPartition) {
        if let Some(log) = self.journal.log(&tp) {
            log.roll();
        }
    }

    async fn delete_local_below(&self, tp: TopicPartition, below: i64) -> Result<(), TierError> {
        let Some(log) = self.journal.log(&tp) else {
            return Ok(());
        };
        let index = self.metadata.applied_index();
        let state = self.metadata.tables().partition_state(&tp);
        let covered = state.tiered_end_offset.max(state.log_start_offset);
        // A deleted topic has no manifest.
        invariant::check(state.manifest_version == 0 || below <= covered, || {
            format!("I21: a deletion up to {below}, but committed entries cover only {covered}")
        })?;
        let dropped = spawn_blocking(move || log.drop_local_below(below, index)).await;
        let reason = match dropped {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        Err(TierError::CommitUnknown { tp, reason })
    }

    async fn begin_backfill(
        &self,
        tp: TopicPartition,
        bytes: u64,
    ) -> Result<Option<Box<dyn LocalBackfill>>, TierError> {
        let Some(log) = self.journal.log(&tp) else {
            return Ok(None);
        };
        let front = LocalRestore::begin(tp, log, bytes).await?;
        Ok(front.map(|front| Box::new(front) as Box<dyn LocalBackfill>))
    }

    fn report_local_start(&self, tp: TopicPartition, manifest_version: i64) {
        if let Some(partition) = self.partitions.get(&tp) {
            partition.report_local_start(manifest_version);
        }
    }
}
