//! What a replay was asked for. It is stored with the progress, which is valid for nothing else.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde::{Deserialize, Serialize};
use strandline_admin::missing::missing_records;
use strandline_admin::time_range::{self, end_before_transactions};
use strandline_client::{Client, EARLIEST, LATEST, OffsetQuery};

use crate::arguments::{Bound, Position, Replay};
use crate::group::note_nearest;
use crate::output::{note, printable};
use crate::range_notes::note_range;

/// How long a replay waits for open transactions. Most producers' transactions time out by then.
const TRANSACTION_WAIT: Duration = Duration::from_secs(75);
const NOTE_AFTER: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Milliseconds since 1970 have been larger than this since 2001.
const TIME_MIN: i64 = 1_000_000_000_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) topic: String,
    /// The ids of the source and the destination topic, which tell them from others of their names.
    topic_ids: Vec<String>,
    from: Option<Bound>,
    to: Option<Bound>,
    /// The filters and `--decode`.
    #[serde(default)]
    options: String,
}

impl Request {
    pub(super) async fn new(client: &Client, arguments: &Replay) -> Result<Self> {
        let Replay { topic, from, to, into, .. } = arguments;
        if let (Some(from), Some(to)) = (from, to)
            && let (Position::Offset(start), Position::Offset(end))
            | (Position::Time(start), Position::Time(end)) = (from.position, to.position)
        {
            let (from, to) = (printable(&from.text), printable(&to.text));
            ensure!(start <= end, "--from {from} is after --to {to}; swap them");
        }
        let mut topic_ids = Vec::new();
        for name in [topic].into_iter().chain(into) {
            let found = client.metadata(Some(&[name])).await?.topics;
            topic_ids.extend(found.iter().map(|topic| topic.topic_id.to_string()));
        }
        let options = arguments.filter.options() + if arguments.decode { " --decode" } else { "" };
        Ok(Self { topic: topic.clone(), topic_ids, from: from.clone(), to: to.clone(), options })
    }

    pub(super) fn to_json(&self) -> Result<String> {
        Ok(serde_json::to_string(self)?)
    }

    /// Takes over the times of the `stored` request, if that is the same one. `place` has its
    /// progress.
    pub(super) fn resume(&mut self, stored: &str, place: &str) -> Result<()> {
        let Ok(stored) = serde_json::from_str::<Self>(stored) else {
            bail!("{place} has the progress of an unknown replay; use --restart to start over");
        };
        let (ours, theirs) = (self.command(), stored.command());
        ensure!(
            ours == theirs,
            "{place} has the progress of another replay: `{theirs}`. Run that again to finish it, \
             or use --restart to start this one"
        );
        ensure!(
            self.topic_ids == stored.topic_ids,
            "{place} has the progress of `{theirs}` for another cluster, or for a topic that was \
             deleted since; use --restart to start over"
        );
        *self = stored;
        Ok(())
    }

    fn command(&self) -> String {
        let option = |name, bound: &Option<Bound>| {
            bound.as_ref().map(|it| format!(" --{name} {}", it.text)).unwrap_or_default()
        };
        let (from, to) = (option("from", &self.from), option("to", &self.to));
        printable(&format!("replay {}{from}{to}{}", self.topic, self.options))
    }

    /// Says how the range was understood, and which of its records may be gone.
    pub(super) async fn explain(
        &self,
        client: &Client,
        offsets: &BTreeMap<i32, Range<i64>>,
    ) -> Result<()> {
        let [from, to] = [&self.from, &self.to].map(|bound| bound.as_ref().map(|it| it.position));
        note_range(from, to);
        let from_ms = match from {
            // An offset that a partition no longer has was reported when it was looked up.
            Some(Position::Offset(_)) => return Ok(()),
            Some(Position::Time(ms)) => ms,
            None => 0,
        };
        let firsts = offsets.iter().map(|(partition, range)| (*partition, range.start)).collect();
        missing_records(client, &self.topic, from_ms, &firsts).await?.into_iter().for_each(note);
        Ok(())
    }

    /// The timestamps of the wanted records; `None` for all, also those without a timestamp.
    pub(super) fn times(&self) -> Option<Range<i64>> {
        let time = |bound: &Option<Bound>| match bound.as_ref()?.position {
            Position::Time(time) => Some(time),
            Position::Offset(_) => None,
        };
        time_range::times(time(&self.from), time(&self.to))
    }

    /// The offsets of each partition among which the wanted records are. Timestamps are not
    /// ordered, so a time only tells where they begin.
    pub(super) async fn offsets(
        &self,
        client: &Client,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, Range<i64>>> {
        let topic = &self.topic;
        let at = async |time| client.offsets(topic, partitions, OffsetQuery::at(time)).await;
        let (starts, ends) = (at(EARLIEST).await?, at(LATEST).await?);
        let firsts = match self.from.as_ref().map(|bound| bound.position) {
            Some(Position::Time(time)) if time > 0 => at(time).await?,
            _ => starts.clone(),
        };
        let mut ranges = BTreeMap::new();
        for &partition in partitions {
            let log = starts.get(&partition).zip(ends.get(&partition));
            let (&start, &end) =
                log.with_context(|| format!("the broker has no offsets for {topic}-{partition}"))?;
            for bound in [&self.from, &self.to].into_iter().flatten() {
                if let Position::Offset(offset @ TIME_MIN..) = bound.position {
                    ensure!(
                        offset <= end,
                        "{topic}-{partition} has no offset {offset}; if it is a time, write @{offset}"
                    );
                }
            }
            let nearest = |bound: &Option<Bound>| match bound.as_ref()?.position {
                Position::Offset(offset) => {
                    note_nearest(topic, partition, &(start..end.max(start)), offset);
                    Some(offset.min(end).max(start))
                }
                Position::Time(_) => None,
            };
            let first = nearest(&self.from).or_else(|| firsts.get(&partition).copied());
            ranges.insert(partition, first.unwrap_or(end)..nearest(&self.to).unwrap_or(end));
        }
        Ok(ranges)
    }
}

/// Waits until no open transaction holds back a wanted record of `ranges`, and ends them before the
/// others.
pub(super) async fn wait_for_transactions(
    client: &Client,
    request: &Request,
    ranges: &mut BTreeMap<i32, Range<i64>>,
) -> Result<()> {
    let (topic, times) = (&request.topic, request.times());
    let (began, mut is_told) = (Instant::now(), false);
    loop {
        let Some((partition, offset)) =
            end_before_transactions(client, topic, times.as_ref(), ranges).await?
        else {
            return Ok(());
        };
        let open = format!("a transaction is open at offset {offset} of {topic}-{partition}");
        ensure!(
            began.elapsed() < TRANSACTION_WAIT,
            "{open}, and records of this replay follow it; run this again when it has ended"
        );
        if began.elapsed() >= NOTE_AFTER && !std::mem::replace(&mut is_told, true) {
            note(format!("waiting: {open}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
