//! Deletes the objects of a development cluster from a store that may hold those of others.
//!
//! The owner object of a store names its cluster, and the data directory that writes there. Objects
//! are deleted only if that is one of ours, and only below the id of that cluster.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use strandline_node::DataDirectory;
use strandline_protocol::Uuid;
use strandline_protocol::clock::SystemClock;
use strandline_tiering::{
    Keys, StoreFaultClass, StoreLocation, StoreOptions, open_store, writer_of,
};

#[derive(Debug)]
pub struct OwnObjects {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
}

/// The store at `url`, with the ids of its cluster and of the directory that writes there.
async fn owner(url: &str) -> Result<Option<(Arc<dyn ObjectStore>, Uuid, Uuid)>> {
    let location: StoreLocation = url.parse()?;
    if matches!(&location, StoreLocation::Directory(dir) if !dir.exists()) {
        return Ok(None);
    }
    let store =
        open_store(&location, &StoreOptions::default(), Arc::new(SystemClock::default())).await?;
    match writer_of(store.as_ref()).await {
        Ok((cluster_id, writer)) => Ok(Some((store, cluster_id, writer))),
        Err(error) => match error.store_class() {
            Some(StoreFaultClass::NotFound | StoreFaultClass::BucketMissing) => Ok(None),
            _ => anyhow::bail!("{url}: {}", error.explain()),
        },
    }
}

impl OwnObjects {
    /// The objects that the brokers with these data directories have written to `url`; `None` if no
    /// cluster uses it.
    ///
    /// # Errors
    /// If the store fails, or belongs to another cluster.
    pub async fn find(url: &str, directories: &[PathBuf]) -> Result<Option<Self>> {
        let Some((store, cluster_id, writer)) = owner(url).await? else { return Ok(None) };
        ensure!(
            directories.iter().any(|dir| dir.exists() && DataDirectory::read(dir).id == writer),
            "{url} has objects that `strandline dev` has not created for this data directory; \
             choose another prefix with --tier"
        );
        Ok(Some(Self { store, prefix: cluster_id.to_string().into() }))
    }

    /// Whether the location is known to belong to a cluster. A store that fails counts as free,
    /// because brokers start without it.
    pub async fn is_taken(url: &str) -> bool {
        matches!(owner(url).await, Ok(Some(_)))
    }

    /// The owner object goes last, so that an interrupted deletion can be repeated.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn delete(self) -> Result<()> {
        let keys = self.store.list(Some(&self.prefix)).map_ok(|object| object.location);
        // A directory cannot be listed while its folders are removed.
        let keys: Vec<Path> = keys.try_collect().await.context("cannot list the objects")?;
        let deleted = self.store.delete_stream(futures::stream::iter(keys).map(Ok).boxed());
        deleted.try_for_each(|_| async { Ok(()) }).await.context("cannot delete the objects")?;
        self.store.delete(&Keys::owner()).await.context("cannot delete the owner object")
    }
}
