//! Builds a tail object, and opens its ranges.

use std::sync::mpsc;

use bytes::Bytes;
use object_store::PutPayload;
use object_store::path::Path;
use strandline_protocol::TopicPartition;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::batch_headers;
use strandline_supervisor::host::{spawn_blocking, spawn_thread};
use tokio::time::Instant;

use crate::checksum::{Crc32c, crc32c};
use crate::error::TierError;
use crate::format::envelope::{self, HEAD_BYTES, Kind};
use crate::format::{self, TailDirectory, TailRange};
use crate::object::{ZSTD_LEVEL, is_worth_compressing};

/// The most bytes of a compressed range: a full object and the largest batch.
const ORIGINAL_BYTES_MAX: usize = 256 << 20;

/// The batches that go into one tail object.
#[derive(Debug, Default)]
pub struct TailObject {
    /// Each range with its bytes as they are stored.
    ranges: Vec<(TailRange, Vec<Bytes>)>,
    bytes: u64,
}

impl TailObject {
    /// Adds the batches of a range of a partition.
    pub fn push(&mut self, range: TailRange, batches: Vec<Bytes>) {
        self.bytes += length(&batches) as u64;
        self.ranges.push((TailRange { original_bytes: 0, ..range }, batches));
    }

    /// Bytes of all batches, before compression.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether there is no range.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// The ranges, without their places in the object.
    pub fn ranges(&self) -> impl DoubleEndedIterator<Item = &TailRange> {
        self.ranges.iter().map(|(range, _)| range)
    }

    /// Compresses as many ranges as a thread with the lowest priority finishes before `deadline`, so
    /// a busy machine compresses few. It blocks, and needs level 6.
    pub fn compress_until(&mut self, deadline: Instant) {
        if Instant::now() >= deadline {
            return;
        }
        let originals: Vec<_> = self.ranges.iter().map(|(_, batches)| batches.clone()).collect();
        let (sender, frames) = mpsc::channel();
        let compress_all = move || {
            strandline_log::lower_thread_priority();
            let mut zstd = zstd::bulk::Compressor::new(ZSTD_LEVEL).ok()?;
            originals.iter().try_for_each(|batches| sender.send(compress(&mut zstd, batches)).ok())
        };
        // Without a thread, the channel is closed and nothing is compressed.
        drop(spawn_thread("compress", move || _ = compress_all()));
        for (range, stored) in &mut self.ranges {
            match frames.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(Some(frame)) => {
                    (range.original_bytes, *stored) = (length(stored) as i64, vec![frame]);
                }
                Ok(None) => {}
                Err(_) => return,
            }
        }
    }

    pub(super) fn into_payload(self) -> Result<PutPayload, TierError> {
        let (mut ranges, mut pieces, mut position) = (Vec::new(), Vec::new(), 0);
        for (range, stored) in self.ranges {
            let mut checksum = Crc32c::default();
            stored.iter().for_each(|slice| checksum.update(slice));
            let (data_bytes, data_checksum) = (length(&stored) as i64, checksum.finish());
            ranges.push(TailRange { position, data_bytes, data_checksum, ..range });
            position += data_bytes;
            pieces.extend(stored);
        }
        let (head, body) =
            pack_directory(ranges, |stored| position as usize + stored + HEAD_BYTES)?;
        Ok(pieces.into_iter().chain([body, head]).collect())
    }
}

/// The head and the body of a directory. `object_bytes` gets the length of the body.
pub(super) fn pack_directory(
    ranges: Vec<TailRange>,
    object_bytes: impl FnOnce(usize) -> usize,
) -> Result<(Bytes, Bytes), TierError> {
    let is_extended = ranges.iter().any(|it| it.original_bytes > 0 || it.unconfirmed_offsets > 0);
    let version = if is_extended { envelope::EXTENDED_VERSION } else { envelope::FORMAT_VERSION };
    let directory = format::encode(&TailDirectory { ranges })?;
    envelope::pack(Kind::Tail, version, &directory, |stored| object_bytes(stored) as u64)
}

fn length(slices: &[Bytes]) -> usize {
    slices.iter().map(Bytes::len).sum()
}

/// `None` if it does not save enough, or cannot because most batches are compressed or packed already.
fn compress(zstd: &mut zstd::bulk::Compressor<'_>, batches: &[Bytes]) -> Option<Bytes> {
    let headers = batches.iter().flat_map(|slice| batch_headers(slice).map(|(_, header)| header));
    let compressed = headers.filter(|header| !matches!(header.attributes.codec(), Ok(Codec::None)));
    let compressed_bytes = compressed.map(|header| header.total_len()).sum();
    let len = length(batches);
    if len > ORIGINAL_BYTES_MAX || !is_worth_compressing(len, compressed_bytes) {
        return None;
    }
    let frame = zstd.compress(&batches.concat()).ok()?;
    is_worth_compressing(len, frame.len()).then(|| Bytes::copy_from_slice(&frame))
}

impl TailRange {
    /// The partition whose batches these are.
    pub fn topic_partition(&self) -> TopicPartition {
        TopicPartition { topic_id: self.topic_id, partition: self.partition }
    }

    /// Whether these are its bytes in the object.
    pub fn matches(&self, stored: &[u8]) -> bool {
        crc32c(stored) == self.data_checksum
    }

    /// Its batches, from its bytes in the object at `key`.
    ///
    /// # Errors
    /// `Corrupt` if they are not what was written.
    pub async fn open(&self, key: &Path, stored: Bytes) -> Result<Bytes, TierError> {
        let corrupt = |detail| TierError::corrupt("tail object", key, detail);
        if !self.matches(&stored) {
            return Err(corrupt("batches do not match their checksum"));
        }
        let length = match usize::try_from(self.original_bytes) {
            Ok(0) => return Ok(stored),
            Ok(length @ ..=ORIGINAL_BYTES_MAX) => length,
            _ => return Err(corrupt("it has an invalid length")),
        };
        let decoding = spawn_blocking(move || zstd::bulk::decompress(&stored, length));
        let batches = decoding.await.map_err(|_| TierError::Closed)?.ok();
        let batches = batches.filter(|batches| batches.len() == length);
        batches.map(Bytes::from).ok_or_else(|| corrupt("batches cannot be decompressed"))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::Arc;
    use std::time::Duration;

    use object_store::memory::InMemory;
    use strandline_protocol::Uuid;
    use strandline_protocol::record_batch::{RecordBatch, RecordBatchBuilder};

    use super::*;
    use crate::BackupStore;

    #[test]
    fn a_range_is_compressed_whatever_its_first_batch_is() {
        let mut builder = RecordBatchBuilder::default();
        builder.append(0, None, Some(&[b'a'; 10_000]), &[]).unwrap();
        let plain = builder.build().unwrap();
        let packed = RecordBatch::parse(&plain).unwrap().pack(usize::MAX).unwrap().into_bytes();
        let mut zstd = zstd::bulk::Compressor::new(ZSTD_LEVEL).unwrap();
        assert!(compress(&mut zstd, &[packed.clone(), plain]).unwrap().len() < 500);
        assert_eq!(compress(&mut zstd, &[packed.clone(), packed]), None);
    }

    #[tokio::test]
    async fn compressed_ranges_are_read_as_they_were_written_also_after_an_erasure() {
        let backup = BackupStore::new(Arc::new(InMemory::new()), Uuid([1; 16]), Uuid([2; 16]));
        let batches = [Codec::None, Codec::Lz4, Codec::None].map(|codec| {
            let mut builder = RecordBatchBuilder::new(codec);
            builder.append(0, None, Some(&[b'a'; 10_000]), &[]).unwrap();
            builder.build().unwrap()
        });
        let mut object = TailObject::default();
        for (id, batch) in (0..).zip(&batches) {
            object.push(
                TailRange { topic_id: Uuid([id; 16]), ..TailRange::default() },
                vec![batch.clone(); 2],
            );
        }
        object.compress_until(Instant::now());
        assert!(object.ranges().all(|range| range.original_bytes == 0));
        object.compress_until(Instant::now() + Duration::from_secs(600));
        backup.put_tail(object, 1, 1).await.unwrap();
        let tail = backup.tails(Uuid([2; 16]), 0).await.unwrap().remove(0);
        assert!(tail.bytes < 2_000);
        backup.rewrite_tail(&tail, &HashSet::from([Uuid([0; 16])])).await.unwrap();
        let ranges = backup.tail_ranges(&tail).await.unwrap();
        assert_eq!(
            ranges.iter().map(|range| range.original_bytes > 0).collect::<Vec<_>>(),
            [false, true]
        );
        for (range, batch) in ranges.iter().zip(&batches[1..]) {
            assert_eq!(backup.read_tail(&tail.key, range).await.unwrap(), batch.repeat(2));
        }
        for original_bytes in [-1, 7, i64::MAX] {
            let range = TailRange { original_bytes, ..ranges[1].clone() };
            assert!(matches!(
                backup.read_tail(&tail.key, &range).await,
                Err(TierError::Corrupt { .. })
            ));
        }
    }
}
