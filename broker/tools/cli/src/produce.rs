//! `strandline produce`: sends lines as records.

use std::fs::File;
use std::io::Read;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde_json::json;
use strandline_admin::partitioner::by_key;
use strandline_client::{Client, ClientError};
use strandline_protocol::ErrorCode;
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_resources::random_bytes;

use super::answer::check_partition;
use super::arguments::{Bootstrap, DataFormat, Produce};
use super::expiry::Expiry;
use super::lines::{Format, LineRecord, Lines};
use super::output::{self, assignment, note};
use super::progress::Progress;
use super::schema::Encoders;

/// A batch is sent when it has this many bytes.
const BATCH_BYTES: usize = 64 << 10;

const PACE_MIN: Duration = Duration::from_millis(2);

pub(super) async fn run(arguments: Produce) -> Result<()> {
    let client = arguments.bootstrap.connect().await?;
    let topic = &arguments.topic;
    let partitions = client.partitions(topic).await;
    let partitions = partitions.map_err(|error| explained(error, topic, &arguments.bootstrap))?;
    if let Some(partition) = arguments.partition {
        check_partition(topic, &partitions, partition)?;
    }
    let encoders =
        Encoders::open(&client, (&arguments.bootstrap, topic), &arguments.encoding).await?;
    let mut batches = Batches::new(&client, &arguments, partitions);
    // Start at a random partition, so that consecutive short inputs are spread too.
    let mut turn = usize::from_ne_bytes(random_bytes());
    let mut sent = 0_u64;
    let (format, input) = open_input(&arguments)?;
    let mut lines = Lines::new(input, &format);
    let clock = SystemClock::default();
    let own_headers = arguments.headers.iter().map(|text| assignment(text));
    let own_headers = own_headers.collect::<Result<Vec<_>>>()?;
    let mut pace = arguments.rate.map(Pace::new);
    let mut progress = Progress::new(false);
    let mut expiry = Expiry::of(&client, topic, arguments.input == DataFormat::Json).await?;
    loop {
        // The next read may wait for a person to type: send what is complete.
        if lines.may_wait() && batches.send_all().await? {
            turn = turn.wrapping_add(1);
        }
        let prepare = |record| {
            prepared(record, &arguments, &encoders).with_context(|| format!("record {}", sent + 1))
        };
        let line = lines.next();
        if matches!(&line, Ok(Some(record)) if encoders.skips(record)) {
            continue;
        }
        let line = line.and_then(|line| line.map(prepare).transpose());
        if line.is_err() {
            batches.send_all().await?;
        }
        let line = line.with_context(|| format!("{sent} records written to {topic}"))?;
        let Some(record) = line else { break };
        let key = record.key.as_deref();
        let index = match (arguments.partition.or(record.partition), key) {
            (Some(partition), _) => batches.index(partition)?,
            (None, Some(key)) => by_key(key, batches.count()),
            (None, None) => turn % batches.count(),
        };
        let mut headers: Vec<_> =
            record.headers.iter().map(|(key, value)| (&**key, value.as_deref())).collect();
        let own = own_headers.iter();
        headers.extend(own.map(|(name, value)| (name.as_bytes(), Some(value.as_bytes()))));
        let value = record.value.as_deref();
        let timestamp = record.timestamp.unwrap_or_else(|| clock.unix_millis());
        let batch = &mut batches.open[index];
        batch.append(timestamp, key, value, &headers)?;
        sent += 1;
        expiry.add(timestamp);
        progress.add(1);
        if batch.len() >= BATCH_BYTES {
            batches.send(index).await?;
            turn = turn.wrapping_add(1);
        }
        if let Some(wait) = pace.as_mut().and_then(Pace::step) {
            batches.send_all().await?;
            tokio::time::sleep(wait).await;
        }
    }
    batches.send_all().await?;
    drop(progress);
    report(&arguments, sent, lines.uncommitted, &expiry)
}

fn report(arguments: &Produce, sent: u64, uncommitted: u64, expiry: &Expiry) -> Result<()> {
    let topic = &arguments.topic;
    note(format!("{sent} records written to {topic}"));
    expiry.warn(topic, &arguments.bootstrap.suggested());
    if uncommitted > 0 {
        note(format!("{uncommitted} records of aborted or open transactions were left out"));
    }
    Ok(output::result(
        arguments.output.output,
        &json!({ "topic": topic, "records": sent, "left_out": uncommitted, "expired": expiry.expired }),
    )?)
}

fn open_input(arguments: &Produce) -> Result<(Format, Box<dyn Read>)> {
    let format = match arguments.input {
        DataFormat::Text => Format::Text(arguments.key_separator.clone()),
        DataFormat::Json => Format::Json,
    };
    let input: Box<dyn Read> = match &arguments.file {
        Some(path) => {
            let opened = File::open(path);
            Box::new(opened.with_context(|| format!("cannot read {}", path.display()))?)
        }
        None => Box::new(std::io::stdin().lock()),
    };
    Ok((format, input))
}

/// Makes the record of a line what is sent.
fn prepared<'a>(
    mut record: LineRecord<'a>,
    arguments: &Produce,
    encoders: &Encoders,
) -> Result<LineRecord<'a>> {
    record.value.take_if(|value| arguments.tombstones && value.is_empty());
    encoders.encode(&mut record)?;
    Ok(record)
}

/// Adds a hint to an error. Creating the topic is only suggested if it does not exist.
fn explained(error: ClientError, topic: &str, bootstrap: &Bootstrap) -> anyhow::Error {
    let code = match &error {
        ClientError::Kafka { code, .. } => ErrorCode::from_code(*code),
        _ => ErrorCode::None,
    };
    let text = match code {
        ErrorCode::UnknownTopicOrPartition => {
            let options = bootstrap.suggested();
            format!(
                "cannot write to `{topic}`; create it with: strandline topic{options} create {topic}"
            )
        }
        ErrorCode::TopicAuthorizationFailed => format!(
            "no permission to write to `{topic}`, or there is no such topic. An administrator can allow it with \
             strandline acl allow USER --producer --topic {topic}"
        ),
        _ => format!("cannot write to `{topic}`"),
    };
    anyhow::Error::new(error).context(text)
}

/// A limit of records per second.
struct Pace {
    interval: Duration,
    next: Instant,
}

impl Pace {
    fn new(per_second: u32) -> Self {
        Self { interval: Duration::from_secs(1) / per_second, next: Instant::now() }
    }

    /// Counts a record; returns how long to wait before the next one.
    fn step(&mut self) -> Option<Duration> {
        self.next += self.interval;
        let wait = self.next.saturating_duration_since(Instant::now());
        // Shorter sleeps cost more in overhead than they last.
        (wait >= PACE_MIN).then_some(wait)
    }
}

/// The current batch of each partition.
struct Batches<'a> {
    client: &'a Client,
    codec: Codec,
    acks: i16,
    bootstrap: &'a Bootstrap,
    topic: &'a str,
    partitions: Vec<i32>,
    open: Vec<RecordBatchBuilder>,
}

impl<'a> Batches<'a> {
    fn new(client: &'a Client, arguments: &'a Produce, partitions: Vec<i32>) -> Self {
        let codec = arguments.compression;
        let acks = arguments.acks.code();
        let open = partitions.iter().map(|_| RecordBatchBuilder::new(codec)).collect();
        let Produce { topic, bootstrap, .. } = arguments;
        Self { client, codec, acks, bootstrap, topic, partitions, open }
    }

    fn count(&self) -> usize {
        self.partitions.len()
    }

    fn index(&self, partition: i32) -> Result<usize> {
        let at = self.partitions.iter().position(|one| *one == partition);
        at.with_context(|| format!("{} has no partition {partition}", self.topic))
    }

    async fn send(&mut self, index: usize) -> Result<()> {
        let empty = RecordBatchBuilder::new(self.codec);
        let full = std::mem::replace(&mut self.open[index], empty).build()?;
        let partition = self.partitions[index];
        let sent = self.client.produce_with_acks(self.topic, partition, full, self.acks).await;
        sent.map(drop).map_err(|error| explained(error, self.topic, self.bootstrap))
    }

    /// Sends the batches; returns whether there were any.
    async fn send_all(&mut self) -> Result<bool> {
        let mut any = false;
        for index in 0..self.open.len() {
            if !self.open[index].is_empty() {
                self.send(index).await?;
                any = true;
            }
        }
        Ok(any)
    }
}
