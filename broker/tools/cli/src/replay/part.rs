//! Selects the wanted records of a batch.

use std::collections::VecDeque;
use std::ops::Range;

use anyhow::Result;
use bytes::BytesMut;
use strandline_protocol::record_batch::{
    DecodedRecords, RecordBatch, RecordBatchBuilder, RecordView, TimestampType, patch_base_offset,
};

/// Maximum size of a decompressed batch.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The wanted records of a batch that are not replayed yet.
pub(super) struct Selection {
    batch: RecordBatch,
    records: DecodedRecords,
    /// Their offsets and timestamps.
    wanted: VecDeque<(i64, i64)>,
}

/// Records of one batch that are written together.
pub(super) struct Part {
    pub(super) partition: i32,
    /// Time of the first record.
    pub(super) timestamp: i64,
    /// In order, and at least one.
    offsets: Vec<i64>,
    batch: RecordBatch,
    records: DecodedRecords,
}

impl Selection {
    /// The records at `offsets` that have one of `times`.
    pub(super) fn new(
        batch: RecordBatch,
        offsets: &Range<i64>,
        times: Option<&Range<i64>>,
    ) -> Result<Self> {
        let (records, mut wanted) = (batch.records(BATCH_BYTES_MAX)?, VecDeque::new());
        for record in &records {
            let RecordView { offset, timestamp, .. } = record?;
            if offsets.contains(&offset) && times.is_none_or(|times| times.contains(&timestamp)) {
                wanted.push_back((offset, timestamp));
            }
        }
        Ok(Self { batch, records, wanted })
    }

    /// The time of the next record; `None` if there is none.
    pub(super) fn timestamp(&self) -> Option<i64> {
        self.wanted.front().map(|(_, timestamp)| *timestamp)
    }

    /// Takes the next record, and those after it that are at most `span_ms` later.
    pub(super) fn take(&mut self, partition: i32, span_ms: i64) -> Option<Part> {
        let timestamp = self.timestamp()?;
        let is_due = |(_, time): &&(i64, i64)| time.saturating_sub(timestamp) <= span_ms;
        let count = self.wanted.iter().take_while(is_due).count();
        let offsets = self.wanted.drain(..count).map(|(offset, _)| offset).collect();
        let (batch, records) = (self.batch.clone(), self.records.clone());
        Some(Part { partition, timestamp, offsets, batch, records })
    }
}

impl Part {
    pub(super) fn records(&self) -> u64 {
        self.offsets.len() as u64
    }

    /// The offset after its last record.
    pub(super) fn end_offset(&self) -> i64 {
        self.offsets.last().map_or(0, |last| last + 1)
    }

    /// The records as a batch of a producer. Timestamps, keys and headers stay.
    pub(super) fn to_produce(&self) -> Result<BytesMut> {
        let header = self.batch.header();
        let is_as_sent = self.records()
            == (header.end_offset() - header.base_offset).unsigned_abs()
            && header.attributes.timestamp_type() == TimestampType::CreateTime
            && !header.attributes.has_delete_horizon()
            && header.validate_for_produce().is_ok();
        if is_as_sent {
            let mut batch = BytesMut::from(&self.batch.bytes()[..]);
            patch_base_offset(&mut batch, 0);
            return Ok(batch);
        }
        let mut batch = RecordBatchBuilder::new(header.attributes.codec()?);
        self.for_each(|record| {
            let headers: Vec<_> = record.headers().collect();
            batch.append(record.timestamp, record.key, record.value, &headers)?;
            Ok(())
        })?;
        Ok(BytesMut::from(&batch.build()?[..]))
    }

    /// Calls `see` with each record.
    pub(super) fn for_each(
        &self,
        mut see: impl FnMut(&RecordView<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut wanted = self.offsets.iter().peekable();
        for record in &self.records {
            let record = record?;
            if wanted.next_if_eq(&&record.offset).is_some() {
                see(&record)?;
            }
            if wanted.peek().is_none() {
                break;
            }
        }
        Ok(())
    }
}
