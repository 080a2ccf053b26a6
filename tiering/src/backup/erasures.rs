//! The list of erasures: `CLUSTER/backup/ID-UUID.erasure`, one object for each entry.
//!
//! The entries lie beside the folders of the lives, so the listing of those finds them too. They
//! are never changed or deleted. An erasure that learns more writes another entry.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use object_store::path::Path;
use strandline_protocol::Uuid;

use super::{BackupObject, BackupStore, Catalog, new_id};
use crate::error::TierError;
use crate::format::envelope::{self, Kind};
use crate::format::{self, ErasureEntry};
use crate::store::get_all;

pub(super) const EXTENSION: &str = "erasure";

/// Upper bound of an entry: four million topics.
pub(crate) const ENTRY_BYTES_MAX: usize = 64 << 20;

/// Number of entries that are read concurrently.
const CONCURRENT_READS: usize = 16;

/// The erasures that a store lists.
#[derive(Debug, Clone, Default)]
pub struct Erasures {
    read: HashSet<Path>,
    entries: BTreeMap<Uuid, ErasureEntry>,
    topic_ids: HashSet<Uuid>,
}

impl Erasures {
    /// Reads the entries in `catalog`.
    ///
    /// # Errors
    /// As [`Self::update`].
    pub async fn read(backup: &BackupStore, catalog: &Catalog) -> Result<Self, TierError> {
        let mut erasures = Self::default();
        erasures.update(backup, catalog).await.map(|_| erasures)
    }

    /// Reads the entries that are new in `catalog`, and returns whether there were any.
    ///
    /// # Errors
    /// `Store` if the store fails. `Invalid` if an entry is damaged: to skip it could bring back
    /// what was erased.
    pub async fn update(
        &mut self,
        backup: &BackupStore,
        catalog: &Catalog,
    ) -> Result<bool, TierError> {
        let new = catalog.erasures().iter().filter(|key| !self.read.contains(*key));
        let read = |key| backup.read_erasure(key).map(move |entry| (key, entry)).boxed();
        let reads: Vec<_> = new.map(read).collect();
        let mut reads = stream::iter(reads).buffered(CONCURRENT_READS);
        let mut entries = Vec::new();
        while let Some((key, entry)) = reads.next().await {
            entries.push((key, entry?));
        }
        let has_new = !entries.is_empty();
        for (key, entry) in entries {
            self.read.insert(key.clone());
            self.topic_ids.extend(&entry.topic_ids);
            let merged = self.entries.entry(entry.id).or_insert_with(|| entry.clone());
            merged.kept_until_ms = merged.kept_until_ms.max(entry.kept_until_ms);
            merged.topic_ids.extend(entry.topic_ids);
            merged.topic_ids.sort_unstable();
            merged.topic_ids.dedup();
        }
        Ok(has_new)
    }

    /// All erasures, in no particular order.
    pub fn entries(&self) -> impl Iterator<Item = &ErasureEntry> {
        self.entries.values()
    }

    /// The erasure with this id.
    #[must_use]
    pub fn get(&self, id: &Uuid) -> Option<&ErasureEntry> {
        self.entries.get(id)
    }

    /// Whether a topic is erased.
    #[must_use]
    pub fn has_topic(&self, topic_id: &Uuid) -> bool {
        self.topic_ids.contains(topic_id)
    }
}

impl ErasureEntry {
    /// Whether a restore point has a state from before the erasure. The names in a later one belong
    /// to whoever took them afterwards.
    #[must_use]
    pub fn follows(&self, point: &BackupObject) -> bool {
        match point.store_id == self.store_id {
            true => point.metadata_index < self.index,
            false => self.former_store_ids.contains(&point.store_id),
        }
    }
}

impl BackupStore {
    /// Adds an entry to the list of erasures.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn put_erasure(&self, entry: &ErasureEntry) -> Result<(), TierError> {
        let sealed = envelope::seal(Kind::Erasure, &format::encode(entry)?)?;
        let key = Path::from(format!("{}/{}-{}.{EXTENSION}", self.prefix(), entry.id, new_id()));
        self.put(&key, sealed.into()).await
    }

    async fn read_erasure(&self, key: &Path) -> Result<ErasureEntry, TierError> {
        let stored = get_all(self.store.as_ref(), key, ENTRY_BYTES_MAX as u64).await?;
        decode_erasure(key, &stored).map_err(|error| {
            TierError::Invalid(format!(
                "the list of erasures cannot be read: {error}. Put back an intact version of that \
                 object, or delete it: a restore can then bring back names and users that it erased"
            ))
        })
    }
}

pub(crate) fn decode_erasure(key: &Path, stored: &Bytes) -> Result<ErasureEntry, TierError> {
    format::decode(key, envelope::open(Kind::Erasure, key, stored, ENTRY_BYTES_MAX)?)
}
