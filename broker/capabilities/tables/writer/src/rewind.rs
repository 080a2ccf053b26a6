//! Removes the rows of records that the topic has lost in a restore or an unclean election.

use std::ops::Range;

use anyhow::{Result, ensure};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use strandline_table_protocol::{LOSSY_REMEDY, Start, Stored};

use crate::deleted_keys::DeletedKeysFile;
use crate::differences::{Cause, Differences};
use crate::divergence::common_end;
use crate::position::Position;
use crate::repeated_keys::RepeatedKeys;
use crate::rewrite::without_offsets;
use crate::risks::is_below;
use crate::session::{Session, urls};
use crate::table::Change;
use crate::task::{Blocked, Lasting};
use crate::trash;

pub(crate) const CONCURRENT_COMPARISONS: usize = 8;

const CAUSE: &str = "the topic was restored or had an unclean election";

/// The keys whose former rows the topic is certain to give.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Coverage {
    AllKeys,
    /// Those that have lost a record.
    ChangedKeys,
    Unknown,
}

impl Session<'_> {
    pub(crate) async fn rewind(&mut self, stored: &Stored) -> Result<()> {
        let kept = std::mem::take(&mut self.checkpoint.kept_positions);
        let was_rereading = !kept.is_empty();
        // The kept positions were compared with the topic before the restore point.
        let mut point_ends = stored.ends.clone();
        point_ends.resize(self.assignment.partitions, 0);
        point_ends.iter_mut().zip(&kept).for_each(|(end, kept)| *end = kept.end.max(*end));
        for (position, kept) in self.checkpoint.positions.iter_mut().zip(kept) {
            if position.end < kept.end {
                *position = kept;
            }
        }
        // Within one life no branch is abandoned, even if an undelete has lost count of the commits.
        let is_restored = stored.source.is_some()
            || !life(&self.checkpoint.history).eq(life(&self.assignment.history));
        let known = if is_restored { self.base } else { self.rows.commit };
        let point_ends = is_restored.then_some(&point_ends[..]);
        let (lost, logs) = self.rewind_positions(known, stored, point_ends).await?;
        let (shared, commit, mut rows) = (self.shared, self.next_commit, Change::default());
        let _turn = shared.limits.turn().await;
        let former = stored.ends.iter().zip(&logs).map(|(end, log)| log.end.min(*end));
        let has_former = former.clone().eq(stored.ends.iter().copied());
        // An earlier restore has taken the table back further than this one takes the topic.
        let is_behind =
            is_restored && former.zip(self.checkpoint.ends()).any(|(former, own)| former > own);
        if self.checkpoint.is_upsert && (lost > 0 || was_rereading || is_behind) {
            if is_behind && !self.checkpoint.has_topic_keys {
                // Compaction may have removed tombstones that the table has not read.
                let positions = self.checkpoint.positions.iter_mut().zip(&logs);
                positions.for_each(|(position, log)| position.rewind(log.start));
            }
            let (ends, risks) = (self.checkpoint.ends(), &self.checkpoint.key_history.risks);
            let was_safe = has_former
                && matches!(stored.start, Start::Search { .. })
                && self.assignment.rebuilds_exactly;
            let coverage = match (is_restored, stored.rebuild_may_differ) {
                _ if stored.lacks_schemas || logs.iter().any(|log| log.start > 0) => {
                    Coverage::Unknown
                }
                // Nothing was at risk at the restore point, and later risks went with their records.
                (true, false) if was_safe => Coverage::AllKeys,
                // The table does not know the risks of the restore point.
                (true, true) if is_behind || risks.is_empty() => Coverage::Unknown,
                _ if !risks.can_rewind(&ends) || self.checkpoint.has_kept_values() => {
                    Coverage::Unknown
                }
                _ => Coverage::ChangedKeys,
            };
            rows = self.rewind_keys(coverage).boxed().await?;
        } else if lost > 0 {
            rows = without_offsets(shared, &self.rows, &self.checkpoint.ends(), commit).await?;
            self.checkpoint.note(format!("{CAUSE}, so the table went back by {lost} offsets"));
        }
        let rejected =
            without_offsets(shared, &self.rejected, &self.checkpoint.ends(), commit).await?;
        self.keep_in_trash(&self.rejected, &rejected).await?;
        if let Some(url) = self.keep_in_trash(&self.rows, &rows).await? {
            self.checkpoint.note(trash::note(&url));
        }
        if self.checkpoint.positions.len() > self.assignment.partitions {
            // A restore has taken the added partitions away.
            self.checkpoint.repeated_keys.take_if(|cause| *cause == RepeatedKeys::AddedPartitions);
        }
        self.checkpoint.positions.truncate(self.assignment.partitions);
        self.checkpoint.renames.abandon_after(known);
        self.checkpoint.history.clone_from(&self.assignment.history);
        if self.is_stale { Ok(()) } else { self.commit(rows, Some(rejected), None).await }
    }

    /// Returns the number of lost offsets, and the offsets that each partition has.
    async fn rewind_positions(
        &mut self,
        known: i64,
        stored: &Stored,
        point_ends: Option<&[i64]>,
    ) -> Result<(i64, Vec<Range<i64>>)> {
        let mut lost = 0;
        // Beyond these ends, both topics can have other records under the same leader epochs.
        for (position, end) in self
            .checkpoint
            .positions
            .iter_mut()
            .zip(stored.source.iter().flat_map(|source| &source.ends))
        {
            lost += (position.end - end).max(0);
            position.rewind(*end);
        }
        let (source, topic) = ((&*self.client, &self.shared.limits), &*self.assignment.topic);
        // A restore point has the decision of every transaction that its table had read. Only an
        // unclean election can lose the marker of one.
        let is_clean = elections(&self.checkpoint.history) == elections(&self.assignment.history)
            && matches!(stored.start, Start::Search { .. });
        let decided_end =
            |at: i32| stored.ends.get(at.unsigned_abs() as usize).copied().filter(|_| is_clean);
        let point_end = |at: i32| point_ends?.get(at.unsigned_abs() as usize).copied();
        let positions = self.checkpoint.positions.iter().take(self.assignment.partitions);
        let searches: Vec<_> = (0..)
            .zip(positions)
            .map(|(at, position)| {
                common_end(source, topic, at, position, known, decided_end(at), point_end(at))
                    .boxed()
            })
            .collect();
        let common: Vec<_> =
            futures::stream::iter(searches).buffered(CONCURRENT_COMPARISONS).try_collect().await?;
        for (at, position) in self.checkpoint.positions.iter_mut().enumerate() {
            let before = position.end;
            position.rewind(common.get(at).map_or(0, |(end, _)| *end));
            lost += before - position.end;
        }
        Ok((lost, common.into_iter().map(|(_, log)| log).collect()))
    }

    /// The rows that the lost records have replaced are only in the topic, so it is read again.
    async fn rewind_keys(&mut self, coverage: Coverage) -> Result<Change> {
        let (ends, checkpoint) = (self.checkpoint.ends(), &mut self.checkpoint);
        if coverage == Coverage::Unknown {
            let doubt = format!(
                "{CAUSE}, and may lack the records or schemas that give the former rows of the keys \
                 that had changed since"
            );
            let refusal = anyhow::Error::new(Blocked(format!(
                "{doubt}. After a restore, you can undo it or choose another time. {LOSSY_REMEDY}"
            )));
            ensure!(!self.assignment.rebuilds_exactly, refusal.context(Lasting));
            checkpoint.note(doubt);
            checkpoint.differences().add(Cause::Rebuilt, 1);
        }
        checkpoint.note(format!("{CAUSE}, so the table was built again"));
        let positions = checkpoint.positions.iter_mut().map(std::mem::take::<Position>).collect();
        let deleted_keys = std::mem::take(&mut checkpoint.deleted_keys);
        checkpoint.key_history.rewind(&ends);
        checkpoint.differences().rewind(&ends);
        if coverage == Coverage::AllKeys
            || (coverage == Coverage::ChangedKeys && checkpoint.key_history.risks.is_empty())
        {
            // The topic gives every row, so one commit can replace them all.
            checkpoint.seen_keys = Default::default();
            checkpoint.differences = Some(Differences::new(checkpoint.is_debezium));
            checkpoint.key_history = std::mem::take(&mut checkpoint.key_history).for_rebuild();
            self.is_stale = true;
            return Ok(Change { removed: urls(&self.rows), ..Change::default() });
        }
        checkpoint.kept_positions = positions;
        let (directory, commit) = (&self.rows.directory, self.next_commit);
        for file in deleted_keys {
            let mut keys = file.read(self.shared, directory).await?;
            keys.retain(|(_, version)| is_below(version.place(), &ends));
            checkpoint.deleted_keys.extend(DeletedKeysFile::write(directory, commit, &keys).await?);
        }
        without_offsets(self.shared, &self.rows, &ends, commit).await
    }
}

/// The parts of an assignment's history that change with a restore. A cluster that takes its store
/// back from a restored one has the same store id as that.
fn life(history: &str) -> impl Iterator<Item = &str> {
    history.split('/').take(2)
}

/// The part of an assignment's history that changes with an unclean election.
fn elections(history: &str) -> Option<&str> {
    history.rsplit('/').next()
}
