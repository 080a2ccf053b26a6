//! Reads chunks of objects: from what other reads have requested, from the cache, or with one GET
//! for adjacent chunks.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::future::{join_all, try_join_all};
use object_store::ObjectStore;
use parking_lot::Mutex;
use strandline_cache::BoundedCache;
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::spawn_owned;
use tokio::sync::{Semaphore, oneshot};

use super::slot::{Slot, Slots};
use crate::budget::{Budget, Reservation};
use crate::cache::{Chunk, ChunkCache, ChunkKey, CurrentCache};
use crate::error::TierError;
use crate::object::ObjectHandle;
use crate::options::CHUNK_BYTES;
use crate::store::{StoreJob, get_parts};

/// What a GET counts at least. It stands for the buffers of its connection, and so limits the
/// number of concurrent requests for small objects.
const GET_BYTES_MIN: usize = 128 << 10;

/// The most chunks that are remembered for having passed the cache by. They take about 10 MB.
const PASSED_MAX: usize = 1 << 16;

/// What a GET is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// A read waits for it. It takes memory only while it runs, so that two readers never wait for
    /// each other.
    Demand,
    /// A small object that a reader will soon look for in the cache.
    Cache,
    /// A sequential reader holds the chunks, which stay compressed until it gets near them.
    Stream,
}

/// Counters of a chunk reader.
#[derive(Debug, Default)]
pub(crate) struct ChunkReaderStats {
    pub(crate) cache_hits: AtomicU64,
    pub(crate) cache_misses: AtomicU64,
    pub(crate) fetched_bytes: AtomicU64,
}

/// Reads chunks. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ChunkReader {
    inner: Arc<Inner>,
}

struct Inner {
    store: Arc<dyn ObjectStore>,
    cache: CurrentCache,
    slots: Mutex<Slots>,
    /// Chunks that were read ahead once, and not cached. Most replays never come back, and would
    /// only displace what others use, and write to the journal's disk.
    passed: Mutex<BoundedCache<ChunkKey, ()>>,
    /// Limits the threads that decompress for sequential readers.
    decoders: Semaphore,
    /// Demand and read-ahead have separate budgets, so that abandoned read-ahead never blocks a
    /// reader.
    demand: Budget,
    ahead: Budget,
    stats: ChunkReaderStats,
}

impl ChunkReader {
    /// `budget_bytes` bound GETs in flight and chunks read ahead.
    pub(crate) fn new(
        store: Arc<dyn ObjectStore>,
        cache: CurrentCache,
        budget_bytes: usize,
    ) -> Self {
        let cached_chunks = cache.capacity_bytes() / CHUNK_BYTES;
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let inner = Inner {
            store,
            cache,
            slots: Mutex::default(),
            passed: Mutex::new(BoundedCache::new(cached_chunks.min(PASSED_MAX))),
            decoders: Semaphore::new(cores),
            demand: Budget::new(budget_bytes / 2),
            ahead: Budget::new(budget_bytes / 2),
            stats: ChunkReaderStats::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    pub(crate) fn cache(&self) -> &CurrentCache {
        &self.inner.cache
    }

    /// Chunks of one object, in order. Missing neighbours are fetched together.
    pub(crate) async fn chunks(
        &self,
        object: &Arc<ObjectHandle>,
        range: Range<u32>,
    ) -> Result<Vec<Chunk>, TierError> {
        let cache = self.inner.cache.open().await;
        // Holding what was found keeps it in the table.
        let mut found = Vec::with_capacity(range.len());
        for chunk in range.clone() {
            let slot = self.inner.slots.lock().get(&key_of(object, chunk));
            found.extend(match slot {
                Some(slot) => Some(slot),
                None => self.lookup(object, chunk, cache.as_deref()).await,
            });
        }
        let mut all = Vec::with_capacity(range.len());
        {
            let mut slots = self.inner.slots.lock();
            while let Some(chunk) = range.clone().nth(all.len()) {
                let get = |chunk| slots.get(&key_of(object, chunk));
                if let Some(slot) = get(chunk) {
                    all.push(slot);
                    continue;
                }
                let end = (chunk + 1..range.end).find(|it| get(*it).is_some()).unwrap_or(range.end);
                all.extend(self.request(&mut slots, object, chunk..end, Purpose::Demand));
            }
        }
        try_join_all(all.iter().map(|slot| slot.chunk())).await
    }

    /// Adds the chunks of `range` that are not in the cache to `held`, and requests the missing
    /// ones in GETs of `get_chunks`. Those at the end of the range wait until they fill a GET.
    /// False if the memory ran out.
    pub(super) fn read_ahead(
        &self,
        object: &Arc<ObjectHandle>,
        range: Range<u32>,
        get_chunks: u32,
        share: Option<&Budget>,
        held: &mut Vec<Arc<Slot>>,
    ) -> bool {
        let cache = self.inner.cache.opened();
        let is_cached =
            |chunk| cache.as_ref().is_some_and(|it| it.contains(&key_of(object, chunk)));
        let reserve = |chunk| self.reserve_chunk(object, chunk, share);
        let mut slots = self.inner.slots.lock();
        let mut chunk = range.start;
        while chunk < range.end {
            let get = |chunk| slots.get(&key_of(object, chunk));
            if let Some(slot) = get(chunk) {
                if !slot.reserve(|| reserve(chunk)) {
                    return false;
                }
                held.push(slot);
            } else if !is_cached(chunk) {
                let most = (chunk + get_chunks).min(object.footer.chunks());
                let is_near = |chunk: &u32| get(*chunk).is_some() || is_cached(*chunk);
                let end = (chunk + 1..most).find(is_near).unwrap_or(most);
                if end > range.end {
                    break;
                }
                let Some(memory) = (chunk..end).map(reserve).collect::<Option<Vec<_>>>() else {
                    return false;
                };
                let requested = self.request(&mut slots, object, chunk..end, Purpose::Stream);
                for (slot, memory) in requested.into_iter().zip(memory) {
                    slot.reserve(|| Some(memory));
                    held.push(slot);
                }
                chunk = end;
                continue;
            }
            chunk += 1;
        }
        true
    }

    /// Starts to fetch the only chunk of an object into the cache. False without memory for that.
    pub(super) fn prefetch_small(
        &self,
        object: &Arc<ObjectHandle>,
        share: Option<&Budget>,
    ) -> bool {
        let key = key_of(object, 0);
        let is_cached = self.inner.cache.opened().is_some_and(|cache| cache.contains(&key));
        let mut slots = self.inner.slots.lock();
        if is_cached || slots.get(&key).is_some() {
            return true;
        }
        self.reserve_chunk(object, 0, share).is_some_and(|memory| {
            self.request(&mut slots, object, 0..1, Purpose::Cache)[0].reserve(|| Some(memory))
        })
    }

    /// A slot for a chunk in which a reader continues, if there is memory. The cache may evict it.
    pub(super) fn keep(
        &self,
        object: &ObjectHandle,
        number: u32,
        chunk: Chunk,
        share: Option<&Budget>,
    ) -> Option<Arc<Slot>> {
        let slot = self.slot_of(key_of(object, number), chunk);
        slot.reserve(|| self.reserve_chunk(object, number, share)).then_some(slot)
    }

    fn reserve_chunk(
        &self,
        object: &ObjectHandle,
        chunk: u32,
        share: Option<&Budget>,
    ) -> Option<Reservation> {
        self.reserve_get(share, length(&object.footer.chunk_range(chunk)))
    }

    /// Takes memory for a GET ahead of its reader, if it is free now.
    pub(crate) fn reserve_get(&self, share: Option<&Budget>, bytes: usize) -> Option<Reservation> {
        self.inner.ahead.try_reserve_in(share, bytes.max(GET_BYTES_MIN))
    }

    /// Waits for the memory of a GET that a reader needs now.
    pub(crate) async fn reserve_demand(&self, bytes: usize) -> Reservation {
        self.inner.demand.reserve(bytes.max(GET_BYTES_MIN)).await
    }

    /// Returns a function that takes the only chunk of an object into the present cache, and the
    /// number of bytes that were fetched for it.
    pub(crate) async fn keeper(&self) -> impl FnOnce(ChunkKey, Chunk, u64) + use<> {
        let (inner, cache) = (Arc::clone(&self.inner), self.inner.cache.open().await);
        let cache = cache.as_ref().map(Arc::downgrade);
        move |key, chunk, fetched| {
            inner.stats.fetched_bytes.fetch_add(fetched, Ordering::Relaxed);
            if let Some(cache) = cache.as_ref().and_then(Weak::upgrade) {
                cache.insert(key, chunk);
            }
        }
    }

    /// The memory for reading ahead.
    pub(crate) fn ahead_budget(&self) -> &Budget {
        &self.inner.ahead
    }

    /// Bytes of chunks in the memory of the cache, if it was opened.
    pub(crate) fn cache_memory_bytes(&self) -> u64 {
        self.inner.cache.opened().map_or(0, |cache| cache.memory_bytes())
    }

    /// Own counters.
    pub(crate) fn stats(&self) -> &ChunkReaderStats {
        &self.inner.stats
    }

    /// Bytes of the budget in use.
    pub(crate) fn reserved_bytes(&self) -> usize {
        self.inner.demand.used() + self.inner.ahead.used()
    }

    /// Closes the cache.
    pub(crate) async fn close(&self) {
        if let Some(cache) = self.inner.cache.opened() {
            cache.close().await;
        }
    }

    async fn lookup(
        &self,
        object: &ObjectHandle,
        chunk: u32,
        cache: Option<&dyn ChunkCache>,
    ) -> Option<Arc<Slot>> {
        let key = key_of(object, chunk);
        let stats = &self.inner.stats;
        if let Some(cache) = cache
            && let Some(found) = cache.get(&key).await
            && let Ok(found) = object.verified(chunk, found.data())
        {
            stats.cache_hits.fetch_add(1, Ordering::Relaxed);
            return Some(self.slot_of(key, found));
        }
        stats.cache_misses.fetch_add(1, Ordering::Relaxed);
        None
    }

    fn slot_of(&self, key: ChunkKey, chunk: Chunk) -> Arc<Slot> {
        let mut slots = self.inner.slots.lock();
        slots.get(&key).unwrap_or_else(|| {
            let slot = slots.insert(key, std::future::ready(Ok(chunk)));
            slot.set_received(true);
            slot
        })
    }

    /// Starts one GET. It has a task of its own, and so continues when a fetch times out.
    fn request(
        &self,
        slots: &mut Slots,
        object: &Arc<ObjectHandle>,
        range: Range<u32>,
        purpose: Purpose,
    ) -> Vec<Arc<Slot>> {
        let get = Get {
            reader: Arc::clone(&self.inner),
            object: Arc::clone(object),
            cache: self.inner.cache.opened().as_ref().map(Arc::downgrade),
            job: StoreJob::current(),
            purpose,
        };
        let mut requested = Vec::with_capacity(range.len());
        let mut pending = Vec::with_capacity(range.len());
        for chunk in range.clone() {
            let (sender, stored) = oneshot::channel();
            let slot = slots.insert(key_of(object, chunk), get.clone().chunk(chunk, stored));
            requested.push(Arc::clone(&slot));
            pending.push(Pending { slot, sender });
        }
        spawn_owned(get.job.run(get.run(range, pending)));
        requested
    }
}

fn key_of(object: &ObjectHandle, chunk: u32) -> ChunkKey {
    ChunkKey { object_id: object.entry.object_id, chunk }
}

fn length(range: &Range<u64>) -> usize {
    (range.end - range.start) as usize
}

/// The stored bytes of a chunk.
type Stored = Result<Bytes, TierError>;

/// A chunk that the store has not sent yet.
struct Pending {
    slot: Arc<Slot>,
    sender: oneshot::Sender<Stored>,
}

impl Pending {
    fn finish(self, stored: Stored) {
        self.slot.set_received(stored.is_ok());
        // The slot has the receiver.
        let _ = self.sender.send(stored);
    }
}

/// One GET for adjacent chunks.
#[derive(Clone)]
struct Get {
    reader: Arc<Inner>,
    object: Arc<ObjectHandle>,
    /// The cache when it began, so that nothing gets into the new one after an erasure.
    cache: Option<Weak<dyn ChunkCache>>,
    job: StoreJob,
    purpose: Purpose,
}

impl Get {
    async fn run(self, range: Range<u32>, pending: Vec<Pending>) {
        let Self { reader, object, purpose, .. } = self;
        let _memory = match purpose {
            Purpose::Demand => Some(reader.demand.reserve(range.len() * CHUNK_BYTES).await),
            Purpose::Cache | Purpose::Stream => None,
        };
        let cached: Vec<_> = match purpose {
            Purpose::Stream => Vec::new(),
            _ => pending.iter().map(|it| Arc::clone(&it.slot)).collect(),
        };
        let start = object.stored_range(&range).start;
        let lengths =
            range.map(|chunk| length(&object.stored_range(&(chunk..chunk + 1)))).collect();
        let mut pending = pending.into_iter();
        let deliver = |stored: Bytes| {
            reader.stats.fetched_bytes.fetch_add(stored.len() as u64, Ordering::Relaxed);
            if let Some(chunk) = pending.next() {
                chunk.finish(Ok(stored));
            }
        };
        if let Err(error) = get_parts(&*reader.store, &object.key, start, lengths, deliver).await {
            pending.for_each(|chunk| chunk.finish(Err(error.clone())));
        }
        join_all(cached.iter().map(|slot| slot.chunk())).await;
    }

    async fn chunk(
        self,
        chunk: u32,
        stored: oneshot::Receiver<Stored>,
    ) -> Result<Chunk, TierError> {
        let stored = stored.await.unwrap_or(Err(TierError::Closed))?;
        // In a task, because a read that gives up must not keep a decoder's turn.
        let decoding = spawn_owned(self.job.run(self.decode(chunk, stored)));
        decoding.await.unwrap_or(Err(TierError::Closed))
    }

    async fn decode(self, number: u32, stored: Bytes) -> Result<Chunk, TierError> {
        let chunk = match self.decompress(number, stored).await {
            // The bytes may have been damaged in transit.
            Err(TierError::Corrupt { .. }) => {
                let again =
                    Box::pin(self.object.read_once(&*self.reader.store, number..number + 1));
                again.await?.pop().ok_or(TierError::Closed)?
            }
            other => other?,
        };
        let key = key_of(&self.object, number);
        if let Some(cache) = self.cache.as_ref().and_then(Weak::upgrade)
            && (self.purpose != Purpose::Stream || self.has_passed_before(key))
        {
            cache.insert(key, chunk.clone());
        }
        Ok(chunk)
    }

    async fn decompress(&self, chunk: u32, stored: Bytes) -> Result<Chunk, TierError> {
        let object = Arc::clone(&self.object);
        if stored.len() == length(&object.footer.chunk_range(chunk)) {
            return object.verified(chunk, &stored);
        }
        let _turn = match self.purpose {
            Purpose::Stream => self.reader.decoders.acquire().await.ok(),
            Purpose::Demand | Purpose::Cache => None,
        };
        let from = object.stored_range(&(chunk..chunk + 1)).start;
        // It takes a millisecond, for which a request on the same thread must not wait.
        let decoding = spawn_blocking(move || object.chunk_in(chunk, &stored, from));
        decoding.await.unwrap_or(Err(TierError::Closed))
    }

    fn has_passed_before(&self, key: ChunkKey) -> bool {
        let mut passed = self.reader.passed.lock();
        let has_passed = passed.get(&key).is_some();
        passed.insert(key, (), 1);
        has_passed
    }
}
