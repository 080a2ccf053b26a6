//! Lag and copy rate of the topics of a link, its groups, and what an operator should know.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use strandline_admin_api::types::{LinkStatus, LinkedGroup, LinkedTopic};
use strandline_metadata::{LinkNoteKind, Topic};
use tokio::time::Instant;

use crate::configs::Defaults;
use crate::definition::Definition;
use crate::ends::{self, Leaders};
use crate::links::Inner;
use crate::session::{REQUESTS_MAX, Session, concurrently};
use crate::states::Linked;

/// Time between the two samples from which rates are computed.
const RATE_PERIOD: Duration = Duration::from_secs(1);

/// Number of partitions per topic, those with the largest lag, whose next batch is fetched for its
/// timestamp.
const TIMED_PARTITIONS_MAX: usize = 16;

/// The parts of a status that take longer.
#[derive(Debug, Clone, Copy, Default)]
pub struct StatusOptions {
    /// Measure rates, which takes a second.
    pub rates: bool,
    /// Compare the offsets of groups.
    pub groups: bool,
    /// Report only what is known without asking the source.
    pub is_local: bool,
}

/// The ends of a topic on both sides at one time.
#[derive(Debug)]
struct Sample {
    source: Vec<i64>,
    copy: Vec<i64>,
}

impl Sample {
    fn lag(&self) -> i64 {
        ends::lags(&self.source, &self.copy).sum()
    }

    /// Returns the offsets copied per second since `before`, and the seconds needed to catch up at
    /// that pace.
    fn pace(&self, before: &Self, elapsed: Duration) -> (u64, Option<u64>) {
        let millis = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX).max(1);
        let copied = ends::lags(&self.copy, &before.copy).sum::<i64>().unsigned_abs();
        let gained = u64::try_from(before.lag() - self.lag()).ok().filter(|gained| *gained > 0);
        let left = match self.lag().unsigned_abs() {
            0 => Some(0),
            lag => {
                gained.map(|gained| (lag.saturating_mul(millis) / gained).div_ceil(1_000).max(1))
            }
        };
        (copied.saturating_mul(1_000) / millis, left)
    }
}

impl Inner {
    pub(crate) async fn status(
        self: &Arc<Self>,
        definition: &Definition,
        options: StatusOptions,
    ) -> LinkStatus {
        let topics = self.states.written_by(&definition.name);
        let mut status = LinkStatus {
            name: definition.name.clone(),
            bootstrap: definition.bootstrap().to_owned(),
            ..LinkStatus::default()
        };
        let defaults = Defaults::new(&self.options.settings);
        for linked in &topics {
            let (shown, partitions) = (linked.shown(), linked.topic.partitions.len());
            let (topic, state, reasons) = (shown.topic, shown.state, shown.reasons);
            status.topics.push(LinkedTopic {
                topic,
                state,
                reasons,
                partitions,
                ..Default::default()
            });
            status.problems.extend(linked.notes(LinkNoteKind::is_blocking));
            status.warnings.extend(linked.notes(|kind| !kind.is_blocking()));
            status.warnings.extend(self.replaced_configs(linked, &defaults));
            if definition.local_name(definition.source_name(linked.name())).is_none() {
                status.problems.push(format!("{}: the link does not select it", linked.name()));
            }
        }
        if let Some(reason) = self.suspension() {
            status.problems.push(reason);
        } else if !options.is_local {
            let asked = match Session::open(self, definition).await {
                Ok(session) => Box::pin(session.fill(&topics, options, &mut status)).await,
                Err(error) => Err(error.into()),
            };
            status.problems.extend(asked.err().map(|error| format!("source: {error:#}")));
        }
        status.problems.extend(self.problems.of(&definition.name));
        status
    }
}

impl Session {
    /// Adds what only the source knows.
    async fn fill(
        &self,
        topics: &[Linked],
        options: StatusOptions,
        status: &mut LinkStatus,
    ) -> Result<()> {
        self.measure(topics, &mut status.topics, options.rates).await?;
        status.problems.extend(self.refused_partitions(topics).await?);
        let (states, link) = (&self.inner.states, &self.definition.name);
        let is_new = |name: &str| {
            states.named(name).is_none_or(|it| !it.is_open() && it.state.link != *link)
        };
        for (local, source) in &self.catalog(is_new).await? {
            status
                .problems
                .extend(self.obstacle(local, source).map(|why| format!("{local}: {why}")));
        }
        let open = states.find(|linked| linked.is_open() && linked.state.link == *link);
        let ends = Leaders::find(&self.source, &self.source_names(&open)).await?.ends().await;
        for (linked, ends) in open.iter().zip(ends).filter(|(it, _)| !it.state.ends.is_empty()) {
            let late: i64 = ends::lags(&ends.unwrap_or_default(), &linked.state.ends).sum();
            status.warnings.extend((late > 0).then(|| {
                format!(
                    "{}: the source has {late} offsets that were not copied, because the topic was \
                     made writable before; a producer may still write to the source",
                    linked.name()
                )
            }));
        }
        if options.groups && !topics.is_empty() {
            let groups = self.source_groups().await?;
            for group in &groups {
                let problem = |reason| format!("group {}: {reason}", group.id);
                status.problems.extend(group.hidden.as_ref().map(problem));
            }
            if self.definition.groups.iter().any(|pattern| pattern.as_name().is_none()) {
                status.warnings.extend(self.hidden_groups().await);
            }
            for found in self.compare_groups(&groups, topics) {
                let behind = found.offsets.values().map(Vec::len).sum();
                status.groups.push(LinkedGroup {
                    group: found.group,
                    partitions: found.compared,
                    behind,
                });
            }
        }
        Ok(())
    }

    /// The topics whose sources have more partitions than the plan allows. Only the controller's
    /// own problems would show them otherwise.
    async fn refused_partitions(&self, topics: &[Linked]) -> Result<Vec<String>> {
        if self.inner.tenant.is_none() {
            return Ok(Vec::new());
        }
        let names = self.source_names(topics);
        let leaders = Leaders::find(&self.source, &names).await?;
        let refusal = |(linked, name): (&Linked, &&str)| {
            let existing = linked.topic.partitions.len();
            let total = leaders.partitions(name).filter(|total| *total > existing)?;
            let reason = self.inner.refusal_of_partitions(existing, total)?;
            Some(format!("{}: the source has {total} partitions: {reason}", linked.name()))
        };
        Ok(topics.iter().zip(&names).filter_map(refusal).collect())
    }

    async fn measure(
        &self,
        topics: &[Linked],
        rows: &mut [LinkedTopic],
        with_rates: bool,
    ) -> Result<()> {
        let names = self.source_names(topics);
        let leaders = Leaders::find(&self.source, &names).await?;
        let (first, started) = self.sample(&leaders, topics).await;
        if !with_rates {
            for (row, sample) in rows.iter_mut().zip(first) {
                row.lag = sample.map(|sample| sample.lag());
            }
            return Ok(());
        }
        tokio::time::sleep(RATE_PERIOD).await;
        let (second, ended) = self.sample(&leaders, topics).await;
        let mut ages = Vec::new();
        for (name, sample) in names.iter().zip(&second) {
            ages.push(self.lag_seconds(name, sample.as_ref()));
        }
        let ages = concurrently(REQUESTS_MAX, ages).await;
        for (at, row) in rows.iter_mut().enumerate() {
            (row.lag, row.lag_seconds) = (second[at].as_ref().map(Sample::lag), ages[at]);
            if let (Some(before), Some(now)) = (&first[at], &second[at]) {
                let (rate, left) = now.pace(before, ended - started);
                (row.rate, row.caught_up_seconds) = (Some(rate), left);
            }
        }
        Ok(())
    }

    async fn sample(
        &self,
        leaders: &Leaders<'_>,
        topics: &[Linked],
    ) -> (Vec<Option<Sample>>, Instant) {
        let sources = leaders.ends().await;
        let copies: Vec<&Topic> = topics.iter().map(|linked| &*linked.topic).collect();
        let copies = ends::of_copies(&self.inner.options, &copies).await;
        let sample = |(source, copy): (ends::Ends, ends::Ends)| {
            Some(Sample { source: source?, copy: copy? })
        };
        (sources.into_iter().zip(copies).map(sample).collect(), Instant::now())
    }

    async fn lag_seconds(&self, topic: &str, sample: Option<&Sample>) -> Option<u64> {
        let (client, sample) = (&self.source, sample?);
        let lags = ends::lags(&sample.source, &sample.copy).zip(0..);
        let mut behind: Vec<(i64, usize)> = lags.filter(|(lag, _)| *lag > 0).collect();
        behind.sort_unstable_by(|one, other| other.cmp(one));
        behind.truncate(TIMED_PARTITIONS_MAX);
        let now = self.inner.options.clock.unix_millis();
        let mut oldest = now;
        for (_, partition) in behind {
            let end = sample.copy.get(partition).copied().unwrap_or(0);
            let fetched =
                client.fetch(topic, i32::try_from(partition).ok()?, end, Duration::ZERO, 1);
            let batch = Box::pin(fetched).await.ok()?.records.batches().next()?.ok()?;
            oldest = oldest.min(Some(batch.header().max_timestamp).filter(|time| *time >= 0)?);
        }
        Some((now - oldest).unsigned_abs() / 1_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_counts_what_the_source_gets_meanwhile() {
        let sample =
            |source: &[i64], copy: &[i64]| Sample { source: source.into(), copy: copy.into() };
        let (before, elapsed) = (sample(&[1_000, 1_000], &[0, 0]), Duration::from_secs(2));
        assert_eq!(sample(&[1_100, 1_100], &[300, 100]).pace(&before, elapsed), (200, Some(18)));
        assert_eq!(sample(&[1_500, 1_000], &[300, 100]).pace(&before, elapsed), (200, None));
        assert_eq!(
            sample(&[1_000, 1_000], &[1_000, 1_002]).pace(&before, elapsed),
            (1_001, Some(0))
        );
        assert_eq!(sample(&[5, 7], &[5]).lag(), 7, "a partition that is not here yet");
    }
}
