//! `strandline consume`: prints records as lines.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use strandline_admin::record_filter::RecordFilter;
use strandline_client::{Client, ClientError, EARLIEST, GroupConsumer, LATEST};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::RecordView;

use super::answer::check_partition;
use super::arguments::{Consume, DataFormat};
use super::group::within;
use super::json_record::JsonRecord;
use super::output::note;
use super::progress::Progress;
use super::record_format::RecordFormat;
use super::schema::Decoding;

/// Timeout of a round of reads at the end of all partitions.
const WAIT: Duration = Duration::from_millis(500);

/// Minimum timeout of one read while following; shorter ones would only keep the broker busy.
const WAIT_MIN: Duration = Duration::from_millis(1);

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// Pause before the next attempt while the brokers are unavailable.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Maximum size of a decompressed batch.
const BATCH_BYTES_MAX: usize = 256 << 20;

pub(super) async fn run(arguments: Consume) -> Result<()> {
    let client = Arc::new(arguments.bootstrap.connect().await?);
    let is_printing = io::stdout().is_terminal();
    let mut printer = Printer {
        out: io::stdout(),
        topic: arguments.topic.clone(),
        style: match (arguments.output, arguments.format.clone()) {
            (_, Some(format)) => Style::Format(format),
            (DataFormat::Json, None) => Style::Json,
            (DataFormat::Text, None) if arguments.verbose => Style::Verbose,
            (DataFormat::Text, None) => Style::Values,
        },
        until: Until { offset: arguments.until_offset, timestamp: arguments.until_timestamp },
        filter: arguments.filter.build(),
        left: arguments.max_records.unwrap_or(u64::MAX),
        progress: Progress::new(is_printing),
        decoding: None,
    };
    let bootstrap = arguments.bootstrap.suggested();
    let topic = &arguments.topic;
    let partitions = client.partitions(topic).await.with_context(|| {
        format!("cannot read `{topic}`; list the topics with: strandline topic{bootstrap} list")
    })?;
    if arguments.decode {
        printer.decoding = Some(Decoding::open(&client, &arguments).await?);
    }
    let result = match arguments.group.clone() {
        Some(group) => as_member(client, &group, &arguments, &mut printer).await,
        None => by_offset(&client, &arguments, partitions, &mut printer).await,
    };
    let result = result.and_then(|()| printer.decoding.iter().try_for_each(Decoding::finish));
    result.map_err(|error| match error.downcast_ref() {
        Some(ClientError::Damaged { partition, .. }) => anyhow!(
            "{error}; see what a repair would discard with: strandline topic{bootstrap} repair \
             {topic} --partition {partition}"
        ),
        _ => error,
    })
}

/// Prints as a member of a group, until the end or forever.
async fn as_member(
    client: Arc<Client>,
    group: &str,
    arguments: &Consume,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    let topics = [arguments.topic.clone()];
    let mut consumer = GroupConsumer::join(client, group, &topics).await?;
    let result = print_committing(&mut consumer, arguments, printer).await;
    // Also after an error, such as a closed pipe: otherwise the group waits for this member until
    // its session expires.
    let left = consumer.leave().await;
    result?;
    Ok(left?)
}

async fn print_committing(
    consumer: &mut GroupConsumer,
    arguments: &Consume,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    while printer.left > 0 {
        tokio::select! {
            polled = consumer.poll(WAIT) => match polled? {
                Some(polled) => {
                    let printed = printer.print(polled.partition, polled.from, &polled.records).await;
                    let next = printed?.next;
                    // Fetched records that were not printed are left for the next reader.
                    consumer.seek(&polled.topic, polled.partition, next);
                    consumer.commit().await?;
                }
                None if !arguments.follow => break,
                None => {}
            },
            _ = tokio::signal::ctrl_c() => break,
        }
    }
    Ok(())
}

async fn by_offset(
    client: &Client,
    arguments: &Consume,
    mut partitions: Vec<i32>,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    let topic = &arguments.topic;
    if let Some(only) = arguments.partition {
        check_partition(topic, &partitions, only)?;
        partitions = vec![only];
    }
    let mut positions = BTreeMap::new();
    for partition in partitions {
        positions.insert(partition, start(client, arguments, partition).await?);
    }
    // Partitions are read one after the other and share the timeout, so that an empty one does not
    // delay the others.
    let wait = match u32::try_from(positions.len()) {
        Ok(count) if arguments.follow => (WAIT / count.max(1)).max(WAIT_MIN),
        _ => Duration::ZERO,
    };
    let mut is_unavailable = false;
    while !positions.is_empty() {
        let mut idle = true;
        let mut finished = Vec::new();
        for (partition, offset) in &mut positions {
            let fetched = client.fetch(topic, *partition, *offset, wait, FETCH_BYTES_MAX).await;
            let fetched = match fetched {
                // With --follow, keep retrying across broker restarts.
                Err(error) if arguments.follow && error.is_retriable() => {
                    if !std::mem::replace(&mut is_unavailable, true) {
                        note(format!("{error}; retrying"));
                    }
                    tokio::time::sleep(RETRY_PAUSE).await;
                    continue;
                }
                fetched => fetched?,
            };
            is_unavailable = false;
            if !fetched.records.is_empty() {
                idle = false;
                let printed = printer.print(*partition, *offset, &fetched.records).await?;
                *offset = printed.next;
                if printed.is_finished {
                    finished.push(*partition);
                }
            } else if *offset < fetched.high_watermark {
                idle = false;
            }
            if printer.left == 0 {
                return Ok(());
            }
        }
        positions.retain(|partition, _| !finished.contains(partition));
        if idle && !arguments.follow {
            return Ok(());
        }
    }
    Ok(())
}

/// The first offset to read in a partition.
async fn start(client: &Client, arguments: &Consume, partition: i32) -> Result<i64> {
    let topic = &arguments.topic;
    let end = async || -> Result<i64> {
        let end = client.offset_at(topic, partition, LATEST).await?;
        end.with_context(|| format!("the broker returned no end offset for {topic}-{partition}"))
    };
    match (arguments.from_offset, arguments.from_timestamp) {
        (Some(offset), _) if offset < 0 => {
            let earliest = client.offset_at(topic, partition, EARLIEST).await?;
            Ok((end().await? + offset).max(earliest.unwrap_or_default()))
        }
        (Some(offset), _) => within(client, topic, partition, offset).await,
        (None, Some(timestamp)) => match client.offset_at(topic, partition, timestamp).await? {
            Some(offset) => Ok(offset),
            None => end().await,
        },
        (None, None) => Ok(client.offset_at(topic, partition, EARLIEST).await?.unwrap_or_default()),
    }
}

/// What is printed of a record.
#[derive(Debug, Clone)]
enum Style {
    Values,
    Verbose,
    Json,
    Format(RecordFormat),
}

/// The offset or time at which printing stops.
#[derive(Debug, Default)]
struct Until {
    offset: Option<i64>,
    timestamp: Option<i64>,
}

impl Until {
    fn is_reached(&self, record: &RecordView<'_>) -> bool {
        self.offset.is_some_and(|offset| record.offset >= offset)
            || self.timestamp.is_some_and(|timestamp| record.timestamp >= timestamp)
    }
}

/// Prints records as lines.
pub(super) struct Printer<W> {
    out: W,
    topic: String,
    style: Style,
    until: Until,
    filter: RecordFilter,
    /// Number of records that may still be printed.
    left: u64,
    progress: Progress,
    decoding: Option<Decoding>,
}

/// The result of printing a fetch response.
pub(super) struct Printed {
    /// Offset after the last printed record.
    pub(super) next: i64,
    /// Whether the `--until-*` limit of the partition was reached.
    is_finished: bool,
}

impl Printer<io::Stdout> {
    /// Prints all records on standard output.
    pub(super) fn all(format: DataFormat, verbose: bool) -> Self {
        let style = match format {
            DataFormat::Json => Style::Json,
            DataFormat::Text if verbose => Style::Verbose,
            DataFormat::Text => Style::Values,
        };
        let progress = Progress::new(io::stdout().is_terminal());
        let (topic, until) = (String::new(), Until::default());
        Self {
            out: io::stdout(),
            topic,
            style,
            until,
            filter: RecordFilter::default(),
            left: u64::MAX,
            progress,
            decoding: None,
        }
    }
}

impl<W: io::Write> Printer<W> {
    /// Prints records from `from` on.
    pub(super) async fn print(
        &mut self,
        partition: i32,
        from: i64,
        records: &Records,
    ) -> Result<Printed> {
        let mut out = io::BufWriter::new(&mut self.out);
        let mut next = from;
        for batch in records.batches() {
            let batch = batch?;
            batch.verify_crc()?;
            next = next.max(batch.header().end_offset());
            if batch.header().attributes.is_control() {
                continue;
            }
            for record in &batch.records(BATCH_BYTES_MAX)? {
                let record = record?;
                if record.offset < from {
                    continue;
                }
                let is_finished = self.until.is_reached(&record);
                if is_finished || self.left == 0 {
                    out.flush()?;
                    return Ok(Printed { next: record.offset, is_finished });
                }
                let [key, value] = match &mut self.decoding {
                    Some(decoding) => decoding.decode(partition, &record).await?,
                    None => [None, None],
                };
                let record = record.showing(key.as_deref(), value.as_deref());
                if !self.filter.selects(&record) {
                    continue;
                }
                self.left -= 1;
                self.progress.add(1);
                match &self.style {
                    Style::Values => print_value(&mut out, &record)?,
                    Style::Verbose => print_verbose(&mut out, partition, &record)?,
                    Style::Json => {
                        let json = JsonRecord::new(partition, &record);
                        serde_json::to_writer(&mut out, &json).map_err(io::Error::from)?;
                        out.write_all(b"\n")?;
                    }
                    Style::Format(format) => {
                        format.print(&mut out, &self.topic, partition, &record)?
                    }
                }
            }
        }
        out.flush()?;
        let is_finished = self.until.offset.is_some_and(|offset| next >= offset);
        Ok(Printed { next, is_finished })
    }
}

fn print_value(out: &mut impl io::Write, record: &RecordView<'_>) -> io::Result<()> {
    out.write_all(record.value.unwrap_or_default())?;
    out.write_all(b"\n")
}

fn print_verbose(
    out: &mut impl io::Write,
    partition: i32,
    record: &RecordView<'_>,
) -> io::Result<()> {
    write!(out, "{partition} {} {} ", record.offset, record.timestamp)?;
    for (key, value) in record.headers() {
        out.write_all(key)?;
        out.write_all(b"=")?;
        out.write_all(value.unwrap_or(b"null"))?;
        out.write_all(b" ")?;
    }
    out.write_all(record.key.unwrap_or(b"null"))?;
    out.write_all(b" ")?;
    out.write_all(record.value.unwrap_or(b"null"))?;
    out.write_all(b"\n")
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use strandline_broker::node::Node;
    use strandline_client::ClientOptions;
    use strandline_protocol::compression::Codec;
    use strandline_protocol::messages::CreateTopicsRequest;
    use strandline_protocol::messages::create_topics_request::CreatableTopic;
    use strandline_protocol::record_batch::RecordBatchBuilder;
    use strandline_settings::{Loader, Machine, Profile};

    use super::super::arguments::{Arguments, Command};
    use super::*;

    fn printer(left: u64) -> Printer<Vec<u8>> {
        Printer {
            filter: RecordFilter::default(),
            out: Vec::new(),
            topic: "t".to_owned(),
            style: Style::Values,
            until: Until::default(),
            left,
            progress: Progress::new(true),
            decoding: None,
        }
    }

    fn three_records(base_offset: i64) -> Records {
        let mut batch = RecordBatchBuilder::new(Codec::None).base_offset(base_offset);
        for value in [b"a", b"b", b"c"] {
            batch.append(0, None, Some(value), &[]).unwrap();
        }
        Records::from(batch.build().unwrap())
    }

    #[tokio::test]
    async fn next_offset_is_that_of_the_first_record_not_printed() {
        for (left, text, next) in [(1, "b\n", 12), (2, "b\nc\n", 13), (9, "b\nc\n", 13)] {
            let mut printer = printer(left);
            let after = printer.print(0, 11, &three_records(10)).await.unwrap().next;
            assert_eq!(String::from_utf8(printer.out).unwrap(), text);
            assert_eq!(after, next);
        }
    }

    #[tokio::test]
    async fn a_partition_ends_at_the_first_record_that_is_not_wanted() {
        for (until, text, is_finished) in [
            (Until { offset: Some(11), timestamp: None }, "a\n", true),
            (Until { offset: Some(13), timestamp: None }, "a\nb\nc\n", true),
            (Until { offset: Some(14), timestamp: None }, "a\nb\nc\n", false),
            (Until { offset: None, timestamp: Some(0) }, "", true),
            (Until { offset: None, timestamp: Some(1) }, "a\nb\nc\n", false),
        ] {
            let mut printer = Printer { until, ..printer(9) };
            let printed = printer.print(0, 10, &three_records(10)).await.unwrap();
            assert_eq!(String::from_utf8(printer.out).unwrap(), text);
            assert_eq!(printed.is_finished, is_finished, "{:?}", printer.until);
        }
    }

    #[tokio::test]
    async fn group_continues_behind_printed_records() {
        let dir = tempfile::tempdir().unwrap();
        let mut loader = Loader::new(Profile::Dev, Machine::default());
        let data = format!("data.dir={}", dir.path().display());
        for assignment in
            [&*data, "listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=127.0.0.1:0"]
        {
            loader.set(assignment).unwrap();
        }
        let node = Node::start(loader.finish().unwrap(), Default::default()).await.unwrap();
        let bootstrap = node.bootstrap();
        let client = Client::connect(&bootstrap, ClientOptions::default()).await;
        let client = Arc::new(client.unwrap());
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: 1,
            replication_factor: 1,
            ..CreatableTopic::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        client.request(&request).await.unwrap();
        let batch = three_records(0).slices()[0].clone();
        client.produce("t", 0, batch).await.unwrap();
        let words = ["strandline", "consume", "t"];
        let Command::Consume(arguments) = Arguments::try_parse_from(words).unwrap().command else {
            panic!("not consume");
        };
        for (left, text) in [(1, "a\n"), (9, "b\nc\n")] {
            let mut printer = printer(left);
            as_member(Arc::clone(&client), "g", &arguments, &mut printer).await.unwrap();
            assert_eq!(String::from_utf8(printer.out).unwrap(), text);
        }
        drop(client);
        node.shutdown().await;
    }
}
