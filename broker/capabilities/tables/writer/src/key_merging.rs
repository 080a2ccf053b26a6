//! Keeps the files of an indexed upsert table few, and its dead rows a small part of all.

use anyhow::Result;

use crate::dead_rows::DeadRows;
use crate::deleted_keys::DeletedKeysFile;
use crate::key_index::KeyIndex;
use crate::maintenance::{MERGED_FILES, files_to_merge, one_step};
use crate::manifests::LiveFile;
use crate::rewrite::rewrite;
use crate::session::Session;
use crate::table::Change;

/// A data file is rewritten when one in so many of its rows is dead. That writes two rows for each
/// dead one.
const DEAD_SHARE: u64 = 3;

/// Delete files and files of deleted keys with fewer entries all count as similar.
const FEW_ENTRIES: u64 = 1_024;

/// Larger files of deleted keys are left alone, because a merge has them in memory.
const MERGED_KEYS_MAX: u64 = 128 << 10;

impl Session<'_> {
    /// The next change that the table needs.
    pub(crate) async fn merge_indexed(
        &mut self,
        index: &mut Option<KeyIndex>,
        keeps_deletes: bool,
    ) -> Result<Option<Change>> {
        let shared = self.shared;
        let _turn = shared.limits.turn().await;
        let index = KeyIndex::of(index, shared, (&self.rows, &self.checkpoint)).await?;
        let has_merged_keys = self.merge_deleted_keys(index).await?;
        let (table, commit, dead) = (&self.rows, self.next_commit, index.dead());
        let is_wasteful = |file: &&LiveFile| {
            dead.of(file).is_some_and(|rows| !keeps_deletes || DEAD_SHARE * rows.len() >= file.rows)
        };
        let mut files = one_step(table.files().filter(is_wasteful).map(|file| vec![file]));
        if files.is_empty() {
            files = files_to_merge(table.files(), table.metadata.last_sequence_number());
        }
        let mut change = rewrite(shared, table, (files, commit), dead, |_| None).await?;
        let kept = || table.files().filter(|file| !change.removed.contains(&file.url));
        let (dead, mut deletes) = (dead.within(kept()), table.delete_files().collect::<Vec<_>>());
        // The entries for data files that are gone stay in a delete file until it is merged.
        let merged = if deletes.iter().map(|file| file.rows).sum::<u64>() > 2 * dead.count() {
            dead.write(table, commit).await?
        } else {
            deletes = similar(deletes, |file| file.rows);
            DeadRows::read(shared, table, &deletes)
                .await?
                .within(kept())
                .write(table, commit)
                .await?
        };
        change.added.extend(merged);
        change.removed.extend(deletes.iter().map(|file| file.url.clone()));
        let change = Change { is_merge: true, dead_rows: Some(dead.count()), ..change };
        Ok(Some(change).filter(|change| has_merged_keys || !change.is_empty()))
    }

    /// Returns whether it has changed the checkpoint.
    async fn merge_deleted_keys(&mut self, index: &KeyIndex) -> Result<bool> {
        let small = self.checkpoint.deleted_keys.iter().filter(|file| file.keys < MERGED_KEYS_MAX);
        let (files, directory) =
            (similar(small.cloned().collect(), |file| file.keys), &self.rows.directory);
        let (lookup, mut current) = (index.lookup()?, Vec::new());
        for file in &files {
            for (key, version) in file.read(self.shared, directory).await? {
                if lookup.find(key)?.is_some_and(|of| of.row.is_none() && of.version == version) {
                    current.push((key, version));
                }
            }
        }
        current.sort_unstable_by_key(|(key, _)| *key);
        current.dedup();
        let merged = DeletedKeysFile::write(directory, self.next_commit, &current).await?;
        self.checkpoint.deleted_keys.retain(|file| !files.contains(file));
        self.checkpoint.deleted_keys.extend(merged);
        Ok(!files.is_empty())
    }
}

/// Enough files with similar numbers of entries to be merged, or none.
fn similar<T: Clone>(mut files: Vec<T>, entries: impl Fn(&T) -> u64) -> Vec<T> {
    let class = |file: &T| (entries(file) / FEW_ENTRIES).checked_ilog(MERGED_FILES as u64);
    files.sort_by_key(class);
    let mut classes = files.chunk_by(|one, other| class(one) == class(other));
    classes.find_map(|files| files.get(..MERGED_FILES)).unwrap_or_default().to_vec()
}
