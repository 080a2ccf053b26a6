//! Notices when the store has a newer history than the cluster, because its brokers have started
//! from older copies of their data directories.
//!
//! Each broker compares once after its start, and uploads nothing until then. If the store is ahead,
//! that is recorded in the metadata. All brokers then stop uploading, and reject records whose
//! offsets the newer history has used, until an operator restores the newer history or begins a new
//! life with the older one.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use strandline_metadata::controller::skip_schema_ids;
use strandline_metadata::records::{Erase, RaiseLeaderEpoch, SetConfigs, SetTierStore};
use strandline_metadata::{EPOCHS_PER_LIFE, Metadata, Topology};
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::{Partition, Partitions};
use strandline_resources::random_id;
use strandline_supervisor::{JobSpec, Supervisor};
use strandline_tiering::{ErasureEntry, Erasures, Lineage, StoreFaultClass, Tier, TierError};
use tokio_util::sync::CancellationToken;

use crate::error::{RestoreError, is_damage};
use crate::points::elections::{Purpose, surviving_end, surviving_epochs, tail_survives};
use crate::points::point_reader::{Point, partitions};
use crate::points::restore_points::newest_tails;
use crate::restore::newer_segments::NewerSegments;
use crate::tails::tail_index::TailIndex;

const JOB: JobSpec =
    JobSpec::new("lineage", "A newer history in the object store would not be noticed.");

/// Pause before a comparison that could not be made is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How long a start waits for the store's first response. An unavailable store must not keep
/// clients out.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a start then waits for the comparison, if the broker leads partitions.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);

/// The same for a broker that leads none, as after a rolling restart. Its groups wait meanwhile.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Number of partitions whose segments are listed concurrently.
const CONCURRENT_LISTINGS: usize = 32;

/// Compares the cluster with its store.
#[derive(Debug)]
pub struct LineageCheck {
    metadata: Metadata,
    tier: Arc<Tier>,
    partitions: Arc<Partitions>,
    clock: Arc<dyn Clock>,
    /// The leader epochs and log end offsets of the partitions that this broker led at its start.
    led: Vec<(Arc<Partition>, i32, i64)>,
    /// Cancelled by the first response of the store, or with its parent `has_tried`.
    has_responded: CancellationToken,
    /// Cancelled at the end of the first attempt.
    has_tried: CancellationToken,
}

/// The newest state of the cluster's life in the store.
struct Stored {
    point: Option<Point>,
    tails: TailIndex,
}

impl LineageCheck {
    /// Blocks uploads until [`Self::run`] has compared. Must be called before clients are served.
    #[must_use]
    pub fn new(
        metadata: Metadata,
        tier: Arc<Tier>,
        partitions: Arc<Partitions>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        tier.set_lineage(Lineage::Unchecked);
        let at_start = |partition: Arc<Partition>| {
            let (epoch, end) = (partition.elected_epoch()?, partition.log().log_end_offset());
            Some((partition, epoch, end))
        };
        let led = partitions.all().into_iter().filter_map(at_start).collect();
        let has_tried = CancellationToken::new();
        let has_responded = has_tried.child_token();
        Self { metadata, tier, partitions, clock, led, has_responded, has_tried }
    }

    /// Waits for the end of the first attempt, so that no offset of a newer history is used again.
    /// After a timeout, the comparison continues in the background.
    pub async fn delay_start(&self) {
        if tokio::time::timeout(RESPONSE_TIMEOUT, self.has_responded.cancelled()).await.is_ok() {
            let timeout = if self.led.is_empty() { FOLLOWER_TIMEOUT } else { LEADER_TIMEOUT };
            let _ = tokio::time::timeout(timeout, self.has_tried.cancelled()).await;
        }
    }

    /// Compares, and then follows the metadata.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| async move {
            let mut changes = self.metadata.watch();
            loop {
                changes.mark_unchanged();
                let is_done = job.attempt(self.step().boxed()).await.unwrap_or_else(|error| {
                    match error {
                        RestoreError::Store(error) => self.tier.report(None, &error),
                        error => tracing::debug!("cannot compare with the object store: {error}"),
                    }
                    false
                });
                self.has_tried.cancel();
                tokio::select! {
                    changed = changes.changed() => if changed.is_err() { return },
                    () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
                }
            }
        });
    }

    /// Returns false if it has to be repeated even while the metadata does not change.
    async fn step(&self) -> Result<bool, RestoreError> {
        let is_known = self.metadata.topology().is_store_ahead();
        if !is_known && self.tier.lineage() == Lineage::Unchecked {
            let life = self.tier.backup().store_id();
            match self.is_store_ahead().await? {
                None => return Ok(false),
                // An operator has begun a new life meanwhile.
                Some(true) if life != self.tier.backup().store_id() => return Ok(false),
                Some(true) => drop(self.metadata.propose(SetConfigs::store_ahead(true)).await?),
                Some(false) => self.tier.set_lineage(Lineage::Current),
            }
        }
        let was_behind = self.tier.lineage() == Lineage::Behind;
        if self.metadata.topology().is_store_ahead() {
            if !was_behind {
                self.tier.set_lineage(Lineage::Behind);
                self.tier.report(None, &TierError::StoreAhead);
                // Until the store has told which partitions are affected.
                self.partitions.all().iter().for_each(|p| p.set_stored_ahead(i64::MAX));
            }
            self.reject_writes().await?;
        } else if was_behind {
            self.partitions.all().iter().for_each(|partition| partition.set_stored_ahead(0));
            self.tier.set_lineage(Lineage::Current);
            self.tier.report_success();
        }
        Ok(true)
    }

    /// `None` while the store is not the one that the cluster has written to.
    async fn is_store_ahead(&self) -> Result<Option<bool>, RestoreError> {
        let backup = self.tier.backup();
        match backup.owner().await {
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                return Ok((backup.store_id() == Uuid::ZERO).then_some(false));
            }
            Ok(owner) if owner == backup.store_id() => self.has_responded.cancel(),
            owner => return Ok(owner.map(|_| None)?),
        }
        let stored = self.read().await?;
        if stored.point.as_ref().is_some_and(|point| self.has_other_starts(point)) {
            return Ok(Some(true));
        }
        let checks = self.led.iter().map(|(partition, epoch, end)| {
            let stored_end = self.stored_end(&stored, partition.topic_partition());
            stored_end
                .map(move |found| found.map(|found| (partition, *epoch, found > *end)))
                .boxed()
        });
        let checks = stream::iter(checks.collect::<Vec<_>>()).buffered(CONCURRENT_LISTINGS);
        let mut ahead: Vec<_> = checks.try_collect().await?;
        ahead.retain(|(.., is_ahead)| *is_ahead);
        if ahead.is_empty() {
            return Ok(Some(false));
        }
        // If only this broker's disk is older, a follower has these records, and takes over.
        for (partition, ..) in &ahead {
            partition.compared().await;
        }
        // After an ordinary failover, the next leader has uploaded these records.
        if !self.metadata.try_catch_up().await {
            return Ok(None);
        }
        let topology = self.metadata.topology();
        Ok(Some(ahead.iter().any(|(partition, epoch, _)| {
            let tp = partition.topic_partition();
            topology.partition(&tp.topic_id, tp.partition).is_some_and(|p| p.leader_epoch == *epoch)
        })))
    }

    async fn read(&self) -> Result<Stored, TierError> {
        let backup = self.tier.backup();
        let catalog = backup.catalog().await?;
        // Before clients are served, because a restore takes the record to mean that no offset is lost.
        backup.delete_stops(&catalog, self.metadata.broker_id()).await?;
        let point = Point::last_of(&backup, &catalog, backup.store_id()).await?;
        let mut tails = TailIndex::default();
        // Only the ends are compared.
        let listed = newest_tails(&backup, point.as_ref()).await?;
        tails.update_above(&backup, &listed, |_| i64::MAX).await?;
        Ok(Stored { point, tails })
    }

    /// Whether a point lacks a start of a broker that our history had before the point's last
    /// entry. This broker's registration is certain to be current; the others are if the image has
    /// reached the point.
    fn has_other_starts(&self, point: &Point) -> bool {
        let index = point.metadata.index();
        let has_reached = self.metadata.applied_index() >= index;
        let topology = self.metadata.topology();
        topology.brokers.values().any(|broker| {
            let stored = point.metadata.topology().brokers.get(&broker.broker_id);
            (has_reached || broker.broker_id == self.metadata.broker_id())
                && broker.broker_epoch <= index
                && stored.is_none_or(|stored| stored.incarnation != broker.incarnation)
        })
    }

    /// The end of the records of a partition in the store, apart from those that an unclean
    /// election or a restore has discarded.
    async fn stored_end(&self, stored: &Stored, tp: TopicPartition) -> Result<i64, RestoreError> {
        let topology = self.metadata.topology();
        let Some(partition) = topology.partition(&tp.topic_id, tp.partition) else {
            return Ok(0);
        };
        let unclean_epoch = partition.unclean_epoch;
        let tails = stored.tails.of(&tp).map(|(_, range)| range);
        let tails =
            tails.filter(|it| tail_survives(it.leader_epoch, unclean_epoch, Purpose::Compare));
        let of_point = stored.point.as_ref().and_then(|it| surviving_end(it, tp, unclean_epoch));
        let of_point = of_point.filter(|end| end.is_tiered);
        let ends = tails.map(|range| range.end_offset).chain(of_point.map(|end| end.end_offset));
        let end = ends.max().unwrap_or(0);
        let is_tiered = self.partitions.get(&tp).is_some_and(|p| p.topic().config().tiered);
        if !is_tiered {
            return Ok(end);
        }
        let epochs = surviving_epochs(partition);
        let (backup, from) = (self.tier.backup(), self.tier.tiered_end_offset(tp));
        let cluster_id = topology.cluster_id;
        let segments = NewerSegments::list(backup.store(), cluster_id, tp, &epochs, from).await?;
        match segments.end().await {
            Err(error) if is_damage(&error) => Ok(end),
            found => Ok(end.max(found?.unwrap_or(0))),
        }
    }

    async fn reject_writes(&self) -> Result<(), RestoreError> {
        let stored = &self.read().await?;
        let checks = self.partitions.all().into_iter().map(|partition| {
            async move {
                let end = self.stored_end(stored, partition.topic_partition()).await?;
                partition.set_stored_ahead(end);
                Ok::<_, RestoreError>(())
            }
            .boxed()
        });
        stream::iter(checks.collect::<Vec<_>>()).buffered(CONCURRENT_LISTINGS).try_collect().await
    }

    /// Whether a restored cluster has taken the store from this one.
    pub async fn is_store_restored(&self) -> bool {
        let backup = self.tier.backup();
        let Ok(owner) = backup.owner().await else { return false };
        owner != backup.store_id()
            && backup.catalog().await.is_ok_and(|it| it.life(owner).is_some())
    }

    /// [`Self::keep_own_history`] after the adoption of a store that another life had, which is
    /// compared only from then on. `was_restored` is [`Self::is_store_restored`] before it.
    ///
    /// # Errors
    /// If the comparison takes too long, or the store or the metadata fails.
    pub async fn complete_adoption(&self, was_restored: bool) -> Result<(), RestoreError> {
        if was_restored {
            // Within one life, a restore would prefer the points and tails of the restored cluster.
            self.metadata.propose(SetConfigs::store_ahead(true)).await?;
            self.metadata.try_catch_up().await;
            return self.keep_own_history().await;
        }
        match self.tier.wait_for_lineage().await {
            Err(TierError::StoreAhead) => self.keep_own_history().await,
            compared => Ok(compared?),
        }
    }

    /// Continues the cluster's own, older history as a new life. The restore points of the newer
    /// history stay until they expire. Does nothing unless the store is ahead. After a failure it
    /// can be repeated.
    ///
    /// # Errors
    /// If the store or the metadata fails.
    pub async fn keep_own_history(&self) -> Result<(), RestoreError> {
        let (topology, former) = (self.metadata.topology(), self.tier.backup());
        if !topology.is_store_ahead() {
            return Ok(());
        }
        let catalog = former.catalog().await?;
        for entry in Erasures::read(&former, &catalog).await?.entries() {
            self.repeat_erasure(entry).await?;
        }
        let topology = self.metadata.topology();
        let number = catalog.next_life(life_of(&topology));
        // Objects of the two histories are told apart by their epochs (I10).
        let leader_epoch = number.saturating_mul(EPOCHS_PER_LIFE);
        let raised =
            topology.topics().map(|topic| RaiseLeaderEpoch { topic_id: topic.id, leader_epoch });
        futures::future::try_join_all(raised.map(|raise| self.metadata.propose(raise))).await?;
        let (store_id, now) = (random_id(), self.clock.unix_millis());
        let newest =
            Point::first_readable(&former, catalog.candidates(None, now), &mut Vec::new()).await?;
        let own = self.metadata.tables().registries();
        let (newest, life) = newest.map_or_else(
            || (Arc::clone(&own), life_of(&topology)),
            |point| (point.metadata.tables().registries(), point.metadata.life()),
        );
        for change in skip_schema_ids(&own, &newest, number - life) {
            self.metadata.propose(change).await?;
        }
        let store = Arc::clone(former.store());
        let backup = strandline_tiering::BackupStore::new(store, topology.cluster_id, store_id);
        let index = i64::try_from(self.metadata.applied_index()).unwrap_or(i64::MAX);
        backup.put_life(number, (former.store_id(), index), now).await?;
        backup.take_over(store_id, now).await?;
        let expected_store_id = former.store_id();
        self.metadata.propose(SetTierStore { expected_store_id, store_id }).await?;
        self.metadata.propose(SetConfigs::store_ahead(false)).await?;
        Ok(())
    }

    /// Erases what the newer history has erased and the older disks have brought back, unless its
    /// name has been given to something new.
    async fn repeat_erasure(&self, entry: &ErasureEntry) -> Result<(), RestoreError> {
        let (topology, notes) = (self.metadata.topology(), self.metadata.tables().deleted_topics());
        let is_known = |id: &Uuid| topology.topic(id).is_some() || notes.contains_key(id);
        let has_topics = entry.topic_ids.iter().any(is_known);
        let is_back = match &entry.topic {
            None => topology.tenant(&entry.tenant).map_or(has_topics, |tenant| {
                has_topics || tenant.created_ms <= entry.requested_at_ms
            }),
            Some(name) => {
                let named = topology.topic_by_name(&entry.tenant, name);
                has_topics && named.is_none_or(|topic| entry.topic_ids.contains(&topic.id))
            }
        };
        if is_back && topology.erasure(&entry.id).is_none() {
            let erase = Erase {
                id: entry.id,
                tenant: entry.tenant.clone(),
                topic: entry.topic.clone(),
                deadline_ms: entry.deadline_at_ms.saturating_sub(entry.requested_at_ms),
                requested_by: entry.requested_by.clone(),
                is_forced: true,
            };
            self.metadata.propose(erase).await?;
        }
        Ok(())
    }
}

fn life_of(topology: &Topology) -> i32 {
    let epoch =
        |tp: TopicPartition| Some(topology.partition(&tp.topic_id, tp.partition)?.leader_epoch);
    partitions(topology).filter_map(epoch).max().unwrap_or(0) / EPOCHS_PER_LIFE
}
