//! Reads across small objects. One after another, each would cost a round trip to the store.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::footer_reader::{is_small, opening_bytes};
use super::remote_reader::{FoundBatches, RemoteReader};
use super::scan::{Scan, Wanted};
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::manifest::Manifest;
use crate::object::parse_batch;

/// The most objects that are opened ahead of a reader.
const AHEAD_MAX: usize = 192;

/// The most objects of one read. The others arrive while its client is busy.
const JOINED_MAX: usize = AHEAD_MAX / 2;

/// The most bytes of batches in the objects that are opened ahead of a reader.
const AHEAD_BYTES_MAX: usize = 16 << 20;

/// How long a read that has batches waits for more. A fetch gives it at least twice as long.
const JOIN_TIMEOUT: Duration = Duration::from_millis(250);

impl RemoteReader {
    /// Begins to open the objects from the wanted offset on, as far as memory allows. Returns the
    /// first ones if they are small, which one read may span.
    pub(super) async fn open_ahead(
        &self,
        manifest: &Manifest,
        wanted: Wanted,
        is_sequential: bool,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        // What is read ahead waits in the chunk cache, which all readers share.
        let share = self.options().chunk_cache.memory_bytes / 2 / (self.streams() + 1);
        let ahead = if is_sequential { share.min(AHEAD_BYTES_MAX) } else { 0 };
        let mut left = i64::try_from(ahead.max(wanted.max_bytes)).unwrap_or(i64::MAX);
        let (mut opened, mut next) = (Vec::new(), wanted.offset);
        while left > 0 && opened.len() < AHEAD_MAX && next < wanted.limit_offset {
            // This read needs only the first page, so it must not wait for a later one.
            let entry = if opened.is_empty() {
                self.manifests().entry_at(manifest, next).await?
            } else {
                self.known_entry(manifest, next)
            };
            let Some(entry) = entry.filter(|entry| self.request(manifest, entry)) else { break };
            (next, left) = (entry.end_offset, left - entry.data_bytes);
            opened.push(entry);
        }
        Ok(opened.into_iter().take(JOINED_MAX).take_while(is_small).collect())
    }

    /// Continues a read that has reached the end of its object in those of `small` that follow.
    /// The next read reports an object that fails.
    pub(super) async fn join_small(
        &self,
        manifest: &Manifest,
        wanted: Wanted,
        small: &[SegmentEntry],
        mut found: FoundBatches,
    ) -> FoundBatches {
        let deadline = Instant::now() + JOIN_TIMEOUT;
        let mut left = wanted.max_bytes.saturating_sub(found.taken_bytes);
        let from = found.object.entry.end_offset;
        for entry in small.iter().filter(|entry| entry.base_offset >= from) {
            if !found.at_end || left == 0 {
                break;
            }
            let rest = Wanted {
                offset: entry.base_offset,
                max_bytes: left,
                first_bytes_max: left,
                ..wanted
            };
            let read = async {
                let object = self.footers().open(manifest.tp, entry).await?;
                self.scan(&object, Scan::new(&object, rest, None)).await
            };
            let Ok(Ok(mut more)) = timeout_at(deadline, read).await else {
                break;
            };
            // The first batch of an object can overlap the object before it, after a compaction.
            let first = more.slices.first().and_then(|it| parse_batch(it, &"", 0).ok());
            if first.is_none_or(|it| it.base_offset < found.next_offset) {
                break;
            }
            left -= more.taken_bytes;
            found.slices.append(&mut more.slices);
            found = FoundBatches { slices: found.slices, ..more };
        }
        found
    }

    /// Requests what a read of the object begins with. False if there is no memory for that.
    pub(super) fn request(&self, manifest: &Manifest, entry: &SegmentEntry) -> bool {
        match self.footers().cached(entry) {
            Some(_) if !is_small(entry) => true,
            Some(object) => self.chunks().prefetch_small(&object, self.share()),
            None => {
                let memory = self.chunks().reserve_get(self.share(), opening_bytes(entry));
                memory.map(|it| self.footers().start(manifest.tp, entry, Some(it))).is_some()
            }
        }
    }
}
