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
        let (from_level, migrates) = (self.topology().level, self.inner.options.migrates);
        if level::is_outdated(from_level) {
            if !migrates {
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
        }
        match self.topology().level {
            found @ ..level::MAX if migrates => Err(MetadataError::NothingToMigrate(found)),
            _ => Ok(()),
        }
    }
}
