//! The memory of bodies and responses.
//!
//! The Kafka requests that an HTTP request sends need memory of the same pools. So HTTP never takes
//! all of a pool, and never waits in its queue: it would hold up those requests, and Kafka's clients.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_resources::{MEMORY_TIMEOUT, Pool, Reservation};
use tokio::time::{Instant, sleep};

use crate::error::{Kind, Result};

/// Up to this size nothing is reserved, because the number of connections is limit enough.
pub(crate) const SMALL_BYTES: usize = 16 << 10;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(crate) struct Memory(Reservation);

impl Memory {
    pub(crate) fn new(pool: &Arc<Pool>) -> Self {
        Self(pool.reservation())
    }

    /// Waits until it holds `bytes` in total, for work that is about to begin. Half of the pool stays free.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> Result<()> {
        self.wait_for(bytes, 2).await
    }

    pub(crate) fn try_reserve(&mut self, bytes: usize) -> bool {
        self.resize(bytes, 2).is_ok()
    }

    /// Waits for memory for work that has begun. It may use another quarter, so that it can finish.
    pub(crate) async fn reserve_to_finish(&mut self, bytes: usize) -> Result<()> {
        self.wait_for(bytes, 1).await
    }

    /// Counts bytes that exist already. It does not wait, because any number of requests could hold
    /// theirs uncounted meanwhile.
    pub(crate) fn adjust(&mut self, bytes: usize) -> Result<()> {
        self.resize(bytes, 1)
    }

    async fn wait_for(&mut self, bytes: usize, free_quarters: usize) -> Result<()> {
        let deadline = Instant::now() + MEMORY_TIMEOUT;
        loop {
            match self.resize(bytes, free_quarters) {
                Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
                resized => return resized,
            }
        }
    }

    fn resize(&mut self, bytes: usize, free_quarters: usize) -> Result<()> {
        let quarter = usize::try_from(self.0.pool().limit() / 4).unwrap_or(0);
        let bytes = if bytes <= SMALL_BYTES { 0 } else { bytes.min(quarter) };
        self.0.shrink_to(bytes);
        let more = bytes - self.0.bytes();
        let has_room = self.0.pool().available() >= more + free_quarters * quarter;
        if more == 0 || (has_room && self.0.try_grow(more)) {
            return Ok(());
        }
        Err(Kind::Unavailable.because("the broker has no free memory for this request; try again"))
    }

    /// Holds the memory of `bytes` until they are sent.
    pub(crate) fn attach(mut self, bytes: Vec<u8>) -> Result<Bytes> {
        self.adjust(bytes.len())?;
        Ok(Bytes::from_owner(Attached { bytes: bytes.into(), _memory: self }))
    }
}

struct Attached {
    bytes: Box<[u8]>,
    _memory: Memory,
}

impl AsRef<[u8]> for Attached {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use strandline_resources::MemoryBudget;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_quarter_of_the_pool_is_left_for_kafka_requests() {
        let budget = MemoryBudget::new(64 << 20);
        let pool = budget.responses();
        let [mut first, mut second, mut third, mut fourth] = [(); 4].map(|()| Memory::new(pool));
        first.reserve(usize::MAX).await.unwrap();
        second.reserve(usize::MAX).await.unwrap();
        assert_eq!(third.reserve(1 << 20).await.unwrap_err().kind, Kind::Unavailable);
        third.reserve_to_finish(usize::MAX).await.unwrap();
        assert!(fourth.adjust(1 << 20).is_err());
        fourth.reserve(SMALL_BYTES).await.unwrap();
        drop((second, third));
        let sent = first.attach(vec![0; 1 << 20]).unwrap();
        assert_eq!(pool.used(), 1 << 20);
        drop(sent);
        assert_eq!(pool.used(), 0);
    }
}
