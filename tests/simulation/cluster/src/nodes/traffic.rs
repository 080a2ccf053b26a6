//! Histories in which one partition has most of the traffic. Once the balancer has relieved its
//! leader, no restart may undo that.

use std::time::Duration;

use strandline_protocol::situation;

use super::plan::Plan;
use super::progress::registration;
use super::{Cluster, found};
use crate::cluster::Settings;
use crate::simulator::faults::Fault;
use crate::simulator::random::{self, millis, pick};
use crate::simulator::seeds::History;
use crate::simulator::trace::fail;

pub(super) const RANDOM: History = History { name: "traffic", run };

const WINDOW: Duration = Duration::from_secs(20);

fn run() {
    let mut plan =
        Plan { pause_ms_max: 1_500, balances_traffic: true, ..Plan::with_defaults(false) };
    plan.topics.truncate(1);
    plan.topics[0].partitions = random::range(6..=9);
    let hot = pick(&plan.places());
    (plan.is_quiet, plan.hot) = (true, Some(hot));
    plan.settings = vec![
        ("balancer.traffic.min", "1".to_owned()),
        ("balancer.traffic.window", WINDOW.as_millis().to_string()),
        ("leader.imbalance.check.interval.seconds", "5".to_owned()),
    ];
    let mut cluster = found(Settings::new(3, 3), plan);
    let neighbours = |cluster: &Cluster| {
        let topology = cluster.newest()?.topology();
        let leader = registration(&topology, hot)?.replicas[0];
        Some(topology.partitions().filter(|(_, it)| it.replicas[0] == leader).count() - 1)
    };
    // The balancer leaves neighbours where the imbalance is too small to be worth a move.
    cluster.run_for(WINDOW + Duration::from_secs(15));
    let balanced = neighbours(&cluster);
    if balanced == Some(0) {
        situation::reached("a hot partition has a leader of its own");
    }
    for _ in 0..2 {
        cluster.await_whole_partitions();
        let node = pick(&[cluster.controller().unwrap_or(1), pick(&cluster.nodes())]);
        cluster.inject(pick(&[Fault::Stop(node), Fault::Kill(node)]), millis(0..2_000));
        if cluster.run_until(WINDOW + millis(5_000..15_000), |it| neighbours(it) > balanced) {
            fail(format_args!("the restart of node {node} has undone the balance by traffic"));
        }
    }
}
