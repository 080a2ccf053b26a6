//! Turns packed batches back into their originals, once for all consumers that read them at about the
//! same time. Those that follow the log on its leader get the producer's bytes without that work.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use strandline_metrics::Counter;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::{BatchError, RecordBatch, batch_headers};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_resources::{Blocking, Charge, INLINE_BYTES_MAX, MemoryBudget};

use super::batches::has_packed;
use super::originals_cache::{Key, OriginalsCache, Slot};

/// The cache has the size of the pool for responses, divided by this.
const POOL_SHARE: u64 = 8;

/// The most threads that unpack one response. A consumer asks for more only when it has received that.
const THREADS_MAX: usize = 4;

/// The originals of the packed batches that were appended or read last. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Originals {
    cache: Arc<Mutex<OriginalsCache>>,
    memory: Arc<Charge>,
    unpacked: Counter,
}

/// A part of the records of one partition.
#[derive(Clone)]
enum Piece {
    Ready(Bytes),
    Packed(RecordBatch, Slot),
}

impl Originals {
    /// `unpacked` counts the batches that were not in the cache.
    pub fn new(memory: &MemoryBudget, unpacked: Counter) -> Self {
        let capacity = memory.responses().limit() / POOL_SHARE;
        let cache = OriginalsCache::new(usize::try_from(capacity).unwrap_or(usize::MAX));
        let memory = Arc::new(memory.responses().charge());
        Self { cache: Arc::new(Mutex::new(cache)), memory, unpacked }
    }

    /// Keeps `original`, whose `packed` form was appended unchanged at this offset and leader epoch.
    pub fn keep(
        &self,
        (tenant, tp): (&str, TopicPartition),
        base_offset: i64,
        leader_epoch: i32,
        original: &Bytes,
        packed: &Bytes,
    ) {
        let (Ok(original), Ok(packed)) = (RecordBatch::parse(original), RecordBatch::parse(packed))
        else {
            return;
        };
        // This copies the batch, so the entry does not hold on to the whole request.
        let placed = original.placed_at(base_offset, leader_epoch).into_bytes();
        let slot = self.slot(tenant, Key::new(tp, &packed).placed_at(base_offset, leader_epoch));
        *slot.lock() = Some(placed);
    }

    /// Drops all originals.
    pub fn clear(&self) {
        let mut cache = self.cache.lock();
        cache.clear();
        self.memory.set(cache.bytes());
    }

    /// The records of each partition without packed batches. They end before a damaged one, and are an
    /// error if that is the first. `threads` is the share of `tenant`.
    pub(super) async fn of(
        &self,
        reads: Vec<(TopicPartition, Records)>,
        tenant: &str,
        threads: &Blocking,
    ) -> Vec<Result<Records, ErrorCode>> {
        let reads: Vec<_> =
            reads.into_iter().map(|(tp, read)| (tp, self.pieces(tenant, tp, &read))).collect();
        let pieces = reads.iter().flat_map(|(_, pieces)| pieces);
        let missing: Vec<_> = pieces.filter(|piece| piece.missing_bytes() > 0).cloned().collect();
        self.fill_slots(missing, threads).await;
        let original = |piece: Piece| piece.into_original(&self.unpacked);
        reads.into_iter().map(|(tp, pieces)| join(tp, pieces.into_iter().map(original))).collect()
    }

    /// Unpacks batches, those of a large response on several threads. The slot of a damaged one stays
    /// empty.
    async fn fill_slots(&self, missing: Vec<Piece>, threads: &Blocking) {
        let bytes: usize = missing.iter().map(Piece::missing_bytes).sum();
        if bytes == 0 {
            return;
        }
        let parts = bytes.div_ceil(INLINE_BYTES_MAX).min(THREADS_MAX);
        let mut running = Vec::new();
        for part in missing.chunks(missing.len().div_ceil(parts)) {
            let part = part.to_vec();
            let unpacked = self.unpacked.clone();
            running.push(threads.compute(bytes, move || {
                for piece in part {
                    drop(piece.into_original(&unpacked));
                }
            }));
        }
        join_all(running).await;
    }

    fn pieces(&self, tenant: &str, tp: TopicPartition, read: &Records) -> Vec<Piece> {
        let mut pieces = Vec::new();
        for slice in read.slices() {
            let mut start = 0;
            for (at, _) in batch_headers(slice).filter(|(_, it)| it.attributes.is_packed()) {
                let batch = RecordBatch::parse(&slice.slice(at..)).expect("the batch is whole");
                pieces.extend((start < at).then(|| Piece::Ready(slice.slice(start..at))));
                start = at + batch.bytes().len();
                let slot = self.slot(tenant, Key::new(tp, &batch));
                let known = slot.try_lock().and_then(|original| original.clone());
                pieces.push(known.map_or_else(|| Piece::Packed(batch, slot), Piece::Ready));
            }
            pieces.extend((start < slice.len()).then(|| Piece::Ready(slice.slice(start..))));
        }
        pieces
    }

    fn slot(&self, tenant: &str, key: Key) -> Slot {
        let mut cache = self.cache.lock();
        let slot = cache.slot(tenant, key);
        self.memory.set(cache.bytes());
        slot
    }
}

impl Piece {
    fn missing_bytes(&self) -> usize {
        match self {
            Self::Ready(_) => 0,
            Self::Packed(batch, _) => batch.original_len(),
        }
    }

    fn into_original(self, unpacked: &Counter) -> Result<Bytes, BatchError> {
        let (batch, slot) = match self {
            Self::Ready(bytes) => return Ok(bytes),
            Self::Packed(batch, slot) => (batch, slot),
        };
        let mut original = slot.lock();
        if let Some(original) = &*original {
            return Ok(original.clone());
        }
        let bytes = batch.unpack()?.into_bytes();
        unpacked.inc();
        Ok(original.insert(bytes).clone())
    }
}

/// The records for a consumer that decompresses packed batches itself.
///
/// # Errors
/// CORRUPT_MESSAGE if the first batch is damaged. They end before a later one that is.
pub fn packed_as_zstd(tp: TopicPartition, records: Records) -> Result<Records, ErrorCode> {
    if !has_packed(&records) {
        return Ok(records);
    }
    join(tp, records.batches().map(|batch| Ok(batch?.packed_as_zstd()?.into_bytes())))
}

fn join(
    tp: TopicPartition,
    pieces: impl Iterator<Item = Result<Bytes, BatchError>>,
) -> Result<Records, ErrorCode> {
    let mut records = Records::default();
    for piece in pieces {
        match piece {
            Ok(bytes) => records.push(bytes),
            Err(error) if records.is_empty() => {
                tracing::error!(partition = %tp, %error, "cannot unpack a batch");
                return Err(ErrorCode::CorruptMessage);
            }
            Err(_) => break,
        }
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    const TP: TopicPartition = TopicPartition { topic_id: Uuid([1; 16]), partition: 0 };

    /// An original and its packed form.
    fn batch(offset: i64, value: &[u8]) -> (Bytes, Bytes) {
        let mut builder = RecordBatchBuilder::default().base_offset(offset);
        builder.append(0, None, Some(value), &[]).unwrap();
        let original = builder.build().unwrap();
        let packed = RecordBatch::parse(&original).unwrap().pack(usize::MAX).unwrap();
        (original, packed.into_bytes())
    }

    async fn read(originals: &Originals, batches: &[&[u8]]) -> Result<Bytes, ErrorCode> {
        let read = Records::from(Bytes::from(batches.concat()));
        let result = originals.of(vec![(TP, read)], "", &Blocking::new(1)).await.remove(0);
        result.map(|records| records.to_bytes())
    }

    #[tokio::test]
    async fn readers_share_one_copy_until_another_batch_takes_the_offset() {
        let unpacked = Counter::default();
        let originals = Originals::new(&MemoryBudget::new(128 << 20), unpacked.clone());
        let [first, plain, large] = [(0, 900), (1, 900), (2, 2 * INLINE_BYTES_MAX)]
            .map(|(offset, len)| batch(offset, &vec![b'a'; len]));
        for _ in 0..3 {
            let served = read(&originals, &[&first.1, &plain.0, &large.1]).await.unwrap();
            assert_eq!(served, [&first.0[..], &plain.0, &large.0].concat());
        }
        assert_eq!(unpacked.get(), 2);
        let (original, packed) = batch(0, &[b'b'; 900]);
        assert_eq!(read(&originals, &[&packed]).await, Ok(original));
    }

    #[tokio::test]
    async fn a_kept_original_is_served_only_for_the_batch_that_was_appended() {
        let unpacked = Counter::default();
        let originals = Originals::new(&MemoryBudget::new(128 << 20), unpacked.clone());
        let placed = |batch: &Bytes, offset, epoch| {
            RecordBatch::parse(batch).unwrap().placed_at(offset, epoch).into_bytes()
        };
        let (original, packed) = batch(0, &[b'a'; 900]);
        originals.keep(("", TP), 40, 3, &original, &packed);
        for (offset, epoch, unpackings) in [(40, 3, 0), (40, 4, 1), (41, 3, 2)] {
            let served = read(&originals, &[&placed(&packed, offset, epoch)]).await;
            assert_eq!(served, Ok(placed(&original, offset, epoch)));
            assert_eq!(unpacked.get(), unpackings);
        }
        let (other, packed) = batch(0, &[b'b'; 900]);
        assert_eq!(read(&originals, &[&placed(&packed, 40, 3)]).await, Ok(placed(&other, 40, 3)));
    }

    #[tokio::test]
    async fn a_read_ends_at_damage_and_a_repaired_copy_is_served() {
        let originals = Originals::new(&MemoryBudget::new(128 << 20), Counter::default());
        let [first, second] = [0, 1].map(|offset| batch(offset, &[b'a'; 900]));
        let mut damaged = second.1.to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        assert_eq!(read(&originals, &[&first.1, &damaged]).await, Ok(first.0));
        assert_eq!(read(&originals, &[&damaged]).await, Err(ErrorCode::CorruptMessage));
        assert_eq!(read(&originals, &[&second.1]).await, Ok(second.0));
    }

    #[tokio::test]
    async fn the_cache_stays_within_its_share_and_can_be_emptied() {
        let memory = MemoryBudget::new(16 << 20);
        let originals = Originals::new(&memory, Counter::default());
        for offset in 0..100 {
            read(&originals, &[&batch(offset, &[b'a'; 16_000]).1]).await.unwrap();
        }
        let (used, share) = (memory.responses().used(), memory.responses().limit() / POOL_SHARE);
        assert!((share / 2..=share).contains(&used), "{used} of {share}");
        originals.clear();
        assert_eq!(memory.responses().used(), 0);
    }
}
