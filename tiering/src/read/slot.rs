//! Chunks that were requested from the store. All readers find one for as long as any holds it.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};

use futures::FutureExt as _;

use super::single_flight::Flight;
use crate::budget::Reservation;
use crate::cache::{Chunk, ChunkKey};
use crate::error::TierError;

/// Dropped slots are forgotten only in a table of at least this size.
const SWEPT_SLOTS_MIN: usize = 256;

/// One chunk, on its way or here.
pub(super) struct Slot {
    /// Its place in the object.
    pub(super) number: u32,
    /// Decompresses and verifies the stored bytes when it is first awaited.
    chunk: Flight<Chunk>,
    /// Whether the store has sent the bytes. Not set while the GET runs.
    is_received: OnceLock<bool>,
    /// Not set if only running reads hold the slot: they have reserved their responses.
    memory: OnceLock<Reservation>,
}

impl Slot {
    pub(super) async fn chunk(&self) -> Result<Chunk, TierError> {
        self.chunk.clone().await
    }

    pub(super) fn set_received(&self, is_received: bool) {
        let _ = self.is_received.set(is_received);
    }

    pub(super) fn is_pending(&self) -> bool {
        self.is_received.get().is_none()
    }

    pub(super) fn is_decoded(&self) -> bool {
        self.chunk.peek().is_some()
    }

    /// Gives the slot memory, unless it has some. False if `reserve` finds none.
    pub(super) fn reserve(&self, reserve: impl FnOnce() -> Option<Reservation>) -> bool {
        self.memory.get().is_some() || reserve().map(|memory| self.memory.set(memory)).is_some()
    }

    fn has_failed(&self) -> bool {
        self.is_received.get() == Some(&false) || self.chunk.peek().is_some_and(Result::is_err)
    }
}

/// The slots that somebody holds.
#[derive(Default)]
pub(super) struct Slots {
    by_key: HashMap<ChunkKey, Weak<Slot>>,
    /// The size of the table after dropped slots were last removed.
    swept: usize,
}

impl Slots {
    /// A slot that has failed is not found, so the next reader sends a new request.
    pub(super) fn get(&self, key: &ChunkKey) -> Option<Arc<Slot>> {
        self.by_key.get(key)?.upgrade().filter(|slot| !slot.has_failed())
    }

    pub(super) fn insert(
        &mut self,
        key: ChunkKey,
        chunk: impl Future<Output = Result<Chunk, TierError>> + Send + 'static,
    ) -> Arc<Slot> {
        if self.by_key.len() >= SWEPT_SLOTS_MIN.max(2 * self.swept) {
            self.by_key.retain(|_, slot| slot.strong_count() > 0);
            self.swept = self.by_key.len();
        }
        let slot = Arc::new(Slot {
            number: key.chunk,
            chunk: chunk.boxed().shared(),
            is_received: OnceLock::new(),
            memory: OnceLock::new(),
        });
        self.by_key.insert(key, Arc::downgrade(&slot));
        slot
    }
}
