//! One run of `topic forget`.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_admin_api::types::{ForgetValues, Forgotten, Holder, HolderKind};
use strandline_admin_api::{Code, Reporter, Result};
use strandline_metadata::records::SetTableState;
use strandline_metadata::{Topic, level};
use strandline_metrics::topic_label;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_supervisor::Backoff;
use tokio::time::{Instant, sleep};

use crate::forgetter::{Forgetter, Lag};
use crate::holds::{CleanEnd, Holds};
use crate::marks::Marks;
use crate::peers::{Answer, Step};
use crate::store::StoreCleaner;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// An obstacle that lasts this long is reported. Elections and most transactions end sooner.
const OBSTACLE_TIMEOUT: Duration = Duration::from_secs(10);

/// After this time, a round continues without the compactions that are still running.
const COMPACTION_TIMEOUT: Duration = Duration::from_secs(300);

/// A table that is working gets this long to read the records, which is two commits by default.
const TABLE_TIMEOUT: Duration = Duration::from_secs(120);

/// While compaction has not finished, newer records are uploaded after these pauses.
const SEALS: Backoff = Backoff::new(Duration::from_secs(2), COMPACTION_TIMEOUT);

/// The shortest pauses between the rounds of a removal that waits.
const ROUNDS: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(600));

/// The longest such pause.
const PAUSE_MAX: Duration = Duration::from_hours(1);

/// By how much the client's clock may be ahead.
const CLOCK_ERROR_MAX_MS: i64 = 5_000;

const NO_STORE: &str = "the cluster has an object store, but tier.url is not set on this broker; set it on all brokers";

/// Removes the replaced values of a topic from the whole cluster, and verifies that.
#[derive(Debug)]
pub struct Removal {
    forgetter: Arc<Forgetter>,
    request: ForgetValues,
    topic_id: Uuid,
}

/// The records whose predecessors have to go.
struct Goal {
    time_ms: i64,
    /// By partition. So are `starts` and `marks`.
    ends: Vec<i64>,
    /// The records below these offsets have to go too.
    starts: Vec<i64>,
    marks: Vec<Marks>,
}

impl Removal {
    /// Checks the request.
    ///
    /// # Errors
    /// If the topic does not exist or is not compacted, or the cluster cannot do it now.
    pub async fn new(forgetter: Arc<Forgetter>, request: ForgetValues) -> Result<Self> {
        let metadata = &forgetter.parts.metadata;
        metadata.catch_up().await.map_err(|error| Code::Unavailable.because(error))?;
        let topology = metadata.topology();
        let (tenant, name) = request.name.split_once('/').unwrap_or(("", &request.name));
        let topic_id = topology.topic_by_name(tenant, name).map_or(Uuid::ZERO, |topic| topic.id);
        if request.before_ms > Some(metadata.cluster_now_ms() + CLOCK_ERROR_MAX_MS) {
            return Err(Code::Invalid.because("the time is in the future"));
        }
        if request.before_ms.is_some_and(|time_ms| time_ms < 1_000_000_000_000) {
            return Err(
                Code::Invalid.because("the time is decades ago; write a date as YYYY-MM-DD")
            );
        }
        let removal = Self { forgetter, request, topic_id };
        removal.topic()?;
        Ok(removal)
    }

    fn topic(&self) -> Result<Arc<Topic>> {
        let name = &self.request.name;
        let Some(topic) = self.forgetter.parts.metadata.topology().topic(&self.topic_id).cloned()
        else {
            return Err(Code::NotFound.because(format!("there is no topic `{name}`")));
        };
        if !self.forgetter.parts.settings.topic(&topic.configs).cleanup_compact {
            return Err(Code::Conflict.because(format!(
                "{name} does not have cleanup.policy=compact, so a tombstone removes nothing from it"
            )));
        }
        Ok(topic)
    }

    /// Leaves the result in the operation.
    ///
    /// # Errors
    /// If a partition has no leader, or the topic is deleted meanwhile.
    pub async fn run(self, reporter: Reporter) -> Result<()> {
        let parts = &self.forgetter.parts;
        let goal = self.goal().boxed().await?;
        let mut cleaner = parts
            .store
            .as_ref()
            .map(|store| StoreCleaner::new(store, &parts.metadata, &goal.starts));
        let mut pauses = ROUNDS;
        let mut noted = Vec::new();
        reporter.note("Compacting the topic, then clearing the object store and the disks.");
        for round in 0.. {
            let mut holds = Holds::new(&goal.ends);
            add_answers(&mut holds, self.compact(&goal).boxed().await?);
            let topic = self.topic()?;
            let mut has_table = false;
            if let Some(cleaner) = &mut cleaner {
                has_table = cleaner.clean(&topic, goal.time_ms, &mut holds).boxed().await;
            } else if parts.metadata.topology().tier_store_id != Uuid::ZERO {
                holds.add_unknown(HolderKind::Store.because(NO_STORE));
            }
            let excepted = self.add_copies(&topic, has_table, &mut holds);
            // The disks come last, because reads of the store's objects leave copies there.
            if round == 0 || holds.holders.is_empty() {
                let purge = Step::Purge { goal: goal.ends.clone(), starts: goal.starts.clone() };
                add_answers(&mut holds, self.forgetter.ask_all(self.topic_id, purge).boxed().await);
            }
            if holds.holders.is_empty() || !self.request.wait {
                // The logs of a deleted topic look clean, although it can be undeleted.
                self.topic()?;
                let result = Forgotten {
                    topic: self.request.name.clone(),
                    before_ms: goal.time_ms,
                    gone_before_ms: holds.gone_before_ms(&goal.marks, goal.time_ms),
                    holders: holds.holders,
                    excepted,
                };
                reporter.update(|operation| operation.forgotten = Some(result));
                break;
            }
            for holder in holds.holders.iter().filter(|holder| !noted.contains(*holder)) {
                reporter.note(format!("Still held: {}", holder.detail));
            }
            noted = holds.holders;
            let until_ms = noted.iter().map(|holder| holder.until_ms).min().flatten().unwrap_or(0);
            let left_ms = u64::try_from(until_ms - parts.metadata.cluster_now_ms()).unwrap_or(0);
            sleep(Duration::from_millis(left_ms).clamp(pauses.next_pause(), PAUSE_MAX)).await;
        }
        Ok(())
    }

    async fn goal(&self) -> Result<Goal> {
        let began = Instant::now();
        loop {
            match self.mark().await {
                Err(problem)
                    if problem.code == Code::Unavailable && began.elapsed() < OBSTACLE_TIMEOUT =>
                {
                    sleep(POLL_INTERVAL).await;
                }
                goal => return goal,
            }
        }
    }

    async fn mark(&self) -> Result<Goal> {
        let metadata = &self.forgetter.parts.metadata;
        if let Some(problem) = metadata.clock_problem() {
            return Err(Code::Unavailable.because(problem));
        }
        let now_ms = metadata.cluster_now_ms();
        let answers = self.forgetter.ask_all(self.topic_id, Step::Mark { time_ms: now_ms }).await;
        let answered = || answers.iter().flatten();
        let earlier_ms = self.request.before_ms.filter(|time_ms| *time_ms < now_ms);
        let mut goal = Goal {
            time_ms: earlier_ms.unwrap_or(now_ms),
            ends: Vec::new(),
            starts: Vec::new(),
            marks: Vec::new(),
        };
        for partition in (0..).take(self.topic()?.partitions.len()) {
            let Some(&end) = answered().filter_map(|answer| answer.ends.get(&partition)).max()
            else {
                let down =
                    answers.iter().filter_map(|answer| Some(&*answer.as_ref().err()?.detail));
                let first = format!("partition {partition} has no leader");
                let reasons: Vec<_> = [&*first].into_iter().chain(down).collect();
                return Err(Code::Unavailable.because(reasons.join("; ")));
            };
            let all = answered().filter_map(|it| it.marks.get(&partition)).flat_map(|it| &it.0);
            let marks = Marks(all.copied().filter(|mark| mark.time_ms <= now_ms).collect());
            let earlier_end = earlier_ms.and_then(|time_ms| marks.end_at(time_ms));
            let end = earlier_end.map_or(end, |earlier| earlier.min(end));
            let tp = TopicPartition { topic_id: self.topic_id, partition };
            let start =
                marks.start_at(goal.time_ms).unwrap_or_else(|| self.forgetter.log_start(tp));
            goal.ends.push(end);
            goal.starts.push(start.min(end));
            goal.marks.push(marks);
        }
        Ok(goal)
    }

    /// Waits until every partition is compacted or obstructed, and returns the last answers.
    async fn compact(&self, goal: &Goal) -> Result<Vec<Result<Answer, Holder>>> {
        let began = Instant::now();
        let mut unobstructed = began;
        let mut seal_pauses = SEALS;
        let mut seal_at = began + seal_pauses.next_pause();
        loop {
            self.topic()?;
            let seals = seal_at <= Instant::now();
            if seals {
                seal_at += seal_pauses.next_pause();
            }
            let step =
                Step::Compact { goal: goal.ends.clone(), starts: goal.starts.clone(), seals };
            let answers = self.forgetter.ask_all(self.topic_id, step).await;
            let lags: Vec<&Lag> =
                answers.iter().flatten().flat_map(|answer| &answer.lags).collect();
            self.pass_table(&lags, began.elapsed()).boxed().await?;
            let obstructed: HashSet<i32> =
                lags.iter().filter(|lag| lag.obstacle.is_some()).map(|lag| lag.partition).collect();
            if lags.iter().any(|lag| !obstructed.contains(&lag.partition)) {
                unobstructed = Instant::now();
            }
            if lags.is_empty()
                || unobstructed.elapsed() > OBSTACLE_TIMEOUT
                || began.elapsed() > COMPACTION_TIMEOUT
            {
                return Ok(answers);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Lets compaction pass a table that cannot read the records, or has had its time. The offsets
    /// are stored first, so that the table's writer knows where it may have missed a record.
    async fn pass_table(&self, lags: &[&Lag], waited: Duration) -> Result<()> {
        let (metadata, topic) = (&self.forgetter.parts.metadata, self.topic()?);
        let Some(table) = topic.table.as_deref() else { return Ok(()) };
        let is_working = topic.wants_table() && table.problem.is_empty();
        if (is_working && waited < TABLE_TIMEOUT)
            || !level::allows(metadata.topology().level, level::FORGET_PASSES_TABLES)
        {
            return Ok(());
        }
        let mut state = table.clone();
        for lag in lags {
            let Some(end) = lag.held_end else { continue };
            let (ends, at) = (&mut state.forgotten_ends, lag.partition.unsigned_abs() as usize);
            ends.resize(ends.len().max(at + 1), 0);
            ends[at] = ends[at].max(end);
        }
        if state != *table {
            state.version += 1;
            // After a failure the lags remain, and the next poll proposes it again.
            if let Err(error) = metadata.propose(SetTableState { topic_id: topic.id, state }).await
            {
                tracing::debug!(%error, "cannot let compaction pass a table");
            }
        }
        Ok(())
    }

    /// Adds the clones and the table, which the topic's compaction does not reach. Returns the
    /// copies that are left out.
    fn add_copies(&self, topic: &Topic, has_table: bool, holds: &mut Holds) -> Vec<Holder> {
        let topology = self.forgetter.parts.metadata.topology();
        let ancestors = topic.origins.iter().chain([&topic.id]);
        let related = ancestors.flat_map(|id| topology.clones_of(id).chain(topology.topic(id)));
        let mut excepted = Holds::new(&[]);
        let mut add = |kind: HolderKind, is_excepted, subject: &str, advice| match is_excepted {
            true => excepted.add_unknown(kind.because(subject)),
            false => holds.add_unknown(kind.because(format!("{subject}. {advice}"))),
        };
        for other in related.filter(|other| other.id != topic.id) {
            let label = topic_label(&other.tenant, &other.name);
            let subject = format!("the topic {label}, which shares its history through a clone");
            let advice = "Delete that topic, or write the tombstones to both and run this command \
                          for each with --except-clones";
            add(HolderKind::Clone, self.request.except_clones, &subject, advice);
        }
        if has_table {
            let advice = "Set table.mode=none, drop the table and wait for tier.trash.retention, or add --except-table";
            add(
                HolderKind::Table,
                self.request.except_table,
                "the files of its Iceberg table",
                advice,
            );
        }
        if !topology.tier_location().former.is_empty() {
            let subject = "the locations that `tier move` has left, unless you have deleted them";
            excepted.add_unknown(HolderKind::Store.because(subject));
        }
        excepted.holders
    }
}

fn add_answers(holds: &mut Holds, answers: Vec<Result<Answer, Holder>>) {
    let mut lags = Vec::new();
    for answer in answers {
        match answer {
            Ok(answer) => lags.extend(answer.lags),
            Err(holder) => holds.add_unknown(holder),
        }
    }
    // Only the leader knows what its followers wait for.
    let obstacles: BTreeMap<_, _> =
        lags.iter().filter_map(|lag| Some((lag.partition, lag.obstacle.clone()?))).collect();
    for Lag { partition, clean_end, .. } in lags {
        let holder = obstacles.get(&partition).cloned().unwrap_or_else(|| {
            HolderKind::Compaction.because(format!(
                "partition {partition} is not compacted yet; `strandline status` says if \
                 compaction fails"
            ))
        });
        holds.add(&[CleanEnd { partition, offset: clean_end }], holder);
    }
}
