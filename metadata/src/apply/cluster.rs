//! Commands about the cluster as a whole.

use strandline_protocol::codec::Uuid;

use super::Image;
use super::limits::LIMITS;
use crate::level;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{AllocateProducerIds, InitCluster, MigrateLevel, SetFeature, SetLevel};

impl Image {
    pub(super) fn init_cluster(&mut self, command: &InitCluster) -> Outcome {
        if self.topology.cluster_id != Uuid::ZERO {
            // A repeat, or a second node that made up an id while the first one's was on its way.
            let same = self.topology.cluster_id == command.cluster_id;
            return if same { Ok(Reply::Done) } else { Err(Refusal::InconsistentClusterId) };
        }
        if command.cluster_id == Uuid::ZERO || command.level < level::MIN {
            return Err(Refusal::Malformed);
        }
        self.topology.cluster_id = command.cluster_id;
        self.topology.level = command.level;
        if command.level >= level::INITIAL_LEVEL {
            self.topology.set_initial_level(command.level);
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    pub(super) fn set_level(&mut self, command: &SetLevel) -> Outcome {
        let brokers = self.topology.brokers.values();
        let supported = brokers.map(|broker| broker.levels.1).min().unwrap_or(0);
        if command.level < self.topology.level || command.level > supported {
            return Err(Refusal::InvalidUpdateVersion);
        }
        self.raise_level(command.level);
        Ok(Reply::Done)
    }

    /// No broker runs at the former level, so the registrations are all of stopped processes.
    pub(crate) fn migrate_level(&mut self, command: &MigrateLevel) -> Outcome {
        if command.level < command.below {
            return Err(Refusal::InvalidUpdateVersion);
        }
        if (level::MIN..command.below).contains(&self.topology.level) {
            self.raise_level(command.level);
        }
        Ok(Reply::Done)
    }

    fn raise_level(&mut self, level: i32) {
        if level >= level::STORED_LEVEL {
            self.topology.hold_stored_level();
        }
        self.topology.level = level;
        self.topology_changed = true;
    }

    pub(super) fn set_feature(&mut self, command: SetFeature) -> Outcome {
        if command.level < 0 || command.name.is_empty() {
            return Err(Refusal::InvalidUpdateVersion);
        }
        // Level 0 is Kafka's way to say that a feature is off.
        if command.level == 0 {
            self.topology.features.remove(&command.name);
        } else {
            self.topology.features.insert(command.name, command.level);
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// I10: the counter only grows, so no producer id is handed out twice.
    pub(super) fn allocate_producer_ids(&mut self, command: &AllocateProducerIds) -> Outcome {
        if !(1..=LIMITS.producer_ids).contains(&command.count) {
            return Err(Refusal::Malformed);
        }
        self.leave_kafkas_producer_ids();
        let first = self.next_producer_id;
        let next = first.checked_add(i64::from(command.count)).ok_or(Refusal::Malformed)?;
        self.next_producer_id = next;
        Ok(Reply::ProducerIds { first, count: command.count })
    }

    /// Moves the counter to a range of its own, once. A producer that comes from another cluster
    /// keeps its id, and its records would be dropped as duplicates if a producer here had the same.
    pub(super) fn leave_kafkas_producer_ids(&mut self) {
        let lowest = level::lowest_producer_id(self.topology.level);
        if self.next_producer_id < lowest {
            // Every broker must choose the same start, and other clusters another one, even if they
            // were given the same cluster id. The upper half of the range is left for growth.
            let id = self.topology.cluster_id.0.into_iter();
            let mixed = id.chain(self.timestamp.to_be_bytes()).fold(0_u64, |mixed, byte| {
                (mixed.rotate_left(5) ^ u64::from(byte)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
            });
            self.next_producer_id = lowest + (mixed >> 11).cast_signed();
        }
    }
}
