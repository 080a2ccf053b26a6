//! Manifests live in the metadata group: a change is one `CommitTier` command.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use strandline_metadata::records::{CommitTier, SetTierStore, TierEntry};
use strandline_metadata::{
    BrokerRegistration, ManifestEntry, Metadata, PartitionState, ProposeError, Refusal, level,
};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_settings::Settings;
use strandline_settings::broker_settings::BROKER_SESSION_TIMEOUT_MS;
use strandline_settings::own_settings::CLUSTER_LISTENER;
use strandline_tiering::{
    CommitOutcome, ManifestChange, ManifestChangeKind, ManifestLog, ManifestState, Member,
    RootEntry, TailEntry, TierError,
};
use tokio::time::Instant;

/// Values of [`CommitTier::leaving`].
const LEAVES: i8 = 1;
const HAS_LEFT: i8 = 2;
const STAYS: i8 = 3;

/// [`ManifestLog`] over the metadata group. `apply` checks epoch, tiered end and version again, so
/// that of two leaders one wins (I19).
#[derive(Debug, Clone)]
pub struct MetadataManifests {
    metadata: Metadata,
    settings: Arc<Settings>,
    /// From then on every broker that is not fenced has been heard; `None` for a broker alone.
    siblings_known: Option<Instant>,
}

impl MetadataManifests {
    /// Manifests of the cluster that `metadata` describes.
    #[must_use]
    pub fn new(metadata: Metadata, settings: &Arc<Settings>) -> Self {
        let in_cluster = settings.get(&CLUSTER_LISTENER).is_some();
        // A copy of the whole cluster fences the originals within the session timeout of its first leader.
        let settled = || Instant::now() + 2 * settings.get(&BROKER_SESSION_TIMEOUT_MS);
        Self { metadata, settings: Arc::clone(settings), siblings_known: in_cluster.then(settled) }
    }
}

#[async_trait]
impl ManifestLog for MetadataManifests {
    async fn commit(
        &self,
        tp: TopicPartition,
        change: ManifestChange,
    ) -> Result<CommitOutcome, TierError> {
        match self.metadata.propose(command(tp, &change)).await {
            Ok(_) => Ok(CommitOutcome::Committed { version: change.expected_version + 1 }),
            Err(ProposeError::Refused(
                Refusal::FencedLeaderEpoch | Refusal::UnknownTopic | Refusal::StaleIncarnation,
            )) => Ok(CommitOutcome::Fenced),
            Err(ProposeError::Refused(_)) => Ok(CommitOutcome::Conflict),
            Err(error) => Err(TierError::CommitUnknown { tp, reason: error.to_string() }),
        }
    }

    fn state(&self, tp: TopicPartition) -> ManifestState {
        manifest(&self.metadata.tables().partition_state(&tp))
    }

    fn refers_to_objects(&self) -> bool {
        let topology = self.metadata.topology();
        let may_need_tails = topology.tier_store_id != Uuid::ZERO
            && topology.brokers.len() > 1
            && topology.leaderless().next().is_some();
        may_need_tails || self.metadata.tables().has_tiered_partitions()
    }

    fn allows_packed_objects(&self) -> bool {
        level::allows(self.metadata.topology().stored_level(), level::PACKED_OBJECTS)
    }

    fn retention(&self, tp: TopicPartition) -> Option<Duration> {
        let config = self.settings.topic(&self.metadata.topology().topic(&tp.topic_id)?.configs);
        config.retention.filter(|_| config.cleanup_delete)
    }

    fn log_start_for_footer(&self, tp: TopicPartition) -> Option<i64> {
        (self.metadata.topology().stored_level() >= level::FOOTER_LOG_START)
            .then(|| self.metadata.tables().partition_state(&tp).log_start_offset)
    }

    async fn members(&self) -> Vec<Member> {
        let Some(known) = self.siblings_known else {
            return Vec::new();
        };
        tokio::time::sleep_until(known).await;
        let topology = self.metadata.topology();
        let own = self.metadata.incarnation();
        let others = topology.brokers.values().filter(|broker| broker.incarnation != own);
        let member = |broker: &Arc<BrokerRegistration>| Member {
            directory: broker.data_directory,
            start: broker.incarnation,
            is_live: !broker.is_fenced,
        };
        others.map(member).collect()
    }

    async fn catch_up(&self) {
        // Stale members can only make a sibling look like a stranger, which stops deletions. And the
        // last brokers of a stopping cluster have to upload their tails without a majority.
        self.metadata.try_catch_up().await;
    }

    fn store_id(&self) -> Uuid {
        self.metadata.topology().tier_store_id
    }

    async fn set_store_id(&self, expected: Uuid, store_id: Uuid) -> Result<(), TierError> {
        let command = SetTierStore { expected_store_id: expected, store_id };
        let proposed = self.metadata.propose(command).await;
        proposed.map(drop).map_err(|error| TierError::Metadata(error.to_string()))
    }
}

/// What the tier reads of a partition's state.
pub fn manifest(state: &PartitionState) -> ManifestState {
    ManifestState {
        log_start_offset: state.log_start_offset,
        tiered_end_offset: state.tiered_end_offset,
        version: state.manifest_version,
        root: state.manifest_root.as_ref().map(|root| RootEntry {
            start_offset: root.start_offset,
            end_offset: root.end_offset,
            root: root.root.clone(),
        }),
        tail: state.tail.iter().map(tail_entry).collect(),
        leaving_version: state.leaving_version,
    }
}

fn tail_entry(entry: &ManifestEntry) -> TailEntry {
    TailEntry {
        base_offset: entry.base_offset,
        end_offset: entry.end_offset,
        entry: entry.entry.clone(),
    }
}

fn command(tp: TopicPartition, change: &ManifestChange) -> CommitTier {
    let mut command = CommitTier {
        topic_id: tp.topic_id,
        partition: tp.partition,
        leader_epoch: change.leader_epoch,
        expected_tiered_end_offset: change.expected_tiered_end_offset,
        expected_version: change.expected_version,
        ..CommitTier::default()
    };
    let count = |entries: usize| i32::try_from(entries).unwrap_or(i32::MAX);
    match &change.kind {
        ManifestChangeKind::Append(entry) => command.entries.push(TierEntry {
            base_offset: entry.base_offset,
            end_offset: entry.end_offset,
            entry: entry.entry.clone(),
        }),
        ManifestChangeKind::Fold { root, folded } | ManifestChangeKind::Swap { root, folded } => {
            set_root(&mut command, Some(root));
            command.drop_tail_entries = count(*folded);
        }
        ManifestChangeKind::Replace { root, replaced } => {
            set_root(&mut command, Some(root));
            command.drop_tail_entries = count(*replaced);
        }
        ManifestChangeKind::Trim { root, removed } => {
            set_root(&mut command, root.as_ref());
            command.drop_tail_entries = count(*removed);
        }
        ManifestChangeKind::Leave { log_start_offset } => {
            (command.leaving, command.log_start_offset) = (LEAVES, *log_start_offset);
        }
        ManifestChangeKind::HasLeft => command.leaving = HAS_LEFT,
        ManifestChangeKind::Stay => command.leaving = STAYS,
    }
    command
}

fn set_root(command: &mut CommitTier, root: Option<&RootEntry>) {
    command.set_root = true;
    if let Some(root) = root {
        command.root_start_offset = root.start_offset;
        command.root_end_offset = root.end_offset;
        command.root = Some(root.root.clone());
    }
}
