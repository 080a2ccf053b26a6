//! The settings of a topic, which change at any time, and those of a broker, which change between starts.

use strandline_log::disk::sim::SimRng;
use strandline_log::{JournalOptions, PartitionLogOptions};
use strandline_protocol::compression::Codec;

/// Lags and ages are shorter than this, in ms. Time moves on by as much.
pub(crate) const LONG_MS: i64 = 200_000;

/// What a topic is configured to.
#[derive(Clone, Debug)]
pub(crate) struct TopicSettings {
    /// `cleanup.policy` has `compact`: every record has a key, and passes run.
    pub(crate) compacts: bool,
    /// `delete.retention.ms`
    pub(crate) delete_retention_ms: i64,
    /// `min.compaction.lag.ms`. The longest lag and the dirty ratio only say when a pass runs, which is at any time here.
    pub(crate) compaction_lag_ms: i64,
    /// `compression.type`: the codec of all batches, or that of their producer.
    pub(crate) codec: Option<Codec>,
    /// `max.message.bytes`, in records.
    pub(crate) batch_records: u64,
    /// `segment.bytes` and `segment.ms`
    pub(crate) log: PartitionLogOptions,
}

impl Default for TopicSettings {
    fn default() -> Self {
        let log = PartitionLogOptions {
            segment_bytes: 9_000,
            // Producers are compared with those of a log that is checked less often.
            producer_expiration_ms: i64::MAX,
            ..PartitionLogOptions::default()
        };
        Self {
            compacts: true,
            delete_retention_ms: LONG_MS / 2,
            compaction_lag_ms: 0,
            codec: None,
            batch_records: 6,
            log,
        }
    }
}

impl TopicSettings {
    /// Changes one of them.
    pub(crate) fn change(&mut self, rng: &mut SimRng) {
        let mut ms = || match rng.below(4) {
            0 => 0,
            _ => i64::try_from(rng.below(LONG_MS.unsigned_abs())).unwrap(),
        };
        let (short, long) = (ms(), ms());
        match rng.below(8) {
            // As often on as off.
            0 | 1 => self.compacts = !self.compacts,
            2 => self.delete_retention_ms = long,
            3 => self.compaction_lag_ms = short,
            4 => self.codec = rng.one_in(2).then(|| any_codec(rng)),
            5 => self.batch_records = 1 + rng.below(12),
            6 => self.log.segment_bytes = 2_000 + rng.below(20_000),
            _ => self.log.segment_ms = 1 + long,
        }
    }
}

pub(crate) fn any_codec(rng: &mut SimRng) -> Codec {
    Codec::ALL[usize::try_from(rng.below(Codec::ALL.len() as u64)).unwrap()]
}

/// Starts with more or less memory, and other files.
pub(crate) fn change_broker(options: &mut JournalOptions, rng: &mut SimRng) {
    options.file_size_bytes = (32 << 10) << rng.below(3);
    options.run_bytes_max = (2 << 10) << rng.below(3);
    options.group_bytes = (8 << 10) << rng.below(2);
    options.tail_cache_bytes = (64 << 10) << rng.below(3);
    options.prealloc_bytes = rng.below(3) * (64 << 10);
}
