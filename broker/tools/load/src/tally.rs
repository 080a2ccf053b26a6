//! Everything that a run counts.

use std::collections::BTreeMap;

use crate::histogram::Histogram;
use crate::ledger::Ledger;

/// The latency of each record in one direction.
#[derive(Debug, Default)]
pub(crate) struct Latencies {
    /// Since the last progress line.
    pub(crate) recent: Histogram,
    pub(crate) earlier: Histogram,
}

impl Latencies {
    /// Moves the recent values to the earlier ones, and returns them.
    pub(crate) fn turn(&mut self) -> Histogram {
        self.earlier.add(&self.recent);
        std::mem::take(&mut self.recent)
    }
}

#[derive(Debug)]
pub(crate) struct Tally {
    pub(crate) ledger: Ledger,
    pub(crate) acknowledged: Latencies,
    pub(crate) read: Latencies,
    /// Failed attempts that were retried, by Kafka's name of the error.
    pub(crate) errors: BTreeMap<&'static str, u64>,
    pub(crate) throttled_responses: u64,
    pub(crate) throttle_ms_max: u64,
}

impl Tally {
    pub(crate) fn new(streams: usize) -> Self {
        Self {
            ledger: Ledger::new(streams),
            acknowledged: Latencies::default(),
            read: Latencies::default(),
            errors: BTreeMap::new(),
            throttled_responses: 0,
            throttle_ms_max: 0,
        }
    }
}
