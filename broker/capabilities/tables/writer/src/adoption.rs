//! Takes over tables that are not where the topic's own would be: those of the topic that it
//! replaces after the restore of a tenant, and those that have lost their name in an external catalog.
//!
//! The files of another topic are copied, so that its tables stay as they are for an undo.

use std::collections::HashSet;

use anyhow::{Context as _, Result, ensure};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use iceberg::spec::{MAIN_BRANCH, PartitionSpecRef, Snapshot, TableMetadata};
use strandline_table_protocol::{Assignment, commit_of_file};

use crate::catalog::TOPIC;
use crate::checkpoint::CHECKPOINT;
use crate::directory::Directory;
use crate::opening::{Opened, Opening, checkpoint};
use crate::rest_catalog::RestCatalog;
use crate::table::{SEAL, Seal, Table};
use crate::task::Blocked;
use crate::trash;

/// Each holds a file in memory.
const CONCURRENT_COPIES: usize = 2;

impl Opening<'_> {
    /// `None` if there is nothing to take over.
    pub(crate) async fn adopt(&self) -> Result<Option<Opened>> {
        let Some(Opened { mut rows, mut rejected, checkpoint, last_commit }) =
            self.find_former().boxed().await?
        else {
            return Ok(None);
        };
        if self.stored.source.is_some() {
            let keys =
                checkpoint.deleted_keys.iter().map(|file| file.url(&rows.directory)).collect();
            rows = copy(rows, keys, &self.rows).boxed().await?;
            rejected = copy(rejected, Vec::new(), &self.rejected).boxed().await?;
        }
        self.put_in_catalog(Opened { rows, rejected, checkpoint, last_commit })
            .boxed()
            .await
            .map(Some)
    }

    /// Replaces the tables in an external catalog. In the built-in one, the next commit does that.
    pub(crate) async fn put_in_catalog(&self, former: Opened) -> Result<Opened> {
        let Opened { mut rows, mut rejected, mut checkpoint, last_commit } = former;
        if let Some(external) = self.catalog.external {
            self.free_name(external, &self.rows, &rows.name).await?;
            self.free_name(external, &self.rejected, &rejected.name).await?;
            // The table of rows comes last, because the next session takes it for both.
            rejected = self.register(rejected).boxed().await?;
            rows = self.register(rows).boxed().await?;
            checkpoint.rejected = rejected.url.clone().unwrap_or_default();
        }
        Ok(Opened { rows, rejected, checkpoint, last_commit })
    }

    /// The tables as they were at the restore point if their files are still there, or else the newest.
    async fn find_former(&self) -> Result<Option<Opened>> {
        let source = self.stored.source.as_ref();
        let topic_id = source.map_or(&self.assignment.topic_id, |source| &source.topic_id);
        let [Some(rows), Some(rejected)] =
            [&self.rows, &self.rejected].map(|own| own.of_topic(topic_id, &self.stored.location))
        else {
            return Ok(None);
        };
        let former = Opening { rows, rejected, ..*self };
        if source.is_some()
            && let Some(state) = former.point_state().boxed().await?
        {
            return Ok(Some(state));
        }
        let newest = match (self.catalog.external, source) {
            (Some(external), _) => former.left_by(external, topic_id).await?,
            (None, Some(_)) => former.newest_complete(&former.metadata_files().await?).await?,
            (None, None) => None,
        };
        match newest {
            Some(newest) if source.is_some() => former.before_removals(newest).await.map(Some),
            newest => Ok(newest),
        }
    }

    /// A drop or retention may have removed rows since the restore point. The trash has them then.
    async fn before_removals(&self, newest: Opened) -> Result<Opened> {
        for key in trash::states(&self.rows).await? {
            let is_later = key.filename().and_then(commit_of_file) >= Some(self.stored.commit);
            if is_later
                && let Some(state) = trash::read(&self.rows, &key).await?
                && self.is_recent(&state)?
            {
                return match Table::load(self.rows.clone(), &newest.rows.name, None, state).await {
                    Err(error) if error.is::<Blocked>() => Ok(newest),
                    rows => rows.and_then(|rows| {
                        Ok(Opened { checkpoint: checkpoint(&rows)?, rows, ..newest })
                    }),
                };
            }
        }
        Ok(newest)
    }

    /// Whether a state has the last commit that the broker knows.
    fn is_recent(&self, state: &TableMetadata) -> Result<bool> {
        Ok(Seal::of(state)?.is_some_and(|seal| seal.number >= self.stored.commit))
    }

    /// The tables of a topic in the catalog, or in the trash if another topic has taken their names.
    async fn left_by(&self, external: &RestCatalog, topic_id: &String) -> Result<Option<Opened>> {
        let Assignment { namespace, name, rejected_name, .. } = self.assignment;
        let last = self.stored.source.as_ref().map_or(name, |source| &source.name);
        let last_rejected = format!("{last}{}", &rejected_name[name.len()..]);
        let find =
            async |directory: &Directory, name: &str| match external.load(namespace, name).await? {
                Some((_, entry))
                    if entry.properties().get(TOPIC) == Some(topic_id)
                        && self.is_in_own_store(&entry)
                        && entry.current_snapshot().is_some() =>
                {
                    Ok(Some(entry))
                }
                _ => match trash::states(directory).await?.last() {
                    Some(key) => trash::read(directory, key).await,
                    None => Ok(None),
                },
            };
        let (Some(rows), Some(rejected)) =
            (find(&self.rows, last).await?, find(&self.rejected, &last_rejected).await?)
        else {
            return Ok(None);
        };
        // The trash also has the states from before rows were removed.
        if !self.is_recent(&rows)? {
            return Ok(None);
        }
        let rows = Table::load(self.rows.clone(), name, None, rows).await?;
        let rejected = Table::load(self.rejected.clone(), rejected_name, None, rejected).await?;
        Ok(Some(Opened { checkpoint: checkpoint(&rows)?, rows, rejected, last_commit: 0 }))
    }

    /// Creates a table in the external catalog, and gives it the columns, specs and snapshot of
    /// `former`. Not every catalog can register a metadata file.
    async fn register(&self, former: Table) -> Result<Table> {
        let Table { directory, name, metadata: old, commit, .. } = former;
        let first = old
            .schemas_iter()
            .min_by_key(|schema| schema.schema_id())
            .context("the table has no schema")?;
        let new = self.catalog.create(directory, &name, first).await?;
        let mut builder = new.metadata.clone().into_builder(new.url.clone());
        if old.current_schema().as_struct() != new.metadata.current_schema().as_struct() {
            builder = builder.add_current_schema((**old.current_schema()).clone())?;
        }
        let specs = specs_of(&old);
        for spec in specs.iter().skip(1).chain(
            specs
                .last()
                .filter(|last| **last != *old.default_partition_spec())
                .map(|_| old.default_partition_spec()),
        ) {
            builder = builder.add_default_partition_spec((**spec).clone().into_unbound())?;
        }
        let current = old.current_snapshot().context("the table has no snapshot")?;
        let snapshot = Snapshot::builder()
            .with_snapshot_id(current.snapshot_id())
            .with_sequence_number(current.sequence_number())
            .with_timestamp_ms(self.now_ms.max(new.metadata.last_updated_ms() + 1))
            .with_manifest_list(current.manifest_list())
            .with_summary(current.summary().clone());
        let mut properties = old.properties().clone();
        properties.retain(|name, _| name == SEAL || name == CHECKPOINT);
        let built = builder
            .set_branch_snapshot(snapshot.build(), MAIN_BRANCH)?
            .set_properties(properties)?
            .build()?;
        // Manifests name their specs by number.
        ensure!(
            specs_of(&built.metadata) == specs,
            Blocked::until_dropped("the table's partition specs cannot be created again")
        );
        let (url, metadata) = self.catalog.commit(&new, built, commit).await?;
        Table::load(new.directory, &name, Some(url), metadata).await
    }
}

fn specs_of(metadata: &TableMetadata) -> Vec<PartitionSpecRef> {
    let mut specs: Vec<_> = metadata.partition_specs_iter().cloned().collect();
    specs.sort_by_key(|spec| spec.spec_id());
    specs
}

/// Copies the files of the current snapshot, and those with `urls`. They keep their former URLs
/// until the next commit.
async fn copy(table: Table, mut urls: Vec<String>, target: &Directory) -> Result<Table> {
    urls.extend(table.all_files().map(|file| file.url.clone()));
    urls.extend(table.manifests.iter().map(|listed| listed.manifest.manifest_path.clone()));
    urls.extend(
        table.metadata.current_snapshot().map(|snapshot| snapshot.manifest_list().to_owned()),
    );
    let copied: HashSet<_> = target.list("").await?.into_iter().collect();
    urls.retain(|url| !target.key(url).is_ok_and(|key| copied.contains(&key)));
    let source = &table.directory;
    let copies: Vec<_> = urls
        .iter()
        .map(|url| async move { target.put(url, source.get(url).await?).await }.boxed())
        .collect();
    futures::stream::iter(copies).buffer_unordered(CONCURRENT_COPIES).try_collect::<()>().await?;
    Table::load(target.clone(), &table.name, table.url, table.metadata).await
}
