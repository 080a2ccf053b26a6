//! Goal: a broker that the others cannot connect to, or that has lost entries, harms nobody else.
//! Method: real nodes on real files over an in-memory network in which connections fail in one direction. Timeouts are
//! several seconds, or never end, wherever a stall of the machine would change the outcome.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rand::distr::Alphanumeric;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_metadata::{Metadata, RaftTimers};
use strandline_transport::MemoryNetwork;
use tempfile::TempDir;

use crate::group::{NODES, SETTLE_TIMEOUT, ms, sees_three_voters, start_with, until};
use crate::support::{create_topic, uuid};

/// Three voters, of which node 1 leads.
struct Group {
    dir: TempDir,
    network: MemoryNetwork,
    nodes: Vec<Metadata>,
}

impl Group {
    async fn start(election: Duration, session: Duration) -> Self {
        let (dir, network) = (tempfile::tempdir().unwrap(), MemoryNetwork::new(1, Duration::ZERO));
        let mut nodes = Vec::new();
        for node in NODES {
            let started =
                start_with(&network, dir.path(), node, uuid(node), timers(election), session);
            nodes.push(started.await.unwrap());
        }
        until("three nodes vote", || nodes.iter().all(sees_three_voters)).await;
        Self { dir, network, nodes }
    }

    async fn restart_third(&self, incarnation: u64, election: Duration) -> Metadata {
        let (dir, timers) = (self.dir.path(), timers(election));
        start_with(&self.network, dir, 3, uuid(incarnation), timers, SETTLE_TIMEOUT).await.unwrap()
    }

    async fn stop(self) {
        for node in &self.nodes {
            node.shutdown().await;
        }
    }
}

fn timers(election: Duration) -> RaftTimers {
    RaftTimers { heartbeat: ms(20).min(election / 2), election, spread: ms(3) }
}

fn is_live(node: &Metadata, broker_id: i32) -> bool {
    node.topology().is_live(broker_id, None)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_node_that_nobody_can_connect_to_does_not_depose_the_leader() {
    let election = Duration::from_secs(4);
    let mut group = Group::start(election, SETTLE_TIMEOUT).await;
    let term = group.nodes[0].stats().term;
    // openraft protects a leader only for this long after its election.
    tokio::time::sleep(election + ms(100)).await;
    group.nodes.pop().unwrap().kill().await;
    for other in [1, 2] {
        group.network.misdirect(other, 3);
    }
    // It has all entries, and campaigns about ten times until it is heard.
    let heal = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        group.network.heal();
    };
    let (third, ()) = tokio::join!(Box::pin(group.restart_third(4, ms(3))), heal);
    third.propose(create_topic("t", 100, 1)).await.unwrap();
    group.nodes.push(third);
    assert!(group.nodes.iter().all(|node| node.stats().term == term));
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_controller_that_most_voters_cannot_connect_to_steps_down_and_fences_nobody() {
    let group = Group::start(Duration::from_secs(2), Duration::from_secs(4)).await;
    for other in [2, 3] {
        group.network.misdirect(other, 1);
    }
    let second = &group.nodes[1];
    until("the next controller fences the former one", || {
        assert!(group.nodes.iter().all(|node| is_live(node, 2) && is_live(node, 3)));
        !is_live(second, 1)
    })
    .await;
    second.propose(create_topic("t", 100, 1)).await.unwrap();
    group.network.heal();
    until("it is back", || group.nodes.iter().all(sees_three_voters)).await;
    group.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_voter_that_cannot_connect_to_the_controller_is_fenced() {
    let group = Group::start(SETTLE_TIMEOUT, Duration::from_secs(4)).await;
    let term = group.nodes[0].stats().term;
    group.network.misdirect(3, 1);
    until("it hears that it is fenced", || !is_live(&group.nodes[2], 3)).await;
    assert!(is_live(&group.nodes[0], 2));
    assert_eq!(group.nodes[0].stats().term, term);
    group.stop().await;
}

/// The last entry that the leader counts node 3 for, if a majority confirms the leader.
async fn counted_for_third(leader: &Metadata) -> Option<u64> {
    leader.members().await.iter().find(|member| member.node_id == 3)?.last_index
}

async fn until_counted(leader: &Metadata, holds: impl Fn(u64) -> bool) {
    let waiting = async {
        while !counted_for_third(leader).await.is_some_and(&holds) {
            tokio::time::sleep(ms(1)).await;
        }
    };
    tokio::time::timeout(SETTLE_TIMEOUT, waiting).await.expect("the leader notices");
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-R").args([from, to]).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_with_an_older_disk_counts_only_for_the_entries_that_it_has() {
    let mut group = Group::start(SETTLE_TIMEOUT, SETTLE_TIMEOUT).await;
    let (own, older) = (group.dir.path().join("3"), group.dir.path().join("older"));
    group.nodes.pop().unwrap().shutdown().await;
    copy(&own, &older);
    let third = group.restart_third(4, SETTLE_TIMEOUT).await;
    let (leader, term) = (&group.nodes[0], group.nodes[0].stats().term);
    let mut large = create_topic("t", 100, 1);
    let noise = SmallRng::seed_from_u64(1).sample_iter(Alphanumeric).take(20_000);
    large.configs[0].value = noise.map(char::from).collect::<String>().into();
    leader.propose(large).await.unwrap();
    let lost = leader.applied_index();
    until_counted(leader, |index| index >= lost).await;
    third.kill().await;
    drop(third);
    std::fs::remove_dir_all(&own).unwrap();
    std::fs::rename(&older, &own).unwrap();

    // Only the lost entry cannot arrive. Later ones must, because the leader sends them in place of
    // heartbeats, and learns of the loss from the answer.
    group.network.limit_frames(3, 10_000);
    let heal = async {
        until_counted(leader, |index| index < lost).await;
        group.network.heal();
    };
    let (third, ()) = tokio::join!(Box::pin(group.restart_third(5, SETTLE_TIMEOUT)), heal);
    assert!(third.topology().topic(&uuid(100)).is_some());
    until_counted(leader, |index| index >= lost).await;
    assert_eq!(leader.stats().term, term);
    group.nodes.push(third);
    group.stop().await;
}
