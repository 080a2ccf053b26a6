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
use std::sync::Arc;

use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;

use super::log_store::LogGauge;
use super::state_machine;
use super::terms::TermStarts;
use super::types::{LogId, Raft, TypeConfig, Vote};
use super::vote_filter::last_known_index;
use crate::fatal::fatal;
use crate::image::Topology;
use crate::published::Published;
use crate::snapshot::Header;

#[derive(Debug)]
pub(super) struct HistoryCheck {
    log: LogGauge,
    published: Arc<Published>,
    snapshots_dir: PathBuf,
    /// The last leader that was refused, and why.
    other: Mutex<Option<(Vote, Difference)>>,
}

/// How a leader's history differs from this node's, in ascending order of certainty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    /// This node's disk is an older copy, from which it may have continued. A majority that follows
    /// the leader rules that out.
    Possible,
    /// The leader has this entry, which cannot be in the history of this node.
    At(LogId),
}

impl Difference {
    fn log(self, broker: u64) {
        match self {
            Self::Possible => tracing::warn!(
                broker,
                "this broker's disk is an older copy, and a snapshot of the metadata cannot be compared \
                 with it. It is accepted only from a controller that has a majority"
            ),
            Self::At(id) => tracing::error!(
                broker,
                index = id.index,
                "a broker has another history of the metadata, because a majority has continued from \
                 older copies of its disks. This broker keeps its own. The history that most brokers \
                 have continues, and the others exit: see \"Two histories\" in the runbook"
            ),
        }
    }
}

/// Where this node is in its history.
#[derive(Clone, Copy)]
struct Own {
    node: u64,
    vote: Vote,
    applied: Option<LogId>,
    last_index: u64,
}

impl Own {
    fn read(raft: &Raft) -> Self {
        let metrics = raft.metrics();
        let now = metrics.borrow();
        Self {
            node: now.id,
            vote: now.vote,
            applied: now.last_applied,
            last_index: now.last_log_index.unwrap_or(0),
        }
    }
}

impl HistoryCheck {
    pub(super) fn new(log: LogGauge, published: Arc<Published>, snapshots_dir: &Path) -> Self {
        Self { log, published, snapshots_dir: snapshots_dir.to_owned(), other: Mutex::default() }
    }

    /// Whether a node was refused as the leader since this one last followed a majority.
    pub(super) fn is_other(&self, node: u64) -> bool {
        self.other.lock().is_some_and(|(vote, _)| vote.leader_id.node_id == node)
    }

    /// Whether Raft may see the request. It would truncate committed entries, or stop.
    pub(super) fn admits_entries(
        &self,
        raft: &Raft,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> bool {
        let own = Own::read(raft);
        let ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|it| it.log_id));
        let leader = request.vote;
        let has_majority = request.leader_commit.is_some_and(|it| it.leader_id == leader.leader_id);
        // Raft refuses a former leader, and tells it the term.
        leader < own.vote || self.admits(own, leader, has_majority, self.compare_ids(own, ids))
    }

    /// Whether a leader's snapshot may replace this node's own, and its log.
    pub(super) fn admits_snapshot(
        &self,
        raft: &Raft,
        leader: Vote,
        has_majority: bool,
        (header, topology): (&Header, &Topology),
    ) -> bool {
        let (own, last) = (Own::read(raft), state_machine::meta(header).last_log_id);
        let shared = own.applied.zip(last).map(|(applied, last)| applied.index.min(last.index));
        let shared = shared.and_then(|index| TermStarts::from_header(header).id_at(index));
        let without_ids = last.filter(|_| shared.is_none() && own.applied.is_some());
        let by_ids = self.compare_ids(own, shared.into_iter().chain(last));
        let difference = by_ids.or_else(|| self.compare_progress(own, without_ids?, topology));
        let is_admitted = leader >= own.vote && self.admits(own, leader, has_majority, difference);
        if is_admitted && without_ids.is_some() {
            tracing::warn!(
                "this broker catches up from a snapshot of the metadata that it cannot fully compare \
                 with its own history. That matters only if most brokers have started from older \
                 copies of their disks: see \"Two histories\" in the runbook"
            );
        }
        is_admitted
    }

    fn compare_ids(
        &self,
        own: Own,
        ids: impl Iterator<Item = LogId> + Clone,
    ) -> Option<Difference> {
        conflict(ids, own.applied?, |index| self.log.id_at(index)).map(Difference::At)
    }

    /// Compares how many entries this node has had, for a snapshot without the ids of its terms.
    /// Within one history, that number only grows.
    fn compare_progress(&self, own: Own, last: LogId, theirs: &Topology) -> Option<Difference> {
        let ours = last_known_index(&self.published.topology(), own.node);
        let theirs = last_known_index(theirs, own.node)?;
        // The image is published before its index, so the log has to confirm that index.
        let is_later =
            self.log.id_at(last.index) != Some(last) && self.published.applied_index() < last.index;
        if is_later && Some(theirs) < ours {
            return Some(Difference::At(last));
        }
        (theirs > own.last_index).then_some(Difference::Possible)
    }

    fn admits(
        &self,
        own: Own,
        leader: Vote,
        has_majority: bool,
        found: Option<Difference>,
    ) -> bool {
        let mut other = self.other.lock();
        let known = other.filter(|(vote, _)| *vote == leader).map(|(_, difference)| difference);
        let difference = match (known.max(found), has_majority) {
            (Some(Difference::At(id)), true) => self.exit(own.last_index, id),
            (Some(difference), false) => difference,
            (None | Some(Difference::Possible), _) => {
                other.take_if(|_| has_majority);
                return true;
            }
        };
        if other.replace((leader, difference)).is_none_or(|(_, former)| former < difference) {
            difference.log(leader.leader_id.node_id);
        }
        false
    }

    fn exit(&self, last_index: u64, other: LogId) -> ! {
        if let Err(error) = note(&self.snapshots_dir, last_index, other.leader_id.term) {
            tracing::error!(%error, "cannot note that the histories differ");
        }
        let advice = "they lack changes that this broker has committed. Either they have continued from \
            older copies of their disks, or they were started again after `cluster recover` had removed \
            them. Keep this data directory, and choose a history: see \"Two histories\" in the runbook";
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
