//! The response to a fetch, and what became of the transactions in it.

use std::collections::HashSet;

use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::record_batch::{BatchError, ControlRecord, RecordBatch};

use crate::whole_batches::whole_batches;

/// Which records a fetch returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Isolation {
    /// All records up to the high watermark.
    #[default]
    ReadUncommitted = 0,
    /// The records before the first open transaction, with the list of aborted transactions.
    ReadCommitted = 1,
}

/// Batches of one partition.
#[derive(Debug, Clone, Default)]
pub struct Fetched {
    /// Whole batches; the first may start below the requested offset.
    pub records: Records,
    /// The high watermark.
    pub high_watermark: i64,
    /// The offset at which reads with the requested isolation end.
    pub end: i64,
    /// The log start offset.
    pub log_start_offset: i64,
    /// Aborted transactions in the records: producer and first offset. Only if committed records
    /// were asked for.
    pub aborted: Vec<(i64, i64)>,
}

impl From<Records> for Fetched {
    fn from(records: Records) -> Self {
        Self { records, ..Self::default() }
    }
}

impl Fetched {
    /// One partition of the response to a fetch with `isolation`.
    #[must_use]
    pub fn of(found: PartitionData, isolation: Isolation) -> Self {
        let aborted = found.aborted_transactions.into_iter().flatten();
        Self {
            records: whole_batches(&found.records.unwrap_or_default()),
            high_watermark: found.high_watermark,
            end: match isolation {
                Isolation::ReadUncommitted => found.high_watermark,
                Isolation::ReadCommitted => found.last_stable_offset,
            },
            log_start_offset: found.log_start_offset,
            aborted: aborted.map(|aborted| (aborted.producer_id, aborted.first_offset)).collect(),
        }
    }

    /// All batches, each with whether it is known to belong to an aborted transaction.
    ///
    /// # Errors
    /// If a batch is damaged.
    pub fn batches(&self) -> Result<Vec<(RecordBatch, bool)>, BatchError> {
        let mut aborted = self.aborted.clone();
        aborted.sort_unstable_by_key(|(_, first_offset)| std::cmp::Reverse(*first_offset));
        let (mut open, mut batches) = (HashSet::new(), Vec::new());
        for batch in self.records.batches() {
            let batch = batch?;
            batch.verify_crc()?;
            let header = *batch.header();
            while let Some((producer, _)) =
                aborted.pop_if(|(_, first_offset)| *first_offset <= header.last_offset())
            {
                open.insert(producer);
            }
            // Both commit and abort markers end the transaction.
            if header.attributes.is_control()
                && let Some(ControlRecord::EndTransaction(_)) =
                    ControlRecord::of_batch(batch.bytes())
            {
                open.remove(&header.producer_id);
            }
            let is_aborted =
                header.attributes.is_transactional() && open.contains(&header.producer_id);
            batches.push((batch, is_aborted));
        }
        Ok(batches)
    }

    /// The batches without markers and aborted transactions.
    ///
    /// # Errors
    /// If a batch is damaged.
    pub fn committed(&self) -> Result<Vec<RecordBatch>, BatchError> {
        let is_data = |(batch, is_aborted): &(RecordBatch, bool)| {
            !is_aborted && !batch.header().attributes.is_control()
        };
        Ok(self.batches()?.into_iter().filter(is_data).map(|(batch, _)| batch).collect())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test panics")]
mod tests {
    use strandline_protocol::compression::Codec;
    use strandline_protocol::record_batch::{RecordBatchBuilder, TransactionMarker};

    use super::*;

    fn batch(offset: i64, producer: Option<i64>) -> bytes::Bytes {
        let mut batch = RecordBatchBuilder::new(Codec::None).base_offset(offset);
        if let Some(producer) = producer {
            batch = batch.producer(producer, 0, 0).transactional();
        }
        batch.append(0, None, Some(b"v"), &[]).unwrap();
        batch.build().unwrap()
    }

    fn marker(offset: i64, producer: i64, committed: bool) -> bytes::Bytes {
        let marker = TransactionMarker {
            committed,
            coordinator_epoch: 0,
            decision_index: -1,
            first_offset: -1,
        };
        let mut batch = marker.to_batch(producer, 0, 0).unwrap().to_vec();
        strandline_protocol::record_batch::patch_base_offset(&mut batch, offset);
        batch.into()
    }

    #[test]
    fn aborted_transactions_are_left_out() {
        let records = Records::from(vec![
            batch(0, Some(1)),
            batch(1, None),
            batch(2, Some(2)),
            marker(3, 1, false),
            // The same producer again, in a transaction that was committed.
            batch(4, Some(1)),
            marker(5, 2, true),
            marker(6, 1, true),
        ]);
        let aborted = vec![(1, 0)];
        let fetched = Fetched { aborted, ..records.into() };
        let left = fetched.committed().unwrap();
        let left: Vec<i64> = left.iter().map(|batch| batch.header().base_offset).collect();
        assert_eq!(left, [1, 2, 4]);
    }
}
