//! `strandline replay`: writes a part of a topic's history to another topic or to a file, in the
//! order and, if wanted, at the speed in which it was written.

mod history;
mod into_file;
mod into_topic;
mod pace;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use strandline_client::{Client, LATEST, Offsets};

use self::history::{History, Part};
use self::into_file::IntoFile;
use self::into_topic::IntoTopic;
use self::pace::Pace;
use super::arguments::{Position, Replay};
use super::group::within;
use super::output::{note, result};
use super::progress::Progress;
use super::schema::check_same_context;

/// Maximum time between two commits, and so the most work that is repeated after an interruption.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(arguments: Replay) -> Result<()> {
    let client = Arc::new(arguments.bootstrap.connect().await?);
    let topic = arguments.topic.as_str();
    let partitions = client.partitions(topic).await.with_context(|| {
        let options = arguments.bootstrap.suggested();
        format!("cannot read `{topic}`; list the topics with: strandline topic{options} list")
    })?;
    let mut to = Destination::open(&client, &arguments, &partitions).await?;
    let done = to.done();
    if !done.is_empty() {
        note("resuming the interrupted replay; use --restart to start over");
    }
    let mut history = History::new(Arc::clone(&client), topic.to_owned());
    for partition in partitions {
        let start = match done.get(&(topic.to_owned(), partition)) {
            Some(offset) => *offset,
            None => offset_of(&client, topic, partition, arguments.from.as_ref(), 0).await?,
        };
        let end = offset_of(&client, topic, partition, arguments.to.as_ref(), i64::MAX).await?;
        history.add(partition, start..end);
    }
    let mut progress = Progress::new(false);
    let mut pace = Pace::new(arguments.speed);
    let replaying = replay(&mut history, &mut to, &mut pace, &mut progress);
    let replayed = tokio::select! {
        replayed = replaying => Some(replayed?),
        _ = tokio::signal::ctrl_c() => None,
    };
    drop(progress);
    match replayed {
        Some(records) => {
            to.finish().await?;
            note(format!("{records} records replayed"));
            Ok(result(arguments.output.output, &json!({ "topic": topic, "records": records }))?)
        }
        None => {
            to.interrupt()?;
            bail!("interrupted; run the same command again to resume")
        }
    }
}

/// Writes everything; returns the number of records.
async fn replay(
    history: &mut History,
    to: &mut Destination,
    pace: &mut Pace,
    progress: &mut Progress,
) -> Result<u64> {
    let mut records = 0;
    while let Some(part) = history.next().await? {
        let wait = pace.wait(part.timestamp);
        if wait >= COMMIT_INTERVAL {
            to.commit().await?;
        }
        tokio::time::sleep(wait).await;
        records += part.records;
        progress.add(part.records);
        to.write(part).await?;
    }
    Ok(records)
}

/// The nearest offset of a partition for a position; without one the nearest to `default`.
async fn offset_of(
    client: &Client,
    topic: &str,
    partition: i32,
    position: Option<&Position>,
    default: i64,
) -> Result<i64> {
    match position {
        None if default == 0 => within(client, topic, partition, 0).await,
        None => end(client, topic, partition).await,
        Some(Position::Offset(offset)) => within(client, topic, partition, *offset).await,
        Some(Position::Time(time)) => match client.offset_at(topic, partition, *time).await? {
            Some(offset) => Ok(offset),
            // Nothing was written since.
            None => end(client, topic, partition).await,
        },
    }
}

async fn end(client: &Client, topic: &str, partition: i32) -> Result<i64> {
    let end = client.offset_at(topic, partition, LATEST).await?;
    end.with_context(|| format!("the broker returned no end offset for {topic}-{partition}"))
}

/// The destination of a replay.
enum Destination {
    Topic(Box<IntoTopic>),
    File(IntoFile),
}

impl Destination {
    async fn open(client: &Arc<Client>, arguments: &Replay, partitions: &[i32]) -> Result<Self> {
        let restart = arguments.restart;
        match (&arguments.into, &arguments.out) {
            (Some(into), _) => {
                ensure!(*into != arguments.topic, "a topic cannot be replayed into itself");
                let from = arguments.topic.as_str();
                let opened =
                    IntoTopic::open(client, from, partitions, into, restart, &arguments.bootstrap);
                let opened = opened.await?;
                check_same_context(client, from, into).await?;
                Ok(Self::Topic(Box::new(opened)))
            }
            (None, Some(file)) => Ok(Self::File(IntoFile::open(&arguments.topic, file, restart)?)),
            (None, None) => bail!("no destination given; use --into TOPIC or --out FILE"),
        }
    }

    /// The progress of an interrupted replay.
    fn done(&self) -> Offsets {
        match self {
            Self::Topic(topic) => topic.done().clone(),
            Self::File(file) => file.done().clone(),
        }
    }

    async fn write(&mut self, part: Part) -> Result<()> {
        match self {
            Self::Topic(topic) => topic.write(part).await,
            Self::File(file) => file.write(&part),
        }
    }

    async fn commit(&mut self) -> Result<()> {
        match self {
            Self::Topic(topic) => topic.commit().await,
            Self::File(file) => file.flush(),
        }
    }

    async fn finish(self) -> Result<()> {
        match self {
            Self::Topic(topic) => topic.finish().await,
            Self::File(file) => file.finish(),
        }
    }

    /// For a topic, the next run aborts the uncommitted records. A file keeps its complete lines.
    fn interrupt(self) -> Result<()> {
        match self {
            Self::Topic(_) => Ok(()),
            Self::File(mut file) => file.flush(),
        }
    }
}
