//! A snapshot of the producer state at the local log start offset.
//!
//! The batches below that offset can no longer be read locally, and the in-memory state of the
//! newest batches is no substitute: a truncation removes the newest batches, and the older ones
//! that they displaced become relevant again (I17). Each move of the local log start offset
//! therefore writes the state at the new start in the same group. Everything above it can be
//! replayed.

use bytes::Bytes;
use strandline_protocol::TopicPartition;

use super::producers::ProducerTable;
use super::state_records::{producer_from_record, producer_record};
use crate::format::footer::{PartitionState, encode_record};

/// Producers in one `state` entry, so that entries stay small.
const PRODUCERS_PER_ENTRY: usize = 32;

/// The producers at one local log start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProducerSnapshot {
    pub(crate) offset: i64,
    pub(crate) table: ProducerTable,
}

impl ProducerSnapshot {
    /// Adds what a record says. Another start replaces the one before; one start may be told in
    /// several records, and more than once.
    pub(crate) fn add(&mut self, record: &PartitionState) {
        let offset = record.start_producers_offset;
        if record.start_producers.is_empty() {
            return;
        }
        if offset != self.offset {
            *self = Self { offset, table: ProducerTable::default() };
        }
        for producer in &record.start_producers {
            self.table.join(producer_from_record(producer));
        }
    }

    /// As records of `state` entries.
    pub(crate) fn records(&self, tp: &TopicPartition) -> Vec<Bytes> {
        let states = self.table.states();
        let records = states.chunks(PRODUCERS_PER_ENTRY).map(|chunk| {
            encode_record(&PartitionState {
                topic_id: tp.topic_id,
                partition: tp.partition,
                start_producers_offset: self.offset,
                start_producers: chunk.iter().map(producer_record).collect(),
                ..PartitionState::default()
            })
        });
        records.collect()
    }

    /// The same in the record of a footer.
    pub(crate) fn write_to(&self, record: &mut PartitionState) {
        if !self.table.is_empty() {
            record.start_producers_offset = self.offset;
            record.start_producers = self.table.states().iter().map(producer_record).collect();
        }
    }
}
