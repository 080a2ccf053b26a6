//! Footers of objects, cached.

use std::sync::Arc;

use bytes::Bytes;
use object_store::ObjectStore;
use object_store::path::Path;
use parking_lot::Mutex;
use strandline_cache::BoundedCache;
use strandline_protocol::{TopicPartition, Uuid};

use super::chunk_reader::ChunkReader;
use super::single_flight::{Flight, SingleFlight};
use crate::budget::Reservation;
use crate::cache::ChunkKey;
use crate::error::{TierError, reread_if_corrupt};
use crate::format::SegmentEntry;
use crate::object::{Footer, Keys, ObjectHandle};
use crate::options::CHUNK_BYTES;
use crate::store::get_exact;

/// Maximum stored size of a footer, far above what is ever written.
const FOOTER_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Opens objects.
pub(crate) struct FooterReader {
    store: Arc<dyn ObjectStore>,
    keys: Keys,
    chunks: ChunkReader,
    handles: Arc<Mutex<BoundedCache<Uuid, Arc<ObjectHandle>>>>,
    flights: SingleFlight<Uuid, Arc<ObjectHandle>>,
}

/// Whether an object is read whole when it is opened: a second GET would take longer than that.
pub(super) fn is_small(entry: &SegmentEntry) -> bool {
    entry.object_bytes.max(entry.data_bytes) <= CHUNK_BYTES as i64
}

/// The bytes of the GET that opens an object.
pub(super) fn opening_bytes(entry: &SegmentEntry) -> usize {
    let from = if is_small(entry) { 0 } else { entry.footer_position };
    usize::try_from(entry.object_bytes.saturating_sub(from)).unwrap_or(0)
}

impl FooterReader {
    pub(crate) fn new(
        store: Arc<dyn ObjectStore>,
        keys: Keys,
        chunks: ChunkReader,
        footer_cache_bytes: usize,
    ) -> Self {
        let handles = Arc::new(Mutex::new(BoundedCache::new(footer_cache_bytes)));
        Self { store, keys, chunks, handles, flights: SingleFlight::new() }
    }

    /// The object of an entry with its footer, from memory or with one GET. The batches of a small
    /// object come with that GET, and go into the chunk cache.
    pub(crate) async fn open(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
    ) -> Result<Arc<ObjectHandle>, TierError> {
        let handle = match self.cached(entry) {
            Some(handle) => handle,
            None => self.start(tp, entry, None).await?,
        };
        same_entry(handle, entry)
    }

    /// The object of an entry, if it is open.
    pub(super) fn cached(&self, entry: &SegmentEntry) -> Option<Arc<ObjectHandle>> {
        self.handles.lock().get(&entry.object_id)
    }

    /// Begins to open an object, unless that has begun. Without `memory` it waits for some.
    pub(super) fn start(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
        memory: Option<Reservation>,
    ) -> Flight<Arc<ObjectHandle>> {
        self.flights.join(entry.object_id, || {
            let (store, handles) = (Arc::clone(&self.store), Arc::clone(&self.handles));
            let (key, entry, chunks) =
                (self.keys.object(tp, entry), entry.clone(), self.chunks.clone());
            async move {
                // Another request may have finished since the caller looked.
                if let Some(handle) = handles.lock().get(&entry.object_id) {
                    return Ok(handle);
                }
                let _memory = match memory {
                    Some(memory) => memory,
                    None => chunks.reserve_demand(opening_bytes(&entry)).await,
                };
                let handle =
                    reread_if_corrupt(|| load(store.as_ref(), &chunks, &key, &entry)).await?;
                handles.lock().insert(entry.object_id, Arc::clone(&handle), handle.footer.weight());
                Ok(handle)
            }
        })
    }

    /// Waits for the objects that are being opened.
    pub(super) async fn settle(&self) {
        self.flights.settle().await;
    }
}

/// Checks that an object id is not used twice, which all caching by id relies on.
fn same_entry(
    handle: Arc<ObjectHandle>,
    entry: &SegmentEntry,
) -> Result<Arc<ObjectHandle>, TierError> {
    // A clone's entry names the topic that owns the object, and retention changes the merge state.
    let identity = |entry: &SegmentEntry| {
        (entry.base_offset, entry.end_offset, entry.object_bytes, entry.footer_checksum)
    };
    if identity(&handle.entry) == identity(entry) {
        return Ok(handle);
    }
    Err(TierError::corrupt("manifest", &handle.key, "two entries refer to one object id"))
}

async fn load(
    store: &dyn ObjectStore,
    chunks: &ChunkReader,
    key: &Path,
    entry: &SegmentEntry,
) -> Result<Arc<ObjectHandle>, TierError> {
    if !is_small(entry) {
        let footer = load_footer(store, key, entry).await?;
        return Ok(Arc::new(ObjectHandle { key: key.clone(), entry: entry.clone(), footer }));
    }
    let keep = chunks.keeper().await;
    let (object, stored) = load_whole(store, key, entry).await?;
    // Damaged batches are reported by the read that needs them.
    if let Ok(chunk) = object.chunk_in(0, &stored, 0) {
        keep(ChunkKey { object_id: entry.object_id, chunk: 0 }, chunk, stored.len() as u64);
    }
    Ok(Arc::new(object))
}

/// Reads an object with one GET. Returns it with all its stored bytes.
pub(crate) async fn load_whole(
    store: &dyn ObjectStore,
    key: &Path,
    entry: &SegmentEntry,
) -> Result<(ObjectHandle, Bytes), TierError> {
    let range = 0..entry.object_bytes.unsigned_abs();
    let stored = get_exact(store, key, range, usize::MAX).await?.pop().unwrap_or_default();
    let tail = usize::try_from(entry.footer_position).ok().and_then(|at| stored.get(at..));
    // A copy, so that the footer does not keep the batches in memory.
    let footer = Footer::open(key, entry, &Bytes::copy_from_slice(tail.unwrap_or_default()))?;
    Ok((ObjectHandle { key: key.clone(), entry: entry.clone(), footer }, stored))
}

/// Reads the footer of an entry from the store.
pub(crate) async fn load_footer(
    store: &dyn ObjectStore,
    key: &Path,
    entry: &SegmentEntry,
) -> Result<Footer, TierError> {
    let range = match (u64::try_from(entry.footer_position), u64::try_from(entry.object_bytes)) {
        (Ok(start), Ok(end)) if start < end && end - start <= FOOTER_BYTES_MAX => start..end,
        _ => {
            return Err(TierError::corrupt(
                "manifest entry",
                key,
                "the footer position is invalid",
            ));
        }
    };
    let stored = get_exact(store, key, range, usize::MAX).await?;
    let stored = stored.into_iter().next().unwrap_or_default();
    Footer::open(key, entry, &stored)
}
