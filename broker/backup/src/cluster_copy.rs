//! `strandline cluster restore --copy-of`: the store for a second cluster beside a living one.
//!
//! The objects are copied. Sharing them would be quicker, but the original does not know the copy, and deletes what it does not need
//! itself.

use std::sync::Arc;

use object_store::ObjectStore;
use strandline_protocol::Uuid;
use strandline_tiering::store::ReadOnlyStore;
use strandline_tiering::transfer::{Copied, Transfer};
use strandline_tiering::{BackupKind, BackupStore};

use crate::restore::{Restore, RestoreError, cluster_in, newest_point};

impl Restore {
    /// Fills the store of this restore with what it needs of `original`, which is only read.
    ///
    /// # Errors
    /// See [`RestoreError`]. The next attempt keeps what was copied.
    pub async fn copy_from(
        &self,
        original: Arc<dyn ObjectStore>,
        copied: &Copied,
    ) -> Result<(), RestoreError> {
        self.check_empty()?;
        let from: Arc<dyn ObjectStore> = Arc::new(ReadOnlyStore(original));
        let cluster_id = cluster_in(from.as_ref()).await?;
        let backup = BackupStore::new(Arc::clone(&from), cluster_id, Uuid::ZERO);
        let (point, ..) = newest_point(&backup, &backup.list().await?, self.at_ms).await?;
        let purpose = format!("the copy of cluster {cluster_id}");
        let transfer = Transfer { from, to: Arc::clone(&self.store), cluster_id, purpose };
        transfer.reserve(self.clock.unix_millis()).await?;
        // In this order, each listed after the one before: the tails of a point are older than it, and a tail goes when segments
        // have its records.
        transfer.copy_one(&point.key, point.bytes, copied).await?;
        for tail in backup.list().await? {
            if tail.kind == BackupKind::Tail && tail.store_id == point.store_id {
                transfer.copy_one(&tail.key, tail.bytes, copied).await?;
            }
        }
        transfer.copy(|key| !backup.has(key), copied).await?;
        Ok(transfer.complete().await?)
    }
}
