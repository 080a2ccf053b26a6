//! A [`Metadata`] handle without Raft, threads or files, for tests that pause the time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use tokio::sync::mpsc;

use super::{CaughtUp, Group, Inner, Metadata, shared_state};
use crate::command::Command;
use crate::options::MetadataOptions;
use crate::outcome::Outcome;
use crate::published::Published;
use crate::records::RaftMembership;
use crate::simulated::SimulatedMetadata;
use crate::snapshot::{Capture, RaftPosition, encode};

#[derive(Debug)]
pub(super) struct SimulatedGroup {
    log: Mutex<SimulatedMetadata>,
    snapshot_delay: Duration,
}

impl Metadata {
    /// Empty metadata whose controller is this broker. Commands are applied at once, and a snapshot
    /// is `snapshot_delay` old when it is returned. Methods that need the members or the files of
    /// the Raft group panic.
    #[doc(hidden)]
    #[must_use]
    pub fn simulated(
        options: MetadataOptions,
        clock: &Arc<dyn Clock>,
        snapshot_delay: Duration,
    ) -> Self {
        let mut log = SimulatedMetadata::default();
        let published = Arc::new(Published::new(&mut log.image, 0, Arc::clone(clock)));
        let shared = shared_state(&options, published, mpsc::channel(1).0, clock);
        let group = Group::Simulated(Box::new(SimulatedGroup { log: log.into(), snapshot_delay }));
        let inner = Inner { options, shared, caught_up: CaughtUp::default(), group };
        Self { inner: Arc::new(inner), fence: None }
    }
}

impl SimulatedGroup {
    pub(super) fn apply(&self, metadata: &Metadata, command: Command) -> Outcome {
        let log = &mut *self.log.lock();
        let outcome = log.apply(metadata.broker_id(), metadata.incarnation(), command);
        log.image.topology_changed = log.image.topology.index == log.index;
        metadata.published().publish(&mut log.image, log.index);
        outcome
    }

    pub(super) async fn snapshot(&self) -> (u64, Vec<u8>) {
        let snapshot = {
            let log = self.log.lock();
            let last = Some(RaftPosition { term: 1, node_id: 1, index: log.index });
            (log.index, encode(&Capture::take(&log.image, last, None, RaftMembership::default())))
        };
        tokio::time::sleep(self.snapshot_delay).await;
        snapshot
    }
}
