//! The background job that merges the objects of the partitions that a broker leads.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_supervisor::{Job, JobSpec, Supervisor};

use super::MergeOutcome;
use super::plan::{DAY_MS, Limits, SOURCES_MAX, SOURCES_MIN, size};
use crate::driver::TierHost;
use crate::error::{ErrorKind, StoreFaultClass, TierError};
use crate::format::SegmentEntry;
use crate::manifest::Manifest;
use crate::object::Keys;
use crate::store::{CurrentBucket, StoreJob};
use crate::tier::Tier;
use crate::upload_plan::TierMode;

const JOB: JobSpec = JobSpec {
    failure_timeout: Duration::from_secs(300),
    ..JobSpec::new("merging", "Small objects pile up in the store, and replays get slower.")
};

/// What an object counts at least against the rate, for its requests.
const OBJECT_BYTES_MIN: i64 = 64 << 10;

/// S3 leaves smaller objects in the standard class.
const COLD_BYTES_MIN: i64 = 128 << 10;

/// Which objects a [`Merger`] merges, and how fast.
#[derive(Debug)]
pub struct MergeOptions {
    /// Bytes per second that are read at most. With 0, objects only lose their deleted parts.
    pub bytes_per_second: u64,
    /// Younger objects are left alone.
    pub min_age: Duration,
    /// The age from which objects are in a cheaper class.
    pub cold_age: Option<Duration>,
    /// Knows storage classes and Object Lock.
    pub bucket: Option<Arc<CurrentBucket>>,
}

/// Merges small objects, and removes deleted parts from merged ones.
pub struct Merger {
    tier: Arc<Tier>,
    host: Arc<dyn TierHost>,
    clock: Arc<dyn Clock>,
    options: MergeOptions,
    visits: HashMap<TopicPartition, Visit>,
    /// Whether the bucket locks its objects, and when that was read.
    lock: Option<(bool, i64)>,
}

/// What is remembered of a partition, so that an idle one costs no requests.
#[derive(Debug, Default)]
struct Visit {
    /// The log start, the live bytes and the number of objects when nothing was left to do.
    seen: Option<(i64, u64, u64)>,
    /// When there may be work even without a change.
    due_ms: i64,
    /// When all this is forgotten, because settings, clones and classes change.
    expires_ms: i64,
    /// Nothing below this offset is worth merging.
    from: i64,
    /// Objects that have to stay as they are.
    unfit: HashSet<Uuid>,
}

impl std::fmt::Debug for Merger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Merger").field("options", &self.options).finish_non_exhaustive()
    }
}

impl Merger {
    /// For the partitions of `host`.
    pub fn new(
        tier: Arc<Tier>,
        host: Arc<dyn TierHost>,
        clock: Arc<dyn Clock>,
        options: MergeOptions,
    ) -> Self {
        Self { tier, host, clock, options, visits: HashMap::new(), lock: None }
    }

    /// Runs until the supervisor stops it.
    pub fn start(mut self, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| async move {
            loop {
                job.pause(self.tier.options().retention_interval).await;
                match StoreJob::Merging.run(Box::pin(self.round(&job))).await {
                    Ok(()) => job.succeeded(),
                    Err(error) => job.failed(error.explain()),
                }
            }
        });
    }

    /// Does all that is due. The failure of one partition does not stop the others.
    async fn round(&mut self, job: &Job) -> Result<(), TierError> {
        let (partitions, mut result) = (self.host.partitions(), Ok(()));
        let known: HashSet<_> = partitions.iter().collect();
        self.visits.retain(|tp, _| known.contains(tp));
        for &tp in &partitions {
            loop {
                match job.watch(self.step(tp)).await {
                    Ok(Some(pause)) => {
                        tokio::time::sleep(pause).await;
                        continue;
                    }
                    Ok(None) => {}
                    Err(error)
                        if error.store_class().is_some_and(StoreFaultClass::is_unresponsive) =>
                    {
                        return Err(error);
                    }
                    // Another change was first, or readers and the scrub report the damage.
                    Err(error)
                        if matches!(error.kind(), ErrorKind::Fenced | ErrorKind::Conflict)
                            || error.is_unreadable() => {}
                    Err(error) => result = Err(error),
                }
                break;
            }
        }
        result
    }

    /// Makes one merge in a partition. Returns the pause that the rate requires after it, or `None`
    /// if nothing is due. Public for tests and benchmarks.
    ///
    /// # Errors
    /// As [`Tier::upload`].
    pub async fn step(&mut self, tp: TopicPartition) -> Result<Option<Duration>, TierError> {
        if !self.tier.allows_merging() || !self.tier.is_claimed() {
            return Ok(None);
        }
        let (manifest, now_ms) = (self.tier.manifests().manifest(tp)?, self.clock.unix_millis());
        let mut visit = self.visits.remove(&tp).filter(|visit| now_ms < visit.expires_ms);
        let fresh = || Visit { expires_ms: now_ms + DAY_MS, ..Visit::default() };
        let stepped = self.visit(&manifest, visit.get_or_insert_with(fresh), now_ms).await;
        self.visits.extend(visit.map(|visit| (tp, visit)));
        stepped
    }

    async fn visit(
        &mut self,
        manifest: &Manifest,
        visit: &mut Visit,
        now_ms: i64,
    ) -> Result<Option<Duration>, TierError> {
        let (tp, (objects, bytes)) = (manifest.tp, manifest.totals());
        let is_unchanged = visit.seen.is_some_and(|(log_start, seen_bytes, seen_objects)| {
            log_start == manifest.log_start_offset
                && bytes >= seen_bytes
                && objects < seen_objects + SOURCES_MIN as u64
        });
        if is_unchanged && now_ms < visit.due_ms {
            return Ok(None);
        }
        let Some(partition) = self.host.partition(tp).filter(|it| it.mode == TierMode::Copy) else {
            return Ok(None);
        };
        let limits = Limits::of(&partition.retention);
        (visit.seen, visit.due_ms) = (None, i64::MAX);
        let mut sources = self.with_deleted_parts(manifest, &limits, visit, now_ms).await?;
        if sources.is_empty() && self.options.bytes_per_second > 0 && !self.host.is_compacted(tp) {
            sources = self.small_objects(manifest, &limits, visit, now_ms).await?;
        }
        if sources.is_empty() {
            // Until the trim that follows a new log start, the deleted parts are not recorded.
            let is_trimmed = visit.due_ms > now_ms;
            visit.seen = is_trimmed.then_some((manifest.log_start_offset, bytes, objects));
            return Ok(None);
        }
        if let MergeOutcome::Unfit(id) =
            self.tier.merge(tp, partition.leader_epoch, &sources).await?
        {
            tracing::debug!(%tp, %id, "an object cannot be merged");
            visit.unfit.insert(id);
        }
        let bytes: i64 = sources.iter().map(|entry| size(entry).max(OBJECT_BYTES_MIN)).sum();
        let millis = (bytes.unsigned_abs() * 1_000).checked_div(self.options.bytes_per_second);
        Ok(Some(Duration::from_millis(millis.unwrap_or(1_000))))
    }

    /// The first object, if it has kept deleted parts long enough.
    async fn with_deleted_parts(
        &self,
        manifest: &Manifest,
        limits: &Limits,
        visit: &mut Visit,
        now_ms: i64,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        let root = manifest.root.as_ref().filter(|it| it.start_offset < manifest.log_start_offset);
        let Some(root) = root else {
            return Ok(Vec::new());
        };
        let first = self.tier.manifests().entry_at(manifest, root.start_offset).await?;
        let Some(first) = first.filter(|first| !visit.unfit.contains(&first.object_id)) else {
            return Ok(Vec::new());
        };
        match first.merge_state() {
            _ if first.end_offset <= manifest.log_start_offset => visit.due_ms = now_ms,
            Some(state) if state.deleted_bytes > 0 => {
                visit.due_ms = state.deleted_at_ms.saturating_add(limits.deleted_ms);
                if visit.due_ms <= now_ms {
                    return Ok(vec![first]);
                }
            }
            _ if first.has_parts_to_delete(manifest.log_start_offset) => visit.due_ms = now_ms,
            _ => {}
        }
        Ok(Vec::new())
    }

    /// The next objects to merge.
    async fn small_objects(
        &mut self,
        manifest: &Manifest,
        limits: &Limits,
        visit: &mut Visit,
        now_ms: i64,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        let min_age = i64::try_from(self.options.min_age.as_millis()).unwrap_or(i64::MAX);
        while limits.allows_merging() && manifest.totals().0 >= SOURCES_MIN as u64 {
            let (mut run, barrier) = self.next_run(manifest, limits, visit, now_ms).await?;
            let young = run.iter().position(|it| now_ms.saturating_sub(it.created_at_ms) < min_age);
            let old = young.unwrap_or(run.len());
            if let Some(range) = limits.choose(&run[..old], barrier.is_some() && young.is_none()) {
                let sources: Vec<_> = run.drain(range).collect();
                if self.is_locked(now_ms).await {
                    break;
                }
                if !self.has_cold_object(manifest.tp, &sources).await {
                    return Ok(sources);
                }
                visit.from = sources[sources.len() - 1].end_offset;
            } else if let Some(young) = young {
                if limits.choose(&run, barrier.is_some()).is_some() {
                    visit.due_ms =
                        visit.due_ms.min(run[young].created_at_ms.saturating_add(min_age));
                }
                break;
            } else if let Some(end_offset) = barrier {
                visit.from = end_offset;
            } else if run.len() > SOURCES_MAX {
                visit.from = run[run.len() - SOURCES_MAX].base_offset;
            } else {
                break;
            }
        }
        Ok(Vec::new())
    }

    /// Adjacent objects from `visit.from` on that are worth merging, and the end of the object
    /// after them if that one is not.
    async fn next_run(
        &self,
        manifest: &Manifest,
        limits: &Limits,
        visit: &Visit,
        now_ms: i64,
    ) -> Result<(Vec<SegmentEntry>, Option<i64>), TierError> {
        let (manifests, first) = (self.tier.manifests(), manifest.clean_end_offset());
        let clones = self.host.clones(manifest.tp).into_iter().map(|tp| manifests.manifest(tp));
        let clones = clones.collect::<Result<Vec<_>, _>>()?;
        let (mut run, mut next) = (Vec::new(), visit.from.max(first));
        while run.len() < 2 * SOURCES_MAX
            && let Some(entry) = manifests.entry_at(manifest, next).await?
        {
            next = entry.end_offset;
            let mut is_left = entry.base_offset < first
                || entry.topic_id != Uuid::ZERO
                || visit.unfit.contains(&entry.object_id)
                || !limits.admits(&entry, now_ms)
                || self.gets_cold_soon(&entry, now_ms);
            // A copy of what a clone keeps would double its cost.
            for clone in &clones {
                is_left = is_left
                    || (manifests.entry_at(clone, entry.base_offset).await?)
                        .is_some_and(|shared| shared.object_id == entry.object_id);
            }
            if is_left {
                return Ok((run, Some(next)));
            }
            run.push(entry);
        }
        Ok((run, None))
    }

    /// A rewrite restarts the age after which an object moves to a cheaper class.
    fn gets_cold_soon(&self, entry: &SegmentEntry, now_ms: i64) -> bool {
        let age = Duration::from_millis(u64::try_from(now_ms - entry.created_at_ms).unwrap_or(0));
        entry.object_bytes >= COLD_BYTES_MIN
            && self.options.cold_age.is_some_and(|cold| age >= cold / 2)
    }

    /// Other classes bill reads and early deletions. Rules select objects by age and size, so the
    /// oldest and the largest one stand for all.
    async fn has_cold_object(&self, tp: TopicPartition, sources: &[SegmentEntry]) -> bool {
        let Some(bucket) = &self.options.bucket else {
            return false;
        };
        let largest = sources.iter().skip(1).max_by_key(|entry| entry.object_bytes);
        for entry in [sources.first(), largest].into_iter().flatten() {
            let key = Keys::new(self.tier.options().cluster_id).object(tp, entry);
            if bucket.current(&key).await.is_some_and(|version| version.class.is_some()) {
                return true;
            }
        }
        false
    }

    /// With Object Lock the sources would stay, and be billed, beside the merged object.
    async fn is_locked(&mut self, now_ms: i64) -> bool {
        if let Some(bucket) = &self.options.bucket
            && self.lock.is_none_or(|(_, read_ms)| now_ms - read_ms > DAY_MS)
        {
            self.lock = Some((Box::pin(bucket.locks_objects()).await, now_ms));
        }
        self.lock.is_some_and(|(is_locked, _)| is_locked)
    }
}
