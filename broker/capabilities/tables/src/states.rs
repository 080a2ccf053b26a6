//! Changes the states of tables in the metadata.

use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::{Code, Result};
use strandline_metadata::records::{SetTableState, TableContents, TableProgress, TableStateRecord};
use strandline_metadata::{ProposeError, Refusal, Topic, Topology};
use strandline_protocol::Uuid;
use strandline_settings::TableRebuild;
use strandline_table_protocol::{Assignment, Commit, Contents, LOSSY_REMEDY, Report};

use crate::Tables;
use crate::assignments::configs_checksum;

/// How often an idle table records that it is still complete.
const REFRESH_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// Interval between checks without a change of the topology, which does not show a new controller.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

const ATTEMPTS_MAX: usize = 5;

const PROBLEM_BYTES_MAX: usize = 1_000;

impl Tables {
    /// Gives the owned tables their names, and records when they are turned on and off.
    pub(crate) async fn keep_states(&self, job: &strandline_supervisor::Job) {
        let mut changes = self.parts.metadata.watch();
        loop {
            changes.mark_unchanged();
            let topology = self.parts.metadata.topology();
            let owned: Vec<_> = self.owned(&topology).collect();
            let mut failure = None;
            for topic in &owned {
                // After a failure, the next check tries again.
                let adjust = |topology: &Topology, topic: &Topic, state: &mut _| {
                    self.adjust(topology, topic, state);
                    Ok(())
                };
                failure = job.watch(self.change_state(topic.id, adjust)).await.err().or(failure);
            }
            failure.map_or_else(|| job.succeeded(), |failure| job.failed(failure));
            let timeout = if owned.is_empty() { Duration::MAX } else { CHECK_INTERVAL };
            if let Ok(Err(_)) = tokio::time::timeout(timeout, changes.changed()).await {
                return;
            }
        }
    }

    fn adjust(&self, topology: &Topology, topic: &Topic, state: &mut TableStateRecord) {
        let is_on = topic.wants_table();
        if is_on != (state.following_since_ms > 0) {
            state.following_since_ms = if is_on { self.parts.metadata.cluster_now_ms() } else { 0 };
            (state.problem, state.is_blocked) = Default::default();
        }
        let name = match is_on || state.exists() {
            true => self.config(topic).name_for(&topic.name),
            false => String::new(),
        };
        if *state.name != *name && topology.table_name_owner(topic, &name).is_none() {
            state.name = name.into();
        }
    }

    /// Drops the table of a topic. Its files stay for `tier.trash.retention`.
    ///
    /// # Errors
    /// If `table.upsert.rebuild` forbids it, or the metadata does not accept the change.
    pub async fn drop_table(&self, topic_id: Uuid, is_dry_run: bool) -> Result<()> {
        let now_ms = self.parts.metadata.cluster_now_ms();
        self.change_state(topic_id, |topology, topic, state| {
            let (rebuild, tables) = (self.config(topic).rebuild, self.parts.metadata.tables());
            if rebuild != TableRebuild::Lossy
                && let Some(cause) =
                    topic.table_rebuild_risk(tables, rebuild == TableRebuild::Exact)
            {
                return Err(Code::Conflict.because(format!(
                    "a new table may have other rows, because {cause}. {LOSSY_REMEDY}"
                )));
            }
            if is_dry_run {
                return Ok(());
            }
            let (commit, store_id) = (state.progress.commit, topology.tier_store_id);
            // A copy of the cluster must not take the original's location for one of its own.
            let is_own = state.progress.store_id == store_id;
            let location =
                if is_own { state.progress.location.clone() } else { Default::default() };
            *state = TableStateRecord {
                name: state.name.clone(),
                generation: state.generation + 1,
                following_since_ms: if state.following_since_ms > 0 { now_ms } else { 0 },
                progress: TableProgress {
                    commit,
                    committed_ms: now_ms,
                    store_id,
                    location,
                    ..Default::default()
                },
                ..Default::default()
            };
            Ok(())
        })
        .await
    }

    /// Accepts the present differences between a table and its source.
    ///
    /// # Errors
    /// If the metadata does not accept the change.
    pub async fn acknowledge(&self, topic_id: Uuid) -> Result<()> {
        self.change_state(topic_id, |_, _, state| {
            state.acknowledged_commit = state.progress.differed_commit;
            Ok(())
        })
        .await
    }

    /// The topic of an assignment, if that is still the one for this broker's writer.
    pub(crate) fn assigned<'a>(
        &self,
        topology: &'a Topology,
        assignment: &Assignment,
    ) -> Result<&'a Arc<Topic>> {
        let location = self.location()?;
        let topic = assignment.topic_id.parse().ok().and_then(|id| topology.topic(&id));
        let topic = topic.filter(|topic| {
            self.is_owner(topic)
                && self.assignment(topology, &location, topic).as_ref() == Some(assignment)
        });
        topic.ok_or_else(|| Code::Conflict.because("the table's topic has changed"))
    }

    /// Checks that the metadata is current, and that the store belongs to this cluster.
    pub(crate) async fn confirm(&self) -> Result<()> {
        let (tier, failed) = (&self.parts.tier, |error: strandline_tiering::TierError| {
            Code::Unavailable.because(error.explain())
        });
        tier.claim().await.map_err(failed)?;
        tier.confirm().await.map_err(failed)?;
        self.catch_up().await
    }

    pub(crate) async fn catch_up(&self) -> Result<()> {
        self.parts.metadata.catch_up().await.map_err(|error| Code::Unavailable.because(error))
    }

    /// A commit counts only if no restore or unclean election has come between the writer's reads
    /// and now: the assignment would differ.
    pub(crate) async fn report(&self, assignment: &Assignment, report: &Report) -> Result<()> {
        if report.commit.is_some() {
            self.confirm().await?;
        }
        let topic_id = self.assigned(&self.parts.metadata.topology(), assignment)?.id;
        let problem = report.problem.as_ref().map_or("", |problem| &problem.text);
        let problem = &problem[..problem.floor_char_boundary(PROBLEM_BYTES_MAX)];
        self.change_state(topic_id, |topology, topic, state| {
            self.assigned(topology, assignment)?;
            if let Some(commit) = &report.commit {
                if commit.base != state.progress.commit {
                    return Err(Code::Conflict.because("another writer has committed first"));
                }
                state.progress = self.progress(topology, assignment, commit, state.progress.accepted_configs);
            }
            if report.commit.is_some() || report.complete_ms.is_some()
            {
                state.progress.unclean_epochs = topic.unclean_epochs();
                if assignment.definition.is_some() {
                    state.progress.accepted_configs = configs_checksum(&self.config(topic));
                }
            }
            let is_blocked = report.problem.as_ref().is_some_and(|problem| problem.is_blocked);
            let is_news = report.commit.is_some() || state.problem.is_empty() != problem.is_empty();
            // The text of a passing problem changes with every attempt.
            if is_news || is_blocked || state.is_blocked {
                if is_blocked && *state.problem != *problem {
                    tracing::warn!(topic = %crate::tables::label("", topic), "a table is blocked: {problem}");
                }
                (state.problem, state.is_blocked) = (problem.into(), is_blocked);
                state.is_tenants_problem =
                    report.problem.as_ref().is_some_and(|problem| problem.is_tenants);
            }
            let wait = self.config(topic).retention_wait.unwrap_or(Duration::MAX);
            let refresh = REFRESH_INTERVAL_MAX.min(wait / 4);
            if let Some(complete_ms) = report.complete_ms
                && (is_news
                    || state.complete_ms < state.following_since_ms
                    || complete_ms.abs_diff(state.complete_ms) >= refresh.as_millis() as u64)
            {
                state.complete_ms = complete_ms.max(state.following_since_ms);
            }
            Ok(())
        })
        .await
    }

    fn progress(
        &self,
        topology: &Topology,
        assignment: &Assignment,
        commit: &Commit,
        accepted_configs: i32,
    ) -> TableProgress {
        let contents = |of: &Contents| TableContents {
            metadata: of.metadata.as_str().into(),
            rows: of.rows.cast_signed(),
            bytes: of.bytes.cast_signed(),
            files: of.files.cast_signed(),
        };
        let catalog = self.external_catalog();
        TableProgress {
            differences: commit.differences.iter().map(|text| text.as_str().into()).collect(),
            differed_commit: commit.differed_commit,
            commit: commit.number,
            committed_ms: self.parts.metadata.cluster_now_ms(),
            store_id: topology.tier_store_id,
            location: assignment.location.as_str().into(),
            catalog_name: catalog.as_ref().map_or("", |_| &assignment.name).into(),
            catalog: catalog.unwrap_or_default().into(),
            is_upsert: commit.is_upsert,
            rebuild_may_differ: commit.has_keys_at_risk,
            accepted_configs,
            ends: commit.ends.clone(),
            skipped: commit.skipped,
            notes: commit.notes.iter().map(|note| note.as_str().into()).collect(),
            rows: contents(&commit.rows),
            rejected: contents(&commit.rejected),
            ..Default::default()
        }
    }

    /// Proposes what `change` makes of the current state, and starts again after a concurrent change.
    pub(crate) async fn change_state(
        &self,
        topic_id: Uuid,
        change: impl Fn(&Topology, &Topic, &mut TableStateRecord) -> Result<()>,
    ) -> Result<()> {
        let metadata = &self.parts.metadata;
        for _ in 0..ATTEMPTS_MAX {
            let topology = metadata.topology();
            let topic = topology.topic(&topic_id);
            let topic = topic.ok_or_else(|| Code::NotFound.because("the topic was deleted"))?;
            let current = topic.table.clone().unwrap_or_default();
            let mut state = (*current).clone();
            change(&topology, topic, &mut state)?;
            if state == *current {
                return Ok(());
            }
            state.version = current.version + 1;
            match metadata.propose(SetTableState { topic_id, state }).await {
                Err(ProposeError::Refused(Refusal::TableConflict)) => self.catch_up().await?,
                proposed => {
                    return proposed.map(drop).map_err(|error| Code::Unavailable.because(error));
                }
            }
        }
        Err(Code::Unavailable.because("the table keeps being changed concurrently"))
    }
}
