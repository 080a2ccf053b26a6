//! The chunk cache: parts of objects, in memory and on the local disk.
//!
//! A cache may lose anything at any time, so [`ChunkCache`] treats a failure, a dropped entry and a
//! damaged entry as misses. What it does return is checked twice: a value from the device carries
//! its own CRC-32C, and the reader compares it with the checksums in the object's footer, so
//! neither a flipped bit nor a value under a wrong key is ever served.
//!
//! Keys are (object id, chunk number). Objects are immutable and ids are never used twice, so
//! nothing is invalidated. An erasure discards the whole cache.

mod current;
mod disk_thread;
mod files;
mod foyer_cache;

use std::path::PathBuf;

use async_trait::async_trait;
use bytes::Bytes;
use strandline_protocol::Uuid;
use strandline_supervisor::host::spawn_blocking;

pub(crate) use current::CurrentCache;
pub use files::CacheFiles;
use foyer_cache::FoyerChunkCache;

/// Names a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ChunkKey {
    /// The segment object.
    pub object_id: Uuid,
    /// Its chunk, counted from 0.
    pub chunk: u32,
}

/// The original bytes of a chunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chunk(Bytes);

impl Chunk {
    /// Takes bytes that match their checksums.
    pub fn new(data: Bytes) -> Self {
        Self(data)
    }

    /// The bytes.
    pub fn data(&self) -> &Bytes {
        &self.0
    }
}

/// A cache that may lose any chunk at any time.
#[async_trait]
pub trait ChunkCache: Send + Sync + std::fmt::Debug {
    /// Returns the chunk if it is cached and intact.
    async fn get(&self, key: &ChunkKey) -> Option<Chunk>;
    /// Offers a chunk.
    fn insert(&self, key: ChunkKey, chunk: Chunk);
    /// True if [`Self::get`] would probably find it. May be wrong both ways.
    fn contains(&self, key: &ChunkKey) -> bool;
    /// Bytes of chunks in memory.
    fn memory_bytes(&self) -> u64;
    /// Writes what is pending and stops. Later calls are harmless.
    async fn close(&self);
}

/// Removes a directory with all its contents, durably. It need not exist, and it may be a mount
/// point or a symbolic link, which are only emptied.
///
/// # Errors
/// If something in it cannot be removed.
pub async fn remove_directory(dir: PathBuf) -> std::io::Result<()> {
    let remove = move || {
        let entries = match std::fs::read_dir(&dir) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            match entry.file_type()?.is_dir() {
                true => std::fs::remove_dir_all(entry.path())?,
                false => std::fs::remove_file(entry.path())?,
            }
        }
        std::fs::File::open(&dir)?.sync_all()?;
        let _ = std::fs::remove_dir(&dir);
        Ok(())
    };
    spawn_blocking(remove).await?
}
