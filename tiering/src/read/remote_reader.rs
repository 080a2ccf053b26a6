//! Reads batches and looks timestamps up in tiered history.

use std::ops::Range;
use std::sync::Arc;

use object_store::ObjectStore;
use parking_lot::Mutex;
use strandline_log::AbortedTransaction;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::Records;
use strandline_protocol::{TopicPartition, Uuid};
use tokio::sync::watch;

use super::chunk_reader::ChunkReader;
use super::footer_reader::FooterReader;
use super::manifest_reader::ManifestReader;
use super::scan::{Scan, ScanStep, Wanted, Window, records};
use super::streams::{Place, Streams};
use crate::budget::Budget;
use crate::cache::{ChunkCache, CurrentCache};
use crate::error::{StoreFaultClass, TierError};
use crate::format::SegmentEntry;
use crate::manifest::Manifest;
use crate::manifest_log::ManifestLog;
use crate::object::{Keys, ObjectHandle};
use crate::options::{CHUNK_BYTES, TierOptions};

/// One read asks for at most this many bytes, whatever the client wants.
const READ_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Reads from the tier. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RemoteReader {
    inner: Arc<Inner>,
    /// The part of the budget for reading ahead that this reader may use; `None` for all of it.
    share: Option<Budget>,
}

struct Inner {
    options: TierOptions,
    clock: Arc<dyn Clock>,
    manifests: Arc<ManifestReader>,
    footers: FooterReader,
    chunks: ChunkReader,
    streams: Mutex<Streams>,
    /// Every running read holds a receiver, so that its end can be awaited.
    reads: Mutex<watch::Sender<()>>,
}

impl RemoteReader {
    /// Reads what the manifests in `log` refer to. Without a `cache` one is opened at the first
    /// read, as the options say.
    pub(crate) fn new(
        store: &Arc<dyn ObjectStore>,
        options: &TierOptions,
        log: Arc<dyn ManifestLog>,
        clock: Arc<dyn Clock>,
        cache: Option<Arc<dyn ChunkCache>>,
    ) -> Self {
        let (keys, store) = (Keys::new(options.cluster_id), || Arc::clone(store));
        let cache = CurrentCache::new(options.chunk_cache.clone(), cache, Arc::clone(&clock));
        let chunks = ChunkReader::new(store(), cache, options.read_ahead_bytes);
        let inner = Inner {
            manifests: Arc::new(ManifestReader::new(store(), keys, log, options.page_cache_bytes)),
            footers: FooterReader::new(store(), keys, chunks.clone(), options.footer_cache_bytes),
            chunks,
            streams: Mutex::default(),
            reads: Mutex::default(),
            options: options.clone(),
            clock,
        };
        Self { inner: Arc::new(inner), share: None }
    }

    /// The same reader, which reads ahead only within `share`.
    pub(crate) fn within(&self, share: Option<Budget>) -> Self {
        Self { inner: Arc::clone(&self.inner), share }
    }

    pub(super) fn share(&self) -> Option<&Budget> {
        self.share.as_ref()
    }

    pub(super) fn options(&self) -> &TierOptions {
        &self.inner.options
    }

    pub(crate) fn manifests(&self) -> &Arc<ManifestReader> {
        &self.inner.manifests
    }

    pub(crate) fn footers(&self) -> &FooterReader {
        &self.inner.footers
    }

    pub(crate) fn chunks(&self) -> &ChunkReader {
        &self.inner.chunks
    }

    /// Sequential readers remembered.
    pub(crate) fn streams(&self) -> usize {
        self.inner.streams.lock().len()
    }

    /// Frees the memory of readers that have stopped; true if there was one.
    pub(super) fn drop_idle_streams(&self) -> bool {
        self.inner.streams.lock().drop_idle(self.inner.clock.monotonic())
    }

    /// Counts a read as running until the result is dropped.
    pub(super) fn begin_read(&self) -> watch::Receiver<()> {
        self.inner.reads.lock().subscribe()
    }

    /// See [`crate::Tier::clear_cache`].
    pub(crate) async fn clear_cache(&self) -> std::io::Result<()> {
        // A running read may have a manifest that is gone.
        let earlier = std::mem::take(&mut *self.inner.reads.lock());
        earlier.closed().await;
        self.inner.footers.settle().await;
        self.inner.streams.lock().clear();
        self.inner.chunks.cache().discard().await
    }

    /// See [`crate::Tier::read`].
    pub(crate) async fn read(
        &self,
        tp: TopicPartition,
        wanted: Wanted,
    ) -> Result<Records, TierError> {
        let _running = self.begin_read();
        let manifest = self.inner.manifests.manifest(tp)?;
        let read = match self.read_at(&manifest, wanted).await {
            // The manifest may have been replaced since it was read, and its objects deleted.
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                let newer = self.inner.manifests.manifest(tp)?;
                if newer.version == manifest.version {
                    Err(error)
                } else {
                    self.read_at(&newer, wanted).await
                }
            }
            other => other,
        };
        read.inspect_err(|_| self.inner.streams.lock().fail(tp, wanted.offset))
    }

    /// The object that holds `offset`, which must be tiered and retained.
    pub(crate) async fn object_at(
        &self,
        tp: TopicPartition,
        offset: i64,
    ) -> Result<Arc<ObjectHandle>, TierError> {
        let manifest = self.inner.manifests.manifest(tp)?;
        check_tiered(&manifest, offset)?;
        let entry = self.entry(&manifest, offset).await?;
        self.inner.footers.open(tp, &entry).await
    }

    /// See [`crate::Tier::aborted_transactions`].
    pub(crate) async fn aborted_transactions(
        &self,
        tp: TopicPartition,
        start: i64,
        end: i64,
    ) -> Result<Vec<AbortedTransaction>, TierError> {
        let mut found = Vec::new();
        let mut next = start;
        let tiered_end = self.inner.manifests.manifest(tp)?.tiered_end_offset;
        // A transaction is listed where its marker is, which may be in a later segment than its
        // records.
        while next < tiered_end {
            let object = self.object_at(tp, next).await?;
            let touching =
                object.footer.aborted().iter().filter(|aborted| aborted.first_offset < end);
            found.extend(touching.filter(|aborted| aborted.last_offset >= start).map(|aborted| {
                AbortedTransaction {
                    producer_id: aborted.producer_id,
                    first_offset: aborted.first_offset,
                    last_offset: aborted.last_offset,
                }
            }));
            next = object.entry.end_offset;
            if next >= end && object.footer.is_settled_below(end) {
                break;
            }
        }
        Ok(found)
    }

    /// See [`crate::Tier::unsettled_from`].
    pub(crate) async fn unsettled_from(
        &self,
        tp: TopicPartition,
        offsets: Range<i64>,
    ) -> Result<i64, TierError> {
        let end = offsets.end.min(self.inner.manifests.manifest(tp)?.tiered_end_offset);
        let mut next = offsets.start;
        while next < end {
            let object = self.object_at(tp, next).await?;
            // A rewritten object has only the producers of its last source.
            let footer = object.footer.record();
            let is_rewritten = footer.last_source_id != Uuid::ZERO || !footer.parts.is_empty();
            let open = object.footer.open_transaction_offset();
            if let Some(offset) = is_rewritten.then_some(next).or(open) {
                return Ok(offset);
            }
            next = object.entry.end_offset;
        }
        Ok(i64::MAX)
    }

    async fn read_at(&self, manifest: &Manifest, wanted: Wanted) -> Result<Records, TierError> {
        check_tiered(manifest, wanted.offset)?;
        let wanted = Wanted { max_bytes: wanted.max_bytes.clamp(1, READ_BYTES_MAX), ..wanted };
        let now = || self.inner.clock.monotonic();
        let cursor = self.inner.streams.lock().begin(manifest.tp, wanted.offset, now());
        let small = self.open_ahead(manifest, wanted, cursor.is_sequential()).await?;
        let mut offset = wanted.offset;
        // A range may end without a batch, because the log has gaps where records were removed.
        // Continue with the next object then.
        while offset < manifest.tiered_end_offset.min(wanted.limit_offset) {
            let entry = self.entry(manifest, offset).await?;
            let object = self.inner.footers.open(manifest.tp, &entry).await?;
            let known = cursor.position_in(&object, offset);
            let scan = Scan::new(&object, Wanted { offset, ..wanted }, known);
            let needed = chunk_of(scan.position())..chunk_of(scan.expected_end() - 1) + 1;
            self.read_ahead(manifest, &cursor, &object, &needed);
            let found = self.scan(&object, scan).await?;
            // A reader whose next batch is too large for this read keeps its stream.
            if !found.slices.is_empty() || !found.at_end {
                let found = self.join_small(manifest, wanted, &small, found).await;
                self.keep_rest(manifest, &cursor, &found);
                let records = records(found.slices).detached(CHUNK_BYTES);
                let place = Place {
                    object_id: found.object.entry.object_id,
                    offset: found.next_offset,
                    position: found.end,
                    read_bytes: records.len(),
                };
                self.inner.streams.lock().end(manifest.tp, wanted.offset, &cursor, place, now());
                return Ok(records);
            }
            offset = entry.end_offset;
        }
        Ok(Records::default())
    }

    async fn entry(&self, manifest: &Manifest, offset: i64) -> Result<SegmentEntry, TierError> {
        let entry = self.inner.manifests.entry_at(manifest, offset).await?;
        entry.ok_or(TierError::Hole { tp: manifest.tp, offset })
    }

    pub(super) async fn scan(
        &self,
        object: &Arc<ObjectHandle>,
        mut scan: Scan,
    ) -> Result<FoundBatches, TierError> {
        let mut window = Window::new(chunk_of(scan.position()));
        let mut need = scan.expected_end();
        loop {
            self.load(object, &mut window, need).await?;
            match scan.step(object, &window)? {
                ScanStep::Need(position) => need = position,
                ScanStep::Done { start, end, next_offset } => {
                    return Ok(FoundBatches {
                        object: Arc::clone(object),
                        slices: window.slices(start, end),
                        taken_bytes: scan.taken_bytes(),
                        end,
                        current: window.chunks_from(chunk_of(end)),
                        next_offset,
                        at_end: end >= object.footer.data_bytes(),
                    });
                }
            }
        }
    }

    /// Makes the window reach `position`.
    pub(super) async fn load(
        &self,
        object: &Arc<ObjectHandle>,
        window: &mut Window,
        position: u64,
    ) -> Result<(), TierError> {
        let last = position.min(object.footer.data_bytes()).saturating_sub(1);
        let range: Range<u32> =
            window.end_chunk()..(chunk_of(last) + 1).min(object.footer.chunks());
        if !range.is_empty() {
            window.extend(self.inner.chunks.chunks(object, range).await?);
        }
        Ok(())
    }
}

/// The batches of a read, and where it has ended.
pub(super) struct FoundBatches {
    pub(super) slices: Vec<bytes::Bytes>,
    /// What those of the last object count towards the limit of the read.
    pub(super) taken_bytes: usize,
    pub(super) object: Arc<ObjectHandle>,
    pub(super) end: u64,
    /// The chunk with that position and those after it, as far as they were needed already.
    pub(super) current: Vec<crate::cache::Chunk>,
    pub(super) next_offset: i64,
    pub(super) at_end: bool,
}

pub(super) fn chunk_of(position: u64) -> u32 {
    u32::try_from(position / CHUNK_BYTES as u64).unwrap_or(u32::MAX)
}

/// The offset must be retained and tiered.
pub(super) fn check_tiered(manifest: &Manifest, offset: i64) -> Result<(), TierError> {
    let start = manifest
        .start_offset()
        .unwrap_or(manifest.tiered_end_offset)
        .max(manifest.log_start_offset);
    if manifest.is_empty() || !(start..manifest.tiered_end_offset).contains(&offset) {
        return Err(TierError::NotTiered {
            tp: manifest.tp,
            offset,
            log_start_offset: start,
            tiered_end_offset: manifest.tiered_end_offset,
        });
    }
    Ok(())
}
