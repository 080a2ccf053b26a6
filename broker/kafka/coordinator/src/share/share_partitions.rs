//! The share partitions that this broker leads. Their state is durable in the metadata.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use strandline_metadata::records::{PutSharePartition, SharePartitionRecord};
use strandline_metadata::{Metadata, ProposeError, Refusal};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::{DelayedFetch, FetchWatcher as _, Partition};
use strandline_supervisor::spawn_owned;
use tokio::sync::{Notify, watch};

use super::share_partition::{Hold, ShareLimits, SharePartition};
use crate::admission::{OffsetMemory, log_if_limit, log_refusal};

type Key = (StrBytes, TopicPartition);

/// All share partitions in memory. They are restored from the metadata when they are needed.
#[derive(Debug)]
pub struct SharePartitions {
    metadata: Metadata,
    clock: Arc<dyn Clock>,
    archived: Counter,
    memory: OffsetMemory,
    /// Notified when records are abandoned.
    pub(super) abandoned: Notify,
    partitions: Mutex<HashMap<Key, Arc<LeaderSharePartition>>>,
}

/// Not used any more when the leader epoch ends.
#[derive(Debug)]
pub struct LeaderSharePartition {
    key: Key,
    pub partition: Arc<Partition>,
    leader_epoch: i32,
    held: Mutex<LockedState>,
    /// The number of the last durable state, or why there will be none.
    durable: watch::Sender<Result<u64, ErrorCode>>,
}

#[derive(Debug)]
struct LockedState {
    machine: SharePartition,
    /// The number of the current state.
    wanted: u64,
    is_persisting: bool,
    /// Fetches that wait for released records.
    waits: Vec<Weak<DelayedFetch>>,
}

impl SharePartitions {
    pub fn new(
        metadata: Metadata,
        clock: Arc<dyn Clock>,
        archived: Counter,
        memory: OffsetMemory,
    ) -> Self {
        Self {
            metadata,
            clock,
            archived,
            memory,
            abandoned: Notify::new(),
            partitions: Mutex::default(),
        }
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
                return Ok(Some(Arc::clone(shared)));
            }
        }
        let machine = SharePartition::from_record(&stored, limits);
        let held = LockedState { machine, wanted: 0, is_persisting: false, waits: Vec::new() };
        let key = (group.detached(), key.1);
        let shared = Arc::new(LeaderSharePartition {
            key: key.clone(),
            partition: Arc::clone(partition),
            leader_epoch,
            held: Mutex::new(held),
            durable: watch::Sender::new(Ok(0)),
        });
        if partitions.len() == partitions.capacity() {
            partitions.retain(|_, shared| self.is_current(shared));
        }
        partitions.insert(key, Arc::clone(&shared));
        Ok(Some(shared))
    }

    /// Whether this broker still leads the partition, and the group is there.
    fn is_current(&self, shared: &LeaderSharePartition) -> bool {
        let (group, tp) = &shared.key;
        shared.partition.leader_epoch() == Some(shared.leader_epoch)
            && self.metadata.tables().share_partition(group, tp).is_some()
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

    /// Changes a share partition, and returns when everything that the result depends on is durable.
    ///
    /// # Errors
    /// The state could not be stored: another broker leads the partition, or the group was moved or deleted.
    pub async fn change<T>(
        self: &Arc<Self>,
        shared: &Arc<LeaderSharePartition>,
        change: impl FnOnce(&mut SharePartition) -> T,
    ) -> Result<T, ErrorCode> {
        let (result, number) = self.apply(shared, change);
        shared.durable(number).await?;
        Ok(result)
    }

    /// Changes a share partition; returns the number of the state that the result depends on.
    fn apply<T>(
        self: &Arc<Self>,
        shared: &Arc<LeaderSharePartition>,
        change: impl FnOnce(&mut SharePartition) -> T,
    ) -> (T, u64) {
        let now = self.clock.monotonic();
        let log_start = shared.partition.log().view().log_start_offset();
        let mut held = shared.held.lock();
        let before = held.machine.fetch_offset();
        held.machine.expire(now, log_start);
        let result = change(&mut held.machine);
        let archived = held.machine.take_archived();
        if archived > 0 {
            self.archived.inc_by(archived);
            self.abandoned.notify_one();
        }
        // Records were released, or there is room for more.
        let is_back = |after| before.is_none_or(|before| after < before);
        if held.machine.fetch_offset().is_some_and(is_back) {
            for wait in std::mem::take(&mut held.waits).iter().filter_map(Weak::upgrade) {
                wait.wake();
            }
        }
        if held.machine.take_changed() {
            held.wanted += 1;
            if !held.is_persisting {
                held.is_persisting = true;
                drop(spawn_owned(Arc::clone(self).persist(Arc::clone(shared))));
            }
        }
        (result, held.wanted)
    }

    /// Where to read next; `None` while the group holds as many records as it may.
    pub fn fetch_offset(
        self: &Arc<Self>,
        shared: &Arc<LeaderSharePartition>,
        limits: ShareLimits,
    ) -> Option<i64> {
        let find = |machine: &mut SharePartition| {
            machine.set_limits(limits);
            machine.fetch_offset()
        };
        self.apply(shared, find).0
    }

    /// The partitions that this broker leads in which records of the group wait for their turn.
    pub fn holds(self: &Arc<Self>, group: &str) -> Vec<(TopicPartition, Hold)> {
        let partitions = self.partitions.lock();
        let own = partitions.values().filter(|shared| *shared.key.0 == *group);
        let own: Vec<_> = own.filter(|shared| self.is_current(shared)).cloned().collect();
        drop(partitions);
        let hold = |shared: &Arc<LeaderSharePartition>| {
            Some((shared.key.1, self.apply(shared, |machine| machine.hold()).0?))
        };
        own.iter().filter_map(hold).collect()
    }

    /// Releases the records that a member has in these partitions.
    pub fn release(self: &Arc<Self>, group: &StrBytes, member_id: &str, of: &[TopicPartition]) {
        for partition in of {
            let shared = self.partitions.lock().get(&(group.clone(), *partition)).cloned();
            if let Some(shared) = shared {
                let _ = self.apply(&shared, |machine| machine.release_member(member_id));
            }
        }
    }

    /// Proposes states until the metadata has the newest. One is on its way at a time; later changes go together.
    async fn persist(self: Arc<Self>, shared: Arc<LeaderSharePartition>) {
        loop {
            let (state, number) = {
                let mut held = shared.held.lock();
                if shared.durable.borrow().is_ok_and(|durable| durable >= held.wanted) {
                    held.is_persisting = false;
                    return;
                }
                (held.machine.to_record(), held.wanted)
            };
            let (group, tp) = &shared.key;
            let command = PutSharePartition {
                group_id: group.clone(),
                topic_id: tp.topic_id,
                partition: tp.partition,
                leader_epoch: shared.leader_epoch,
                state,
            };
            let outcome = self.metadata.propose(command).await;
            if let Err(error) = &outcome {
                // The next request loads the state from the metadata.
                tracing::info!(%group, partition = %tp, %error,
                    "cannot store the state of a share partition");
                let _ = shared.durable.send_replace(Err(code(error)));
                return;
            }
            let _ = shared.durable.send_replace(Ok(number));
        }
    }
}

impl LeaderSharePartition {
    async fn durable(&self, number: u64) -> Result<(), ErrorCode> {
        let mut durable = self.durable.subscribe();
        let reached =
            durable.wait_for(|state| state.map_or(true, |durable| durable >= number)).await;
        match reached.as_deref() {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(*error),
            Err(_) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// See [`SharePartition::wanted_keys`].
    pub fn wanted_keys(&self) -> Vec<Range<i64>> {
        self.held.lock().machine.wanted_keys()
    }

    /// Registers `wait`, which is woken when records are released or written. Answers when the next lock ends.
    pub fn wake_on_change(&self, wait: &Arc<DelayedFetch>) -> Option<Duration> {
        self.partition.wake_on_change(wait);
        let mut held = self.held.lock();
        if held.waits.len() == held.waits.capacity() {
            held.waits.retain(|wait| wait.strong_count() > 0);
        }
        held.waits.push(Arc::downgrade(wait));
        held.machine.next_deadline()
    }
}

/// The error for a state that could not be stored. Consumers look for the leader again, also if the group was moved.
fn code(error: &ProposeError) -> ErrorCode {
    match error {
        ProposeError::Refused(Refusal::UnknownTopic) => ErrorCode::UnknownTopicOrPartition,
        ProposeError::Refused(Refusal::TenantLimit(_)) => ErrorCode::PolicyViolation,
        _ => ErrorCode::NotLeaderOrFollower,
    }
}
