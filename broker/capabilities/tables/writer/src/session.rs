//! The two tables of a topic, from their loading until the first failure.

use std::collections::HashSet;
use std::sync::Arc;

use anyhow::Result;
use futures::FutureExt as _;
use iceberg::spec::Schema;
use strandline_client::Client;
use strandline_table_protocol::{
    Assignment, Call, Commit, Definition, Problem, Report, STATES_FOLDER, Start, Stored, Time,
    state_copy,
};
use tokio::time::Instant;

use crate::catalog::Catalog;
use crate::checkpoint::{CHECKPOINT, Checkpoint, property};
use crate::columns::Columns;
use crate::dead_rows::DeadRows;
use crate::differences::Differences;
use crate::directory::METADATA_SUFFIX;
use crate::opening::{Opened, open};
use crate::partitioning::wanted_spec;
use crate::position::Position;
use crate::rest_catalog::RestCatalog;
use crate::rewrite::without_offsets;
use crate::table::{Change, CommitOptions, Table};
use crate::task::Shared;
use crate::trash;

const KEPT_VALUES: &str = "keys at risk: rows have large values that their latest events leave out, so a \
    rebuild after compaction loses them. REPLICA IDENTITY FULL avoids that, and makes commits faster";

#[derive(Debug)]
pub(crate) struct Session<'a> {
    pub(crate) shared: &'a Arc<Shared>,
    pub(crate) assignment: &'a Assignment,
    pub(crate) client: Arc<Client>,
    pub(crate) rows: Table,
    pub(crate) rejected: Table,
    /// What the next commit stores.
    pub(crate) checkpoint: Checkpoint,
    /// The number of the commit that the broker has, and that of the next one.
    pub(crate) base: i64,
    pub(crate) next_commit: i64,
    /// What the last round has met. Other commits keep reporting it.
    pub(crate) problem: Option<Problem>,
    /// When unused files were last deleted, and the number of the next commit then, unless the
    /// trash had more to delete later.
    pub(crate) swept: Option<(Instant, Option<i64>)>,
    /// When the tables were last found in their catalog and their store.
    pub(crate) probed: Instant,
    /// Whether the next commit replaces all files. Until then, readers see the former rows instead
    /// of none.
    pub(crate) is_stale: bool,
    /// What the last round has found out too late, so that the next one repeats it.
    pub(crate) repetition: Repetition,
}

#[derive(Debug, Default)]
pub(crate) struct Repetition {
    /// The events that have to be rejected, by partition and offset.
    pub(crate) lacking: HashSet<(i32, i64)>,
    /// By partition, where the round has ended.
    pub(crate) ends: Vec<i64>,
}

impl<'a> Session<'a> {
    /// Afterwards the tables have no row that the topic contradicts, and the broker knows them.
    pub(crate) async fn open(shared: &'a Arc<Shared>, assignment: &'a Assignment) -> Result<Self> {
        let stored: Stored = shared.broker.call(Call::Load(Box::new(assignment.clone()))).await?;
        let Opened { rows, rejected, mut checkpoint, last_commit } =
            open(shared, assignment, &stored).boxed().await?;
        if checkpoint.differences.is_none() {
            let rejected = if checkpoint.is_upsert { rejected.contents().rows } else { 0 };
            let skipped = if checkpoint.is_upsert { checkpoint.skipped.unsigned_abs() } else { 0 };
            checkpoint.differences =
                Some(Differences::of_untracked(rejected, skipped, &checkpoint.ends()));
        }
        let has_grown = checkpoint.positions.len() < assignment.partitions;
        checkpoint.notice_partitions(assignment.partitions);
        let count = checkpoint.positions.len().max(assignment.partitions);
        checkpoint.positions.resize_with(count, Position::of_added_partition);
        let client = Arc::new(shared.broker.client(&assignment.tenant).await?);
        let (base, next_commit) = (stored.commit, last_commit + 1);
        let mut session = Self {
            shared,
            assignment,
            client,
            rows,
            rejected,
            checkpoint,
            base,
            next_commit,
            problem: None,
            swept: None,
            probed: Instant::now(),
            is_stale: false,
            repetition: Repetition::default(),
        };
        let is_renamed = !stored.catalog_name.is_empty() && stored.catalog_name != assignment.name;
        let is_known = matches!(stored.start, Start::At(_))
            && session.rows.commit == base
            && shared.catalog.as_ref().is_none_or(|of| of.options.url == stored.catalog)
            && !has_grown
            && !session.lacks_copy()
            && (stored.has_keys_at_risk || !session.checkpoint.has_keys_at_risk())
            && !session.rows.has_moved();
        // In an external catalog, the rejected records of a round are committed before its rows.
        let (ends, rejected_ends) = (
            session.checkpoint.ends(),
            property::<Vec<i64>>(&session.rejected.metadata, CHECKPOINT)?,
        );
        let is_ahead = rejected_ends.is_some_and(|own| {
            own.iter().zip(ends.iter().chain(std::iter::repeat(&0))).any(|(own, end)| own > end)
        });
        if session.checkpoint.history != assignment.history {
            session.rewind(&stored).await?;
        } else if is_ahead {
            let rejected = without_offsets(shared, &session.rejected, &ends, next_commit).await?;
            session.commit(Change::default(), Some(rejected), None).await?;
        } else if !is_known || is_renamed {
            session.commit(Change::default(), None, None).await?;
        }
        let mut columns = session.columns();
        if session.checkpoint.renames.undo(&mut columns)? {
            session.set_columns(columns).await?;
        }
        session.partition().await?;
        Ok(session)
    }

    pub(crate) async fn time(&self) -> Result<Time> {
        self.shared.broker.call(Call::Time).await
    }

    /// Keeps the rows that `change` is about to remove recoverable. Returns the URL of their table.
    pub(crate) async fn keep_in_trash(
        &self,
        table: &Table,
        change: &Change,
    ) -> Result<Option<String>> {
        if change.removed.is_empty() {
            return Ok(None);
        }
        let now_ms = self.time().await?.now_ms;
        trash::keep(&table.directory, &table.metadata, self.next_commit, now_ms).await.map(Some)
    }

    pub(crate) fn columns(&self) -> Columns {
        let metadata = &self.rows.metadata;
        let sources = self.checkpoint.sources.clone();
        let mut columns =
            Columns::new(metadata.current_schema(), metadata.last_column_id(), sources);
        columns.is_lower_case = self.shared.catalog.as_ref().is_some_and(RestCatalog::is_glue);
        columns
    }

    pub(crate) async fn evolve(&mut self, columns: Columns) -> Result<()> {
        let next = Schema::builder().with_fields(columns.fields.clone()).build()?;
        let current = (&**self.rows.metadata.current_schema(), &self.checkpoint.sources);
        self.checkpoint.renames.record(self.next_commit, current, &next);
        self.set_columns(columns).await?;
        self.partition().await
    }

    async fn set_columns(&mut self, columns: Columns) -> Result<()> {
        let schema = Schema::builder().with_fields(columns.fields).build()?;
        let is_new = schema.as_struct() != self.rows.metadata.current_schema().as_struct();
        self.checkpoint.sources = columns.sources;
        columns.notes.into_iter().for_each(|note| self.checkpoint.note(note));
        self.commit(Change { schema: is_new.then_some(schema), ..Change::default() }, None, None)
            .await
    }

    /// Gives the table the spec of its definition, as far as it has the columns.
    async fn partition(&mut self) -> Result<()> {
        let Some(Definition { partition_by, .. }) = &self.assignment.definition else {
            return Ok(());
        };
        match wanted_spec(&self.rows.metadata, &self.checkpoint.sources, partition_by)?.0 {
            None => Ok(()),
            spec => self.commit(Change { spec, ..Change::default() }, None, None).await,
        }
    }

    /// Commits to both tables, and then to the broker. Without a change, the table of rejected
    /// records gets a commit only if it needs one.
    pub(crate) async fn commit(
        &mut self,
        mut rows: Change,
        mut rejected: Option<Change>,
        complete_ms: Option<i64>,
    ) -> Result<()> {
        if std::mem::take(&mut self.is_stale) {
            (rows.removed, rows.dead_rows) = (urls(&self.rows), Some(0));
            rejected.get_or_insert_default().removed = urls(&self.rejected);
        } else if self.rows.has_moved() {
            // Delete files have the URLs of their data files.
            let files: Vec<_> = self.rows.delete_files().collect();
            let dead = DeadRows::read(self.shared, &self.rows, &files).boxed().await?;
            rows.added.extend(dead.write(&self.rows, self.next_commit).boxed().await?);
            rows.removed.extend(files.iter().map(|file| file.url.clone()));
        }
        let options = CommitOptions {
            catalog: Catalog {
                external: self.shared.catalog.as_ref(),
                assignment: self.assignment,
            },
            number: self.next_commit,
            time: self.time().await?,
            snapshot_retention: self.assignment.snapshot_retention,
        };
        let ends = self.checkpoint.ends();
        if self.checkpoint.kept_positions.iter().zip(&ends).all(|(kept, end)| kept.end <= *end) {
            self.checkpoint.kept_positions.clear();
        }
        if rejected.is_some() || self.rejected.commit == 0 || self.rejected.has_moved() {
            let ends = serde_json::to_string(&ends)?;
            self.rejected.commit(rejected.unwrap_or_default(), ends, options).boxed().await?;
            self.checkpoint.rejected = self.rejected.url.clone().unwrap_or_default();
        }
        if self.lacks_copy() {
            let url =
                self.rejected.directory.new_file(STATES_FOLDER, self.next_commit, METADATA_SUFFIX);
            self.rejected.copy_state(&url).await?;
            self.checkpoint.rejected = url;
        }
        let differed_commit = self.checkpoint.differences().seal(self.next_commit);
        self.rows.commit(rows, serde_json::to_string(&self.checkpoint)?, options).boxed().await?;
        if self.assignment.copies_states {
            self.rows.copy_state(&state_copy(self.rows.directory.url(), self.next_commit)).await?;
        }
        let (name, rejected) = (&self.assignment.rejected_name, self.rejected.contents());
        let commit = Commit {
            base: self.base,
            number: self.next_commit,
            is_upsert: self.checkpoint.is_upsert,
            // Any key can be at risk while a rewind is due.
            has_keys_at_risk: self.checkpoint.has_keys_at_risk()
                || self.checkpoint.history != self.assignment.history,
            ends,
            skipped: self.checkpoint.skipped,
            notes: self.notes()?,
            differences: self.checkpoint.differences().describe(name, rejected.rows),
            differed_commit,
            rows: self.rows.contents(),
            rejected,
        };
        let report = Report { commit: Some(commit), complete_ms, problem: self.problem.clone() };
        self.shared.report(self.assignment, report).await?;
        (self.base, self.next_commit) = (self.next_commit, self.next_commit + 1);
        Ok(())
    }

    /// Whether the checkpoint names a metadata file that an external catalog may delete.
    fn lacks_copy(&self) -> bool {
        self.assignment.copies_states
            && self.checkpoint.rejected.rsplit('/').nth(1) != Some(STATES_FOLDER)
    }

    fn notes(&self) -> Result<Vec<String>> {
        let mut notes = self.checkpoint.notes.clone();
        notes.extend(self.checkpoint.key_history.risks.note());
        if self.checkpoint.has_kept_values() {
            notes.push(KEPT_VALUES.to_owned());
        }
        if let Some(definition) = &self.assignment.definition
            && self.rows.files().next().is_some()
        {
            notes.extend(
                wanted_spec(
                    &self.rows.metadata,
                    &self.checkpoint.sources,
                    &definition.partition_by,
                )?
                .1,
            );
        }
        Ok(notes)
    }
}

pub(crate) fn urls(table: &Table) -> HashSet<String> {
    table.all_files().map(|file| file.url.clone()).collect()
}
