//! Selects the wanted records of a batch.

use std::collections::VecDeque;
use std::ops::Range;

use anyhow::Result;
use bytes::BytesMut;
use strandline_admin::reading::BATCH_BYTES_MAX;
use strandline_protocol::record_batch::{
    DecodedRecords, RecordBatch, RecordBatchBuilder, RecordView, TimestampType, patch_base_offset,
};

use crate::selector::{Decoded, Selector};

/// The wanted records of a batch that are not replayed yet.
pub(super) struct Selection {
    batch: RecordBatch,
    records: DecodedRecords,
    wanted: VecDeque<Wanted>,
    /// Whether any record has the wanted offsets and times, whatever it contains.
    pub(super) is_in_range: bool,
}

struct Wanted {
    offset: i64,
    timestamp: i64,
    decoded: Decoded,
}

/// Records of one batch that are written together.
pub(super) struct Part {
    pub(super) partition: i32,
    /// Time of the first record.
    pub(super) timestamp: i64,
    /// In order, and at least one.
    wanted: Vec<Wanted>,
    batch: RecordBatch,
    records: DecodedRecords,
}

impl Selection {
    /// The records at `offsets` that `selector` selects.
    pub(super) async fn new(
        partition: i32,
        batch: RecordBatch,
        offsets: &Range<i64>,
        selector: &mut Selector,
    ) -> Result<Self> {
        let records = batch.records(BATCH_BYTES_MAX)?;
        let mut wanted = VecDeque::new();
        let mut is_in_range = false;
        for record in &records {
            let record = record?;
            let RecordView { offset, timestamp, .. } = record;
            if offsets.contains(&offset) && selector.filter.includes_time(timestamp) {
                is_in_range = true;
                if let Some(decoded) = selector.select(partition, &record).await? {
                    wanted.push_back(Wanted { offset, timestamp, decoded });
                }
            }
        }
        Ok(Self { batch, records, wanted, is_in_range })
    }

    /// The time of the next record; `None` if there is none.
    pub(super) fn timestamp(&self) -> Option<i64> {
        self.wanted.front().map(|record| record.timestamp)
    }

    /// Takes the next record, and those after it that are at most `span_ms` later.
    pub(super) fn take(&mut self, partition: i32, span_ms: i64) -> Option<Part> {
        let timestamp = self.timestamp()?;
        let is_due = |record: &&Wanted| record.timestamp.saturating_sub(timestamp) <= span_ms;
        let count = self.wanted.iter().take_while(is_due).count();
        let wanted = self.wanted.drain(..count).collect();
        let (batch, records) = (self.batch.clone(), self.records.clone());
        Some(Part { partition, timestamp, wanted, batch, records })
    }
}

impl Part {
    pub(super) fn records(&self) -> u64 {
        self.wanted.len() as u64
    }

    /// The offset after its last record.
    pub(super) fn end_offset(&self) -> i64 {
        self.wanted.last().map_or(0, |last| last.offset + 1)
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

    /// Calls `see` with each record, which is decoded if the user has asked for that.
    pub(super) fn for_each(
        &self,
        mut see: impl FnMut(&RecordView<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut wanted = self.wanted.iter().peekable();
        for record in &self.records {
            let record = record?;
            if let Some(Wanted { decoded: [key, value], .. }) =
                wanted.next_if(|it| it.offset == record.offset)
            {
                see(&record.showing(key.as_deref(), value.as_deref()))?;
            }
            if wanted.peek().is_none() {
                break;
            }
        }
        Ok(())
    }
}
