//! Keeps a producer's batches in order after one of them was refused with a retriable error. No I/O.
//!
//! A producer has several batches in flight, and those after a refused one must get its error too:
//!
//! - A log that does not know the producer accepts any sequence. It would store the later batch,
//!   and librdkafka would report the refused one as delivered as well.
//! - A log that knows the producer answers OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka would then send
//!   the batches of all partitions again with a new epoch, although some may be stored.
//!
//! A refused batch need not come back: the producer may give it up, or deliver it to another broker.
//! Producers retry from their oldest batch, so one that repeats a later batch has no earlier one left.
//!
//! After a leader change, the earlier batch may have been refused by the former leader instead. The
//! new one therefore refuses the first batch of an unknown producer once, unless its sequence is 0.
//! See ADR 0036.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::ErrorCode;
use strandline_protocol::record_batch::{BatchHeader, next_sequence};

const SHARDS: usize = 16;

/// Refusals in a shard. A full shard forgets them all, and marks their connections.
const SHARD_REFUSALS_MAX: usize = 3_500;

/// For this long, even a repeated batch waits for an earlier one, since a client that retries each
/// batch on a thread of its own can reorder them.
const REORDER_WINDOW: Duration = Duration::from_secs(3);

/// How long a producer with default settings may still send to a former leader, and wait for its
/// response: `metadata.max.age.ms` and `request.timeout.ms`.
const FORMER_LEADER_WINDOW: Duration = Duration::from_secs(300 + 30);

/// The latest refusal of each producer in each partition, including partitions that this broker does
/// not know yet.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    /// Keys are hashes, so that an entry has a fixed size whatever names a client sends.
    hasher: RandomState,
    shards: [Mutex<HashMap<u64, Refusal>>; SHARDS],
}

/// Set on a connection once one of its refusals was forgotten.
#[derive(Debug, Clone, Default)]
pub(crate) struct Forgotten(Arc<AtomicBool>);

#[derive(Debug, Clone)]
struct Refusal {
    /// The base sequence of the batch that the others wait for.
    first_sequence: i32,
    first_refused_at: Duration,
    /// The sequence after the batch that was refused most recently.
    next_sequence: i32,
    error: ErrorCode,
    connection: Forgotten,
}

/// Why a batch may be ahead of another one of its producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Predecessor {
    /// An earlier batch was refused with this error.
    Refused(ErrorCode),
    /// It is not known. Closing the connection makes the producer start again from its oldest batch.
    Forgotten,
    /// An earlier batch may be at the former leader.
    AtFormerLeader,
}

/// A batch of an idempotent producer, from its arrival until it is appended or refused.
#[derive(Debug)]
pub(super) struct Attempt<'a> {
    shard: &'a Mutex<HashMap<u64, Refusal>>,
    key: u64,
    connection: &'a Forgotten,
    now: Duration,
    pub(super) producer_id: i64,
    base_sequence: i32,
    next_sequence: i32,
    former: Option<Refusal>,
}

impl Refusals {
    /// `destination` identifies the client's user and the partition. `None` for a batch without a producer.
    pub(super) fn attempt<'a>(
        &'a self,
        connection: &'a Forgotten,
        destination: impl Hash,
        batch: &BatchHeader,
        now: Duration,
    ) -> Option<Attempt<'a>> {
        if !batch.has_producer() {
            return None;
        }
        let key = self.hasher.hash_one((destination, batch.producer_id, batch.producer_epoch));
        let shard = &self.shards[key as usize % SHARDS];
        let former = shard.lock().get(&key).cloned();
        Some(Attempt {
            shard,
            key,
            connection,
            now,
            producer_id: batch.producer_id,
            base_sequence: batch.base_sequence,
            next_sequence: next_sequence(batch.last_sequence()),
            former,
        })
    }
}

impl Attempt<'_> {
    /// What the batch would overtake in a log that does not know its producer. `taken_over_at` is
    /// when this broker took the partition over from another.
    pub(super) fn overtakes(&self, taken_over_at: Option<Duration>) -> Option<Predecessor> {
        let is_first_here = self.base_sequence != 0 && self.former.is_none();
        let has_moved = taken_over_at.is_some_and(|at| self.now < at + FORMER_LEADER_WINDOW);
        let elsewhere = (is_first_here && has_moved).then_some(Predecessor::AtFormerLeader);
        self.predecessor(self.awaited()).or(elsewhere)
    }

    /// The refused batch that comes directly before this one, which explains a gap in the producer's sequence.
    pub(super) fn follows(&self) -> Option<Predecessor> {
        self.predecessor(self.awaited().filter(|it| it.next_sequence == self.base_sequence))
    }

    fn predecessor(&self, refusal: Option<&Refusal>) -> Option<Predecessor> {
        let is_unknown = self.base_sequence != 0 && self.connection.0.load(Ordering::Relaxed);
        let refused = refusal.map(|refusal| Predecessor::Refused(refusal.error));
        refused.or_else(|| is_unknown.then_some(Predecessor::Forgotten))
    }

    /// The refusal of an earlier batch that the producer may still send again.
    fn awaited(&self) -> Option<&Refusal> {
        self.former.as_ref().filter(|refusal| {
            let is_repeated = is_before(self.base_sequence, refusal.next_sequence);
            let is_recent = self.now < refusal.first_refused_at + REORDER_WINDOW;
            is_before(refusal.first_sequence, self.base_sequence) && (!is_repeated || is_recent)
        })
    }

    /// Records the answer that the batch gets.
    pub(super) fn finish(&self, error: ErrorCode) {
        let awaited = self.awaited();
        if !error.is_retriable() {
            if self.former.is_some() && (error.is_none() || awaited.is_none()) {
                self.shard.lock().remove(&self.key);
            }
            return;
        }
        let refusal = Refusal {
            first_sequence: awaited.map_or(self.base_sequence, |it| it.first_sequence),
            first_refused_at: awaited.map_or(self.now, |it| it.first_refused_at),
            next_sequence: self.next_sequence,
            error,
            connection: self.connection.clone(),
        };
        let mut shard = self.shard.lock();
        if shard.len() >= SHARD_REFUSALS_MAX {
            shard.drain().for_each(|(_, old)| old.connection.0.store(true, Ordering::Relaxed));
        }
        shard.insert(self.key, refusal);
    }
}

/// Compares sequences, which wrap around after `i32::MAX`.
fn is_before(sequence: i32, other: i32) -> bool {
    (1..1 << 30).contains(&(other.wrapping_sub(sequence) & i32::MAX))
}

#[cfg(test)]
#[path = "refusals_test.rs"]
mod tests;
