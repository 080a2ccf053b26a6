//! `strandline cluster restore --copy-of`: fills the store of a second cluster while the original
//! keeps running.
//!
//! The objects are copied. Sharing them would be faster, but the original does not know about the
//! copy and deletes the objects that it no longer needs itself.

use std::sync::Arc;

use object_store::ObjectStore;
use strandline_protocol::Uuid;
use strandline_tiering::BackupStore;
use strandline_tiering::store::ReadOnlyStore;
use strandline_tiering::transfer::{Copied, Transfer};

use crate::error::RestoreError;
use crate::points::point_reader::{Point, cluster_in};
use crate::restore::cluster_restore::Restore;

impl Restore {
    /// For a dry run, which reads the original: makes the checks with which [`Self::copy_from`]
    /// begins. `destination` is `None` if it does not exist yet.
    ///
    /// # Errors
    /// See [`RestoreError`].
    pub async fn check_copy_to(
        &self,
        destination: Option<Arc<dyn ObjectStore>>,
    ) -> Result<(), RestoreError> {
        let cluster_id = cluster_in(self.store.as_ref()).await?;
        let backup = BackupStore::new(Arc::clone(&self.store), cluster_id, Uuid::ZERO);
        let catalog = backup.catalog().await?;
        Point::find(&backup, &catalog, self.at_ms, self.clock.unix_millis()).await?;
        if let Some(to) = destination {
            transfer(Arc::clone(&self.store), to, cluster_id).is_reserved().await?;
        }
        Ok(())
    }

    /// Copies the objects that this restore needs from `original`, which is never written to.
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
        let catalog = backup.catalog().await?;
        let (point, _) =
            Point::find(&backup, &catalog, self.at_ms, self.clock.unix_millis()).await?;
        let transfer = transfer(from, Arc::clone(&self.store), cluster_id);
        transfer.reserve(self.clock.unix_millis()).await?;
        // Segments come last, so that they have the records that the newest tails leave out.
        let mut objects = point.list_tails(&backup, &catalog, self.at_ms.is_none()).await?.listed;
        // The restore takes the logins and ACLs from the newest point. Its tails come too, because
        // every point in a store must be complete.
        let now = self.clock.unix_millis();
        if let Some(newest) = Point::newest_unless(&backup, &catalog, &point.object, now).await? {
            objects.extend(newest.list_tails(&backup, &catalog, false).await?.listed);
            objects.push(newest.object);
            objects.sort_by(|one, other| one.key.cmp(&other.key));
            objects.dedup();
        }
        for object in [&point.object].into_iter().chain(&objects).chain(catalog.lives()) {
            transfer.copy_one(&object.key, object.bytes, copied).await?;
        }
        transfer.copy(|key| !backup.has(key), copied).await?;
        // Last, so that the copy knows every erasure that has removed something meanwhile.
        for key in backup.catalog().await?.erasures() {
            // No entry is empty, so it is copied in any case.
            transfer.copy_one(key, 0, copied).await?;
        }
        Ok(transfer.complete().await?)
    }
}

fn transfer(from: Arc<dyn ObjectStore>, to: Arc<dyn ObjectStore>, cluster_id: Uuid) -> Transfer {
    Transfer { from, to, cluster_id, purpose: format!("the copy of cluster {cluster_id}") }
}
