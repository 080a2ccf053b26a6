//! Finds the two tables of a topic, or creates them.

use anyhow::{Result, bail};
use iceberg::spec::TableMetadata;
use strandline_table_protocol::{
    Assignment, Call, Definition, LOSSY_REMEDY, Mode, Start, Stored, Time, commit_of_file,
};

use crate::catalog::{CLUSTER, Catalog, TOPIC};
use crate::checkpoint::{CHECKPOINT, Checkpoint, property};
use crate::differences::{Cause, Differences};
use crate::directory::{Directory, METADATA_SUFFIX};
use crate::layout::Layout;
use crate::position::Position;
use crate::rest_catalog::RestCatalog;
use crate::table::{Seal, Table};
use crate::task::{Blocked, DROP_REMEDY, Shared};
use crate::trash;

/// The property with which an operator hands a table in an external catalog to a cluster whose store
/// is a copy of the table's. Its value is the table's location there.
const NEXT_LOCATION: &str = "strandline.location";

#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) rows: Table,
    pub(crate) rejected: Table,
    pub(crate) checkpoint: Checkpoint,
    /// The highest number of a commit that was ever made or attempted, as far as it matters.
    pub(crate) last_commit: i64,
}

pub(crate) struct Opening<'a> {
    pub(crate) catalog: Catalog<'a>,
    pub(crate) assignment: &'a Assignment,
    pub(crate) stored: &'a Stored,
    pub(crate) now_ms: i64,
    pub(crate) rows: Directory,
    pub(crate) rejected: Directory,
}

pub(crate) async fn open(
    shared: &Shared,
    assignment: &Assignment,
    stored: &Stored,
) -> Result<Opened> {
    let store = shared.store(&assignment.store).await?;
    let directory = |name| Directory::new(store.clone(), assignment, name);
    let catalog = Catalog { external: shared.catalog.as_ref(), assignment };
    let opening = Opening {
        catalog,
        assignment,
        stored,
        now_ms: shared.broker.call::<Time>(Call::Time).await?.now_ms,
        rows: directory("rows"),
        rejected: directory("rejected"),
    };
    let has_existed = matches!(stored.start, Start::At(_) | Start::Search { has_existed: true });
    if has_existed
        && stored.catalog != catalog.external.map_or("", |of| &of.options.url)
        && !opening.has_new_address().await?
    {
        let owner =
            if stored.catalog.is_empty() { "the built-in catalog" } else { &stored.catalog };
        let remedy = match opening.may_be_copy() && !stored.catalog.is_empty() {
            true => {
                ", and was written to another store. If this cluster is a copy, leave that to the original"
            }
            false => "; set table.catalog.url as it was",
        };
        return Err(Blocked::until_dropped(format_args!("the table belongs to {owner}{remedy}")));
    }
    // A new table's files must not be taken for those of a former one in the same directory.
    let files = if matches!(stored.start, Start::At(_)) {
        Vec::new()
    } else {
        opening.metadata_files().await?
    };
    let mut found = opening.find(&files, has_existed).await;
    if matches!(stored.start, Start::Search { has_existed: true }) && stored.source.is_none() {
        found = Box::pin(opening.go_back(shared, found)).await;
    }
    let found = found?;
    let commits = found.iter().flat_map(|found| [found.rows.commit, found.rejected.commit]);
    let last_commit =
        commits.chain(files.last().map(|(commit, _)| *commit)).fold(stored.commit, i64::max);
    let opened = match (found, &assignment.definition) {
        // A mode that is corrected before the first record needs no `table drop`.
        (Some(opened), Some(definition))
            if opened.is_unused() && check_definition(&opened.checkpoint, definition).is_err() =>
        {
            opening.create(definition, false).await?
        }
        (Some(opened), _) => opened,
        (None, Some(definition)) if !matches!(stored.start, Start::At(_)) => {
            opening.replace(definition, &files, has_existed).await?
        }
        (None, _) => {
            return Err(Blocked::until_dropped(
                "somebody has dropped the table, or the store has lost it",
            ));
        }
    };
    if let Some(definition) = &assignment.definition {
        check_definition(&opened.checkpoint, definition)?;
    }
    Ok(Opened { last_commit, ..opened })
}

impl Opened {
    /// Whether the tables have read no record.
    fn is_unused(&self) -> bool {
        self.checkpoint.positions.iter().all(|position| position.end == 0)
    }
}

impl Opening<'_> {
    async fn find(&self, files: &[(i64, String)], has_existed: bool) -> Result<Option<Opened>> {
        if let Some(external) = self.catalog.external {
            return match self.find_external(external).await? {
                None if has_existed => Box::pin(self.adopt()).await,
                found => Ok(found),
            };
        }
        match &self.stored.start {
            Start::At(url) => self.read(url).await.map(Some),
            Start::Search { .. } => match Box::pin(self.adopt()).await? {
                None => self.newest_complete(files).await,
                adopted => Ok(adopted),
            },
            Start::Create => Ok(None),
        }
    }

    /// Whether the last known commit was made by another life of the cluster, in another store.
    fn may_be_copy(&self) -> bool {
        matches!(self.stored.start, Start::Search { .. })
            && !self.share_store(&self.stored.location, &self.assignment.location)
    }

    /// Whether the external catalog is the table's own under another URL: it has the last commit.
    async fn has_new_address(&self) -> Result<bool> {
        let (stored, Assignment { namespace, topic_id, .. }) = (self.stored, self.assignment);
        let external = self.catalog.external.filter(|_| !stored.catalog.is_empty());
        let Some(external) = external else { return Ok(false) };
        let Some((_, metadata)) = external.load(namespace, &stored.catalog_name).await? else {
            return Ok(false);
        };
        Ok(metadata.properties().get(TOPIC) == Some(topic_id)
            && self.is_in_own_store(&metadata)
            && Seal::of(&metadata)?.is_some_and(|seal| seal.number >= stored.commit))
    }

    /// Whether a table in the external catalog is this cluster's. A copy of the cluster has the same
    /// ids, so only the store tells them apart. The table is elsewhere after `tier move`.
    pub(crate) fn is_in_own_store(&self, metadata: &TableMetadata) -> bool {
        let own = &self.assignment.location;
        self.share_store(metadata.location(), own)
            || metadata
                .properties()
                .get(NEXT_LOCATION)
                .is_some_and(|next| self.share_store(next, own))
            || (!self.may_be_copy() && self.share_store(metadata.location(), &self.stored.location))
    }

    fn share_store(&self, one: &str, other: &str) -> bool {
        self.rows.store_of(one).is_some_and(|store| self.rows.store_of(other) == Some(store))
    }

    /// Creates tables in place of those that have left `files`, if any.
    async fn replace(
        &self,
        definition: &Definition,
        files: &[(i64, String)],
        has_existed: bool,
    ) -> Result<Opened> {
        let file = files.iter().rfind(|(_, url)| url.ends_with(METADATA_SUFFIX));
        let former = self.former_checkpoint(file.map(|(_, url)| &**url)).await?;
        // A drop does not replace the check after a restore.
        let is_unchecked = former.as_ref().is_some_and(|of| {
            of.history != self.assignment.history && !of.key_history.risks.can_rewind(&[])
        });
        let may_differ = (self.stored.rebuild_may_differ || is_unchecked) && definition.is_upsert;
        if may_differ && self.assignment.rebuilds_exactly {
            bail!(Blocked(format!(
                "the topic was cloned or restored without its table, and may lack records or \
                 schemas that the rows of that table depend on. {LOSSY_REMEDY}"
            )));
        }
        if let Some((commit, url)) = file {
            self.keep_replaced(url, *commit).await?;
        }
        let mut opened = self.create(definition, has_existed).await?;
        if let Some(mut former) = former {
            // A drop does not bring the records of a key back into one partition.
            former.notice_partitions(self.assignment.partitions);
            opened.checkpoint.repeated_keys =
                former.repeated_keys.filter(|_| definition.is_upsert && !definition.has_topic_keys);
            opened.checkpoint.key_history = former.key_history.for_rebuild();
        }
        opened.checkpoint.differences().add(Cause::Rebuilt, may_differ.into());
        Ok(opened)
    }

    /// Keeps the tables of the built-in catalog that new ones replace. `url` is a metadata file of
    /// their rows.
    pub(crate) async fn keep_replaced(&self, url: &str, commit: i64) -> Result<()> {
        let Opened { rows, rejected, .. } = match self.read(url).await {
            Err(error) if error.is::<Blocked>() => {
                // A table that is altered or has lost files may still have the only copy of some rows.
                let metadata =
                    serde_json::from_slice(&self.rows.find(url).await?.unwrap_or_default());
                let Ok(metadata) = metadata else { return Ok(()) };
                return trash::keep(&self.rows, &metadata, commit, self.now_ms).await.map(drop);
            }
            read => read?,
        };
        for table in [rows, rejected].iter().filter(|table| table.files().next().is_some()) {
            trash::keep(&table.directory, &table.metadata, commit, self.now_ms).await?;
        }
        Ok(())
    }

    /// That of the table which a new one replaces, unless it is damaged. `url` is its metadata file
    /// in the built-in catalog.
    async fn former_checkpoint(&self, url: Option<&str>) -> Result<Option<Checkpoint>> {
        let Assignment { namespace, name, topic_id, .. } = self.assignment;
        let metadata = match (self.catalog.external, url) {
            (Some(external), _) => external.load(namespace, name).await?.map(|(_, of)| of),
            (None, Some(url)) => {
                serde_json::from_slice(&self.rows.find(url).await?.unwrap_or_default()).ok()
            }
            (None, None) => None,
        };
        let own = metadata.filter(|of| of.properties().get(TOPIC) == Some(topic_id));
        Ok(own.and_then(|of| property(&of, CHECKPOINT).ok()?))
    }

    /// The commit numbers and URLs of the files in the folder `metadata`, oldest first.
    pub(crate) async fn metadata_files(&self) -> Result<Vec<(i64, String)>> {
        let mut keys = self.rows.list("").await?;
        keys.retain(|key| key.as_ref().rsplit('/').nth(1) == Some("metadata"));
        let numbered = keys
            .iter()
            .filter_map(|key| Some((commit_of_file(key.filename()?)?, self.rows.url_of(key))));
        let mut files: Vec<_> = numbered.collect();
        files.sort_unstable();
        Ok(files)
    }

    /// A store that was copied while the table was written may lack files of its latest commits.
    pub(crate) async fn newest_complete(&self, files: &[(i64, String)]) -> Result<Option<Opened>> {
        let mut first_error = None;
        for (_, url) in files.iter().rev().filter(|(_, url)| url.ends_with(METADATA_SUFFIX)) {
            match self.read(url).await {
                Err(error) if error.is::<Blocked>() => _ = first_error.get_or_insert(error),
                read => return read.map(Some),
            }
        }
        // A writer that has not noticed the loss of its store writes one more commit, which the
        // broker refuses. If only its files exist, the table is lost and must be built again.
        let is_leftover = files.iter().all(|(commit, _)| *commit == self.stored.commit + 1);
        first_error.filter(|_| !is_leftover).map_or(Ok(None), Err)
    }

    /// The tables whose rows have the metadata file `url`.
    pub(crate) async fn read(&self, url: &str) -> Result<Opened> {
        let load = async |directory: &Directory, name: &str, url: &str| {
            let metadata: TableMetadata = serde_json::from_slice(&directory.get(url).await?)
                .map_err(|error| {
                    Blocked::until_dropped(format_args!("{url} is damaged: {error}"))
                })?;
            Table::load(directory.clone(), name, Some(url.to_owned()), metadata).await
        };
        let rows = load(&self.rows, &self.assignment.name, url).await?;
        let checkpoint = checkpoint(&rows)?;
        let rejected =
            load(&self.rejected, &self.assignment.rejected_name, &checkpoint.rejected).await?;
        Ok(Opened { rows, rejected, checkpoint, last_commit: 0 })
    }

    async fn find_external(&self, external: &RestCatalog) -> Result<Option<Opened>> {
        let Assignment { name, rejected_name, .. } = self.assignment;
        let Some(rows) = self.own_table(external, &self.rows, name).await? else { return Ok(None) };
        let rejected = self.own_table(external, &self.rejected, rejected_name).await?;
        let dropped = || {
            Blocked::until_dropped(format_args!("somebody has dropped the table {rejected_name}"))
        };
        Ok(Some(Opened {
            checkpoint: checkpoint(&rows)?,
            rows,
            rejected: rejected.ok_or_else(dropped)?,
            last_commit: 0,
        }))
    }

    /// This topic's table in an external catalog, which is renamed if `table.name` has changed.
    async fn own_table(
        &self,
        external: &RestCatalog,
        directory: &Directory,
        name: &str,
    ) -> Result<Option<Table>> {
        let Assignment { namespace, topic_id, .. } = self.assignment;
        let is_own = |metadata: &TableMetadata| {
            metadata.properties().get(TOPIC) == Some(topic_id) && self.is_in_own_store(metadata)
        };
        let former = format!("{}{}", self.stored.catalog_name, &name[self.assignment.name.len()..]);
        if !self.stored.catalog_name.is_empty()
            && former != name
            && external
                .load(namespace, &former)
                .await?
                .is_some_and(|(_, metadata)| is_own(&metadata))
        {
            if external.is_glue() {
                bail!(Blocked(format!(
                    "Glue cannot rename a table; set table.name={} again",
                    self.stored.catalog_name
                )));
            }
            self.free_name(external, directory, name).await?;
            external.rename(namespace, &former, name).await?;
        }
        match external.load(namespace, name).await? {
            Some((url, metadata))
                if self.stored.start != Start::Create
                    && is_own(&metadata)
                    && Seal::of(&metadata)?.is_some() =>
            {
                Table::load(directory.clone(), name, Some(url), metadata).await.map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Removes what a deleted topic or a dropped table of this cluster has left under a name.
    pub(crate) async fn free_name(
        &self,
        external: &RestCatalog,
        directory: &Directory,
        name: &str,
    ) -> Result<()> {
        let Assignment { namespace, cluster_id, topic_id, .. } = self.assignment;
        match external.load(namespace, name).await? {
            Some((_, metadata)) if metadata.properties().get(CLUSTER) == Some(cluster_id) => {
                if !self.is_in_own_store(&metadata) {
                    bail!(Blocked(format!(
                        "the catalog's table {namespace}.{name} is in another store, so it may belong \
                         to a cluster that this one is a copy of; set table.name to a free name. If \
                         that cluster is gone, set the table's property {NEXT_LOCATION} to {}",
                        directory.url()
                    )));
                }
                let owner = metadata.properties().get(TOPIC).unwrap_or(topic_id);
                let commit = Seal::of(&metadata).ok().flatten().map_or(0, |seal| seal.number);
                if metadata.current_snapshot().is_some()
                    && let Some(own) = directory.of_topic(owner, metadata.location())
                {
                    trash::keep(&own, &metadata, commit, self.now_ms).await?;
                }
                external.drop_table(namespace, name).await
            }
            Some(_) => bail!(Blocked(format!(
                "the catalog has somebody else's table {namespace}.{name}; set table.name to a free name"
            ))),
            None => Ok(()),
        }
    }

    async fn create(&self, definition: &Definition, was_lost: bool) -> Result<Opened> {
        let (Assignment { name, rejected_name, .. }, layout) =
            (self.assignment, layout(definition));
        if let Some(external) = self.catalog.external {
            self.free_name(external, &self.rows, name).await?;
            self.free_name(external, &self.rejected, rejected_name).await?;
        }
        let lost = "the table was not found after a restore, and was built again from the topic";
        Ok(Opened {
            rejected: self
                .catalog
                .create(self.rejected.clone(), rejected_name, &Layout::Rejected.schema(false))
                .await?,
            rows: self
                .catalog
                .create(self.rows.clone(), name, &layout.schema(definition.has_topic_keys))
                .await?,
            checkpoint: Checkpoint {
                layout,
                is_upsert: definition.is_upsert,
                has_topic_keys: definition.has_topic_keys,
                is_debezium: definition.is_debezium,
                decodes_keys: definition.decodes_keys,
                is_indexed: definition.has_topic_keys,
                has_connect_types: true,
                deleted_keys: Vec::new(),
                key_schema: None,
                repeated_keys: None,
                seen_keys: Default::default(),
                key_history: Default::default(),
                differences: Some(Differences::new(definition.is_debezium || was_lost)),
                kept_positions: Vec::new(),
                history: self.assignment.history.clone(),
                positions: vec![Position::default(); self.assignment.partitions],
                skipped: 0,
                sources: Default::default(),
                renames: Default::default(),
                notes: was_lost.then(|| lost.to_owned()).into_iter().collect(),
                rejected: String::new(),
            },
            last_commit: 0,
        })
    }
}

pub(crate) fn checkpoint(rows: &Table) -> Result<Checkpoint> {
    let missing = || {
        Blocked::until_dropped(format_args!(
            "somebody has removed the table's property {CHECKPOINT}"
        ))
    };
    property(&rows.metadata, CHECKPOINT)?.ok_or_else(missing)
}

fn layout(definition: &Definition) -> Layout {
    if definition.mode == Mode::Raw { Layout::Raw } else { Layout::Decoded }
}

fn check_definition(checkpoint: &Checkpoint, definition: &Definition) -> Result<()> {
    let former = match checkpoint.layout {
        _ if checkpoint.is_debezium != definition.is_debezium => {
            format!("table.envelope={}", if checkpoint.is_debezium { "debezium" } else { "none" })
        }
        _ if checkpoint.is_upsert != definition.is_upsert => {
            format!("table.upsert={}", checkpoint.is_upsert)
        }
        _ if checkpoint.has_topic_keys != definition.has_topic_keys => {
            format!(
                "table.upsert.scope={}",
                if checkpoint.has_topic_keys { "topic" } else { "partition" }
            )
        }
        _ if checkpoint.has_topic_keys && checkpoint.decodes_keys != definition.decodes_keys => {
            format!("table.key.decode={}", checkpoint.decodes_keys)
        }
        _ if let Some(names) =
            checkpoint.seen_keys.formerly_ignored(&definition.ignored_fields) =>
        {
            format!("table.upsert.ignored.fields='{names}'")
        }
        _ if checkpoint.seen_keys.has_separated(&definition.renamed_fields) => {
            "another value of table.upsert.renamed.fields".to_owned()
        }
        _ if !definition.has_mixed_keys && !checkpoint.seen_keys.conflicts().is_empty() => {
            "table.upsert.mixed.keys=true".to_owned()
        }
        _ if let Some(by_time) = checkpoint.key_history.orders_by_time
            && definition.orders_by_time != Some(by_time) =>
        {
            format!("table.upsert.order={}", if by_time { "time" } else { "position" })
        }
        own if own == layout(definition) => return Ok(()),
        Layout::Decoded => "table.mode=schema or latest".to_owned(),
        Layout::Raw | Layout::Rejected => "table.mode=raw".to_owned(),
    };
    bail!(Blocked(format!("the table was created with {former}; set that again. {DROP_REMEDY}")))
}
