//! Purge: removes every byte of deleted logs from the files and from the tail cache, and the dead
//! records of chosen topics, such as those that compaction has removed.
//!
//! A purge has a **boundary**, the number of the next file when it was requested. Nothing of a log
//! that was deleted before is ever written to a file at or above it. Housekeeping then does these
//! steps, one piece at a time and after all its other work:
//!
//! 1. Unused slots that held a file below the boundary are removed or overwritten.
//! 2. The hot file is sealed.
//! 3. Every file whose footer names a log that no longer exists is emptied by copy-forward and
//!    recycled, which leads to step 1. So is a file whose footer may not list all its records, and
//!    one that may have dead records of the chosen topics.
//! 4. In all other files, what earlier uses of the slot left after the last group is overwritten.
//!
//! A purge stores nothing. After a start every slot counts as one with old bytes, so a purge that
//! was interrupted is simply requested again. It needs no names of deleted topics, and so also covers
//! logs that were truncated, compacted or moved to another broker before.

use std::collections::{BTreeSet, HashSet};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use strandline_protocol::Uuid;

use super::copy_plan::{CopyPlan, Victim, live_in};
use super::housekeeping::Housekeeper;
use crate::error::LogError;
use crate::format::footer::FileIndex;
use crate::partition::journal_core::ColdStream;
use crate::store::files::JournalFile;
use crate::store::space::FilePurpose;

/// Files that are considered for one copy.
const VICTIMS_MAX: usize = 32;

/// Why a purge has left something. It has done all the rest.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PurgeError {
    /// The live records of a file cannot be copied without using the reserve (I24).
    #[error(
        "the disk is too full to copy the records of other topics out of the journal files; \
         delete records or enlarge the disk"
    )]
    NoSpace,
    /// The live records of a file cannot be read.
    #[error(
        "the journal file {} is damaged, so the records of other topics cannot be copied out of \
         it; repair the damaged partitions with `strandline topic repair`",
        .0.display()
    )]
    Damaged(PathBuf),
}

/// A purge that was requested with [`Journal::purge`](super::Journal::purge).
#[derive(Clone, Debug)]
pub struct Purge {
    pub(super) boundary: u64,
    pub(super) topics: HashSet<Uuid>,
    outcome: Arc<OnceLock<Result<(), PurgeError>>>,
}

impl Purge {
    pub(super) fn new(boundary: u64, topics: HashSet<Uuid>) -> Self {
        Self { boundary, topics, outcome: Arc::default() }
    }

    /// `None` while it runs. A success is durable.
    #[must_use]
    pub fn outcome(&self) -> Option<Result<(), PurgeError>> {
        self.outcome.get().cloned()
    }
}

/// The progress of a purge.
#[derive(Debug)]
pub(super) struct PurgePass {
    purge: Purge,
    /// Files that were examined, or that could not be sealed.
    seen: HashSet<u64>,
    /// Files that have to be emptied and recycled.
    doomed: BTreeSet<u64>,
    /// Files that may be damaged. Each is copied alone, so that it cannot hold up the others.
    suspect: HashSet<u64>,
    obstacle: Option<PurgeError>,
}

impl PurgePass {
    fn new(purge: Purge) -> Self {
        let (seen, doomed, suspect) = Default::default();
        Self { purge, seen, doomed, suspect, obstacle: None }
    }

    fn give_up(&mut self, file: u64, obstacle: PurgeError) {
        let _ = self.doomed.remove(&file);
        let _ = self.seen.insert(file);
        self.obstacle = Some(obstacle);
    }
}

impl Housekeeper {
    /// Does one piece of the purge; false if there is none, or it has to wait.
    pub(super) fn purge(&mut self) -> Result<bool, LogError> {
        let requested = self.logs.purge.lock().take().map(PurgePass::new);
        let running = self.pass.take();
        let Some(mut pass) = requested.or(running) else {
            return Ok(false);
        };
        let done = self.advance(&mut pass);
        if pass.purge.outcome.get().is_none() {
            self.pass = Some(pass);
        }
        done
    }

    /// Ends the purge, because housekeeping cannot even write the entries that free files.
    pub(super) fn stall_purge(&mut self) {
        let (requested, running) = (self.logs.purge.lock().take(), self.pass.take());
        for purge in requested.into_iter().chain(running.map(|pass| pass.purge)) {
            let _ = purge.outcome.set(Err(PurgeError::NoSpace));
        }
    }

    fn advance(&self, pass: &mut PurgePass) -> Result<bool, LogError> {
        let (store, boundary) = (&self.core.store, pass.purge.boundary);
        if store.clear_unused(boundary)? {
            return Ok(true);
        }
        let mut unseen = store.files.all();
        unseen.retain(|file| {
            !pass.seen.contains(&file.number)
                && (file.number < boundary || store.files.has_residue(file.slot, boundary))
        });
        let hot = self.core.hot_file.load(Ordering::Acquire);
        if let Some(file) = unseen.iter().find(|file| file.number == hot && !is_sealed(file)) {
            return self.seal_hot(pass, file).map(|()| true);
        }
        if let Some(file) = unseen.iter().find(|file| is_sealed(file)) {
            return self.examine(pass, file).map(|()| true);
        }
        pass.doomed.retain(|number| store.files.get(*number).is_some());
        if self.empty_doomed(pass)? {
            return Ok(true);
        }
        // A cold file that is being written, a reader or the recycling of a file may still be due.
        let has_files = !unseen.is_empty() || !pass.doomed.is_empty();
        let outcome = match pass.obstacle.take() {
            Some(obstacle) => Err(obstacle),
            None if has_files || store.files.has_any_residue(boundary) => return Ok(false),
            None => {
                store.tail.forget_before(boundary);
                Ok(())
            }
        };
        let _ = pass.purge.outcome.set(outcome);
        Ok(false)
    }

    fn seal_hot(&self, pass: &mut PurgePass, file: &JournalFile) -> Result<(), LogError> {
        let core = &self.core;
        if core.store.space.account().allows(FilePurpose::Batches) {
            core.queue.request_roll(file.number);
            core.wait_durable(|| core.queue.requested_roll().is_none())?;
        }
        if !is_sealed(file) {
            pass.give_up(file.number, PurgeError::NoSpace);
        }
        Ok(())
    }

    fn examine(&self, pass: &mut PurgePass, file: &JournalFile) -> Result<(), LogError> {
        let store = &self.core.store;
        let _ = pass.seen.insert(file.number);
        let Ok(index) = store.load_footer(file) else {
            pass.give_up(file.number, PurgeError::Damaged(file.path.clone()));
            return Ok(());
        };
        let is_damaged = file.damaged.load(Ordering::Relaxed);
        if is_damaged {
            let _ = pass.suspect.insert(file.number);
        }
        // Only a file from before the start can have a torn end, and all of those have residue.
        let has_residue = store.files.has_residue(file.slot, pass.purge.boundary);
        let is_doomed = is_damaged
            || self.names_deleted_log(file, &index)
            || self.may_have_dead_records(&pass.purge, file, &index)
            || (has_residue
                && !(store.ends_with_whole_group(file, &index)
                    && store.clear_gap(file, &index)?));
        if is_doomed {
            let _ = pass.doomed.insert(file.number);
        }
        Ok(())
    }

    fn names_deleted_log(&self, file: &JournalFile, index: &FileIndex) -> bool {
        index.rows().filter(|row| self.logs.get(&row.topic_partition).is_none()).any(|row| {
            // Recycling repeats a deletion in a newer file, which has no records of that log.
            let repeats_deletion = index.details(&row).is_some_and(|details| {
                let deleted = details.deleted_sequence.cast_unsigned();
                !details.complete && (1..file.first_sequence).contains(&deleted)
            });
            !repeats_deletion || index.runs(&row).iter().next().is_some()
        })
    }

    fn may_have_dead_records(&self, purge: &Purge, file: &JournalFile, index: &FileIndex) -> bool {
        let mut rows =
            index.rows().filter(|it| purge.topics.contains(&it.topic_partition.topic_id));
        file.number < purge.boundary
            && rows.any(|row| {
                let live =
                    live_in(&self.logs, &row.topic_partition, file.number).unwrap_or_default();
                // The footer of a hot file omits the runs that died before it was sealed.
                index.is_hot()
                    || !index.runs(&row).iter().all(|run| {
                        live.iter().any(|extent| {
                            extent.base_offset <= run.base_offset
                                && run.end_offset() <= extent.end_offset
                        })
                    })
            })
    }

    /// Copies the live records of some doomed files; false if there are none, or it has to wait.
    fn empty_doomed(&self, pass: &mut PurgePass) -> Result<bool, LogError> {
        let store = &self.core.store;
        let files = pass.doomed.iter().filter_map(|number| store.files.get(*number));
        let mut files: Vec<_> = files.filter(|file| !file.is_empty()).collect();
        let Some(first) = files.first().cloned().filter(|_| !store.files.has_retired()) else {
            return Ok(false);
        };
        let Some(_cold) = ColdStream::take(&self.core) else {
            return Ok(false);
        };
        let is_suspect = |file: &JournalFile| pass.suspect.contains(&file.number);
        files.retain(|file| {
            file.number == first.number || !(is_suspect(&first) || is_suspect(file))
        });
        let pins = files.iter().take(VICTIMS_MAX).filter_map(|file| store.files.pin(file.number));
        let victims: Vec<Victim> = pins
            .map_while(|pin| Some((store.footer(&pin).ok()?, pin)))
            .map(|(index, pin)| Victim::new(&self.logs, pin, index))
            .collect();
        if victims.is_empty() {
            pass.give_up(first.number, PurgeError::Damaged(first.path.clone()));
            return Ok(true);
        }
        let plan = CopyPlan::at_any_price(victims, self.copy_limits());
        let slot = match plan.as_ref().filter(|plan| self.keeps_reserve(plan)) {
            Some(plan) => store.file_for_copy(plan.bytes, false)?,
            None => None,
        };
        let Some((plan, slot)) = plan.zip(slot) else {
            pass.give_up(first.number, PurgeError::NoSpace);
            return Ok(true);
        };
        let sources: Vec<_> = plan.victims.iter().map(|of| Arc::clone(&of.pin.0)).collect();
        let _ = self.copy(plan, slot)?;
        if store.is_closing() {
            return Err(LogError::Stopped);
        }
        for file in sources.iter().filter(|file| !file.is_empty()) {
            if !pass.suspect.insert(file.number) {
                pass.give_up(file.number, PurgeError::Damaged(file.path.clone()));
            }
        }
        Ok(true)
    }

    /// (I24) A copy that takes more space than it frees must leave the reserve alone.
    fn keeps_reserve(&self, plan: &CopyPlan) -> bool {
        let account = self.core.store.space.account();
        // Without space in the file system, the copy may take a whole unused file.
        let cost = match account.beyond < plan.bytes {
            true => plan.bytes.max(account.file_size),
            false => plan.bytes,
        };
        let freed: u64 = plan.victims.iter().map(|victim| victim.pin.0.size()).sum();
        let reserve = account.reserve().max(account.file_size + cost);
        cost <= freed || account.files() + freed >= reserve + cost + account.file_size
    }
}

fn is_sealed(file: &JournalFile) -> bool {
    file.sealed.load(Ordering::Acquire)
}
