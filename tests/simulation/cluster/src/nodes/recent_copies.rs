//! Histories in which a node returns from a snapshot of its last moments. The copy is newer than the
//! progress in the metadata, so nobody can tell that it lacks a record. Random histories have none.

use std::collections::BTreeSet;
use std::time::Duration;

use strandline_seeds::{first_seed, seed_count};
use strandline_transport::NodeId;

use super::progress::registration;
use super::scenarios::{UNTIL_HEALED, healthy, id, leading_follower, seconds, steady_plan};
use super::whole_nodes::is_whole;
use super::{Cluster, found};
use crate::cluster::{Settings, node_id};
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::millis;
use crate::simulator::seeds::History;
use crate::simulator::trace::{fail, has_failed};

pub(super) const RECENT_COPY: History = History { name: "recent-copy", run: recent_copy };
pub(super) const RECENT_COPY_CUT_OFF: History =
    History { name: "recent-copy-cut-off", run: recent_copy_cut_off };

fn recent_copy() {
    let mut cluster = found(Settings::new(3, 3), steady_plan());
    for _ in 0..2 {
        let leader = leading_follower(&mut cluster);
        lose_last_write(&mut cluster, leader);
        cluster.run_for(seconds(15));

        let leader = cluster.first_leader();
        lose_last_write(&mut cluster, leader);
        for other in [leader % 3 + 1, (leader + 1) % 3 + 1] {
            cluster.inject(Fault::PowerCut(other), millis(0..1_000));
        }
        cluster.run_for(seconds(20));

        // A follower comes back, and is the first in line when the leader is fenced.
        let leader = leading_follower(&mut cluster);
        let topology = cluster.newest().unwrap().topology();
        let replicas = &registration(&topology, ("events", 0)).unwrap().replicas;
        let next = replicas.iter().find(|replica| **replica != id(leader)).unwrap();
        lose_last_write(&mut cluster, node_id(*next));
        cluster.inject(Fault::PowerCut(leader), seconds(10));
        cluster.run_for(seconds(30));
    }
    cluster.finish();
}

/// The leader with the recent copy is cut off from its followers for longer than their lag time.
fn recent_copy_cut_off() {
    let mut cluster = healthy(3);
    let mut kills_successor = vec![true, false];
    for _ in 0..10 {
        let leader = leading_follower(&mut cluster);
        lose_last_write(&mut cluster, leader);
        for other in [leader % 3 + 1, (leader + 1) % 3 + 1] {
            cluster.inject(Fault::BlockedPort(leader, other), UNTIL_HEALED);
        }
        cluster.run_for(seconds(2));
        // Otherwise its last heartbeat has given the copy away.
        if cluster.first_leader() == leader && !has_failed() {
            // If the store has the records that it lacks, its start waits for the comparison too.
            if cluster.running().any(|(node, _)| node == leader) {
                cluster.await_finding(leader, "restart", seconds(5));
            }
            cluster.expect("a follower takes over", seconds(20), |it| it.first_leader() != leader);
            match kills_successor.pop().unwrap() {
                true => cluster.inject(Fault::Kill(cluster.first_leader()), seconds(10)),
                false => cluster.run_for(seconds(25)),
            }
        }
        cluster.faults().end_after(Duration::ZERO, |fault| matches!(fault, Fault::BlockedPort(..)));
        cluster.run_for(seconds(30));
        if kills_successor.is_empty() || has_failed() {
            return cluster.finish();
        }
    }
    fail("the metadata recognises nearly every copy");
}

#[test]
fn a_restarted_leader_that_no_follower_reaches_hands_over_and_loses_nothing() {
    RECENT_COPY_CUT_OFF.check(1, 1);
}

/// Restarts a node from a snapshot that was taken just before a write to the first partition.
fn lose_last_write(cluster: &mut Cluster, node: NodeId) {
    cluster.expect("all replicas are in sync", seconds(60), |cluster| {
        cluster.is_healthy()
            && cluster.newest().unwrap().topology().partitions().all(|(_, it)| is_whole(it))
    });
    cluster.machines.get_mut(&node).unwrap().copy_disk();
    let copied = now();
    cluster.expect("a later write is acknowledged", seconds(10), |cluster| {
        // An entry of the metadata that one other node lacks would end in two histories.
        let ends = cluster.machines.values().map(|it| it.disk.log.durable().last_index);
        ends.collect::<BTreeSet<_>>().len() == 1
            && cluster.product.clients.ledger.lock().partition(("events", 0)).last_write > copied
    });
    cluster.product.replicas.is_off = true;
    cluster.force(Fault::OlderDisk(node), Duration::from_millis(100));
}

#[test]
fn a_broker_that_returns_at_once_with_a_recent_copy_of_its_disk_loses_nothing() {
    RECENT_COPY.check(first_seed(), seed_count(1, 1));
}
