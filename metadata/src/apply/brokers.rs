//! Registration, fencing and removal of brokers.

use std::sync::Arc;

use strandline_protocol::codec::{StrBytes, Uuid};

use super::replicas::change_and_settle;
use super::{Image, invariants};
use crate::controller;
use crate::image::{
    BrokerRegistration, Brokers, Listener, PartitionRegistration, Progress, RetiredBroker, Topology,
};
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{
    BrokerListener, FenceBroker, NoteProgress, RegisterBroker, RemoveBroker, SetSlowBroker,
};
use crate::{NO_BROKER, SlowBroker, level};

impl Image {
    /// Registers an incarnation. In the same entry every partition and coordinator shard that the
    /// former one held gets a new epoch, also when this is the only broker (I2, I10). A broker that
    /// may have lost records leaves the in-sync replicas (I9).
    pub(super) fn register_broker(&mut self, index: u64, command: RegisterBroker) -> Outcome {
        if command.broker_id < 0 || command.incarnation == Uuid::ZERO {
            return Err(Refusal::Malformed);
        }
        let registered = self.topology.brokers.get(&command.broker_id).cloned();
        let current = registered.as_ref().map_or(Uuid::ZERO, |broker| broker.incarnation);
        let repeated = current == command.incarnation;
        if !repeated && current != command.former_incarnation {
            return Err(Refusal::StaleIncarnation);
        }
        let levels = (command.level_min, command.level_max);
        if !(levels.0..=levels.1).contains(&self.topology.level) {
            return Err(Refusal::InvalidUpdateVersion);
        }
        let slot = self.admitted_slot(&command)?;
        let progress = registered.as_ref().and_then(|broker| broker.progress);
        // Level 2 does not know how far a broker has come.
        let has_progress = level::allows(self.topology.level, level::BROKER_PROGRESS);
        let is_older = !repeated
            && progress.is_some_and(|known| {
                !command.continues || command.journal_sequence < known.journal_sequence
            });
        let listeners = command.listeners.into_iter().map(listener).collect::<Option<_>>();
        let registration = BrokerRegistration {
            broker_id: command.broker_id,
            incarnation: command.incarnation,
            broker_epoch: match &registered {
                Some(broker) if repeated => broker.broker_epoch,
                _ => index,
            },
            rack: command.rack,
            slot,
            listeners: listeners.ok_or(Refusal::Malformed)?,
            levels,
            is_fenced: false,
            journal_id: command.journal_id,
            data_directory: command.data_directory,
            progress: match progress {
                progress if repeated || !has_progress => progress,
                progress => Some(Progress {
                    journal_sequence: command.journal_sequence,
                    ..progress.unwrap_or_default()
                }),
            },
        };
        let broker_id = command.broker_id;
        self.topology.brokers.insert(broker_id, Arc::new(registration));
        self.topology_changed = true;
        let was_fenced = registered.as_ref().is_some_and(|broker| broker.is_fenced);
        if repeated && !was_fenced {
            return Ok(Reply::Done);
        }
        if !repeated {
            self.proposers.retire_broker(broker_id);
        }
        let is_replaced = registered.is_some_and(|it| is_other(it.journal_id, command.journal_id));
        let can_recover = self.topology.supports_recovery() && self.topology.brokers.len() > 1;
        let slow = self.topology.slow_broker();
        self.change_partitions(broker_id, |brokers, partition, unclean| {
            if is_replaced || is_older {
                controller::lose_records(partition, broker_id, can_recover);
            } else if command.journal_damaged {
                controller::suspect_records(brokers, partition, broker_id);
            }
            // No process appends under an epoch that was granted to another.
            let leads = partition.leader == broker_id && !repeated;
            if leads || !controller::has_leader(brokers, partition) {
                controller::elect_fast(brokers, partition, unclean, slow);
            }
        });
        self.assign_shards((!repeated).then_some(broker_id));
        Ok(if is_older { Reply::OlderData } else { Reply::Done })
    }

    /// The slot that a broker gets, if it may register.
    fn admitted_slot(&self, command: &RegisterBroker) -> Result<Option<StrBytes>, Refusal> {
        let topology = &self.topology;
        if topology.retired(command.broker_id).is_some() {
            return Err(Refusal::BrokerRetired);
        }
        if command.slot.is_empty() || !level::allows(topology.level, level::SLOTS) {
            return Ok(None);
        }
        match topology.slot_holder(command.broker_id, &command.slot) {
            Some(_) => Err(Refusal::SlotInUse),
            None => Ok(Some(command.slot.clone())),
        }
    }

    /// Remembers how far the data of brokers have come, so that an older copy is recognised.
    pub(super) fn note_progress(&mut self, command: &NoteProgress) -> Outcome {
        for noted in &command.brokers {
            let broker = self.topology.brokers.get_mut(&noted.broker_id);
            let Some(broker) = broker.filter(|broker| broker.incarnation == noted.incarnation)
            else {
                continue;
            };
            let known = broker.progress.unwrap_or_default();
            let index = u64::try_from(noted.metadata_index).unwrap_or(0);
            Arc::make_mut(broker).progress = Some(Progress {
                journal_sequence: known.journal_sequence.max(noted.journal_sequence),
                metadata_index: known.metadata_index.max(index),
            });
            self.progress_changed = true;
        }
        Ok(Reply::Done)
    }

    pub(crate) fn set_slow_broker(&mut self, command: &SetSlowBroker) -> Outcome {
        let (former, slow) = (self.topology.slow_broker(), SlowBroker::of(command));
        if former.map_or(NO_BROKER, |it| it.id) != command.former_id {
            return Err(Refusal::OperationConflict);
        }
        if slow.is_some_and(|it| !self.topology.brokers.contains_key(&it.id)) {
            return Err(Refusal::UnknownBroker);
        }
        self.topology.set_slow_broker(slow);
        self.topology_changed = true;
        if command.broker_id != command.former_id {
            self.relieve_slow_broker();
        }
        Ok(Reply::Done)
    }

    /// Follows a change of the broker that is set aside. It keeps what no other in-sync replica can lead.
    pub(super) fn relieve_slow_broker(&mut self) {
        if let Some(slow) = self.topology.slow_broker() {
            self.change_partitions(slow.id, |brokers, partition, _| {
                let can_lead =
                    |id: &i32| *id != slow.id && brokers.get(id).is_some_and(|it| !it.is_fenced);
                if partition.leader == slow.id && partition.isr.iter().any(can_lead) {
                    controller::elect_fast(brokers, partition, false, Some(slow));
                }
            });
        }
        self.assign_shards(None);
    }

    /// Takes every leadership and coordinator shard from a broker that does not answer.
    pub(super) fn fence_broker(&mut self, command: &FenceBroker) -> Outcome {
        let broker_id = command.broker_id;
        let broker = self.topology.brokers.get_mut(&broker_id).ok_or(Refusal::UnknownBroker)?;
        if broker.incarnation != command.incarnation {
            return Err(Refusal::StaleIncarnation);
        }
        if broker.is_fenced {
            return Ok(Reply::Done);
        }
        Arc::make_mut(broker).is_fenced = true;
        self.topology_changed = true;
        let slow = self.topology.slow_broker();
        self.change_partitions(broker_id, |brokers, partition, unclean| {
            controller::leave_isr(partition, broker_id);
            if partition.leader == broker_id {
                controller::elect_fast(brokers, partition, unclean, slow);
            }
        });
        self.assign_shards(None);
        Ok(Reply::Done)
    }

    /// Forgets a fenced broker. Partitions keep its replicas until they get others, as in Kafka. One that nobody else
    /// is in sync with needs the broker, which may come back with the records.
    pub(super) fn remove_broker(&mut self, command: &RemoveBroker) -> Outcome {
        let broker = self.topology.brokers.get(&command.broker_id).ok_or(Refusal::UnknownBroker)?;
        let can_move = level::allows(self.topology.level, level::REASSIGNMENT);
        let needed = |partition: &PartitionRegistration| {
            let needed = if can_move { &partition.isr } else { &partition.replicas };
            needed.contains(&command.broker_id) || partition.last_known.contains(&command.broker_id)
        };
        let is_needed = self.topology.topics().any(|topic| topic.partitions.iter().any(needed));
        let is_due = !command.is_automatic
            || controller::next_replacement(&self.topology) == Some(command.broker_id);
        if !broker.is_fenced || is_needed || !is_due {
            return Err(Refusal::BrokerInUse);
        }
        if let Some(slot) = broker.slot.clone() {
            let id = command.broker_id;
            let was_drained = self.topology.is_draining(id)
                && !self.topology.partitions().any(|(_, it)| it.replicas.contains(&id));
            self.topology.retire(id, RetiredBroker { slot: &slot, was_drained });
        }
        if self.topology.partitions().any(|(_, it)| it.eligible.contains(&command.broker_id)) {
            self.change_partitions(command.broker_id, |_, partition, _| {
                controller::disqualify(partition, command.broker_id);
            });
        }
        self.topology.brokers.remove(&command.broker_id);
        self.proposers.retire_broker(command.broker_id);
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// Calls `change` for all partitions that `broker_id` is to hold, with whether it may elect any
    /// live replica.
    fn change_partitions(
        &mut self,
        broker_id: i32,
        change: impl Fn(&Brokers, &mut PartitionRegistration, bool),
    ) {
        let holds = |partition: &PartitionRegistration| partition.replicas.contains(&broker_id);
        let concerned: Vec<Uuid> = self
            .topology
            .topics()
            .filter(|topic| topic.partitions.iter().any(holds))
            .map(|topic| topic.id)
            .collect();
        let may_remove_copies = !self.topology.leader_ends_reassignment();
        let elects_any = !self.topology.supports_recovery();
        let Topology { brokers, topics, .. } = &mut self.topology;
        for topic_id in concerned {
            let Some(topic) = topics.get_mut(&topic_id) else {
                continue;
            };
            let unclean = elects_any && topic.allows_unclean_election();
            let topic = Arc::make_mut(topic);
            for partition in topic.partitions.iter_mut().filter(|partition| holds(partition)) {
                change_and_settle(brokers, partition, may_remove_copies, |partition| {
                    change(brokers, partition, unclean);
                });
            }
        }
    }

    /// Gives coordinator shards to live brokers, evenly; those of `restarted` get a new epoch in any
    /// case.
    pub(super) fn assign_shards(&mut self, restarted: Option<i32>) {
        let before = self.topology.shards;
        self.topology.shards = controller::assign_shards(&self.topology, restarted);
        for (number, (old, new)) in before.iter().zip(&self.topology.shards).enumerate() {
            invariants::check_shard_change(&self.topology.brokers, *old, *new);
            if old != new {
                self.proposers.retire_shard(i32::try_from(number).expect("64 shards"));
            }
        }
    }
}

/// Whether a broker comes with another journal than it had, if that is known.
fn is_other(known: Uuid, journal_id: Uuid) -> bool {
    known != Uuid::ZERO && known != journal_id
}

pub(crate) fn listener(listener: BrokerListener) -> Option<Listener> {
    let port = u16::try_from(listener.port).ok()?;
    let security_protocol = listener.security_protocol;
    Some(Listener { name: listener.name, host: listener.host, port, security_protocol })
}
