//! Allocates memory for the tail cache when it is full.

use std::sync::Arc;

use crate::disk::{SLAB_BYTES, platform};
use crate::partition::journal_core::JournalCore;

/// Works until the journal stops or closes, on a thread of its own.
pub(super) fn run(core: &Arc<JournalCore>) {
    // The cache grows with processor time that nobody else needs.
    platform::lower_thread_priority();
    let store = &core.store;
    let is_over = || core.is_stopped() || store.is_closing();
    while !is_over() {
        store.tail.full.wait_until(|| store.tail.grows_by(SLAB_BYTES) || is_over());
        if !is_over() {
            store.tail.slabs.prepare();
            store.tail.grow(SLAB_BYTES);
        }
    }
}
