//! Histories that aim at a fault which random seeds have found. A seed stops finding its fault when
//! the product or the schedule changes, and these do not. All checks of `cluster` apply.

use std::time::Duration;

use strandline_metadata::DurableLog;
use strandline_transport::NodeId;

use super::{Cluster, found};
use crate::cluster::Settings;
use crate::cluster::progress::PROGRESS_TIMEOUT;
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::seeds::History;
use crate::simulator::trace::has_failed;

pub(super) const RESIGNATION: History = History { name: "resignation", run: resignation };
pub(super) const FIRST_START: History = History { name: "first-start", run: first_start };
pub(super) const ADMISSION: History = History { name: "admission", run: admission };
pub(super) const OUTAGE: History = History { name: "outage", run: outage };
pub(super) const STEP_DOWNS: History = History { name: "step-downs", run: step_downs };
pub(super) const BRIDGE: History = History { name: "bridge", run: bridge };

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// A healthy cluster in which node 1 leads.
fn healthy(voters: usize) -> Cluster {
    let mut cluster = found(Settings::new(voters as u64, voters));
    cluster.await_health();
    assert_eq!(cluster.controller(), Some(1));
    cluster
}

fn cut(cluster: &mut Cluster, pairs: &[(NodeId, NodeId)], duration: Duration) {
    for (a, b) in pairs {
        cluster.inject(Fault::Cut(*a, *b), duration);
        cluster.inject(Fault::Cut(*b, *a), duration);
    }
}

fn resignation() {
    let mut cluster = healthy(3);
    cluster.inject(Fault::FullDisk(2), seconds(2));
    cluster.run_for(seconds(2));
    cluster.await_health();
    // The slow disk keeps the entry that fences it from its own image.
    cluster.inject(Fault::SlowDisk(3, Duration::from_millis(300)), seconds(2));
    cluster.inject(Fault::Stop(3), seconds(2));
    cluster.run_for(seconds(2));
    cluster.finish();
}

#[test]
fn a_broker_that_asks_to_be_fenced_stops_coordinating_first() {
    RESIGNATION.check(1, 2);
}

fn first_start() {
    let mut cluster = found(Settings::new(3, 3));
    cluster.inject(Fault::SlowDisk(3, seconds(1)), seconds(5));
    cluster.expect("node 3 has a vote and no entry", seconds(10), |cluster| {
        let log = cluster.machines[&3].disk.log.durable();
        log.is_elected && log.last_index == 0
    });
    cluster.inject(Fault::PowerCut(3), seconds(5));
    cluster.run_for(seconds(5));
    cluster.finish();
}

#[test]
fn a_node_whose_first_start_is_interrupted_starts_again() {
    FIRST_START.check(1, 2);
}

fn admission() {
    let mut cluster = found(Settings::new(4, 3));
    cluster.inject(Fault::Kill(4), seconds(3));
    cluster.run_for(Duration::from_millis(2_900));
    cut(&mut cluster, &[(1, 2), (1, 3), (4, 2), (4, 3)], seconds(8));
    cluster.run_for(seconds(8));
    cluster.finish();
}

#[test]
fn a_node_joins_although_the_leader_that_it_asked_is_deposed() {
    ADMISSION.check(1, 2);
}

fn outage() {
    let mut cluster = healthy(3);
    cut(&mut cluster, &[(1, 2), (1, 3), (2, 3)], seconds(40));
    cluster.run_for(seconds(40));
    cluster.await_health();
    let former = cluster.controller().unwrap();
    cluster.inject(Fault::PowerCut(former), seconds(4));
    cluster.expect("another controller", seconds(4), |cluster| cluster.controller().is_some());
    cluster.run_for(seconds(4));
    cluster.finish();
}

#[test]
fn an_outage_does_not_delay_the_next_election() {
    OUTAGE.check(1, 2);
}

/// Node 1 is elected and steps down until its timeout is the longest. Then it alone can win.
fn step_downs() {
    let mut cluster = healthy(3);
    let first_epoch = cluster.machines[&1].disk.log.durable().epoch;
    let has_stepped_down = |log: DurableLog| log.epoch >= first_epoch + 5 && !log.is_elected;
    // The wrong address matters only once the open connection has broken.
    cut(&mut cluster, &[(1, 2)], seconds(3));
    while !has_stepped_down(cluster.machines[&1].disk.log.durable()) && !has_failed() {
        assert!(now() < seconds(200), "node 1 does not step down");
        cluster.inject(Fault::Kill(3), seconds(1));
        cluster.inject(Fault::WrongAddress(2, 1), seconds(1));
        cluster.run_for(Duration::from_millis(900));
    }
    cluster.inject(Fault::PowerCut(2), 2 * PROGRESS_TIMEOUT);
    cluster.run_for(2 * PROGRESS_TIMEOUT);
    cluster.finish();
}

#[test]
fn a_node_that_has_often_stepped_down_is_still_elected_in_time() {
    STEP_DOWNS.check(1, 1);
}

fn bridge() {
    let (mut cluster, time) = (healthy(5), PROGRESS_TIMEOUT + seconds(1));
    cluster.inject(Fault::Kill(5), time);
    cut(&mut cluster, &[(1, 3), (1, 4)], time);
    cluster.run_for(time);
    cluster.finish();
}

#[test]
fn a_leader_without_a_majority_does_not_block_an_election() {
    BRIDGE.check(1, 2);
}
