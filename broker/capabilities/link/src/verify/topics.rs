//! Finds the differences between topics and their copies.

use std::ops::Range;
use std::time::Duration;

use anyhow::Result;
use strandline_admin_api::types::LinkedState as State;
use strandline_metadata::LinkNoteKind;
use strandline_protocol::ErrorCode;
use strandline_protocol::record_batch::BatchError;
use tokio::time::Instant;

use super::records::{Compared, SharedLog};
use super::{Difference, DifferenceKind as Kind, Report};
use crate::configs::Defaults;
use crate::ends::{self, Bounds, Leaders};
use crate::entries::BatchLimit;
use crate::groups::{Behind, SourceGroup};
use crate::session::{REQUESTS_MAX, Session, concurrently};
use crate::states::Linked;
use crate::topics::Catalog;

/// How long a verification waits for the records that the source had when it began.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Partitions that are read in full at a time.
const FULL_READS_MAX: usize = 4;

/// A topic, and its offsets in both clusters.
#[derive(Debug, Clone)]
pub(crate) struct Pair {
    pub(crate) linked: Linked,
    pub(crate) source: Bounds,
    pub(crate) copy: Bounds,
}

impl Pair {
    /// The offsets up to which the link has written.
    fn copied_ends(&self) -> &[i64] {
        match self.linked.state.ends.is_empty() {
            true => &self.copy.end,
            false => &self.linked.state.ends,
        }
    }

    /// The offsets of each partition that both clusters have: those before the first open
    /// transaction, and the rest.
    fn shared_offsets(&self) -> impl Iterator<Item = [Range<i64>; 2]> {
        let Self { source, copy, .. } = self;
        let count = source.end.len().min(copy.end.len()).min(self.copied_ends().len());
        (0..count).map(move |at| {
            let start = source.start[at].max(copy.start[at]);
            let end = source.end[at].min(copy.end[at]).min(self.copied_ends()[at]);
            let stable = source.stable[at].min(copy.stable[at]).min(end).max(start);
            [start..stable, stable..end]
        })
    }

    /// A warning about the partition with the most offsets after an open transaction.
    fn open_transaction(&self) -> Option<String> {
        let undecided = self.shared_offsets().map(|[_, rest]| rest).enumerate();
        // Stable offsets are read before ends, so writes in between leave a gap too. Only an open
        // transaction stops both clusters at the same offset.
        let undecided = undecided.filter(|(at, rest)| {
            !rest.is_empty() && self.source.stable[*at] == self.copy.stable[*at]
        });
        let (partition, rest) = undecided.max_by_key(|(_, rest)| rest.end - rest.start)?;
        Some(format!(
            "{}-{partition}: a transaction is open at offset {}, so the records from there on were \
             compared whether or not they are committed; a cutover waits until it ends",
            self.linked.name(),
            rest.start
        ))
    }

    fn end_differences(&self) -> Vec<Difference> {
        let (name, there, here) = (self.linked.name(), &self.source.end, self.copied_ends());
        if there.len() > here.len() {
            let detail =
                format!("has {} partitions, and {} in the source", here.len(), there.len());
            return vec![Difference::new(Kind::Ends, name, detail)];
        }
        let (is_open, mut found) = (self.linked.is_open(), Vec::new());
        for (partition, (there, here)) in (0..).zip(there.iter().zip(here)) {
            let detail = match (here < there, is_open) {
                (true, false) => format!("is {} offsets behind the source", there - here),
                (true, true) => format!(
                    "the source ends at offset {there}, but the topic was made writable at {here}"
                ),
                (false, _) => continue,
            };
            found.push(Difference::new(Kind::Ends, name, detail).at(partition));
        }
        found
    }
}

impl Session {
    /// Compares the topics that the link selects and whose names here are wanted, and returns them.
    pub(crate) async fn verify(
        &self,
        is_wanted: impl Fn(&str) -> bool,
        is_full: bool,
        report: &mut Report,
    ) -> Result<Vec<Linked>> {
        let catalog = self.catalog(&is_wanted).await?;
        report.differences.extend(self.unlinked(&catalog));
        let topics = self.inner.states.find(|linked| match linked.is_open() {
            true => catalog.get(linked.name()).is_some_and(|source| source.configs.is_ok()),
            false => linked.state.link == self.definition.name && is_wanted(linked.name()),
        });
        if topics.is_empty() {
            return Ok(topics);
        }
        let groups = self.source_groups().await?;
        let behind = self.compare_groups(&groups, &topics);
        report.groups += behind.len();
        report.differences.extend(group_differences(&groups, &behind));
        self.check_rewinds(&groups, &topics, report).await?;
        report.differences.extend(self.group_config_differences(&groups, &topics).await?);
        for linked in &topics {
            report.warnings.extend(linked.notes(|kind| kind == LinkNoteKind::Skipped));
        }
        let pairs = self.pairs(&topics, report).await?;
        report.differences.extend(pairs.iter().flat_map(Pair::end_differences));
        report.warnings.extend(pairs.iter().filter_map(Pair::open_transaction));
        report.differences.extend(Box::pin(self.unread_differences(&groups, &pairs)).await);
        self.compare(&pairs, &catalog, is_full, report).await;
        Ok(topics)
    }

    /// A difference for each topic of the catalog that has no copy.
    fn unlinked(&self, catalog: &Catalog) -> Vec<Difference> {
        let mut found = Vec::new();
        for (local, source) in catalog {
            let is_new = || self.inner.states.named(local).is_none();
            let reason = self.obstacle(local, source);
            let reason = reason.or_else(|| is_new().then(|| "is not linked yet".to_owned()));
            found.extend(reason.map(|reason| Difference::new(Kind::Topics, local, reason)));
        }
        found
    }

    /// The offsets of the topics in both clusters. The source may be in use, so its offsets are read
    /// first and the copies get some time to reach them.
    async fn pairs(&self, topics: &[Linked], report: &mut Report) -> Result<Vec<Pair>> {
        let (there, here) = (self.source_names(topics), names(topics));
        let sources = Leaders::find(&self.source, &there).await?;
        let (bounds, deadline) = (sources.bounds().await, Instant::now() + CATCH_UP_TIMEOUT);
        let copies = loop {
            let copies = Leaders::find(&self.own, &here).await?.bounds().await;
            let is_behind = |at: usize| match (&bounds[at], &copies[at]) {
                (Some(source), Some(copy)) => ends::lags(&source.end, &copy.end).any(|lag| lag > 0),
                (source, _) => source.is_some(),
            };
            let may_catch_up = |at: usize| topics[at].shown().state == State::Copying;
            let waits = (0..topics.len()).any(|at| is_behind(at) && may_catch_up(at));
            if !waits || Instant::now() >= deadline {
                break copies;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        let (latest, mut pairs) = (sources.ends().await, Vec::new());
        for (at, (source, copy)) in bounds.into_iter().zip(copies).enumerate() {
            let (linked, name) = (topics[at].clone(), here[at]);
            let (Some(source), Some(copy), Some(latest)) = (source, copy, &latest[at]) else {
                report.differences.push(match sources.has(there[at]) {
                    true => Difference::new(Kind::Unchecked, name, "a partition has no leader"),
                    false => Difference::new(Kind::Topics, name, "the source does not show it"),
                });
                continue;
            };
            if !linked.is_open() && ends::lags(&copy.end, latest).any(|excess| excess > 0) {
                let detail = "has more records than the source, which has lost records";
                report.differences.push(Difference::new(Kind::Ends, name, detail));
            }
            pairs.push(Pair { linked, source, copy });
        }
        Ok(pairs)
    }

    /// Compares configs, log starts and records. Configs and log starts of an open topic are its own.
    pub(crate) async fn compare(
        &self,
        pairs: &[Pair],
        catalog: &Catalog,
        is_full: bool,
        report: &mut Report,
    ) {
        let settings = &self.inner.options.settings;
        let defaults = Defaults::new(settings);
        let mut logs = Vec::new();
        for pair in pairs {
            let (linked, config) = (&pair.linked, settings.topic(&pair.linked.topic.configs));
            let source = catalog.get(linked.name()).and_then(|source| source.configs.as_ref().ok());
            let policy = source.and_then(|source| source.followed.get("cleanup.policy"));
            let is_compacted =
                config.cleanup_compact || policy.is_some_and(|policy| policy.contains("compact"));
            let is_full = is_full || linked.has_note(LinkNoteKind::Compacted);
            logs.extend(self.shared_logs(pair, is_compacted, is_full));
            if !linked.is_open() {
                report.differences.extend(config_differences(linked, catalog, &defaults));
            }
        }
        report.topics += pairs.len();
        report
            .differences
            .extend(Box::pin(self.start_differences(pairs, catalog, &defaults)).await);
        let (full, sampled): (Vec<_>, Vec<_>) = logs.into_iter().partition(|log| log.is_full);
        // A tenant's reads must fit the memory for the responses of its sources.
        let limits = match self.inner.tenant.is_none() {
            true => [REQUESTS_MAX, FULL_READS_MAX],
            false => [FULL_READS_MAX, 1],
        };
        for (logs, limit) in [sampled, full].into_iter().zip(limits) {
            let comparisons: Vec<_> = logs.iter().map(SharedLog::compare).collect();
            let outcomes = concurrently(limit, comparisons).await;
            logs.iter().zip(outcomes).for_each(|(log, outcome)| add_records(report, log, outcome));
        }
    }

    fn shared_logs<'a>(
        &'a self,
        pair: &'a Pair,
        is_compacted: bool,
        is_full: bool,
    ) -> Vec<SharedLog<'a>> {
        let name = pair.linked.name();
        let sides = [(&self.source, self.definition.source_name(name)), (&self.own, name)];
        let (mut logs, limit) = (Vec::new(), BatchLimit::of(&self.inner.tenant));
        for (partition, [stable, rest]) in (0..).zip(pair.shared_offsets()) {
            for (offsets, is_stable) in [(stable, true), (rest, false)] {
                logs.push(SharedLog {
                    sides,
                    partition,
                    offsets,
                    is_stable,
                    is_compacted,
                    is_full,
                    limit,
                });
            }
        }
        logs.retain(|log| !log.offsets.is_empty());
        logs
    }
}

fn names(topics: &[Linked]) -> Vec<&str> {
    topics.iter().map(Linked::name).collect()
}

fn add_records(report: &mut Report, log: &SharedLog<'_>, outcome: Result<Compared>) {
    let (kind, detail) = match outcome {
        Ok(Ok(equal)) => return report.records += equal,
        Ok(Err(mismatch)) => (Kind::Records, mismatch.to_string()),
        Err(error) if error.is::<BatchError>() => (Kind::Records, format!("{error:#}")),
        Err(error) => (Kind::Unchecked, format!("cannot read its records: {error:#}")),
    };
    report.differences.push(Difference::new(kind, log.sides[1].1, detail).at(log.partition));
}

fn config_differences(
    linked: &Linked,
    catalog: &Catalog,
    defaults: &Defaults<'_>,
) -> Vec<Difference> {
    let difference = |detail: String| Difference::new(Kind::Configs, linked.name(), detail);
    let source = match catalog.get(linked.name()).map(|source| &source.configs) {
        Some(Ok(source)) => source,
        Some(Err(reason)) => return vec![difference(reason.clone())],
        None => return vec![difference("the link no longer selects the topic".to_owned())],
    };
    let differs = |(name, there): (&String, &String)| {
        let here = defaults.value(&linked.topic.configs, name);
        (here != there).then(|| {
            difference(format!("{name} is `{here}`, and `{there}` in the source")).of(name)
        })
    };
    source.followed.iter().filter_map(differs).collect()
}

/// A difference for each group that the source hides, and for each topic in which one is behind.
pub(crate) fn group_differences(groups: &[SourceGroup], behind: &[Behind]) -> Vec<Difference> {
    let mut found = Vec::new();
    for SourceGroup { id, hidden, .. } in groups {
        if let Some(reason) = hidden {
            let hidden = Difference::new(Kind::Groups, "", format!("group {id}: {reason}"));
            found.push(Difference { topic: None, ..hidden.of(id) });
        }
    }
    for Behind { group, offsets, refusal, .. } in behind {
        let cause = match refusal {
            None => String::new(),
            Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => {
                "; it is not copied while the group has members here".to_owned()
            }
            Some(code) => format!("; this cluster refuses it with {}", code.name()),
        };
        for (topic, first) in offsets.iter().filter_map(|(topic, all)| Some((topic, all.first()?)))
        {
            let detail = format!("group {group} lacks its offset {}{cause}", first.offset);
            found.push(Difference::new(Kind::Groups, topic, detail).at(first.partition).of(group));
        }
    }
    found
}
