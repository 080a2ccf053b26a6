//! The leader commits the progress of each broker: the last durable journal group and metadata entry that it has.
//!
//! If a returning broker lacks data that it once had, its data directory is an older copy. The
//! entry costs one flush per [`INTERVAL`] while records are written, and nothing while the cluster
//! is idle.

use std::sync::Arc;
use std::time::Duration;

use super::active_controller::ActiveController;
use crate::command::Command;
use crate::image::BrokerRegistration;
use crate::records::{BrokerProgress, NoteProgress};

/// How often progress is committed: an older copy is recognised if records were written for this long since.
const INTERVAL: Duration = Duration::from_millis(500);

/// An entry that takes longer has met an outage, and not a slow disk.
const TOOK_MAX: Duration = Duration::from_secs(5);

impl ActiveController {
    /// Commits the progress of all brokers whenever this node leads.
    pub(super) async fn note_progress(self: Arc<Self>) {
        // The last entry with progress: brokers that have it as well have not come further by that.
        let (mut noted, mut took) = (0, Duration::ZERO);
        loop {
            // Where the majority needs a slow disk, other entries must not always wait behind these.
            tokio::time::sleep(INTERVAL.max(4 * std::mem::take(&mut took).min(TOOK_MAX))).await;
            let topology = self.published.topology();
            let has_others = topology.brokers.len() > 1;
            if !self.leadership.is_own() || !has_others {
                continue;
            }
            let (indexes, brokers) = (self.progress(), topology.brokers.values());
            let brokers: Vec<_> = brokers
                .filter_map(|broker| {
                    let index = indexes.get(&u64::from(broker.broker_id.unsigned_abs()));
                    self.progress_of(broker, index.copied().unwrap_or(0), noted)
                })
                .collect();
            if brokers.is_empty() {
                continue;
            }
            let began = self.quorum.now();
            if self.write_unnumbered(&Command::from(NoteProgress { brokers })).await {
                (noted, took) = (self.published.applied_index(), self.quorum.now() - began);
            }
        }
    }

    /// The progress of a broker, if it is further than the metadata knows.
    fn progress_of(
        &self,
        broker: &BrokerRegistration,
        index: u64,
        noted: u64,
    ) -> Option<BrokerProgress> {
        let known = broker.progress.unwrap_or_default();
        let journal = self.journals.lock().get(&broker.broker_id).copied();
        let journal = journal.filter(|(incarnation, _)| *incarnation == broker.incarnation);
        let (_, journal_sequence) = journal?;
        let has_entries = index > known.metadata_index && index != noted;
        (has_entries || journal_sequence > known.journal_sequence).then(|| BrokerProgress {
            broker_id: broker.broker_id,
            incarnation: broker.incarnation,
            journal_sequence,
            metadata_index: i64::try_from(index).unwrap_or(i64::MAX),
        })
    }
}
