//! The places in which a broker keeps records, and how each is cleared.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strandline_backup::{Drills, SUPERSEDED, StoredTopics};
use strandline_log::{DiskLevel, Journal, LogError, Purge, PurgeError};
use strandline_metadata::Topology;
use strandline_protocol::Uuid;
use strandline_replica::Partitions;
use strandline_supervisor::host::spawn_blocking;
use strandline_tables::Tables;
use strandline_tiering::cache::remove_directory;

use crate::caches::Caches;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The data directory of a broker, with the parts that write records to it. A failure is a reason
/// for the operator.
#[derive(Debug)]
pub struct DataDirectory {
    /// `data.dir`.
    pub path: PathBuf,
    /// The journal in it.
    pub journal: Arc<Journal>,
    /// Tells which deletions were applied to the journal.
    pub partitions: Arc<Partitions>,
    /// In memory and in the directory.
    pub caches: Caches,
    /// Has a scratch directory.
    pub drills: Option<Arc<Drills>>,
    /// Has a writer, which holds records and uploads them.
    pub tables: Option<Tables>,
    /// Has a scratch directory, unless it is empty.
    pub stored_topics: Option<Arc<StoredTopics>>,
}

impl DataDirectory {
    /// Waits until the logs of the topics that `topology` no longer has are deleted, and the
    /// table writer has let go of those that are erased.
    pub(crate) async fn delete_logs(&self, topology: &Topology) -> Result<(), String> {
        if let Some(tables) = &self.tables {
            tables.erased(topology).await;
        }
        self.partitions.applied(topology.index).await;
        while self.partitions.applied_index() < topology.index {
            if self.journal.space() == DiskLevel::Critical {
                return Err(PurgeError::NoSpace.to_string());
            }
            self.partitions.applied(topology.index).await;
        }
        // (I21) An older copy of a data directory may have logs whose deletion the metadata has
        // forgotten. The erasure still covers them.
        let erased: HashSet<_> = topology.erasures().flat_map(|of| &of.topic_ids).collect();
        let logs = self.journal.logs().into_iter().map(|log| log.topic_partition());
        let left: Vec<_> = logs
            .filter(|tp| erased.contains(&tp.topic_id) && topology.topic(&tp.topic_id).is_none())
            .collect();
        if left.is_empty() {
            return Ok(());
        }
        let (journal, index) = (Arc::clone(&self.journal), topology.index);
        let deleted = spawn_blocking(move || journal.delete_logs(&left, index)).await;
        let deleted = deleted.unwrap_or(Err(LogError::Stopped));
        deleted.map_err(|error| format!("cannot delete the logs: {error}"))
    }

    /// Removes what interrupted drills, clones and undeletes have left.
    pub(crate) async fn clear_scratch(&self) -> Result<(), String> {
        let drills = match &self.drills {
            Some(drills) => drills.clear_scratch().await,
            None => remove_directory(self.path.join("drill")).await,
        };
        drills.map_err(|error| format!("cannot empty the directory drill: {error}"))?;
        let topics = match &self.stored_topics {
            Some(topics) => topics.clear_scratch().await,
            None => remove_directory(self.path.join("stored-topics"))
                .await
                .and(remove_directory(self.path.join("tenant-restore")).await),
        };
        topics.map_err(|error| {
            format!("cannot empty the directories stored-topics and tenant-restore: {error}")
        })
    }

    /// Purges the journal of deleted logs and of the dead records of `topics`, or continues the
    /// purge in `last`, which has failed.
    pub(crate) async fn purge_journal(
        &self,
        topics: Vec<Uuid>,
        last: &mut Option<Purge>,
    ) -> Result<(), String> {
        let (journal, failed) = (Arc::clone(&self.journal), last.take());
        let begin = move || {
            failed.map_or_else(|| journal.purge(&topics), |purge| journal.retry_purge(&purge))
        };
        let purge = spawn_blocking(begin).await.map_err(|error| error.to_string())?;
        let purge = last.insert(purge);
        loop {
            match purge.outcome() {
                Some(outcome) => return outcome.map_err(|error| error.to_string()),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Fails while the data from before a `cluster recover` exists. Only the operator deletes it,
    /// because it may be the last copy of other records.
    pub(crate) fn check_superseded(&self) -> Result<(), String> {
        let superseded = self.path.join(SUPERSEDED);
        if superseded.exists() {
            return Err(format!(
                "{} holds the data from before `cluster recover`; delete it once you no longer \
                 need it",
                superseded.display()
            ));
        }
        Ok(())
    }
}
