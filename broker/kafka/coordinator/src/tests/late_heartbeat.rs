//! A broker whose heartbeat is late for a moment, as under load, keeps serving its groups.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};

use strandline_metadata::{ClusterOptions, RaftTimers};
use strandline_protocol::clock::Clock;
use strandline_supervisor::{Phase, Supervisor};
use strandline_transport::MemoryNetwork;
use tokio::sync::watch;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(60);

/// While it is ahead, the last heartbeat looks old.
#[derive(Debug, Default)]
struct JumpingClock {
    system: SystemClock,
    is_ahead: AtomicBool,
}

impl Clock for JumpingClock {
    fn unix_millis(&self) -> i64 {
        self.system.unix_millis()
    }

    fn monotonic(&self) -> Duration {
        self.system.monotonic() + TIMEOUT * u32::from(self.is_ahead.load(Ordering::SeqCst))
    }
}

async fn start(network: &MemoryNetwork, dir: &TempDir, id: u8, clock: Arc<dyn Clock>) -> Metadata {
    let (incarnation, path) = (Uuid([id; 16]), dir.path().join(id.to_string()));
    let options = || MetadataOptions::new(&path, id.into(), incarnation);
    if id == 1 {
        Metadata::start(options(), clock.clone()).await.unwrap().shutdown().await;
    }
    let ms = Duration::from_millis;
    let cluster = ClusterOptions {
        link: Arc::new(network.link(id.into(), incarnation)),
        address: id.to_string(),
        join: watch::channel(vec!["1".to_owned()]).1,
        voters: 1,
        heartbeat_interval: ms(500),
        session_timeout: TIMEOUT,
        timers: RaftTimers { heartbeat: ms(20), election: ms(150), spread: ms(20) },
    };
    let options = MetadataOptions { cluster: Some(cluster), ..options() };
    let metadata = Metadata::start(options, clock).await.unwrap();
    metadata.register(Registration::default()).await.unwrap();
    metadata
}

#[tokio::test]
async fn a_join_is_answered_although_a_heartbeat_was_late_while_it_was_stored() {
    let (dir, network) = (tempfile::tempdir().unwrap(), MemoryNetwork::new(1, Duration::ZERO));
    let clock = Arc::new(JumpingClock::default());
    let leader = start(&network, &dir, 1, Arc::new(SystemClock::default())).await;
    let follower = start(&network, &dir, 2, clock.clone()).await;
    let supervisor = Supervisor::default();
    let stopping = supervisor.stopping(Phase::Clients);
    let coordinator = GroupCoordinator::start(
        options(),
        follower.clone(),
        Arc::new(AllowAll),
        Arc::new(SystemClock::default()),
        MemoryBudget::new(1 << 30).pool(PoolName::Coordinators).clone(),
        Counter::default(),
        &supervisor,
    );
    let own_group = async {
        loop {
            let mut names = (0..100).map(|number| format!("g{number}"));
            match names.find(|name| coordinator.owned(name).is_ok()) {
                Some(name) => return name,
                None => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    };
    let group = tokio::time::timeout(TIMEOUT, own_group).await.unwrap();

    let mut join = pin!(coordinator.join(&group, |token| join_request(token, "")));
    assert!(futures::poll!(&mut join).is_pending());
    clock.is_ahead.store(true, Ordering::SeqCst);
    assert!(!follower.may_coordinate());
    // The task that stores the group begins now.
    tokio::task::yield_now().await;
    clock.is_ahead.store(false, Ordering::SeqCst);

    let joined = tokio::time::timeout(TIMEOUT, join).await.unwrap();
    assert_eq!(joined.error, ErrorCode::None);
    stopping.cancel();
    follower.shutdown().await;
    leader.shutdown().await;
}
