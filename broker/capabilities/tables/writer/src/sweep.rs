//! Deletes the files that no snapshot, no restore point and nothing in the trash needs: those of
//! expired snapshots, of failed commits, and of a dropped table.

use std::collections::{BTreeSet, HashSet};

use anyhow::Result;
use iceberg::spec::TableMetadata;
use object_store::path::Path;
use strandline_table_protocol::{Call, commit_of_file};

use crate::checkpoint::{CHECKPOINT, Checkpoint, property};
use crate::directory::METADATA_SUFFIX;
use crate::manifests::{parse_entries, parse_list};
use crate::session::Session;
use crate::table::{Seal, Table};
use crate::{foreign_files, trash};

/// The files of one table.
struct Sweep<'a> {
    table: &'a Table,
    stored: Vec<Path>,
    /// URLs.
    needed: HashSet<String>,
    /// The URLs of the manifest lists whose files are needed too.
    lists: HashSet<String>,
}

impl Session<'_> {
    /// Returns whether a later sweep may find more to delete, even without a commit.
    pub(crate) async fn sweep(&self, now_ms: i64) -> Result<bool> {
        let mut rows = Sweep::new(&self.rows).await?;
        let mut rejected = Sweep::new(&self.rejected).await?;
        let call = Call::NamedCommits(Box::new(self.assignment.clone()));
        let commits: Option<BTreeSet<i64>> = self.shared.broker.call(call).await?;
        let Some(mut commits) = commits else { return Ok(true) };
        commits.insert(self.rows.commit);
        let is_in_trash = |key: &Path| trash::is_kept(key, now_ms, self.shared.trash_retention);
        let trashed = rows.urls(is_in_trash);
        let mut of_rejected = rejected.urls(is_in_trash);
        let has_more = commits.len() > 1 || !trashed.is_empty() || !of_rejected.is_empty();
        for url in trashed {
            let seal = rows.keep_state(url).await?.and_then(|state| Seal::of(&state).ok()?);
            commits.extend(seal.map(|seal| seal.number));
        }
        of_rejected.insert(rows.keep_checkpoint(&self.checkpoint));
        for url in rows.urls(|key| is_state_of(key, &commits)) {
            let state = rows.keep_state(url).await?;
            let checkpoint =
                state.and_then(|state| property::<Checkpoint>(&state, CHECKPOINT).ok()?);
            of_rejected.extend(checkpoint.map(|checkpoint| rows.keep_checkpoint(&checkpoint)));
        }
        for url in of_rejected {
            rejected.keep_state(url).await?;
        }
        rows.delete_unused(self.rows.commit).await?;
        // In the built-in catalog, one commit decides about both tables.
        let deciding = if self.shared.catalog.is_some() { &self.rejected } else { &self.rows };
        rejected.delete_unused(deciding.commit).await?;
        Ok(has_more)
    }
}

/// Whether it is the metadata file of one of the `commits`, or a copy of an external catalog's.
fn is_state_of(key: &Path, commits: &BTreeSet<i64>) -> bool {
    key.as_ref().ends_with(METADATA_SUFFIX)
        && trash::stored_ms(key).is_none()
        && key.filename().and_then(commit_of_file).is_some_and(|commit| commits.contains(&commit))
}

impl<'a> Sweep<'a> {
    async fn new(table: &'a Table) -> Result<Self> {
        let stored = table.directory.list("").await?;
        table.check_files(&stored)?;
        let mut needed: HashSet<_> = table.all_files().map(|file| file.url.clone()).collect();
        needed.extend(table.manifests.iter().map(|listed| listed.manifest.manifest_path.clone()));
        needed.extend(table.metadata.metadata_log().iter().map(|log| log.metadata_file.clone()));
        needed.extend(table.url.clone());
        let lists = table.metadata.snapshots().map(|it| it.manifest_list().to_owned()).collect();
        Ok(Self { table, stored, needed, lists })
    }

    fn urls(&self, is_wanted: impl Fn(&Path) -> bool) -> BTreeSet<String> {
        let keys = self.stored.iter().filter(|key| is_wanted(key));
        keys.map(|key| self.table.directory.url_of(key)).collect()
    }

    /// Keeps a metadata file and its current snapshot. `None` if it is damaged or not in the directory.
    async fn keep_state(&mut self, url: String) -> Result<Option<TableMetadata>> {
        if self.table.directory.key(&url).is_err() {
            return Ok(None);
        }
        let content = self.table.directory.find(&url).await?.unwrap_or_default();
        let state = serde_json::from_slice::<TableMetadata>(&content).ok();
        let snapshot = state.as_ref().and_then(TableMetadata::current_snapshot);
        self.lists.extend(snapshot.map(|snapshot| snapshot.manifest_list().to_owned()));
        self.needed.insert(url);
        Ok(state)
    }

    /// Keeps the files that only a checkpoint names, and returns the URL of its rejected records.
    fn keep_checkpoint(&mut self, checkpoint: &Checkpoint) -> String {
        self.needed
            .extend(checkpoint.deleted_keys.iter().map(|file| file.url(&self.table.directory)));
        checkpoint.rejected.clone()
    }

    /// Deletes only files that were written for commits up to `commit`, which is one that was made.
    /// Only a restore can bring those back, so this is safe even if another writer has taken over.
    async fn delete_unused(self, commit: i64) -> Result<()> {
        let Self { table: Table { directory, .. }, stored: mut unused, mut needed, lists } = self;
        for url in lists {
            needed.insert(url.clone());
            // An old snapshot that has lost a file must not keep everything else from being deleted.
            let Some(list) = directory.find(&url).await? else { continue };
            for manifest in parse_list(&list)? {
                if needed.insert(manifest.manifest_path.clone())
                    && let Some(content) = directory.find(&manifest.manifest_path).await?
                {
                    needed.extend(
                        parse_entries(&content, &manifest)?
                            .iter()
                            .map(|entry| entry.file_path().to_owned()),
                    );
                }
            }
        }
        let mut needed = needed.iter().filter_map(|url| directory.key(url).ok()).collect();
        let foreign = foreign_files::update(directory, commit, &unused, &mut needed).await?;
        unused.retain(|key| {
            let own = key.filename().and_then(commit_of_file);
            !needed.contains(key) && own.map_or_else(|| foreign.contains(key), |own| own <= commit)
        });
        // After a restore the newest metadata file is taken for the table, so none may outlive its data.
        let (first, rest) =
            unused.into_iter().partition(|key| key.as_ref().ends_with(METADATA_SUFFIX));
        directory.delete(first).await?;
        // A list of foreign files must not go before them.
        let (rest, last) = Vec::into_iter(rest).partition(|key| !foreign_files::is_list(key));
        directory.delete(rest).await?;
        directory.delete(last).await
    }
}

#[cfg(test)]
mod tests {
    use strandline_table_protocol::state_copy;

    use super::*;

    #[test]
    fn a_named_commit_keeps_its_metadata_file_but_not_the_rows_that_it_put_in_the_trash() {
        let is_kept = |key: &str| is_state_of(&Path::from(key), &[7].into());
        assert!(is_kept("rows/metadata/0000000007-00ff.metadata.json"));
        assert!(is_kept(&state_copy("rows", 7)) && !is_kept(&state_copy("rows", 8)));
        assert!(!is_kept("rows/trash/0000000007-00ff-5000.metadata.json"));
        assert!(!is_kept("rows/data/0000000007-00ff.parquet"));
    }
}
