//! The share partitions that this broker leads. They are loaded from the metadata when they are
//! needed, and evicted when they are idle.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::records::{PutSharePartition, SharePartitionRecord};
use strandline_metadata::{Metadata, ProposeError, Refusal, level};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partition;
use strandline_resources::Pool;
use strandline_supervisor::{Phase, Supervisor};
use tokio::sync::Notify;

use super::changes::ShareChanges;
use super::leader_partition::LeaderSharePartition;
use super::share_partition::{Member, ShareLimits, SharePartition};
use crate::admission::{OffsetMemory, log_if_limit, log_refusal};
use crate::group_memory::GroupMemory;

/// How often idle partitions are looked for. While memory is short, they are evicted after that time too.
const EVICTION_INTERVAL: Duration = Duration::from_secs(2);

/// How long an idle partition stays otherwise. An ordered one has to read its keys again.
const IDLE_TIME: Duration = Duration::from_mins(10);

/// How long the health report remembers a lack of memory.
const NOTICE_TIME: Duration = Duration::from_mins(1);

type Key = (StrBytes, TopicPartition);

/// All share partitions in memory.
#[derive(Debug)]
pub struct SharePartitions {
    pub(super) metadata: Metadata,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) archived: Counter,
    pub(super) memory: OffsetMemory,
    windows: GroupMemory,
    /// The groups that have stored newly abandoned records.
    pub(super) abandoned: (Mutex<BTreeSet<StrBytes>>, Notify),
    partitions: Mutex<HashMap<Key, Arc<LeaderSharePartition>>>,
    loaded: Notify,
    /// When a window could last not grow.
    pub(super) lacked_memory: Mutex<Option<Duration>>,
}

impl SharePartitions {
    /// `windows` is the pool `queues`.
    pub fn start(
        (metadata, clock): (Metadata, Arc<dyn Clock>),
        archived: Counter,
        (memory, windows): (OffsetMemory, Arc<Pool>),
        supervisor: &Supervisor,
    ) -> Arc<Self> {
        let (abandoned, partitions, loaded, lacked_memory) = Default::default();
        let windows = GroupMemory::new(windows);
        let shares = Self {
            metadata,
            clock,
            archived,
            memory,
            windows,
            abandoned,
            partitions,
            loaded,
            lacked_memory,
        };
        let shares = Arc::new(shares);
        supervisor.spawn("share_eviction", Phase::Background, Arc::clone(&shares).evict());
        shares
    }

    /// The state of a group in a partition that this broker leads; `None` if the group has not begun there.
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER.
    pub fn open(
        &self,
        group: &StrBytes,
        partition: &Arc<Partition>,
        limits: ShareLimits,
    ) -> Result<Option<Arc<LeaderSharePartition>>, ErrorCode> {
        let leader_epoch = partition.leader_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let key = (group.clone(), partition.topic_partition());
        let mut partitions = self.partitions.lock();
        let Some(stored) = self.metadata.tables().share_partition(group, &key.1) else {
            partitions.remove(&key);
            return Ok(None);
        };
        if let Some(shared) = partitions.get(&key)
            && shared.leader_epoch == leader_epoch
            && shared.durable.borrow().is_ok()
        {
            let mut held = shared.held.lock();
            if held.machine.epoch() == stored.epoch {
                held.machine.set_limits(limits);
                held.opened = self.clock.monotonic();
                return Ok(Some(Arc::clone(shared)));
            }
        }
        let (key, memory) = ((group.detached(), key.1), self.windows.reservation(group));
        let led = (Arc::clone(partition), leader_epoch);
        let load = |now| SharePartition::from_record(&stored, limits, now);
        let shared =
            Arc::new(LeaderSharePartition::new(key.0.clone(), led, memory, &*self.clock, load));
        partitions.insert(key, Arc::clone(&shared));
        self.loaded.notify_one();
        Ok(Some(shared))
    }

    /// Whether this broker still leads the partition, and the group is there.
    fn is_current(&self, shared: &LeaderSharePartition) -> bool {
        let tp = shared.partition.topic_partition();
        shared.partition.leader_epoch() == Some(shared.leader_epoch)
            && self.metadata.tables().share_partition(&shared.group, &tp).is_some()
    }

    /// No timer runs while no partition is loaded.
    async fn evict(self: Arc<Self>) {
        loop {
            if self.partitions.lock().is_empty() {
                self.loaded.notified().await;
            }
            tokio::time::sleep(EVICTION_INTERVAL).await;
            let idle_time = if self.windows.is_short() { EVICTION_INTERVAL } else { IDLE_TIME };
            let idle_since = self.clock.monotonic().saturating_sub(idle_time);
            let stores_delays = self.metadata.topology().level >= level::SHARE_CHANGES;
            self.partitions.lock().retain(|_, shared| {
                // The upgrade was finalized.
                if stores_delays && std::mem::take(&mut shared.held.lock().lacks_deadlines) {
                    shared.held.lock().version += 1;
                    self.store([&*shared]);
                }
                let is_idle =
                    Arc::strong_count(shared) == 1 && shared.held.lock().opened < idle_since;
                let is_needed =
                    |machine: &mut SharePartition| machine.has_more_than_record(stores_delays);
                self.is_current(shared)
                    && (!is_idle || self.look(shared, is_needed) || !shared.is_settled())
            });
        }
    }

    /// Whether the partition is newer than the group's progress in others of its topic.
    pub fn is_added(&self, group: &str, tp: &TopicPartition) -> bool {
        self.metadata.tables().share_partitions(group).iter().any(|(other, state)| {
            other.topic_id == tp.topic_id && state.topic_partitions <= tp.partition
        })
    }

    /// Lets a group begin in a partition that this broker leads, unless it has begun already. The beginning is durable
    /// before anything is read: a new leader must not choose another one.
    ///
    /// # Errors
    /// Another broker leads the partition, there is no such group, or it may have no more offsets.
    pub async fn begin(
        &self,
        group: &StrBytes,
        partition: &Partition,
        start_offset: i64,
    ) -> Result<(), ErrorCode> {
        let leader_epoch = partition.leader_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
        if let Err(reason) = self.memory.check(&self.metadata, group) {
            log_refusal(group, &reason);
            return Err(ErrorCode::PolicyViolation);
        }
        let tp = partition.topic_partition();
        let state = SharePartitionRecord {
            start_offset,
            counted_offset: start_offset,
            ..SharePartitionRecord::default()
        };
        let command = PutSharePartition {
            group_id: group.clone(),
            topic_id: tp.topic_id,
            partition: tp.partition,
            leader_epoch,
            state,
        };
        self.metadata.propose(command).await.map(drop).map_err(|error| {
            log_if_limit(&self.metadata, group, &error);
            code(&error)
        })
    }

    /// Begins changes to the partitions of one group.
    pub fn changes(self: &Arc<Self>) -> ShareChanges {
        ShareChanges::new(Arc::clone(self))
    }

    /// Uses a share partition without waiting for what that changes to be stored.
    pub fn look<T>(
        self: &Arc<Self>,
        shared: &Arc<LeaderSharePartition>,
        look: impl FnOnce(&mut SharePartition) -> T,
    ) -> T {
        let (result, version) = shared.apply(self, look);
        if version.is_new {
            self.store([shared]);
        }
        result
    }

    /// Releases the records that a member has in these partitions.
    pub fn release(self: &Arc<Self>, group: &StrBytes, member: Member, of: &[TopicPartition]) {
        let mut changes = self.changes();
        for partition in of {
            let shared = self.partitions.lock().get(&(group.clone(), *partition)).cloned();
            if let Some(shared) = shared {
                changes.apply(&shared, |machine| machine.release_member(member));
            }
        }
    }
}

impl HealthSource for SharePartitions {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let is_recent = |at: &Duration| self.clock.monotonic() < *at + NOTICE_TIME;
        let finding = HealthKind::Queue.finding(
            "the memory for the windows of share groups is full",
            "Queues have fewer records in flight, and one slow record stops its partition sooner.",
            "Raise `memory`, or lower share.partition.max.record.locks of queues with a long backlog.",
        );
        let lacked = self.lacked_memory.lock().filter(is_recent);
        lacked.map(|_| finding.about("memory").into_notice()).into_iter().collect()
    }
}

/// The error for a state that could not be stored. Consumers look for the leader again, also if the group was moved.
pub(super) fn code(error: &ProposeError) -> ErrorCode {
    match error {
        ProposeError::Refused(Refusal::UnknownTopic) => ErrorCode::UnknownTopicOrPartition,
        ProposeError::Refused(Refusal::TenantLimit(_)) => ErrorCode::PolicyViolation,
        _ => ErrorCode::NotLeaderOrFollower,
    }
}
