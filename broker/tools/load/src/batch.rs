//! Builds batches of random values, and recognizes them when they are read.

use anyhow::Result;
use bytes::{Buf as _, Bytes};
use rand::rngs::SmallRng;
use rand::{Rng as _, RngExt as _};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatch, RecordBatchBuilder};

/// The header of a batch's first record that holds the [`Stamp`].
const STAMP_HEADER: &[u8] = b"bench";

/// How many different places the values of a batch can start at.
const STARTS: usize = 8 << 20;

/// The limit for decompressing a batch, which the broker may have compressed: twice our largest.
const DECODED_BYTES_MAX: usize = 32 << 20;

pub(crate) fn random() -> SmallRng {
    rand::make_rng()
}

/// Where a batch comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    /// Tells the batches of this run from others in the topic.
    pub(crate) run_id: u64,
    pub(crate) stream: u64,
    /// Records of the stream before this batch.
    pub(crate) sequence: u64,
    /// When the first record was to be sent, in nanoseconds since the start of the run.
    pub(crate) planned_ns: u64,
}

impl Stamp {
    /// The stamp of a batch, if it has one.
    pub(crate) fn of(batch: &RecordBatch) -> Option<Self> {
        let records = batch.records(DECODED_BYTES_MAX).ok()?;
        let (name, value) = records.iter().next()?.ok()?.headers().next()?;
        let mut value = value.filter(|_| name == STAMP_HEADER)?;
        let mut field = || value.try_get_u64().ok();
        Some(Self { run_id: field()?, stream: field()?, sequence: field()?, planned_ns: field()? })
    }
}

/// Random bytes that are generated once. No part of them occurs twice in a batch, so batches cannot
/// be compressed.
#[derive(Debug)]
pub(crate) struct Values {
    pool: Vec<u8>,
    record_bytes: usize,
}

impl Values {
    pub(crate) fn new(record_bytes: usize, batch_records: usize) -> Self {
        let mut pool = vec![0; STARTS + record_bytes * batch_records];
        random().fill_bytes(&mut pool);
        Self { pool, record_bytes }
    }

    pub(crate) fn batch(
        &self,
        stamp: Stamp,
        records: usize,
        timestamp: i64,
        random: &mut SmallRng,
    ) -> Result<Bytes> {
        let fields = [stamp.run_id, stamp.stream, stamp.sequence, stamp.planned_ns];
        let fields = fields.map(u64::to_be_bytes);
        let mut headers = &[(STAMP_HEADER, Some(fields.as_flattened()))][..];
        let values = self.pool[random.random_range(0..STARTS)..].chunks(self.record_bytes);
        let mut builder = RecordBatchBuilder::new(Codec::None);
        for value in values.take(records) {
            builder.append(timestamp, None, Some(value), std::mem::take(&mut headers))?;
        }
        Ok(builder.build()?)
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::compression::compress;

    use super::*;

    #[test]
    fn a_batch_carries_its_stamp_and_cannot_be_compressed() {
        let stamp = Stamp { run_id: 1, stream: 2, sequence: 3, planned_ns: 4 };
        let bytes = Values::new(1000, 50).batch(stamp, 50, 0, &mut random()).unwrap();
        let batch = RecordBatch::parse(&bytes).unwrap();
        assert_eq!((Stamp::of(&batch), batch.header().records_count), (Some(stamp), 50));
        assert!(compress(Codec::Zstd, &bytes).unwrap().len() >= 50_000);
    }

    #[test]
    fn a_batch_of_another_producer_has_no_stamp() {
        for header in [(&b"other"[..], Some(&[0; 32][..])), (STAMP_HEADER, Some(&[0; 31][..]))] {
            let mut builder = RecordBatchBuilder::new(Codec::None);
            builder.append(0, None, Some(b"value"), &[header]).unwrap();
            assert_eq!(Stamp::of(&RecordBatch::parse(&builder.build().unwrap()).unwrap()), None);
        }
    }
}
