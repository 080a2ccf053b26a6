//! A compacted object, streamed to the uploader while it is produced.

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, mpsc};

use crate::format::SegmentEntry;
use crate::segment_source::{EpochStart, ProducersAtEnd, SegmentSource, SourceBatches};

/// Batches that wait for the upload.
const WAITING_MAX: usize = 4;

/// A message from the compaction to the upload.
#[derive(Debug)]
pub(crate) enum Piece {
    Batch(Bytes),
    /// Marks the end. Without it the object is incomplete.
    End,
}

/// The objects that are merged into a new one.
#[derive(Debug)]
pub(crate) struct Sources {
    pub(crate) entries: Vec<SegmentEntry>,
    pub(crate) leader_epochs: Vec<EpochStart>,
    pub(crate) producers: ProducersAtEnd,
}

/// Batches as they are compacted.
pub(crate) struct CompactedSegment {
    sources: Sources,
    /// `None` after the end.
    pieces: Mutex<Option<mpsc::Receiver<Piece>>>,
}

impl CompactedSegment {
    /// The segment, and where its batches are sent.
    pub(crate) fn new(sources: Sources) -> (Self, mpsc::Sender<Piece>) {
        let (sender, pieces) = mpsc::channel(WAITING_MAX);
        (Self { sources, pieces: Mutex::new(Some(pieces)) }, sender)
    }
}

impl SegmentSource for CompactedSegment {
    fn base_offset(&self) -> i64 {
        self.sources.entries.first().map_or(0, |entry| entry.base_offset)
    }

    fn end_offset(&self) -> i64 {
        self.sources.entries.last().map_or(0, |entry| entry.end_offset)
    }

    /// An upper bound: the size before compaction.
    fn size_bytes(&self) -> u64 {
        self.sources.entries.iter().map(|entry| entry.data_bytes.unsigned_abs()).sum()
    }

    fn max_timestamp(&self) -> i64 {
        self.sources.entries.iter().map(|entry| entry.max_timestamp).max().unwrap_or(-1)
    }

    fn leader_epochs(&self) -> Vec<EpochStart> {
        self.sources.leader_epochs.clone()
    }

    fn producers(&self) -> Result<ProducersAtEnd, String> {
        Ok(self.sources.producers.clone())
    }

    fn last_source(&self) -> Option<&SegmentEntry> {
        self.sources.entries.last()
    }

    fn batches(&self) -> SourceBatches {
        Box::new(std::iter::empty())
    }

    fn more_batches(&self) -> BoxFuture<'_, Option<SourceBatches>> {
        Box::pin(async {
            let (mut pieces, mut arrived) = (self.pieces.lock().await, Vec::new());
            pieces.as_mut()?.recv_many(&mut arrived, WAITING_MAX).await;
            if arrived.is_empty() {
                let error = Err("its compaction stopped early".to_owned());
                return Some(Box::new(std::iter::once(error)) as _);
            }
            if matches!(arrived.last(), Some(Piece::End)) {
                *pieces = None;
            }
            Some(Box::new(arrived.into_iter().filter_map(|piece| match piece {
                Piece::Batch(batch) => Some(Ok(batch)),
                Piece::End => None,
            })) as _)
        })
    }
}
