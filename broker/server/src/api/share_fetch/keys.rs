//! Looks into the batches of an ordered share group: for their keys, and to send only the records
//! that a consumer has acquired.

use std::hash::{DefaultHasher, Hasher as _};
use std::ops::Range;

use bytes::Bytes;
use strandline_coordinator::share::{Acquired, RecordKey, ShareBatch};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{
    BatchError, HEADER_LEN, RecordBatch, RecordBatchBuilder, batch_headers,
};
use strandline_replica::batch_validation::ENCODER_BYTES;

use crate::api::{Broker, RequestContext};

/// The records of one read.
pub(super) struct Decoder<'a> {
    pub(super) broker: &'a Broker,
    pub(super) context: &'a RequestContext,
    pub(super) records: &'a Records,
}

impl Decoder<'_> {
    /// Divides `batches` so that each of the `wanted` offsets has its key.
    ///
    /// # Errors
    /// KAFKA_STORAGE_ERROR, which consumers retry, if no memory was free to decompress them.
    pub(super) async fn with_keys(
        &self,
        batches: Vec<ShareBatch>,
        wanted: Vec<Range<i64>>,
    ) -> Result<Vec<ShareBatch>, ErrorCode> {
        let stored = self.overlapping(&wanted);
        if stored.is_empty() {
            return Ok(batches);
        }
        let bytes_max = self.bytes_max();
        let divide = move |stored: &[RecordBatch]| with_keys(batches, stored, &wanted, bytes_max);
        self.run(stored, divide).await.ok_or(ErrorCode::KafkaStorageError)
    }

    /// Batches with just the records that were acquired from `batches`. One that cannot be decoded is
    /// sent whole, so that a new checksum hides no damage.
    pub(super) async fn only(&self, acquired: &[Acquired], batches: &[ShareBatch]) -> Records {
        let unreadable = batches.iter().filter(|batch| batch.key == RecordKey::Unreadable);
        let unreadable: Vec<_> = unreadable.map(|batch| batch.first_offset).collect();
        let offsets: Vec<_> =
            acquired.iter().map(|it| it.first_offset..it.last_offset + 1).collect();
        let (stored, bytes_max) = (self.overlapping(&offsets), self.bytes_max());
        let whole = stored.iter().map(|batch| batch.bytes().clone()).collect();
        let reduce = move |stored: &[RecordBatch]| -> Vec<Bytes> {
            let reduced = |batch: &RecordBatch| {
                let is_readable = !unreadable.contains(&batch.header().base_offset);
                let reduced = is_readable.then(|| only(batch, &offsets, bytes_max).ok());
                reduced.flatten().unwrap_or_else(|| batch.bytes().clone())
            };
            stored.iter().map(reduced).collect()
        };
        let mut records = Records::default();
        self.run(stored, reduce).await.unwrap_or(whole).into_iter().for_each(|it| records.push(it));
        records
    }

    fn bytes_max(&self) -> usize {
        self.broker.shares_of(self.context).decompression.batch_max()
    }

    fn overlapping(&self, offsets: &[Range<i64>]) -> Vec<RecordBatch> {
        let mut found = Vec::new();
        for slice in self.records.slices().iter().filter(|_| !offsets.is_empty()) {
            for (at, header) in batch_headers(slice) {
                if first_from(offsets, header.base_offset)
                    .is_some_and(|it| it.start < header.end_offset())
                {
                    found.extend(RecordBatch::parse(&slice.slice(at..)));
                }
            }
        }
        found
    }

    /// Runs `work` within the client's share of threads and memory if it has to decompress.
    async fn run<T: Send + 'static>(
        &self,
        stored: Vec<RecordBatch>,
        work: impl FnOnce(&[RecordBatch]) -> T + Send + 'static,
    ) -> Option<T> {
        let needed = |batch: &RecordBatch| {
            let codec = batch.header().attributes.codec().ok().filter(|it| *it != Codec::None)?;
            let bytes = codec.reader_bytes(&batch.bytes()[HEADER_LEN..]);
            // A batch that is built again grows in a vector, and is copied once.
            Some(bytes.saturating_add(ENCODER_BYTES + 3 * batch.bytes().len()))
        };
        let Some(bytes) = stored.iter().filter_map(needed).max() else {
            return Some(work(&stored));
        };
        let work = move || work(&stored);
        Box::pin(self.broker.decompress(self.context, bytes, work)).await.ok()?
    }
}

/// The first of these ascending ranges that ends after `offset`.
fn first_from(ranges: &[Range<i64>], offset: i64) -> Option<&Range<i64>> {
    ranges.get(ranges.partition_point(|range| range.end <= offset))
}

fn contains(ranges: &[Range<i64>], offset: i64) -> bool {
    first_from(ranges, offset).is_some_and(|range| range.start <= offset)
}

/// Stops decoding after `bytes_max` of records, and leaves the other batches to the next read.
fn with_keys(
    batches: Vec<ShareBatch>,
    stored: &[RecordBatch],
    wanted: &[Range<i64>],
    bytes_max: usize,
) -> Vec<ShareBatch> {
    let (mut divided, mut decoded) = (Vec::new(), 0_usize);
    for batch in batches {
        let index = stored.binary_search_by_key(&batch.first_offset, |it| it.header().base_offset);
        match index.ok().filter(|_| !batch.is_hidden && decoded < bytes_max) {
            None => divided.push(batch),
            Some(index) => match divide(&stored[index], wanted, bytes_max) {
                Ok((parts, bytes)) => {
                    divided.extend(parts);
                    decoded += bytes;
                }
                Err(error) => {
                    tracing::debug!(offset = batch.first_offset, %error, "cannot read the keys of a batch");
                    divided.push(ShareBatch { key: RecordKey::Unreadable, ..batch });
                    decoded = bytes_max;
                }
            },
        }
    }
    divided
}

/// The parts of a batch, which cover all its offsets, and the bytes of its records.
fn divide(
    batch: &RecordBatch,
    wanted: &[Range<i64>],
    bytes_max: usize,
) -> Result<(Vec<ShareBatch>, usize), BatchError> {
    batch.verify_crc()?;
    let (mut next, end) = (batch.header().base_offset, batch.header().end_offset());
    let (mut reader, mut parts, mut bytes) =
        (batch.reader(bytes_max)?, Vec::<ShareBatch>::new(), 0);
    // Offsets that nobody wants are joined, so that the parts are no more than the window has.
    let mut push = |part: ShareBatch| {
        let offsets = part.first_offset..part.last_offset + 1;
        let is_wanted = first_from(wanted, offsets.start).is_some_and(|it| it.start < offsets.end);
        match parts.last_mut() {
            _ if offsets.is_empty() => {}
            _ if is_wanted => parts.push(part),
            Some(last) if last.key == RecordKey::Unread => last.last_offset = part.last_offset,
            _ => parts.push(ShareBatch::new(offsets)),
        }
    };
    while let Some(record) = reader.next_record()? {
        if !(next..end).contains(&record.offset) {
            return Err(BatchError::InvalidHeader("the offsets of its records are out of order"));
        }
        let mut hasher = DefaultHasher::new();
        let has_key = reader.fields(|piece| hasher.write(piece))?.has_key;
        let key = if has_key { RecordKey::Hash(hasher.finish()) } else { RecordKey::Null };
        push(ShareBatch::hidden(next..record.offset));
        next = record.offset + 1;
        push(ShareBatch { key, ..ShareBatch::new(record.offset..next) });
        bytes += record.size;
    }
    push(ShareBatch::hidden(next..end));
    Ok((parts, bytes))
}

/// The batch as compaction would leave it if it kept only these offsets.
fn only(
    batch: &RecordBatch,
    offsets: &[Range<i64>],
    bytes_max: usize,
) -> Result<Bytes, BatchError> {
    let header = batch.header();
    let is_covered =
        |it: &Range<i64>| it.start <= header.base_offset && header.end_offset() <= it.end;
    if first_from(offsets, header.base_offset).is_some_and(is_covered) {
        return Ok(batch.bytes().clone());
    }
    let mut builder = RecordBatchBuilder::new(header.attributes.original_codec()?)
        .base_offset(header.base_offset)
        .leader_epoch(header.partition_leader_epoch)
        .producer(header.producer_id, header.producer_epoch, header.base_sequence)
        .timestamp_type(header.attributes.timestamp_type());
    if header.attributes.is_transactional() {
        builder = builder.transactional();
    }
    let mut reader = batch.reader(bytes_max)?;
    while let Some(record) = reader.next_record()?
        && first_from(offsets, record.offset).is_some()
    {
        if contains(offsets, record.offset) {
            builder.append_from(record.offset_delta, record.timestamp, &mut reader)?;
        }
    }
    builder.build()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX: usize = 1 << 20;

    /// A batch at offset 10 that ends at 20, with these offsets and keys.
    fn batch(codec: Codec, records: &[(i32, Option<&str>)], value_bytes: usize) -> RecordBatch {
        let mut builder = RecordBatchBuilder::new(codec).base_offset(10);
        for (delta, key) in records {
            let (key, value) = (key.map(str::as_bytes), vec![b'v'; value_bytes]);
            builder
                .append_at(*delta, 100 + i64::from(*delta), key, Some(&value), &[(b"h", key)])
                .unwrap();
        }
        RecordBatch::parse(&builder.covering(9).build().unwrap()).unwrap()
    }

    fn parts(stored: RecordBatch, wanted: Range<i64>) -> Vec<ShareBatch> {
        with_keys(vec![ShareBatch::new(10..20)], &[stored], &[wanted], MAX)
    }

    const RECORDS: [(i32, Option<&str>); 5] =
        [(0, Some("a")), (2, Some("")), (3, None), (4, Some("a")), (7, Some("b"))];

    #[test]
    fn wanted_records_get_their_keys_and_compacted_ones_are_hidden() {
        for codec in Codec::ALL {
            let all = parts(batch(codec, &RECORDS, 10), 0..99);
            let shape: Vec<_> = all.iter().map(|it| (it.first_offset, it.is_hidden)).collect();
            let hidden = [11, 15, 18];
            assert_eq!(
                shape,
                [10, 11, 12, 13, 14, 15, 17, 18].map(|at| (at, hidden.contains(&at)))
            );
            let [a, _, empty, null, again, _, b, _] = std::array::from_fn(|at| all[at].key);
            assert!(a == again && a != b && a != empty && empty != null && null == RecordKey::Null);
            let some = parts(batch(codec, &RECORDS, 10), 14..15);
            assert_eq!(some, [ShareBatch::new(10..14), all[4], ShareBatch::new(15..20)]);
        }
    }

    #[test]
    fn damaged_disordered_and_huge_batches_are_unreadable() {
        let mut damaged = batch(Codec::None, &RECORDS, 10).bytes().to_vec();
        damaged[HEADER_LEN + 10] ^= 1;
        let damaged = RecordBatch::parse(&damaged.into()).unwrap();
        let disordered = batch(Codec::Lz4, &[(0, None), (5, None), (1, None)], 10);
        for stored in [damaged, disordered, batch(Codec::Zstd, &RECORDS, MAX / 2)] {
            let unreadable = ShareBatch { key: RecordKey::Unreadable, ..ShareBatch::new(10..20) };
            assert_eq!(parts(stored, 0..99), [unreadable]);
        }
    }

    #[test]
    fn reduced_batch_has_just_the_acquired_records() {
        for codec in Codec::ALL {
            let stored = batch(codec, &RECORDS, 1_000);
            let reduced =
                RecordBatch::parse(&only(&stored, &[12..14, 17..18], MAX).unwrap()).unwrap();
            reduced.verify_crc().unwrap();
            let [stored, reduced] = [stored, reduced].map(|it| it.records(MAX).unwrap());
            let [stored, reduced] = [&stored, &reduced].map(|records| {
                let views = records.iter().map(Result::unwrap);
                views.map(|it| (it.offset, it.timestamp, it.key, it.value)).collect::<Vec<_>>()
            });
            assert_eq!(reduced, [stored[1], stored[2], stored[4]]);
        }
    }
}
