//! The objects that a restore reads in addition to the segments: tail objects, with the newest
//! records that are in no segment object yet, and restore points.
//!
//! ```text
//! CLUSTER/backup/STORE/TIME-INDEX-UUID.point         the metadata up to entry INDEX, and where the logs ended then
//! CLUSTER/backup/STORE/tails/INDEX-TIME-UUID.tail    batches of many partitions, then a directory of them
//! CLUSTER/backup/STORE/TIME-UUID.tail                the same before level 4
//! CLUSTER/backup/STORE/TIME-NUMBER-INDEX-PARENT.life where this life branched from its parent
//! CLUSTER/backup/STORE/TIME-BROKER-INCARNATION.stop  a broker has stopped with all records uploaded
//! CLUSTER/backup/ID-UUID.erasure                     what no restore may bring back
//! ```
//!
//! STORE is the store id in the owner object, and names one life of the cluster. A restored cluster
//! gets a new one, so that two histories never mix. TIME is in milliseconds; all numbers have 20
//! digits.

mod catalog;
mod erasures;
mod name;
mod rewrite;
mod tail_object;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode, PutPayload};
use strandline_bucket::Version;
use strandline_protocol::Uuid;
use strandline_supervisor::host::spawn_blocking;

pub use self::catalog::Catalog;
pub use self::erasures::Erasures;
pub(crate) use self::erasures::{ENTRY_BYTES_MAX, decode_erasure};
pub use self::name::{BackupKind, BackupObject, UndoOwner};
pub use self::tail_object::TailObject;
use crate::error::{StoreFaultClass, TierError};
use crate::format::envelope::{self, HEAD_BYTES, Kind};
use crate::format::{self, OwnerRecord, RestorePoint, TailDirectory, TailRange};
use crate::ids::Ids;
use crate::object::{Keys, TAIL_BYTES};
use crate::store::classify::{class_of, classify};
use crate::store::copy::delete;
use crate::store::{get_all, get_exact};

/// Maximum size of the directory of a tail object.
const DIRECTORY_BYTES_MAX: usize = 64 << 20;

/// Upper bound of a restore point: the metadata of a cluster has to fit.
pub(crate) const POINT_BYTES_MAX: usize = 1 << 30;

/// Upper bound of the owner object.
pub(crate) const OWNER_BYTES_MAX: u64 = 64 << 10;

/// Reads and writes the backup objects of one cluster.
#[derive(Debug, Clone)]
pub struct BackupStore {
    store: Arc<dyn ObjectStore>,
    keys: Keys,
    store_id: Uuid,
}

impl BackupStore {
    /// New objects are written under `store_id`, the id in the owner object.
    pub fn new(store: Arc<dyn ObjectStore>, cluster_id: Uuid, store_id: Uuid) -> Self {
        Self { store, keys: Keys::new(cluster_id), store_id }
    }

    /// The cluster.
    pub fn cluster_id(&self) -> Uuid {
        self.keys.cluster_id()
    }

    /// The id that new objects belong to.
    pub fn store_id(&self) -> Uuid {
        self.store_id
    }

    /// Where the objects are.
    pub fn store(&self) -> &Arc<dyn ObjectStore> {
        &self.store
    }

    /// The prefix of all backup objects.
    pub fn prefix(&self) -> Path {
        Path::from(format!("{}/backup", self.keys.cluster()))
    }

    fn key(&self, name: &str) -> Path {
        Path::from(format!("{}/{}/{name}", self.prefix(), self.store_id))
    }

    /// Lists the lives of the cluster and their restore points.
    ///
    /// # Errors
    /// `Store` if the store does not answer.
    pub async fn catalog(&self) -> Result<Catalog, TierError> {
        let list = async |prefix: &Path| {
            let listed = self.store.list_with_delimiter(Some(prefix)).await;
            listed.map_err(|error| classify("list", prefix, error))
        };
        let (mut store_ids, mut objects) = (Vec::new(), Vec::new());
        let top = list(&self.prefix()).await?;
        for folder in top.common_prefixes {
            if let Some(store_id) = folder.filename().and_then(|name| name.parse().ok()) {
                store_ids.push(store_id);
                let listed = list(&folder).await?.objects;
                objects.extend(listed.into_iter().filter_map(|meta| self.parse(meta)));
            }
        }
        let mut catalog = Catalog::new(store_ids, objects);
        let keys = top.objects.into_iter().map(|meta| meta.location);
        catalog.erasures.extend(keys.filter(|key| key.extension() == Some(erasures::EXTENSION)));
        catalog.erasures.sort();
        Ok(catalog)
    }

    /// Lists the keys below a prefix.
    ///
    /// # Errors
    /// `Store` if the store does not answer.
    pub async fn keys_below(&self, prefix: &Path) -> Result<Vec<Path>, TierError> {
        let keys = self.store.list(Some(prefix)).map_ok(|object| object.location).try_collect();
        keys.await.map_err(|error| classify("list", prefix, error))
    }

    /// Lists the tail objects of all lives.
    ///
    /// # Errors
    /// `Store` if the store does not answer.
    pub async fn all_tails(&self) -> Result<Vec<BackupObject>, TierError> {
        let catalog = self.catalog().await?;
        let mut tails = Vec::new();
        for store_id in catalog.store_ids() {
            tails.extend(self.tails(*store_id, 0).await?);
            tails.extend(catalog.unindexed_tails(*store_id).cloned());
        }
        Ok(tails)
    }

    /// Lists the tail objects of a life that were written at entry `since` of the metadata or
    /// later. Those from before level 4 have no index, and are in the [`Catalog`].
    ///
    /// # Errors
    /// `Store` if the store does not answer.
    pub async fn tails(&self, store_id: Uuid, since: i64) -> Result<Vec<BackupObject>, TierError> {
        let prefix = Path::from(format!("{}/{store_id}/{}", self.prefix(), name::TAILS));
        let offset = Path::from(format!("{prefix}/{:020}", since.max(0)));
        let listed = self.store.list_with_offset(Some(&prefix), &offset).try_collect();
        let listed: Vec<_> = listed.await.map_err(|error| classify("list", &prefix, error))?;
        Ok(listed.into_iter().filter_map(|meta| self.parse(meta)).collect())
    }

    fn parse(&self, meta: ObjectMeta) -> Option<BackupObject> {
        let object = self.object_at(meta.location.as_ref())?;
        let modified_ms = meta.last_modified.timestamp_millis();
        Some(BackupObject { bytes: meta.size, modified_ms, ..object })
    }

    /// The object that reads one version in a bucket.
    pub fn version_of(&self, of: &Version) -> Option<BackupObject> {
        let (bytes, modified_ms, version) = (of.bytes, of.written_ms, Some(of.id.clone()));
        Some(BackupObject { bytes, modified_ms, version, ..self.object_at(&of.key)? })
    }

    fn object_at(&self, key: &str) -> Option<BackupObject> {
        let rest = key.strip_prefix(self.prefix().as_ref())?;
        let (store_id, name) = rest.strip_prefix('/')?.split_once('/')?;
        self.object(store_id.parse().ok()?, name)
    }

    /// The object with a [name](BackupObject::name) in a life, without its length. `None` for
    /// anything that we did not name.
    pub fn object(&self, store_id: Uuid, name: &str) -> Option<BackupObject> {
        let (kind, created_ms, metadata_index) = name::parse(name)?;
        let key = Path::from(format!("{}/{store_id}/{name}", self.prefix()));
        Some(BackupObject { key, store_id, kind, created_ms, metadata_index, ..Default::default() })
    }

    /// Records that this store id begins life `number`, which continues `parent` after entry
    /// `metadata_index`.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn put_life(
        &self,
        number: i32,
        (parent, metadata_index): (Uuid, i64),
        created_ms: i64,
    ) -> Result<(), TierError> {
        let name = name::life(created_ms, number, metadata_index, parent);
        self.put(&self.key(&name), PutPayload::new()).await
    }

    /// Records that a broker has stopped, and that the store has all records of its partitions.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn put_stop(
        &self,
        broker_id: i32,
        incarnation: Uuid,
        created_ms: i64,
    ) -> Result<(), TierError> {
        let name = name::stop(created_ms, broker_id, incarnation);
        self.put(&self.key(&name), PutPayload::new()).await
    }

    /// Deletes the records of the stops of a broker in this life.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn delete_stops(&self, catalog: &Catalog, broker_id: i32) -> Result<(), TierError> {
        let own = (self.store_id, BackupKind::Stop { broker_id });
        for stop in catalog.stops().iter().filter(|stop| (stop.store_id, stop.kind) == own) {
            delete(self.store.as_ref(), &stop.key).await?;
        }
        Ok(())
    }

    /// Writes a tail object. `metadata_index` is the last entry that the writer has applied.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn put_tail(
        &self,
        tail: TailObject,
        metadata_index: i64,
        created_ms: i64,
    ) -> Result<(), TierError> {
        // One task makes all uploads, and the checksums would limit its rate.
        let payload = spawn_blocking(|| tail.into_payload()).await;
        let payload = payload.map_err(|_| TierError::Closed)??;
        let key = self.key(&name::tail(metadata_index, created_ms, new_id()));
        // With the condition, an attempt that arrives late cannot undo the rewrite of an erasure.
        let stored = match self.store.put_opts(&key, payload.clone(), PutMode::Create.into()).await
        {
            // Only another attempt of this call can have written the key, but other conflicts give
            // the same error.
            Err(error) if class_of(&error) == StoreFaultClass::Exists => {
                self.store.head(&key).await.map(drop).map_err(|_| error)
            }
            put => put.map(drop),
        };
        stored.map_err(|error| classify("put", &key, error))
    }

    /// Reads the directory of a tail object: the partition and offsets of each range.
    ///
    /// # Errors
    /// `Corrupt` if it is not a whole tail object, `Store` if the store fails.
    pub async fn tail_ranges(&self, tail: &BackupObject) -> Result<Vec<TailRange>, TierError> {
        let (key, size) = (&tail.key, tail.bytes);
        let corrupt = |detail: &str| TierError::corrupt("tail object", key, detail);
        let mut wanted = size.min(TAIL_BYTES);
        loop {
            let end = self.read(tail, size - wanted..size).await?;
            let head_at =
                end.len().checked_sub(HEAD_BYTES).ok_or_else(|| corrupt("it is too short"))?;
            let head = envelope::read_head(Kind::Tail, key, &end[head_at..])?;
            let needed = (HEAD_BYTES + head.stored_bytes) as u64;
            if head.place != size || needed > size {
                return Err(corrupt("its length does not match its header"));
            }
            if needed <= wanted {
                let body = end.slice(head_at - head.stored_bytes..head_at);
                let body = envelope::unpack(Kind::Tail, key, &head, body, DIRECTORY_BYTES_MAX)?;
                return format::decode::<TailDirectory>(key, body).map(|found| found.ranges);
            }
            wanted = needed;
        }
    }

    /// Reads a part of an object, or of the old version that it stands for, without checking it.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn read(&self, object: &BackupObject, range: Range<u64>) -> Result<Bytes, TierError> {
        let key = &object.key;
        if object.version.is_none() || range.is_empty() {
            let read = get_exact(self.store.as_ref(), key, range, usize::MAX).await?;
            return Ok(read.into_iter().next().unwrap_or_default());
        }
        let options = GetOptions::new().with_version(object.version.clone());
        let options = options.with_range(Some(range));
        let read = async { self.store.get_opts(key, options).await?.bytes().await };
        read.await.map_err(|error| classify("get", key, error))
    }

    /// The batches of one range of a tail object.
    ///
    /// # Errors
    /// `Corrupt` if they are not what was written, `Store` if the store fails.
    pub async fn read_tail(&self, key: &Path, range: &TailRange) -> Result<Bytes, TierError> {
        let corrupt = |detail| TierError::corrupt("tail object", key, detail);
        let start = u64::try_from(range.position);
        let bytes = u64::try_from(range.data_bytes);
        let (Ok(start), Ok(bytes)) = (start, bytes) else {
            return Err(corrupt("it has an invalid byte range"));
        };
        let end =
            start.checked_add(bytes).ok_or_else(|| corrupt("it has an invalid byte range"))?;
        let read = get_exact(self.store.as_ref(), key, start..end, usize::MAX).await?;
        range.open(key, read.into_iter().next().unwrap_or_default()).await
    }

    /// Writes a restore point. The caller must have checked that it is complete.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn put_point(
        &self,
        point: &RestorePoint,
        metadata_index: i64,
        created_ms: i64,
        undo_owner: Option<UndoOwner>,
    ) -> Result<(), TierError> {
        let sealed = envelope::seal(Kind::RestorePoint, &format::encode(point)?)?;
        let id = undo_owner.map_or_else(new_id, |owner| owner.mark(new_id()));
        let key = self.key(&name::point(created_ms, metadata_index, id));
        self.put(&key, sealed.into()).await
    }

    /// Reads a restore point.
    ///
    /// # Errors
    /// `Corrupt` if it is not what was written, `Store` if the store fails.
    pub async fn read_point(&self, point: &BackupObject) -> Result<RestorePoint, TierError> {
        let (key, bytes_max) = (&point.key, POINT_BYTES_MAX as u64);
        let stored = match point.version {
            None => get_all(self.store.as_ref(), key, bytes_max).await?,
            Some(_) => self.read(point, 0..point.bytes.min(bytes_max)).await?,
        };
        format::decode(key, envelope::open(Kind::RestorePoint, key, &stored, POINT_BYTES_MAX)?)
    }

    /// Writes and deletes an empty object, to check that this broker can use the store.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn probe(&self) -> Result<(), TierError> {
        let key = self.key(&format!("{}.probe", new_id()));
        self.put(&key, PutPayload::new()).await?;
        delete(self.store.as_ref(), &key).await
    }

    /// Whether a key is that of a tail object or a restore point.
    pub fn has(&self, key: &Path) -> bool {
        key.prefix_matches(&self.prefix())
    }

    /// Hands the store to a restored cluster under a new store id, which stops the former cluster
    /// from writing to it.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn take_over(&self, store_id: Uuid, now_ms: i64) -> Result<(), TierError> {
        let (cluster_id, claimed_at_ms) = (self.keys.cluster_id(), now_ms);
        // The record has no writer, so the first broker that claims the store does not have to
        // wait.
        let owner = OwnerRecord { cluster_id, claimed_at_ms, store_id, ..OwnerRecord::default() };
        self.put(&Keys::owner(), format::encode_owner(&owner)?.into()).await
    }

    /// The store id in the owner object: the life that may write here.
    ///
    /// # Errors
    /// `Store` if the store fails, with `NotFound` if it has no owner.
    pub async fn owner(&self) -> Result<Uuid, TierError> {
        Ok(read_owner(self.store.as_ref()).await?.store_id)
    }

    async fn put(&self, key: &Path, payload: PutPayload) -> Result<(), TierError> {
        let put = self.store.put(key, payload).await;
        put.map(drop).map_err(|error| classify("put", key, error))
    }
}

/// The cluster that has written to a store.
///
/// # Errors
/// `Store` with `NotFound` if there is none.
pub async fn cluster_of(store: &dyn ObjectStore) -> Result<Uuid, TierError> {
    Ok(read_owner(store).await?.cluster_id)
}

/// The cluster of a store, and the id of the data directory that has last claimed it.
///
/// # Errors
/// As [`cluster_of`].
pub async fn writer_of(store: &dyn ObjectStore) -> Result<(Uuid, Uuid), TierError> {
    read_owner(store).await.map(|owner| (owner.cluster_id, owner.writer))
}

/// When a broker has last refreshed its claim on a store, by the store's clock; `None` if none has
/// since the last restore.
///
/// # Errors
/// As [`cluster_of`].
pub async fn last_seen_ms(store: &dyn ObjectStore) -> Result<Option<i64>, TierError> {
    let (key, has_writer) = (Keys::owner(), read_owner(store).await?.writer != Uuid::ZERO);
    let object = store.head(&key).await.map_err(|error| classify("head", &key, error))?;
    Ok(has_writer.then(|| object.last_modified.timestamp_millis()))
}

async fn read_owner(store: &dyn ObjectStore) -> Result<OwnerRecord, TierError> {
    let key = Keys::owner();
    format::decode_owner(&key, get_all(store, &key, OWNER_BYTES_MAX).await?)
}

fn new_id() -> Uuid {
    Ids::new(None).next()
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;
    use crate::format::RestoreEnd;

    const CLUSTER: Uuid = Uuid([1; 16]);

    #[tokio::test]
    async fn what_is_written_is_listed_and_read() {
        let store: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
        let backup = BackupStore::new(Arc::clone(&store), CLUSTER, Uuid([2; 16]));
        let mut tail = TailObject::default();
        assert!(tail.is_empty());
        // More ranges than the first read of the end holds.
        for partition in 0..3_000 {
            let batches = vec![Bytes::from(vec![partition as u8; 10]), Bytes::from("x")];
            tail.push(TailRange { partition, ..TailRange::default() }, batches);
        }
        assert_eq!(tail.bytes(), 33_000);
        backup.put_tail(tail, 40, 1_000).await.unwrap();
        // Before level 4, the name of a tail had no index.
        let unindexed = backup.key(&format!("{:020}-{}.tail", 900, Uuid([6; 16])));
        store.put(&unindexed, "x".into()).await.unwrap();
        backup.put_life(3, (Uuid([5; 16]), 17), 800).await.unwrap();
        let ends = vec![RestoreEnd {
            topic_id: Uuid([7; 16]),
            partition: 1,
            end_offset: 9,
            is_tiered: true,
            ..RestoreEnd::default()
        }];
        let point = RestorePoint { snapshot: Bytes::from("snapshot"), ends, ..Default::default() };
        backup.put_point(&point, 42, 2_000, None).await.unwrap();
        // Not ours.
        store.put(&Path::from(format!("{CLUSTER}/backup/notes.txt")), "x".into()).await.unwrap();

        // A restored cluster sees what the former one has written.
        let restored = BackupStore::new(store, CLUSTER, Uuid([3; 16]));
        let catalog = restored.catalog().await.unwrap();
        let life = Uuid([2; 16]);
        assert_eq!((catalog.store_ids(), catalog.next_life(0)), (&[life][..], 4));
        assert_eq!(catalog.unindexed_tails(life).map(|t| t.created_ms).collect::<Vec<_>>(), [900]);
        assert_eq!(restored.tails(life, 41).await.unwrap(), []);
        let found = [&restored.tails(life, 40).await.unwrap()[..], catalog.points()].concat();
        let kinds: Vec<_> =
            found.iter().map(|o| (o.kind, o.created_ms, o.metadata_index)).collect();
        assert_eq!(kinds, [(BackupKind::Tail, 1_000, 40), (BackupKind::RestorePoint, 2_000, 42)]);
        assert_eq!(restored.object(life, found[0].name()).unwrap().key, found[0].key);
        let ranges = restored.tail_ranges(&found[0]).await.unwrap();
        assert_eq!(ranges.len(), 3_000);
        let read = restored.read_tail(&found[0].key, &ranges[300]).await.unwrap();
        assert_eq!(read, [vec![300_u32 as u8; 10], b"x".to_vec()].concat());
        assert_eq!(restored.read_point(&found[1]).await.unwrap(), point);
    }
}
