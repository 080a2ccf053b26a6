//! Remembers the files that another engine has added to a table, such as by compacting it.
//!
//! An unused file with a foreign name may belong to a commit that is still on its way. One that the
//! table has had, and no longer needs, can be deleted.

use std::collections::HashSet;

use anyhow::Result;
use object_store::path::Path;
use strandline_table_protocol::commit_of_file;

use crate::directory::{Directory, METADATA_SUFFIX};

/// A list has one key per line.
const LIST_SUFFIX: &str = "-foreign.txt";

pub(crate) fn is_list(key: &Path) -> bool {
    key.as_ref().ends_with(LIST_SUFFIX)
}

/// Lists the foreign files among the `needed` ones, and adds the lists that have to stay. Returns the
/// files that the table had before `commit`: a later list may be that of a writer that knows more.
pub(crate) async fn update(
    directory: &Directory,
    commit: i64,
    stored: &[Path],
    needed: &mut HashSet<Path>,
) -> Result<HashSet<Path>> {
    let commit_of = |key: &Path| key.filename().and_then(commit_of_file);
    // The catalog deletes its own metadata files.
    let is_foreign =
        |key: &&Path| commit_of(key).is_none() && !key.as_ref().ends_with(METADATA_SUFFIX);
    let mut unlisted: HashSet<_> = needed.iter().filter(is_foreign).cloned().collect();
    let mut known = HashSet::new();
    for list in stored.iter().filter(|key| is_list(key)) {
        let content = directory.find(&directory.url_of(list)).await?.unwrap_or_default();
        let keys: Vec<_> =
            str::from_utf8(&content)?.lines().map(Path::parse).collect::<Result<_, _>>()?;
        keys.iter().for_each(|key| _ = unlisted.remove(key));
        let is_earlier = commit_of(list).is_some_and(|own| own < commit);
        if !is_earlier || keys.iter().any(|key| needed.contains(key)) {
            needed.insert(list.clone());
        }
        known.extend(keys.into_iter().filter(|_| is_earlier));
    }
    if !unlisted.is_empty() {
        let lines: Vec<_> = unlisted.iter().map(Path::as_ref).collect();
        directory
            .put(&directory.new_file("metadata", commit, LIST_SUFFIX), lines.join("\n").into())
            .await?;
    }
    Ok(known)
}
