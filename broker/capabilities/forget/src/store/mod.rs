//! Clears the object store of a topic's replaced values, and finds what is left.
//!
//! ```text
//! collect the trash early ──> list objects ──> read the roots ──> judge objects and tails ──> old versions
//! ```
//!
//! Nothing that a restore point needs is changed. If the newest point needs such an object, a newer
//! one is written, so that it can expire.

mod needs;
mod search;
mod versions;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use strandline_admin_api::types::HolderKind;
use strandline_backup::{Collection, Effort, RestorePointError, RestorePoints, Root, StoreService};
use strandline_metadata::{Metadata, Topic};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::store::CurrentBucket;
use strandline_tiering::{Keys, StoreFaultClass, Tier, TierError, UnfinishedUpload};

use self::needs::{Epochs, Needs};
use self::search::Search;
use crate::holds::Holds;

/// Searches in one round. The first one may ask for a new point, and any of them may meet a running
/// compaction or an expiring point.
const ATTEMPTS: usize = 4;

const ATTEMPT_PAUSE: Duration = Duration::from_millis(300);

/// How long the upload of the topics that share a tail is awaited.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(10);

const CONCURRENT_REQUESTS: usize = 16;

/// The object store of a broker.
#[derive(Debug)]
pub struct Store {
    /// Its segments.
    pub tier: Arc<Tier>,
    /// Its old versions.
    pub bucket: Arc<CurrentBucket>,
    /// Asks the other brokers.
    pub service: Arc<StoreService>,
    /// Writes restore points.
    pub points: Arc<RestorePoints>,
}

pub(crate) struct StoreCleaner<'a> {
    store: &'a Store,
    metadata: &'a Metadata,
    /// By partition, the offset below which no record may be left.
    starts: &'a [i64],
    collection: Collection,
    /// The topic, its origins and all their clones, deleted ones included.
    relatives: HashSet<Uuid>,
    knows_former_relatives: bool,
}

impl<'a> StoreCleaner<'a> {
    pub(crate) fn new(store: &'a Store, metadata: &'a Metadata, starts: &'a [i64]) -> Self {
        let collection = Collection::new(Arc::clone(&store.service), Arc::clone(&store.bucket));
        Self {
            store,
            metadata,
            starts,
            collection,
            relatives: HashSet::new(),
            knows_former_relatives: false,
        }
    }

    /// Adds what is left to `holds`. Returns whether the topic has a table, or files of one.
    pub(crate) async fn clean(&mut self, topic: &Topic, goal_ms: i64, holds: &mut Holds) -> bool {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match self.search(topic, goal_ms, holds.clone()).boxed().await {
                Ok(found) if attempts < ATTEMPTS && found.is_worth_repeating() => {
                    self.write_point(found.sharing_topics).boxed().await;
                }
                Ok(found) => {
                    *holds = found.holds;
                    return found.has_table;
                }
                Err(_) if attempts < ATTEMPTS => {}
                Err(error) => {
                    let detail = format!("the object store cannot be checked: {error}");
                    holds.add_unknown(HolderKind::Store.because(detail));
                    return false;
                }
            }
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    }

    /// A point names a tail until all topics in it have segments. The next search reports a failure.
    async fn write_point(&self, sharing_topics: HashSet<Uuid>) {
        self.store.service.upload_segments(Vec::from_iter(sharing_topics), UPLOAD_TIMEOUT).await;
        if let Err(error) = self.store.points.take(Effort::Complete).boxed().await {
            tracing::info!("cannot create a restore point: {error}");
        }
    }

    async fn search(
        &mut self,
        topic: &Topic,
        goal_ms: i64,
        holds: Holds,
    ) -> Result<Search<'a>, RestorePointError> {
        let Store { tier, bucket, service, .. } = self.store;
        let backup = tier.backup();
        // Those that outlast the running uploads were left by a crash.
        let unfinished_tails = UnfinishedUpload::list(bucket, &backup.prefix()).boxed().await;
        service.wait_for_uploads().boxed().await?;
        self.relatives.extend(self.collection.relatives(topic).boxed().await?);
        let mut refusal = None;
        if !self.knows_former_relatives {
            match self.collection.former_relatives(topic).boxed().await {
                Ok(former) => self.relatives.extend(former),
                Err(error) => refusal = Some(error),
            }
            self.knows_former_relatives = refusal.is_none();
        }
        let topology = self.metadata.topology();
        let mut needs = self.scope(topic);
        let owners: HashSet<Uuid> = needs.owners().into_iter().collect();
        self.collection.collect_now(&owners).boxed().await?;

        let keys = Keys::new(backup.cluster_id());
        let mut objects = Vec::new();
        for topic_id in &owners {
            objects.push((*topic_id, backup.keys_below(&keys.topic(*topic_id)).await?));
        }
        let tails = backup.all_tails().await?;
        // After the listings, so that the roots know every object that was committed before.
        self.metadata.catch_up().await?;
        let roots = self.collection.roots_of(&self.relatives).boxed().await?;
        if self.scope(topic).examined != needs.examined {
            let reason = "a clone or origin of the topic was deleted or undeleted meanwhile";
            return Err(TierError::Invalid(reason.to_owned()).into());
        }
        self.add_roots(&mut needs, roots).boxed().await?;
        let mut search = Search::new(self.store, needs, goal_ms, holds);
        for (topic_id, listed) in objects {
            listed.iter().for_each(|key| search.judge_object(topic_id, key));
        }
        search.judge_tails(tails).boxed().await?;
        let folders: Vec<String> = topology.table_folders(&topic.tenant).collect();
        // The old versions of an existing table may be all that is left of its files.
        search.has_table =
            topic.wants_table() || topic.table.as_ref().is_some_and(|it| it.exists());
        let tables = if search.has_table {
            Vec::new()
        } else {
            search.find_tables(&folders).boxed().await?
        };
        tier.confirm().await?;
        // Old versions come last, because an object that is deleted meanwhile becomes one.
        let uploads = search.abort_uploads(unfinished_tails).boxed().await;
        let now_ms = self.metadata.deletion_time_ms().unwrap_or(0);
        let versions = search.delete_versions(&tables, now_ms).boxed().await;
        let synced = bucket.sync_deletions().boxed().await;
        for error in [refusal, uploads.err(), versions.err(), synced.err()].into_iter().flatten() {
            search.note_refusal(error)?;
        }
        Ok(search)
    }

    /// What is examined, by the current metadata.
    fn scope(&self, topic: &Topic) -> Needs {
        let topology = self.metadata.topology();
        let mut examined = self.relatives.clone();
        examined.retain(|id| *id == topic.id || topology.topic(id).is_none());
        let origins = topic.origins.iter().copied().filter(|id| !examined.contains(id)).collect();
        let epochs = topic
            .partitions
            .iter()
            .map(|it| Epochs { leader: it.leader_epoch, unclean: it.unclean_epoch });
        let epochs: HashMap<_, _> = (0..).zip(epochs).collect();
        Needs::new(topic.id, epochs, examined, origins)
    }

    async fn add_roots(&self, needs: &mut Needs, roots: Vec<Root>) -> Result<(), TierError> {
        let starts: HashMap<_, _> = (0..)
            .map(|partition| TopicPartition { topic_id: needs.topic_id, partition })
            .zip(self.starts.iter().copied())
            .collect();
        for Root { kind, is_own_life, objects, tails } in roots {
            let reads = objects.manifests.iter().map(|(tp, state)| {
                let start = starts.get(tp).copied().filter(|_| is_own_life).unwrap_or(0);
                self.store.tier.clean_ends(*tp, state, start).boxed()
            });
            let reads = stream::iter(reads.collect::<Vec<_>>()).buffered(CONCURRENT_REQUESTS);
            let contents: Vec<_> = reads.collect().boxed().await;
            for ((tp, _), segments) in objects.manifests.iter().zip(contents) {
                // After `tier.trash.retention` was raised, a deleted topic is a root again although
                // its pages are gone.
                let is_deleted =
                    tp.topic_id != needs.topic_id && needs.examined.contains(&tp.topic_id);
                let failure = segments.as_ref().err().and_then(TierError::store_class);
                if is_deleted && failure == Some(StoreFaultClass::NotFound) {
                    continue;
                }
                for (segment, clean_end) in segments? {
                    needs.prove(tp.topic_id, (kind, is_own_life), segment, clean_end);
                }
            }
            objects.segments.into_iter().for_each(|segment| needs.keep(segment, kind));
            // The roots are in order, so the one that lasts longest stays.
            needs.tails.extend(tails.into_iter().map(|tail| (tail, kind)));
            if !is_own_life {
                needs.former_life = Some(kind);
            }
        }
        Ok(())
    }
}
