//! Lists the objects of this broker's tier.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use strandline_metadata::{Metadata, Topic};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::store::JobRequests;
use strandline_tiering::{ReferencedObject, StoreFaultClass, Tier, TierError};
use tokio::sync::mpsc;

/// Objects buffered for the reader.
const WAITING_MAX: usize = 64;

/// Concurrent requests when objects are checked.
const CONCURRENT_CHECKS: usize = 16;

/// Partitions whose manifests are read ahead.
const CONCURRENT_MANIFESTS: usize = 64;

/// Objects of a month count for what is written in one.
const MONTH_MS: i64 = 30 * 24 * 3_600_000;

/// What was written in less is no measure for a month.
const MEASURED_MS: i64 = 3_600_000;

/// What a topic has in the store, and writes there in a month.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredTopic {
    /// Its tenant; empty without tenants.
    pub tenant: String,
    /// Its name.
    pub name: String,
    /// Segments of all partitions.
    pub objects: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The bytes that compression saves them.
    pub saved_bytes: u64,
    /// Segments that are written in a month at the present rate.
    pub objects_per_month: u64,
    /// Their bytes.
    pub bytes_per_month: u64,
}

/// An object in a list.
#[derive(Debug)]
pub struct ListedObject {
    /// Its topic.
    pub topic: Arc<Topic>,
    /// Its partition.
    pub partition: i32,
    /// The object.
    pub object: ReferencedObject,
}

/// The object after which a list continues.
#[derive(Debug)]
pub struct ObjectCursor {
    tp: TopicPartition,
    key: String,
}

impl ObjectCursor {
    /// Reads what it prints.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, ':');
        let (topic_id, partition) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        Some(Self { tp: TopicPartition { topic_id, partition }, key: parts.next()?.to_owned() })
    }
}

impl fmt::Display for ObjectCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.tp.topic_id, self.tp.partition, self.key)
    }
}

/// Whether `name` selects a topic: as `TENANT/NAME`, or as its name in any tenant.
#[must_use]
pub fn selects_topic(name: &str, topic: &Topic) -> bool {
    match name.split_once('/') {
        Some((tenant, name)) => {
            !tenant.is_empty() && *topic.tenant == *tenant && *topic.name == *name
        }
        None => *topic.name == *name,
    }
}

/// Lists objects with what refers to them.
#[derive(Debug, Clone)]
pub struct TierInventory {
    metadata: Metadata,
    tier: Arc<Tier>,
    /// Topics that are left out.
    hidden: BTreeSet<Uuid>,
}

impl TierInventory {
    /// The objects that `metadata` and the manifests in `tier` refer to.
    #[must_use]
    pub fn new(metadata: Metadata, tier: Arc<Tier>) -> Self {
        Self { metadata, tier, hidden: BTreeSet::new() }
    }

    /// The same for only some of the topics that exist now.
    #[must_use]
    pub fn showing(&self, is_shown: impl Fn(&Topic) -> bool) -> Self {
        let topology = self.metadata.topology();
        let hidden = topology.topics().filter(|topic| !is_shown(topic)).map(|topic| topic.id);
        Self { hidden: hidden.collect(), ..self.clone() }
    }

    /// The requests of this broker to the store.
    #[must_use]
    pub fn job_requests(&self) -> Vec<JobRequests> {
        self.tier.stats().jobs
    }

    /// What keeps the tier from working now, for people; empty if nothing does.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.tier.problem().map(|problem| problem.text)
    }

    /// Takes the store that is configured, although the metadata refer to objects that were in another one.
    ///
    /// # Errors
    /// What keeps the store from being taken, for people.
    pub async fn adopt(&self) -> Result<(), String> {
        self.tier.adopt().await.map_err(|error| error.explain())
    }

    /// Whether the store confirms now that it belongs to this life of the cluster.
    pub async fn is_own(&self) -> bool {
        let backup = self.tier.backup();
        backup.owner().await.is_ok_and(|owner| owner == backup.store_id())
    }

    /// What each topic has in the store, and writes there.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a manifest cannot be read.
    pub async fn stored_topics(&self, now_ms: i64) -> Result<Vec<StoredTopic>, TierError> {
        let mut topics: BTreeMap<Uuid, (StoredTopic, i64)> = BTreeMap::new();
        // An object that clones share is stored once, and counts for the oldest topic.
        let (mut partitions, mut counted) = (self.tiered_partitions(None), HashSet::new());
        partitions.sort_by_key(|(topic, _)| topic.created_index);
        let open = |(of, tp)| {
            let mut pages = self.tier.segment_pages(tp);
            async move { (of, tp, pages.next().await, pages) }.boxed()
        };
        let opened: Vec<_> = partitions.into_iter().map(open).collect();
        let mut opened = stream::iter(opened).buffered(CONCURRENT_MANIFESTS);
        while let Some((of, tp, mut page, mut pages)) = opened.next().await {
            let new = || {
                let (tenant, name) = (of.tenant.to_string(), of.name.to_string());
                (StoredTopic { tenant, name, ..Default::default() }, now_ms)
            };
            let (topic, oldest) = topics.entry(tp.topic_id).or_insert_with(new);
            while let Some(entries) = page? {
                page = pages.next().await;
                for entry in entries.iter().filter(|entry| counted.insert(entry.object_id)) {
                    let bytes = u64::try_from(entry.object_bytes).unwrap_or(0);
                    topic.objects += 1;
                    topic.bytes += bytes;
                    topic.saved_bytes +=
                        u64::try_from(entry.data_bytes - entry.footer_position).unwrap_or(0);
                    // The parts of a merged object count as evenly spread over its time.
                    let (last, state) = (entry.created_at_ms, entry.merge_state());
                    let (first, parts) =
                        state.map_or((last, 1), |it| (it.first_created_at_ms.min(last), it.parts));
                    let from = first.max(now_ms - MONTH_MS);
                    if from <= last {
                        let recent = |all: u64| {
                            all * (last - from + 1).unsigned_abs()
                                / (last - first + 1).unsigned_abs()
                        };
                        topic.objects_per_month += recent(parts.unsigned_abs().into());
                        topic.bytes_per_month += recent(bytes);
                        *oldest = from.min(*oldest);
                    }
                }
            }
        }
        let scaled = |(mut topic, oldest): (StoredTopic, i64)| {
            let measured = (now_ms - oldest).clamp(MEASURED_MS, MONTH_MS).unsigned_abs();
            let month = |count: u64| {
                let scaled = u128::from(count) * u128::from(MONTH_MS.unsigned_abs());
                u64::try_from(scaled / u128::from(measured)).unwrap_or(u64::MAX)
            };
            topic.objects_per_month = month(topic.objects_per_month);
            topic.bytes_per_month = month(topic.bytes_per_month);
            topic
        };
        Ok(topics.into_values().map(scaled).collect())
    }

    /// Partitions that were ever in the store, with their topics.
    #[must_use]
    pub fn tiered_partitions(&self, name: Option<&str>) -> Vec<(Arc<Topic>, TopicPartition)> {
        let topology = self.metadata.topology();
        let tables = self.metadata.tables();
        let wanted =
            topology.topics().filter(|topic| name.is_none_or(|name| selects_topic(name, topic)));
        let wanted = wanted.filter(|topic| !self.hidden.contains(&topic.id));
        let partitions = wanted.flat_map(|topic| {
            (0..).zip(&topic.partitions).map(|(partition, _)| {
                (Arc::clone(topic), TopicPartition { topic_id: topic.id, partition })
            })
        });
        partitions.filter(|(_, tp)| tables.partition_state(tp).manifest_version > 0).collect()
    }

    /// The next `limit` objects of the topics called `name`, or of all topics, and where the list
    /// continues. With `missing`, only those among them that the store does not have.
    ///
    /// # Errors
    /// If the store fails, or a manifest cannot be read.
    pub async fn objects(
        &self,
        name: Option<&str>,
        missing: bool,
        after: Option<ObjectCursor>,
        limit: usize,
    ) -> Result<(Vec<ListedObject>, Option<ObjectCursor>), TierError> {
        let order = |tp: TopicPartition| (tp.topic_id, tp.partition);
        let mut partitions = self.tiered_partitions(name);
        partitions.sort_unstable_by_key(|(_, tp)| order(*tp));
        partitions.retain(|(_, tp)| after.as_ref().is_none_or(|of| order(*tp) >= order(of.tp)));
        let (mut listed, mut room) = (Vec::new(), limit);
        for (topic, tp) in partitions {
            let after = after.as_ref().filter(|of| of.tp == tp).map(|of| &*of.key);
            let (objects, outcome) = self.partition_objects(tp, after, room).await;
            match outcome {
                // The objects below a page that is gone cannot be listed.
                Err(error) if missing && error.store_class() == Some(StoreFaultClass::NotFound) => {
                }
                outcome => outcome?,
            }
            room -= objects.len();
            let last = objects.last().filter(|_| room == 0);
            let next = last.map(|last| ObjectCursor { tp, key: last.key.clone() });
            let shown = |object: ReferencedObject| async move {
                let is_shown = !missing || !self.tier.is_stored(&object.key).await?;
                Ok::<_, TierError>(is_shown.then_some(object))
            };
            let mut objects =
                Box::pin(stream::iter(objects).map(shown).buffered(CONCURRENT_CHECKS));
            while let Some(object) = objects.next().await {
                let (topic, partition) = (Arc::clone(&topic), tp.partition);
                listed.extend(object?.map(|object| ListedObject { topic, partition, object }));
            }
            if next.is_some() {
                return Ok((listed, next));
            }
        }
        Ok((listed, None))
    }

    /// Up to `limit` objects after the one with the key `after`. If that one is gone, they are from
    /// the beginning, since repeating objects is better than skipping some.
    async fn partition_objects(
        &self,
        tp: TopicPartition,
        mut after: Option<&str>,
        limit: usize,
    ) -> (Vec<ReferencedObject>, Result<(), TierError>) {
        let (sender, mut objects) = mpsc::channel::<ReferencedObject>(WAITING_MAX);
        let take = async move {
            let mut taken = Vec::new();
            while (after.is_some() || taken.len() < limit)
                && let Some(object) = objects.recv().await
            {
                if after.take_if(|key| **key == *object.key).is_some() {
                    taken.clear();
                } else if taken.len() < limit {
                    taken.push(object);
                }
            }
            taken
        };
        tokio::join!(take, self.tier.objects(tp, sender))
    }
}
