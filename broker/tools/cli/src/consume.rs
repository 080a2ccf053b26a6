//! `strandline consume`: prints records as lines.

mod current;
mod printer;
mod times;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use strandline_admin::json_record::Uncommitted;
use strandline_admin::missing::missing_records;
use strandline_admin::reading::Reading;
use strandline_client::OffsetQuery;
use strandline_client::{Client, ClientError, EARLIEST, Fetched, GroupConsumer, Isolation, LATEST};
use strandline_security::Tenant;

use self::printer::Printed;
pub(super) use self::printer::Printer;
use self::times::Times;
use super::answer::check_partition;
use super::arguments::{Bootstrap, Consume, Position, Short};
use super::group::within;
use super::interrupt;
use super::output::note;
use super::range_notes::note_range;
use super::selector::SchemaSource;
use super::slow_read::{self, SlowRead};
use super::topic_advice::not_found;

/// Timeout of a round of reads at the end of all partitions.
const WAIT: Duration = Duration::from_millis(500);

/// Minimum timeout of one read while following; shorter ones would only keep the broker busy.
const WAIT_MIN: Duration = Duration::from_millis(1);

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// Pause before the next attempt while the brokers are unavailable.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn run(arguments: Consume) -> Result<()> {
    let arguments = arguments.expanded()?;
    let mut printer = Printer::new(&arguments)?;
    let client = Arc::new(arguments.bootstrap.connect().await?.accepting_zstd());
    let bootstrap = arguments.bootstrap.suggested();
    let topic = &arguments.topic;
    let partitions = partitions_to_read(&client, topic, &arguments.bootstrap).await?;
    let schemas = SchemaSource {
        client: Arc::clone(&client),
        bootstrap: arguments.bootstrap.clone(),
        admin: arguments.admin.clone(),
        topic: arguments.topic.clone(),
    };
    printer.selector.use_schemas(schemas).await?;
    let result = match arguments.group.clone() {
        Some(group) => as_member(client, &group, &arguments, &mut printer).await,
        None => by_offset(&client, &arguments, partitions, &mut printer).await,
    };
    let result = result.and_then(|()| printer.finish());
    result.map_err(|error| match error.downcast_ref() {
        Some(ClientError::Damaged { partition, .. }) => anyhow!(
            "{error}; see what a repair would discard with: strandline topic{bootstrap} repair \
             {topic} --partition {partition}"
        ),
        _ => error,
    })
}

/// The partitions of a topic whose records the user has asked for.
pub(super) async fn partitions_to_read(
    client: &Client,
    topic: &str,
    bootstrap: &Bootstrap,
) -> Result<Vec<i32>> {
    let in_tenant = topic.split_once('/').filter(|(tenant, _)| Tenant::is_valid(tenant));
    match (client.partitions(topic).await, in_tenant) {
        (Ok(partitions), _) => Ok(partitions),
        (Err(error), Some((tenant, name))) => Err(error).context(format!(
            "cannot read `{topic}`: only a user of tenant `{tenant}` can, as `{name}`"
        )),
        (Err(error), None) => {
            let advice =
                format!("To list the topics: strandline topic{} list", bootstrap.suggested());
            Err(not_found(client, topic, error, "read", &advice).await)
        }
    }
}

/// Prints as a member of a group, until the end or forever.
async fn as_member(
    client: Arc<Client>,
    group: &str,
    arguments: &Consume,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    let topics = [arguments.topic.clone()];
    let mut consumer = GroupConsumer::join(Arc::clone(&client), group, &topics).await?;
    consumer.set_isolation(arguments.isolation());
    let result = print_committing(&client, &mut consumer, arguments, printer).await;
    // Also after an error, such as a closed pipe: otherwise the group waits for this member until
    // its session expires.
    let left = consumer.leave().await;
    result?;
    Ok(left?)
}

async fn print_committing(
    client: &Client,
    consumer: &mut GroupConsumer,
    arguments: &Consume,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    let mut slow = SlowRead::new(arguments.follow);
    interrupt::watch(printer.interrupt.clone())?;
    while printer.left > 0 {
        let polled = tokio::select! {
            biased;
            () = printer.interrupt.cancelled() => break,
            polled = consumer.poll(WAIT) => polled?,
        };
        match (polled, consumer.undelivered()) {
            (Some(polled), _) => {
                slow.reset();
                let reading = reading(client, arguments, polled.partition, WAIT);
                let next = print(printer, reading, polled.from, &polled.fetched).await?.next;
                // Fetched records that were not printed are left for the next reader.
                consumer.seek(&polled.topic, polled.partition, next);
                consumer.commit().await?;
            }
            (None, Some(&((_, partition), offset))) => {
                slow.check(&reading(client, arguments, partition, WAIT), offset).await?;
            }
            (None, None) if arguments.follow => slow.reset(),
            (None, None) => break,
        }
    }
    Ok(())
}

/// Prints the records of a response, or if their transactions are to be marked, as many of them as a
/// second fetch tells the outcome of.
async fn print(
    printer: &mut Printer<impl io::Write>,
    reading: Reading<'_>,
    from: i64,
    fetched: &Fetched,
) -> Result<Printed> {
    let has_transactions = || {
        fetched
            .records
            .batches()
            .flatten()
            .any(|batch| batch.header().attributes.is_transactional())
    };
    if !printer.marks_transactions || !has_transactions() {
        return printer.print(reading.partition, from, fetched).await;
    }
    let reading = Reading { isolation: Isolation::ReadCommitted, wait: Duration::ZERO, ..reading };
    match slow_read::fetch(&reading, from).await? {
        stable if !stable.records.is_empty() => {
            printer.print(reading.partition, from, &stable).await
        }
        _ => {
            printer.print_marked(reading.partition, from, fetched, Some(Uncommitted::Pending)).await
        }
    }
}

fn reading<'a>(
    client: &'a Client,
    arguments: &'a Consume,
    partition: i32,
    wait: Duration,
) -> Reading<'a> {
    let (topic, isolation) = (&arguments.topic, arguments.isolation());
    Reading { client, topic, partition, isolation, bytes_max: FETCH_BYTES_MAX, wait }
}

async fn by_offset(
    client: &Client,
    arguments: &Consume,
    all: Vec<i32>,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    let topic = &arguments.topic;
    // A key can be in any partition: nothing records how many there were when it was written.
    let partitions = match arguments.partition {
        Some(only) => check_partition(topic, &all, only).map(|()| vec![only])?,
        None => all,
    };
    let mut positions = BTreeMap::new();
    if let (None, Some(time)) = (arguments.from_offset, arguments.from_timestamp)
        && !arguments.offset.contains(&Short::End)
    {
        // All at once, because each may have to wait for the object store.
        positions = client.offsets(topic, &partitions, OffsetQuery::at(time)).await?;
    }
    for partition in partitions {
        if let Entry::Vacant(position) = positions.entry(partition) {
            position.insert(start(client, arguments, partition).await?);
        }
    }
    Box::pin(explain(client, arguments, &positions)).await?;
    if arguments.current && !arguments.follow {
        return Box::pin(current::search(client, arguments, positions, printer)).await;
    }
    print_partitions(client, arguments, positions, printer).await
}

/// Says how times were understood, and what a search may miss.
async fn explain(
    client: &Client,
    arguments: &Consume,
    positions: &BTreeMap<i32, i64>,
) -> Result<()> {
    if arguments.offset.contains(&Short::End) {
        return Ok(());
    }
    if arguments.times().is_some() {
        let position = |time: Option<i64>, offset: Option<i64>| {
            time.map(Position::Time).or_else(|| offset.map(Position::Offset))
        };
        note_range(
            position(arguments.from_timestamp, arguments.from_offset),
            position(arguments.until_timestamp, arguments.until_offset),
        );
    }
    let is_search = arguments.times().is_some() || !arguments.filter.options().is_empty();
    if is_search && arguments.from_offset.is_none() && !arguments.current {
        missing_records(client, &arguments.topic, arguments.from_timestamp.unwrap_or(0), positions)
            .await?
            .into_iter()
            .for_each(note);
    }
    Ok(())
}

async fn print_partitions(
    client: &Client,
    arguments: &Consume,
    mut positions: BTreeMap<i32, i64>,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    // Partitions are read one after the other and share the timeout, so that an empty one does not
    // delay the others.
    let wait = match u32::try_from(positions.len()) {
        Ok(count) if arguments.follow => (WAIT / count.max(1)).max(WAIT_MIN),
        _ => Duration::ZERO,
    };
    let (mut is_unavailable, mut slow) = (false, SlowRead::new(arguments.follow));
    let mut times = Times::new(client, arguments);
    while !positions.is_empty() {
        times.check_clock();
        let (mut has_printed, mut undelivered) = (false, None);
        let (mut finished, mut held, mut has_failed) = (Vec::new(), Vec::new(), false);
        for (partition, offset) in &mut positions {
            let reading = reading(client, arguments, *partition, wait);
            let fetched = match reading.attempt(*offset).await {
                // With --follow, keep retrying across broker restarts.
                Err(error) if arguments.follow && error.is_retriable() => {
                    if !std::mem::replace(&mut is_unavailable, true) {
                        note(format!("{error}; retrying"));
                    }
                    has_failed = true;
                    tokio::time::sleep(RETRY_PAUSE).await;
                    continue;
                }
                fetched => fetched?,
            };
            is_unavailable = false;
            match fetched {
                None => undelivered = Some((reading, *offset)),
                Some(fetched) if fetched.records.is_empty() => {
                    held.extend(
                        (*offset < fetched.high_watermark)
                            .then_some((*partition, *offset..fetched.high_watermark)),
                    );
                }
                Some(fetched) => {
                    let printed = print(printer, reading, *offset, &fetched).await?;
                    let next =
                        Box::pin(times.after(*partition, &printed, fetched.high_watermark)).await?;
                    (*offset, has_printed) = (next.unwrap_or(printed.next), true);
                    finished.extend(next.is_none().then_some(*partition));
                }
            }
            if printer.left == 0 {
                return Ok(());
            }
        }
        positions.retain(|partition, _| !finished.contains(partition));
        match undelivered.filter(|_| !has_printed) {
            Some((reading, offset)) => slow.check(&reading, offset).await?,
            None if has_printed || has_failed || times.follows => slow.reset(),
            None => return Box::pin(times.note_transactions(held)).await,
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
        _ if arguments.offset.contains(&Short::End) => end().await,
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

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use strandline_client::ClientOptions;
    use strandline_node::Node;
    use strandline_protocol::messages::CreateTopicsRequest;
    use strandline_protocol::messages::create_topics_request::CreatableTopic;
    use strandline_settings::{Loader, Machine, Profile};

    use super::super::arguments::{Arguments, Command};
    use super::printer::tests::{printer, three_records};
    use super::*;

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
        let batch = three_records(0).records.slices()[0].clone();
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
