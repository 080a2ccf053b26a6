//! Workers that share one partition with three replicas, with and without order per key.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::http;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::replicated::start;
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{
    IN_FLIGHT, ShareGroup, ShareWorker, check, consume_while, create_replicated_topic, frame,
};
use crate::machine::wait_until_disk_is_quiet;
use crate::row::{Row, Target};
use crate::system::{System, node_admin_address};
use crate::warm::{self, Pass, Running, Writes};

const WORKERS: usize = 16;
const KEYS: u64 = 1_000;
const RECORD_BYTES: usize = 1_024;
pub(super) const SMALL_RECORD_BYTES: usize = 100;
const BATCH_RECORDS: usize = 62;
const POLL_RECORDS: i32 = 20;
const DEFAULT_POLL_RECORDS: i32 = 500;
const WORK: Duration = Duration::from_millis(10);

/// The backlogs with and without work. A measurement ends early if they are finished.
const BATCHES: usize = 1_000;
const BATCHES_WITHOUT_WORK: usize = 12_000;

const TIME: Duration = Duration::from_secs(8);
const TIME_WITHOUT_WORK: Duration = Duration::from_secs(3);

const HTTP_TIMEOUT: Duration = Duration::from_secs(60);

/// One share group on one topic.
#[derive(Debug, Clone, Copy)]
struct Queue<'a> {
    topic: &'a str,
    is_ordered: bool,
    work: Duration,
    /// The most records of a fetch.
    records: i32,
}

#[derive(Debug, Clone, Copy, Default)]
struct Worked {
    records: f64,
    bytes: f64,
    seconds: f64,
}

impl Worked {
    fn rate(&self) -> f64 {
        self.records / self.seconds
    }

    fn received_per_byte(&self) -> f64 {
        self.bytes / (self.records * RECORD_BYTES as f64)
    }
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let cluster = start(run, &run.strandline, true, None)?;
    fill(&cluster, ("keys", KEYS), BATCHES, RECORD_BYTES)?;
    fill(&cluster, ("key", 1), BATCHES, RECORD_BYTES)?;
    wait_until_disk_is_quiet(&run.dir)?;
    let plain = Queue { topic: "keys", is_ordered: false, work: WORK, records: POLL_RECORDS };
    let ordered = Queue { is_ordered: true, ..plain };
    let queues = [plain, ordered, Queue { topic: "key", ..ordered }];
    let (mut worked, mut classic, mut http) = ([const { Vec::new() }; 3], Vec::new(), Vec::new());
    for round in 0..run.rounds() {
        for at in (round..round + queues.len()).map(|at| at % queues.len()) {
            worked[at].push(queues[at].measure(&cluster, &format!("group-{round}-{at}"), TIME)?);
        }
        classic.push(classic_rate(&cluster)?);
        http.push(http_rate(&cluster, &format!("http-{round}"))?);
    }
    let [plain, ordered, single] =
        worked.each_ref().map(|all| all.iter().map(Worked::rate).collect::<Vec<_>>());
    let rate = |metric: &str, rates, target| Row::new(metric, "1/s", rates, &[], target);
    let bytes = |metric: &str, all: &[Worked]| {
        let ratios: Vec<_> = all.iter().map(Worked::received_per_byte).collect();
        Row::new(metric, "ratio", &ratios, &[], Target::AtMost(2.0))
    };
    Ok(vec![
        rate(
            "key order: 1,000 keys, against no order",
            &ordered,
            Target::OfLimitAtLeast(0.7, &plain),
        ),
        rate(
            "key order: against a classic group",
            &ordered,
            Target::OfLimitAtLeast(10.0, &classic),
        ),
        rate(
            "key order: over HTTP, against Kafka's protocol",
            &http,
            Target::OfLimitAtLeast(0.5, &ordered),
        ),
        rate("key order: one key", &single, Target::AtLeast(0.0)),
        bytes("key order: bytes received per byte, 1,000 keys", &worked[1]),
        bytes("key order: bytes received per byte, one key", &worked[2]),
    ])
}

/// Workers that do nothing, so that the brokers limit them, in both systems.
pub(crate) fn without_order(run: &Run) -> Result<Vec<Row>> {
    let prepare = |system: &dyn System| -> Result<Running> {
        let cluster = start(run, system, false, None)?;
        fill(&cluster, ("keys", KEYS), BATCHES_WITHOUT_WORK, SMALL_RECORD_BYTES).map(|()| cluster)
    };
    let (clusters, mut groups) = ([prepare(&run.strandline)?, prepare(&*run.other)?], 0);
    wait_until_disk_is_quiet(&run.dir)?;
    let mut row = |records: i32| {
        let queue = Queue { topic: "keys", is_ordered: false, work: Duration::ZERO, records };
        let pass = |at: usize| {
            groups += 1;
            let worked =
                queue.measure(&clusters[at], &format!("group-{groups}"), TIME_WITHOUT_WORK)?;
            Ok(Pass { work: worked.records / 1e6, figure: worked.rate() })
        };
        let series = warm::measure(run, &clusters.each_ref(), Writes::Few, pass, |_| Ok(()))?;
        let metric = format!("share group without order or work, {records} records per fetch");
        let target = Target::RatioAtLeast(if run.other.is_kafka() { 2.0 } else { 1.0 });
        Ok(series[0].row(&series[1..], &metric, "1/s", |it| &it.figures, target))
    };
    [POLL_RECORDS, DEFAULT_POLL_RECORDS].into_iter().map(&mut row).collect()
}

/// Writes uncompressed records with random keys to the first partition of a new topic, which the first
/// broker leads. The other partitions stay empty, and keep the balancer from moving that leadership.
pub(super) fn fill(
    cluster: &Running,
    (topic, keys): (&str, u64),
    batches: usize,
    record_bytes: usize,
) -> Result<()> {
    create_replicated_topic(&cluster.brokers, topic, 3, &[("retention.ms", "-1")])?;
    let (mut connection, mut random) = (Connection::open(cluster.bootstrap())?, 1_u64);
    let (value, mut in_flight) = (vec![b'v'; record_bytes], VecDeque::new());
    for _ in 0..batches {
        let mut builder = RecordBatchBuilder::default();
        for _ in 0..BATCH_RECORDS {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let key = ((random >> 33) % keys).to_string();
            builder.append(1, Some(key.as_bytes()), Some(&value), &[])?;
        }
        let mut frame = frame(topic, 0, &builder.build()?)?;
        in_flight.push_back((connection.send(&mut frame)?, frame));
        if in_flight.len() == IN_FLIGHT
            && let Some((id, frame)) = in_flight.pop_front()
        {
            check(&mut connection, id, &frame)?;
        }
    }
    in_flight.into_iter().try_for_each(|(id, frame)| check(&mut connection, id, &frame))
}

/// A classic group gives the partition to one of its members, so the others do not matter.
fn classic_rate(cluster: &Running) -> Result<f64> {
    let (started, mut done) = (Instant::now(), 0_u64);
    consume_while(cluster.bootstrap().into(), "keys", [(0, 0..i64::MAX)].into(), |fetched, _| {
        while done < fetched.records && started.elapsed() < TIME / 4 {
            std::thread::sleep(WORK);
            done += 1;
        }
        started.elapsed() < TIME / 4
    })?;
    Ok(done as f64 / started.elapsed().as_secs_f64())
}

/// The workers of an ordered queue, spread over the admin ports of all brokers.
fn http_rate(cluster: &Running, queue: &str) -> Result<f64> {
    let post = |worker: usize, path: &str, body: Value| -> Result<Value> {
        let address = node_admin_address(cluster.dir.path(), worker % cluster.brokers.len())?;
        let (status, text) = http::request(
            &address,
            &format!("POST /v1/queues{path}"),
            &body.to_string(),
            HTTP_TIMEOUT,
        )?;
        ensure!(status < 300, "status {status}: {text}");
        Ok(serde_json::from_str(&text)?)
    };
    post(0, "", json!({ "queue": queue, "topic": "keys", "ordered": true }))?;
    let started = Instant::now();
    let work = |worker| -> Result<f64> {
        let mut done = 0;
        while started.elapsed() < TIME {
            let received = post(
                worker,
                &format!("/{queue}/receive"),
                json!({ "max_records": POLL_RECORDS, "wait_ms": 100 }),
            )?;
            let receipts: Vec<_> = received["records"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|it| &it["receipt"])
                .collect();
            if !receipts.is_empty() {
                receipts.iter().for_each(|_| std::thread::sleep(WORK));
                let answer =
                    post(worker, &format!("/{queue}/acknowledge"), json!({ "accept": receipts }))?;
                ensure!(answer["refused"] == json!([]), "{answer}");
                done += receipts.len();
            }
        }
        Ok(done as f64)
    };
    let done: Result<f64> = std::thread::scope(|scope| {
        let workers: Vec<_> =
            (0..WORKERS).map(|worker| scope.spawn(move || work(worker))).collect();
        workers.into_iter().map(|worker| worker.join().expect("no worker panics")).sum()
    });
    Ok(done? / started.elapsed().as_secs_f64())
}

impl Queue<'_> {
    fn measure(self, cluster: &Running, name: &str, time: Duration) -> Result<Worked> {
        let Self { topic, is_ordered, .. } = self;
        let leader = &cluster.leaders(topic)?[0];
        let workers = ShareGroup { leader, name, topic, is_ordered }.join(WORKERS, self.records)?;
        let started = Instant::now();
        let work = |worker| self.work(worker, started + time);
        let parts: Result<Vec<_>> = std::thread::scope(|scope| {
            let workers: Vec<_> = workers.into_iter().map(|it| scope.spawn(|| work(it))).collect();
            workers.into_iter().map(|worker| worker.join().expect("no worker panics")).collect()
        });
        let mut sum = Worked { seconds: started.elapsed().as_secs_f64(), ..Worked::default() };
        for part in parts? {
            sum.records += part.records;
            sum.bytes += part.bytes;
        }
        Ok(sum)
    }

    fn work(self, mut worker: ShareWorker, end: Instant) -> Result<Worked> {
        let (mut worked, mut empty_fetches) = (Worked::default(), 0);
        // The first fetch without records may only have acknowledged some. The second has waited.
        let is_drained =
            |worked: Worked, empty| self.work.is_zero() && worked.records > 0.0 && empty > 1;
        while Instant::now() < end && !is_drained(worked, empty_fetches) {
            let delivered = worker.fetch()?;
            (0..delivered.records).for_each(|_| std::thread::sleep(self.work));
            worked.records += f64::from(delivered.records);
            worked.bytes += delivered.bytes as f64;
            empty_fetches = if delivered.records == 0 { empty_fetches + 1 } else { 0 };
        }
        Ok(worked)
    }
}
