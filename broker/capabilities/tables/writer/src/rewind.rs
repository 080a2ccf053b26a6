//! Removes the rows of records that the topic has lost in a restore or an unclean election.

use anyhow::{Result, ensure};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use strandline_table_protocol::LOSSY_REMEDY;

use crate::deleted_keys::DeletedKeysFile;
use crate::divergence::common_offsets;
use crate::position::Position;
use crate::rewrite::without_offsets;
use crate::risks::is_below;
use crate::session::{Session, urls};
use crate::table::Change;
use crate::task::Blocked;

const CONCURRENT_COMPARISONS: usize = 8;

const CAUSE: &str = "the topic was restored or had an unclean election";

impl Session<'_> {
    /// `needed_ends` are those of the table that the metadata knows, if the topic may not give its rows.
    pub(crate) async fn rewind(&mut self, needed_ends: &[i64]) -> Result<()> {
        let kept = std::mem::take(&mut self.checkpoint.kept_positions);
        let was_rereading = !kept.is_empty();
        for (position, kept) in self.checkpoint.positions.iter_mut().zip(kept) {
            if position.end < kept.end {
                *position = kept;
            }
        }
        // Within one life no branch is abandoned, even if an undelete has lost count of the commits.
        let is_restored = !life(&self.checkpoint.history).eq(life(&self.assignment.history));
        let known = if is_restored { self.base } else { self.rows.commit };
        let (lost, has_deleted) = self.rewind_positions(known).await?;
        let (shared, commit, mut rows) = (self.shared, self.next_commit, Change::default());
        let _turn = shared.limits.turn().await;
        // An earlier restore has taken the table back further than this one takes the topic.
        let lacks_rows = is_restored
            && needed_ends.iter().zip(self.checkpoint.ends()).any(|(needed, end)| *needed > end);
        if self.checkpoint.is_upsert && (lost > 0 || was_rereading || lacks_rows) {
            rows = self.rewind_keys(has_deleted || lacks_rows).boxed().await?;
        } else if lost > 0 {
            rows = without_offsets(shared, &self.rows, &self.checkpoint.ends(), commit).await?;
            self.checkpoint.note(format!("{CAUSE}, so the table went back by {lost} offsets"));
        }
        let rejected =
            without_offsets(shared, &self.rejected, &self.checkpoint.ends(), commit).await?;
        self.keep_in_trash(&self.rejected, &rejected).await?;
        if let Some(url) = self.keep_in_trash(&self.rows, &rows).await? {
            self.checkpoint.note(format!("for tier.trash.retention, the former rows are in {url}"));
        }
        self.checkpoint.positions.truncate(self.assignment.partitions);
        self.checkpoint.renames.abandon_after(known);
        self.checkpoint.history.clone_from(&self.assignment.history);
        if self.is_stale { Ok(()) } else { self.commit(rows, Some(rejected), None).await }
    }

    /// Returns the number of lost offsets, and whether the topic has deleted its oldest records.
    async fn rewind_positions(&mut self, known: i64) -> Result<(i64, bool)> {
        let (source, topic) = ((&*self.client, &self.shared.limits), &*self.assignment.topic);
        let positions = self.checkpoint.positions.iter().take(self.assignment.partitions);
        let searches: Vec<_> = (0..)
            .zip(positions)
            .map(|(at, position)| common_offsets(source, topic, at, position, known).boxed())
            .collect();
        let common: Vec<_> =
            futures::stream::iter(searches).buffered(CONCURRENT_COMPARISONS).try_collect().await?;
        let mut lost = 0;
        for (at, position) in self.checkpoint.positions.iter_mut().enumerate() {
            let before = position.end;
            position.rewind(common.get(at).map_or(0, |offsets| offsets.end));
            lost += before - position.end;
        }
        Ok((lost, common.iter().any(|offsets| offsets.start > 0)))
    }

    /// The rows that the lost records have replaced are only in the topic, so it is read again.
    async fn rewind_keys(&mut self, may_lack_records: bool) -> Result<Change> {
        let (ends, checkpoint) = (self.checkpoint.ends(), &mut self.checkpoint);
        let is_exact = !may_lack_records && checkpoint.key_history.risks.can_rewind(&ends);
        if !is_exact {
            let doubt = format!(
                "{CAUSE}, and may lack the records that give the former rows of the keys that had \
                 changed since"
            );
            let refusal = format!("{doubt}. All other rows stay. {LOSSY_REMEDY}");
            ensure!(!self.assignment.rebuilds_exactly, Blocked(refusal));
            checkpoint.note(doubt);
        }
        checkpoint.note(format!("{CAUSE}, so the table was built again"));
        let positions = checkpoint.positions.iter_mut().map(std::mem::take::<Position>).collect();
        let deleted_keys = std::mem::take(&mut checkpoint.deleted_keys);
        if is_exact && checkpoint.key_history.risks.is_empty() {
            // The topic gives every row, so one commit can replace them all.
            (checkpoint.seen_keys, checkpoint.key_history) = Default::default();
            self.is_stale = true;
            return Ok(Change { removed: urls(&self.rows), ..Change::default() });
        }
        checkpoint.kept_positions = positions;
        checkpoint.key_history.rewind(&ends);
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
