//! Detects a leader that lacks an entry which this node has applied.
//!
//! Raft rules that out, unless a majority has started from older copies of its disks and has
//! continued. Neither history may then be overwritten, and the one that a majority has goes on: a
//! node exits if such a leader has a majority, and otherwise ignores it and denies it its vote.
//!
//! A node that exits leaves the note `other-history`. A restore point has only the id of its last
//! entry, so without this note a recovery could not tell the other history from a continuation of
//! the node's own.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;

use super::log_store::LogGauge;
use super::types::{LogId, Raft, TypeConfig, Vote};
use crate::fatal::fatal;

#[derive(Debug)]
pub(super) struct HistoryCheck {
    log: LogGauge,
    snapshots_dir: PathBuf,
    /// The last leader that had another history, and an entry of it that this node lacks.
    other: Mutex<Option<(Vote, LogId)>>,
}

impl HistoryCheck {
    pub(super) fn new(log: LogGauge, snapshots_dir: &Path) -> Self {
        Self { log, snapshots_dir: snapshots_dir.to_owned(), other: Mutex::default() }
    }

    /// Whether a node was found to have another history since this one last followed a majority.
    pub(super) fn is_other(&self, node: u64) -> bool {
        self.other.lock().is_some_and(|(vote, _)| vote.leader_id.node_id == node)
    }

    /// Whether Raft may see the request. It would truncate committed entries, or stop.
    pub(super) fn admits_entries(
        &self,
        raft: &Raft,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> bool {
        let metrics = raft.metrics();
        let (vote, applied, last_index) = {
            let now = metrics.borrow();
            (now.vote, now.last_applied, now.last_log_index.unwrap_or(0))
        };
        let Some(applied) = applied.filter(|_| request.vote >= vote) else { return true };
        let ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|it| it.log_id));
        let leader = request.vote.leader_id;
        let has_majority = request.leader_commit.is_some_and(|it| it.leader_id == leader);
        let mut other = self.other.lock();
        let known = other.filter(|(vote, _)| *vote == request.vote).map(|(_, id)| id);
        let Some(id) = known.or_else(|| conflict(ids, applied, |index| self.log.id_at(index)))
        else {
            other.take_if(|_| has_majority);
            return true;
        };
        if has_majority {
            self.exit(last_index, id);
        }
        if other.replace((request.vote, id)).is_none() {
            tracing::error!(
                broker = leader.node_id,
                index = id.index,
                "a broker has another history of the metadata, because a majority has continued from \
                 older copies of its disks. This broker keeps its own. The history that most brokers \
                 have continues, and the others exit: see \"Two histories\" in the runbook"
            );
        }
        false
    }

    fn exit(&self, last_index: u64, other: LogId) -> ! {
        if let Err(error) = note(&self.snapshots_dir, last_index, other.leader_id.term) {
            tracing::error!(%error, "cannot note that the histories differ");
        }
        let advice = format!(
            "their entry {} differs from the committed one, so a majority has continued from older \
             copies of its disks. Keep this data directory. To continue with its history, stop all \
             brokers, and run `strandline cluster recover` on this one. To keep theirs, replace this \
             broker",
            other.index
        );
        fatal("the other brokers have another history of the metadata", &advice)
    }
}

/// One of a leader's ascending `ids` that no log can have together with the entry `applied`. `own`
/// returns the id at an index of this node's log, unless that entry is purged.
fn conflict(
    mut ids: impl Iterator<Item = LogId> + Clone,
    applied: LogId,
    own: impl FnOnce(u64) -> Option<LogId>,
) -> Option<LogId> {
    // Ids grow with the index.
    let is_out_of_order = |id: &LogId| id.index.cmp(&applied.index) != id.cmp(&applied);
    // Logs that agree on an entry agree on all before it.
    let earlier = ids.clone().take_while(|id| id.index < applied.index).last();
    let differs = |id: &LogId| own(id.index).is_some_and(|own| own != *id);
    ids.find(is_out_of_order).or_else(|| earlier.filter(differs))
}

fn path(snapshots_dir: &Path) -> PathBuf {
    snapshots_dir.with_file_name("other-history")
}

/// Notes that the other history has an entry of `term` where this log, which ends at `last_index`,
/// has another one.
fn note(snapshots_dir: &Path, last_index: u64, term: u64) -> io::Result<()> {
    let mut file = File::create(path(snapshots_dir))?;
    file.write_all(format!("{last_index} {term}").as_bytes())?;
    file.sync_all()
}

/// The noted term. A log that no longer ends at the noted index has continued since, which settles
/// the conflict.
pub(super) fn term(snapshots_dir: &Path, last_index: u64) -> io::Result<Option<u64>> {
    let text = match fs::read_to_string(path(snapshots_dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    Ok(text.strip_prefix(&format!("{last_index} ")).and_then(|term| term.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_entry_that_contradicts_an_applied_one_is_a_conflict() {
        let id = |term, index| LogId::new(Vote::new(term, 1).leader_id, index);
        // This log has term 2 up to entry 5, and then term 4. Entries below 3 are purged.
        let own = |index| (index >= 3).then(|| id(if index <= 5 { 2 } else { 4 }, index));
        let conflicts =
            |term, index| conflict([id(term, index)].into_iter(), id(4, 9), own).is_some();
        for (term, index) in [(1, 1), (2, 5), (4, 6), (4, 9), (4, 10), (7, 12)] {
            assert!(!conflicts(term, index), "{term} {index}");
        }
        for (term, index) in [(5, 1), (3, 6), (2, 8), (3, 9), (5, 9), (3, 12)] {
            assert!(conflicts(term, index), "{term} {index}");
        }
    }

    #[test]
    fn the_note_counts_until_the_log_continues() {
        let dir = tempfile::tempdir().unwrap();
        let snapshots = dir.path().join("snapshots");
        assert_eq!(term(&snapshots, 12).unwrap(), None);
        note(&snapshots, 12, 3).unwrap();
        assert_eq!([1, 12, 13].map(|last| term(&snapshots, last).unwrap()), [None, Some(3), None]);
    }
}
