//! Opens the chunk cache at the first read, and replaces it when its disk fails or recovers.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use strandline_supervisor::host::spawn_blocking;
use tokio::sync::OnceCell;

use super::{CacheFiles, ChunkCache, FoyerChunkCache, remove_directory};
use crate::options::ChunkCacheOptions;

/// How long the cache uses only memory after it could not use the disk.
const DISK_PAUSE: Duration = Duration::from_mins(10);

/// How long reads wait for the files to be allocated and opened.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// One cache, from before it is opened until it is replaced.
#[derive(Debug, Default)]
struct Generation {
    cache: OnceCell<Option<Arc<dyn ChunkCache>>>,
    /// It began while the disk was not to be used.
    is_paused: bool,
}

/// The cache that reads use now.
#[derive(Debug)]
pub(crate) struct CurrentCache {
    options: ChunkCacheOptions,
    generation: Mutex<Arc<Generation>>,
    failure: Arc<DiskFailure>,
}

impl CurrentCache {
    /// Uses `given` instead of opening a cache, if there is one.
    pub(crate) fn new(
        options: ChunkCacheOptions,
        given: Option<Arc<dyn ChunkCache>>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let first = Generation { cache: OnceCell::new_with(given.map(Some)), is_paused: false };
        Self {
            options,
            generation: Mutex::new(Arc::new(first)),
            failure: Arc::new(DiskFailure { clock, last: Mutex::default() }),
        }
    }

    /// The cache, which is opened if necessary. `None` while it is being discarded.
    pub(crate) async fn open(&self) -> Option<Arc<dyn ChunkCache>> {
        let generation = {
            let is_paused = self.disk_failure().is_some();
            let mut generation = self.generation.lock();
            let is_open = generation.cache.get().is_some_and(Option::is_some);
            if is_open && generation.is_paused != is_paused {
                *generation = Arc::new(Generation { cache: OnceCell::new(), is_paused });
            }
            Arc::clone(&generation)
        };
        let open = || async {
            let on_disk = match &self.options.files {
                Some(files) if !generation.is_paused => Box::pin(self.open_on_disk(files)).await,
                _ => None,
            };
            let cache = match on_disk {
                Some(cache) => cache,
                None => Box::pin(FoyerChunkCache::in_memory(self.options.memory_bytes)).await,
            };
            Some(Arc::new(cache) as Arc<dyn ChunkCache>)
        };
        generation.cache.get_or_init(open).await.clone()
    }

    async fn open_on_disk(&self, files: &CacheFiles) -> Option<FoyerChunkCache> {
        let (failure, own_files) = (Arc::clone(&self.failure), files.clone());
        let on_failure = move |cause| {
            failure.record(cause);
            if let Err(error) = own_files.remove() {
                tracing::warn!(%error, "cannot remove the files of the read cache");
            }
        };
        let opened = FoyerChunkCache::on_disk(self.options.memory_bytes, files, on_failure.clone());
        match tokio::time::timeout(OPEN_TIMEOUT, opened).await {
            Ok(Ok(cache)) => return Some(cache),
            Ok(Err(error)) => drop(spawn_blocking(move || on_failure(error.to_string())).await),
            // Removing the files would hang too.
            Err(_) => self.failure.record(format!("opening has taken more than {OPEN_TIMEOUT:?}")),
        }
        None
    }

    /// The most bytes that it holds.
    pub(crate) fn capacity_bytes(&self) -> usize {
        let on_disk = self.options.files.as_ref().map_or(0, |files| files.bytes);
        self.options.memory_bytes.saturating_add(on_disk.try_into().unwrap_or(usize::MAX))
    }

    /// The cache, if it was opened.
    pub(crate) fn opened(&self) -> Option<Arc<dyn ChunkCache>> {
        self.generation.lock().cache.get().cloned().flatten()
    }

    /// Why the cache does not use the disk at the moment.
    pub(crate) fn disk_failure(&self) -> Option<String> {
        let last = self.failure.last.lock();
        let (time, cause) = last.as_ref()?;
        (self.failure.clock.monotonic() < *time + DISK_PAUSE).then(|| cause.clone())
    }

    /// Discards the cache and removes its directory, durably. Reads continue without a cache
    /// meanwhile, and the next one opens a new cache. GETs in flight fill only the old one.
    pub(crate) async fn discard(&self) -> std::io::Result<()> {
        let absent = Generation { cache: OnceCell::new_with(Some(None)), is_paused: false };
        let old = std::mem::replace(&mut *self.generation.lock(), Arc::new(absent));
        // Waits for a read that is opening it, and keeps others from doing so.
        if let Some(cache) = old.cache.get_or_init(|| async { None }).await {
            cache.close().await;
        }
        let removed = match &self.options.files {
            Some(files) => remove_directory(files.dir.clone()).await,
            None => Ok(()),
        };
        *self.generation.lock() = Arc::default();
        removed
    }
}

/// When the cache last could not use the disk, and why.
#[derive(Debug)]
struct DiskFailure {
    clock: Arc<dyn Clock>,
    last: Mutex<Option<(Duration, String)>>,
}

impl DiskFailure {
    fn record(&self, cause: String) {
        tracing::warn!(cause, "the read cache uses only memory for ten minutes");
        *self.last.lock() = Some((self.clock.monotonic(), cause));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Weak;

    use strandline_protocol::Uuid;
    use strandline_protocol::clock::ManualClock;

    use super::*;
    use crate::cache::{Chunk, ChunkKey};

    #[tokio::test]
    async fn memory_serves_while_the_disk_cannot_and_the_disk_is_tried_again() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("cache");
        std::fs::write(&dir, "not a directory").unwrap();
        let files = CacheFiles { dir: dir.clone(), bytes: 1, files_max: 4, journal: Weak::new() };
        let options = ChunkCacheOptions { memory_bytes: 8 << 20, files: Some(files) };
        let clock = Arc::new(ManualClock::new(0));
        let current = CurrentCache::new(options, None, clock.clone());
        current.open().await.unwrap();
        assert!(current.disk_failure().is_some());

        std::fs::remove_file(&dir).unwrap();
        let key = ChunkKey { object_id: Uuid([1; 16]), chunk: 0 };
        current.open().await.unwrap().insert(key, Chunk::new("chunk".into()));
        assert!(current.open().await.unwrap().get(&key).await.is_some());
        assert!(!dir.exists());

        clock.advance(DISK_PAUSE);
        current.open().await.unwrap();
        assert_eq!(current.disk_failure(), None);
        assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 4, "foyer uses the prepared files");
    }
}
