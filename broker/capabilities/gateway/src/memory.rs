//! The memory of bodies and responses.
//!
//! The Kafka requests that an HTTP request sends need memory of the same pools. So HTTP never takes
//! all of a pool, and never waits in its queue: it would hold up those requests, and Kafka's clients.
//!
//! Bodies cannot block each other (ADR 0049). Those that are arriving share three eighths of the
//! pool, and no request counts as more than a quarter, so the first one in [`Turns`] gets all that it
//! needs once the requests before it have ended. A request that has had its turn must not wait again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_resources::{MEMORY_TIMEOUT, Pool, Reservation};
use tokio::time::{Instant, sleep, timeout};

use crate::error::{Error, Kind, Result};

/// Up to this size nothing is reserved, because the number of connections is limit enough.
pub(crate) const SMALL_BYTES: usize = 16 << 10;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How long a body waits for its turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(60);

/// A complete body that needs no more than this may overtake those that wait.
const OVERTAKING_BYTES_MAX: usize = 1 << 20;

/// The eighths of a pool that must stay free: beside arriving bodies, when other work begins, and always.
const FREE_BESIDE_BODIES: usize = 5;
const FREE_TO_BEGIN: usize = 4;
const FREE_ALWAYS: usize = 2;

#[derive(Debug)]
pub(crate) struct Memory(Reservation);

/// The bodies that wait for the memory of one pool, in order. The first one holds the lock.
#[derive(Debug, Default)]
pub(crate) struct Turns(tokio::sync::Mutex<()>);

impl Turns {
    pub(crate) fn has_waiters(&self) -> bool {
        self.0.try_lock().is_err()
    }
}

impl Memory {
    pub(crate) fn new(pool: &Arc<Pool>) -> Self {
        Self(pool.reservation())
    }

    /// Waits until it holds `bytes` in total, for work that is about to begin.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> Result<()> {
        let deadline = Instant::now() + MEMORY_TIMEOUT;
        while !self.try_reserve(bytes) {
            if Instant::now() >= deadline {
                return Err(exhausted());
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    pub(crate) fn try_reserve(&mut self, bytes: usize) -> bool {
        self.resize(self.counted(bytes), FREE_TO_BEGIN)
    }

    /// For one of many pieces, which must count even if it is small.
    pub(crate) fn try_reserve_exactly(&mut self, bytes: usize) -> bool {
        self.resize(bytes, FREE_TO_BEGIN)
    }

    pub(crate) fn try_reserve_for_arriving(&mut self, bytes: usize) -> bool {
        self.resize(self.counted(bytes), FREE_BESIDE_BODIES)
    }

    /// Waits for the memory with which a complete body becomes records.
    pub(crate) async fn reserve_to_finish(&mut self, bytes: usize, turns: &Turns) -> Result<()> {
        let is_next = bytes <= OVERTAKING_BYTES_MAX
            || self.counted(bytes) <= self.0.bytes()
            || !turns.has_waiters();
        if is_next && self.adjust(bytes).is_ok() {
            return Ok(());
        }
        self.reserve_in_turn(bytes, turns).await
    }

    pub(crate) async fn reserve_in_turn(&mut self, bytes: usize, turns: &Turns) -> Result<()> {
        let waiting = async {
            let _first = turns.0.lock().await;
            while self.adjust(bytes).is_err() {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(TURN_TIMEOUT, waiting).await.map_err(|_| exhausted())
    }

    /// Counts bytes that exist already. It does not wait, because any number of requests could hold
    /// theirs uncounted meanwhile.
    pub(crate) fn adjust(&mut self, bytes: usize) -> Result<()> {
        self.resize(self.counted(bytes), FREE_ALWAYS).then_some(()).ok_or_else(exhausted)
    }

    /// As [`Self::adjust`], but it keeps what is reserved for later steps.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<()> {
        if bytes > self.0.bytes() { self.adjust(bytes) } else { Ok(()) }
    }

    /// The most that one request counts as.
    pub(crate) fn bytes_max(&self) -> usize {
        2 * self.eighth()
    }

    /// Holds the memory of `bytes` until they are sent.
    pub(crate) fn attach(mut self, bytes: Vec<u8>) -> Result<Bytes> {
        self.adjust(bytes.len())?;
        Ok(self.hold_until_sent(bytes))
    }

    /// The same for the response to a write, which must not fail. It moves to the pool of `responses`
    /// if it can, so that a client that does not read it holds up no bodies.
    pub(crate) fn attach_report(mut self, bytes: Vec<u8>, responses: &Arc<Pool>) -> Bytes {
        if bytes.len() <= SMALL_BYTES {
            return bytes.into();
        }
        let mut other = Self::new(responses);
        if other.adjust(bytes.len()).is_ok() {
            return other.hold_until_sent(bytes);
        }
        self.0.shrink_to(bytes.len());
        self.hold_until_sent(bytes)
    }

    /// Keeps what is reserved now until `bytes` are sent.
    pub(crate) fn hold_until_sent(self, bytes: Vec<u8>) -> Bytes {
        Bytes::from_owner(Attached { bytes: bytes.into(), _memory: self })
    }

    fn eighth(&self) -> usize {
        usize::try_from(self.0.pool().limit() / 8).unwrap_or(0)
    }

    fn counted(&self, bytes: usize) -> usize {
        if bytes <= SMALL_BYTES { 0 } else { bytes.min(self.bytes_max()) }
    }

    fn resize(&mut self, bytes: usize, free_eighths: usize) -> bool {
        self.0.shrink_to(bytes);
        let more = bytes - self.0.bytes();
        more == 0
            || (self.0.pool().available() >= more + free_eighths * self.eighth()
                && self.0.try_grow(more))
    }
}

fn exhausted() -> Error {
    Kind::Unavailable.because("the broker has no free memory for this request; try again")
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
        let turns = Turns::default();
        let [mut first, mut second, mut third, mut fourth] = [(); 4].map(|()| Memory::new(pool));
        first.reserve(usize::MAX).await.unwrap();
        second.reserve(usize::MAX).await.unwrap();
        assert_eq!(third.reserve(1 << 20).await.unwrap_err().kind, Kind::Unavailable);
        third.reserve_to_finish(usize::MAX, &turns).await.unwrap();
        assert!(fourth.reserve_to_finish(1 << 20, &turns).await.is_err());
        fourth.reserve(SMALL_BYTES).await.unwrap();
        drop((second, third));
        let sent = first.attach(vec![0; 1 << 20]).unwrap();
        assert_eq!(pool.used(), 1 << 20);
        drop(sent);
        assert_eq!(pool.used(), 0);
    }

    #[test]
    fn an_unread_report_leaves_the_memory_of_bodies() {
        let budget = MemoryBudget::new(64 << 20);
        let mut memory = Memory::new(budget.requests());
        memory.adjust(2 << 20).unwrap();
        let _unread = memory.attach_report(vec![0; 1 << 20], budget.responses());
        assert_eq!([budget.requests().used(), budget.responses().used()], [0, 1 << 20]);
    }
}
