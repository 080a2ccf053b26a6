//! Keeps the state of a table from before it lost rows, because the topic may no longer have their
//! records.
//!
//! A state is a copy of the table's metadata file in the folder `trash`, which engines can open as
//! a table. No file of its current snapshot is deleted before `tier.trash.retention` has passed.

use std::time::Duration;

use anyhow::Result;
use iceberg::spec::TableMetadata;
use object_store::path::Path;
use strandline_table_protocol::commit_of_file;

use crate::directory::{Directory, METADATA_SUFFIX};

const FOLDER: &str = "trash";

/// Stores `metadata` for the commit that removes rows from it, and returns its URL.
pub(crate) async fn keep(
    directory: &Directory,
    metadata: &TableMetadata,
    commit: i64,
    now_ms: i64,
) -> Result<String> {
    let url = directory.new_file(FOLDER, commit, &format!("-{now_ms}{METADATA_SUFFIX}"));
    directory.put(&url, serde_json::to_vec(metadata)?.into()).await?;
    Ok(url)
}

/// Tells the owner of a table about a state.
pub(crate) fn note(url: &str) -> String {
    format!("for tier.trash.retention, the former rows are in {url}")
}

/// The keys of the states, oldest first.
pub(crate) async fn states(directory: &Directory) -> Result<Vec<Path>> {
    let mut keys = directory.list(FOLDER).await?;
    keys.sort_by_key(|key| (key.filename().and_then(commit_of_file), stored_ms(key)));
    Ok(keys)
}

/// `None` if it is damaged.
pub(crate) async fn read(directory: &Directory, key: &Path) -> Result<Option<TableMetadata>> {
    Ok(serde_json::from_slice(&directory.get(&directory.url_of(key)).await?).ok())
}

/// Whether `key` is a state that was stored less than `retention` ago.
pub(crate) fn is_kept(key: &Path, now_ms: i64, retention: Duration) -> bool {
    stored_ms(key)
        .is_some_and(|ms| u128::try_from(now_ms - ms).unwrap_or(0) <= retention.as_millis())
}

/// `None` for a file that is no state.
pub(crate) fn stored_ms(key: &Path) -> Option<i64> {
    let mut parts = key.as_ref().rsplit('/');
    let name = parts.next().filter(|_| parts.next() == Some(FOLDER))?;
    name.strip_suffix(METADATA_SUFFIX)?.rsplit('-').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_states_in_the_trash_are_kept_and_only_for_the_retention() {
        let is_kept_at = |folder: &str, now_ms| {
            let key = Path::from(format!("t/rows/{folder}/0000000007-00ff-5000.metadata.json"));
            is_kept(&key, now_ms, Duration::from_secs(1))
        };
        assert!(is_kept_at("trash", 6_000) && is_kept_at("trash", 0));
        assert!(!is_kept_at("trash", 6_001) && !is_kept_at("metadata", 5_000));
    }
}
