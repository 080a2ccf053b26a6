//! What the metadata should be: brokers and topics.

use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::codec::{StrBytes, Uuid};

use super::ops::{NAMES, Op};
use crate::command::{Command, ProposerId};
use crate::image::{ShardOwner, Topology};
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::*;

/// A command, its proposer, and the expected outcome if its number is the expected one.
pub(super) type Proposed = (ProposerId, Command, Outcome);

/// The manifest of a partition.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ModelTier {
    pub(super) version: i64,
    pub(super) end: i64,
    pub(super) log_start: i64,
    /// Ranges, folded ones first.
    pub(super) ranges: Vec<(i64, i64)>,
    pub(super) folded: usize,
    /// The version since which the topic leaves the tier.
    pub(super) leaving: i64,
}

/// What the metadata should be.
#[derive(Debug, Default)]
pub(super) struct Model {
    pub(super) incarnations: BTreeMap<i32, u64>,
    pub(super) starts: u64,
    pub(super) fenced: BTreeSet<i32>,
    /// Owner and epoch, as the controller assigns them.
    pub(super) shards: BTreeMap<i32, (i32, i32)>,
    /// Name; the only replica and the epoch of each partition.
    pub(super) topics: BTreeMap<u8, (usize, Vec<(i32, i32)>)>,
    pub(super) offsets: BTreeMap<(usize, u8, i32), i64>,
    /// Groups that committed an offset, which may be gone again.
    pub(super) committed: BTreeSet<usize>,
    /// Generation and members.
    pub(super) groups: BTreeMap<usize, (i32, u8)>,
    pub(super) next_pid: i64,
    pub(super) tiers: BTreeMap<(u8, i32), ModelTier>,
    /// All outcomes of the numberings that are alive.
    pub(super) numbers: BTreeMap<ProposerId, Vec<Outcome>>,
    pub(super) history: Vec<(ProposerId, i64, Command)>,
}

pub(super) fn uuid(kind: u8, number: u64) -> Uuid {
    let mut bytes = [kind; 16];
    bytes[8..].copy_from_slice(&number.to_be_bytes());
    Uuid(bytes)
}

pub(super) fn topic_uuid(topic: u8) -> Uuid {
    uuid(2, topic.into())
}

pub(super) fn member(number: u8) -> StrBytes {
    format!("m{number}").into()
}

const UNNUMBERED: ProposerId = ProposerId::Unnumbered { incarnation: Uuid([3; 16]) };

fn assignments(broker: i32, count: usize) -> Vec<PartitionAssignment> {
    let replicas = vec![broker];
    vec![PartitionAssignment { replicas }; count]
}

impl Model {
    /// `None` for what is no command of its own.
    pub(super) fn propose(&mut self, op: &Op) -> Option<Proposed> {
        let broker = *self.incarnations.keys().next().unwrap_or(&1);
        let incarnation = self.incarnation(broker);
        let own = ProposerId::Broker { broker_id: broker, incarnation };
        let (command, outcome) = match *op {
            Op::Register { broker, stale } => return Some(self.register(broker, stale)),
            Op::Fence { broker, stale } => return Some(self.fence(broker, stale)),
            Op::Pids { broker, stale, count } => return Some(self.pids(broker, stale, count)),
            Op::Create { topic, name, partitions } => self.create(topic, name, partitions, broker),
            Op::Delete { topic } => self.delete(topic),
            Op::Grow { topic, wrong_by, add } => self.grow(topic, wrong_by, add, broker),
            Op::Commit { .. } | Op::Put { .. } | Op::DeleteGroup { .. } => {
                return Some(self.of_group(op));
            }
            Op::LogStart { topic, partition, behind, offset } => {
                self.log_start(topic, partition, behind, offset)
            }
            Op::Tier { .. } => self.tier(op)?,
            Op::Fold { topic, partition, count } => self.fold(topic, partition, count)?,
            Op::Leave { topic, partition, leaving, log_start_offset } => {
                self.leave((topic, partition), leaving, log_start_offset)
            }
            Op::Repeat { .. } | Op::Skip { .. } => return None,
        };
        Some((own, command, outcome))
    }

    pub(super) fn incarnation(&self, broker: i32) -> Uuid {
        let start = self.incarnations.get(&broker);
        start.map_or(Uuid::ZERO, |start| uuid(1, *start))
    }

    pub(super) fn is_current(&self, proposer: ProposerId) -> bool {
        match proposer {
            ProposerId::Unnumbered { .. } => true,
            ProposerId::Broker { broker_id, incarnation } => {
                incarnation != Uuid::ZERO && self.incarnation(broker_id) == incarnation
            }
            ProposerId::Shard { shard, epoch } => {
                let owner = self.shards.get(&shard);
                owner.is_some_and(|(broker, now)| *now == epoch && *broker >= 0)
            }
        }
    }

    fn register(&mut self, broker: i32, stale: bool) -> Proposed {
        let former = if stale { uuid(9, 9) } else { self.incarnation(broker) };
        self.starts += 1;
        let command = RegisterBroker {
            broker_id: broker,
            incarnation: uuid(1, self.starts),
            former_incarnation: former,
            level_min: 0,
            level_max: 1,
            continues: true,
            ..RegisterBroker::default()
        };
        if stale {
            let refused = Err(Refusal::StaleIncarnation);
            return (UNNUMBERED, command.into(), refused);
        }
        self.incarnations.insert(broker, self.starts);
        self.fenced.remove(&broker);
        self.raise_epochs(broker);
        self.assign_shards(Some(broker));
        (UNNUMBERED, command.into(), Ok(Reply::Done))
    }

    fn fence(&mut self, broker: i32, stale: bool) -> Proposed {
        let incarnation = if stale { uuid(9, 9) } else { self.incarnation(broker) };
        let command = FenceBroker { broker_id: broker, incarnation, lost: Vec::new() }.into();
        if !self.incarnations.contains_key(&broker) {
            return (UNNUMBERED, command, Err(Refusal::UnknownBroker));
        }
        if stale {
            return (UNNUMBERED, command, Err(Refusal::StaleIncarnation));
        }
        if self.fenced.insert(broker) {
            self.raise_epochs(broker);
            self.assign_shards(None);
        }
        (UNNUMBERED, command, Ok(Reply::Done))
    }

    fn raise_epochs(&mut self, broker: i32) {
        for (replica, epoch) in self.topics.values_mut().flat_map(|(_, partitions)| partitions) {
            *epoch += i32::from(*replica == broker);
        }
    }

    /// The assignment has tests of its own; here it counts what follows from it.
    fn assign_shards(&mut self, restarted: Option<i32>) {
        let mut topology = Topology::default();
        for (shard, (broker_id, epoch)) in &self.shards {
            let owner = ShardOwner { broker_id: *broker_id, epoch: *epoch };
            topology.shards[*shard as usize] = owner;
        }
        for broker_id in self.incarnations.keys().filter(|id| !self.fenced.contains(id)) {
            let broker = crate::controller::broker(*broker_id);
            topology.brokers.insert(*broker_id, broker.into());
        }
        let shards = crate::controller::assign_shards(&topology, restarted);
        let shards = (0..).zip(shards.map(|owner| (owner.broker_id, owner.epoch)));
        self.shards = shards.collect();
        let alive = self.numbers.keys().copied();
        let alive: BTreeSet<_> = alive.filter(|id| self.is_current(*id)).collect();
        self.numbers.retain(|id, _| alive.contains(id));
    }

    fn pids(&mut self, broker: i32, stale: bool, count: i32) -> Proposed {
        let incarnation = if stale { uuid(9, 9) } else { self.incarnation(broker) };
        let proposer = ProposerId::Broker { broker_id: broker, incarnation };
        let command = AllocateProducerIds { broker_id: broker, incarnation, count };
        if count < 1 {
            return (proposer, command.into(), Err(Refusal::Malformed));
        }
        let first = self.next_pid;
        if self.is_current(proposer) {
            self.next_pid += i64::from(count);
        }
        (proposer, command.into(), Ok(Reply::ProducerIds { first, count }))
    }

    fn create(
        &mut self,
        topic: u8,
        name: usize,
        partitions: usize,
        broker: i32,
    ) -> (Command, Outcome) {
        let command = CreateTopic {
            name: NAMES[name].into(),
            topic_id: topic_uuid(topic),
            partitions: assignments(broker, partitions),
            ..CreateTopic::default()
        };
        let folded = |name: usize| NAMES[name].replace('.', "_");
        let mut others = self.topics.values().map(|(other, _)| *other);
        let collides = others.find(|other| folded(*other) == folded(name));
        let outcome = match collides {
            _ if self.topics.contains_key(&topic) => Err(Refusal::TopicExists),
            Some(other) if other == name => Err(Refusal::TopicExists),
            Some(_) => Err(Refusal::InvalidTopic),
            None if partitions == 0 => Err(Refusal::InvalidPartitions),
            None => Ok(Reply::Done),
        };
        if outcome.is_ok() {
            let all = vec![(broker, 0); partitions];
            self.topics.insert(topic, (name, all));
        }
        (command.into(), outcome)
    }

    fn delete(&mut self, topic: u8) -> (Command, Outcome) {
        let known = self.topics.remove(&topic);
        self.offsets.retain(|(_, of, _), _| *of != topic);
        self.tiers.retain(|(of, _), _| *of != topic);
        let outcome = known.map(|_| Reply::Done).ok_or(Refusal::UnknownTopic);
        (DeleteTopic { topic_id: topic_uuid(topic), is_forced: false }.into(), outcome)
    }

    fn grow(&mut self, topic: u8, wrong_by: i32, add: usize, broker: i32) -> (Command, Outcome) {
        let mut command = CreatePartitions {
            topic_id: topic_uuid(topic),
            current_total: wrong_by,
            partitions: assignments(broker, add),
        };
        let Some((_, partitions)) = self.topics.get_mut(&topic) else {
            return (command.into(), Err(Refusal::UnknownTopic));
        };
        command.current_total += partitions.len() as i32;
        if wrong_by != 0 || add == 0 {
            return (command.into(), Err(Refusal::InvalidPartitions));
        }
        partitions.extend(vec![(broker, 0); add]);
        (command.into(), Ok(Reply::Done))
    }
}
