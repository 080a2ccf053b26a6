//! `strandline tier verify`: reads every segment in a manifest, every tail object and every restore
//! point, and verifies their checksums. The scrub of tail objects is a part of that.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{FutureExt as _, TryStreamExt as _};
use strandline_admin_api::types::{Damage, Progress};
use strandline_metadata::records::SetConfigs;
use strandline_metadata::{DrillRecord, Topic};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::tier::{TierInventory, selects_topic};
use strandline_supervisor::host::file_io;
use strandline_supervisor::{JobSpec, Supervisor};
use strandline_tiering::{
    BackupObject, BackupStore, CheckedObject, Due, ErrorKind, ScrubSchedule, StoreJob, TailRange,
    TierError,
};
use tokio::time::Instant;

use crate::error::is_damage;
use crate::points::point_reader::{Point, point_date, qualified_name};
use crate::points::restore_points::{Effort, RestorePoints, newest_tails};
use crate::verify::verification_cursor::Cursor;

const TAIL_SCRUB: JobSpec = JobSpec::new("tail_scrub", "Damage to tail objects is not noticed.");

/// The time between two writes of the cursor.
const CURSOR_INTERVAL: Duration = Duration::from_millis(200);

/// A verification has to work while the metadata does not.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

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

/// Reads every object of `topic`, or of all topics, and tells `observer` about each. It
/// continues where one that this broker did not finish has stopped. Returns notes for the operator.
///
/// # Errors
/// If the store fails. Damage is no error.
pub async fn verify(
    points: Arc<RestorePoints>,
    topic: Option<String>,
    observer: Observer,
) -> Result<Vec<String>, TierError> {
    let metadata = points.service.metadata.clone();
    let (file, now_ms) = (Cursor::file(&points.settings.data_dir()), metadata.cluster_now_ms());
    let cursor = Cursor::read(&file, topic.as_deref().unwrap_or_default(), now_ms).await;
    let mut run = Verification { points, topic, observer, objects: 0, bytes: 0, damaged: 0 };
    let time_ms = StoreJob::Scrub.run(run.segments(&file, cursor, now_ms).boxed()).await?;
    // The next restore point does without a damaged tail or point, so those leave no finding.
    let has_passed = run.damaged == 0;
    let notes = StoreJob::Scrub.run(run.backup().boxed()).await?;
    let finished = file.clone();
    let _ = file_io(|| std::fs::remove_file(finished)).await;
    // So every broker's health report has the result, also after a restart.
    if !has_passed || run.topic.is_none() {
        let result = DrillRecord { time_ms, has_passed };
        let recording = metadata.propose(SetConfigs::last_verification(result));
        if !matches!(tokio::time::timeout(RECORD_TIMEOUT, recording).await, Ok(Ok(_))) {
            tracing::warn!("cannot record the result of the verification in the metadata");
        }
    }
    Ok(notes)
}

/// Has the controller verify the tails that the newest state needs. The records of a damaged one are
/// uploaded again for a new restore point.
pub fn scrub_tails(points: Arc<RestorePoints>, schedule: ScrubSchedule, supervisor: &Supervisor) {
    schedule.start(TAIL_SCRUB, supervisor, move |due| {
        let (points, observer) = (Arc::clone(&points), Box::new(|_, _| {}));
        let run = Verification { points, topic: None, observer, objects: 0, bytes: 0, damaged: 0 };
        StoreJob::Scrub.run(run.due_tails(due).boxed())
    });
}

/// Reads neighbouring ranges together, and returns those that could not be read or do not match.
pub(crate) async fn unconfirmed<'a>(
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

pub(crate) fn at(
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

    /// Returns when the verification began, which is earlier than `now_ms` if it continues one.
    async fn segments(
        &mut self,
        file: &Path,
        from: Option<Cursor>,
        now_ms: i64,
    ) -> Result<i64, TierError> {
        let service = Arc::clone(&self.points.service);
        let inventory = TierInventory::new(service.metadata.clone(), Arc::clone(&service.tier));
        let partitions = inventory.tiered_partitions(self.topic.as_deref());
        let from =
            from.and_then(|from| Some((partitions.iter().position(|it| it.1 == from.tp)?, from)));
        let (first, mut cursor) = from.unwrap_or_else(|| {
            let (tp, topic) = (TopicPartition::default(), self.topic.clone().unwrap_or_default());
            (0, Cursor { began_ms: now_ms, tp, offset: 0, objects: 0, bytes: 0, topic })
        });
        (self.objects, self.bytes) = (cursor.objects, cursor.bytes);
        let mut saved = Instant::now();
        for (topic, tp) in &partitions[first..] {
            let offset = if cursor.tp == *tp { cursor.offset } else { 0 };
            cursor = Cursor { tp: *tp, offset, ..cursor };
            let verified = self.partition(topic, &mut cursor, (file, &mut saved)).boxed().await;
            if !service.metadata.topology().is_erased(&tp.topic_id) {
                verified?;
            }
        }
        Ok(cursor.began_ms)
    }

    async fn partition(
        &mut self,
        topic: &Topic,
        cursor: &mut Cursor,
        (file, saved): (&Path, &mut Instant),
    ) -> Result<(), TierError> {
        let (service, tp) = (Arc::clone(&self.points.service), cursor.tp);
        let mut objects = service.tier.verify_partition(tp, cursor.offset).await?;
        while let Some(CheckedObject { offsets, bytes, result }) = objects.try_next().await? {
            let damage = match result {
                Err(_) if service.metadata.topology().is_erased(&tp.topic_id) => continue,
                Err(error) if error.kind() == ErrorKind::Corrupt || error.is_archived() => {
                    vec![at(Some(topic), tp.partition, (offsets.start, offsets.end), &error)]
                }
                verified => verified.map(|()| Vec::new())?,
            };
            self.report(bytes, damage);
            // The next verification has to find the damage again.
            if self.damaged == 0 && saved.elapsed() >= CURSOR_INTERVAL {
                cursor.offset = offsets.end;
                cursor.objects = self.objects;
                cursor.bytes = self.bytes;
                cursor.write(file).await;
                *saved = Instant::now();
            }
        }
        Ok(())
    }

    async fn due_tails(mut self, due: Due) -> Result<(), String> {
        let service = Arc::clone(&self.points.service);
        if !service.metadata.is_controller() || !service.tier.is_claimed() {
            return Ok(());
        }
        let backup = service.tier.backup();
        let checking = async {
            let last = Point::last_of(&backup, &backup.catalog().await?, backup.store_id()).await?;
            for tail in newest_tails(&backup, last.as_ref()).await? {
                if due.has_number(tail.created_ms.unsigned_abs()) && !self.points.avoids(&tail.key)
                {
                    self.tail(&backup, &tail, &HashMap::new()).await?;
                    due.pace(tail.bytes).await;
                }
            }
            Ok(())
        };
        let checked: Result<(), TierError> = checking.await;
        if self.damaged > 0 {
            tracing::warn!(
                count = self.damaged,
                "tail objects are damaged; uploading their records again"
            );
            self.points.take(Effort::Routine).boxed().await.map_err(|error| error.to_string())?;
        }
        checked.map_err(|error| error.explain())
    }

    /// Returns a note for each abandoned point that lacks a tail.
    async fn backup(&mut self) -> Result<Vec<String>, TierError> {
        let service = Arc::clone(&self.points.service);
        let (backup, damaged_before) = (service.tier.backup(), self.damaged);
        let catalog = backup.catalog().await?;
        let topology = service.metadata.topology();
        let mut topics: HashMap<_, _> = topology.topics().map(|t| (t.id, Arc::clone(t))).collect();
        let mut named = HashMap::<_, Vec<_>>::new();
        for object in catalog.points() {
            let damage = match Point::read(&backup, object).await {
                Ok(point) => {
                    let former = point.metadata.topology().topics();
                    topics.extend(former.map(|topic| (topic.id, Arc::clone(topic))));
                    let tails = point.tails.into_iter().flatten();
                    tails.for_each(|tail| named.entry(tail.key).or_default().push(object));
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
        let mut incomplete = BTreeSet::new();
        for (key, points) in named.into_iter().filter(|(key, _)| !listed.contains(key)) {
            // In a replica of a bucket, the tails of the newest points may never have arrived.
            let (abandoned, needed): (Vec<&BackupObject>, Vec<_>) =
                points.into_iter().partition(|point| {
                    point.store_id != backup.store_id() && catalog.is_abandoned(point)
                });
            incomplete.extend(abandoned.iter().map(|point| point.created_ms));
            // The collector deletes a point before its tails.
            if let Some(point) = needed.last()
                && service.tier.is_stored(point.key.as_ref()).await?
            {
                self.report(0, vec![Damage::nowhere(format!("tail object `{key}` is missing"))]);
            }
        }
        if self.damaged > damaged_before {
            // A new point does without the damaged objects.
            if let Err(error) = self.points.take(Effort::Routine).boxed().await {
                tracing::warn!("cannot create a restore point: {error}");
            }
        }
        let note = |time| {
            format!(
                "The restore point of {} lacks a tail object, and cannot be restored completely. \
                 The cluster was restored to an earlier point, and does not need it.",
                point_date(time)
            )
        };
        Ok(incomplete.into_iter().map(note).collect())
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
