//! The move from Apache Kafka, as the manual describes it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use strandline_client::{EARLIEST, LATEST};
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::batch::batch;
use strandline_harness::clients::{Acks, CODECS, Client, Reading, Span, Topic};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_harness::{http, tools};

use super::commands::Admin;
use super::logs::{self, compare, read_all, sorted, twin};
use super::{CONFIGS, PARTITIONS, TIMEOUT};
use crate::shared::transaction::Transaction;
use crate::shared::witnesses::pause;
use crate::suite::Run;
use crate::suites::eos::wait_for_copy;

/// Keys of the compacted topic.
const KEYS: usize = 500;

/// Records that are deleted at the beginning of the first partition.
const DELETED: i64 = 100;

const GROUP: &str = "readers";

/// Everything is compacted at once, but for the newest records.
const COMPACTED: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("segment.bytes", "1048576"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("max.compaction.lag.ms", "1000"),
];

/// Only the newest megabytes stay.
const SHORT: [(&str, &str); 3] =
    [("retention.ms", "-1"), ("retention.bytes", "2097152"), ("segment.bytes", "1048576")];

/// Records a second of a producer that works all the time.
const RATE: u32 = 500;

/// The cluster that topics move from.
pub(super) struct Source<'a> {
    pub(super) bootstrap: String,
    /// Its brokers that are killed, each once.
    pub(super) victims: &'a mut [ApacheKafka],
}

impl<'a> Source<'a> {
    pub(super) fn of(brokers: &'a mut [ApacheKafka]) -> Self {
        let addresses: Vec<String> = brokers.iter().map(ApacheKafka::bootstrap).collect();
        Self { bootstrap: addresses.join(","), victims: brokers }
    }
}

pub(super) fn check(run: &mut Run, name: &str, mut source: Source<'_>, cluster: &mut Cluster) {
    let moved = migrate(run, &mut source, cluster);
    run.check(format_args!("topics move from {name}"), moved);
    if run.is_full() {
        let followed = follow_retention(&source.bootstrap, cluster);
        run.check(format_args!("a link goes on behind what {name} has deleted"), followed);
    }
}

/// Goal: nothing is lost, repeated or moved when topics leave Apache Kafka while they are written. Method: a producer and
/// transactions work while brokers of both sides are killed, and the logs are compared by offset after the cutover.
fn migrate(run: &mut Run, source: &mut Source<'_>, cluster: &mut Cluster) -> Result<()> {
    let orders = logs::create(&source.bootstrap, "orders", PARTITIONS, &CONFIGS)?;
    let copied = logs::create(&source.bootstrap, "orders-copied", PARTITIONS, &CONFIGS)?;
    let customers = logs::create(&source.bootstrap, "customers", 1, &COMPACTED)?;
    let count = 10_000;
    Client::FranzGo.produce(&orders, "early", Span { first: 0, count }, &CODECS)?;
    write_keys(&customers)?;
    logs::delete_before(&orders, DELETED)?;
    let read_there = read_in_group(&orders, usize::try_from(count - DELETED.unsigned_abs())?)?;

    let admin = Admin::of(cluster)?;
    admin.manual(&["link create"], &source.bootstrap)?.output()?;
    let here = [&orders, &copied, &customers].map(|topic| twin(topic, cluster.bootstrap()));
    wait_until("the topics are here", TIMEOUT, || {
        let status = admin.manual(&["link status"], "")?.output()?;
        Ok(here.iter().all(|topic| status.contains(&topic.name)))
    })?;
    let refused =
        Client::Confluent.produce(&here[0], "early", Span { first: 0, count: 1 }, &["none"]);
    ensure!(refused.is_err(), "a producer wrote to a linked topic");
    write_through_faults(run, source, cluster, [&orders, &copied])?;
    switch_over(cluster, &orders)?;

    run.check("`orders` is the same log", compare(&orders, &here[0], DELETED));
    run.check("`orders-copied` is the same log", compare(&copied, &here[1], 0));
    let (wanted, found) = (rows(&customers)?, rows(&here[2])?);
    ensure!(wanted == found, "the compacted topic has {} keys of {}", found.len(), wanted.len());
    run.check("the group goes on where it was", go_on(&here[0], &read_there));
    admin.manual(&["link verify", "--full"], "")?.output()?;
    admin.manual(&["link delete"], "")?.output()?;
    let import = admin.manual(&["import"], &source.bootstrap)?;
    import.args(["--prefix", "copy-", "--topics", "customers"]).output()?;
    let copy = Topic { name: "copy-customers".to_owned(), ..here[2].clone() };
    ensure!(rows(&copy)? == wanted, "the imported topic has other records");
    Ok(())
}

/// An idempotent producer writes `orders`, and transactions copy it, while brokers are killed.
fn write_through_faults(
    run: &Run,
    source: &mut Source<'_>,
    cluster: &mut Cluster,
    [orders, copied]: [&Topic; 2],
) -> Result<()> {
    // Transactions on three brokers of Kafka and a busy machine are slow, and have to keep up.
    let (rate, kills) =
        if source.victims.len() > 1 { (RATE / 10, 1) } else { (RATE, run.amount(2, 3)) };
    let writer = Client::Java.produce_until_told(orders, "writer", rate)?;
    writer.wait_for(100, TIMEOUT)?;
    // A single Kafka ends a transaction that it was killed in only after minutes.
    if let [only] = source.victims {
        only.kill()?;
        only.start_again()?;
    }
    let copier = Client::Java.copy(orders, &copied.name, "copier")?;
    let mut random = run.rng(1);
    let mut kill_here = || {
        (0..kills).try_for_each(|_| {
            pause(random.random_range(500..3_000));
            let victim = NODES[random.random_range(0..NODES.len())];
            cluster.kill(victim)?;
            pause(random.random_range(0..2_000));
            cluster.start_again(victim)
        })
    };
    kill_here()?;
    if let several @ [_, _, ..] = &mut *source.victims {
        for victim in several {
            victim.kill()?;
            kill_here()?;
            // Another broker has taken over.
            writer.wait_for_partitions(usize::try_from(PARTITIONS)?, TIMEOUT)?;
            victim.start_again()?;
            wait_until("Kafka is in sync again", TIMEOUT, || {
                let placements = Wire::connect(&orders.bootstrap)?.placements(&orders.name);
                Ok(placements
                    .is_ok_and(|all| all.iter().all(|p| p.in_sync.len() == p.replicas.len())))
            })?;
        }
    }
    writer.wait_for(writer.count() + 2 * usize::try_from(rate)?, TIMEOUT)?;
    writer.end()?;
    wait_for_copy(&copied.name, orders, &logs::ends(orders)?, || copier.diagnostics())?;
    copier.end()
}

/// Goal: producers that come here before the last one has left the source see no error that they do not retry. Method: an open
/// transaction holds the cutover back until producers with the settings of their libraries were refused here.
fn switch_over(cluster: &Cluster, there: &Topic) -> Result<()> {
    let here = twin(there, cluster.bootstrap());
    let mut last = Transaction::begin(&there.bootstrap, "last")?;
    last.write(&there.name, 3)?;
    let cutover = Admin::of(cluster)?.manual(&["link cutover"], "")?;
    let cutover = std::thread::spawn(|| cutover.output());
    // None of them is taken yet.
    let refusals = || {
        let pages = NODES.iter().map(|node| cluster.admin(*node, "/metrics"));
        let labels = ["api=\"Produce\""];
        anyhow::Ok(http::metric_sum(
            &pages.collect::<Result<String>>()?,
            "strandline_request_duration_seconds_count",
            &labels,
        ))
    };
    wait_until("the cutover has begun", TIMEOUT, || {
        let produced =
            Wire::connect(&here.bootstrap)?.produce_anywhere(&here.name, 0, &batch(1, 1, 1));
        Ok(produced.err().context("the topic is open too early")?.to_string().ends_with("error 19"))
    })?;
    let start = |client: Client| {
        let before = refusals()?;
        let producer = client.produce_with_defaults(&here, client.name(), RATE)?;
        wait_until("producers are refused", TIMEOUT, || Ok(refusals()? > before + 20.0))?;
        anyhow::Ok(producer)
    };
    let producers = [start(Client::Java)?, start(Client::Confluent)?];
    ensure!(producers.iter().all(|producer| producer.count() == 0), "the topic is open too early");
    last.commit()?;
    cutover.join().ok().context("the thread of the cutover has panicked")??;
    let ends = logs::ends(there)?;
    let end = |producer: Acks| {
        producer.wait_for(1_000, TIMEOUT)?;
        Ok((producer.producer().to_owned(), producer.end()?))
    };
    let acknowledged = producers.into_iter().map(end).collect::<Result<Vec<_>>>()?;
    let mut wanted = BTreeSet::new();
    for (name, acks) in acknowledged {
        wanted.extend(
            acks.into_iter()
                .map(|(sequence, partition, offset)| (partition, offset, name.clone(), sequence)),
        );
    }
    let mut found = BTreeSet::new();
    for reading in
        read_all(&here)?.iter().filter(|reading| reading.offset >= ends[&reading.partition])
    {
        let written = reading.identify()?;
        found.insert((reading.partition, reading.offset, written.producer, written.sequence));
    }
    ensure!(found == wanted, "{} new records, and {} were acknowledged", found.len(), wanted.len());
    Ok(())
}

/// Goal: retention in the source may overtake a link. Method: the link rests until the source has deleted more than was copied,
/// and then copies while more is written and deleted.
fn follow_retention(bootstrap: &str, cluster: &Cluster) -> Result<()> {
    let (admin, there) = (Admin::of(cluster)?, logs::create(bootstrap, "clicks", 1, &SHORT)?);
    let here = twin(&there, cluster.bootstrap());
    let overtake = |offset| {
        let mut wire = Wire::connect(bootstrap)?;
        for seed in 0..80 {
            wire.produce_anywhere(&there.name, 0, &batch(100, 1_000, seed))?;
        }
        wait_until("retention", TIMEOUT, || Ok(logs::offset(&there, 0, EARLIEST)? > offset))
    };
    let create = format!("link create clicks --from {bootstrap} --topics clicks");
    logs::write(&there, "early", 100)?;
    admin.run(&create)?;
    admin.wait_for_copies(&["clicks"])?;
    admin.run("link delete clicks")?;
    // A fetch that is under way may still bring records.
    overtake(100)?;
    let copied = logs::offset(&here, 0, LATEST)?;
    overtake(copied)?;
    admin.run(&create)?;
    overtake(logs::offset(&there, 0, LATEST)?)?;
    admin.wait_for_copies(&["clicks"])?;
    wait_until(
        "the log start follows",
        TIMEOUT,
        || Ok(logs::offset(&here, 0, EARLIEST)? > copied),
    )?;
    // Neither side deletes the last megabytes.
    logs::compare_batches(&there, &here, 0, logs::offset(&there, 0, LATEST)? - 1_500)?;
    admin.run("link delete clicks").map(drop)
}

/// Writes the same keys again and again, and waits until the first of them are gone.
fn write_keys(topic: &Topic) -> Result<()> {
    let written = 50_000;
    let row = |number| format!("key-{}\t{number:0100}\n", number % KEYS);
    let input: String = (0..written).map(row).collect();
    let command = Cmd::new(tools::kcat()?).args(["-P", "-b", &topic.bootstrap, "-t", &topic.name]);
    command.args(["-K", "\t"]).input(input).output()?;
    wait_until("compaction", TIMEOUT, || Ok(read_all(topic)?.len() < written / 2))
}

/// Offset and value by key.
type Rows = BTreeMap<Vec<u8>, (i64, Vec<u8>)>;

/// The last value of each key, and where it is.
fn rows(topic: &Topic) -> Result<Rows> {
    let mut rows = BTreeMap::new();
    for reading in sorted(read_all(topic)?) {
        let (key, value) = (reading.key().unwrap_or_default(), reading.value().unwrap_or_default());
        rows.insert(key.to_vec(), (reading.offset, value.to_vec()));
    }
    ensure!(rows.len() == KEYS, "{} has {} keys", topic.name, rows.len());
    Ok(rows)
}

type Places = BTreeSet<(i32, i64)>;

fn places(readings: &[Reading]) -> Places {
    readings.iter().map(|reading| (reading.partition, reading.offset)).collect()
}

fn read_in_group(topic: &Topic, count: usize) -> Result<Places> {
    let member = Client::Confluent.join(topic, GROUP)?;
    member.wait_for(count, TIMEOUT)?;
    Ok(places(&member.leave()?))
}

/// The group gets what it has not read in the source, and new records, each once.
fn go_on(topic: &Topic, read_there: &Places) -> Result<()> {
    let all = places(&read_all(topic)?);
    let left: Places = all.difference(read_there).copied().collect();
    let read_here = read_in_group(topic, left.len())?;
    ensure!(
        read_here == left,
        "the group read {} records instead of {}",
        read_here.len(),
        left.len()
    );
    Ok(())
}
