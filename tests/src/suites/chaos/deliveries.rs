//! Compares what client libraries report as delivered with the log.
//!
//! A log checks the sequences only of producers that it knows, so every round has new producers. Their
//! first batches for a partition are in flight while its leader changes.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::clients::{Client, Producers};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::network::{Lanes, Network};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use strandline_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use strandline_protocol::messages::{AlterPartitionReassignmentsRequest, CreatePartitionsRequest};

use crate::shared::records::{self, Isolation};
use crate::shared::witnesses::pause;
use crate::suite::Run;
use crate::suites::model::{Session, check, persist};

const CLIENTS: [Client; 3] = [Client::Confluent, Client::Java, Client::FranzGo];

/// Of each client, in each round.
const PRODUCERS: usize = 6;
const RECORDS: usize = 8;

/// Producers write here first, to get their ids and connections.
const WARM_UP: &str = "warm-up";

const PARTITION: i32 = 1;
const TIMEOUT: Duration = Duration::from_secs(180);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    /// The leadership moves to a broker that learns of it late.
    Move,
    /// The partition is new, and its leader learns of it late.
    NewPartition,
    /// The leader freezes with the first batch, and later ones can go to its successor.
    TwoBrokers,
    /// The leader has handed the partition over, and its refusal of the first batch is late.
    Graceful,
}

struct Trial {
    cluster: Cluster,
    network: Network,
    programs: Vec<Producers>,
    /// The topic of this round.
    topic: String,
}

pub(super) fn run(run: &mut Run) -> Result<()> {
    let settings = [("balancer.enable", "false"), ("cluster.replication.connections", "1")];
    let cluster = Cluster::start(&run.dir().join("deliveries"), &settings)?;
    Wire::connect(cluster.bootstrap())?.create_topic_at(WARM_UP, &NODES.map(|id| [id]), &[])?;
    let programs = CLIENTS.iter().map(|client| client.producers(cluster.bootstrap()));
    let programs = programs.collect::<Result<_>>()?;
    let network = Network::of(&cluster)?;
    let mut trial = Trial { cluster, network, programs, topic: String::new() };
    let mut random = run.rng(2);
    let mut totals = [0; CLIENTS.len()];
    for round in 0..run.amount(11, 55) {
        let change = match round % 11 {
            9 | 10 => Change::Graceful,
            8 => Change::TwoBrokers,
            1 | 4 | 7 => Change::NewPartition,
            _ => Change::Move,
        };
        trial.topic = format!("round-{round}");
        let delivered = trial.play(change, &mut random)?;
        let counts: Vec<_> = delivered.iter().map(Vec::len).collect();
        run.note(format_args!("{change:?}: {counts:?} of {} delivered", PRODUCERS * RECORDS));
        let java = CLIENTS.iter().zip(&counts).find(|(client, _)| **client == Client::Java);
        let failed = PRODUCERS * RECORDS - java.map_or(0, |(_, count)| *count);
        let stalled = (failed == 0).then_some(()).with_context(|| format!("{failed} have failed"));
        run.check(format_args!("Java delivers every record, {change:?}"), stalled);
        totals.iter_mut().zip(counts).for_each(|(total, count)| *total += count);
        run.check(format_args!("delivery reports, {change:?}"), trial.compare(&delivered.concat()));
    }
    ensure!(!totals.contains(&0), "a client has delivered nothing: {totals:?}");
    trial.cluster.stop()
}

impl Trial {
    /// Returns what each client reports as delivered.
    fn play(&mut self, change: Change, random: &mut SmallRng) -> Result<Vec<Vec<String>>> {
        self.cluster.wait_for_live(NODES.len())?;
        self.cluster.wait_for_sync()?;
        let controller = persist(|| self.cluster.controller())?;
        let mut others = NODES.into_iter().filter(|id| *id != controller);
        let (leader, late) = others.next().zip(others.next()).context("three brokers")?;
        let partitions = if change == Change::NewPartition { 1 } else { 2 };
        let replicas = vec![[leader, controller, late]; partitions];
        let mut wire = Wire::connect(&self.cluster.address(controller)?)?;
        wire.create_topic_at(&self.topic, &replicas, &[("min.insync.replicas", "2")])?;
        self.each(|program, _, name| {
            (0..3).try_for_each(|at| program.send(name, WARM_UP, at, "-"))
        })?;
        let has_two_leaders = matches!(change, Change::TwoBrokers | Change::Graceful);
        if has_two_leaders {
            // So that they know the leader.
            let topic = self.topic.clone();
            self.each(|program, _, name| program.send(name, &topic, 0, "-"))?;
        }
        self.delivered()?;
        let session = Session::connect(&self.cluster.address(controller)?, None)?;
        let mut has_moved = |topic: &str| {
            wait_until("another broker leads", TIMEOUT, || {
                Ok(wire.placements(topic)?.last().is_some_and(|it| it.leader != leader))
            })
        };
        if change == Change::Graceful {
            self.assign(&session, change, vec![late, leader, controller])?;
            has_moved(&self.topic)?;
        }
        if has_two_leaders {
            self.cluster.freeze(leader, true)?;
            self.send(0..1)?;
            has_moved(&self.topic)?;
            // Until the clients have refreshed their metadata.
            pause(600);
            self.send(1..RECORDS)?;
            // Several of the clients' refreshes of the metadata.
            pause(2_000);
            self.cluster.freeze(leader, false)?;
        } else {
            self.network.cut(controller, late, Lanes::All)?;
            self.assign(&session, change, vec![late, leader, controller])?;
            pause(random.random_range(50..200));
            self.send(0..RECORDS)?;
            pause(random.random_range(200..700));
            self.network.heal()?;
        }
        let delivered = self.delivered()?;
        self.each(|program, _, name| program.close(name))?;
        Ok(delivered)
    }

    /// The first of the replicas becomes the leader.
    fn assign(&self, session: &Session, change: Change, replicas: Vec<i32>) -> Result<()> {
        let name = self.topic.as_str().into();
        if change == Change::NewPartition {
            let assignments = Some(vec![CreatePartitionsAssignment { broker_ids: replicas }]);
            let topics = vec![CreatePartitionsTopic { name, count: 2, assignments }];
            let request =
                CreatePartitionsRequest { topics, timeout_ms: 60_000, validate_only: false };
            return check(session.ask(&request)?.results[0].error_code, &[]);
        }
        let moved = ReassignablePartition { partition_index: PARTITION, replicas: Some(replicas) };
        let topics = vec![ReassignableTopic { name, partitions: vec![moved] }];
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        check(session.ask(&request)?.responses[0].partitions[0].error_code, &[])
    }

    /// Calls `order` with the name of each producer of this round.
    fn each(&mut self, order: impl Fn(&mut Producers, Client, &str) -> Result<()>) -> Result<()> {
        for (program, client) in self.programs.iter_mut().zip(CLIENTS) {
            for number in 0..PRODUCERS {
                order(program, client, &format!("{}/{number}", self.topic))?;
            }
        }
        Ok(())
    }

    fn send(&mut self, records: Range<usize>) -> Result<()> {
        let topic = self.topic.clone();
        for record in records {
            self.each(|program, client, name| {
                program.send(name, &topic, PARTITION, &format!("{}/{name}/{record}", client.name()))
            })?;
            // So that each record is a batch of its own.
            pause(20);
        }
        Ok(())
    }

    fn delivered(&mut self) -> Result<Vec<Vec<String>>> {
        self.programs.iter_mut().map(|program| program.delivered(TIMEOUT)).collect()
    }

    fn compare(&self, delivered: &[String]) -> Result<()> {
        self.cluster.wait_for_sync()?;
        let read = persist(|| {
            let session = Session::connect(self.cluster.bootstrap(), None)?;
            let isolation = Isolation::ReadUncommitted;
            session.block_on(records::read(session.client(), &self.topic, PARTITION, isolation))
        })?;
        let stored: BTreeSet<_> = read.iter().filter_map(|record| record.value.as_ref()).collect();
        let missing: Vec<_> = delivered.iter().filter(|value| !stored.contains(value)).collect();
        ensure!(missing.is_empty(), "reported as delivered, but not in the log: {missing:?}");
        ensure!(stored.len() == read.len(), "the log has duplicates: {read:?}");
        Ok(())
    }
}
