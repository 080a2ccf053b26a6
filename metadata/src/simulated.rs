//! The image and the clocks without a Raft group, for simulations: the same code decides.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::clock::Clock;
use strandline_protocol::codec::Uuid;

use crate::apply::Image;
use crate::command::batch::{self, NumberedCommand};
use crate::command::{Command, ProposerId};
use crate::controller::Clocks;
use crate::deletion_clock::{DeletionClock, comparison};
use crate::image::{Tables, Topology};
use crate::outcome::Outcome;

/// A metadata log that never disagrees, and its image.
#[derive(Debug, Default)]
pub struct SimulatedMetadata {
    pub(crate) image: Image,
    pub(crate) index: u64,
    numbers: HashMap<ProposerId, i64>,
}

impl SimulatedMetadata {
    /// Appends a command of a broker and applies it.
    ///
    /// # Panics
    /// If the command cannot be encoded.
    pub fn apply(&mut self, broker_id: i32, incarnation: Uuid, command: Command) -> Outcome {
        let proposer = command.proposer(broker_id, incarnation);
        let last = self.numbers.entry(proposer).or_default();
        *last += 1;
        let number = *last;
        let batch = batch::encode(vec![NumberedCommand::new(proposer, number, &command)]);
        self.index += 1;
        let entry = batch::with_timestamp(0.into(), &batch.expect("small commands"));
        let mut applied = self.image.apply(self.index, &entry).expect("own entries are known");
        self.image.topology_changed = false;
        let outcome = applied.swap_remove(0).outcome;
        if outcome == Err(crate::outcome::Refusal::StaleIncarnation) {
            // Its number was not taken.
            self.numbers.insert(proposer, number - 1);
        }
        outcome
    }

    /// What coordinators read of it.
    pub fn tables(&self) -> Tables {
        self.image.tables.clone()
    }

    #[cfg(test)]
    pub(crate) fn image(&self) -> &Image {
        &self.image
    }

    /// The image after the last entry.
    pub fn topology(&self) -> Arc<Topology> {
        Arc::new(self.image.topology.clone())
    }
}

/// What the brokers believe of the time.
#[derive(Debug, Default)]
pub struct SimulatedTime {
    brokers: BTreeMap<i32, DeletionClock>,
    compared: Clocks,
}

impl SimulatedTime {
    /// A broker starts, with this clock.
    pub fn start(&mut self, broker_id: i32, clock: Arc<dyn Clock>) {
        let written = Some(clock.unix_millis());
        self.brokers.insert(broker_id, DeletionClock::new(clock, broker_id, written));
    }

    /// Another broker leads the metadata: it knows no clock yet.
    pub fn elect(&mut self) {
        self.compared = Clocks::default();
    }

    /// A heartbeat of a broker whose clock shows `clock_ms`, and the answer to it.
    pub fn beat(&mut self, broker_id: i32, clock_ms: i64, now: Duration, topology: &Topology) {
        let jump = self.brokers.get(&broker_id).and_then(|broker| broker.jump_ms(clock_ms));
        self.compared.hear(broker_id, clock_ms, jump.is_some(), now);
        let agreement = self.compared.agree(&topology.brokers, now, Duration::from_secs(3));
        if let Some(broker) = self.brokers.get(&broker_id) {
            broker.hear(&comparison(agreement), broker.read());
        }
    }

    /// The time by which a broker may delete data.
    pub fn deletion_time_ms(&self, broker_id: i32, is_alone: bool) -> Option<i64> {
        self.brokers.get(&broker_id)?.now_ms(0, is_alone).ok()
    }
}
