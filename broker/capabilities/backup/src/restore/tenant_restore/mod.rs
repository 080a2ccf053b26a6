//! Returns one suspended tenant to a restore point, while the cluster keeps running.
//!
//! ```text
//! plan ──> restore point for the undo ──> write the former topics under new ids   nothing is changed
//!      ──> add denials, abort transactions, delete the present topics, create the new ones,
//!          set offsets, quotas, schemas ──> verify with another restore point
//! ```
//!
//! The tenant's entry records only that a restore is unfinished, and how to undo it. The goal depends
//! only on the point, so a second run finishes the work of an interrupted one, from whatever state
//! that has left.

mod marker;
mod offsets;
mod plan;

use std::collections::HashSet;
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use strandline_admin_api::Reporter;
use strandline_admin_api::types::{Progress, RestoreTenant, Unit};
use strandline_metadata::controller::{add_acls, restore_access, restore_schemas};
use strandline_metadata::records::{
    AbortTransaction, DeleteTopic, RestoreGroup, TransactionRecord,
};
use strandline_metadata::{
    COORDINATOR_SHARDS, Command, Limit, Metadata, ProposeError, RestoredOffsets, Tables,
    TenantState, Topology, TransactionState, tenant_of_key,
};
use strandline_protocol::TopicPartition;
use strandline_tiering::Catalog;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use self::offsets::Successors;
use self::plan::{Plan, Present, actions, group_name, groups_of, label, obstacle, topics_of};
use crate::error::{RestoreError, RestorePointError};
use crate::points::point_reader::{Point, partition_name, point_date};
use crate::points::restore_points::{Effort, Taken};
use crate::restore::former_ends::FormerEnds;
use crate::restore::stored_topics::{
    StoredTopicError, StoredTopics, Target, WrittenTopic, is_erased,
};
use crate::restore::table_check;
use crate::restore::transactions::RestoredTransactions;

/// How long the members of groups may take to time out after the suspension.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(120);
const MEMBERS_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long the brokers may take to upload records that arrived after the point for the undo.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(10);

/// How far the time of a point can be in the future, because it is shown rounded up.
const ROUNDING_MAX: Duration = Duration::from_secs(2);

/// Number of proposals that are in flight at once.
const CONCURRENT_PROPOSALS: usize = 32;

/// Why a tenant was not restored.
#[derive(Debug, Error)]
pub enum TenantRestoreError {
    /// It cannot be done as requested. Nothing was changed.
    #[error("{0}")]
    Refused(String),
    /// The store, the disk or the metadata has failed. Nothing was changed.
    #[error(transparent)]
    Failed(#[from] StoredTopicError),
    /// It has failed after the first change.
    #[error(
        "the restore is incomplete: {reason}. Keep the tenant suspended, and repeat the restore \
         with --at {at_ms}, or undo it with --at {undo_at_ms}"
    )]
    Incomplete {
        /// What has failed.
        reason: String,
        /// The time that was requested.
        at_ms: i64,
        /// The time of the state before the restore.
        undo_at_ms: i64,
    },
}

impl From<RestoreError> for TenantRestoreError {
    fn from(error: RestoreError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<RestorePointError> for TenantRestoreError {
    fn from(error: RestorePointError) -> Self {
        Self::Failed(error.into())
    }
}

type Result<T, E = TenantRestoreError> = std::result::Result<T, E>;

/// One restore.
#[derive(Debug)]
pub struct TenantRestoration<'a> {
    /// Writes the topics.
    pub topics: &'a StoredTopics,
    /// Gets the changes, and refuses them once another broker has taken the restore over.
    pub metadata: &'a Metadata,
    /// What is wanted.
    pub request: &'a RestoreTenant,
    /// Gets the plan and the progress.
    pub reporter: &'a Reporter,
    /// Stops the restore, unless it has begun to change the tenant.
    pub cancel: &'a CancellationToken,
}

impl TenantRestoration<'_> {
    /// Restores the tenant and verifies the result, or only makes the plan.
    ///
    /// # Errors
    /// See [`TenantRestoreError`].
    pub async fn run(&self) -> Result<()> {
        let StoredTopics { metadata, points, restoring, .. } = self.topics;
        metadata.catch_up().await.map_err(RestorePointError::from)?;
        self.check_state()?;
        // Restores share a scratch directory.
        let _one = match self.request.dry_run {
            true => None,
            false => Some(self.unless_cancelled(restoring.lock()).await?),
        };
        let _running = points.service.operations.begin();
        let (point, catalog) = self.find_point().boxed().await?;
        self.warn_about_tables(&point).boxed().await;
        if self.request.dry_run {
            return self.plan(&point, &self.newest_point().boxed().await?, &[]).map(drop);
        }
        self.unless_cancelled(self.wait_for_members()).await??;
        let Taken { created_ms, incomplete, .. } = points.take(Effort::Verified).boxed().await?;
        let newest = self.newest_point().boxed().await?;
        let plan = self.plan(&point, &newest, &incomplete)?;
        let former_ends = FormerEnds::at(&newest);
        let written = self.write_topics(&point, &catalog, &plan, &former_ends).boxed().await?;
        points.store_before_deletion(Vec::new(), UPLOAD_TIMEOUT).await;
        self.check_unchanged(&plan, &written)?;
        let RestoreTenant { tenant, at_ms, .. } = self.request;
        let unfinished = self.mark_unfinished(created_ms).await?;
        let undo_at_ms = unfinished.undo_at_ms;
        if undo_at_ms != created_ms {
            self.report_changes_since(undo_at_ms, &catalog, &plan).boxed().await;
        }
        let flag = if plan.report.access.is_undone { " --old-access" } else { "" };
        let undo = format!("strandline tenant restore {tenant} --at {undo_at_ms}{flag}");
        tracing::info!("restoring the tenant {tenant} to {}; undo with `{undo}`", plan.report.time);
        self.reporter
            .note(format!("The state before the restore is saved. To return to it: {undo}"));
        self.reporter.update(|operation| {
            operation.tenant_restore.iter_mut().for_each(|of| of.undo_at_ms = Some(undo_at_ms));
        });
        let incomplete =
            |reason| TenantRestoreError::Incomplete { reason, at_ms: *at_ms, undo_at_ms };
        self.replace(&point, &plan, &written).boxed().await.map_err(incomplete)?;
        self.mark_finished(unfinished).await.map_err(incomplete)
    }

    async fn warn_about_tables(&self, point: &Point) {
        let mut topics = topics_of(point.metadata.topology(), &self.request.tenant);
        topics.retain(|topic| !self.request.keep.iter().any(|kept| **kept == *topic.name));
        for warning in table_check::warnings(&self.topics.tier.backup(), &topics).await {
            self.reporter.note(warning);
        }
    }

    /// An interrupted restore may have deleted topics already, which the plan of this one lacks.
    async fn report_changes_since(&self, undo_at_ms: i64, catalog: &Catalog, plan: &Plan) {
        let (backup, now_ms) = (self.topics.tier.backup(), self.topics.points.now_ms());
        match Point::find(&backup, catalog, Some(undo_at_ms), now_ms).await {
            Ok((before, _)) => {
                let mut deleted = topics_of(before.metadata.topology(), &self.request.tenant);
                deleted.extend(plan.deleted.iter().cloned());
                let topics = actions(&plan.restored, &deleted, &self.request.keep);
                self.reporter.update(|operation| {
                    operation.tenant_restore.get_or_insert_default().topics = topics;
                });
            }
            Err(error) => self.reporter.note(format!(
                "The list lacks the topics that the interrupted restore has deleted: {error}"
            )),
        }
    }

    async fn unless_cancelled<T>(&self, work: impl Future<Output = T>) -> Result<T> {
        self.cancel.run_until_cancelled(work).await.ok_or_else(cancelled)
    }

    fn check_state(&self) -> Result<()> {
        let tenant = &self.request.tenant;
        Err(TenantRestoreError::Refused(
            match self.topics.metadata.topology().tenant_state(tenant) {
                TenantState::Suspended => return Ok(()),
                TenantState::Active if self.request.dry_run => return Ok(()),
                TenantState::Active => format!(
                    "the tenant {tenant} is not suspended: run `strandline tenant suspend {tenant}`"
                ),
                TenantState::Deleted => {
                    format!("the tenant {tenant} was deleted, and its data erased")
                }
            },
        ))
    }

    async fn find_point(&self) -> Result<(Point, Catalog)> {
        let StoredTopics { metadata, tier, points, .. } = self.topics;
        let (tenant, backup) = (&*self.request.tenant, tier.backup());
        // A second run must find the same point, so the time has to be before any of this run.
        let ahead = u64::try_from(self.request.at_ms.saturating_sub(points.now_ms()));
        match ahead.map(Duration::from_millis) {
            Ok(ahead) if ahead > ROUNDING_MAX => {
                return Err(TenantRestoreError::Refused("that time is in the future".to_owned()));
            }
            Ok(ahead) => tokio::time::sleep(ahead + Duration::from_millis(1)).await,
            Err(_) => {}
        }
        let catalog = backup.catalog().await.map_err(RestoreError::from)?;
        let at_ms = Some(self.request.at_ms);
        let (point, damaged) = Point::find(&backup, &catalog, at_ms, points.now_ms()).await?;
        let time = point_date(point.object.created_ms);
        if let Some(reason) = damaged.first() {
            return Err(TenantRestoreError::Refused(format!(
                "the restore point for that time is damaged ({reason}); the one before it is --at \
                 {time}"
            )));
        }
        // The store may not list an erasure yet. Indexes of different lives cannot be compared.
        let (present, former) = (metadata.topology(), point.metadata.topology());
        let is_unknown = |id| former.erasures().all(|known| known.id != id);
        let is_of_former_customer = present
            .erasures()
            .any(|of| *of.tenant == *tenant && of.topic.is_none() && is_unknown(of.id));
        let has_any = [Limit::Topics, Limit::Users].map(|limit| former.count(tenant, limit));
        let existed = has_any.iter().any(|count| count.unwrap_or(0) > 0)
            || former.tenant(tenant).is_some_and(|entry| entry.state != TenantState::Deleted);
        if is_of_former_customer || !existed {
            return Err(TenantRestoreError::Refused(format!(
                "the tenant {tenant} did not exist at {time}: choose a later time"
            )));
        }
        Ok((point, catalog))
    }

    async fn newest_point(&self) -> Result<Point, RestoreError> {
        let backup = self.topics.tier.backup();
        let catalog = backup.catalog().await?;
        Ok(Point::find(&backup, &catalog, None, self.topics.points.now_ms()).await?.0)
    }

    /// A member that outlived the restore would commit its position in the deleted topic.
    async fn wait_for_members(&self) -> Result<()> {
        let tables = self.topics.metadata.tables();
        let has_members = |id: &str| {
            tables.group(id).is_some_and(|group| !group.members.is_empty())
                || tables.modern_group(id).is_some_and(|group| !group.members.is_empty())
        };
        let mut groups = groups_of(tables, &self.request.tenant);
        let (deadline, mut is_told) = (tokio::time::Instant::now() + MEMBERS_TIMEOUT, false);
        loop {
            groups.retain(|id| has_members(id));
            let Some(group) = groups.first().map(|id| group_name(id)) else {
                return Ok(());
            };
            if tokio::time::Instant::now() >= deadline {
                return Err(TenantRestoreError::Refused(format!(
                    "the group {group} still has members; try again after their session timeout"
                )));
            }
            if !std::mem::replace(&mut is_told, true) {
                self.reporter.note("Waiting until the members of the tenant's groups time out.");
            }
            tokio::time::sleep(MEMBERS_POLL_INTERVAL).await;
        }
    }

    fn plan(
        &self,
        point: &Point,
        backup: &Point,
        incomplete: &[(TopicPartition, String)],
    ) -> Result<Plan> {
        let (topology, tables) = (self.topics.metadata.topology(), self.topics.metadata.tables());
        let present = Present { topology: &topology, tables, backup, incomplete };
        let plan = Plan::new(self.request, point, present);
        self.reporter.update(|operation| operation.tenant_restore = Some(plan.report.clone()));
        self.refuse_if_any(plan.report.obstacles.clone()).map(|()| plan)
    }

    fn refuse_if_any(&self, obstacles: Vec<String>) -> Result<()> {
        let text = match &obstacles[..] {
            [] => return Ok(()),
            [only] => format!("nothing was changed: {only}"),
            [first, more @ ..] => {
                format!("nothing was changed: {first} (and {} more obstacles)", more.len())
            }
        };
        self.reporter.update(|operation| {
            operation.tenant_restore.get_or_insert_default().obstacles = obstacles;
        });
        Err(TenantRestoreError::Refused(text))
    }

    /// Returns the topics in the order of the plan.
    async fn write_topics(
        &self,
        point: &Point,
        catalog: &Catalog,
        plan: &Plan,
        former_ends: &FormerEnds<'_>,
    ) -> Result<Vec<WrittenTopic>> {
        let dir = self.topics.restore_dir();
        let (tables, index) = (point.metadata.tables().clone(), point.metadata.index());
        let (scratch, mut logs) =
            self.topics.logs(&dir, tables, index, RestoredTransactions::of_clone).await?;
        let writing = async {
            logs.index(point, catalog, false).await.map_err(RestoreError::from)?;
            let (mut written, mut obstacles) = (Vec::new(), Vec::new());
            for (done, topic) in (0..).zip(&plan.restored) {
                if self.cancel.is_cancelled() {
                    return Err(cancelled());
                }
                self.progress(done, plan);
                let mut target =
                    Target::of_restored(point, topic, &self.topics.metadata.topology());
                self.topics.pin_former_defaults(point, &mut target);
                target.former_ends = former_ends.of(topic);
                let name = label(topic);
                let mut new = self.topics.write_clone(point, &logs, topic, &name, target).await?;
                new.inherit_table(point, topic);
                if let missing @ 1.. = new.missing() {
                    let reason = format!("has {missing} offsets that are not in the object store");
                    obstacles.push(obstacle(topic, &reason));
                }
                written.push(new);
            }
            self.progress(written.len() as u64, plan);
            self.refuse_if_any(obstacles).map(|()| written)
        };
        let written = writing.boxed().await;
        scratch.close().await?;
        written
    }

    fn progress(&self, done: u64, plan: &Plan) {
        let total = Some(plan.restored.len() as u64);
        self.reporter.progress(Progress { unit: Unit::Topics, done, total, bytes: None });
    }

    /// The last check before the first change.
    fn check_unchanged(&self, plan: &Plan, written: &[WrittenTopic]) -> Result<()> {
        if self.cancel.is_cancelled() {
            return Err(cancelled());
        }
        self.check_state()?;
        let topology = self.topics.metadata.topology();
        let mut present = topics_of(&topology, &self.request.tenant);
        present.retain(|topic| !self.request.keep.iter().any(|name| **name == *topic.name));
        if !present.iter().map(|topic| topic.id).eq(plan.deleted.iter().map(|topic| topic.id))
            || plan.restored.iter().any(|topic| is_erased(&topology, topic))
            || written.iter().any(|new| topology.is_erased(&new.target.id))
        {
            let text = "nothing was changed: the tenant's topics have changed meanwhile; try again";
            return Err(TenantRestoreError::Refused(text.to_owned()));
        }
        Ok(())
    }

    async fn replace(
        &self,
        point: &Point,
        plan: &Plan,
        written: &[WrittenTopic],
    ) -> Result<(), String> {
        let (metadata, tenant) = (self.metadata, &*self.request.tenant);
        // No topic is there without its denials.
        self.propose_all(add_acls(&plan.denials)).await?;
        // Otherwise a producer could commit a transaction whose first records are gone.
        let is_open = |record: &TransactionRecord| {
            record.current_state() == TransactionState::Ongoing
                && tenant_of_key(&record.transactional_id) == tenant
        };
        let shards = (0..).take(COORDINATOR_SHARDS);
        let open = shards.flat_map(|shard| metadata.tables().transactions_of_shard(shard, is_open));
        let aborts =
            open.map(|of| AbortTransaction { transactional_id: of.transactional_id.clone() });
        self.propose_all(aborts.map(Command::from).collect()).await?;
        let deletions = plan
            .deleted
            .iter()
            .map(|topic| DeleteTopic { topic_id: topic.id, is_forced: true }.into());
        self.propose_all(deletions.collect()).await?;
        let deleted = plan.deleted.iter().map(|topic| topic.id).collect();
        self.topics.points.note_deleted_ends(deleted, UPLOAD_TIMEOUT).boxed().await;
        let mut successors = Successors::new();
        for (former, new) in plan.restored.iter().zip(written) {
            let created = new.create(self.metadata).await;
            created
                .map_err(|error| format!("cannot create the topic {}: {error}", label(former)))?;
            for (partition, log) in (0..).zip(&new.logs) {
                let tp = |topic_id| TopicPartition { topic_id, partition };
                successors.insert(tp(former.id), (tp(new.target.id), log.offsets));
            }
        }
        let (former, level) = (point.metadata.tables(), metadata.topology().level);
        let restored = |id| offsets::restored_group(former, id, &successors, level);
        let groups: Vec<RestoreGroup> = plan.groups.iter().map(restored).collect();
        self.propose_all(groups.iter().cloned().map(Command::from).collect()).await?;
        // In order: removals make room below the tenant's limits.
        let access = self.access_changes(&metadata.topology(), point);
        for command in access.into_iter().chain(self.schema_changes(metadata.tables(), point)) {
            metadata.propose(command).await.map_err(|error| error.to_string())?;
        }
        self.verify(point, written, &successors, &groups).await?;
        self.reporter.update(|operation| {
            for topic in operation.tenant_restore.iter_mut().flat_map(|of| &mut of.topics) {
                let new = written.iter().find(|new| new.target.name == topic.name);
                topic.offsets = new.map(WrittenTopic::readable);
            }
        });
        Ok(())
    }

    async fn propose_all(&self, commands: Vec<Command>) -> Result<(), String> {
        let metadata = self.metadata;
        let propose = |command| async move { metadata.propose(command).await.map(drop) }.boxed();
        let proposals: Vec<_> = commands.into_iter().map(propose).collect();
        let proposed = stream::iter(proposals).buffered(CONCURRENT_PROPOSALS).try_collect().await;
        proposed.map_err(|error: ProposeError| error.to_string())
    }

    /// A new restore point has the metadata, and the end offsets that the leaders report.
    async fn verify(
        &self,
        point: &Point,
        written: &[WrittenTopic],
        successors: &Successors,
        groups: &[RestoreGroup],
    ) -> Result<(), String> {
        let tenant = &*self.request.tenant;
        let taken = self.topics.points.take(Effort::Complete).boxed().await;
        let taken = taken.map_err(|error| format!("it cannot be verified: {error}"))?;
        let after = self.newest_point().boxed().await.map_err(|error| error.to_string())?;
        let (topology, tables) = (after.metadata.topology(), after.metadata.tables());
        let ids: HashSet<_> = written.iter().map(|new| new.target.id).collect();
        if let Some((_, why)) = taken.incomplete.iter().find(|(tp, _)| ids.contains(&tp.topic_id)) {
            return Err(format!("it cannot be verified: {why}"));
        }
        for topic in topics_of(topology, tenant) {
            if !ids.contains(&topic.id) && !self.request.keep.iter().any(|of| **of == *topic.name) {
                return Err(format!("the topic {} was created meanwhile", label(&topic)));
            }
        }
        for (former, (tp, RestoredOffsets { end, .. })) in successors {
            if after.ends.get(tp).map(|found| found.end_offset) != Some(*end) {
                let name = partition_name(point.metadata.topology(), former);
                return Err(format!("the leader of {name} does not report the end offset {end}"));
            }
        }
        if let Some(group) = groups.iter().find(|group| !offsets::is_restored(tables, group)) {
            return Err(format!("the group {} has other offsets", group_name(&group.group_id)));
        }
        if !self.access_changes(topology, point).is_empty() {
            return Err("users, ACLs or quotas were changed meanwhile".to_owned());
        }
        if !self.schema_changes(tables, point).is_empty() {
            return Err("schemas were changed meanwhile".to_owned());
        }
        Ok(())
    }

    fn access_changes(&self, present: &Topology, point: &Point) -> Vec<Command> {
        let takes_old = self.request.old_access == Some(true);
        restore_access(present, point.metadata.topology(), &self.request.tenant, takes_old)
    }

    fn schema_changes(&self, present: &Tables, point: &Point) -> Vec<Command> {
        let (tenant, former) = (&*self.request.tenant, point.metadata.tables().registries());
        restore_schemas(
            tenant,
            present.registries().of(tenant),
            former.of(tenant),
            &self.request.keep,
        )
    }
}

fn cancelled() -> TenantRestoreError {
    TenantRestoreError::Refused("the restore was cancelled; nothing was changed".to_owned())
}
