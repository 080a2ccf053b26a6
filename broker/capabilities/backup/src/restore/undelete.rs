//! Brings a deleted topic back under its id, from its note in the metadata and the store.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_admin_api::types::GapKind;
use strandline_metadata::records::{AbortTransaction, TransactionRecord};
use strandline_metadata::{
    COORDINATOR_SHARDS, DeletedTopic, FormerTopic, ProposeError, Tables, TransactionState,
};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{Catalog, TierError};

use crate::error::{RestoreError, RestorePointError};
use crate::points::point_reader::{Point, has_paused_uploads};
use crate::points::restore_points::newest_tails;
use crate::restore::admission::Admission;
use crate::restore::deletion;
use crate::restore::log_restore::{LogRestore, Moment, WantedLog};
use crate::restore::stored_topics::{
    Source, StoredTopic, StoredTopicError, StoredTopics, Target, TopicName, not_stored, undo_period,
};
use crate::restore::transactions::RestoredTransactions;

/// One undelete.
struct Undelete<'a> {
    /// What the user calls the topic.
    label: &'a str,
    note: &'a DeletedTopic,
    former: &'a FormerTopic,
    catalog: &'a Catalog,
    admission: &'a dyn Admission,
}

impl StoredTopics {
    /// Undeletes a topic under its old name: the one that was deleted last, or the one that had the
    /// name at `at_ms`.
    ///
    /// # Errors
    /// See [`StoredTopicError`].
    pub async fn undelete(
        &self,
        topic: TopicName<'_>,
        at_ms: Option<i64>,
        admission: &dyn Admission,
    ) -> Result<StoredTopic, StoredTopicError> {
        let _one = self.working.lock().await;
        let _running = self.points.service.operations.begin();
        // Another broker may have deleted the topic, and noted its ends, a moment ago.
        self.metadata.catch_up().await.map_err(RestorePointError::from)?;
        if self.metadata.topology().topic_by_name(topic.tenant, topic.name).is_some() {
            return Err(StoredTopicError::Unknown(format!(
                "topic {} already exists. If a client or a link has recreated it, stop the client \
                 or delete the link. Then delete the topic, and run undelete with --at and a time \
                 before the first deletion",
                topic.label
            )));
        }
        let unknown = || {
            let retention = humantime::format_duration(self.options.retention);
            StoredTopicError::Unknown(format!(
                "no topic {} was deleted in the last {retention} (tier.trash.retention), or it \
                 was erased",
                topic.label
            ))
        };
        let catalog = self.tier.backup().catalog().await.map_err(RestoreError::from)?;
        let note = self.deleted(topic, at_ms, &catalog).boxed().await?.ok_or_else(unknown)?;
        let former = note.former.as_ref().ok_or_else(unknown)?;
        self.check_age(note.deleted_timestamp)?;
        let undelete =
            Undelete { label: topic.label, note: &note, former, catalog: &catalog, admission };
        let (dir, index) = (&self.options.dir, self.metadata.applied_index());
        let tables = Tables::of_deleted(&note);
        let (scratch, mut logs) =
            self.logs(dir, tables, index, RestoredTransactions::of_undeleted).await?;
        let undeleted = self.bring_back(undelete, &mut logs).boxed().await;
        scratch.close().await?;
        undeleted
    }

    async fn bring_back(
        &self,
        Undelete { label, note, former, catalog, admission }: Undelete<'_>,
        logs: &mut LogRestore,
    ) -> Result<StoredTopic, StoredTopicError> {
        let target = Target::of_deleted(note, former, &self.metadata.topology());
        let mut target = target.admitted(former.leader_epochs.len(), admission)?;
        let sources = sources(note.topic_id, former, &logs.tables);
        self.index_newest(logs, note, catalog).await.map_err(RestoreError::from)?;
        let has_any = sources
            .iter()
            .any(|source| source.version > 0 || logs.tails.of(&source.wanted.tp).next().is_some());
        if !has_any && !self.points.settings.topic(&former.configs).tiered {
            return Err(not_stored(label));
        }
        let backup = self.tier.backup();
        let point = deletion::last_point(&backup, catalog, note, self.points.now_ms()).await?;
        let life = catalog.life(backup.store_id());
        let was_restored = life.is_some_and(|life| life.created_ms >= note.deleted_timestamp);
        let ends = deletion::ends(note, former, point.as_ref(), was_restored);
        // A link copies the lost records again.
        if former.active_link().is_none() {
            target.former_ends = ends.iter().map(|end| end.former).collect();
        }
        let mut written = self.write(logs, &sources, target).await?;
        for (log, end) in written.logs.iter_mut().zip(&ends) {
            log.missing += (end.promised - log.stored_end).max(0);
        }
        admission.admit_bytes(written.bytes).map_err(StoredTopicError::NotAdmitted)?;
        let present = self.metadata.topology();
        for denials in point.map(|it| deletion::denials(note, &it, &present)).unwrap_or_default() {
            self.metadata.propose(denials).await?;
        }
        let decided = self.abort_rest(note.topic_id, logs.transactions.aborted_producers()).await?;
        written.create(&self.metadata).await?;
        let mut undeleted = written.summary(label, note.deleted_timestamp);
        deletion::report(note, label, has_paused_uploads(&former.configs), &mut undeleted.outcome);
        if decided > 0 {
            let detail = format!(
                "{decided} transactions were open in {label} at its deletion, and have ended since. \
                 Their records in it are aborted, but those in other topics may be committed"
            );
            undeleted.outcome.add(GapKind::Uncertain, Some(label), detail);
        }
        Ok(undeleted)
    }

    /// Aborts the ongoing transactions that include a deleted topic, because its logs have aborted
    /// their records. Returns for how many of the `aborted` producers it is too late for that.
    async fn abort_rest(
        &self,
        topic_id: Uuid,
        mut aborted: HashSet<i64>,
    ) -> Result<usize, ProposeError> {
        let includes_topic = |record: &TransactionRecord| {
            record.current_state() == TransactionState::Ongoing
                && record.topics.iter().any(|topic| topic.topic_id == topic_id)
        };
        let (tables, shards) = (self.metadata.tables(), (0..).take(COORDINATOR_SHARDS));
        let ongoing: Vec<_> =
            shards.flat_map(|shard| tables.transactions_of_shard(shard, includes_topic)).collect();
        for record in ongoing {
            let transactional_id = record.transactional_id.clone();
            self.metadata.propose(AbortTransaction { transactional_id }).await?;
            aborted.remove(&record.producer_id);
        }
        Ok(aborted.len())
    }

    /// The topic of this name that was deleted last, or that had the name at `at_ms`.
    async fn deleted(
        &self,
        topic: TopicName<'_>,
        at_ms: Option<i64>,
        catalog: &Catalog,
    ) -> Result<Option<Arc<DeletedTopic>>, RestoreError> {
        let (notes, topology) = (self.metadata.tables().deleted_topics(), self.metadata.topology());
        let mut named: Vec<_> = notes.values().cloned().collect();
        named.retain(|note| {
            *note.name == *topic.name
                && *note.tenant == *topic.tenant
                && note.former.is_some()
                && !topology.is_erased(&note.topic_id)
                && at_ms.is_none_or(|at| note.deleted_timestamp >= at)
        });
        named.sort_by_key(|note| note.deleted_timestamp);
        if at_ms.is_none() || named.len() < 2 {
            return Ok(named.pop());
        }
        // A note has only the last deletion, so one that was undeleted follows its successors. If
        // the topic is newer than the point, it is the first that was deleted afterwards.
        let points = catalog.candidates(at_ms, self.points.now_ms());
        let point = Point::first_readable(&self.tier.backup(), points, &mut Vec::new()).await?;
        let topology = point.as_ref().map(|point| point.metadata.topology());
        let id = topology.and_then(|it| Some(it.topic_by_name(topic.tenant, topic.name)?.id));
        let position = named.iter().position(|note| Some(note.topic_id) == id);
        Ok(Some(named.swap_remove(position.unwrap_or(0))))
    }

    /// Reads the directories of the tails that may have the newest records of a deleted topic.
    async fn index_newest(
        &self,
        logs: &mut LogRestore,
        note: &DeletedTopic,
        catalog: &Catalog,
    ) -> Result<(), TierError> {
        // An empty mount point must not be mistaken for a topic without records.
        self.tier.claim().await?;
        self.tier.confirm().await?;
        let backup = self.tier.backup();
        let last = Point::last_of(&backup, catalog, backup.store_id()).await?;
        logs.tails.update(&backup, &newest_tails(&backup, last.as_ref()).await?).await?;
        let unclean_epochs = note.former.iter().flat_map(|former| &former.unclean_epochs);
        for (partition, unclean_epoch) in (0..).zip(unclean_epochs) {
            logs.tails
                .discard(TopicPartition { topic_id: note.topic_id, partition }, *unclean_epoch);
        }
        Ok(())
    }

    /// Checks that a deleted topic has not expired by the clock of the controller either.
    fn check_age(&self, since_ms: i64) -> Result<(), StoredTopicError> {
        let retention = self.options.retention;
        let age = self.points.now_ms().saturating_sub(since_ms);
        let age = Duration::from_millis(u64::try_from(age).unwrap_or(0));
        if age < undo_period(retention) {
            return Ok(());
        }
        let retention = humantime::format_duration(retention);
        Err(StoredTopicError::Unknown(format!(
            "that is too long ago: the object store keeps deleted data for only {retention} \
             (tier.trash.retention)"
        )))
    }
}

/// The partitions of a deleted topic, whose states are in `tables`.
fn sources(topic_id: Uuid, former: &FormerTopic, tables: &Tables) -> Vec<Source> {
    let sources = former.leader_epochs.iter().zip(0..).map(|(leader_epoch, partition)| {
        let tp = TopicPartition { topic_id, partition };
        let version = tables.partition_state(&tp).manifest_version;
        let wanted = WantedLog {
            tp,
            start_offset: 0,
            known_end: None,
            segments: Vec::new(),
            moment: Moment::Newest,
            marked_producers: Some(Vec::new()),
            is_tiered: true,
            is_paused: false,
            // Segments of earlier leaders that are in no manifest may belong to a history that a
            // restore discarded.
            leader_epochs: *leader_epoch..leader_epoch.saturating_add(1),
        };
        Source { wanted, leader_epoch: *leader_epoch, version }
    });
    sources.collect()
}
