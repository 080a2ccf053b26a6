//! Histories in which an operator pauses a queue, skips and retries records, and puts dead letters back,
//! while its workers use the admin API of any broker, and brokers are killed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_admin_api::Endpoint;
use strandline_admin_api::types::{
    AcknowledgeRecords, CreateQueue, GetQueue, PauseQueue, ReceiveRecords, ReceivedRecord,
    ResumeQueue, RetryRecord, ReturnDeadLetters, SkipRecord,
};
use strandline_protocol::situation;

use super::plan::Plan;
use super::scenarios::steady_plan;
use super::{Cluster, found};
use crate::cluster::Settings;
use crate::simulator::CLIENTS;
use crate::simulator::faults::Fault;
use crate::simulator::random::{millis, one_in, pick, range};
use crate::simulator::seeds::History;
use crate::simulator::trace::{fail, has_failed};

pub(super) const RANDOM: History = History { name: "queue-repairs", run };

const QUEUE: &str = "repaired";
const PARTITIONS: i32 = 2;
const RECORDS: i64 = 12;

/// A partition, and the number of a record in it, which is its value.
type Job = (i32, i64);

/// What the worker and the operator know.
#[derive(Debug, Default)]
struct Known {
    /// The records whose skip was asked for, and those for which it was confirmed.
    maybe_skipped: BTreeSet<Job>,
    skipped: BTreeSet<Job>,
    /// The offsets at which each record was delivered, and those at which its acceptance was confirmed.
    delivered: BTreeMap<Job, BTreeSet<i64>>,
    finished: BTreeSet<Job>,
}

fn run() {
    let mut plan =
        Plan { is_quiet: true, awaits_balance: false, pause_ms_max: 2_000, ..steady_plan() };
    plan.topics.truncate(1);
    let (mut cluster, mut known) = (found(Settings::new(3, 3), plan), Known::default());
    let configs = [
        ("share.release.delay.ms", "1h"),
        ("share.release.delay.max.ms", "1h"),
        ("share.delivery.count.limit", "100"),
    ];
    let configs = configs.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    cluster.insist(CreateQueue {
        queue: QUEUE.into(),
        topic: None,
        partitions: Some(PARTITIONS),
        ordered: one_in(2),
        configs,
    });
    cluster.abandon_receive();
    let clients = cluster.product.clients.clone();
    cluster.simulator.spawn(CLIENTS, async move {
        super::clients::queues::write_numbers(&clients, QUEUE, PARTITIONS, RECORDS).await
    });
    cluster.await_records(i64::from(PARTITIONS) * RECORDS);
    for _ in 0..25 {
        // Each fault hits a transaction that puts back, or the write of a dead letter.
        if one_in(6) && cluster.faults().all().is_empty() {
            cluster.await_whole_partitions();
            let node = pick(&cluster.nodes());
            if one_in(2) {
                let request = put_back(&mut cluster, range(1..4));
                drop(cluster.send(pick(&cluster.nodes()), request));
            } else {
                skip(&mut cluster, &mut known);
            }
            cluster.run_for(millis(0..60));
            cluster.inject(Fault::Kill(node), millis(500..4_000));
        }
        match range(0..8) {
            0 => pause(&mut cluster),
            1 | 2 => skip(&mut cluster, &mut known),
            3 => {
                let request = put_back(&mut cluster, range(1..4));
                cluster.ask_any(request);
            }
            _ => work(&mut cluster, &mut known, true),
        }
    }
    for _ in 0..200 {
        let request = put_back(&mut cluster, 100);
        cluster.insist(request);
        work(&mut cluster, &mut known, false);
        let summary = cluster.insist(GetQueue { queue: QUEUE.into() }).summary;
        if has_failed() || (summary.counts.oldest_age_ms, summary.all_dead()) == (Some(0), Some(0))
        {
            break;
        }
    }
    check(&known);
    cluster.finish();
}

/// Waits until the dead letters are written: a second copy counts as a new letter if the first is put back already.
fn put_back(cluster: &mut Cluster, count: u16) -> ReturnDeadLetters {
    while cluster.insist(GetQueue { queue: QUEUE.into() }).summary.counts.abandoned > 0 {
        cluster.run_for(millis(50..200));
    }
    ReturnDeadLetters { queue: QUEUE.into(), max_records: Some(count), ..Default::default() }
}

fn receive(count: u16) -> ReceiveRecords {
    ReceiveRecords { queue: QUEUE.into(), max_records: Some(count), wait_ms: 1_000 }
}

fn pause(cluster: &mut Cluster) {
    cluster.insist(PauseQueue { queue: QUEUE.into() });
    cluster.run_for(Duration::from_secs(1));
    if let Some(received) = cluster.ask_any(receive(5)).filter(|it| !it.records.is_empty()) {
        fail(format_args!("a paused queue delivers {received:?}"));
    }
    cluster.insist(ResumeQueue { queue: QUEUE.into() });
}

fn skip(cluster: &mut Cluster, known: &mut Known) {
    let job @ (partition, offset) = (range(0..PARTITIONS), range(0..RECORDS));
    known.maybe_skipped.insert(job);
    let skipped = cluster.ask_any(SkipRecord {
        queue: QUEUE.into(),
        topic: None,
        partition,
        offset,
        dry_run: false,
    });
    if skipped.is_some_and(|it| !it.is_in_flight)
        && (known.finished.contains(&job) || !known.skipped.insert(job))
    {
        fail(format_args!("{job:?} is skipped, although it was finished"));
    }
}

/// If it `may_fail`, it releases a record, and has it retried at once.
fn work(cluster: &mut Cluster, known: &mut Known, may_fail: bool) {
    for ReceivedRecord { receipt, record, .. } in
        cluster.ask_any(receive(range(1..4))).map_or_default(|it| it.records)
    {
        let (partition, offset) = (record.partition, record.offset);
        let job = (partition, record.value.and_then(|value| value.parse().ok()).unwrap());
        if known.finished.contains(&job) || (offset < RECORDS && known.skipped.contains(&job)) {
            fail(format_args!(
                "{job:?} is delivered at offset {offset}, although it was finished or skipped"
            ));
        }
        known.delivered.entry(job).or_default().insert(offset);
        let mut answer = AcknowledgeRecords { queue: QUEUE.into(), ..Default::default() };
        if may_fail && one_in(4) {
            answer.release = vec![receipt];
            cluster.insist(answer);
            let retry = RetryRecord { queue: QUEUE.into(), topic: None, partition, offset };
            // It is refused once it has succeeded, or if the record was skipped meanwhile.
            while !has_failed()
                && cluster.ask_any(retry.clone()).is_none()
                && cluster.insist(GetQueue { queue: QUEUE.into() }).summary.counts.delayed > 0
            {
            }
        } else {
            answer.accept = vec![receipt];
            known.finished.extend(cluster.insist(answer).refused.is_empty().then_some(job));
        }
    }
}

/// Every record is delivered, and only a skipped one is put back, once.
fn check(known: &Known) {
    for job in
        (0..PARTITIONS).flat_map(|partition| (0..RECORDS).map(move |number| (partition, number)))
    {
        let offsets = known.delivered.get(&job).cloned().unwrap_or_default();
        let copies = offsets.range(RECORDS..).count();
        let allowed = usize::from(known.skipped.contains(&job))
            ..=usize::from(known.maybe_skipped.contains(&job));
        if offsets.is_empty() || !allowed.contains(&copies) {
            fail(format_args!(
                "{job:?} was delivered at the offsets {offsets:?}, but {allowed:?} copies are allowed"
            ));
        }
        if copies > 0 {
            situation::reached("a skipped record is put back");
        }
    }
}

impl Cluster {
    fn ask_any<E>(&mut self, request: E) -> Option<E::Response>
    where
        E: Endpoint<Response: Send + Sync + Clone> + Send + Sync + 'static,
    {
        let node = self.any_node()?;
        self.ask(node, request)
    }

    /// Repeats a request until it succeeds.
    fn insist<E>(&mut self, request: E) -> E::Response
    where
        E: Endpoint<Response: Send + Sync + Clone + Default> + Send + Sync + Clone + 'static,
    {
        for _ in (0..60).take_while(|_| !has_failed()) {
            if let Some(response) = self.ask_any(request.clone()) {
                return response;
            }
            self.run_for(millis(200..1_000));
        }
        fail(format_args!("{} never succeeds", E::ROUTE.name.word()));
        Default::default()
    }

    /// A worker leaves during a long poll.
    fn abandon_receive(&mut self) {
        let node = pick(&self.nodes());
        let admin = self.machines[&node].handle.admin.get().unwrap().clone();
        let poll = ReceiveRecords { wait_ms: 20_000, ..receive(5) };
        self.simulator.spawn(node, async move {
            drop(tokio::time::timeout(Duration::from_secs(1), admin.call(poll)).await);
        });
        self.run_for(Duration::from_secs(2));
    }

    fn await_records(&mut self, count: i64) {
        while let counts = self.insist(GetQueue { queue: QUEUE.into() }).summary.counts
            && counts.waiting != Some(count)
            && !has_failed()
        {
            if counts.in_flight > 0 {
                fail(format_args!("a worker that has left gets records"));
            }
            self.run_for(millis(100..500));
        }
    }
}
