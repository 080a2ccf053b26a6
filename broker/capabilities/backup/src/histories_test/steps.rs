//! What clients, coordinators and elections do to the broker.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use strandline_log::{AppendOrigin, TransactionEnd};
use strandline_metadata::records::{
    AddToTransaction, CompleteTransaction, ConfigChange, EndTransaction, FenceBroker,
    InitTransactionalId, SetConfigs, SetLogStart, TransactionRecord, TransactionTopic,
};
use strandline_metadata::{Command, TransactionState, coordinator_shard, resource_type};
use strandline_protocol::TopicPartition;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatchBuilder, RecordHeaderRef};
use tokio::time::sleep;

use super::broker::{Broker, new_journal};
use super::reference::Record;
use super::world::{INCARNATION, PURGED, TOPICS, World, tp, trace};
use crate::{PartitionRecovery, RecoveryOptions};

/// The transactional ids. The first gets a new epoch with each transaction (KIP-890).
pub(super) const PRODUCERS: [&str; 2] = ["new", "old"];

const KEYS: u8 = 4;

/// Attempts of a recovery, each of which the store may fail.
const RECOVERY_ATTEMPTS: usize = 200;

/// The marker of a decided transaction.
pub(super) fn decision(record: &TransactionRecord) -> TransactionEnd {
    TransactionEnd {
        producer_id: record.producer_id,
        producer_epoch: record.producer_epoch,
        committed: record.current_state() == TransactionState::PrepareCommit,
        coordinator_epoch: 0,
        decision_index: Some(record.decision_index),
    }
}

/// Whether an ongoing or decided transaction needs a marker in a partition.
pub(super) fn includes(record: &TransactionRecord, tp: TopicPartition) -> bool {
    record.topics.iter().any(|topic| topic.topic_id == tp.topic_id)
}

impl World {
    pub(super) async fn step(&mut self) -> Result<(), String> {
        let topic = *TOPICS.choose(&mut self.random).unwrap();
        let id = *PRODUCERS.choose(&mut self.random).unwrap();
        let transaction = self.random.random_bool(self.site.conditions.transactional).then_some(id);
        let commits = self.random.random_bool(0.7);
        let log_start = self.site.log_start(PURGED);
        self.site.reach("retention", log_start > self.deleted_below);
        match self.random.random_range(0..200) {
            0..96 => self.produce(topic, transaction).await,
            96..126 => self.decide(id, commits).await,
            126..133 => self.write_markers().await,
            133..136 => {
                self.decide(id, commits).await;
                self.mark(id);
                self.purge().await;
            }
            136..166 => self.seal(topic),
            166..180 => {
                let end = self.broker.partition(PURGED).high_watermark();
                let offset = end - self.random.random_range(0..6);
                self.delete_records(offset.max(log_start)).await;
            }
            180..183 => self.elect().await,
            183..185 => self.restart().await,
            185 => self.lose_disk().await?,
            186..188 => self.check_every_point().await?,
            _ => self.check_newest().await?,
        }
        Ok(())
    }

    /// Returns the index of the entry.
    async fn propose(&self, command: impl Into<Command>) -> u64 {
        let command = command.into();
        let index = self.site.metadata.applied_index() + 1;
        trace(&self.site.clock, format_args!("entry {index}: {command:?}"));
        self.site.metadata.propose(command).await.unwrap();
        index
    }

    fn transaction(&self, id: &str) -> Arc<TransactionRecord> {
        self.site.metadata.tables().transaction(id).unwrap()
    }

    fn shard_epoch(&self, id: &str) -> i32 {
        self.site.metadata.topology().shards[usize::try_from(coordinator_shard(id)).unwrap()].epoch
    }

    pub(super) async fn init_producers(&self) {
        for id in PRODUCERS {
            let init = InitTransactionalId {
                shard: coordinator_shard(id),
                shard_epoch: self.shard_epoch(id),
                transactional_id: id.into(),
                ..InitTransactionalId::default()
            };
            self.propose(init).await;
        }
    }

    /// Adds a topic to the transaction of a producer, which may begin with that.
    async fn join(&mut self, topic: usize, id: &str) -> Arc<TransactionRecord> {
        if self.transaction(id).current_state().is_prepared() {
            self.write_markers().await;
        }
        let record = self.transaction(id);
        let add = AddToTransaction {
            transactional_id: id.into(),
            producer_id: record.producer_id,
            producer_epoch: record.producer_epoch,
            topics: vec![TransactionTopic { topic_id: tp(topic).topic_id, partitions: vec![0] }],
            ..AddToTransaction::default()
        };
        self.propose(add).await;
        record
    }

    pub(super) async fn produce(&mut self, topic: usize, transaction: Option<&str>) {
        let partition = self.broker.partition(topic);
        let log = partition.log();
        let mut builder = RecordBatchBuilder::new(Codec::None);
        let mut origin = AppendOrigin::Client;
        let mut producer = None;
        if let Some(id) = transaction {
            let TransactionRecord { producer_id, producer_epoch, .. } = *self.join(topic, id).await;
            let mut known = log.producers().into_iter();
            let known =
                known.find(|it| it.producer_id == producer_id && it.epoch == producer_epoch);
            let sequence = known.map_or(0, |state| state.last_sequence() + 1);
            builder = builder.producer(producer_id, producer_epoch, sequence).transactional();
            origin = AppendOrigin::Transaction { index: i64::MAX, begins_at_zero: false };
            producer = Some(producer_id);
        }
        let base_offset = log.log_end_offset();
        // A header makes every second batch shrink.
        let is_packed = base_offset % 2 == 1;
        let headers: &[RecordHeaderRef<'_>] = if is_packed { &[(&[b'h'; 200], None)] } else { &[] };
        let offsets = base_offset..base_offset + self.random.random_range(1..=3);
        trace(
            &self.site.clock,
            format_args!("{transaction:?} writes {offsets:?} of topic {topic}"),
        );
        for offset in offsets {
            let record = Record {
                offset,
                key: self.random.random_range(0..KEYS),
                value: self.random.random(),
            };
            let now = self.site.clock.unix_millis();
            builder
                .append(now, Some(&[record.key]), Some(&record.value.to_be_bytes()), headers)
                .unwrap();
            self.reference.append(topic, record, self.site.metadata.applied_index(), producer);
        }
        let batch = builder.build().unwrap();
        let batch = if is_packed { partition.packer.pack(&batch).unwrap() } else { batch };
        log.append(batch, partition.leader_epoch().unwrap(), origin, None).unwrap();
        self.commit(topic);
    }

    /// Returns when all records of a topic are acknowledged.
    fn commit(&self, topic: usize) {
        let partition = self.broker.partition(topic);
        partition.log().flush().unwrap();
        // Another thread may have written them, and moves the high watermark afterwards.
        while partition.high_watermark() < partition.log().log_end_offset() {
            std::thread::yield_now();
        }
    }

    /// Decides the transaction of a producer, if it has one. Its markers follow in a later step.
    pub(super) async fn decide(&mut self, id: &str, committed: bool) {
        self.write_markers().await;
        let record = self.transaction(id);
        if record.current_state() != TransactionState::Ongoing {
            return;
        }
        let end = EndTransaction {
            shard: coordinator_shard(id),
            shard_epoch: self.shard_epoch(id),
            transactional_id: id.into(),
            producer_id: record.producer_id,
            producer_epoch: record.producer_epoch,
            committed,
            epoch_change: match id == PRODUCERS[0] {
                true => EndTransaction::NEXT_EPOCH,
                false => EndTransaction::KEEPS_EPOCH,
            },
        };
        let index = self.propose(end).await;
        self.reference.decide(record.producer_id, committed, index);
    }

    /// Writes the markers of a decided transaction and returns it, without completing it.
    pub(super) fn mark(&mut self, id: &str) -> Option<Arc<TransactionRecord>> {
        let record = Some(self.transaction(id)).filter(|it| it.current_state().is_prepared())?;
        for topic in TOPICS.into_iter().filter(|it| includes(&record, tp(*it))) {
            let partition = self.broker.partition(topic);
            let epoch = partition.leader_epoch().unwrap();
            let offset =
                partition.log().end_transaction(&decision(&record), epoch).unwrap().base_offset;
            trace(&self.site.clock, format_args!("{id} ends at {offset} of topic {topic}"));
            self.reference.mark(topic, record.decision_index.cast_unsigned(), offset);
            self.commit(topic);
        }
        Some(record)
    }

    pub(super) async fn write_markers(&mut self) {
        for id in PRODUCERS {
            let Some(record) = self.mark(id) else { continue };
            let complete = CompleteTransaction {
                shard: coordinator_shard(id),
                shard_epoch: self.shard_epoch(id),
                transactional_id: id.into(),
                decision_index: record.decision_index,
            };
            self.propose(complete).await;
        }
    }

    pub(super) fn seal(&self, topic: usize) {
        self.broker.partition(topic).log().roll();
        self.broker.partitions.tier_waker().wake(tp(topic));
    }

    pub(super) async fn purge(&mut self) {
        self.delete_records(self.broker.partition(PURGED).high_watermark()).await;
    }

    pub(super) async fn delete_records(&mut self, log_start_offset: i64) {
        let partition = self.broker.partition(PURGED);
        let delete = SetLogStart {
            topic_id: tp(PURGED).topic_id,
            partition: 0,
            leader_epoch: partition.leader_epoch().unwrap(),
            log_start_offset,
            is_requested: true,
        };
        let index = self.propose(delete).await;
        partition.log().set_log_start_offset(log_start_offset, index).unwrap();
        self.deleted_below = log_start_offset;
    }

    /// The partitions have no leader for a while, and then get new epochs. Running jobs continue.
    async fn elect(&mut self) {
        self.propose(FenceBroker { broker_id: 1, incarnation: INCARNATION, lost: Vec::new() })
            .await;
        sleep(Duration::from_millis(self.random.random_range(1..3_000))).await;
        self.site.register().await;
        self.broker.host.roles_applied().await;
    }

    /// A leader takes over that has all records, and knows nothing of the uploads so far.
    async fn restart(&mut self) {
        self.broker.crash().await;
        self.propose(FenceBroker { broker_id: 1, incarnation: INCARNATION, lost: Vec::new() })
            .await;
        self.site.register().await;
        self.broker = Broker::start(&self.site, Arc::clone(&self.broker.journal)).await;
    }

    /// An unclean election of a replica that has only what it finds in the store.
    pub(super) async fn lose_disk(&mut self) -> Result<(), String> {
        for id in PRODUCERS {
            self.decide(id, true).await;
        }
        self.write_markers().await;
        let stored = TOPICS.map(|topic| self.broker.stored_end(topic));
        let written = TOPICS.map(|topic| self.broker.partition(topic).high_watermark());
        let epochs = TOPICS.map(|topic| self.broker.partition(topic).leader_epoch().unwrap());
        self.broker.crash().await;
        // Otherwise retention might delete the batches that show how far the recovery got.
        self.set_retention(-1).await;
        self.former.push((self.site.metadata.applied_index(), self.reference.clone()));
        self.propose(FenceBroker { broker_id: 2, incarnation: INCARNATION, lost: vec![2] }).await;
        self.broker = Broker::start(&self.site, new_journal(&self.site.clock)).await;
        let starts = TOPICS.map(|topic| self.site.log_start(topic));
        let kept = self.recover(epochs).await?;
        for topic in TOPICS {
            trace(
                &self.site.clock,
                format_args!("topic {topic} is recovered up to {}", kept[topic]),
            );
            if kept[topic] < stored[topic]
                || self.broker.partition(topic).log().log_start_offset() < starts[topic]
            {
                return Err(format!("{starts:?} to {stored:?} was stored, and {kept:?} recovered"));
            }
            self.site.reach("records lost in an election", kept[topic] < written[topic]);
            self.reference.truncate(topic, kept[topic]);
        }
        self.set_retention(self.site.conditions.retention_ms).await;
        self.init_producers().await;
        Ok(())
    }

    async fn set_retention(&self, ms: i64) {
        let change =
            ConfigChange { name: "retention.ms".into(), value: Some(ms.to_string().into()) };
        let set = SetConfigs {
            resource_type: resource_type::TOPIC,
            resource_name: "delete".into(),
            changes: vec![change],
            ..SetConfigs::default()
        };
        self.propose(set).await;
    }

    /// Returns where the batches of the former leaders, who had `epochs`, end.
    async fn recover(&self, epochs: [i32; TOPICS.len()]) -> Result<[i64; TOPICS.len()], String> {
        let recovery = Arc::new(PartitionRecovery::new(RecoveryOptions {
            metadata: self.site.metadata.clone(),
            partitions: Arc::clone(&self.broker.partitions),
            journal: Arc::clone(&self.broker.journal),
            tier: Some(Arc::clone(&self.broker.tier)),
            store: Some(Arc::clone(&self.broker.points.service)),
            link: None,
            clock: Arc::clone(&self.site.clock),
        }));
        let mut outcomes = Vec::new();
        for _ in 0..RECOVERY_ATTEMPTS {
            outcomes = recovery.recover(&TOPICS.map(tp)).await;
            trace(&self.site.clock, format_args!("{outcomes:?}"));
            sleep(Duration::from_secs(1)).await;
            if TOPICS.iter().all(|topic| self.broker.partition(*topic).leader_epoch().is_some()) {
                return Ok(TOPICS.map(|topic| {
                    let log = Arc::clone(self.broker.partition(topic).log());
                    let later = log.leader_epochs().into_iter().find(|it| it.0 > epochs[topic]);
                    later.map_or_else(|| log.log_end_offset(), |(_, start)| start)
                }));
            }
        }
        Err(format!("no leader is elected: {outcomes:?}"))
    }
}
