//! Meets the deadline of topics with `max.compaction.lag.ms` without a command.
//!
//! A purge may copy the whole journal, so all compactions within `erasure.deleted.delay` share one.
//! In the store, a compaction is followed by a new restore point, and the collector
//! deletes the old objects when the earlier points have expired.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_metadata::Topic;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_settings::own_settings::TIER_SEAL_MAX_AGE;
use strandline_settings::topic_settings::MAX_COMPACTION_LAG_MS;
use strandline_supervisor::{JobSpec, Supervisor};
use tokio::time::Instant;

use crate::forgetter::Forgetter;
use crate::state::State;

const JOB: JobSpec = JobSpec {
    attempt_timeout: Duration::from_hours(24),
    ..JobSpec::new("forget", "Deleted values stay on disks or in the bucket after their deadline.")
};

const CHECK_INTERVAL_MIN: Duration = Duration::from_secs(1);
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(60);

const MARK_INTERVAL: Duration = Duration::from_hours(1);

/// The longest pause between two requests to drop the records below log starts.
const CLEAN_START_INTERVAL_MAX: Duration = Duration::from_hours(24);

/// How long a compaction that is due may take before it is reported.
const COMPACTION_TIME: Duration = Duration::from_hours(1);

/// Each attempt empties the chunk cache, so a failed one is repeated only after this many checks.
const CHECKS_PER_RETRY: u32 = 10;

/// The offsets that change when records of a partition die in the journal or the chunk cache.
#[derive(Debug, PartialEq, Eq)]
struct Progress {
    local_start: Option<i64>,
    local_clean_end: Option<i64>,
    stored_clean_end: i64,
    /// No batch or object that the log start cuts has a record below it.
    first_record: i64,
}

struct Schedule {
    forgetter: Arc<Forgetter>,
    /// Empty after a start, which therefore counts as a compaction.
    seen: BTreeMap<TopicPartition, Progress>,
    mark_at: Instant,
    /// When compaction was last asked to drop the records below log starts.
    starts_cleaned: Option<Instant>,
}

pub(crate) fn start(forgetter: Arc<Forgetter>, supervisor: &Supervisor) {
    let interval =
        (forgetter.parts.passes.delay / 10).clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL_MAX);
    let mut schedule = Schedule {
        forgetter,
        seen: BTreeMap::new(),
        mark_at: Instant::now(),
        starts_cleaned: None,
    };
    supervisor.spawn_job(JOB, |job| async move {
        loop {
            let checked = job.watch(schedule.check().boxed()).await;
            match checked.clone().and(schedule.check_deadlines().await) {
                Ok(()) => job.succeeded(),
                Err(reason) => job.failed(reason),
            }
            tokio::time::sleep(interval * checked.map_or(CHECKS_PER_RETRY, |()| 1)).await;
        }
    });
}

impl Schedule {
    async fn check(&mut self) -> Result<(), String> {
        let topics = self.topics();
        if topics.is_empty() {
            self.seen.clear();
            return Ok(());
        }
        let ids: Vec<Uuid> = topics.iter().map(|topic| topic.id).collect();
        let forgetter = Arc::clone(&self.forgetter);
        let now_ms = forgetter.parts.metadata.cluster_now_ms();
        if self.mark_at <= Instant::now()
            && forgetter.parts.metadata.clock_problem().is_none()
            && forgetter.mark(&ids, now_ms, false).await.is_ok()
        {
            self.mark_at = Instant::now() + MARK_INTERVAL;
        }
        self.seal_neighbours(&topics, now_ms);
        let progress = self.progress(&topics).boxed().await;
        let changed_ms = (progress != self.seen).then_some(now_ms);
        self.seen = progress;
        self.clean_starts(&topics);
        let mut pending_ms = forgetter.read_state(|state| state.pending_ms).await;
        if pending_ms.is_none() && changed_ms.is_some() {
            pending_ms = changed_ms;
            forgetter.change_state(|state| state.pending_ms = changed_ms).await;
        }
        let age = pending_ms.map(|since| Duration::from_millis(now_ms.abs_diff(since)));
        if age.is_some_and(|age| age >= forgetter.parts.passes.delay) {
            forgetter.parts.passes.purge(ids).await?;
            tracing::info!(
                topics = topics.len(),
                "removed compacted records from the data directory"
            );
            // What was compacted meanwhile may be left, and its delay has already begun.
            let pending_ms = (self.progress(&topics).boxed().await != self.seen).then_some(now_ms);
            forgetter.change_state(|state| state.pending_ms = pending_ms).await;
        }
        Ok(())
    }

    /// Without new records, no pass would drop those that the log start has passed. A start can move
    /// all the time, so its object is rewritten only as often as the deadline needs.
    fn clean_starts(&mut self, topics: &[Arc<Topic>]) {
        let pause = (self.shortest_lag(topics) / 2).min(CLEAN_START_INTERVAL_MAX);
        if self.starts_cleaned.is_some_and(|time| time.elapsed() < pause) {
            return;
        }
        for (tp, progress) in &self.seen {
            if progress.first_record < self.forgetter.log_start(*tp)
                && let Some(replica) = self.forgetter.parts.partitions.get(tp)
            {
                replica.request_clean_start();
                self.starts_cleaned = Some(Instant::now());
            }
        }
    }

    fn shortest_lag(&self, topics: &[Arc<Topic>]) -> Duration {
        let settings = &self.forgetter.parts.settings;
        let lags = topics.iter().filter_map(|it| settings.topic(&it.configs).compaction_lag_max);
        lags.min().unwrap_or(Duration::MAX)
    }

    /// All topics share tails, which stay until each of them has a segment. A topic with a long
    /// `tier.seal.max.age` must not keep the values of another beyond their deadline.
    fn seal_neighbours(&self, topics: &[Arc<Topic>], now_ms: i64) {
        let parts = &self.forgetter.parts;
        let age_max = self.shortest_lag(topics).max(parts.settings.get(&TIER_SEAL_MAX_AGE));
        for partition in
            parts.partitions.with_config(|it| it.tiered && it.tier_seal_max_age > age_max)
        {
            let active = partition.log().segments().pop().filter(|segment| segment.size_bytes > 0);
            if active
                .is_some_and(|it| Duration::from_millis(now_ms.abs_diff(it.created_ms)) > age_max)
            {
                partition.log().roll();
                parts.partitions.tier_waker().wake(partition.topic_partition());
            }
        }
    }

    /// Fails if a partition that this broker leads has missed its lag by far, whatever the cause is.
    async fn check_deadlines(&self) -> Result<(), String> {
        if self.seen.is_empty() {
            return Ok(());
        }
        let parts = &self.forgetter.parts;
        let overdue = |state: &State| {
            self.seen.iter().find_map(|(tp, progress)| {
                let replica = parts.partitions.get(tp).filter(|it| it.leader_epoch().is_some())?;
                let config = replica.topic().config();
                let lags = config.compaction_lag_max?.saturating_add(config.compaction_lag_min);
                let allowed =
                    lags.saturating_add(config.tier_seal_max_age).saturating_add(COMPACTION_TIME);
                let due_ms =
                    parts.metadata.cluster_now_ms() - i64::try_from(allowed.as_millis()).ok()?;
                let marks = state.marks.get(&tp.topic_id.to_string())?.get(&tp.partition)?;
                let clean_end = progress.local_clean_end?.min(progress.stored_clean_end);
                (marks.passed_at(clean_end)? < due_ms).then(|| replica.topic().label().into_owned())
            })
        };
        self.forgetter.read_state(overdue).await.map_or(Ok(()), |topic| {
            Err(format!(
                "{topic} was not compacted within its max.compaction.lag.ms; `strandline topic \
                 forget {topic}` says why"
            ))
        })
    }

    /// The topics with a deadline.
    fn topics(&self) -> Vec<Arc<Topic>> {
        let settings = &self.forgetter.parts.settings;
        let topology = self.forgetter.parts.metadata.topology();
        let has_default = settings.topic(&BTreeMap::new()).compaction_lag_max.is_some();
        let candidates = topology
            .topics()
            .filter(|topic| has_default || topic.configs.contains_key(MAX_COMPACTION_LAG_MS.name));
        let has_deadline = |topic: &&Arc<Topic>| {
            let config = settings.topic(&topic.configs);
            config.cleanup_compact && config.compaction_lag_max.is_some()
        };
        candidates.filter(has_deadline).cloned().collect()
    }

    async fn progress(&self, topics: &[Arc<Topic>]) -> BTreeMap<TopicPartition, Progress> {
        let mut all = BTreeMap::new();
        for topic in topics {
            for partition in (0..).take(topic.partitions.len()) {
                let tp = TopicPartition { topic_id: topic.id, partition };
                let start = self.forgetter.log_start(tp);
                let first_record = match self.seen.get(&tp) {
                    Some(seen) if seen.first_record == start => start,
                    _ => self.forgetter.record_below(tp, start).await.unwrap_or(start),
                };
                let log = self.forgetter.parts.journal.log(&tp);
                let progress = Progress {
                    local_start: log.as_ref().map(|log| log.local_log_start_offset()),
                    local_clean_end: log.map(|log| log.clean_end_offset()),
                    stored_clean_end: self.forgetter.stored_clean_end(tp),
                    first_record,
                };
                all.insert(tp, progress);
            }
        }
        all
    }
}
