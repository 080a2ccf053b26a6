//! `cluster`: every client against three brokers, and groups that go on when their coordinator dies.

mod bad_days;
mod comeback;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use strandline_harness::batch::batch;
use strandline_harness::broker::refuses;
use strandline_harness::clients::{Client, Reading, Span, Topic};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::wire::{REQUEST_TIMED_OUT, Wire};

use self::comeback::Copied;
use super::clients::matrix;
use crate::shared::common::strandline;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "cluster",
    about: "three brokers: all clients, killed coordinators and leaders, lost majority, new addresses, refusals",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 180,
    needs: &[Need::Java, Need::Kcat, Need::Python, Need::Node, Need::Go, Need::Faketime],
    inputs: &[],
    run,
};

/// Clients whose groups lose their coordinator.
const CLIENTS: [Client; 3] = [Client::Java, Client::Confluent, Client::FranzGo];

/// Time between two restarts while clients work.
const CALM: Duration = Duration::from_secs(5);

/// Longest wait for a member to read what is there, over the death of its coordinator.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// Records have times of 2023: they must not fall to retention while they are read.
const FOREVER: [(&str, &str); 1] = [("retention.ms", "-1")];

fn run(run: &mut Run) -> Result<()> {
    bad_days::run(run)?;
    for client in Client::ALL {
        client.install()?;
    }
    if run.is_full() {
        clients_over_restarts(run)?;
    }
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let settings =
        [("replica.selector.class", selector), ("log.retention.check.interval.ms", "500")];
    let mut cluster = Cluster::start(&run.dir().join("failover"), &settings)?;
    for round in 0..run.amount(2, 10) {
        let leads = round % 2 == 1;
        let which = if leads { "the metadata leader" } else { "a coordinator" };
        let outcome = failover(run, &mut cluster, round, leads);
        run.check(format_args!("{which} dies, round {round}"), outcome);
    }
    run.check("a consumer reads in its rack", nearby(&mut cluster));
    run.check("lost majority", lost_majority(&mut cluster));
    run.check("a broker without its directory", lost_directory(&mut cluster));
    for copied in [Copied::Stopped, Copied::Running] {
        let outcome = comeback::older_copy(&mut cluster, copied);
        run.check(format_args!("an older copy of one directory, {copied:?}"), outcome);
    }
    run.check("a clock that was wrong from the start", comeback::fast_clock(&mut cluster));
    run.check("clean stop", cluster.stop());
    Ok(())
}

/// Every client reads what every other wrote while one broker after the other is killed and started again.
fn clients_over_restarts(run: &mut Run) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("clients"), &[])?;
    let bootstrap = cluster.bootstrap().to_owned();
    matrix::create_topic(&bootstrap)?;
    let running = AtomicBool::new(true);
    std::thread::scope(|scope| {
        let restarts = scope.spawn(|| {
            for node in NODES.into_iter().cycle() {
                if !running.load(Ordering::Relaxed) {
                    break;
                }
                cluster.kill(node)?;
                cluster.start_again(node)?;
                cluster.wait_for_live(NODES.len())?;
                std::thread::sleep(CALM);
            }
            cluster.stop()
        });
        let outcome = matrix::run(run, &bootstrap, Client::is_idempotent);
        running.store(false, Ordering::Relaxed);
        restarts.join().map_err(|_| anyhow::anyhow!("a restart panicked"))??;
        outcome
    })
}

/// Leaders send a consumer to the replica in its rack, which answers it (KIP-392).
fn nearby(cluster: &mut Cluster) -> Result<()> {
    let (near, rack, topic) = (NODES[1], "near", "nearby");
    cluster.kill(near)?;
    cluster.set(near, "broker.rack", rack)?;
    cluster.start_again(near)?;
    cluster.wait_for_live(NODES.len())?;
    let mut wire = Wire::connect(cluster.bootstrap())?;
    wire.create_topic(topic, 3, &FOREVER)?;
    let addresses: Vec<&str> = cluster.bootstrap().split(',').collect();
    for partition in 0..3 {
        let written = addresses.iter().map(|address| {
            let (error, _) =
                Wire::connect(address)?.produce(topic, partition, &batch(1, 100, 1))?;
            Ok(u32::from(error == 0))
        });
        ensure!(written.sum::<Result<u32>>()? == 1, "one broker leads partition {partition}");
    }
    let deadline = Instant::now() + READ_TIMEOUT;
    loop {
        let mut sent_there = 0;
        let mut read_there = 0;
        for partition in 0..3 {
            for (node, address) in NODES.into_iter().zip(&addresses) {
                let mut wire = Wire::connect(address)?;
                let (error, preferred, bytes) = wire.fetch_in_rack(topic, partition, rack)?;
                ensure!(error == 0, "broker {node}, partition {partition}: error {error}");
                sent_there += u32::from(preferred == near && bytes == 0);
                read_there += u32::from(node == near && bytes > 0);
            }
        }
        // It leads one of them itself.
        if (sent_there, read_there) == (2, 3) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "{sent_there} sent there, {read_there} read there");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Kills the coordinator of three groups while they read partitions of the other brokers.
fn failover(run: &mut Run, cluster: &mut Cluster, round: usize, leads: bool) -> Result<()> {
    let controller = cluster.controller()?;
    let others = || NODES.into_iter().filter(|node| *node != controller);
    let victim = if leads { controller } else { others().next().context("three brokers")? };
    let survivors: Vec<i32> = NODES.into_iter().filter(|node| *node != victim).collect();
    let placed = [&survivors[..], &survivors[..]].concat();
    let count = run.amount(2_000, 20_000);
    let mut groups = Vec::new();
    // With the classic protocol, and with the consumer protocol.
    let both = CLIENTS.into_iter().flat_map(|client| [(client, false), (client, true)]);
    let mut protocols = Vec::new();
    for (client, is_next) in both {
        let name = format!("{}-{is_next}-{round}", client.name());
        let name = coordinated_by(cluster, victim, &name)?;
        protocols.push(is_next);
        let mut wire = Wire::connect(cluster.bootstrap())?;
        wire.create_topic_on(&name, &placed, &FOREVER)?;
        groups.push((client, Topic { bootstrap: cluster.bootstrap().to_owned(), name }));
    }
    let write = |first| {
        let span = Span { first, count };
        let topics = groups.iter();
        let mut written =
            topics.map(|(_, topic)| Client::FranzGo.produce(topic, "writer", span, &["lz4"]));
        written.try_for_each(std::convert::identity)
    };
    write(0)?;
    let wanted = usize::try_from(count)?;
    let mut members = Vec::new();
    for ((client, topic), is_next) in groups.iter().zip(protocols) {
        let member = match is_next {
            true => client.join_next(topic, &topic.name)?,
            false => client.join(topic, &topic.name)?,
        };
        member.wait_for(wanted, READ_TIMEOUT).context("before the death")?;
        members.push(member);
    }
    let watching = AtomicBool::new(true);
    std::thread::scope(|scope| {
        let watchers: Vec<_> = groups
            .iter()
            .map(|(_, topic)| scope.spawn(|| watch_offsets(topic, &watching)))
            .collect();
        let died = Instant::now();
        let read = cluster.kill(victim).and_then(|()| write(count)).and_then(|()| {
            members.iter().try_for_each(|member| member.wait_for(2 * wanted, READ_TIMEOUT))
        });
        run.note(format_args!(
            "members had read everything {:.1?} after the death",
            died.elapsed()
        ));
        watching.store(false, Ordering::Relaxed);
        for watcher in watchers {
            watcher.join().map_err(|_| anyhow::anyhow!("a watcher panicked"))??;
        }
        read
    })?;
    for ((client, topic), member) in groups.iter().zip(members) {
        let readings = member.leave()?;
        let mut next = BTreeMap::new();
        for reading in &readings {
            let end = next.entry(reading.partition).or_insert(0);
            *end = reading.offset.saturating_add(1).max(*end);
        }
        let committed =
            Wire::connect(&topic.bootstrap)?.committed_offsets(&topic.name, &topic.name)?;
        ensure!(committed == next, "{}: committed {committed:?}, read {next:?}", client.name());
        read_everything(*client, &readings, 2 * wanted)?;
    }
    cluster.start_again(victim)?;
    cluster.wait_for_live(NODES.len())
}

/// Every record once; franz-go leaves the group at the first connection that is refused, and begins again at what is
/// committed.
fn read_everything(client: Client, readings: &[Reading], wanted: usize) -> Result<()> {
    let distinct: BTreeSet<_> = readings.iter().map(|r| (r.partition, r.offset)).collect();
    let (name, read) = (client.name(), readings.len());
    ensure!(distinct.len() == wanted, "{name} read {} records", distinct.len());
    ensure!(client == Client::FranzGo || read == wanted, "{name} read {read} records");
    Ok(())
}

/// A name like `stem` of a group that `node` coordinates.
fn coordinated_by(cluster: &Cluster, node: i32, stem: &str) -> Result<String> {
    let mut wire = Wire::connect(cluster.bootstrap())?;
    for number in 0..1_000 {
        let name = format!("{stem}-{number}");
        if wire.coordinator(&name)? == node {
            return Ok(name);
        }
    }
    bail!("broker {node} coordinates nothing")
}

/// Committed offsets never go back (I14).
fn watch_offsets(topic: &Topic, watching: &AtomicBool) -> Result<()> {
    let mut last: BTreeMap<i32, i64> = BTreeMap::new();
    while watching.load(Ordering::Relaxed) {
        // While the coordinator moves there is no answer, which is fine.
        let committed = Wire::connect(&topic.bootstrap)
            .and_then(|mut wire| wire.committed_offsets(&topic.name, &topic.name));
        for (partition, offset) in committed.unwrap_or_default() {
            let before = last.insert(partition, offset).unwrap_or(0);
            ensure!(
                offset >= before,
                "{}-{partition} went back from {before} to {offset}",
                topic.name
            );
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Commands that succeed without a change if the broker knows their topic.
fn confirmations(cluster: &Cluster, node: i32) -> Result<[Cmd; 2]> {
    let create = strandline("topic create known --if-not-exists -b")?.arg(cluster.address(node)?);
    let apply = strandline("apply -f - --admin")?.arg(cluster.admin_address(node)?);
    Ok([create, apply.input("topics:\n  known: {}\n")])
}

/// Without a majority nothing changes, and clients are told to try again; with it everything goes on.
fn lost_majority(cluster: &mut Cluster) -> Result<()> {
    let controller = cluster.controller()?;
    let victims: Vec<i32> = NODES.into_iter().filter(|node| *node != controller).collect();
    for command in confirmations(cluster, controller)? {
        command.output()?;
    }
    for victim in &victims {
        cluster.kill(*victim)?;
    }
    let mut wire = Wire::connect(cluster.bootstrap())?;
    let error = wire.create_topic("without-majority", 1, &[]).err().context("it was created")?;
    let expected = format!("error {REQUEST_TIMED_OUT}");
    ensure!(error.to_string().contains(&expected), "{error}");
    // The others could have deleted the topic meanwhile.
    for command in confirmations(cluster, controller)? {
        let finished = command.finish()?;
        ensure!(finished.status.and_then(|status| status.code()) == Some(1), "{}", finished.all());
    }
    // A start waits for the others.
    let (first, second) = (victims[0], victims[1]);
    cluster.start_again(first)?;
    cluster.start_again(second)?;
    cluster.wait_for_live(NODES.len())?;
    Wire::connect(cluster.bootstrap())?.create_topic("with-majority", 3, &[])
}

fn lost_directory(cluster: &mut Cluster) -> Result<()> {
    let controller = cluster.controller()?;
    // The first broker has nobody to join.
    let others = NODES.into_iter().skip(1);
    let victim = others.into_iter().find(|node| *node != controller).context("three brokers")?;
    cluster.kill(victim)?;
    let data = cluster.data().join(format!("node-{victim}"));
    let aside = cluster.data().join("aside");
    std::fs::rename(&data, &aside)?;
    std::fs::create_dir(&data)?;
    std::fs::rename(aside.join("certificates"), data.join("certificates"))?;
    refuses(cluster.start_command(victim), "another data directory")?;
    std::fs::rename(data.join("certificates"), aside.join("certificates"))?;
    std::fs::remove_dir_all(&data)?;
    std::fs::rename(&aside, &data)?;
    cluster.start_again(victim)?;
    cluster.wait_for_live(NODES.len())
}
