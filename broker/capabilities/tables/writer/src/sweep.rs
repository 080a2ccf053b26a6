//! Deletes the files that neither a snapshot nor the trash needs: those of expired snapshots, of failed commits, and of a
//! dropped table.

use std::collections::HashSet;
use std::time::Duration;

use anyhow::Result;
use iceberg::spec::TableMetadata;
use strandline_table_protocol::commit_of_file;

use crate::directory::METADATA_SUFFIX;
use crate::manifests::{parse_entries, parse_list};
use crate::table::Table;
use crate::{foreign_files, trash};

/// Deletes only files that were written for commits up to `commit`, which is one that was made. No
/// writer can bring those back, so this is safe even if another one has taken over. Returns whether
/// the trash still holds a state. `needed` has the URLs that only the checkpoint names.
pub(crate) async fn sweep(
    (table, mut needed): (&Table, HashSet<String>),
    commit: i64,
    now_ms: i64,
    trash_retention: Duration,
) -> Result<bool> {
    let (directory, metadata) = (&table.directory, &table.metadata);
    let mut unused = directory.list("").await?;
    table.check_files(&unused)?;
    needed.extend(table.all_files().map(|file| file.url.clone()));
    needed.extend(table.manifests.iter().map(|listed| listed.manifest.manifest_path.clone()));
    needed.extend(
        metadata
            .metadata_log()
            .iter()
            .map(|log| log.metadata_file.clone())
            .chain(table.url.clone()),
    );
    let mut snapshots: Vec<_> = metadata.snapshots().cloned().collect();
    let kept: Vec<_> =
        unused.extract_if(.., |key| trash::is_kept(key, now_ms, trash_retention)).collect();
    for key in &kept {
        let state = directory.find(&directory.url_of(key)).await?.unwrap_or_default();
        let state = serde_json::from_slice::<TableMetadata>(&state).ok();
        snapshots.extend(state.and_then(|state| state.current_snapshot().cloned()));
    }
    for snapshot in snapshots {
        needed.insert(snapshot.manifest_list().to_owned());
        // An old snapshot that has lost a file must not keep everything else from being deleted.
        let Some(list) = directory.find(snapshot.manifest_list()).await? else { continue };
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
    let (first, rest) = unused.into_iter().partition(|key| key.as_ref().ends_with(METADATA_SUFFIX));
    directory.delete(first).await?;
    // A list of foreign files must not go before them.
    let (rest, last) = Vec::into_iter(rest).partition(|key| !foreign_files::is_list(key));
    directory.delete(rest).await?;
    directory.delete(last).await?;
    Ok(!kept.is_empty())
}
