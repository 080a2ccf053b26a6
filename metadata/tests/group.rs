//! Goal: whatever happens to three voters and the network between them, their images are equal in the end, each proposal
//! is applied once at most, and what was acknowledged is there (I12, I14).
//! Method: real nodes on real files over an in-memory network that is cut, one way or both, while nodes are killed and
//! started again and snapshots are taken every few entries. `STRANDLINE_SEEDS` and `STRANDLINE_SEED` choose the runs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use strandline_metadata::records::{
    AllocateProducerIds, CommitOffsets, OffsetCommit, OffsetCommitTopic,
};
use strandline_metadata::{
    AvailableSpace, ClusterOptions, Metadata, MetadataError, MetadataOptions, ProposeError,
    RaftTimers, Registration, Reply,
};
use strandline_protocol::Uuid;
use strandline_seeds::{first_seed, only_seed, seed_count};
use strandline_supervisor::spawn_owned;
use strandline_transport::{Link, MemoryNetwork};
use tokio::sync::watch;

use crate::support::{clock, create_topic, uuid};

pub(crate) const NODES: [u64; 3] = [1, 2, 3];

/// Runs at the same time: most of their time they wait.
const PARALLEL: usize = 12;

/// A group in which something does not come to rest within this time has lost its way.
pub(crate) const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// What was acknowledged.
#[derive(Debug, Default)]
struct Acknowledged {
    /// First producer id of each block, and who got it.
    blocks: BTreeMap<i64, u64>,
    /// Proposals whose outcome is unknown.
    unknown: u64,
    /// The last offset of each node's group.
    offsets: BTreeMap<u64, i64>,
}

struct Cluster {
    dir: PathBuf,
    network: MemoryNetwork,
    nodes: BTreeMap<u64, Metadata>,
    starts: AtomicU64,
    acknowledged: Arc<Mutex<Acknowledged>>,
}

impl Cluster {
    async fn start(&self, node: u64) -> Result<Metadata, MetadataError> {
        let incarnation = uuid(self.starts.fetch_add(1, Ordering::Relaxed));
        start(&self.network, &self.dir, node, incarnation).await
    }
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
async fn a_read_on_any_node_sees_what_was_answered_before() {
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(1, ms(1));
    let mut nodes = Vec::new();
    for node in NODES {
        // Nothing fails here, so a busy disk must not make a proposal time out.
        let timers = RaftTimers { heartbeat: ms(20), election: ms(150), spread: ms(20) };
        let started = start_with(&network, dir.path(), node, uuid(node), timers, SETTLE_TIMEOUT);
        nodes.push(started.await.unwrap());
    }
    for number in 0..300 {
        let name = format!("t{number}");
        let (writer, reader) = (&nodes[number % 3], &nodes[(number / 3) % 3]);
        let topic = create_topic(&name, 100 + number as u64, 1);
        let topic_id = topic.topic_id;
        writer.propose(topic).await.unwrap();
        while reader.catch_up().await.is_err() {
            // A busy machine may lose its leader for a moment.
            tokio::time::sleep(ms(10)).await;
        }
        assert!(reader.topology().topic(&topic_id).is_some(), "{name} is missing");
    }
    for node in &nodes {
        node.shutdown().await;
    }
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

/// Allocates producer ids and commits offsets until the node is gone.
async fn work(node: u64, metadata: Metadata, acknowledged: Arc<Mutex<Acknowledged>>) {
    let broker_id = i32::try_from(node).unwrap();
    let group = format!("group {node}");
    loop {
        let ids = AllocateProducerIds { broker_id, incarnation: metadata.incarnation(), count: 1 };
        match metadata.propose(ids).await {
            Ok(Reply::ProducerIds { first, .. }) => {
                let former = acknowledged.lock().blocks.insert(first, node);
                assert_eq!(former, None, "producer id {first} was handed out twice");
            }
            Ok(reply) => panic!("{reply:?}"),
            Err(ProposeError::Stopped) => {
                acknowledged.lock().unknown += 1;
                return;
            }
            Err(_) => acknowledged.lock().unknown += 1,
        }
        // Each node commits for a group of its own, whichever broker coordinates it: the shard's
        // epoch decides.
        let (shard, owner) = metadata.topology().coordinator(&group);
        let offset = acknowledged.lock().offsets.get(&node).copied().unwrap_or(0) + 1;
        if owner.broker_id != broker_id {
            tokio::time::sleep(ms(1)).await;
            continue;
        }
        let commit = OffsetCommit { offset, ..OffsetCommit::default() };
        let command = CommitOffsets {
            shard,
            shard_epoch: owner.epoch,
            group_id: group.as_str().into(),
            topics: vec![OffsetCommitTopic { topic_id: uuid(1 << 40), partitions: vec![commit] }],
            ..CommitOffsets::default()
        };
        if metadata.propose(command).await.is_ok() {
            acknowledged.lock().offsets.insert(node, offset);
        }
    }
}

/// The steps of a run with their times, to show where one that does not end has stopped.
struct Trace {
    started: Instant,
    lines: Mutex<Vec<String>>,
}

impl Trace {
    fn note(&self, step: &str, cluster: &Cluster) {
        let state = |(id, node): (&u64, &Metadata)| {
            let (leader, live) = (node.controller_id(), node.topology().live_brokers().count());
            format!("; {id}: leader {leader}, index {}, {live} live", node.applied_index())
        };
        let states: Vec<String> = cluster.nodes.iter().map(state).collect();
        self.lines.lock().push(format!("{:.1?} {step}{}", self.started.elapsed(), states.concat()));
    }

    /// Awaits `work`, and notes the state of the nodes from time to time.
    async fn during<T>(&self, step: &str, cluster: &Cluster, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            self.note(step, cluster);
            if let Ok(done) = tokio::time::timeout(SETTLE_TIMEOUT / 12, &mut work).await {
                return done;
            }
        }
    }
}

async fn run(seed: u64, trace: &Trace) {
    let mut random = SmallRng::seed_from_u64(seed);
    let memory = Path::new("/dev/shm");
    let dir = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
    let dir = dir.unwrap();
    let mut cluster = Cluster {
        dir: dir.path().to_owned(),
        network: MemoryNetwork::new(seed, ms(1)),
        nodes: BTreeMap::new(),
        starts: AtomicU64::new(1),
        acknowledged: Arc::default(),
    };
    let first = cluster.start(1).await.unwrap();
    first.propose(create_topic("t", 1 << 40, 1)).await.unwrap();
    cluster.nodes.insert(1, first);
    let joined = Box::pin(futures::future::join(cluster.start(2), cluster.start(3)));
    let (second, third) = trace.during("join", &cluster, joined).await;
    cluster.nodes.insert(2, second.unwrap());
    cluster.nodes.insert(3, third.unwrap());
    let mut workers = Vec::new();
    for (node, metadata) in &cluster.nodes {
        let acknowledged = Arc::clone(&cluster.acknowledged);
        workers.push(spawn_owned(work(*node, metadata.clone(), acknowledged)));
    }
    for _ in 0..random.random_range(2..8) {
        let node = NODES[random.random_range(0..3)];
        let other = NODES[random.random_range(0..3)];
        let fault = random.random_range(0..8);
        trace.note(&format!("fault {fault} for {node} and {other}"), &cluster);
        match fault {
            0 => cluster.network.isolate(node),
            1 => cluster.network.cut_one_way(node, other),
            2 => cluster.network.break_streams(node, other),
            3 => cluster.network.heal(),
            4 => cluster.network.close_idle(node),
            5 => NODES.into_iter().for_each(|from| cluster.network.misdirect(from, node)),
            _ => {
                cluster.network.remove(node);
                if let Some(metadata) = cluster.nodes.remove(&node) {
                    metadata.kill().await;
                }
                tokio::time::sleep(ms(random.random_range(0..150))).await;
                // Without a majority it would wait forever.
                cluster.network.heal();
                let metadata = trace.during("start", &cluster, cluster.start(node)).await.unwrap();
                let acknowledged = Arc::clone(&cluster.acknowledged);
                workers.push(spawn_owned(work(node, metadata.clone(), acknowledged)));
                cluster.nodes.insert(node, metadata);
            }
        }
        tokio::time::sleep(ms(random.random_range(0..250))).await;
    }
    cluster.network.heal();
    for worker in workers {
        worker.abort();
        if let Err(error) = worker.await {
            assert!(error.is_cancelled(), "{error}");
        }
    }
    trace.during("settle", &cluster, settle(&cluster)).await;
    trace.note("stop", &cluster);
    for metadata in cluster.nodes.values() {
        metadata.shutdown().await;
    }
}

/// Waits until the images are equal and checks what they hold.
async fn settle(cluster: &Cluster) {
    let (index, snapshot) = loop {
        let mut snapshots = Vec::new();
        for metadata in cluster.nodes.values() {
            snapshots.push(metadata.snapshot().await.unwrap());
        }
        let quiet = snapshots.iter().all(|(index, _)| *index == snapshots[0].0);
        let alive = cluster.nodes[&1].topology().live_brokers().count() == NODES.len();
        if quiet && alive {
            for (_, snapshot) in &snapshots {
                assert!(*snapshot == snapshots[0].1, "two images differ");
            }
            break snapshots.swap_remove(0);
        }
        tokio::time::sleep(ms(5)).await;
    };
    assert!(index > 0 && !snapshot.is_empty());
    let acknowledged = cluster.acknowledged.lock();
    let first = acknowledged.blocks.first_key_value().map_or(0, |(id, _)| *id);
    let last = acknowledged.blocks.last_key_value().map_or(-1, |(id, _)| *id);
    let metadata = &cluster.nodes[&1];
    for (node, offset) in &acknowledged.offsets {
        let stored =
            metadata.tables().committed_offset(&format!("group {node}"), &uuid(1 << 40), 0);
        let stored = stored.map_or(0, |stored| stored.offset);
        assert!(
            stored >= *offset,
            "offset {offset} of node {node} was acknowledged, {stored} is there"
        );
    }
    // Ids that nobody got belong to proposals without an answer, each at most once.
    let given = u64::try_from(last + 1 - first).unwrap();
    let missing = given - acknowledged.blocks.len() as u64;
    let unknown = acknowledged.unknown + cluster.starts.load(Ordering::Relaxed);
    assert!(missing <= unknown, "{missing} of {given} ids are missing, {unknown} have no answer");
}

#[test]
fn three_voters_agree_whatever_happens() {
    let (first, seeds) = (only_seed().unwrap_or_else(|| first_seed() >> 24), seed_count(2, 24));
    println!("STRANDLINE_SEED={first}, {seeds} seeds");
    let next = AtomicU64::new(first);
    std::thread::scope(|scope| {
        for _ in 0..PARALLEL {
            scope.spawn(|| {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                let runtime = runtime.unwrap();
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + seeds {
                        return;
                    }
                    let trace = Trace { started: Instant::now(), lines: Mutex::default() };
                    let ran = std::panic::AssertUnwindSafe(|| {
                        runtime.block_on(async {
                            tokio::time::timeout(SETTLE_TIMEOUT, run(seed, &trace)).await
                        })
                    });
                    match std::panic::catch_unwind(ran) {
                        Ok(Ok(())) => {}
                        Ok(Err(_)) => {
                            let steps = trace.lines.lock().join("\n");
                            panic!("STRANDLINE_SEED={seed}: it does not come to rest\n{steps}");
                        }
                        Err(_) => panic!("STRANDLINE_SEED={seed} fails"),
                    }
                }
            });
        }
    });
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

/// I13: nobody answers for a group after another broker may have taken over.
#[tokio::test]
async fn a_broker_that_is_cut_off_knows_it_before_others_take_over() {
    cut_off(MemoryNetwork::isolate).await;
}

#[tokio::test]
async fn a_broker_that_a_firewall_rejects_knows_it_before_others_take_over() {
    cut_off(MemoryNetwork::reject).await;
}

async fn cut_off(cut: fn(&MemoryNetwork, u64)) {
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(1, Duration::ZERO);
    let mut nodes = Vec::new();
    for node in NODES {
        nodes.push(start(&network, dir.path(), node, uuid(node)).await.unwrap());
    }
    until("all coordinate", || nodes.iter().all(Metadata::may_coordinate)).await;
    let leads = |metadata: &Metadata| metadata.controller_id() == 1;
    until("node 1 leads", || nodes.iter().all(leads)).await;
    until("node 3 is live", || nodes.iter().all(|node| node.topology().live_broker(3).is_some()))
        .await;
    cut(&network, 3);
    until("node 3 is fenced", || nodes[0].topology().live_broker(3).is_none()).await;
    // A coordinator checks in the same order.
    let answers = nodes[2].may_coordinate() && nodes[2].topology().live_broker(3).is_some();
    assert!(!answers, "it would still answer for groups");
    until("the others coordinate", || nodes[0].may_coordinate() && nodes[1].may_coordinate()).await;
    assert!(nodes[0].topology().shards.iter().all(|shard| shard.broker_id != 3));
    // It comes back by itself, and under the same incarnation.
    network.heal();
    until("node 3 is back", || nodes.iter().all(|node| node.topology().live_broker(3).is_some()))
        .await;
    until("node 3 coordinates", || nodes[2].may_coordinate()).await;
    for metadata in nodes {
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

#[tokio::test]
async fn a_node_that_lost_its_directory_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(1, Duration::ZERO);
    let one = start(&network, dir.path(), 1, uuid(1)).await.unwrap();
    let two = start(&network, dir.path(), 2, uuid(2)).await.unwrap();
    two.shutdown().await;
    drop(two);
    std::fs::remove_dir_all(dir.path().join("2")).unwrap();
    let error = start(&network, dir.path(), 2, uuid(3)).await.unwrap_err().to_string();
    assert!(error.contains("another data directory"), "{error}");
    one.shutdown().await;
}

/// A leader that is started again keeps its term, and does not know what its former process has committed.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_power_cut_everybody_has_what_was_acknowledged() {
    let seed = SmallRng::from_os_rng().random();
    println!("seed {seed}");
    let mut random = SmallRng::seed_from_u64(seed);
    let dir = tempfile::tempdir().unwrap();
    let network = MemoryNetwork::new(seed, ms(2));
    let mut starts = 1;
    let mut next = || {
        starts += 1;
        uuid(starts)
    };
    let first = start(&network, dir.path(), 1, next()).await.unwrap();
    let second = start(&network, dir.path(), 2, next()).await.unwrap();
    let third = start(&network, dir.path(), 3, next()).await.unwrap();
    let mut nodes = vec![first, second, third];
    for round in 0..12 {
        let name = format!("t{round}");
        let proposer = random.random_range(0..nodes.len());
        let created = nodes[proposer].propose(create_topic(&name, 1000 + round, 1)).await;
        let was_created = created.is_ok();
        NODES.iter().for_each(|node| network.remove(*node));
        futures::future::join_all(nodes.iter().map(Metadata::kill)).await;
        nodes.clear();
        // Each registers at once, which fails if it does not know its former registration.
        let starting = NODES.map(|node| start(&network, dir.path(), node, next()));
        for started in futures::future::join_all(starting).await {
            nodes.push(started.unwrap());
        }
        for node in nodes.iter().filter(|_| was_created) {
            assert!(node.topology().topic_by_name("", &name).is_some(), "{name} was acknowledged");
        }
    }
    for metadata in nodes {
        metadata.shutdown().await;
    }
}
