//! Recognizes sequential readers.
//!
//! A read that begins where an earlier one ended continues the same stream. So does one that begins
//! where the last one began: its client repeats a fetch that has timed out.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::{TopicPartition, Uuid};

use super::read_ahead_window::ReadAheadWindow;
use super::slot::Slot;
use crate::budget::Membership;
use crate::object::ObjectHandle;
use crate::options::CHUNK_BYTES;

/// Offsets at which streams are remembered, usually two for each.
const ENTRIES_MAX: usize = 8192;
/// Reads of different sizes from one offset end at different ones.
const ENTRIES_PER_STREAM_MAX: usize = 8;
/// A stream that was not continued for this long may lose what was fetched for it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The shortest time between two searches for idle streams.
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

/// One sequential reader.
#[derive(Default)]
pub(super) struct Stream {
    pub(super) window: ReadAheadWindow,
    /// The chunks from its last read on, by the end offset of their object and their number.
    pub(super) held: BTreeMap<(i64, u32), Arc<Slot>>,
    /// Set while it reads ahead.
    pub(super) membership: Option<Membership>,
    /// Where its last read began, and then where that ended.
    offsets: Vec<i64>,
    /// The bytes that it has read, and that the window has not counted yet.
    uncounted_bytes: usize,
}

/// A stream at an offset.
#[derive(Clone, Default)]
pub(super) struct Cursor {
    pub(super) stream: Arc<Mutex<Stream>>,
    place: Option<Place>,
    last_used: Duration,
}

/// Where a read ended.
#[derive(Clone, Copy)]
pub(super) struct Place {
    pub(super) object_id: Uuid,
    /// The offset that the next read asks for, and the position of its first batch.
    pub(super) offset: i64,
    pub(super) position: u64,
    /// The size of the read.
    pub(super) read_bytes: usize,
}

impl Cursor {
    /// Position of the batch that follows the last one read, if that is what `offset` asks for.
    pub(super) fn position_in(&self, object: &ObjectHandle, offset: i64) -> Option<u64> {
        let place = self.place.filter(|place| place.object_id == object.entry.object_id)?;
        (place.offset == offset).then_some(place.position)
    }

    pub(super) fn is_sequential(&self) -> bool {
        self.reads() > 1
    }

    fn reads(&self) -> usize {
        self.stream.lock().window.reads()
    }

    fn has_same_stream(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.stream, &other.stream)
    }
}

/// All streams. Its lock is taken before that of a stream.
#[derive(Default)]
pub(super) struct Streams {
    cursors: HashMap<(TopicPartition, i64), Cursor>,
    swept: Duration,
}

impl Streams {
    /// A read begins at `offset`.
    pub(super) fn begin(&mut self, tp: TopicPartition, offset: i64, now: Duration) -> Cursor {
        let known = self.cursors.remove(&(tp, offset)).unwrap_or_default();
        let cursor = Cursor { last_used: now, ..known };
        self.insert(tp, offset, cursor.clone());
        let mut stream = cursor.stream.lock();
        if stream.offsets.first() != Some(&offset) {
            let bytes = stream.uncounted_bytes + cursor.place.map_or(0, |place| place.read_bytes);
            stream.window.advance(u32::try_from(bytes / CHUNK_BYTES).unwrap_or(u32::MAX));
            stream.uncounted_bytes = bytes % CHUNK_BYTES;
            for former in std::mem::replace(&mut stream.offsets, vec![offset]) {
                let entry = self.cursors.get(&(tp, former));
                if former != offset && entry.is_some_and(|it| it.has_same_stream(&cursor)) {
                    self.cursors.remove(&(tp, former));
                }
            }
        }
        drop(stream);
        cursor
    }

    /// The read that began at `offset` has ended at `place`.
    pub(super) fn end(
        &mut self,
        tp: TopicPartition,
        offset: i64,
        cursor: &Cursor,
        place: Place,
        now: Duration,
    ) {
        // A reader that has just begun must not take the place of one with a large window.
        let other_reads = self.cursors.get(&(tp, place.offset)).map_or(0, Cursor::reads);
        let mut stream = cursor.stream.lock();
        if stream.offsets.first() != Some(&offset) || other_reads > stream.window.reads() {
            return;
        }
        if !stream.offsets.contains(&place.offset) {
            if stream.offsets.len() == ENTRIES_PER_STREAM_MAX {
                return;
            }
            stream.offsets.push(place.offset);
        }
        let stream = Arc::clone(&cursor.stream);
        self.insert(tp, place.offset, Cursor { stream, place: Some(place), last_used: now });
    }

    /// The read at `offset` has failed. Its retries must not each request a whole window.
    pub(super) fn fail(&mut self, tp: TopicPartition, offset: i64) {
        self.cursors.remove(&(tp, offset));
    }

    /// Drops streams that were idle for a while; true if there was one.
    pub(super) fn drop_idle(&mut self, now: Duration) -> bool {
        let before = self.cursors.len();
        if now >= self.swept + SWEEP_INTERVAL {
            self.swept = now;
            self.cursors.retain(|_, cursor| now < cursor.last_used + IDLE_TIMEOUT);
        }
        self.cursors.len() < before
    }

    /// Drops all streams, with the chunks that they hold.
    pub(super) fn clear(&mut self) {
        self.cursors.clear();
    }

    /// The approximate number of streams.
    pub(super) fn len(&self) -> usize {
        self.cursors.len() / 2
    }

    fn insert(&mut self, tp: TopicPartition, offset: i64, cursor: Cursor) {
        if self.cursors.len() >= ENTRIES_MAX {
            let oldest = self.cursors.iter().min_by_key(|(_, cursor)| cursor.last_used);
            oldest.map(|(key, _)| *key).map(|key| self.cursors.remove(&key));
        }
        self.cursors.insert((tp, offset), cursor);
    }
}
