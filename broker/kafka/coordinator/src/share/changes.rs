//! Stores the changes of share partitions in the metadata.
//!
//! All changes of a request go into one command, which has only the records that differ from the
//! stored state. A partition is in one command at a time, and its later changes go together.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use strandline_metadata::records::{
    ChangeSharePartitions, PutSharePartition, SharePartitionChange, SharePartitionRecord,
};
use strandline_metadata::{ProposeError, Refusal, Reply, level};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_supervisor::spawn_owned;

use super::share_partitions::code;
use super::{LeaderSharePartition, SharePartition, SharePartitions};

/// With so many changed runs, the other partitions wait for the next command. It keeps commands below their size limit.
const RUNS_PER_COMMAND: usize = 50_000;

/// The changes of one request to the partitions of one group. They are stored even if this is dropped.
#[derive(Debug)]
pub struct ShareChanges {
    shares: Arc<SharePartitions>,
    /// With the numbers of the states that the results depend on.
    awaited: Vec<(Arc<LeaderSharePartition>, u64)>,
}

impl ShareChanges {
    pub(super) fn new(shares: Arc<SharePartitions>) -> Self {
        Self { shares, awaited: Vec::new() }
    }

    /// Changes a partition. No client may learn the result before [`Self::store`] has returned.
    pub fn apply<T>(
        &mut self,
        shared: &Arc<LeaderSharePartition>,
        change: impl FnOnce(&mut SharePartition) -> T,
    ) -> T {
        let (result, version) = shared.apply(&self.shares, change);
        self.awaited.push((Arc::clone(shared), version.number));
        result
    }

    /// Waits until the changes so far are durable, and returns the partitions where they never will
    /// be: another broker leads, or the group was moved or deleted.
    pub async fn store(&mut self) -> BTreeMap<TopicPartition, ErrorCode> {
        let mut failures = BTreeMap::new();
        for (shared, number) in self.begin_storing() {
            let mut durable = shared.durable.subscribe();
            let settled = durable.wait_for(|it| it.map_or(true, |durable| durable >= number)).await;
            if let Ok(&Err(error)) = settled.as_deref() {
                failures.insert(shared.partition.topic_partition(), error);
            }
        }
        failures
    }

    fn begin_storing(&mut self) -> Vec<(Arc<LeaderSharePartition>, u64)> {
        self.shares.store(self.awaited.iter().map(|(shared, _)| shared));
        std::mem::take(&mut self.awaited)
    }
}

impl Drop for ShareChanges {
    fn drop(&mut self) {
        self.begin_storing();
    }
}

/// The state of a partition on its way to the metadata.
struct Write {
    shared: Arc<LeaderSharePartition>,
    version: u64,
    has_abandoned: bool,
}

impl Write {
    fn begin(shared: Arc<LeaderSharePartition>) -> (Self, SharePartitionRecord) {
        let mut held = shared.held.lock();
        let (state, version) = (held.machine.to_record(), held.version);
        let has_abandoned = std::mem::take(&mut held.has_abandoned);
        drop(held);
        (Self { shared, version, has_abandoned }, state)
    }
}

impl SharePartitions {
    /// Has the current states of some partitions of one group stored, and wakes their fetches.
    pub(super) fn store<'a>(
        self: &Arc<Self>,
        partitions: impl IntoIterator<Item = &'a Arc<LeaderSharePartition>>,
    ) {
        let claim = |shared: &&Arc<LeaderSharePartition>| {
            let mut held = shared.held.lock();
            held.wake_fetches();
            !shared.has_settled(held.version) && !std::mem::replace(&mut held.is_storing, true)
        };
        let claimed: Vec<_> = partitions.into_iter().filter(claim).cloned().collect();
        if !claimed.is_empty() {
            drop(spawn_owned(Arc::clone(self).keep_storing(claimed)));
        }
    }

    async fn keep_storing(self: Arc<Self>, mut claimed: Vec<Arc<LeaderSharePartition>>) {
        while !claimed.is_empty() {
            let outcomes = match self.metadata.topology().level >= level::SHARE_CHANGES {
                true => self.store_changes(&mut claimed).await,
                false => join_all(claimed.drain(..).map(|shared| self.store_whole(shared))).await,
            };
            for (Write { shared, version, has_abandoned }, outcome) in outcomes {
                if let Err(error) = &outcome {
                    // The next request loads the state from the metadata.
                    tracing::info!(group = %shared.group, partition = %shared.partition.topic_partition(),
                        %error, "cannot store the state of a share partition");
                } else if has_abandoned {
                    self.abandoned.0.lock().insert(shared.group.clone());
                    self.abandoned.1.notify_one();
                }
                let _ =
                    shared.durable.send_replace(outcome.map(|()| version).map_err(|it| code(&it)));
                let mut held = shared.held.lock();
                held.is_storing = !shared.has_settled(held.version);
                claimed.extend(held.is_storing.then(|| Arc::clone(&shared)));
            }
        }
    }

    /// Takes the first partitions from `claimed`, which is not empty.
    async fn store_changes(
        &self,
        claimed: &mut Vec<Arc<LeaderSharePartition>>,
    ) -> Vec<(Write, Result<(), ProposeError>)> {
        let (group_id, mut size) = (claimed[0].group.clone(), 0);
        let (mut writes, mut partitions) = (Vec::new(), Vec::new());
        for shared in claimed.iter() {
            let (tp, leader_epoch) = (shared.partition.topic_partition(), shared.leader_epoch);
            let (write, state) = Write::begin(Arc::clone(shared));
            let stored = self.metadata.tables().share_partition(&group_id, &tp).unwrap_or_default();
            let (TopicPartition { topic_id, partition }, runs) = (tp, state.changes_since(&stored));
            let SharePartitionRecord { epoch, start_offset, .. } = state;
            size += runs.len();
            partitions.push(SharePartitionChange {
                topic_id,
                partition,
                leader_epoch,
                epoch,
                start_offset,
                runs,
            });
            writes.push(write);
            if size >= RUNS_PER_COMMAND {
                break;
            }
        }
        claimed.drain(..writes.len());
        let reply = self.metadata.propose(ChangeSharePartitions { group_id, partitions }).await;
        let outcome = |write: &Write| match &reply {
            Ok(Reply::OffsetsCommitted { unknown })
                if unknown.contains(&write.shared.partition.topic_partition()) =>
            {
                Err(Refusal::FencedStateEpoch.into())
            }
            Ok(_) => Ok(()),
            Err(error) => Err(error.clone()),
        };
        let outcomes: Vec<_> = writes.iter().map(outcome).collect();
        writes.into_iter().zip(outcomes).collect()
    }

    /// Brokers of the previous release know neither changes nor deadlines.
    async fn store_whole(
        &self,
        shared: Arc<LeaderSharePartition>,
    ) -> (Write, Result<(), ProposeError>) {
        let TopicPartition { topic_id, partition } = shared.partition.topic_partition();
        let (group_id, leader_epoch) = (shared.group.clone(), shared.leader_epoch);
        shared.held.lock().lacks_deadlines = true;
        let (write, state) = Write::begin(shared);
        let state = state.without_deadlines(i64::MAX);
        let command = PutSharePartition { group_id, topic_id, partition, leader_epoch, state };
        (write, self.metadata.propose(command).await.map(drop))
    }
}
