//! How far a group is behind, in offsets and in time. This works with any Kafka-compatible broker,
//! but only Strandline tells the time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use strandline_client::Client;
use strandline_protocol::subscription::CONSUMER;

use crate::ends::{Asked, lookup};
use crate::groups::{Description, Kind};
use crate::offsets::{committed, share_offsets};

/// Each lookup of a time reads a batch, possibly from the object store.
const TIMES_MAX: usize = 100;

/// Where a group is in a partition.
#[derive(Debug, Default)]
pub struct Position {
    pub topic: String,
    pub partition: i32,
    /// The committed offset, or the start offset of a share group. `None` before the first commit.
    pub offset: Option<i64>,
    /// The log start offset and the high watermark; `None` if the leader has not answered.
    pub start: Option<i64>,
    pub end: Option<i64>,
    /// The timestamp of the next record, if [`add_times`] has found it.
    pub time: Option<i64>,
    /// A share group finishes records in any order, so that only its broker knows how many are
    /// left.
    unfinished: Option<i64>,
}

impl Position {
    /// The offsets that are left. Those that retention has deleted do not count.
    pub fn lag(&self) -> Option<i64> {
        let readable = (self.end? - self.next()?).max(0);
        Some(self.unfinished.map_or(readable, |unfinished| unfinished.min(readable)))
    }

    /// The age of the next record. Its timestamp usually comes from the clock of its producer.
    pub fn lag_seconds(&self, now_ms: i64) -> Option<f64> {
        match self.lag()? {
            0 => Some(0.0),
            _ => Some(now_ms.saturating_sub(self.time?).max(0) as f64 / 1e3),
        }
    }

    fn next(&self) -> Option<i64> {
        Some(self.offset.unwrap_or_default().max(self.start?))
    }
}

/// The positions of a group, by topic and partition. A group whose members subscribe to topics is
/// to read all their partitions, so those without a commit are included.
pub async fn positions(client: &Client, group: &str, of: &Description) -> Result<Vec<Position>> {
    let mut stored: BTreeMap<_, _> = if of.kind == Kind::Share {
        let offsets = share_offsets(client, group).await?.into_iter();
        offsets.map(|(key, (offset, unfinished))| (key, (Some(offset), unfinished))).collect()
    } else {
        let offsets = committed(client, group).await?.into_iter();
        offsets.map(|(key, offset)| (key, ((offset >= 0).then_some(offset), None))).collect()
    };
    if of.kind == Kind::Streams || of.protocol_type == CONSUMER {
        let committed = stored.keys().map(|(topic, _)| topic);
        let topics: BTreeSet<&str> = committed.chain(&of.topics).map(String::as_str).collect();
        for topic in client.metadata(Some(&Vec::from_iter(topics))).await?.topics {
            let name = topic.name.unwrap_or_default();
            for partition in topic.partitions {
                stored.entry((name.to_string(), partition.partition_index)).or_default();
            }
        }
    }
    let all = |asked| stored.keys().map(move |(topic, partition)| (&**topic, *partition, asked));
    let (starts, ends) =
        tokio::try_join!(lookup(client, all(Asked::Start)), lookup(client, all(Asked::End)))?;
    let position = |(key, (offset, unfinished)): ((String, i32), _)| {
        let (start, end) = (starts.get(&key).copied(), ends.get(&key).copied());
        Position { topic: key.0, partition: key.1, offset, start, end, time: None, unfinished }
    };
    Ok(stored.into_iter().map(position).collect())
}

/// Looks up the time of the next record in the partitions with the largest lag.
pub async fn add_times(client: &Client, positions: &mut [Position]) -> Result<()> {
    let mut lagging: Vec<_> = positions.iter_mut().filter(|at| at.lag() > Some(0)).collect();
    lagging.sort_by_key(|at| Reverse(at.lag()));
    lagging.truncate(TIMES_MAX);
    let asked =
        lagging.iter().map(|at| (&*at.topic, at.partition, Asked::TimeAt(at.next().unwrap_or(0))));
    let times = lookup(client, asked.collect::<Vec<_>>()).await?;
    for at in lagging {
        at.time = times.get(&(at.topic.clone(), at.partition)).copied();
    }
    Ok(())
}

/// The sum of all lags, if all are known.
pub fn total(positions: &[Position]) -> Option<i64> {
    positions.iter().try_fold(0_i64, |sum, at| Some(sum.saturating_add(at.lag()?)))
}

/// The largest lag in time that is known.
pub fn total_seconds(positions: &[Position], now_ms: i64) -> Option<f64> {
    let lagging = positions.iter().filter(|at| at.lag() != Some(0));
    let largest = lagging.filter_map(|at| at.lag_seconds(now_ms)).reduce(f64::max);
    largest.or_else(|| (total(positions) == Some(0)).then_some(0.0))
}
