//! Goal: three voters elect a leader and catch up in situations that need exact timeouts or a certain order of events.
//! Method: real nodes on real files and threads, over an in-memory network. Random faults are in
//! `tests/simulation/cluster`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use strandline_metadata::{
    AvailableSpace, ClusterOptions, Metadata, MetadataError, MetadataOptions, RaftTimers,
    Registration,
};
use strandline_protocol::Uuid;
use strandline_transport::{Link, MemoryNetwork};
use tokio::sync::watch;

use crate::support::{clock, create_topic, uuid};

pub(crate) const NODES: [u64; 3] = [1, 2, 3];

/// A group in which something does not come to rest within this time has lost its way.
pub(crate) const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

async fn start(
    network: &MemoryNetwork,
    dir: &Path,
    node: u64,
    incarnation: Uuid,
) -> Result<Metadata, MetadataError> {
    let timers = RaftTimers { heartbeat: ms(20), election: ms(150), spread: ms(20) };
    start_with(network, dir, node, incarnation, timers, ms(400)).await
}

pub(crate) async fn start_with(
    network: &MemoryNetwork,
    dir: &Path,
    node: u64,
    incarnation: Uuid,
    timers: RaftTimers,
    session_timeout: Duration,
) -> Result<Metadata, MetadataError> {
    start_on(network, dir, node, incarnation, timers, session_timeout, AvailableSpace::default())
        .await
}

async fn start_on(
    network: &MemoryNetwork,
    dir: &Path,
    node: u64,
    incarnation: Uuid,
    timers: RaftTimers,
    session_timeout: Duration,
    available: AvailableSpace,
) -> Result<Metadata, MetadataError> {
    let link: Arc<dyn Link> = Arc::new(network.link(node, incarnation));
    let cluster = ClusterOptions {
        link,
        address: node.to_string(),
        join: watch::channel(vec!["1".to_owned()]).1,
        voters: 3,
        heartbeat_interval: ms(30),
        session_timeout,
        timers,
    };
    let broker_id = i32::try_from(node).unwrap();
    let directory = dir.join(node.to_string());
    if node == 1 && !directory.exists() {
        // The cluster is founded by a node alone.
        let options = MetadataOptions::new(&directory, broker_id, incarnation);
        Metadata::start(options, clock()).await?.shutdown().await;
    }
    let options = MetadataOptions {
        cluster: Some(cluster),
        snapshot_log_bytes: 8 << 10,
        available,
        propose_timeout: session_timeout.max(ms(500)),
        ..MetadataOptions::new(directory, broker_id, incarnation)
    };
    let metadata = Metadata::start(options, clock()).await?;
    metadata.register(Registration::default()).await.map_err(MetadataError::Init)?;
    Ok(metadata)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_cut_off_does_not_catch_up_until_it_has_a_leader_again() {
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(1, ms(1));
    let mut nodes = Vec::new();
    for node in NODES {
        let timers = RaftTimers { heartbeat: ms(20), election: ms(150), spread: ms(20) };
        let started = start_with(&network, dir.path(), node, uuid(node), timers, SETTLE_TIMEOUT);
        nodes.push(started.await.unwrap());
    }
    let (writer, reader) = (&nodes[0], &nodes[2]);
    network.isolate(3);
    let topic = create_topic("missed", 100, 1);
    let topic_id = topic.topic_id;
    writer.propose(topic).await.unwrap();
    assert!(!reader.try_catch_up().await);
    assert!(reader.catch_up().await.is_err());
    assert!(reader.topology().topic(&topic_id).is_none());

    // It waits for a leader instead of failing at once.
    let mut waiting = Box::pin(reader.catch_up());
    assert!((&mut waiting).now_or_never().is_none());
    network.heal();
    let mut caught_up = waiting.await;
    while caught_up.is_err() {
        caught_up = reader.catch_up().await;
    }
    assert!(reader.topology().topic(&topic_id).is_some());
    for node in &nodes {
        node.shutdown().await;
    }
}

/// Nodes join as learners. Until they vote, nobody can succeed the founder.
pub(crate) fn sees_three_voters(node: &Metadata) -> bool {
    node.topology().live_brokers().count() == 3 && !node.has_pending_vote()
}

/// On a busy machine, a slow disk or a long way every answer takes longer than openraft waits for one.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_elected_and_writes_however_late_answers_come() {
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(1, Duration::ZERO);
    let mut nodes = BTreeMap::new();
    for node in NODES {
        nodes.insert(node, start(&network, dir.path(), node, uuid(node)).await.unwrap());
    }
    while !nodes.values().all(|node| node.controller_id() == 1 && sees_three_voters(node)) {
        tokio::time::sleep(ms(1)).await;
    }
    // An answer takes three of them: much more than the election timeout.
    network.set_delay(ms(200));
    network.remove(1);
    nodes.remove(&1).unwrap().kill().await;
    for number in 0..3 {
        let topic = create_topic(&format!("t{number}"), 100 + number, 1);
        let writing = async {
            // Its caller waits less than an answer takes.
            while nodes[&3].topology().topic(&topic.topic_id).is_none() {
                let _ = nodes[&2].propose(topic.clone()).await;
                tokio::time::sleep(ms(10)).await;
            }
        };
        tokio::time::timeout(SETTLE_TIMEOUT, writing)
            .await
            .expect("there is a leader, and it writes");
    }
    network.set_delay(Duration::ZERO);
    for metadata in nodes.values() {
        metadata.shutdown().await;
    }
}

pub(crate) async fn until(what: &str, is: impl Fn() -> bool) {
    let waiting = async {
        while !is() {
            tokio::time::sleep(ms(1)).await;
        }
    };
    tokio::time::timeout(SETTLE_TIMEOUT, waiting).await.expect(what);
}

/// Node 2 campaigns far more often than node 3, which alone has the entries to win.
#[tokio::test(flavor = "multi_thread")]
async fn the_only_node_that_can_win_overtakes_the_term_of_an_eager_one() {
    let (dir, network) = (tempfile::tempdir().unwrap(), MemoryNetwork::new(1, Duration::ZERO));
    let start = |node, incarnation, election| {
        let timers = RaftTimers { heartbeat: ms(2), election, spread: ms(3) };
        start_with(&network, dir.path(), node, uuid(incarnation), timers, SETTLE_TIMEOUT)
    };
    let mut nodes = Vec::new();
    for node in NODES {
        nodes.push(start(node, node, ms(1_500)).await.unwrap());
    }
    until("three nodes vote", || nodes.iter().all(sees_three_voters)).await;
    network.isolate(2);
    nodes[1].kill().await;
    nodes[2].propose(create_topic("t", 100, 1)).await.unwrap();
    nodes[0].kill().await;
    network.heal();
    network.isolate(1);
    let eager = tokio::time::timeout(SETTLE_TIMEOUT, start(2, 4, ms(3))).await;
    let eager = eager.expect("node 3 is elected").unwrap();
    assert!(eager.topology().topic(&uuid(100)).is_some());
    for metadata in [&eager, &nodes[2]] {
        metadata.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_controller_with_a_full_disk_gives_way_until_it_has_space() {
    let (dir, network) = (tempfile::tempdir().unwrap(), MemoryNetwork::new(1, Duration::ZERO));
    let (free, mut nodes) = (NODES.map(|_| Arc::new(AtomicU64::new(1 << 40))), Vec::new());
    for (node, free) in NODES.into_iter().zip(free.clone()) {
        let timers = RaftTimers { heartbeat: ms(20), election: ms(150), spread: ms(20) };
        let space = AvailableSpace::new(move |_| Ok(free.load(Ordering::Relaxed)));
        let started =
            start_on(&network, dir.path(), node, uuid(node), timers, SETTLE_TIMEOUT, space);
        nodes.push(started.await.unwrap());
    }
    until("three nodes vote", || nodes.iter().all(sees_three_voters)).await;
    let controller = nodes.iter().position(|it| it.controller_id() == it.broker_id()).unwrap_or(0);
    let (full, other) = (&nodes[controller], &nodes[(controller + 1) % NODES.len()]);
    free[controller].store(0, Ordering::Relaxed);
    until("the others take over", || !other.topology().is_live(full.broker_id(), None)).await;
    other.propose(create_topic("t", 100, 1)).await.unwrap();
    until("it sends its clients away", || *full.refuses_clients().borrow()).await;
    free[controller].store(1 << 40, Ordering::Relaxed);
    until("it is back", || nodes.iter().all(sees_three_voters)).await;
    until("it has caught up", || full.topology().topic(&uuid(100)).is_some()).await;
    for metadata in nodes {
        metadata.shutdown().await;
    }
}

/// The leader's purge waits for a request to the follower, and meanwhile the erasure takes another snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_erases_its_log_while_a_follower_is_cut_off() {
    let (dir, network) = (tempfile::tempdir().unwrap(), MemoryNetwork::new(1, Duration::ZERO));
    let mut nodes = Vec::new();
    for node in NODES {
        let timers = RaftTimers { heartbeat: ms(200), election: ms(5_000), spread: ms(20) };
        let started = start_with(&network, dir.path(), node, uuid(node), timers, SETTLE_TIMEOUT);
        nodes.push(started.await.unwrap());
    }
    until("three nodes vote", || nodes.iter().all(sees_three_voters)).await;
    let leader = &nodes[0];
    let create = |number| leader.propose(create_topic(&format!("t{number}"), 100 + number, 1));
    // More than the entries that a snapshot leaves in the log.
    for number in 0..300 {
        create(number).await.unwrap();
    }
    network.isolate(3);
    let (cut_at, mut last) = (leader.applied_index(), 300);
    while leader.stats().snapshot_index <= cut_at {
        create(last).await.unwrap();
        last += 1;
    }
    create(last).await.unwrap();
    tokio::time::timeout(SETTLE_TIMEOUT, leader.erase_log()).await.unwrap().unwrap();
    network.heal();
    let has_last = || nodes[2].topology().topic(&uuid(100 + last)).is_some();
    until("the follower catches up", has_last).await;
    for metadata in &nodes {
        metadata.shutdown().await;
    }
}

/// The end of a process is known at once: nobody waits for a lease, nor for heartbeats.
#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_ends_is_replaced_without_a_timeout() {
    end_the_leader(Duration::ZERO).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_requests_of_a_dead_leader_delay_no_election() {
    end_the_leader(ms(40)).await;
}

/// The news of the end overtakes frames, which take up to `delay`.
async fn end_the_leader(delay: Duration) {
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(1, Duration::ZERO);
    let mut nodes = BTreeMap::new();
    for node in NODES {
        // No timeout ends within the time that a test takes.
        let slow = RaftTimers { heartbeat: ms(20), election: SETTLE_TIMEOUT, spread: ms(20) };
        let started =
            start_with(&network, dir.path(), node, uuid(node), slow, 2 * SETTLE_TIMEOUT).await;
        nodes.insert(node, started.unwrap());
    }
    let until = async |is: &dyn Fn() -> bool| {
        let waiting = async {
            while !is() {
                tokio::time::sleep(ms(1)).await;
            }
        };
        tokio::time::timeout(SETTLE_TIMEOUT / 4, waiting)
            .await
            .expect("nobody waits for a timeout");
    };
    until(&|| nodes.values().all(sees_three_voters)).await;
    let leader = nodes[&1].controller_id();
    network.set_delay(delay);
    // Heartbeats are on their way from now on.
    tokio::time::sleep(2 * delay).await;
    let gone = u64::from(leader.unsigned_abs());
    nodes.remove(&gone).unwrap().kill().await;
    network.remove(gone);
    until(&|| nodes.values().all(|node| node.topology().live_broker(leader).is_none())).await;
    for metadata in nodes.values() {
        metadata.shutdown().await;
    }
}
