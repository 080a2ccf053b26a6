//! One fault at a time meets a whole cluster with the product's defaults, and clients wait only as
//! long as `docs/performance.md` says.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strandline_metadata::Topology;
use strandline_seeds::{first_seed, seed_count};
use strandline_transport::NodeId;

use super::plan::Plan;
use super::scenarios::{UNTIL_HEALED, id, seconds, steady_plan};
use super::{Cluster, HEALING_TIMEOUT, found};
use crate::cluster::Settings;
use crate::simulator::CLIENTS;
use crate::simulator::faults::Fault;
use crate::simulator::random::{millis, one_in, pick, range};
use crate::simulator::seeds::History;
use crate::simulator::trace::fail;

pub(super) const RANDOM: History = History { name: "single", run };

const SLOW_WRITE: Duration = seconds(2);

/// The writes in a row that a failover needs of a slow disk: the fencing and the new ISR, each behind
/// an earlier entry, and the records that it lacks.
const FAILOVER_WRITES: u32 = 8;

const FAULTS: [fn(&mut Cluster); 5] =
    [freeze, cut_one_way, narrow_link, stall, kill_beside_slow_disk];

fn run() {
    let mut plan = Plan { is_quiet: true, awaits_balance: false, ..steady_plan() };
    plan.topics.truncate(1);
    plan.topics[0].partitions = 3;
    let level = Settings::draw().level;
    let mut cluster = found(Settings { level, ..Settings::new(3, 3) }, plan);
    let first = range(0..FAULTS.len());
    for fault in FAULTS.iter().cycle().skip(first).take(2) {
        cluster.run_for(millis(5_000..10_000));
        fault(&mut cluster);
        cluster.faults().end_after(Duration::ZERO, |_| true);
        cluster.expect("all brokers serve", HEALING_TIMEOUT, Cluster::is_healthy);
        cluster.await_whole_partitions();
    }
    cluster.finish();
}

/// The two brokers beside the controller, in any order.
fn followers(cluster: &Cluster) -> [NodeId; 2] {
    let controller = cluster.controller().unwrap_or(1);
    let [one, other] = [controller % 3 + 1, (controller + 1) % 3 + 1];
    if one_in(2) { [one, other] } else { [other, one] }
}

/// The simulated clients have short timeouts, so an idle connection stands for one that has not.
fn freeze(cluster: &mut Cluster) {
    let frozen = pick(&cluster.nodes());
    let (network, is_closed) =
        (cluster.simulator.network.clone(), Arc::new(AtomicBool::new(false)));
    let shared = Arc::clone(&is_closed);
    cluster.simulator.spawn(CLIENTS, async move {
        drop(network.dial(frozen % 3 + 1).await.unwrap().receiver.receive().await);
        shared.store(true, Ordering::Relaxed);
    });
    cluster.run_for(seconds(1));
    cluster.inject(pick(&[Fault::Pause(frozen), Fault::PowerCut(frozen)]), UNTIL_HEALED);
    cluster.expect("clients are told", seconds(7), |_| is_closed.load(Ordering::Relaxed));
    cluster.await_topology("others lead by then", Duration::from_millis(50), |topology| {
        topology.partitions().all(|(_, it)| it.leader >= 0 && it.leader != id(frozen))
    });
}

fn cut_one_way(cluster: &mut Cluster) {
    let [from, to] = followers(cluster);
    cluster.inject(Fault::Cut(from, to), UNTIL_HEALED);
    cluster.expect_waits_below(seconds(10), seconds(20));
}

fn narrow_link(cluster: &mut Cluster) {
    let slow = pick(&cluster.nodes());
    // Behind a slow uplink, a leader cannot drain its partitions, and waits for the timeout of that.
    let (fault, time) =
        pick(&[(Fault::NarrowLink(slow, 50), 15), (Fault::NarrowUplink(slow, 50), 22)]);
    cluster.inject(fault, UNTIL_HEALED);
    cluster.run_for(seconds(time));
    cluster.expect_fast_writes(seconds(10));
    cluster.await_finding(slow % 3 + 1, "slow_", seconds(10));
}

fn stall(cluster: &mut Cluster) {
    let slow = pick(&cluster.nodes());
    cluster.inject(Fault::StallingDisk(slow), UNTIL_HEALED);
    cluster.await_topology("it is left out", seconds(40), |it| is_left_out(it, slow));
    cluster.run_for(seconds(8));
    cluster.expect_fast_writes(seconds(10));
}

fn kill_beside_slow_disk(cluster: &mut Cluster) {
    let ([slow, killed], controller) = (followers(cluster), cluster.controller());
    cluster.inject(Fault::SlowDisk(slow, SLOW_WRITE), UNTIL_HEALED);
    cluster.await_topology("it is left out", seconds(15), |it| is_left_out(it, slow));
    cluster.run_for(seconds(8));
    cluster.inject(Fault::Kill(killed), UNTIL_HEALED);
    cluster.expect_waits_below(seconds(10) + FAILOVER_WRITES * SLOW_WRITE, seconds(40));
    let coordinates =
        cluster.running().any(|(node, it)| Some(node) == controller && it.may_coordinate());
    if cluster.controller() != controller || !coordinates {
        fail(format_args!("a healthy controller has lost its lease{}", cluster.describe()));
    }
}

fn is_left_out(topology: &Topology, node: NodeId) -> bool {
    topology.is_set_aside(id(node))
        && topology.partitions().all(|(_, it)| !it.isr.contains(&id(node)))
}

#[test]
fn a_single_fault_stops_clients_only_briefly() {
    RANDOM.check(first_seed(), seed_count(1, 4));
}
