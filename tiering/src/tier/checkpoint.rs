//! The state with which a local log continues after the history in the store.

use strandline_log::Checkpoint;
use strandline_protocol::TopicPartition;

use super::Tier;
use crate::error::TierError;
use crate::format::{self, ProducerSnapshot};
use crate::sealed_segment::producer_state;

impl Tier {
    /// Leader epochs and producers at the end of the tiered range, from the last object.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if the object cannot be read.
    pub async fn checkpoint(&self, tp: TopicPartition) -> Result<Checkpoint, TierError> {
        let offset = self.tiered_end_offset(tp);
        let manifest = self.reader.manifests().manifest(tp)?;
        // Objects below the log start stay in the manifest for a while, and cannot be read.
        if manifest.is_empty() || manifest.log_start_offset >= offset {
            return Ok(Checkpoint { offset, ..Checkpoint::default() });
        }
        let object = self.reader.object_at(tp, offset - 1).await?;
        let stored = object.read_producers(self.trash.store.as_ref()).await?.snapshot;
        let snapshot: ProducerSnapshot = format::decode_versioned(&stored)?;
        let epochs = object.footer.leader_epochs().into_iter();
        Ok(Checkpoint {
            offset,
            epochs: epochs.map(|epoch| (epoch.leader_epoch, epoch.start_offset)).collect(),
            producers: snapshot.producers.iter().map(producer_state).collect(),
        })
    }
}
