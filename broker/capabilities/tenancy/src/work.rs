//! Work that counts as further requests towards `request.rate`.
//!
//! A small request can cause much work. Each weight is about a thousandth of what one tenant may
//! take of a broker per second without delaying the others.

use std::time::Duration;

const REQUEST_BYTES_PER_REQUEST: usize = 1 << 10;
const REQUESTS_PER_PARTITION: u64 = 10;
const DECOMPRESSION_PER_REQUEST: Duration = Duration::from_micros(200);

/// What a request costs beyond itself.
#[derive(Debug, Clone, Copy)]
pub enum Work {
    /// The size of a request that neither writes nor reads records. The metadata log may store it.
    RequestBytes(usize),
    /// Partitions that are created or deleted.
    Partitions(usize),
    /// The time that a thread spent on compressed records.
    Decompression(Duration),
}

impl Work {
    pub(crate) fn requests(self) -> u64 {
        match self {
            Self::RequestBytes(bytes) => (bytes / REQUEST_BYTES_PER_REQUEST) as u64,
            Self::Partitions(count) => count as u64 * REQUESTS_PER_PARTITION,
            Self::Decompression(time) => time.div_duration_f64(DECOMPRESSION_PER_REQUEST) as u64,
        }
    }
}
