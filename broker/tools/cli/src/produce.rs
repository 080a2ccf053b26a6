//! `strandline produce`.
//!
//! ```text
//! a thread: reading ──> batcher ──> rounds of one batch per partition ──> sender or dry_run
//! ```

mod batcher;
mod dry_run;
mod pipe;
mod reading;
mod sender;

use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::json;
use strandline_admin_api::counted;
use strandline_client::ClientError;
use strandline_dev::{Stop, interrupted};
use strandline_protocol::ErrorCode;
use tokio::sync::mpsc;

use self::batcher::{Batcher, Round};
use self::dry_run::DryRun;
use self::reading::Reading;
use self::sender::Sender;
use super::answer::check_partition;
use super::arguments::Produce;
use super::configs::topic_value;
use super::expiry::Expiry;
use super::output::{self, note};
use super::progress::Progress;
use super::schema::Encoders;
use super::topic_advice::{advised, code, not_found};

/// The size of a batch for a user who may not read the topic's limit. It is Java's default.
const SMALL_BATCH_BYTES: usize = 16 << 10;

pub(super) fn run(arguments: &Produce) -> Result<ExitCode> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(produce(arguments))
}

async fn produce(arguments: &Produce) -> Result<ExitCode> {
    let Produce { topic, bootstrap, .. } = arguments;
    let mut reading = Reading::new(arguments)?;
    let client = bootstrap.connect().await?;
    let partitions = match client.partitions(topic).await {
        Err(error) if code(&error) == ErrorCode::UnknownTopicOrPartition => {
            let advice =
                format!("To create it: strandline topic{} create {topic}", bootstrap.suggested());
            return Err(not_found(&client, topic, error, "write to", &advice).await);
        }
        partitions => partitions.map_err(|error| explained(error, topic))?,
    };
    if let Some(partition) = arguments.partition {
        check_partition(topic, &partitions, partition)?;
    }
    let encoders = Encoders::open(&client, (bootstrap, topic), &arguments.encoding).await?;
    reading.type_cells(&encoders);
    let limit = topic_value(&client, topic, "max.message.bytes").await.ok().flatten();
    let limit = limit.and_then(|text| text.parse().ok());
    let batch_bytes = limit.unwrap_or(SMALL_BATCH_BYTES);
    let expiry = Expiry::of(&client, arguments).await?;
    if expiry.replaces_times {
        check_replaced_times(arguments)?;
    }
    let (rounds, mut received) = mpsc::channel(1);
    let batcher =
        Batcher::new(arguments, (partitions.len(), batch_bytes), encoders, expiry, rounds)?;
    let progress = Progress::new(reading.is_interactive());
    // It is not joined after a failure, because it may wait for a person to type.
    let reader = std::thread::spawn(move || reading.run(batcher));
    let join = || reader.join().map_err(|_| anyhow!("the reader has failed"))?;
    if arguments.dry_run {
        let mut dry_run = DryRun::default();
        let ended = dry_run.check_all(&mut received, limit).await.and_then(|()| join());
        return dry_run.report(arguments, ended);
    }
    let mut sender = Sender::new(&client, arguments, expiry, progress);
    let mut stop = Stop::listen(false)?.with_hangup()?;
    let ended =
        send_all(&mut sender, &mut received, &mut stop).await.and_then(|signal| match signal {
            Some(signal) => Ok(interrupted(signal)),
            None => join().map(|()| ExitCode::SUCCESS),
        });
    report(arguments, sender, ended)
}

/// Warns that the topic discards the timestamps, or fails if the values lack them too.
fn check_replaced_times(arguments: &Produce) -> Result<()> {
    let Produce { topic, bootstrap, timestamp_field, csv, .. } = arguments;
    let text = format!(
        "{topic} replaces the timestamps of the input with the time of arrival; to keep them, first \
         run `strandline topic{} alter {topic} --set message.timestamp.type=CreateTime`",
        bootstrap.suggested()
    );
    let field = timestamp_field.as_deref().map(str::to_lowercase);
    let is_ignored =
        csv.ignore_columns.iter().any(|name| Some(name.trim().to_lowercase()) == field);
    ensure!(!is_ignored, "{text}, or remove their column from --ignore-columns");
    note(format!("warning: {text}"));
    Ok(())
}

/// Returns at the end of the input, or with the number of a signal. The first signal lets the
/// batches in flight finish, so that the count is exact.
async fn send_all(
    sender: &mut Sender<'_>,
    rounds: &mut mpsc::Receiver<Round>,
    stop: &mut Stop,
) -> Result<Option<i32>> {
    loop {
        let round = tokio::select! {
            biased;
            signal = stop.requested() => return Ok(Some(signal.as_raw())),
            round = rounds.recv() => round,
        };
        let Some(round) = round else { return Ok(None) };
        let mut sending = Box::pin(sender.send(round));
        let signal = tokio::select! {
            sent = &mut sending => { sent?; continue }
            signal = stop.requested() => signal,
        };
        tokio::select! {
            sent = sending => sent?,
            _ = stop.requested() => {}
        }
        return Ok(Some(signal.as_raw()));
    }
}

fn report(arguments: &Produce, sender: Sender<'_>, ended: Result<ExitCode>) -> Result<ExitCode> {
    let (topic, tally) = (&arguments.topic, sender.finish());
    let mut written = format!("{} written to {topic}", counted(tally.written, "record"));
    if tally.unanswered > 0 {
        written += &format!(", and {} more may have been", tally.unanswered);
    }
    if let Ok(code) = &ended {
        note(format!("{}{written}", if *code == ExitCode::SUCCESS { "" } else { "interrupted: " }));
    }
    tally.expiry.note_expired(topic);
    if tally.left_out > 0 {
        note(format!("{} records of aborted or open transactions were left out", tally.left_out));
    }
    let result = json!({
        "topic": topic, "records": tally.written, "left_out": tally.left_out,
        "expired": tally.expiry.expired,
    });
    let printed = output::result(arguments.output.output, &result);
    let code = ended.context(written)?;
    Ok(printed.map(|()| code)?)
}

/// Adds a hint to an error.
fn explained(error: ClientError, topic: &str) -> anyhow::Error {
    if code(&error) != ErrorCode::TopicAuthorizationFailed {
        return anyhow::Error::new(error).context(format!("cannot write to `{topic}`"));
    }
    let text = format!("no permission to write to `{topic}`, or there is no such topic");
    let advice = format!(
        "An administrator can allow it: strandline acl allow USER --producer --topic {topic}"
    );
    advised(&anyhow::Error::new(error).context(text), &advice)
}
