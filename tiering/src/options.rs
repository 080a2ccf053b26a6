//! Everything about the tier that can be set. The broker fills it from its registry; nothing here
//! reads files.

use std::time::Duration;

use strandline_protocol::Uuid;

use crate::cache::CacheFiles;
use crate::store::Bucket;

/// Bytes of a chunk: what is cached and fetched as one unit. A multiple of [`BLOCK_BYTES`].
pub const CHUNK_BYTES: usize = 1024 * 1024;
/// Bytes of a block: what one checksum in a footer covers.
pub const BLOCK_BYTES: usize = 256 * 1024;

/// Uploads at once with little memory.
const UPLOADS_MIN: usize = 3;
/// Most uploads at once.
const UPLOADS_MAX: usize = 64;
/// Most requests of one object at once: all parts of a segment of 1 GiB.
const PARTS_MAX: usize = 64;

const _: () = assert!(CHUNK_BYTES.is_multiple_of(BLOCK_BYTES));

/// How an uploaded object is checked before it is committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Verify {
    /// Every byte is read back and compared by checksum.
    #[default]
    Full,
    /// Footer, index and length are read back; the data blocks are trusted to the store's own
    /// checksum.
    Footer,
}

/// Size and place of the chunk cache.
#[derive(Debug, Clone)]
pub struct ChunkCacheOptions {
    /// Memory for chunks, in bytes.
    pub memory_bytes: usize,
    /// `None` keeps chunks in memory only.
    pub files: Option<CacheFiles>,
}

/// Options of a [`crate::Tier`].
#[derive(Debug, Clone)]
pub struct TierOptions {
    /// The cluster that owns the prefix.
    pub cluster_id: Uuid,
    /// The data directory whose broker writes there: the same after a restart, another for a copy.
    pub writer: Uuid,
    /// Incarnation of the broker: its process start, as the metadata has it.
    pub start: Uuid,
    /// Identifies the current boot of the machine and the device of the data directory, so it
    /// differs for a cloned disk. [`Uuid::ZERO`] if unknown.
    pub machine: Uuid,
    /// The store is on the disk of the brokers that use it, so a clone of that disk has its own.
    pub is_private: bool,
    /// The store belongs to another cluster and is never written to.
    pub is_read_only: bool,
    /// The bucket, if the store is in one.
    pub bucket: Option<Bucket>,
    /// Segments up to this size are one PUT; larger ones are uploaded in parts.
    pub put_bytes_max: usize,
    /// Bytes of a part. S3 demands at least 5 MiB.
    pub part_bytes: usize,
    /// Requests of one object in flight that its upload reserves memory for: parts, or ranges that
    /// are read back.
    pub part_concurrency: usize,
    /// Most requests of one object in flight while other uploads leave memory free.
    pub part_concurrency_max: usize,
    /// Segments of different partitions uploaded at once, however small they are.
    pub upload_concurrency: usize,
    /// Segments of a single request that are read and compressed at once. Each takes a thread, and
    /// more of them would take the cores from producers.
    pub build_concurrency: usize,
    /// Memory for all uploads together, in bytes.
    pub upload_bytes: usize,
    /// How an object is checked before it is committed.
    pub verify: Verify,
    /// Whether new objects are compressed (`tier.compression`).
    pub compresses: bool,
    /// Chunk cache.
    pub chunk_cache: ChunkCacheOptions,
    /// Memory for decoded footers, in bytes.
    pub footer_cache_bytes: usize,
    /// Memory for decoded manifest pages, in bytes.
    pub page_cache_bytes: usize,
    /// Memory for GETs in flight and chunks read ahead, in bytes, all readers together.
    pub read_ahead_bytes: usize,
    /// Entries that wait in the metadata before they are folded into a page.
    pub tail_entries_max: usize,
    /// Entries of one manifest page.
    pub page_entries_max: usize,
    /// How long removed objects stay (`tier.trash.retention`).
    pub trash_retention: Duration,
    /// Longest time without progress in one request, the retries of the store's own client
    /// included.
    pub request_timeout: Duration,
    /// Pause after the first failure of a partition's upload; doubles up to
    /// [`Self::retry_pause_max`].
    pub retry_pause: Duration,
    /// Longest pause after failures.
    pub retry_pause_max: Duration,
    /// How often the driver checks all partitions, applies retention, empties the trash and
    /// searches for orphans.
    pub retention_interval: Duration,
    /// Age below which an orphan is left alone. It only delays: safety comes from leader epochs.
    pub orphan_grace: Duration,
    /// Seed of object ids in tests; `None` takes one from the operating system.
    pub seed: Option<u64>,
}

impl TierOptions {
    /// Memory that an upload in parts takes, in bytes.
    pub(crate) fn multipart_bytes(&self) -> usize {
        self.part_bytes.saturating_mul(self.part_concurrency + 2)
    }

    /// Memory that the upload of a segment reserves, in bytes.
    pub(crate) fn memory_of(&self, size_bytes: u64) -> usize {
        let size = usize::try_from(size_bytes).unwrap_or(usize::MAX);
        if size <= self.put_bytes_max { size } else { self.multipart_bytes() }
    }

    /// The same options with `bytes` of memory for uploads, and the concurrency that it allows. One
    /// object borrows no more than half of it.
    #[must_use]
    pub fn with_upload_bytes(self, bytes: usize) -> Self {
        let parts = bytes / self.part_bytes.max(1);
        // Two parts of an upload are being read while the others are in flight.
        let in_flight = (parts / 2).saturating_sub(2).min(PARTS_MAX);
        let builders = bytes / self.multipart_bytes().max(1) * 3 / 2;
        Self {
            upload_bytes: bytes,
            part_concurrency_max: in_flight.max(self.part_concurrency),
            // The upload of a small segment mostly waits for the store.
            upload_concurrency: (2 * parts).clamp(UPLOADS_MIN, UPLOADS_MAX),
            build_concurrency: builders.clamp(UPLOADS_MIN, UPLOADS_MAX),
            ..self
        }
    }

    /// Defaults for a cluster.
    pub fn new(cluster_id: Uuid) -> Self {
        const MIB: usize = 1024 * 1024;
        Self {
            cluster_id,
            writer: cluster_id,
            start: cluster_id,
            machine: Uuid::ZERO,
            is_private: false,
            is_read_only: false,
            bucket: None,
            put_bytes_max: 32 * MIB,
            part_bytes: 16 * MIB,
            part_concurrency: 2,
            part_concurrency_max: 2,
            upload_concurrency: 16,
            build_concurrency: UPLOADS_MIN,
            upload_bytes: 128 * MIB,
            verify: Verify::Full,
            compresses: true,
            chunk_cache: ChunkCacheOptions { memory_bytes: 64 * MIB, files: None },
            footer_cache_bytes: 16 * MIB,
            page_cache_bytes: 16 * MIB,
            read_ahead_bytes: 64 * MIB,
            tail_entries_max: 16,
            page_entries_max: 1024,
            trash_retention: Duration::from_secs(24 * 3600),
            request_timeout: Duration::from_secs(30),
            retry_pause: Duration::from_secs(1),
            retry_pause_max: Duration::from_secs(30),
            retention_interval: Duration::from_secs(60),
            orphan_grace: Duration::from_secs(3600),
            seed: None,
        }
    }
}
