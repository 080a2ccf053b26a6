//! Histories in which a partition loses all replicas that are in sync, and an unclean election
//! recovers it on one that has fallen behind. The store has every record by then, so none may be lost.

use std::time::Duration;

use super::clients::delete_some_records;
use super::plan::{Place, Plan, Topic, one_of};
use super::progress::registration;
use super::scenarios::{UNTIL_HEALED, id};
use super::{Cluster, HEALING_TIMEOUT, found};
use crate::cluster::{Settings, node_id};
use crate::simulator::CLIENTS;
use crate::simulator::faults::Fault;
use crate::simulator::random::{millis, one_in, pick};
use crate::simulator::seeds::History;
use crate::simulator::trace::{fail, has_failed};

pub(super) const RANDOM: History = History { name: "recovery", run };

fn draw_plan() -> Plan {
    let mut plan = Plan { awaits_balance: false, has_operator: false, ..Plan::with_defaults(true) };
    (plan.pause_ms_max, plan.is_quiet) = (700, one_in(2));
    plan.topics.truncate(1);
    plan.topics.push(Topic::draw("plain", true));
    plan.topics.extend(one_in(3).then(|| Topic::draw("compacted", true)));
    for topic in &mut plan.topics {
        topic.partitions = 1;
        topic.configs.push(one_of("unclean.leader.election.enable", &["true"]));
    }
    plan.settings = vec![
        one_of("tier.tail.interval", &["1s", "30s", "30s", "30s"]),
        one_of("log.retention.check.interval.ms", &["2000"]),
        one_of("log.cleaner.backoff.ms", &["2000"]),
    ];
    plan
}

fn run() {
    // Three voters remain when two replicas are down.
    let mut cluster = found(Settings { nodes: 5, voters: 5, ..Settings::draw() }, draw_plan());
    let places = cluster.product.clients.plan.places();
    for place in [places[1], places[1], pick(&places)] {
        cluster.await_whole_partitions();
        if !has_failed() {
            cluster.recover(place);
        }
    }
    cluster.finish();
}

impl Cluster {
    fn recover(&mut self, place: Place) {
        let former = self.product.clients.insight.registration(place).unwrap();
        let behind = node_id(pick(&former.replicas));
        self.inject(pick(&[Fault::Kill(behind), Fault::PowerCut(behind)]), UNTIL_HEALED);
        self.await_topology("the replica leaves the ISR", HEALING_TIMEOUT, |topology| {
            registration(topology, place).is_some_and(|it| !it.isr.contains(&id(behind)))
        });
        self.await_writes();
        self.run_for(millis(0..6_000));
        self.stop_clients();
        if place.0 == "plain" && !one_in(8) {
            self.start_in_clients(move |clients| delete_some_records(clients, place));
            self.expect("a deletion ends", HEALING_TIMEOUT, |it| {
                !it.simulator.has_process(CLIENTS)
            });
        }
        if self.create_restore_point().is_none() {
            return fail("no complete restore point can be created");
        }
        self.faults().end_after(Duration::ZERO, |_| true);
        for node in former.replicas.iter().copied().map(node_id).filter(|node| *node != behind) {
            self.inject(Fault::PowerCut(node), UNTIL_HEALED);
        }
        self.await_topology("the partition is recovered", HEALING_TIMEOUT, |topology| {
            registration(topology, place).is_some_and(|it| it.leader == id(behind))
        });
        let mut ledger = self.product.clients.ledger.lock();
        ledger.partitions.values_mut().for_each(|it| it.restored_end = it.log.end());
        drop(ledger);
        self.faults().end_after(millis(0..3_000), |_| true);
        self.start_clients();
        self.expect("all brokers serve", HEALING_TIMEOUT, Self::is_healthy);
    }
}
