//! Small operations with three replicas: single records, offset commits, transactions, and the
//! acknowledgements of a share group. Each client has one in flight.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};

use super::key_order::{SMALL_RECORD_BYTES, fill};
use super::replicated::start;
use super::{TOPIC, share_of};
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{
    Coordinator, ShareGroup, ShareWorker, TransactionalProducer, batch, check,
    create_replicated_topic, frame,
};
use crate::machine::wait_until_disk_is_quiet;
use crate::pause;
use crate::process::{system_calls, wake_ups};
use crate::row::{Row, Target};
use crate::system::System;
use crate::warm::{self, Pass, Running, Writes};

const PARTITIONS: i32 = 12;
const MANY_CLIENTS: usize = 32;

/// The backlog of the share groups, which is more than a pass reads.
const QUEUE: &str = "queue";
const QUEUE_BATCHES: usize = 2_000;

/// A pass begins with a time that is not measured, in which connections and groups settle.
const LEAD_IN: Duration = Duration::from_millis(300);
const TIME: Duration = Duration::from_secs(2);

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// The last version with topic names.
const OFFSET_COMMIT_VERSION: i16 = 9;

/// Does one operation, and fails unless that has succeeded.
type Client = Box<dyn FnMut() -> Result<()> + Send>;

struct Operation {
    name: &'static str,
    connect: fn(&Running, usize) -> Result<Vec<Client>>,
    /// Of all three brokers, with one client.
    wake_ups_max: f64,
}

const OPERATIONS: [Operation; 4] = [
    Operation { name: "single records", connect: producers, wake_ups_max: 30.0 },
    Operation { name: "offset commits", connect: committers, wake_ups_max: 30.0 },
    Operation { name: "transactions", connect: transactional_producers, wake_ups_max: 150.0 },
    Operation { name: "share acknowledgements", connect: share_workers, wake_ups_max: 35.0 },
];

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let prepare = |system: &dyn System| -> Result<Running> {
        let cluster = start(run, system, false, None)?;
        create_replicated_topic(&cluster.brokers, TOPIC, PARTITIONS, &[])?;
        fill(&cluster, (QUEUE, 1), QUEUE_BATCHES, SMALL_RECORD_BYTES).map(|()| cluster)
    };
    let clusters = [prepare(&run.strandline)?, prepare(&*run.other)?];
    wait_until_disk_is_quiet(&run.dir)?;
    let (clusters, mut rows) = (clusters.each_ref(), Vec::new());
    for operation in &OPERATIONS {
        eprintln!("  {}", operation.name);
        // Many clients come first, because they warm a JVM sooner.
        for clients in [MANY_CLIENTS, 1] {
            rows.extend(operation.compare(run, &clusters, clients)?);
        }
        rows.extend(operation.count(&clusters)?);
    }
    Ok(rows)
}

impl Operation {
    /// The latency of one client or the rate of many, and the CPU time.
    fn compare(&self, run: &Run, clusters: &[&Running], count: usize) -> Result<[Row; 2]> {
        let pass = |at: usize| {
            let mut clients = (self.connect)(clusters[at], count)?;
            let early = repeat(&mut clients, LEAD_IN)?.len();
            let started = Instant::now();
            let latencies = repeat(&mut clients, TIME)?;
            let rate = latencies.len() as f64 / started.elapsed().as_secs_f64();
            let figure = if count == 1 { share_of(&latencies, 0.5) } else { rate };
            Ok(Pass { work: (early + latencies.len()) as f64 / 1e6, figure })
        };
        let series = warm::measure(run, clusters, Writes::Few, pass, |_| Ok(()))?;
        let (ours, others) = (&series[0], &series[1..]);
        let (clients, what, unit, target) = match count {
            1 => ("one client".to_owned(), "p50", "ms", Target::RatioAtMost(1.2)),
            _ => (format!("{count} clients"), "rate", "1/s", Target::RatioAtLeast(2.0)),
        };
        let metric = |what: &str| format!("{}, {clients}: {what}", self.name);
        Ok([
            ours.row(others, &metric(what), unit, |it| &it.figures, target),
            ours.row(others, &metric("CPU"), "µs", |it| &it.cpu, Target::RatioAtMost(1.0)),
        ])
    }

    /// What the brokers do for each operation of one client.
    fn count(&self, clusters: &[&Running]) -> Result<[Row; 2]> {
        let mut counts = Vec::new();
        for (at, cluster) in clusters.iter().enumerate() {
            pause::all_but(clusters, at)?;
            let (mut client, pids) = ((self.connect)(cluster, 1)?, cluster.pids());
            repeat(&mut client, LEAD_IN)?;
            let before = wake_ups(&pids)?;
            let done = repeat(&mut client, TIME)?.len() as f64;
            let woken = wake_ups(&pids)?.saturating_sub(before) as f64 / done;
            // In a window of its own, because counting costs CPU time.
            let (calls, traced) = system_calls(&pids, || repeat(&mut client, TIME))?;
            counts.push([woken, calls as f64 / traced.len() as f64]);
        }
        let row = |what, at: usize, target| {
            let metric = format!("{}, one client: {what}", self.name);
            let mut row = Row::new(metric, "count", &[counts[0][at]], &[counts[1][at]], target);
            // The passes before have warmed Kafka.
            row.is_warm = true;
            row
        };
        Ok([
            row("wake-ups", 0, Target::AtMost(self.wake_ups_max)),
            row("system calls", 1, Target::RatioAtMost(1.0)),
        ])
    }
}

/// Returns the milliseconds of all operations. Each client has a thread, because a transaction has
/// several steps.
fn repeat(clients: &mut [Client], time: Duration) -> Result<Vec<f64>> {
    let end = Instant::now() + time;
    let run = |client: &mut Client| {
        let mut latencies = Vec::new();
        while Instant::now() < end {
            let started = Instant::now();
            client()?;
            latencies.push(started.elapsed().as_secs_f64() * 1e3);
        }
        Ok(latencies)
    };
    let all: Result<Vec<_>> = std::thread::scope(|scope| {
        let threads: Vec<_> = clients.iter_mut().map(|it| scope.spawn(move || run(it))).collect();
        threads.into_iter().map(|thread| thread.join().expect("no client panics")).collect()
    });
    Ok(all?.concat())
}

/// A name that no earlier pass has used.
fn new_name() -> String {
    static NAMES: AtomicUsize = AtomicUsize::new(0);
    format!("small-{}", NAMES.fetch_add(1, Relaxed))
}

/// A partition for each of so many clients, with the address of its leader.
fn places(cluster: &Running, count: usize) -> Result<Vec<(i32, String)>> {
    let partitions = (0..).zip(cluster.leaders(TOPIC)?).collect::<Vec<_>>();
    Ok(partitions.into_iter().cycle().take(count).collect())
}

fn producers(cluster: &Running, count: usize) -> Result<Vec<Client>> {
    let connect = |(partition, leader): (i32, String)| -> Result<Client> {
        let mut frame = frame(TOPIC, partition, &batch(SMALL_RECORD_BYTES, 1)?)?;
        let mut connection = Connection::open(&leader)?;
        Ok(Box::new(move || {
            let id = connection.send(&mut frame)?;
            check(&mut connection, id, &frame)
        }))
    };
    places(cluster, count)?.into_iter().map(connect).collect()
}

/// Each client has a group of its own.
fn committers(cluster: &Running, count: usize) -> Result<Vec<Client>> {
    (0..count).map(|_| committer(cluster.bootstrap(), &new_name())).collect()
}

fn committer(bootstrap: &str, group: &str) -> Result<Client> {
    let mut coordinator = Coordinator::of_group(bootstrap, group)?;
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let mut request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: TOPIC.into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    };
    Ok(Box::new(move || {
        request.topics[0].partitions[0].committed_offset += 1;
        let code = |it: &OffsetCommitResponse| it.topics[0].partitions[0].error_code;
        coordinator.call(&request, OFFSET_COMMIT_VERSION, code).map(drop)
    }))
}

/// Each transaction has one record.
fn transactional_producers(cluster: &Running, count: usize) -> Result<Vec<Client>> {
    let connect = |(partition, leader): (i32, String)| -> Result<Client> {
        let mut producer = TransactionalProducer::start(&leader, new_name(), TOPIC)?;
        Ok(Box::new(move || producer.transact(&[partition], 1).map(drop)))
    };
    places(cluster, count)?.into_iter().map(connect).collect()
}

/// All clients share one partition. Each request accepts one record, and takes the next.
fn share_workers(cluster: &Running, count: usize) -> Result<Vec<Client>> {
    let (leader, name) = (&cluster.leaders(QUEUE)?[0], &new_name());
    let workers = ShareGroup { leader, name, topic: QUEUE, is_ordered: false }.join(count, 1)?;
    let client = |mut worker: ShareWorker| -> Client {
        Box::new(move || {
            let deadline = Instant::now() + DELIVERY_TIMEOUT;
            while worker.fetch()?.records == 0 {
                ensure!(Instant::now() < deadline, "the share group gets no records");
            }
            Ok(())
        })
    };
    Ok(workers.into_iter().map(client).collect())
}
