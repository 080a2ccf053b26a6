//! A Raft log in memory, for simulations. It refuses the same changes as raft-log, and a flush
//! takes as long as other blocking work.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_supervisor::host::spawn_blocking;

use super::flush_callback::Waiter;
use super::types::{WalLogId, WalPayload};
use super::{Change, Entries, Wal, WalState};
use crate::raft::terms;

/// About what raft-log needs for a record besides its payload.
const RECORD_BYTES: u64 = 40;

/// The simulated disk of a Raft log, which outlives its processes. A clone is the same disk.
#[derive(Debug, Clone, Default)]
pub struct SimulatedLog(Arc<Mutex<Disk>>);

/// What is durable in a [`SimulatedLog`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DurableLog {
    /// The term and the node of its vote.
    pub vote: (u64, u64),
    /// The number of elections that the term stands for.
    pub epoch: u64,
    /// Whether that node is known to have won.
    pub is_elected: bool,
    /// Index of the last entry.
    pub last_index: u64,
    /// Index of the last entry that is known to be committed.
    pub committed_index: u64,
}

#[derive(Debug, Default)]
struct Disk {
    durable: Content,
    /// Flushes that are not completed, oldest first.
    flushing: VecDeque<(Vec<Change>, Waiter)>,
    flushes: u64,
}

#[derive(Debug, Clone, Default)]
struct Content {
    state: WalState,
    entries: BTreeMap<u64, (WalLogId, WalPayload)>,
    chunk_bytes: u64,
    /// The start of each closed chunk, and the last entry at its end.
    closed: VecDeque<(u64, Option<WalLogId>)>,
    open_chunk: u64,
    end: u64,
}

/// The log as its process sees it.
#[derive(Debug)]
pub(crate) struct MemoryWal {
    disk: SimulatedLog,
    content: Content,
    unflushed: Vec<Change>,
}

impl SimulatedLog {
    pub(crate) fn open(&self, chunk_bytes: usize) -> MemoryWal {
        let mut disk = self.0.lock();
        assert!(disk.flushing.is_empty(), "the former process has neither stopped nor crashed");
        (disk.durable.chunk_bytes, disk.flushes) = (chunk_bytes as u64, 0);
        MemoryWal { disk: self.clone(), content: disk.durable.clone(), unflushed: Vec::new() }
    }

    /// The process has ended. `surviving` is told how many changes were being flushed, and answers
    /// how many of them have reached the disk.
    pub fn crash(&self, surviving: impl FnOnce(usize) -> usize) {
        let disk = &mut *self.0.lock();
        let changes: Vec<_> = disk.flushing.drain(..).flat_map(|(changes, _)| changes).collect();
        let count = surviving(changes.len());
        disk.durable.replay(changes.into_iter().take(count));
    }

    /// Another disk with what is durable on this one.
    #[must_use]
    pub fn copy(&self) -> Self {
        let durable = self.0.lock().durable.clone();
        Self(Arc::new(Mutex::new(Disk { durable, ..Disk::default() })))
    }

    /// What a power cut would leave for certain.
    #[must_use]
    pub fn durable(&self) -> DurableLog {
        let WalState { vote, last, committed, .. } = self.0.lock().durable.state;
        DurableLog {
            vote: vote.map_or((0, 0), |vote| (vote.term, vote.node_id)),
            epoch: vote.map_or(0, |vote| terms::epoch(vote.term)),
            is_elected: vote.is_some_and(|vote| vote.committed),
            last_index: last.map_or(0, |last| last.index),
            committed_index: committed.map_or(0, |committed| committed.index),
        }
    }

    fn complete_oldest_flush(&self) {
        let mut disk = self.0.lock();
        if let Some((changes, waiter)) = disk.flushing.pop_front() {
            disk.durable.replay(changes);
            disk.flushes += 1;
            waiter.notify();
        }
    }
}

impl Content {
    fn first_chunk(&self) -> u64 {
        self.closed.front().map_or(self.open_chunk, |(start, _)| *start)
    }

    fn replay(&mut self, changes: impl IntoIterator<Item = Change>) {
        for change in changes {
            self.apply(change).expect("it was valid when it was written");
        }
    }

    fn apply(&mut self, change: Change) -> Result<(), String> {
        let state = &mut self.state;
        let next = |id: Option<WalLogId>| id.map_or(0, |id| id.index + 1);
        let mut bytes = RECORD_BYTES;
        match change {
            Change::Vote(vote) if Some(vote) >= state.vote => state.vote = Some(vote),
            Change::Append(id, payload)
                if state.last.is_none_or(|last| id > last && id.index == last.index + 1) =>
            {
                bytes += payload.body.len() as u64;
                state.last = Some(id);
                self.entries.insert(id.index, (id, payload));
            }
            Change::Commit(id) if (state.committed..=state.last).contains(&Some(id)) => {
                state.committed = Some(id);
            }
            Change::Truncate(index) => {
                let kept = index.checked_sub(1).and_then(|index| self.entries.get(&index));
                let kept = kept.map(|(id, _)| *id).or(state.purged);
                if next(kept) != index || kept < state.committed {
                    return Err(format!("cannot truncate at entry {index} in {state:?}"));
                }
                state.last = state.last.min(kept);
                self.entries.split_off(&index);
            }
            Change::Purge(id) if id.index < next(state.purged) => {}
            Change::Purge(id) => {
                (state.purged, state.last) = (state.purged.max(Some(id)), state.last.max(Some(id)));
                self.entries = self.entries.split_off(&(id.index + 1));
            }
            Change::Padding(padding) => bytes = padding,
            Change::Append(id, _) => return Err(format!("cannot append {id:?} to {state:?}")),
            refused => return Err(format!("cannot write {refused:?} to {state:?}")),
        }
        self.end += bytes;
        if self.end - self.open_chunk >= self.chunk_bytes {
            self.closed.push_back((self.open_chunk, state.last));
            self.open_chunk = self.end;
        }
        while self.closed.pop_front_if(|(_, last)| *last <= state.purged).is_some() {}
        Ok(())
    }
}

impl Wal for MemoryWal {
    fn state(&self) -> WalState {
        self.content.state
    }

    fn read(&self, start: u64, end: u64) -> Entries<'_> {
        Box::new(self.content.entries.range(start..end).map(|(_, entry)| Ok(entry.clone())))
    }

    fn write(&mut self, change: Change) -> io::Result<()> {
        self.content.apply(change.clone()).map_err(io::Error::other)?;
        self.unflushed.push(change);
        Ok(())
    }

    fn flush(&mut self, waiter: Waiter) -> io::Result<()> {
        let disk = self.disk.clone();
        disk.0.lock().flushing.push_back((std::mem::take(&mut self.unflushed), waiter));
        spawn_blocking(move || disk.complete_oldest_flush());
        Ok(())
    }

    fn size_bytes(&self) -> u64 {
        self.content.end - self.content.first_chunk()
    }

    fn flushes(&self) -> u64 {
        self.disk.0.lock().flushes
    }

    fn open_chunk(&self) -> u64 {
        self.content.open_chunk
    }

    fn has_chunk(&self, start: u64) -> io::Result<bool> {
        Ok(self.disk.0.lock().durable.first_chunk() <= start)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::super::files::FileWal;
    use super::super::types::WalVote;
    use super::*;

    /// A change near the end of the log, which is often invalid.
    fn draw(random: &mut SmallRng, state: WalState) -> Change {
        let last = state.last.unwrap_or(WalLogId { term: 1, node_id: 1, index: 0 });
        let term = (last.term + random.random_range(0..3)).saturating_sub(1);
        let index = (last.index + 2).saturating_sub(random.random_range(0..5));
        match random.random_range(0..10) {
            0 => Change::Vote(WalVote { term, node_id: 1, committed: random.random() }),
            1 => Change::Commit(WalLogId { index, ..last }),
            2 => Change::Truncate(index),
            3 => Change::Purge(WalLogId { index, ..last }),
            _ => {
                let payload = WalPayload { kind: 1, body: Bytes::from(vec![0; 10]) };
                Change::Append(WalLogId { term, index, ..last }, payload)
            }
        }
    }

    #[test]
    fn it_accepts_and_refuses_the_same_changes_as_the_files() {
        let (dir, mut random) = (tempfile::tempdir().unwrap(), SmallRng::seed_from_u64(1));
        let (mut files, _) = FileWal::open(dir.path(), 1 << 20).unwrap();
        let mut memory = SimulatedLog::default().open(1 << 20);
        let content = |wal: &dyn Wal| {
            let entries: Vec<_> = wal.read(0, u64::MAX).map(Result::unwrap).collect();
            format!("{:?} {entries:?}", wal.state())
        };
        let mut accepted = 0;
        for _ in 0..2_000 {
            let change = draw(&mut random, files.state());
            let is_valid = files.write(change.clone()).is_ok();
            assert_eq!(memory.write(change.clone()).is_ok(), is_valid, "{change:?}");
            assert_eq!(content(&memory), content(&files), "{change:?}");
            accepted += u32::from(is_valid);
        }
        assert!((300..1_700).contains(&accepted), "{accepted}");
    }
}
