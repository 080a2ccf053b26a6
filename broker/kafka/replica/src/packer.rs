//! Decides which batches of a partition its leader packs (ADR 0032). No I/O.

use std::ops::Range;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_metadata::{Topology, level};
use strandline_protocol::codec::Records;
use strandline_protocol::compression::{Codec, compress};
use strandline_protocol::record_batch::{BatchHeader, PACKED_ORIGINAL_MAX, RecordBatch};
use strandline_settings::TopicConfig;
use strandline_tiering::BLOCK_BYTES;

/// Smaller batches cost much more time per byte, and shrink less. Replication and objects compress
/// many of them together.
const BYTES_MIN: usize = 4 << 10;

/// The most batches that are not tried after one that did not shrink.
const SKIPPED_MAX: u8 = 63;

/// Packing may enlarge objects by this factor. It leaves room for the error of a sample below the
/// 1.25 that the manual promises.
const OBJECT_GROWTH_MAX: f64 = 1.2;

/// The original bytes between two samples. They double from the first value to the second.
const SAMPLE_INTERVALS: [usize; 2] = [16 << 10, 16 << 20];

/// Whether the leaders of a topic pack its batches. `tenant` is empty for the operator's topics.
pub fn is_enabled(config: &TopicConfig, tenant: &str, topology: &Topology) -> bool {
    // Until the first restore point after a migration, only what the former level has packed.
    let is_plain = tenant.is_empty() && !config.cleanup_compact && config.retention_bytes.is_none();
    let needed = if is_plain { level::PACKED_BATCHES } else { level::PACKING_OF_ALL_TOPICS };
    // An upgrade must not change a bill.
    let is_new = || topology.initial_level() >= Some(level::PACKING_OF_ALL_TOPICS);
    config.packs
        && topology.stored_level() >= needed
        && (tenant.is_empty() || config.packs_for_tenants.unwrap_or_else(is_new))
}

/// Packs the batches of one partition. It pauses while they do not shrink, and while they would
/// enlarge the partition's objects.
#[derive(Debug, Default)]
pub struct Packer {
    pause: Mutex<Pause>,
    /// `None` before the first batch.
    sampling: Mutex<Option<Sampling>>,
}

/// Numbers of batches that are not tried.
#[derive(Debug, Default)]
struct Pause {
    left: u8,
    /// After the next failure.
    next: u8,
}

#[derive(Debug)]
struct Sampling {
    /// The offset at which the next sample begins.
    start: i64,
    /// The original bytes that are written before it is taken.
    bytes_left: usize,
    interval: usize,
    /// The result of the last sample. A partition is not packed while it waits for the first.
    suits_objects: bool,
}

/// Whether a batch may be packed, considering the size of objects.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Known(bool),
    /// [`Packer::judge`] needs the batches at these offsets.
    Sample(Range<i64>),
}

impl Packer {
    /// Whether a batch is uncompressed, and has a size that is packed.
    pub fn accepts(batch: &[u8]) -> bool {
        let is_plain = |header: BatchHeader| matches!(header.attributes.codec(), Ok(Codec::None));
        (BYTES_MIN..=PACKED_ORIGINAL_MAX).contains(&batch.len())
            && BatchHeader::parse(batch).is_ok_and(is_plain)
    }

    /// Whether the next batch that it [`accepts`](Self::accepts) is worth an attempt to pack it.
    pub(crate) fn tries(&self) -> bool {
        let mut pause = self.pause.lock();
        let is_over = pause.left == 0;
        pause.left = pause.left.saturating_sub(1);
        is_over
    }

    /// The packed batch, if that is small enough.
    pub fn pack(&self, batch: &Bytes) -> Option<Bytes> {
        let packed = halved(&RecordBatch::parse(batch).ok()?);
        let mut pause = self.pause.lock();
        *pause = match packed {
            Some(_) => Pause::default(),
            None => Pause { left: pause.next, next: (pause.next * 2 + 1).min(SKIPPED_MAX) },
        };
        packed.map(RecordBatch::into_bytes)
    }

    /// The verdict on a batch of `len` bytes that is appended at `log_end`. Only the offsets below
    /// `durable_end` can be read.
    pub(crate) fn verdict(&self, len: usize, log_end: i64, durable_end: i64) -> Verdict {
        if len >= BLOCK_BYTES {
            return Verdict::Known(true);
        }
        let mut sampling = self.sampling.lock();
        let Some(sampling) = &mut *sampling else {
            let interval = SAMPLE_INTERVALS[0];
            *sampling =
                Some(Sampling { start: log_end, bytes_left: 0, interval, suits_objects: false });
            return Verdict::Known(true);
        };
        // A sample has the newest block, and the log may have been truncated since it began.
        if sampling.bytes_left >= BLOCK_BYTES || sampling.start > log_end {
            sampling.start = log_end;
        }
        sampling.bytes_left = sampling.bytes_left.saturating_sub(len);
        if sampling.bytes_left > 0 || durable_end <= sampling.start {
            return Verdict::Known(sampling.suits_objects);
        }
        sampling.bytes_left = sampling.interval;
        sampling.interval = (sampling.interval * 2).min(SAMPLE_INTERVALS[1]);
        Verdict::Sample(std::mem::replace(&mut sampling.start, log_end)..durable_end)
    }

    /// Decides from the `earlier` batches of the log whether `batch` and those after it are packed.
    pub(crate) fn judge(&self, earlier: &Records, batch: &Bytes) -> bool {
        let suits_objects = object_growth(earlier, batch).is_none_or(|it| it <= OBJECT_GROWTH_MAX);
        if let Some(sampling) = &mut *self.sampling.lock() {
            sampling.suits_objects = suits_objects;
        }
        suits_objects
    }
}

/// The packed form of a batch, if that has at most half the size: every read pays for unpacking it.
fn halved(batch: &RecordBatch) -> Option<RecordBatch> {
    batch.pack(batch.bytes().len() / 2)
}

/// The factor by which packing enlarges a block of an object that begins with the `earlier` batches,
/// and continues with batches like `next`. A block stores once what its batches have in common, while
/// each packed batch repeats it.
fn object_growth(earlier: &Records, next: &Bytes) -> Option<f64> {
    let both_forms = |stored: RecordBatch| {
        let original = stored.unpack().ok()?;
        let packed = Packer::accepts(stored.bytes()).then(|| halved(&stored)).flatten();
        Some([original, packed.unwrap_or(stored)].map(RecordBatch::into_bytes))
    };
    let earlier: Vec<_> =
        earlier.batches().map(|it| both_forms(it.ok()?)).collect::<Option<_>>()?;
    let filled: usize = earlier.iter().map(|[original, _]| original.len()).sum();
    let further_batches = BLOCK_BYTES.saturating_sub(filled) / next.len();
    let next = both_forms(RecordBatch::parse(next).ok()?)?;
    let stored_bytes = |form: usize| {
        let size = |block: &[u8]| compress(Codec::Zstd, block).ok().map(|frame| frame.len());
        let mut block = earlier.iter().map(|forms| &forms[form][..]).collect::<Vec<_>>().concat();
        let begun = size(&block)?;
        if further_batches == 0 {
            return Some(begun);
        }
        block.extend_from_slice(&next[form]);
        Some(begun + size(&block)?.saturating_sub(begun) * further_batches)
    };
    Some(stored_bytes(1)? as f64 / stored_bytes(0)? as f64)
}
