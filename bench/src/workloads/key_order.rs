//! Workers that share one partition with three replicas, with and without order per key.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::http;
use strandline_harness::wire::Wire;
use strandline_protocol::Uuid;
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::replicated::start;
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{check, consume_while, create_replicated_topic, frame, set_config};
use crate::row::{Row, Target};
use crate::system::{System, node_admin_address};
use crate::warm::{self, Pass, Running};

const WORKERS: usize = 16;
const KEYS: u64 = 1_000;
const RECORD_BYTES: usize = 1_024;
const BATCH_RECORDS: usize = 62;
const POLL_RECORDS: i32 = 20;
const DEFAULT_POLL_RECORDS: i32 = 500;
const WORK: Duration = Duration::from_millis(10);

/// The backlogs with and without work. A measurement ends early if they are finished.
const BATCHES: usize = 1_000;
const BATCHES_WITHOUT_WORK: usize = 12_000;

const TIME: Duration = Duration::from_secs(8);
const TIME_WITHOUT_WORK: Duration = Duration::from_secs(3);

const JOIN_TIMEOUT: Duration = Duration::from_secs(60);

const GROUP_RESOURCE: i8 = 32;
const RECORD_LIMIT: i8 = 1;
const ACCEPT: i8 = 1;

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
    fill(&cluster, "keys", KEYS, BATCHES)?;
    fill(&cluster, "key", 1, BATCHES)?;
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
        let cluster = start(run, system, true, None)?;
        fill(&cluster, "keys", KEYS, BATCHES_WITHOUT_WORK).map(|()| cluster)
    };
    let (clusters, mut groups) = ([prepare(&run.strandline)?, prepare(&*run.other)?], 0);
    let mut row = |records: i32| {
        let queue = Queue { topic: "keys", is_ordered: false, work: Duration::ZERO, records };
        let pass = |at: usize| {
            groups += 1;
            let worked =
                queue.measure(&clusters[at], &format!("group-{groups}"), TIME_WITHOUT_WORK)?;
            Ok(Pass { work: worked.records / 1e6, figure: worked.rate() })
        };
        let series = warm::measure(run, &clusters.each_ref(), pass, |_| Ok(()))?;
        let metric = format!("share group without order or work, {records} records per fetch");
        let target = Target::RatioAtLeast(if run.other.is_kafka() { 2.0 } else { 1.0 });
        Ok(series[0].row(&series[1..], &metric, "1/s", |it| &it.figures, target))
    };
    [POLL_RECORDS, DEFAULT_POLL_RECORDS].into_iter().map(&mut row).collect()
}

/// Writes uncompressed records with random keys to the first partition of a new topic, which the first
/// broker leads. The other partitions stay empty, and keep the balancer from moving that leadership.
fn fill(cluster: &Running, topic: &str, keys: u64, batches: usize) -> Result<()> {
    create_replicated_topic(&cluster.brokers, topic, 3, &[("retention.ms", "-1")])?;
    let (mut connection, mut random) = (Connection::open(cluster.bootstrap())?, 1_u64);
    for _ in 0..batches {
        let mut builder = RecordBatchBuilder::default();
        for _ in 0..BATCH_RECORDS {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let key = ((random >> 33) % keys).to_string();
            builder.append(1, Some(key.as_bytes()), Some(&[b'v'; RECORD_BYTES]), &[])?;
        }
        let mut frame = frame(topic, 0, &builder.build()?)?;
        let id = connection.send(&mut frame)?;
        check(&mut connection, id, &frame)?;
    }
    Ok(())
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
            JOIN_TIMEOUT,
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
    fn measure(self, cluster: &Running, group: &str, time: Duration) -> Result<Worked> {
        let leader = cluster.bootstrap();
        let mut connection = Connection::open(leader)?;
        set_config(&mut connection, GROUP_RESOURCE, group, "share.auto.offset.reset", "earliest")?;
        if self.is_ordered {
            set_config(&mut connection, GROUP_RESOURCE, group, "share.ordering", "key")?;
        }
        let members: Vec<_> = (0..WORKERS).map(|number| format!("worker-{number}")).collect();
        let mut topic_id = Uuid::default();
        for member in &members {
            topic_id = self.join(leader, group, member)?;
        }
        let started = Instant::now();
        let work = |member| {
            self.work(leader, request(group, member, topic_id, self.records), started + time)
        };
        let parts: Result<Vec<_>> = std::thread::scope(|scope| {
            let workers: Vec<_> = members.iter().map(|it| scope.spawn(|| work(it))).collect();
            workers.into_iter().map(|worker| worker.join().expect("no worker panics")).collect()
        });
        let mut sum = Worked { seconds: started.elapsed().as_secs_f64(), ..Worked::default() };
        for part in parts? {
            sum.records += part.records;
            sum.bytes += part.bytes;
        }
        Ok(sum)
    }

    /// Returns the topic's id. A measurement is shorter than a session, so no later heartbeat is needed.
    fn join(self, bootstrap: &str, group: &str, member: &str) -> Result<Uuid> {
        let mut request = ShareGroupHeartbeatRequest {
            group_id: group.into(),
            member_id: member.into(),
            subscribed_topic_names: Some(vec![self.topic.into()]),
            ..Default::default()
        };
        let (mut wire, deadline) = (Wire::connect(bootstrap)?, Instant::now() + JOIN_TIMEOUT);
        // Kafka creates its internal topics first, and assigns a partition once its state is stored.
        loop {
            let response = wire.coordinator(group).and_then(|coordinator| {
                Connection::open(&wire.brokers()?[&coordinator])?.call(&request, 1)
            });
            if let Ok(response) = &response
                && response.error_code == 0
            {
                request.member_epoch = response.member_epoch;
                if let Some(topic) =
                    response.assignment.iter().flat_map(|it| &it.topic_partitions).next()
                {
                    return Ok(topic.topic_id);
                }
            }
            ensure!(Instant::now() < deadline, "no assignment: {response:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// As Java's consumer, it sends its acknowledgements with its next fetch.
    fn work(self, leader: &str, mut request: ShareFetchRequest, end: Instant) -> Result<Worked> {
        let (mut connection, mut worked) = (Connection::open(leader)?, Worked::default());
        while Instant::now() < end {
            let response = connection.call(&request, 2)?;
            ensure!(response.error_code == 0, "a share fetch has failed: {response:?}");
            request.share_session_epoch += 1;
            let accepted = &mut request.topics[0].partitions[0].acknowledgement_batches;
            if accepted.is_empty()
                && worked.records > 0.0
                && response.responses.is_empty()
                && self.work.is_zero()
            {
                break;
            }
            accepted.clear();
            for found in response.responses.iter().flat_map(|topic| &topic.partitions) {
                let errors = (found.error_code, found.acknowledge_error_code);
                ensure!(errors == (0, 0), "a share fetch has the errors {errors:?}");
                worked.bytes += found.records.len() as f64;
                for acquired in &found.acquired_records {
                    let (first_offset, last_offset) = (acquired.first_offset, acquired.last_offset);
                    (first_offset..=last_offset).for_each(|_| std::thread::sleep(self.work));
                    worked.records += (last_offset + 1 - first_offset) as f64;
                    let acknowledge_types = vec![ACCEPT];
                    accepted.push(AcknowledgementBatch {
                        first_offset,
                        last_offset,
                        acknowledge_types,
                    });
                }
            }
        }
        Ok(worked)
    }
}

fn request(group: &str, member: &str, topic_id: Uuid, records: i32) -> ShareFetchRequest {
    ShareFetchRequest {
        group_id: Some(group.into()),
        member_id: Some(member.into()),
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: 50 << 20,
        max_records: records,
        batch_size: records,
        share_acquire_mode: RECORD_LIMIT,
        topics: vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()] }],
        ..Default::default()
    }
}
