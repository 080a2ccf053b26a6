//! `strandline replay`: writes a part of a topic's history to another topic or to a file, in the
//! order and, if wanted, at the speed in which it was written.

mod history;
mod into_file;
mod into_topic;
mod pace;
mod part;
mod request;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

use anyhow::{Result, bail, ensure};
use serde_json::json;
use strandline_admin_api::counted;
use strandline_client::{Client, Offsets};

use self::history::History;
use self::into_file::IntoFile;
use self::into_topic::IntoTopic;
use self::pace::Pace;
use self::part::Part;
use self::request::{Request, wait_for_transactions};
use super::arguments::Replay;
use super::consume::partitions_to_read;
use super::output::{note, result};
use super::progress::Progress;
use super::schema::check_same_context;
use super::selector::{SchemaSource, Selector};

/// Maximum time between two commits, and so the most work that is repeated after an interruption.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(arguments: Replay) -> Result<()> {
    let mut selector = Selector::new(arguments.filter.build()?, arguments.decode);
    let client = arguments.bootstrap.connect().await?;
    // A topic gets the batches with the codec that they come in.
    let client = Arc::new(if arguments.into.is_some() { client } else { client.accepting_zstd() });
    let topic = arguments.topic.as_str();
    let partitions = partitions_to_read(&client, topic, &arguments.bootstrap).await?;
    let schemas = SchemaSource {
        client: Arc::clone(&client),
        bootstrap: arguments.bootstrap.clone(),
        admin: arguments.admin.clone(),
        topic: arguments.topic.clone(),
    };
    selector.use_schemas(schemas).await?;
    let mut request = Request::new(&client, &arguments).await?;
    let mut to = Destination::open(&client, &arguments, &mut request, &partitions).await?;
    let mut offsets = request.offsets(&client, &partitions).await?;
    Box::pin(request.explain(&client, &offsets)).await?;
    if !to.done().is_empty() {
        note("resuming the interrupted replay; use --restart to start over");
    }
    for ((_, partition), &offset) in to.done() {
        if let Some(offsets) = offsets.get_mut(partition) {
            ensure!(
                offset >= offsets.start,
                "{topic}-{partition} no longer has the offsets from {offset} on that were still to \
                 be replayed; --restart replays what it has now"
            );
            offsets.start = offset;
        }
    }
    wait_for_transactions(&client, &request, &mut offsets).await?;
    selector.filter.times = request.times();
    let mut history = History::new(&client, topic, offsets, &mut selector);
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
            note(format!("{} replayed", counted(records, "record")));
            result(arguments.output.output, &json!({ "topic": topic, "records": records }))?;
            selector.finish()
        }
        None => {
            to.interrupt()?;
            bail!("interrupted; run the same command again to resume")
        }
    }
}

/// Writes everything; returns the number of records.
async fn replay(
    history: &mut History<'_>,
    to: &mut Destination,
    pace: &mut Pace,
    progress: &mut Progress,
) -> Result<u64> {
    let mut records = 0;
    let mut committed = Instant::now();
    loop {
        // A search for the next record can take longer than a transaction may stay open.
        let mut next = pin!(history.next(pace.span_ms()));
        let next = match tokio::time::timeout(COMMIT_INTERVAL, &mut next).await {
            Ok(next) => next?,
            Err(_) => {
                to.commit().await?;
                next.await?
            }
        };
        let Some(part) = next else {
            return Ok(records);
        };
        let wait = pace.wait(part.timestamp);
        if wait.saturating_add(committed.elapsed()) >= COMMIT_INTERVAL {
            to.commit().await?;
            committed = Instant::now();
        }
        // A timer takes a millisecond even if it is due.
        if !wait.is_zero() {
            tokio::time::sleep(pace.wait(part.timestamp)).await;
        }
        records += part.records();
        progress.add(part.records());
        to.write(part).await?;
    }
}

/// The destination of a replay.
enum Destination {
    Topic(Box<IntoTopic>),
    File(IntoFile),
}

impl Destination {
    async fn open(
        client: &Arc<Client>,
        arguments: &Replay,
        request: &mut Request,
        partitions: &[i32],
    ) -> Result<Self> {
        let restart = arguments.restart;
        match (&arguments.into, &arguments.out) {
            (Some(into), _) => {
                ensure!(*into != arguments.topic, "a topic cannot be replayed into itself");
                let from = arguments.topic.as_str();
                let opened = IntoTopic::open(client, request, partitions, into, restart, arguments);
                let opened = opened.await?;
                check_same_context(client, from, into).await?;
                Ok(Self::Topic(Box::new(opened)))
            }
            (None, Some(file)) if file.as_os_str() == "-" => {
                bail!("--out needs a file; `strandline consume` prints records")
            }
            (None, Some(file)) => Ok(Self::File(IntoFile::open(request, file, restart)?)),
            (None, None) => bail!("no destination given; use --into TOPIC or --out FILE"),
        }
    }

    /// The progress of an interrupted replay.
    fn done(&self) -> &Offsets {
        match self {
            Self::Topic(topic) => topic.done(),
            Self::File(file) => file.done(),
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
