//! Raises a cluster whose level this build cannot run.
//!
//! The logs of stopped nodes end at different entries, so no directory is rewritten. The nodes elect
//! a leader at the old level, and one ordinary entry raises it. No broker registers before that
//! entry, so the cluster has served nothing in between. After a crash, the entry is either committed
//! or proposed again.

use super::Metadata;
use crate::error::{MetadataError, ProposeError};
use crate::level;

impl Metadata {
    /// Returns when this build can run the cluster. It waits for a majority as long as necessary.
    pub(super) async fn migrate(&self) -> Result<(), MetadataError> {
        let from_level = self.topology().level;
        if !level::is_outdated(from_level) {
            return Ok(());
        }
        if !self.inner.options.migrates {
            return Err(MetadataError::Outdated { level: from_level });
        }
        tracing::info!(from_level, "migrating the metadata");
        while level::is_outdated(self.topology().level) {
            match self.propose(level::MIGRATION).await {
                Ok(_) | Err(ProposeError::TimedOut) => {}
                Err(error) => return Err(MetadataError::Migration(error)),
            }
        }
        tracing::info!(to_level = self.topology().level, "migrated the metadata");
        Ok(())
    }
}
