//! Order per key: a record is delivered only when all earlier records of its key are finished.
//!
//! Keys are known only by their hashes, and only in memory. Two keys with the same hash wait for each
//! other, which is safe. A record whose key is not known could have any, so it holds back all later
//! ones. That covers a new leader and a group that has just turned the order on, which both read the
//! keys of their unfinished records first.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use super::{Run, ShareBatch, SharePartition, State};

/// What is known of the key of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordKey {
    Unread,
    /// Its batch cannot be decoded. Its records are delivered one at a time.
    Unreadable,
    /// It has none, or the record is gone.
    Null,
    Hash(u64),
}

/// The oldest unfinished record of a partition, if it waits or others wait for it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Hold {
    pub offset: i64,
    pub deliveries: i16,
    /// How long it has been the oldest.
    pub age: Duration,
    /// What is left of its delay after a release.
    pub delay: Duration,
    /// It waits to be written to the dead-letter queue.
    pub is_dead_letter: bool,
    /// The records that cannot be delivered before it is finished.
    pub waiting: i64,
    /// Nothing else can be delivered either, because the window ends.
    pub is_window_full: bool,
    /// The window is smaller than its limit, for lack of memory.
    pub lacks_memory: bool,
}

impl Run {
    pub(super) fn lacks_key(&self) -> bool {
        self.key == RecordKey::Unread && self.state != State::Done
    }
}

impl SharePartition {
    pub fn is_ordered(&self) -> bool {
        self.limits.is_ordered
    }

    /// The offsets whose keys [`Self::acquire`] needs, in ascending order.
    pub fn wanted_keys(&self) -> Vec<Range<i64>> {
        if !self.limits.is_ordered {
            return Vec::new();
        }
        let runs = self.window().filter(|(_, run)| self.is_to_read(run, None));
        // Hidden records can move the window on, so there is some room beyond it.
        let new = self.end..self.end.saturating_add(self.window_len());
        runs.map(|(first, run)| *first..run.end).chain([new]).collect()
    }

    /// `None` if the oldest record is in its normal course, and no record waits for it.
    pub fn hold(&self) -> Option<Hold> {
        let (offset, oldest) = self.runs.first_key_value()?;
        let is_held = |run: &Run| {
            self.limits.is_ordered
                && run.state == State::Available
                && !run.has_turn
                && !run.lacks_key()
        };
        let mut held = self.runs.iter().filter(|(_, run)| is_held(run)).peekable();
        let is_waiting = matches!(oldest.state, State::Delayed | State::Dead(_));
        if held.peek().is_none() && !is_waiting && self.fetch_offset(None).is_some() {
            return None;
        }
        let behind = held.filter(|(_, run)| {
            run.key == oldest.key || [run.key, oldest.key].contains(&RecordKey::Unreadable)
        });
        Some(Hold {
            offset: *offset,
            deliveries: oldest.deliveries,
            age: self.start_since.map_or(Duration::ZERO, |since| self.now.saturating_sub(since)),
            delay: match oldest.state {
                State::Delayed => oldest.until.saturating_sub(self.now),
                _ => Duration::ZERO,
            },
            is_dead_letter: matches!(oldest.state, State::Dead(_)),
            waiting: behind.map(|(first, run)| run.end - first).sum(),
            lacks_memory: self.lacks_memory(),
            is_window_full: self.fetch_offset(None).is_none(),
        })
    }

    /// Takes all batches in, also those that are not delivered now, so that they are not read again
    /// before their turn.
    pub(super) fn learn_keys(&mut self, batches: &[ShareBatch]) {
        for batch in batches {
            let offsets = self.add(batch);
            if batch.key != RecordKey::Unread {
                let runs = self.runs.range_mut(offsets);
                // A record that a consumer has keeps its key, even if compaction has removed it.
                let runs = runs.filter(|(_, run)| !batch.is_hidden || run.lacks_key());
                runs.for_each(|(_, run)| run.key = batch.key);
            }
        }
        self.advance();
    }

    pub(super) fn assign_turns(&mut self) {
        let (mut taken, mut is_barred) = (HashSet::new(), false);
        let unfinished = self.runs.values_mut().filter(|run| run.state != State::Done);
        for (index, run) in unfinished.enumerate() {
            run.has_turn = match run.key {
                RecordKey::Unread => false,
                RecordKey::Unreadable => index == 0,
                RecordKey::Null => !is_barred,
                RecordKey::Hash(hash) => taken.insert(hash) && !is_barred,
            };
            is_barred |= matches!(run.key, RecordKey::Unread | RecordKey::Unreadable);
        }
    }
}

#[cfg(test)]
#[path = "key_order_test.rs"]
mod tests;
