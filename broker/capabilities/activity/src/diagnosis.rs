//! Finds the reasons why a group is slow or stuck in what was observed of it.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_admin::units::duration;
use strandline_admin_api::types::{
    Cause, ConnectedClient, Finding, HeldPartition, Participant, Rebalance, RebalanceCause,
};

use crate::track::{STALL_MIN, Totals, Track};

/// Findings of one cause.
const FINDINGS_MAX: usize = 10;

/// Rebalances that ended earlier than this are no longer a finding.
const RECENT_MS: i64 = 300_000;

/// How long after a rebalance a partition without a reader is no finding yet.
const SETTLING_MS: i64 = 10_000;

/// A member flaps if it has returned this often within that time.
const RETURNS_MIN: usize = 3;

/// A healthy member learns of a rebalance with its next heartbeat, which takes up to 5 s.
const AWAITED_MS_MIN: u64 = 10_000;

/// A member is behind if it needs longer than this for its lag, even without new records.
const BACKLOG_SECONDS_MIN: f64 = 60.0;

/// Rates of a shorter time do not show that a member is slow.
const SPAN_MIN: Duration = Duration::from_secs(20);

/// A member that catches up is slow if its backlog is this many times that of another member.
const BACKLOG_RATIO: f64 = 10.0;

/// Records of one key wait for each other all the time, so a shorter wait is no finding.
const HOLD_MS_MIN: u64 = 10_000;

/// What was observed of a group.
#[derive(Debug, Default)]
pub struct Evidence {
    pub now_ms: i64,
    pub is_paused: bool,
    pub members: Vec<Participant>,
    pub partitions: Vec<PartitionEvidence>,
    /// Newest first.
    pub rebalances: Vec<Rebalance>,
    /// The clients of the group's tenant that a quota delays.
    pub throttled: Vec<ConnectedClient>,
    /// The group's tenant, if the operator reads the findings.
    pub inspected: Option<String>,
}

#[derive(Debug)]
pub struct PartitionEvidence {
    pub topic: String,
    pub partition: i32,
    pub track: Track,
    /// Whether a member is to read it.
    pub is_read: bool,
    /// The index of the member that reads it, if only one does and that is known.
    pub owner: Option<usize>,
    pub last_stable_offset: Option<i64>,
    /// The oldest transaction that is open in it.
    pub transaction: Option<OpenTransaction>,
    /// What its leader says if records wait for earlier ones of their key.
    pub hold: Option<HeldPartition>,
}

#[derive(Debug, Clone)]
pub struct OpenTransaction {
    /// `None` if the user may not know it.
    pub transactional_id: Option<String>,
    pub age: Duration,
    pub timeout: Duration,
}

/// The findings, the most likely cause first.
pub fn diagnose(evidence: &Evidence) -> Vec<Finding> {
    if evidence.is_paused {
        let (message, advice) =
            ("The queue is paused.", "Resume it with `strandline queue resume`.");
        return vec![finding(Cause::Paused, None, message.to_owned(), advice)];
    }
    let mut findings = evidence.quotas();
    findings.extend(evidence.flapping_members());
    findings.extend(evidence.blocked_rebalance());
    // These explain why a member is behind, so it is not also called slow or stuck.
    let mut excused: Vec<Participant> =
        findings.iter().filter_map(|of| of.member.clone()).collect();
    for partition in &evidence.partitions {
        findings.extend(evidence.of_partition(partition, &excused));
    }
    excused.extend(findings.iter().filter_map(|of| of.member.clone()));
    findings.extend(evidence.slow_members(&excused));
    findings.extend(evidence.unread_topics());
    let of_cause = |cause: &Cause| {
        let found = findings.iter().filter(|finding| finding.cause == *cause);
        found.take(FINDINGS_MAX).cloned().collect::<Vec<_>>()
    };
    Cause::VALUES.iter().flat_map(of_cause).collect()
}

fn finding(cause: Cause, member: Option<&Participant>, message: String, advice: &str) -> Finding {
    let (member, advice) = (member.cloned(), advice.to_owned());
    Finding { cause, message, advice, member, topic: None, partition: None }
}

/// A member gets a new id whenever it returns.
fn is_same_client(one: &Participant, other: &Participant) -> bool {
    (&one.client, &one.host) == (&other.client, &other.host)
}

fn span(length: Duration) -> String {
    duration(length.as_secs_f64())
}

impl Evidence {
    fn quotas(&self) -> Vec<Finding> {
        let throttled = |client: &ConnectedClient| {
            let is_its =
                |of: &&Participant| (&of.client, &of.host) == (&client.client_id, &client.host);
            let (member, throttle) =
                self.members.iter().find(is_its).zip(client.throttle.as_ref())?;
            let message = format!(
                "{member} exceeds a quota: after a {} request, it had to pause for {} ms.",
                throttle.request, throttle.pause_ms
            );
            let advice = "Raise the quota of its user or client id (`strandline quota list`), or the \
                          limit of its tenant.";
            Some(finding(Cause::Quota, Some(member), message, advice))
        };
        self.throttled.iter().filter_map(throttled).collect()
    }

    fn recent_rebalances(&self) -> impl DoubleEndedIterator<Item = &Rebalance> {
        self.rebalances.iter().filter(|of| {
            let end = |ms: u64| of.at_ms.saturating_add_unsigned(ms);
            of.duration_ms.is_none_or(|ms| self.now_ms - end(ms) < RECENT_MS)
        })
    }

    fn flapping_members(&self) -> Vec<Finding> {
        // By client: its last member, how it went away if it is away, and how it did before returns.
        let mut clients = BTreeMap::<_, (&Participant, Option<RebalanceCause>, Vec<_>)>::new();
        for event in self.recent_rebalances().rev() {
            let Some(member) = &event.member else { continue };
            let key = (&member.client, &member.host);
            let (last, departure, returns) =
                clients.entry(key).or_insert((member, None, Vec::new()));
            *last = member;
            match event.cause {
                RebalanceCause::Joined => returns.extend(departure.take()),
                RebalanceCause::Left | RebalanceCause::Expired => *departure = Some(event.cause),
                RebalanceCause::Changed => {}
            }
        }
        let flapping = clients.into_values().filter(|(.., returns)| returns.len() >= RETURNS_MIN);
        let describe = |(member, _, returns): (_, _, Vec<_>)| {
            let (verb, advice) = match returns.last() {
                Some(RebalanceCause::Expired) => (
                    "timed out",
                    "Check whether its process crashes or pauses, and its network. Otherwise raise \
                     its session timeout.",
                ),
                _ => (
                    "left",
                    "Check whether its process restarts, or takes longer than max.poll.interval.ms \
                     between two polls. With group.instance.id, a restart causes no rebalance.",
                ),
            };
            let message = format!(
                "{member} has {verb} and joined again {} times in the last {}.",
                returns.len(),
                duration(RECENT_MS as f64 / 1e3)
            );
            finding(Cause::FlappingMember, Some(member), message, advice)
        };
        flapping.map(describe).collect()
    }

    fn blocked_rebalance(&self) -> Option<Finding> {
        let blocked = self.recent_rebalances().filter(|of| of.awaited_ms >= AWAITED_MS_MIN);
        let rebalance = blocked.max_by_key(|of| (of.duration_ms.is_none(), of.awaited_ms))?;
        let (member, wait) =
            (rebalance.awaited.as_ref()?, duration(rebalance.awaited_ms as f64 / 1e3));
        let message = match rebalance.duration_ms {
            None => format!("The rebalance in progress has waited {wait} for {member}."),
            Some(_) => format!("A recent rebalance waited {wait} for {member}."),
        };
        let advice = "A member takes part in a rebalance only when it polls. Check whether it is \
                      busy, hangs or has crashed, and lower max.poll.records if a batch takes long.";
        Some(finding(Cause::BlockedRebalance, Some(member), message, advice))
    }

    /// The operator may have a topic of the same name.
    fn label(&self, topic: &str) -> String {
        self.inspected.iter().map(|tenant| format!("{tenant}/")).collect::<String>() + topic
    }

    fn of_partition(&self, of: &PartitionEvidence, excused: &[Participant]) -> Vec<Finding> {
        let (name, track) = (format!("{}-{}", self.label(&of.topic), of.partition), &of.track);
        let Some(end) = track.end else {
            let message = format!("{name} has no leader that responds, so its lag is unknown.");
            let advice = "Start the brokers that are down; see `strandline cluster status`.";
            return vec![of.locate(finding(Cause::OfflinePartition, None, message, advice))];
        };
        let (owner, position) = (of.owner.map(|index| &self.members[index]), track.position());
        let is_stalled = of.is_read && track.waited() >= STALL_MIN;
        // A consumer that has read past the last stable offset does not use read_committed.
        let held = of.last_stable_offset.filter(|stable| (position..end).contains(stable));
        // A marker can lie between the last committed record and the open transaction.
        let is_blocked = is_stalled && held.is_some_and(|stable| stable - position <= 1);
        let is_old = of.transaction.as_ref().is_some_and(|open| open.age >= STALL_MIN);
        let mut findings = Vec::new();
        if let Some(stable) = held.filter(|_| is_blocked || is_old) {
            findings.push(of.open_transaction(&name, stable));
        }
        let is_excused =
            owner.is_some_and(|owner| excused.iter().any(|of| is_same_client(of, owner)));
        if let Some(hold) = of.lasting_hold() {
            findings.push(self.held(hold));
        } else if is_stalled && !is_blocked && !is_excused {
            let reader = owner.map(|owner| format!(" Its reader is {owner}.")).unwrap_or_default();
            let state = match track.progress.offset {
                Some(_) => format!("has been at offset {position} of {name}"),
                None => format!("has not committed an offset for {name}"),
            };
            let message = format!(
                "The group {state} for {}, while {} offsets are waiting.{reader}",
                span(track.waited()),
                track.lag().unwrap_or_default()
            );
            let advice = match track.progress.offset {
                Some(_) => format!(
                    "Check the consumer's log, and that it commits offsets. Inspect the next record \
                     with `strandline consume {} --partition {} --from-offset {position} -n 1`.",
                    self.label(&of.topic),
                    of.partition
                ),
                None => {
                    "With auto.offset.reset=latest, it skips these records and waits for new ones. \
                         Otherwise check the consumer's log, and that it commits offsets."
                        .to_owned()
                }
            };
            findings.push(finding(Cause::StuckPartition, owner, message, &advice));
        }
        if let Some(offset) = track.progress.offset.filter(|offset| *offset < track.start) {
            let message = format!(
                "{} offsets of {name} were deleted before the group committed them.",
                track.start - offset
            );
            let advice = "Consumers continue as auto.offset.reset says. To avoid this, raise the \
                          topic's retention.";
            findings.push(finding(Cause::DeletedRecords, None, message, advice));
        }
        if track.is_beyond_end() {
            let message = format!(
                "The group has committed offset {position} of {name}, which ends at {end}."
            );
            let advice = "A consumer that starts there continues as auto.offset.reset says. To choose \
                          the offset, use `strandline group reset`.";
            findings.push(finding(Cause::OffsetOutOfRange, None, message, advice));
        }
        findings.into_iter().map(|finding| of.locate(finding)).collect()
    }

    fn held(&self, hold: &HeldPartition) -> Finding {
        let HeldPartition { partition, offset, deliveries, waiting, .. } = hold;
        let (topic, age) = (self.label(&hold.topic), span(Duration::from_millis(hold.age_ms)));
        let (others, remedy) = match hold.is_window_full {
            true if hold.lacks_memory => (
                "All later records wait too, because the broker has no memory for a larger window.",
                " The operator can raise `memory`.",
            ),
            true => (
                "All later records wait too, because share.partition.max.record.locks is reached.",
                " If one key has most of the records, more workers do not help.",
            ),
            false => ("Other records continue.", ""),
        };
        let message = format!(
            "Offset {offset} holds back {topic}-{partition}. It has been the oldest unfinished record \
             for {age} (deliveries: {deliveries}, records waiting for it: {waiting}). {others}"
        );
        let cause = if let Some(problem) = &hold.dead_letter_problem {
            format!("It waits for the dead-letter queue, which cannot be written: {problem}.")
        } else if hold.is_dead_letter {
            "It waits for the dead-letter queue.".to_owned()
        } else if hold.delay_ms > 0 {
            let delay = span(Duration::from_millis(hold.delay_ms));
            format!(
                "A worker has released it, and share.release.delay.ms ends in {delay}. `strandline queue retry` ends it now."
            )
        } else {
            "Check why the workers do not finish that record, or use `strandline queue skip`."
                .to_owned()
        };
        let advice = format!(
            "{cause} Unless compaction has removed it, `strandline consume {topic} --partition \
             {partition} --from-offset {offset} -n 1` shows it.{remedy}"
        );
        finding(Cause::HeldPartition, None, message, &advice)
    }

    fn slow_members(&self, excused: &[Participant]) -> Vec<Finding> {
        // Partitions without a single owner count as those of the whole group.
        let mut tracks = BTreeMap::<Option<usize>, Vec<&Track>>::new();
        let is_measured = |it: &&PartitionEvidence| {
            it.is_read && it.track.span() >= SPAN_MIN && it.lasting_hold().is_none()
        };
        for of in self.partitions.iter().filter(is_measured) {
            tracks.entry(of.owner).or_default().push(&of.track);
        }
        let measure = |(owner, tracks): (Option<usize>, Vec<&Track>)| {
            let totals = Totals::of(tracks);
            let (lag, (consumed, produced)) = totals.lag.zip(totals.rates)?;
            let backlog = if lag == 0 { 0.0 } else { lag as f64 / consumed };
            backlog.is_finite().then_some((owner, lag, consumed, produced, backlog))
        };
        let measured: Vec<_> = tracks.into_iter().filter_map(measure).collect();
        let shortest = measured.iter().map(|(.., backlog)| *backlog).fold(f64::INFINITY, f64::min);
        let describe = |(owner, lag, consumed, produced, backlog): (
            Option<usize>,
            _,
            f64,
            f64,
            f64,
        )| {
            let owner = owner.map(|index| &self.members[index]);
            let is_slow = backlog > BACKLOG_SECONDS_MIN
                && (consumed <= produced || backlog > BACKLOG_RATIO * shortest)
                && !owner.is_some_and(|owner| excused.iter().any(|of| is_same_client(of, owner)));
            let message = format!(
                "{} is {lag} offsets behind. It commits {consumed:.1} per second, and {produced:.1} \
                 arrive per second.",
                owner.map_or_else(|| "The group".to_owned(), Participant::to_string)
            );
            let advice = "Make it process records faster, or add members. If its partitions receive \
                          more records than the others, check how the keys are distributed.";
            is_slow.then(|| finding(Cause::SlowMember, owner, message, advice))
        };
        measured.into_iter().filter_map(describe).collect()
    }

    fn unread_topics(&self) -> Vec<Finding> {
        let mut tracks = BTreeMap::<&str, Vec<&Track>>::new();
        // During a rebalance, partitions are expected to have no reader. The assignments are read
        // before the rebalances, and can be from one that has just ended.
        let is_current = |of: &Rebalance| {
            let age = |ms: u64| (self.now_ms - of.at_ms).saturating_sub_unsigned(ms);
            of.duration_ms.is_none_or(|ms| !self.members.is_empty() && age(ms) < SETTLING_MS)
        };
        let is_rebalancing = self.rebalances.iter().any(is_current);
        for of in self.partitions.iter().filter(|of| !of.is_read && !is_rebalancing) {
            tracks.entry(&of.topic).or_default().push(&of.track);
        }
        // The rates still include the commits of members that have just left.
        let is_abandoned = self.members.is_empty() && self.recent_rebalances().next().is_some();
        let describe = |(topic, tracks): (&str, Vec<&Track>)| {
            let totals = Totals::of(tracks);
            let lag = totals.lag.filter(|lag| *lag > 0)?;
            // Applications that assign partitions themselves commit without being members.
            let is_advancing =
                !is_abandoned && totals.rates.is_some_and(|(consumed, _)| consumed > 0.0);
            let label = self.label(topic);
            let message = format!("No member reads {label}, where {lag} offsets are waiting.");
            let advice = match self.members.is_empty() {
                true => "Start a consumer with this group id, or delete the group if it is unused.",
                false => "Check the subscriptions of the members.",
            };
            let found = finding(Cause::NoConsumer, None, message, advice);
            (!is_advancing).then(|| Finding { topic: Some(topic.to_owned()), ..found })
        };
        tracks.into_iter().filter_map(describe).collect()
    }
}

impl PartitionEvidence {
    fn lasting_hold(&self) -> Option<&HeldPartition> {
        let is_lasting = |hold: &&HeldPartition| {
            let is_old = hold.age_ms >= HOLD_MS_MIN;
            // These are no fault of the workers, so they count without any.
            let is_waiting = hold.delay_ms >= HOLD_MS_MIN
                || hold.dead_letter_problem.is_some()
                || (hold.is_dead_letter && is_old);
            // A busy group without order fills its window all the time.
            let holds_back = match hold.waiting > 0 || hold.delay_ms > 0 {
                true => hold.is_window_full || is_old,
                false => hold.is_window_full && is_old,
            };
            is_waiting || (holds_back && self.is_read)
        };
        self.hold.as_ref().filter(is_lasting)
    }

    fn locate(&self, finding: Finding) -> Finding {
        Finding { topic: Some(self.topic.clone()), partition: Some(self.partition), ..finding }
    }

    fn open_transaction(&self, name: &str, offset: i64) -> Finding {
        let (which, advice) = match &self.transaction {
            Some(OpenTransaction { transactional_id, age, timeout }) => (
                format!(
                    "A transaction{} has been open for {}",
                    transactional_id.as_ref().map(|id| format!(" of {id}")).unwrap_or_default(),
                    span(*age)
                ),
                format!(
                    "Restart its producer, which aborts it. Otherwise the broker aborts it in {}.",
                    span(timeout.saturating_sub(*age))
                ),
            ),
            None => (
                "A transaction is open".to_owned(),
                "If the topic is linked, end the transaction at the source. Otherwise find it with \
                 `kafka-transactions.sh find-hanging`."
                    .to_owned(),
            ),
        };
        let message = format!(
            "{which}. Consumers with isolation.level=read_committed cannot read {name} beyond \
             offset {offset}."
        );
        finding(Cause::OpenTransaction, None, message, &advice)
    }
}

#[cfg(test)]
#[path = "diagnosis_test.rs"]
mod tests;
