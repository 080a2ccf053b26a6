//! Recovers partitions that no replica is known to have completely, and metadata that has lost entries.

use std::sync::Arc;

use strandline_protocol::codec::Uuid;

use super::{Image, LAST_EPOCH};
use crate::image::sharded::SHARDS;
use crate::image::{COORDINATOR_SHARDS, NO_BROKER, ShardOwner, TransactionState};
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{EndTransaction, RecoverPartition, TransactionRecord};
use crate::{controller, level};

/// Elections of one leader or coordinator that a lost majority may have held. Clients ignore a
/// leader whose epoch is below one that they have seen.
const LOST_ELECTIONS: i32 = 100;

/// Producer ids that a lost majority may have assigned. A new producer with one of them would have
/// its records dropped as duplicates.
const LOST_PRODUCER_IDS: i64 = 1 << 32;

impl Image {
    /// Each reservation ends the earlier ones, so only one replica writes batches in a reserved
    /// epoch (I2), and only the last one can take the leadership.
    pub(super) fn recover_partition(
        &mut self,
        broker_id: i32,
        command: &RecoverPartition,
    ) -> Outcome {
        let RecoverPartition { topic_id, partition: number, leader_epoch, reserved_epoch } =
            *command;
        let partition = self.topology.partition(&topic_id, number).ok_or(Refusal::UnknownTopic)?;
        if controller::has_leader(&self.topology.brokers, partition) {
            return Err(Refusal::ElectionNotNeeded);
        }
        if partition.leader_epoch != leader_epoch || (0..=leader_epoch).contains(&reserved_epoch) {
            return Err(Refusal::FencedLeaderEpoch);
        }
        if !partition.replicas.contains(&broker_id) || !self.topology.is_live(broker_id, None) {
            return Err(Refusal::IneligibleReplica);
        }
        self.change_partition(&topic_id, number, false, |brokers, partition| {
            if reserved_epoch < 0 {
                return controller::appoint_unclean(partition, &brokers[&broker_id]);
            }
            controller::appoint(partition, None);
            partition.leader_epoch = reserved_epoch;
        });
        Ok(Reply::Done)
    }

    /// Follows a forced recovery of the metadata group. The entries that went with the `lost` brokers
    /// may have changed any ISR, so every partition has to be recovered.
    pub(super) fn lose_majority(&mut self, index: u64, lost: &[i32]) -> Outcome {
        if !self.topology.supports_recovery() {
            return Err(Refusal::UnknownBroker);
        }
        for (_, broker) in self.topology.brokers.iter_mut().filter(|(id, _)| lost.contains(id)) {
            Arc::make_mut(broker).is_fenced = true;
        }
        let topics: Vec<Uuid> = self.topology.topics().map(|topic| topic.id).collect();
        let registered: Vec<i32> = self.topology.brokers.keys().copied().collect();
        for topic_id in topics {
            let topic = self.topology.topics.get_mut(&topic_id).expect("it was just listed");
            for partition in &mut Arc::make_mut(topic).partitions {
                let replicas = partition.replicas.iter().filter(|id| registered.contains(id));
                let (gone, left): (Vec<i32>, Vec<i32>) = replicas.partition(|id| lost.contains(id));
                // Without a survivor, the partition waits for the operator to replace its brokers.
                partition.last_known = if left.is_empty() { gone } else { left }.into();
                (partition.isr, partition.eligible) = Default::default();
                controller::appoint(partition, None);
                partition.leader_epoch += LOST_ELECTIONS;
            }
        }
        for owner in &mut self.topology.shards {
            *owner = ShardOwner { broker_id: NO_BROKER, epoch: owner.epoch + LOST_ELECTIONS };
        }
        self.assign_shards(None);
        self.next_producer_id += LOST_PRODUCER_IDS;
        if self.topology.level >= level::SKIPPED_SCHEMA_IDS {
            // Records may name schemas that only the lost members knew.
            let registries = self.tables.registries();
            for change in controller::skip_schema_ids(&registries, &registries, 1) {
                self.tables.change_registries(|registries| registries.change(&change));
            }
        }
        self.abort_transactions(index);
        self.retire_producers();
        self.topology.set_majority_lost_at(index);
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// Aborts ongoing transactions: records of these transactions may be lost, so that nobody may
    /// commit the rest.
    pub(crate) fn abort_transactions(&mut self, index: u64) {
        let ongoing =
            |record: &TransactionRecord| record.current_state() == TransactionState::Ongoing;
        let shards = 0..i32::try_from(COORDINATOR_SHARDS).unwrap_or(i32::MAX);
        let tables = self.tables.clone();
        let records = shards.flat_map(|shard| {
            let records = tables.transactions_of_shard(shard, ongoing);
            records.into_iter().map(move |record| (shard, record))
        });
        for (shard, record) in records {
            let abort = EndTransaction {
                shard,
                transactional_id: record.transactional_id.clone(),
                producer_id: record.producer_id,
                producer_epoch: record.producer_epoch,
                committed: false,
                epoch_change: EndTransaction::FENCES,
                ..EndTransaction::default()
            };
            // It is ongoing, so that nothing speaks against it.
            let _ = self.end_transaction(index, &abort);
        }
    }

    /// Gives every transactional id another producer: logs may have later epochs of the former ones.
    pub(crate) fn retire_producers(&mut self) {
        let next_producer_id = &mut self.next_producer_id;
        for shard in 0..SHARDS {
            self.tables.change(shard, |shard| {
                for record in shard.transactions.values_mut() {
                    let record = Arc::make_mut(record);
                    (record.previous_producer_id, record.previous_producer_epoch) = (-1, -1);
                    if record.has_ended() {
                        record.producer_epoch = LAST_EPOCH;
                    } else if record.next_producer_id < 0 {
                        record.next_producer_id = *next_producer_id;
                        *next_producer_id += 1;
                    }
                }
            });
        }
    }
}
