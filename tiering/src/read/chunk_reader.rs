//! Reads chunks of objects: from requests in flight, from the cache, or with one GET for adjacent
//! chunks.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use futures::FutureExt;
use object_store::ObjectStore;
use parking_lot::Mutex;
use strandline_protocol::Uuid;
use strandline_supervisor::spawn_owned;
use tokio::sync::OnceCell;

use super::single_flight::Flight;
use crate::budget::{Budget, Reservation};
use crate::cache::{
    Chunk, ChunkCache, ChunkCacheStats, ChunkKey, FoyerChunkCache, remove_directory,
};
use crate::error::TierError;
use crate::object::ObjectHandle;
use crate::options::{CHUNK_BYTES, ChunkCacheOptions};
use crate::store::StoreJob;

/// What a GET counts at least. It stands for the buffers of its connection, and so limits the
/// number of concurrent requests for small objects.
const GET_BYTES_MIN: usize = 128 << 10;

/// Neighbouring chunks that came, or will come, with one GET.
#[derive(Debug)]
pub(crate) struct Fetched {
    chunks: Vec<Chunk>,
    /// Held by read-ahead data until it is read or dropped. An on-demand read reserves memory only
    /// during the GET: its reader already has a reservation for the response, and two readers must
    /// not wait for each other.
    _reservation: Option<Reservation>,
}

/// A group of chunks that is being fetched or has arrived.
#[derive(Clone)]
pub(crate) struct Group {
    pub(crate) object_id: Uuid,
    pub(crate) range: Range<u32>,
    /// `None` if the chunks are in the cache: nothing to wait for, and nothing held.
    flight: Option<Flight<Arc<Fetched>>>,
}

impl Group {
    /// Waits for one of its chunks.
    pub(crate) async fn chunk(&self, chunk: u32) -> Result<Chunk, TierError> {
        let Some(flight) = self.flight.clone() else {
            return Err(TierError::Closed);
        };
        let fetched = flight.await?;
        let at = (chunk - self.range.start) as usize;
        fetched.chunks.get(at).cloned().ok_or(TierError::Closed)
    }
}

/// The chunks that a sequential reader already holds or has requested.
#[derive(Clone, Default)]
pub(crate) struct Nearby {
    pub(crate) groups: Vec<Group>,
    pub(crate) current: Vec<(ChunkKey, Chunk)>,
}

/// Counters of a chunk reader.
#[derive(Debug, Default)]
pub(crate) struct ChunkReaderStats {
    pub(crate) cache_hits: AtomicU64,
    pub(crate) cache_misses: AtomicU64,
    pub(crate) cache_damaged: AtomicU64,
    pub(crate) fetched_bytes: AtomicU64,
}

/// Opens the cache at the first read.
type CacheCell = OnceCell<Option<Arc<dyn ChunkCache>>>;

/// Reads chunks. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ChunkReader {
    inner: Arc<Inner>,
}

struct Inner {
    store: Arc<dyn ObjectStore>,
    options: ChunkCacheOptions,
    /// Replaced when the cache is discarded.
    cache: Mutex<Arc<CacheCell>>,
    flights: Mutex<HashMap<ChunkKey, Group>>,
    /// Demand and read-ahead have separate budgets, so that abandoned read-ahead never blocks a
    /// reader.
    demand: Budget,
    ahead: Budget,
    stats: ChunkReaderStats,
}

impl Inner {
    /// The cache, if it was opened.
    fn opened_cache(&self) -> Option<Arc<dyn ChunkCache>> {
        self.cache.lock().get().cloned().flatten()
    }
}

impl ChunkReader {
    /// `budget_bytes` bound GETs in flight and chunks read ahead.
    pub(crate) fn new(
        store: Arc<dyn ObjectStore>,
        options: ChunkCacheOptions,
        budget_bytes: usize,
    ) -> Self {
        let inner = Inner {
            store,
            options,
            cache: Mutex::default(),
            flights: Mutex::default(),
            demand: Budget::new(budget_bytes / 2),
            ahead: Budget::new(budget_bytes / 2),
            stats: ChunkReaderStats::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Uses a given cache instead of opening one; for tests and for embedders with their own.
    pub(crate) fn with_cache(self, cache: Arc<dyn ChunkCache>) -> Self {
        // A second cache is refused by the cell; the first one stays.
        let _ = self.inner.cache.lock().set(Some(cache));
        self
    }

    /// Chunks of one object, in order. Missing neighbours are fetched together.
    pub(crate) async fn chunks(
        &self,
        object: &Arc<ObjectHandle>,
        range: Range<u32>,
        nearby: impl Fn() -> Nearby,
    ) -> Result<Vec<Chunk>, TierError> {
        let cache = self.cache().await;
        let mut found: Vec<Found> = Vec::with_capacity(range.len());
        let at_hand = nearby();
        for chunk in range.clone() {
            found.push(self.lookup(object, chunk, &at_hand, cache.as_deref()).await);
        }
        // During the cache lookup, read-ahead may have started to fetch the same chunks.
        let at_hand = nearby();
        for (chunk, slot) in range.clone().zip(&mut found) {
            if matches!(slot, Found::Missing)
                && let Some(near) = self.at_hand(object, chunk, &at_hand)
            {
                *slot = near;
            }
        }
        self.fetch_missing(object, range.start, &mut found);
        let mut chunks = Vec::with_capacity(found.len());
        for (chunk, found) in range.zip(found) {
            chunks.push(match found {
                Found::Here(chunk) => chunk,
                Found::Coming(group) => group.chunk(chunk).await?,
                Found::Missing => return Err(TierError::Closed),
            });
        }
        Ok(chunks)
    }

    /// Starts to fetch what is missing of `range` ahead of its reader, as far as the budget allows.
    /// Returns what has to be kept until it is read, and false if the budget was empty.
    pub(crate) fn prefetch(
        &self,
        object: &Arc<ObjectHandle>,
        range: Range<u32>,
        share: Option<&Budget>,
    ) -> (Vec<Group>, bool) {
        let cache = self.inner.opened_cache();
        let mut groups = Vec::new();
        let mut at = range.start;
        while at < range.end {
            let key = ChunkKey { object_id: object.entry.object_id, chunk: at };
            if let Some(group) = self.inner.flights.lock().get(&key).cloned() {
                at = group.range.end;
                groups.push(group);
                continue;
            }
            if cache.as_ref().is_some_and(|cache| cache.contains(&key)) {
                let range = at..at + 1;
                groups.push(Group { object_id: key.object_id, range, flight: None });
                at += 1;
                continue;
            }
            let mut end = at + 1;
            while end < range.end && !self.is_near(object, end, cache.as_deref()) {
                end += 1;
            }
            let bytes =
                object.footer.chunk_range(end - 1).end - object.footer.chunk_range(at).start;
            let Some(reservation) = self.reserve_get(share, bytes as usize) else {
                return (groups, false);
            };
            groups.push(self.start(object, at..end, Some(reservation)));
            at = end;
        }
        (groups, true)
    }

    /// Takes memory for what a reader keeps for its next read, if it is free now.
    pub(crate) fn reserve_ahead(
        &self,
        share: Option<&Budget>,
        bytes: usize,
    ) -> Option<Reservation> {
        self.inner.ahead.try_reserve_in(share, bytes)
    }

    /// Takes memory for a GET ahead of its reader, if it is free now.
    pub(crate) fn reserve_get(&self, share: Option<&Budget>, bytes: usize) -> Option<Reservation> {
        self.reserve_ahead(share, bytes.max(GET_BYTES_MIN))
    }

    /// Waits for the memory of a GET that a reader needs now.
    pub(crate) async fn reserve_demand(&self, bytes: usize) -> Reservation {
        self.inner.demand.reserve(bytes.max(GET_BYTES_MIN)).await
    }

    /// Returns a function that takes the only chunk of an object into the present cache, and the
    /// number of bytes that were fetched for it.
    pub(crate) async fn keeper(&self) -> impl FnOnce(ChunkKey, Chunk, u64) + use<> {
        let (inner, cache) = (Arc::clone(&self.inner), self.cache().await);
        let cache = cache.as_ref().map(Arc::downgrade);
        move |key, chunk, fetched| {
            inner.stats.fetched_bytes.fetch_add(fetched, Ordering::Relaxed);
            if let Some(cache) = cache.as_ref().and_then(Weak::upgrade) {
                cache.insert(key, chunk);
            }
        }
    }

    /// The size of the budget for reading ahead.
    pub(crate) fn ahead_capacity(&self) -> usize {
        self.inner.ahead.capacity()
    }

    /// Counters of the cache, if it was opened.
    pub(crate) fn cache_stats(&self) -> ChunkCacheStats {
        self.inner.opened_cache().map(|cache| cache.stats()).unwrap_or_default()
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
        if let Some(cache) = self.inner.opened_cache() {
            cache.close().await;
        }
    }

    /// Discards the cache and removes its directory, durably. Reads continue without a cache
    /// meanwhile, and the next one opens a new cache. GETs in flight fill only the old one.
    pub(crate) async fn discard_cache(&self) -> std::io::Result<()> {
        let absent = Arc::new(CacheCell::new_with(Some(None)));
        let old = std::mem::replace(&mut *self.inner.cache.lock(), absent);
        // Waits for a read that is opening it, and keeps others from doing so.
        if let Some(cache) = old.get_or_init(|| async { None }).await {
            cache.close().await;
        }
        let removed = match self.inner.options.dir.clone() {
            Some(dir) => remove_directory(dir).await,
            None => Ok(()),
        };
        *self.inner.cache.lock() = Arc::default();
        removed
    }

    async fn cache(&self) -> Option<Arc<dyn ChunkCache>> {
        let open = || async {
            match FoyerChunkCache::open(&self.inner.options).await {
                Ok(cache) => Some(Arc::new(cache) as Arc<dyn ChunkCache>),
                Err(error) => {
                    tracing::warn!("{}; remote reads continue without the cache", error.explain());
                    None
                }
            }
        };
        let cell = Arc::clone(&self.inner.cache.lock());
        cell.get_or_init(open).await.clone()
    }

    async fn lookup(
        &self,
        object: &ObjectHandle,
        chunk: u32,
        nearby: &Nearby,
        cache: Option<&dyn ChunkCache>,
    ) -> Found {
        let key = ChunkKey { object_id: object.entry.object_id, chunk };
        if let Some(near) = self.at_hand(object, chunk, nearby) {
            return near;
        }
        let stats = &self.inner.stats;
        if let Some(cache) = cache
            && let Some(found) = cache.get(&key).await
        {
            let expected = object.footer.chunk_range(chunk);
            let whole = found.data().len() as u64 == expected.end - expected.start;
            if whole && found.checksum() == object.footer.chunk_checksum(chunk) {
                stats.cache_hits.fetch_add(1, Ordering::Relaxed);
                return Found::Here(found);
            }
            stats.cache_damaged.fetch_add(1, Ordering::Relaxed);
        }
        stats.cache_misses.fetch_add(1, Ordering::Relaxed);
        Found::Missing
    }

    /// Finds a chunk without a cache lookup, if the reader holds it or it is being fetched.
    fn at_hand(&self, object: &ObjectHandle, chunk: u32, nearby: &Nearby) -> Option<Found> {
        let key = ChunkKey { object_id: object.entry.object_id, chunk };
        if let Some((_, data)) = nearby.current.iter().find(|(current, _)| *current == key) {
            return Some(Found::Here(data.clone()));
        }
        let covers = |group: &&Group| {
            group.flight.is_some()
                && group.object_id == key.object_id
                && group.range.contains(&chunk)
        };
        let kept = nearby.groups.iter().find(covers).cloned();
        let group = kept.or_else(|| self.inner.flights.lock().get(&key).cloned())?;
        Some(Found::Coming(group))
    }

    /// Starts one GET for each run of missing chunks.
    fn fetch_missing(&self, object: &Arc<ObjectHandle>, first: u32, found: &mut [Found]) {
        let mut at = 0;
        while at < found.len() {
            if !matches!(found[at], Found::Missing) {
                at += 1;
                continue;
            }
            let run =
                found[at..].iter().take_while(|found| matches!(found, Found::Missing)).count();
            let start = first + u32::try_from(at).unwrap_or(u32::MAX);
            let group = self.start(object, start..start + u32::try_from(run).unwrap_or(0), None);
            for (i, slot) in found[at..at + run].iter_mut().enumerate() {
                // Another reader may have started a flight for a part of the run meanwhile: join
                // it.
                let chunk = start + u32::try_from(i).unwrap_or(u32::MAX);
                let key = ChunkKey { object_id: object.entry.object_id, chunk };
                let joined = self.inner.flights.lock().get(&key).cloned();
                *slot = Found::Coming(joined.unwrap_or_else(|| group.clone()));
            }
            at += run;
        }
    }

    fn is_near(&self, object: &ObjectHandle, chunk: u32, cache: Option<&dyn ChunkCache>) -> bool {
        let key = ChunkKey { object_id: object.entry.object_id, chunk };
        self.inner.flights.lock().contains_key(&key)
            || cache.is_some_and(|cache| cache.contains(&key))
    }

    fn start(
        &self,
        object: &Arc<ObjectHandle>,
        range: Range<u32>,
        reservation: Option<Reservation>,
    ) -> Group {
        let mut flights = self.inner.flights.lock();
        let key = |chunk| ChunkKey { object_id: object.entry.object_id, chunk };
        if let Some(group) = flights.get(&key(range.start))
            && group.range == range
        {
            return group.clone();
        }
        let guard = FlightGuard {
            inner: Arc::clone(&self.inner),
            object_id: object.entry.object_id,
            range: range.clone(),
        };
        let (object_of_task, range_of_task) = (Arc::clone(object), range.clone());
        let cache = self.inner.opened_cache().as_ref().map(Arc::downgrade);
        let task = spawn_owned(StoreJob::current().run(async move {
            let guard = guard;
            fetch(&guard.inner, &object_of_task, range_of_task, reservation, cache).await
        }));
        let flight: Flight<Arc<Fetched>> =
            async move { task.await.unwrap_or(Err(TierError::Closed)) }.boxed().shared();
        let group =
            Group { object_id: object.entry.object_id, range: range.clone(), flight: Some(flight) };
        for chunk in range {
            flights.entry(key(chunk)).or_insert_with(|| group.clone());
        }
        group
    }
}

enum Found {
    Here(Chunk),
    Coming(Group),
    Missing,
}

/// Takes a group out of the flights when its task ends, however it ends.
struct FlightGuard {
    inner: Arc<Inner>,
    object_id: Uuid,
    range: Range<u32>,
}

impl Drop for FlightGuard {
    fn drop(&mut self) {
        let mut flights = self.inner.flights.lock();
        for chunk in self.range.clone() {
            let key = ChunkKey { object_id: self.object_id, chunk };
            if flights.get(&key).is_some_and(|group| group.range == self.range) {
                flights.remove(&key);
            }
        }
    }
}

async fn fetch(
    inner: &Inner,
    object: &Arc<ObjectHandle>,
    range: Range<u32>,
    reservation: Option<Reservation>,
    cache: Option<Weak<dyn ChunkCache>>,
) -> Result<Arc<Fetched>, TierError> {
    let _in_flight = match reservation {
        Some(_) => None,
        None => Some(inner.demand.reserve(range.len() * CHUNK_BYTES).await),
    };
    let chunks = object.read_chunks(inner.store.as_ref(), &range).await?;
    let stored = object.stored_range(&range);
    inner.stats.fetched_bytes.fetch_add(stored.end - stored.start, Ordering::Relaxed);
    if let Some(cache) = cache.as_ref().and_then(Weak::upgrade) {
        for (chunk, value) in range.zip(&chunks) {
            cache.insert(ChunkKey { object_id: object.entry.object_id, chunk }, value.clone());
        }
    }
    Ok(Arc::new(Fetched { chunks, _reservation: reservation }))
}
