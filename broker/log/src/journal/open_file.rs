//! A file that is being written, hot or cold.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::builder::{FileBuilder, FooterContext};
use super::group::Group;
use super::group_write::GroupWrite;
use crate::disk::{DiskFile, write_all_at};
use crate::error::{LogError, io};
use crate::format::Stream;
use crate::format::footer::FileIndex;
use crate::partition::journal_core::JournalCore;
use crate::store::Store;
use crate::store::counters::Counters;
use crate::store::files::{FreeSlot, JournalFile};

/// The file, and what its footer will say.
#[derive(Debug)]
pub(crate) struct OpenFile {
    pub(crate) file: Arc<JournalFile>,
    pub(crate) handle: Arc<dyn DiskFile>,
    pub(crate) builder: FileBuilder,
    /// Writes are durable when they return.
    pub(crate) direct: bool,
}

impl OpenFile {
    /// Takes a slot into use; its header is durable when this returns.
    pub(super) fn open(
        core: &JournalCore,
        slot: FreeSlot,
        stream: Stream,
    ) -> Result<Self, LogError> {
        let first_sequence = core.sequence.load(Ordering::Acquire);
        let metadata_index = core.metadata_index.load(Ordering::Acquire);
        let store = &core.store;
        let opened = store.activate(slot, stream, first_sequence, metadata_index)?;
        let builder = FileBuilder::new(
            store.journal_id,
            opened.file.number,
            stream,
            opened.file.size(),
            store.block,
            first_sequence,
        );
        Ok(Self { file: opened.file, handle: opened.handle, builder, direct: opened.direct })
    }

    /// The write of a group at a position that [`advance`](Self::advance) has given it.
    pub(super) fn write_at(&self, position: u64, bytes: Bytes) -> GroupWrite {
        let (file, handle) = (Arc::clone(&self.file), Arc::clone(&self.handle));
        GroupWrite { file, handle, direct: self.direct, position, bytes }
    }

    /// Reserves space for a group, and returns its position.
    pub(super) fn advance(&mut self, store: &Store, group: &Group) -> u64 {
        let position = self.builder.position;
        self.builder.position += group.buffer.len() as u64;
        self.builder.previous_crc = group.body_crc;
        self.builder.last_sequence = group.sequence;
        self.file.used.store(self.builder.position, Ordering::Relaxed);
        Counters::add(&store.counters.bytes_written, group.buffer.len() as u64);
        position
    }

    /// Writes the footer, durably. `None` if it does not fit: the file is then scanned by the
    /// next recovery.
    pub(crate) fn write_footer(
        &mut self,
        core: &JournalCore,
    ) -> Result<Option<FileIndex>, LogError> {
        let Some(sealed) = self.builder.footer(&footer_context(core)) else {
            let file = self.file.number;
            tracing::warn!(file, "the footer does not fit into its file");
            return Ok(None);
        };
        write_all_at(&*self.handle, sealed.bytes.as_ref(), sealed.position)
            .map_err(io("write the footer of", &self.file.path))?;
        if !self.direct {
            self.handle.sync_data().map_err(io("flush", &self.file.path))?;
        }
        Counters::add(&core.store.counters.bytes_written, sealed.bytes.len() as u64);
        Ok(FileIndex::decode(sealed.body))
    }
}

/// What a footer that is written now says of the journal as a whole.
pub(super) fn footer_context(core: &JournalCore) -> FooterContext {
    FooterContext {
        now_ms: core.store.now_ms(),
        metadata_index: core.metadata_index.load(Ordering::Acquire),
        last_cold_file: core.last_cold_file.load(Ordering::Acquire),
    }
}
