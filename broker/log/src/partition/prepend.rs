//! Lowers the local log start offset after older history has been restored.

use std::sync::atomic::Ordering;

use super::extents::Extent;
use super::log::{Inner, PartitionLog};
use super::pending::{PendingChange, PrependedSegment};
use super::producer_snapshot::ProducerSnapshot;
use super::state_records::{SegmentStart, SegmentSummary};

impl PartitionLog {
    /// Queues the entry that makes the log start at a durable part that ends at its local start. Answers what to wait for;
    /// `None` if the log does not start there any more.
    pub(crate) fn prepend(&self, extent: Extent, next: SegmentStart) -> Option<u64> {
        let mut inner = self.inner.lock();
        let start = extent.base_offset;
        let (log_start, queued) = inner.starts_queued;
        let is_there = inner.local_start == next.base_offset && queued == next.base_offset;
        if !is_there || start < log_start || inner.closed || inner.deleted {
            return None;
        }
        let producers = inner.start_producers.as_ref().and_then(|known| {
            // Newer batches may have pushed older ones out. These count only if the log is cut below where it has
            // started, which was committed.
            let mut table = known.table.clone();
            table.forget_from(start);
            (!table.is_empty()).then(|| Box::new(ProducerSnapshot { offset: start, table }))
        });
        let tp = &self.topic_partition;
        inner.starts_queued.1 = start;
        self.count(&extent, 1);
        let entry = PendingChange::Start {
            log_start,
            local_start: start,
            metadata_index: self.core.metadata_index.load(Ordering::Acquire),
            records: producers.as_ref().map_or_else(Vec::new, |p| p.records(tp)),
            producers,
            prepended: Some(Box::new(PrependedSegment { extent, next })),
        };
        let ticket = inner.pending.push_change(entry);
        self.enqueue(&mut inner);
        Some(ticket)
    }

    /// First offset that is kept here once everything queued is durable: nothing below it is relied on.
    #[must_use]
    pub fn queued_local_log_start_offset(&self) -> i64 {
        self.inner.lock().starts_queued.1
    }

    fn count(&self, extent: &Extent, sign: i8) {
        let bytes = i64::try_from(extent.bytes).unwrap_or(i64::MAX);
        self.core.store.files.count(extent.file, sign.into(), i64::from(sign) * bytes);
    }

    /// The log starts at the prepended segment: the entry for that is durable.
    pub(super) fn apply_prepended(
        &self,
        inner: &mut Inner,
        prepended: &PrependedSegment,
        producers: Option<Box<ProducerSnapshot>>,
    ) {
        let (extent, next) = (prepended.extent, prepended.next);
        if inner.deleted || inner.local_start != next.base_offset {
            self.count(&extent, -1);
            return;
        }
        debug_assert_eq!(extent.end_offset, inner.local_start, "I18: a download leaves a gap");
        inner.local_start = extent.base_offset;
        inner.start_producers = producers;
        inner.extents.insert(0, extent);
        // Its keys were not compared with those after it.
        inner.clean_end = extent.base_offset;
        inner.generation += 1;
        match inner.segments.first_mut() {
            Some(first) => first.base_offset = first.base_offset.max(next.base_offset),
            None => inner.segments.push(SegmentSummary {
                base_offset: next.base_offset,
                created_ms: next.created_ms,
                bytes: 0,
                max_timestamp: i64::MIN,
            }),
        }
        inner.segments.insert(0, next.previous);
    }
}
