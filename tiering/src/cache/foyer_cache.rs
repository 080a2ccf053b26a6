//! [`ChunkCache`] over foyer's hybrid cache.
//!
//! The configuration works around these properties of foyer 0.22.6. Its io_uring engine spins when
//! idle and treats short I/O as success, so we use the psync engine. Its LRU had a race, so we use
//! S3-FIFO, which also resists scans. It silently drops entries that do not fit the flush buffer,
//! so the buffer holds several chunks and a miss is never an error. Removal races with insertion,
//! so keys are immutable and nothing is removed.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use foyer::{
    BlockEngineConfig, Code, DefaultHasher, DeviceBuilder, Error, ErrorKind, FsDeviceBuilder,
    HybridCache, HybridCacheBuilder, HybridCacheBuilderPhaseStorage, HybridCachePolicy,
    PsyncIoEngineConfig, RecoverMode, S3FifoConfig,
};
use strandline_protocol::Uuid;
use strandline_supervisor::host::file_io;

use super::disk_thread::DiskThread;
use super::{CacheFiles, Chunk, ChunkCache, ChunkKey};
use crate::checksum::crc32c;
use crate::options::CHUNK_BYTES;

/// A disk that takes longer for a chunk hangs, and the store is faster.
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// Bytes of the marker, length and checksum in front of a value on the device.
const VALUE_HEADER_BYTES: usize = 12;
/// Marks a value of ours: format 1.
const VALUE_MAGIC: u32 = 0x5354_4331;

impl Code for ChunkKey {
    fn encode(&self, writer: &mut impl Write) -> foyer::Result<()> {
        writer.write_all(&self.object_id.0).map_err(Error::io_error)?;
        writer.write_all(&self.chunk.to_be_bytes()).map_err(Error::io_error)
    }

    fn decode(reader: &mut impl Read) -> foyer::Result<Self> {
        let (mut id, mut chunk) = ([0; 16], [0; 4]);
        reader.read_exact(&mut id).map_err(Error::io_error)?;
        reader.read_exact(&mut chunk).map_err(Error::io_error)?;
        Ok(Self { object_id: Uuid(id), chunk: u32::from_be_bytes(chunk) })
    }

    fn estimated_size(&self) -> usize {
        20
    }
}

impl Code for Chunk {
    fn encode(&self, writer: &mut impl Write) -> foyer::Result<()> {
        let length = u32::try_from(self.data().len()).expect("a chunk is at most 1 MiB");
        writer.write_all(&VALUE_MAGIC.to_be_bytes()).map_err(Error::io_error)?;
        writer.write_all(&length.to_be_bytes()).map_err(Error::io_error)?;
        writer.write_all(&crc32c(self.data()).to_be_bytes()).map_err(Error::io_error)?;
        writer.write_all(self.data()).map_err(Error::io_error)
    }

    fn decode(reader: &mut impl Read) -> foyer::Result<Self> {
        let mut word = || -> foyer::Result<u32> {
            let mut bytes = [0; 4];
            reader.read_exact(&mut bytes).map_err(Error::io_error)?;
            Ok(u32::from_be_bytes(bytes))
        };
        let (magic, length, checksum) = (word()?, word()? as usize, word()?);
        if magic != VALUE_MAGIC || length > CHUNK_BYTES {
            return Err(Error::new(ErrorKind::Parse, "not a chunk"));
        }
        let mut data = vec![0; length];
        reader.read_exact(&mut data).map_err(Error::io_error)?;
        (crc32c(&data) == checksum).then(|| Self::new(Bytes::from(data))).ok_or_else(|| {
            Error::new(ErrorKind::Parse, "a cached chunk does not match its checksum")
        })
    }

    fn estimated_size(&self) -> usize {
        VALUE_HEADER_BYTES + self.data().len()
    }
}

/// Chunks in memory, and perhaps on the local disk.
#[derive(Debug)]
pub(super) struct FoyerChunkCache {
    cache: HybridCache<ChunkKey, Chunk>,
    disk: Option<DiskThread>,
}

impl FoyerChunkCache {
    pub(super) async fn in_memory(memory_bytes: usize) -> Self {
        let cache = builder(memory_bytes).build().await;
        Self { cache: cache.expect("only a disk can fail"), disk: None }
    }

    /// Opens the cache with what an earlier process has left in the files. After a call of
    /// `on_failure`, it finds only what is in memory.
    pub(super) async fn on_disk(
        memory_bytes: usize,
        files: &CacheFiles,
        on_failure: impl FnOnce(String) + Send + 'static,
    ) -> io::Result<Self> {
        let size = |bytes| usize::try_from(bytes).map_err(io::Error::other);
        let (file_bytes, files) = (size(files.file_bytes())?, files.clone());
        let device = file_io(move || {
            let device = FsDeviceBuilder::new(&files.dir).with_capacity(size(files.allocate()?)?);
            device.build().map_err(io::Error::other)
        });
        let device = device.await?;
        let disk = DiskThread::start(Arc::clone(&device), on_failure)?;
        let builder = builder(memory_bytes)
            .with_spawner(disk.runtime.clone().into())
            .with_io_engine_config(PsyncIoEngineConfig::new())
            .with_engine_config(
                BlockEngineConfig::new(device)
                    .with_block_size(file_bytes)
                    .with_flushers(1)
                    .with_buffer_pool_size(8 * CHUNK_BYTES)
                    .with_submit_queue_size_threshold(16 * CHUNK_BYTES),
            )
            .with_recover_mode(RecoverMode::Quiet);
        let cache = disk.runtime.spawn(builder.build()).await?.map_err(io::Error::other)?;
        Ok(Self { cache, disk: Some(disk) })
    }
}

fn builder(memory_bytes: usize) -> HybridCacheBuilderPhaseStorage<ChunkKey, Chunk, DefaultHasher> {
    // One shard must hold several chunks, or every insertion evicts its neighbour.
    let shards = (memory_bytes / (8 * CHUNK_BYTES)).clamp(1, 8);
    HybridCacheBuilder::new()
        .with_name("strandline-chunks")
        .with_policy(HybridCachePolicy::WriteOnEviction)
        .with_flush_on_close(true)
        .memory(memory_bytes)
        .with_shards(shards)
        .with_eviction_config(S3FifoConfig::default())
        .with_weighter(|_: &ChunkKey, chunk: &Chunk| chunk.data().len() + 64)
        .storage()
}

#[async_trait]
impl ChunkCache for FoyerChunkCache {
    async fn get(&self, key: &ChunkKey) -> Option<Chunk> {
        if let Some(entry) = self.cache.memory().get(key) {
            return Some(entry.value().clone());
        }
        let disk = self.disk.as_ref().filter(|_| self.cache.contains(key))?;
        let (cache, key) = (self.cache.clone(), *key);
        let read = disk.runtime.spawn(async move { cache.get(&key).await });
        let Ok(read) = tokio::time::timeout(READ_TIMEOUT, read).await else {
            disk.fail(format!("a read has taken more than {READ_TIMEOUT:?}"));
            return None;
        };
        match read.ok()? {
            Ok(found) => found.map(|entry| entry.value().clone()),
            Err(error) => {
                tracing::debug!(?key, %error, "a cached chunk cannot be used");
                None
            }
        }
    }

    fn insert(&self, key: ChunkKey, chunk: Chunk) {
        self.cache.insert(key, chunk);
    }

    fn contains(&self, key: &ChunkKey) -> bool {
        self.cache.contains(key)
    }

    fn memory_bytes(&self) -> u64 {
        self.cache.memory().usage() as u64
    }

    async fn close(&self) {
        let (Some(disk), cache) = (&self.disk, self.cache.clone()) else { return };
        if let Ok(Err(error)) = disk.runtime.spawn(async move { cache.close().await }).await {
            tracing::debug!(%error, "the chunk cache did not close cleanly");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunk(seed: u8, length: usize) -> Chunk {
        let data: Bytes =
            (0..length).map(|i| (i as u8).wrapping_mul(31).wrapping_add(seed)).collect();
        Chunk::new(data)
    }

    fn key(chunk: u32) -> ChunkKey {
        ChunkKey { object_id: Uuid([9; 16]), chunk }
    }

    #[test]
    fn every_flipped_bit_of_a_stored_value_is_a_miss() {
        let mut stored = Vec::new();
        chunk(1, 200).encode(&mut stored).unwrap();
        assert_eq!(Chunk::decode(&mut stored.as_slice()).unwrap(), chunk(1, 200));
        for bit in 0..stored.len() * 8 {
            let mut damaged = stored.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(Chunk::decode(&mut damaged.as_slice()).is_err(), "bit {bit}");
        }
        for length in 0..stored.len() {
            assert!(Chunk::decode(&mut &stored[..length]).is_err(), "cut at {length}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn chunks_are_found_again_in_memory_and_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, journal) = (dir.path().to_owned(), std::sync::Weak::new());
        let files = CacheFiles { dir, bytes: 128 << 20, files_max: 8, journal };
        let open = || FoyerChunkCache::on_disk(8 * CHUNK_BYTES, &files, drop);
        let cache = open().await.unwrap();
        for n in 0..4 {
            cache.insert(key(n), chunk(n as u8, CHUNK_BYTES));
        }
        assert_eq!(cache.get(&key(3)).await, Some(chunk(3, CHUNK_BYTES)));
        cache.close().await;
        drop(cache);

        let again = open().await.unwrap();
        let mut found = 0;
        for n in 0..4 {
            if let Some(value) = again.get(&key(n)).await {
                assert_eq!(value, chunk(n as u8, CHUNK_BYTES));
                found += 1;
            }
        }
        assert!(found > 0, "nothing survived the restart");
        again.close().await;
    }
}
