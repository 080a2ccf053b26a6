//! Histories that aim at one fault. A random seed stops finding its fault when the product or the
//! schedule changes, and these do not. All checks of random histories apply.

use std::time::Duration;

use strandline_admin_api::types::{CheckStop, DrainBroker, GetHealth, HealthFinding, ListMoves};
use strandline_metadata::Topology;
use strandline_seeds::{first_seed, seed_count};
use strandline_tiering::Keys;
use strandline_tiering::inspect::decode_owner;
use strandline_transport::NodeId;

use super::plan::Plan;
use super::progress::{registration, write_timeout};
use super::whole_nodes::is_whole;
use super::{Cluster, found};
use crate::cluster::{Settings, node_id};
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::pick;
use crate::simulator::seeds::History;
use crate::simulator::trace::{fail, has_failed};

pub(super) const WRONG_CLOCKS: History = History { name: "wrong-clocks", run: wrong_clocks };
pub(super) const VOTER_CHANGE: History = History { name: "voter-change", run: voter_change };
pub(super) const CUT_FOLLOWERS: History = History { name: "cut-followers", run: cut_followers };
pub(super) const CUT_LEADER: History = History { name: "cut-leader", run: cut_leader };
pub(super) const SLOW_DISK: History = History { name: "slow-disk", run: slow_disk };
pub(super) const OUTGROWN_MOVE: History = History { name: "outgrown-move", run: outgrown_move };
pub(super) const STALE_LEADER: History = History { name: "stale-leader", run: stale_leader };
pub(super) const SLOW_LINK: History = History { name: "slow-link", run: slow_link };
pub(super) const IDLE_HUNG_DISK: History = History { name: "idle-hung-disk", run: idle_hung_disk };
pub(super) const SECOND_STOP: History = History { name: "second-stop", run: second_stop };
pub(super) const SHUT_OUT: History = History { name: "shut-out", run: shut_out };
pub(super) const NO_NEW_LINKS: History = History { name: "no-new-links", run: no_new_links };
pub(super) const RESTORED_MOVE: History = History { name: "restored-move", run: restored_move };
pub(super) const LATE_DRILL: History = History { name: "late-drill", run: late_drill };
pub(super) const DEAD_WRITER: History = History { name: "dead-writer", run: dead_writer };
pub(super) const SLOW_CONTROLLER: History =
    History { name: "slow-controller", run: slow_controller };
pub(super) const INVARIANT: History = History { name: "invariant", run: invariant };

pub(super) const UNTIL_HEALED: Duration = Duration::from_secs(3_600);

pub(super) const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// A cluster with three voters, tiered topics and the product's defaults.
pub(super) fn healthy(nodes: u64) -> Cluster {
    found(Settings::new(nodes, 3), steady_plan())
}

pub(super) fn steady_plan() -> Plan {
    let mut plan = Plan { pause_ms_max: 400, has_operator: false, ..Plan::with_defaults(true) };
    plan.settings.push(("leader.imbalance.check.interval.seconds", "5".to_owned()));
    plan
}

pub(super) fn id(node: NodeId) -> i32 {
    i32::try_from(node).unwrap()
}

impl Cluster {
    pub(super) fn first_leader(&self) -> NodeId {
        let topology = self.newest().unwrap().topology();
        node_id(registration(&topology, ("events", 0)).unwrap().leader)
    }

    /// Asks until `ask` returns true.
    fn poll(&mut self, what: &str, timeout: Duration, ask: impl Fn(&mut Self) -> Option<bool>) {
        let deadline = now() + timeout;
        while !has_failed() && ask(self) != Some(true) {
            if now() > deadline {
                fail(format_args!("not within {timeout:?}: {what}"));
            }
            self.run_for(seconds(1));
        }
    }

    pub(super) fn await_finding(&mut self, node: NodeId, subject: &str, timeout: Duration) {
        let matches = |finding: &HealthFinding| finding.subject.starts_with(subject);
        self.poll(&format!("health reports {subject}"), timeout, |cluster| {
            Some(cluster.ask(node, GetHealth {})?.findings.iter().any(matches))
        });
    }

    fn can_stop(&mut self, asked: NodeId, node: NodeId) -> Option<bool> {
        let answer = self.ask(asked, CheckStop { broker: id(node) })?;
        tracing::info!("node {asked} answers for node {node}: {answer:?}");
        Some(answer.can_stop)
    }

    fn is_recalling(&self) -> bool {
        let slow = self.newest().unwrap().topology().slow_broker();
        slow.is_some_and(|slow| slow.needed_until_ms.is_some())
    }

    pub(super) fn expect_fast_writes(&mut self, time: Duration) {
        self.expect_waits_below(seconds(1), time);
    }

    pub(super) fn expect_waits_below(&mut self, limit: Duration, time: Duration) {
        if self.run_until(time, |it| it.product.clients.ledger.lock().longest_wait() > limit) {
            fail(format_args!("a write has waited for {limit:?}"));
        }
    }
}

fn wrong_clocks() {
    let mut cluster = healthy(3);
    let leader = cluster.first_leader();
    cluster.inject(Fault::WrongClock(leader, -7_200_000), seconds(5));
    cluster.run_for(seconds(6));
    // Its producers repeat batches that it has appended and cannot commit.
    for node in cluster.nodes().into_iter().filter(|node| *node != leader) {
        cluster.inject(Fault::BlockedPort(leader, node), seconds(12));
    }
    cluster.run_for(seconds(3));
    cluster.inject(Fault::WrongClock(leader, 30 * 86_400_000), seconds(12));
    cluster.run_for(seconds(12));
    cluster.finish();
}

#[test]
fn a_leader_with_a_wrong_clock_neither_refuses_nor_duplicates_records() {
    WRONG_CLOCKS.check(1, 1);
}

fn voter_change() {
    let mut cluster = healthy(4);
    let controller = cluster.controller().unwrap();
    let voters = cluster.voters.clone().unwrap();
    let broker = id(voters.into_iter().find(|node| *node != controller).unwrap());
    for node in cluster.nodes() {
        cluster.inject(Fault::SlowDisk(node, Duration::from_millis(200)), seconds(10));
    }
    cluster.product.drained = Some(broker);
    cluster.send(controller, DrainBroker { broker, dry_run: None });
    cluster.expect("a follower has two sets of voters", seconds(10), |cluster| {
        cluster.running().any(|(node, it)| node != controller && it.voters().len() == 2)
    });
    cluster.inject(Fault::Kill(controller), seconds(5));
    cluster.run_for(seconds(5));
    cluster.finish();
}

#[test]
fn a_new_controller_completes_a_change_of_the_voters() {
    VOTER_CHANGE.check(1, 1);
}

/// The first leader, once it is not the controller.
pub(super) fn leading_follower(cluster: &mut Cluster) -> NodeId {
    while cluster.controller() == Some(cluster.first_leader()) && !has_failed() {
        cluster.inject(Fault::Stop(cluster.first_leader()), seconds(1));
        cluster.run_for(seconds(20));
    }
    cluster.first_leader()
}

fn stale_leader() {
    let mut cluster = healthy(3);
    let stale = leading_follower(&mut cluster);
    let others = [stale % 3 + 1, (stale + 1) % 3 + 1];
    others.iter().for_each(|node| cluster.inject(Fault::Cut(*node, stale), seconds(45)));
    cluster.run_for(seconds(25));
    // It finds that nobody else runs, and so serves again what it knows.
    cluster.faults().end_after(Duration::ZERO, |_| true);
    others.iter().for_each(|node| cluster.inject(Fault::Kill(*node), seconds(20)));
    cluster.run_for(seconds(20));
    cluster.finish();
}

#[test]
fn a_deposed_leader_does_not_call_a_batch_out_of_order() {
    STALE_LEADER.check(1, 1);
}

fn cut_leader() {
    let mut cluster = healthy(5);
    cluster.run_for(seconds(30));
    cluster.await_topology("the balancer has moved replicas", seconds(30), |topology| {
        topology.partitions().all(|(_, it)| it.reassignment.is_none())
    });
    let (controller, topology) =
        (id(cluster.controller().unwrap()), cluster.newest().unwrap().topology());
    let places =
        cluster.product.clients.ledger.lock().partitions.keys().copied().collect::<Vec<_>>();
    let mut partitions =
        places.into_iter().filter_map(|place| Some((place, registration(&topology, place)?)));
    let (place, former) = partitions.find(|(_, it)| !it.replicas.contains(&controller)).unwrap();
    let leader = node_id(former.leader);
    for follower in former.replicas.iter().filter(|id| **id != former.leader) {
        cluster.inject(Fault::Cut(leader, node_id(*follower)), UNTIL_HEALED);
        cluster.inject(Fault::Cut(node_id(*follower), leader), UNTIL_HEALED);
    }
    let timeout = write_timeout(&cluster.product.clients.plan);
    cluster.await_topology("its followers take over", timeout, |topology| {
        registration(topology, place)
            .is_some_and(|it| it.isr.len() == 2 && !it.isr.contains(&former.leader))
    });
    cluster.finish();
}

#[test]
fn a_leader_that_reaches_the_controller_and_no_follower_hands_over() {
    CUT_LEADER.check(1, 1);
}

fn late_drill() {
    let mut plan = steady_plan();
    plan.settings.push(("tier.drill.interval", "10000".to_owned()));
    let mut cluster = found(Settings::new(3, 3), plan);
    let last_drill = |cluster: &Cluster| cluster.newest()?.topology().last_drill();
    cluster
        .expect("a drill passes", seconds(90), |it| last_drill(it).is_some_and(|it| it.has_passed));
    let before = last_drill(&cluster).map(|drill| drill.time_ms);
    for node in cluster.nodes() {
        cluster.inject(Fault::SilentStore(node), seconds(120));
    }
    if cluster.run_until(seconds(120), |it| last_drill(it).is_some_and(|it| !it.has_passed)) {
        fail("an outage of the store counts as a failed drill");
    }
    cluster.expect("the next drill passes", seconds(120), |cluster| {
        last_drill(cluster).is_some_and(|drill| drill.has_passed && Some(drill.time_ms) > before)
    });
    cluster.finish();
}

#[test]
fn a_scheduled_drill_waits_for_the_end_of_an_outage() {
    LATE_DRILL.check(1, 1);
}

fn slow_link() {
    let mut cluster = healthy(3);
    let distant = leading_follower(&mut cluster);
    for node in [distant % 3 + 1, (distant + 1) % 3 + 1] {
        cluster.inject(Fault::Delay(distant, node, Duration::from_millis(1_500)), UNTIL_HEALED);
    }
    cluster.run_for(seconds(25));
    cluster.expect_fast_writes(seconds(20));
    cluster.finish();
}

#[test]
fn a_broker_that_refuses_its_clients_over_a_slow_link_is_replaced() {
    SLOW_LINK.check(1, 1);
}

fn idle_hung_disk() {
    let mut cluster = healthy(4);
    let controller = cluster.controller().unwrap();
    let hung = controller % 4 + 1;
    cluster.inject(Fault::Idle, seconds(40));
    cluster.run_for(seconds(20));
    cluster.inject(Fault::HungDisk(hung), seconds(20));
    // A change of the metadata, which only its Raft log has to write.
    cluster.product.drained = Some(id(hung));
    cluster.send(controller, DrainBroker { broker: id(hung), dry_run: None });
    cluster.await_topology("it is fenced", seconds(15), |it| !it.is_live(id(hung), None));
    cluster.finish();
}

#[test]
fn a_hung_disk_is_noticed_without_appends() {
    IDLE_HUNG_DISK.check(1, 2);
}

fn shut_out() {
    let mut cluster = healthy(3);
    // The next controller is elected in a hurry, and must not be as quick when it has stepped down.
    cluster.inject(Fault::Kill(cluster.controller().unwrap()), seconds(1));
    cluster.run_for(seconds(20));
    let controller = cluster.controller().unwrap();
    let [remaining, restarted] = [controller % 3 + 1, (controller + 1) % 3 + 1];
    cluster.inject(Fault::WrongAddress(controller, restarted), UNTIL_HEALED);
    cluster.inject(Fault::Stop(restarted), seconds(1));
    cluster.run_for(seconds(20));
    if cluster.controller() != Some(controller) {
        fail("the controller has stepped down although all partitions accept writes");
    }
    // Its open connection for the metadata keeps it in office.
    cluster.inject(Fault::BlockedPort(controller, remaining), UNTIL_HEALED);
    cluster.await_topology("it is back", seconds(60), |it| it.is_live(id(restarted), None));
    cluster.finish();
}

#[test]
fn a_controller_that_cannot_connect_to_a_needed_broker_makes_way() {
    SHUT_OUT.check(1, 1);
}

/// The partitions of the stopped broker hash to connections that replication has not used yet.
fn no_new_links() {
    let mut plan = steady_plan();
    plan.settings.push(("cluster.replication.connections", "16".to_owned()));
    let mut cluster = found(Settings::new(3, 3), plan);
    let stopped = leading_follower(&mut cluster);
    cluster.run_for(seconds(10));
    let [a, b] = [stopped % 3 + 1, (stopped + 1) % 3 + 1];
    cluster.inject(Fault::WrongAddress(a, b), UNTIL_HEALED);
    cluster.inject(Fault::WrongAddress(b, a), UNTIL_HEALED);
    if cluster.can_stop(a, stopped) != Some(true) {
        fail("the stop is refused although all connections are open");
    }
    cluster.inject(Fault::Stop(stopped), UNTIL_HEALED);
    let since = now() + seconds(3);
    cluster.expect("writes continue", seconds(20), |cluster| {
        cluster.product.clients.ledger.lock().partitions.values().all(|it| it.last_write > since)
    });
    cluster.finish();
}

#[test]
fn an_allowed_stop_needs_no_connection_that_was_not_probed() {
    NO_NEW_LINKS.check(1, 1);
}

fn restored_move() {
    let mut cluster = healthy(3);
    cluster.run_for(seconds(5));
    let Some(owed) = cluster.create_restore_point() else { return fail("no restore point") };
    cluster.restore_then(&owed, |cluster| {
        let leader = cluster.first_leader();
        cluster.inject(Fault::BlockedPort(leader, leader + 2), UNTIL_HEALED);
    });
    let leader = cluster.first_leader();
    cluster.run_for(write_timeout(&cluster.product.clients.plan) + seconds(20));
    cluster.await_topology("the move still waits", seconds(1), |topology| {
        registration(topology, ("events", 0)).is_some_and(|it| it.reassignment.is_some())
    });
    cluster.inject(Fault::Kill(leader + 1), seconds(10));
    cluster.run_for(seconds(9));
    if cluster.product.clients.ledger.lock().longest_wait() < seconds(5) {
        fail("writes continue on the leader alone");
    }
    cluster.finish();
}

#[test]
fn a_restored_partition_accepts_writes_before_its_last_replica_has_joined() {
    RESTORED_MOVE.check(1, 1);
}

fn cut_followers() {
    let mut cluster = healthy(3);
    let stopped = cluster.controller().unwrap();
    let [one, other] = [stopped % 3 + 1, (stopped + 1) % 3 + 1];
    cluster.inject(Fault::Idle, UNTIL_HEALED);
    cluster.run_for(seconds(10));
    cluster.inject(pick(&[Fault::Cut(one, other), Fault::BlockedPort(one, other)]), UNTIL_HEALED);
    if cluster.can_stop(stopped, stopped) != Some(false) {
        fail("the only broker that both others reach may stop");
    }
    cluster.await_finding(stopped, "cut", seconds(20));
    cluster.await_topology("idle followers leave the ISRs", seconds(45), |topology| {
        topology.partitions().all(|(_, it)| it.leader == id(stopped) || it.isr.len() == 2)
    });
    cluster.faults().end_after(Duration::ZERO, |fault| fault == Fault::Idle);
    cluster.expect_fast_writes(seconds(10));
    cluster.finish();
}

#[test]
fn a_cut_between_idle_followers_is_noticed() {
    CUT_FOLLOWERS.check(1, 2);
}

fn second_stop() {
    let mut cluster = healthy(3);
    cluster.run_for(seconds(5));
    // Its last restore point keeps it registered for a while.
    cluster.inject(Fault::SlowStore(3, seconds(3)), seconds(10));
    cluster.inject(Fault::Stop(3), seconds(10));
    cluster.run_for(Duration::from_millis(100));
    if cluster.can_stop(1, 1) != Some(false) {
        fail("a second broker may stop");
    }
    cluster.finish();
}

#[test]
fn a_broker_that_is_stopping_does_not_count_for_the_next_stop() {
    SECOND_STOP.check(1, 1);
}

fn slow_disk() {
    let mut cluster = healthy(3);
    let slow = pick(&[cluster.controller().unwrap(), cluster.first_leader()]);
    let [one, other] = [slow % 3 + 1, (slow + 1) % 3 + 1];
    let is_left_out = |topology: &Topology| {
        topology.partitions().all(|(_, it)| it.isr.len() == 2 && !it.isr.contains(&id(slow)))
    };
    cluster.run_for(seconds(5));
    cluster.inject(Fault::SlowDisk(slow, seconds(2)), UNTIL_HEALED);
    cluster.run_for(seconds(15));
    cluster.expect_fast_writes(seconds(10));
    cluster.await_topology("the slow broker is in no ISR", seconds(1), is_left_out);
    cluster.await_finding(one, "slow_disk", seconds(5));
    let topology = cluster.newest().unwrap().topology();
    let has_shard = topology.shards.iter().any(|shard| shard.broker_id == id(slow));
    if cluster.controller() == Some(slow) || has_shard {
        fail("the slow broker is the controller, or a coordinator");
    }
    if cluster.can_stop(one, other) != Some(false) || cluster.is_recalling() {
        fail("a voter may stop, and leave a very slow one");
    }
    cluster.faults().end_after(Duration::ZERO, |_| true);
    cluster.inject(Fault::SlowDisk(slow, Duration::from_millis(700)), UNTIL_HEALED);
    cluster.poll("it returns for a stop", seconds(30), |cluster| cluster.can_stop(one, other));
    cluster.await_topology("it leaves again", seconds(90), is_left_out);
    cluster.inject(Fault::SlowDisk(slow, seconds(3)), UNTIL_HEALED);
    cluster.inject(Fault::Kill(cluster.controller().unwrap()), seconds(120));
    cluster.run_for(seconds(5));
    cluster.await_writes();
    cluster.faults().end_after(Duration::ZERO, |fault| matches!(fault, Fault::Kill(_)));
    cluster.run_for(seconds(20));
    cluster.inject(Fault::Idle, UNTIL_HEALED);
    cluster.faults().end_after(Duration::ZERO, |fault| fault != Fault::Idle);
    cluster.await_topology("it returns without writes", seconds(90), |topology| {
        topology.slow_broker().is_none() && topology.partitions().all(|(_, it)| is_whole(it))
    });
    cluster.finish();
}

#[test]
fn a_broker_with_a_slow_disk_is_set_aside_unless_it_is_needed() {
    SLOW_DISK.check(1, 1);
}

fn outgrown_move() {
    let mut plan = Plan { pause_ms_max: 40, ..steady_plan() };
    plan.topics.truncate(1);
    // A new replica of a tiered topic has so little to copy that it may catch up in one burst.
    plan.topics[0].configs.clear();
    plan.topics[0].configs.push(("remote.storage.enable", "false".to_owned()));
    plan.settings.push(("balancer.rate", "1024".to_owned()));
    let mut cluster = found(Settings::new(4, 3), plan);
    cluster.run_for(seconds(10));
    let drained = cluster.first_leader();
    cluster.send(drained, DrainBroker { broker: id(drained), dry_run: None });
    cluster.await_finding(drained, "moves", seconds(60));
    cluster.poll("a move names its rate", seconds(20), |cluster| {
        let moves = cluster.ask(drained, ListMoves::default())?.items;
        Some(moves.iter().any(|it| it.needed_rate > Some(1_024)))
    });
}

#[test]
fn a_move_that_cannot_catch_up_is_reported() {
    OUTGROWN_MOVE.check(1, 1);
}

/// The broker that writes the bucket's owner object loses its disk, and all others start together.
fn dead_writer() {
    let mut plan = Plan { is_quiet: true, ..steady_plan() };
    plan.topics.truncate(1);
    plan.topics[0].partitions = 3;
    let mut cluster = found(Settings::new(3, 3), plan);
    cluster.run_for(seconds(5));
    cluster.inject(Fault::Idle, UNTIL_HEALED);
    // Nobody takes the object over while its writer is still a member.
    for node in cluster.nodes().into_iter().chain([4]) {
        cluster.inject(Fault::FailingStore(node, 100), UNTIL_HEALED);
    }
    let writer = |cluster: &Cluster| {
        decode_owner(cluster.product.store.objects.original(&Keys::owner()).unwrap())
            .unwrap()
            .writer
    };
    let dead = writer(&cluster);
    let topology = cluster.newest().unwrap().topology();
    let broker = topology.brokers.values().find(|it| it.data_directory == dead).unwrap();
    cluster.inject(Fault::LostDisk(node_id(broker.broker_id)), seconds(1));
    cluster.expect("it is replaced", seconds(90), Cluster::is_healthy);
    cluster.faults().end_after(Duration::ZERO, |fault| fault != Fault::Idle);
    for node in cluster.nodes() {
        cluster.inject(Fault::Kill(node), seconds(1));
        cluster.inject(Fault::SlowStore(node, seconds(1)), UNTIL_HEALED);
    }
    // They wait three minutes for an answer.
    cluster.expect("another broker takes over", seconds(230), |it| writer(it) != dead);
}

#[test]
fn restarted_brokers_take_the_bucket_over_from_a_dead_writer() {
    DEAD_WRITER.check(first_seed(), seed_count(1, 1));
}

/// A voter dies just when the controller is set aside, which is then the only one that can win.
fn slow_controller() {
    let mut cluster = healthy(3);
    let slow = cluster.controller().unwrap();
    cluster.run_for(seconds(5));
    cluster.inject(Fault::SlowDisk(slow, Duration::from_millis(700)), UNTIL_HEALED);
    cluster.await_topology("it is set aside", seconds(30), |it| it.is_set_aside(id(slow)));
    let [behind, dead] = [slow % 3 + 1, (slow + 1) % 3 + 1];
    cluster.inject(Fault::Pause(behind), UNTIL_HEALED);
    cluster.expect("the slow node has a longer log", seconds(30), |cluster| {
        let end = |node| cluster.machines[&node].disk.log.durable().last_index;
        end(slow) > end(behind)
    });
    cluster.inject(Fault::PowerCut(dead), UNTIL_HEALED);
    cluster.inject(Fault::Kill(behind), seconds(2));
    cluster.inject(Fault::Kill(slow), Duration::ZERO);
    cluster.faults().end_after(Duration::ZERO, |fault| fault == Fault::Pause(behind));
    cluster.run_for(seconds(5));
    cluster.await_writes();
    if cluster.controller() != Some(slow) {
        fail("the slow controller has stepped down while another voter was dead");
    }
}

#[test]
fn a_controller_that_is_set_aside_stays_if_no_other_voter_can_win() {
    SLOW_CONTROLLER.check(first_seed(), seed_count(1, 2));
}

fn invariant() {
    let mut plan = steady_plan();
    plan.topics[0].configs.retain(|(name, _)| !["segment.ms", "local.retention.ms"].contains(name));
    plan.topics[0].configs.extend(
        [("segment.ms", "3000"), ("local.retention.ms", "1")]
            .map(|(name, value)| (name, value.to_owned())),
    );
    plan.settings.push(("log.retention.check.interval.ms", "2000".to_owned()));
    let mut cluster = found(Settings::new(3, 3), plan);
    cluster.await_finding(1, "invariant", seconds(60));
    cluster.expect("all brokers still serve", seconds(1), Cluster::is_healthy);
    cluster.nodes().into_iter().for_each(|node| cluster.inject(Fault::Stop(node), seconds(1)));
    cluster.run_for(seconds(10));
    cluster.finish();
}

#[test]
#[ignore = "it needs the planted bug `early-eviction`: tests/run full planted"]
fn a_violated_invariant_stops_only_its_partition_and_loses_nothing() {
    INVARIANT.check(1, 1);
}
