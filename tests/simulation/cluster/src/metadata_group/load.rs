//! The proposals and reads of every broker.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_metadata::records::{
    AllocateProducerIds, CommitOffsets, ConfigValue, CreateTopic, DeleteTopic, OffsetCommit,
    OffsetCommitTopic, PartitionAssignment,
};
use strandline_metadata::{Command, Metadata, ProposeError, Refusal, Reply};
use strandline_protocol::Uuid;
use strandline_supervisor::spawn_owned;
use tokio::time::sleep;

use super::reference::{GROUPS, OFFSETS_TOPIC, Outcome, Reference};
use crate::cluster::node_id;
use crate::simulator::faults::{Fault, Faults};
use crate::simulator::random::{self, millis, one_in, pick};
use crate::simulator::trace::{self, fail};

/// The longest pause of the worker that shows progress.
const STEADY_PAUSE_MS: u64 = 2_000;

#[derive(Clone, Copy)]
enum Operation {
    AllocateId,
    Commit,
    Create,
    Delete,
    Read,
}

#[derive(Clone)]
pub(crate) struct Load {
    pub(super) reference: Arc<Mutex<Reference>>,
    pub(super) faults: Faults,
    /// The only replica of all topics. No replicas run here that could move them elsewhere.
    pub(super) replica: i32,
    mix: Vec<Operation>,
    pause_ms_max: u64,
    /// `None` if no broker erases the log.
    erasure_pause_ms_max: Option<u64>,
}

impl Load {
    pub(super) fn draw(faults: Faults, replica: i32) -> Self {
        use Operation::{AllocateId, Commit, Create, Delete, Read};
        let repeated = |operation| vec![operation; pick(&[1, 1, 4])];
        Self {
            reference: Arc::default(),
            faults,
            replica,
            mix: [AllocateId, Commit, Create, Delete, Read]
                .into_iter()
                .flat_map(repeated)
                .collect(),
            pause_ms_max: pick(&[1_000, 4_000, 4_000, 10_000]),
            erasure_pause_ms_max: pick(&[None, Some(60_000), Some(3_000), Some(3_000)]),
        }
    }

    /// Starts the workers of a broker that has registered.
    pub(super) fn start(&self, metadata: &Metadata) {
        spawn_owned(self.clone().write_steadily(metadata.clone()));
        spawn_owned(self.clone().work(metadata.clone()));
        if let Some(pause_ms_max) = self.erasure_pause_ms_max {
            spawn_owned(self.clone().erase_logs(metadata.clone(), pause_ms_max));
        }
    }

    async fn pause(&self, ms_max: u64) {
        sleep(millis(0..ms_max)).await;
        while self.faults.has(Fault::Idle) {
            sleep(Duration::from_millis(500)).await;
        }
    }

    async fn write_steadily(self, metadata: Metadata) {
        loop {
            self.pause(STEADY_PAUSE_MS).await;
            self.run(&metadata, Operation::AllocateId).await;
        }
    }

    /// Now and then it starts many operations at once, which share entries.
    async fn work(self, metadata: Metadata) {
        loop {
            self.pause(self.pause_ms_max).await;
            for _ in 0..if one_in(20) { random::range(2..20) } else { 1 } {
                let (load, metadata) = (self.clone(), metadata.clone());
                spawn_owned(async move {
                    sleep(millis(0..30)).await;
                    load.run(&metadata, pick(&load.mix)).await;
                });
            }
        }
    }

    /// After an erasure, a follower that lacks any entry needs a snapshot.
    async fn erase_logs(self, metadata: Metadata, pause_ms_max: u64) {
        loop {
            self.pause(pause_ms_max).await;
            trace::count("erased logs", metadata.erase_log().await.is_ok().into());
        }
    }

    async fn run(&self, metadata: &Metadata, operation: Operation) {
        self.reference.lock().begin(metadata);
        match operation {
            Operation::AllocateId => self.allocate_id(metadata).await,
            Operation::Commit => self.commit(metadata).await,
            Operation::Create => {
                let topic_id = random::uuid();
                let outcome = self.propose(metadata, self.topic(topic_id), &[]).await;
                self.reference.lock().end_create(metadata, topic_id, &outcome);
            }
            Operation::Delete => {
                let topic_id = self.reference.lock().begin_delete();
                if let Some(topic_id) = topic_id {
                    let command = DeleteTopic { topic_id, is_forced: false };
                    let outcome = self.propose(metadata, command, &[]).await;
                    self.reference.lock().end_delete(metadata, topic_id, &outcome);
                }
            }
            Operation::Read => {
                let expected = self.reference.lock().expected();
                if metadata.catch_up().await.is_ok() {
                    trace::count("reads", 1);
                    self.reference.lock().check_read(metadata, &expected, "a read");
                }
            }
        }
        self.reference.lock().end(metadata);
    }

    /// Any refusal besides those that are `allowed` shows a command that was lost or applied twice.
    async fn propose(
        &self,
        metadata: &Metadata,
        command: impl Into<Command>,
        allowed: &[Refusal],
    ) -> Outcome {
        let answer = metadata.propose(command).await;
        tracing::debug!(?answer, "a proposal has ended");
        match answer {
            Ok(reply) => {
                trace::event("writes", node_id(metadata.broker_id()));
                self.reference.lock().note_write(metadata);
                Outcome::Applied(reply)
            }
            // The repeat of an applied command gets this too, if the shard has moved in between.
            Err(ProposeError::Refused(Refusal::NotCoordinator)) if !allowed.is_empty() => {
                Outcome::Unknown
            }
            Err(ProposeError::NoSpace) => Outcome::Refused,
            Err(ProposeError::Refused(refusal)) if allowed.contains(&refusal) => Outcome::Refused,
            Err(ProposeError::TimedOut | ProposeError::Stopped) => Outcome::Unknown,
            Err(error) => {
                fail(format_args!("a proposal of node {}: {error:?}", metadata.broker_id()));
                Outcome::Unknown
            }
        }
    }

    async fn allocate_id(&self, metadata: &Metadata) {
        let (broker_id, incarnation) = (metadata.broker_id(), metadata.incarnation());
        let highest = self.reference.lock().begin_allocation();
        let command = AllocateProducerIds { broker_id, incarnation, count: 1 };
        if let Outcome::Applied(reply) = self.propose(metadata, command, &[]).await {
            let Reply::ProducerIds { first, .. } = reply else { panic!("{reply:?}") };
            self.reference.lock().end_allocation(first, highest);
        }
    }

    /// Commits for a group that this broker coordinates by its own image, which may be outdated.
    async fn commit(&self, metadata: &Metadata) {
        let topology = metadata.topology();
        if topology.topic(&OFFSETS_TOPIC).is_none() {
            self.propose(metadata, self.topic(OFFSETS_TOPIC), &[Refusal::TopicExists]).await;
            return;
        }
        let is_own = |group: &usize| {
            topology.coordinator(GROUPS[*group]).1.broker_id == metadata.broker_id()
        };
        let own: Vec<usize> = (0..GROUPS.len()).filter(is_own).collect();
        if own.is_empty() {
            return;
        }
        let group = pick(&own);
        let (shard, owner) = topology.coordinator(GROUPS[group]);
        let offset = self.reference.lock().begin_commit();
        let partitions = vec![OffsetCommit { offset, ..OffsetCommit::default() }];
        let command = CommitOffsets {
            shard,
            shard_epoch: owner.epoch,
            group_id: GROUPS[group].into(),
            topics: vec![OffsetCommitTopic { topic_id: OFFSETS_TOPIC, partitions }],
            ..CommitOffsets::default()
        };
        let outcome = self.propose(metadata, command, &[Refusal::NotCoordinator]).await;
        self.reference.lock().end_commit(metadata, group, offset, &outcome);
    }

    fn topic(&self, topic_id: Uuid) -> CreateTopic {
        let value = "x".repeat(if one_in(10) { random::range(0..20_000) } else { 10 });
        CreateTopic {
            name: format!("t{:x}", u128::from_be_bytes(topic_id.0)).into(),
            topic_id,
            partitions: vec![PartitionAssignment { replicas: vec![self.replica] }],
            configs: vec![ConfigValue { name: "note".into(), value: value.into() }],
            ..CreateTopic::default()
        }
    }
}
