//! `strandline tier verify`: reads every segment, tail object and restore point, and verifies their
//! checksums.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use strandline_admin_api::types::{Damage, Progress};
use strandline_metadata::DrillRecord;
use strandline_metadata::Topic;
use strandline_metadata::records::SetConfigs;
use strandline_protocol::Uuid;
use strandline_replica::tier::{TierInventory, selects_topic};
use strandline_tiering::{BackupObject, BackupStore, ErrorKind, StoreJob, TailRange, TierError};

use crate::error::is_damage;
use crate::point_reader::{Point, qualified_name};
use crate::restore_points::{Effort, RestorePoints};

/// A verification has to work while the metadata does not.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

/// Objects that are read concurrently.
const CONCURRENT_READS: usize = 4;

/// How much of a tail object is read at once.
const READ_BYTES: u64 = 8 << 20;

/// Is told the totals so far and the damage of each object.
type Observer = Box<dyn Fn(Progress, Vec<Damage>) + Send + Sync>;

struct Verification {
    points: Arc<RestorePoints>,
    topic: Option<String>,
    observer: Observer,
    objects: u64,
    bytes: u64,
    damaged: u64,
}

/// Reads every object of `topic`, or of all topics, and tells `observer` about each.
///
/// # Errors
/// If the store fails. Damage is no error.
pub async fn verify(
    points: Arc<RestorePoints>,
    topic: Option<String>,
    observer: Observer,
) -> Result<(), TierError> {
    let metadata = points.service.metadata.clone();
    let time_ms = metadata.cluster_now_ms();
    let mut run = Verification { points, topic, observer, objects: 0, bytes: 0, damaged: 0 };
    StoreJob::Scrub.run(run.segments().boxed()).await?;
    StoreJob::Scrub.run(run.backup().boxed()).await?;
    // So every broker's health report has the result, also after a restart.
    if run.damaged > 0 || run.topic.is_none() {
        let result = DrillRecord { time_ms, has_passed: run.damaged == 0 };
        let recording = metadata.propose(SetConfigs::last_verification(result));
        if !matches!(tokio::time::timeout(RECORD_TIMEOUT, recording).await, Ok(Ok(_))) {
            tracing::warn!("cannot record the result of the verification in the metadata");
        }
    }
    Ok(())
}

/// Reads neighbouring ranges together, and returns those that could not be read or do not match.
async fn unconfirmed<'a>(
    backup: &BackupStore,
    tail: &BackupObject,
    ranges: &'a [TailRange],
) -> Vec<&'a TailRange> {
    let span = |range: &TailRange| {
        let start = u64::try_from(range.position).unwrap_or(u64::MAX);
        start..start.saturating_add(range.data_bytes.unsigned_abs())
    };
    let (mut left, mut read, mut bytes) = (Vec::new(), 0..0, Bytes::new());
    for range in ranges {
        let wanted = span(range);
        if wanted.start < read.start || wanted.end > read.end {
            read = wanted.start..wanted.start.saturating_add(READ_BYTES).min(tail.bytes);
            bytes = match wanted.end <= read.end && !read.is_empty() {
                true => backup.read(tail, read.clone()).await.unwrap_or_default(),
                false => Bytes::new(),
            };
        }
        let at = |position: u64| usize::try_from(position - read.start).unwrap_or(usize::MAX);
        if !bytes.get(at(wanted.start)..at(wanted.end)).is_some_and(|it| range.matches(it)) {
            left.push(range);
        }
    }
    left
}

fn at(
    topic: Option<&Topic>,
    partition: i32,
    (start, end): (i64, i64),
    error: &TierError,
) -> Damage {
    let topic = topic.map_or_else(|| "-".to_owned(), qualified_name);
    let reason = if error.is_archived() { error.explain() } else { error.to_string() };
    Damage { topic, partition, start, end, reason }
}

impl Verification {
    /// Reports an object, and the places and reasons of its damage.
    fn report(&mut self, bytes: u64, damage: Vec<Damage>) {
        self.objects += 1;
        self.bytes += bytes;
        self.damaged += u64::from(!damage.is_empty());
        (self.observer)(Progress::objects(self.objects, self.bytes), damage);
    }

    async fn segments(&mut self) -> Result<(), TierError> {
        let service = Arc::clone(&self.points.service);
        let (metadata, tier) = (service.metadata.clone(), &service.tier);
        let inventory = TierInventory::new(metadata, Arc::clone(tier));
        for (topic, tp) in inventory.tiered_partitions(self.topic.as_deref()) {
            let mut pages = tier.segment_pages(tp);
            loop {
                let entries = match pages.next().await {
                    Ok(Some(entries)) => entries,
                    Err(error) if !service.metadata.topology().is_erased(&tp.topic_id) => {
                        return Err(error);
                    }
                    _ => break,
                };
                let verify = |entry| async move { (tier.verify(tp, &entry).await, entry) }.boxed();
                let reads: Vec<_> = entries.into_iter().map(verify).collect();
                let mut verified = stream::iter(reads).buffered(CONCURRENT_READS);
                while let Some((verified, entry)) = verified.next().await {
                    let damage = match verified {
                        Err(_) if service.metadata.topology().is_erased(&tp.topic_id) => continue,
                        Err(error) if error.kind() == ErrorKind::Corrupt || error.is_archived() => {
                            let offsets = (entry.base_offset, entry.end_offset);
                            vec![at(Some(&topic), tp.partition, offsets, &error)]
                        }
                        verified => verified.map(|()| Vec::new())?,
                    };
                    self.report(entry.object_bytes.unsigned_abs(), damage);
                }
            }
        }
        Ok(())
    }

    async fn backup(&mut self) -> Result<(), TierError> {
        let service = Arc::clone(&self.points.service);
        let (backup, damaged_before) = (service.tier.backup(), self.damaged);
        let catalog = backup.catalog().await?;
        let topology = service.metadata.topology();
        let mut topics: HashMap<_, _> = topology.topics().map(|t| (t.id, Arc::clone(t))).collect();
        let mut named = HashMap::new();
        for object in catalog.points() {
            let damage = match Point::read(&backup, object).await {
                Ok(point) => {
                    let former = point.metadata.topology().topics();
                    topics.extend(former.map(|topic| (topic.id, Arc::clone(topic))));
                    let tails = point.tails.into_iter().flatten();
                    named.extend(tails.map(|tail| (tail.key, object)));
                    Vec::new()
                }
                Err(error) if is_damage(&error) => self.unless_deleted(object, &error).await?,
                Err(error) => return Err(error),
            };
            if self.topic.is_none() || !damage.is_empty() {
                self.report(object.bytes, damage);
            }
        }
        let mut listed = HashSet::new();
        for store_id in catalog.store_ids() {
            let tails = backup.tails(*store_id, 0).await?;
            for tail in tails.iter().chain(catalog.unindexed_tails(*store_id)) {
                listed.insert(tail.key.clone());
                self.tail(&backup, tail, &topics).await?;
            }
        }
        for (key, point) in named.iter().filter(|(key, _)| !listed.contains(*key)) {
            // The collector deletes a point before its tails.
            if service.tier.is_stored(point.key.as_ref()).await? {
                self.report(0, vec![Damage::nowhere(format!("tail object `{key}` is missing"))]);
            }
        }
        if self.damaged > damaged_before {
            // A new point does without the damaged objects.
            if let Err(error) = self.points.take(Effort::Routine).boxed().await {
                tracing::warn!("cannot create a restore point: {error}");
            }
        }
        Ok(())
    }

    async fn tail(
        &mut self,
        backup: &BackupStore,
        tail: &BackupObject,
        topics: &HashMap<Uuid, Arc<Topic>>,
    ) -> Result<(), TierError> {
        let (mut ranges, mut damage) = match backup.tail_ranges(tail).await {
            Err(error) if is_damage(&error) => (vec![], self.unless_deleted(tail, &error).await?),
            ranges => (ranges?, Vec::new()),
        };
        if let Some(name) = &self.topic {
            let is_selected = |topic: &Arc<Topic>| selects_topic(name, topic);
            ranges.retain(|range| topics.get(&range.topic_id).is_some_and(is_selected));
        }
        for range in unconfirmed(backup, tail, &ranges).await {
            match backup.read_tail(&tail.key, range).await {
                Err(error) if is_damage(&error) => {
                    // An erasure may have removed the range since.
                    let now = backup.tail_ranges(tail).await;
                    if !now.is_ok_and(|ranges| !ranges.contains(range))
                        && self.points.service.tier.is_stored(tail.key.as_ref()).await?
                    {
                        let topic = topics.get(&range.topic_id).map(Arc::as_ref);
                        let offsets = (range.start_offset, range.end_offset);
                        damage.push(at(topic, range.partition, offsets, &error));
                    }
                }
                read => drop(read?),
            }
        }
        if !damage.is_empty() {
            self.points.avoid(tail.key.clone());
        } else if ranges.is_empty() {
            return Ok(());
        }
        self.report(tail.bytes, damage);
        Ok(())
    }

    /// The damage of an object, or none if the collector has deleted it since the listing.
    async fn unless_deleted(
        &self,
        object: &BackupObject,
        error: &TierError,
    ) -> Result<Vec<Damage>, TierError> {
        let is_stored = self.points.service.tier.is_stored(object.key.as_ref()).await?;
        Ok(is_stored.then(|| Damage::nowhere(error.to_string())).into_iter().collect())
    }
}
