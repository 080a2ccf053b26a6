//! Brokers that start at the same moment, and are killed on the way.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::pin::pin;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

use futures::stream::BoxStream;
use object_store::memory::InMemory;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_metadata::has_log;
use strandline_resources::random_bytes;
use strandline_settings::own_settings::CLUSTER_CERTIFICATES;
use strandline_settings::{Loader, Machine, Profile};

use super::*;
use crate::discovery_reconciler::DiscoveryReconciler;

const BROKERS: u16 = 4;

/// Drives `work` until it has been polled `polls` times: whatever it does after that never happens.
async fn killed_after<T>(polls: u32, work: impl Future<Output = T>) -> Option<T> {
    let (mut work, mut left) = (pin!(work), polls);
    std::future::poll_fn(move |context| {
        if left == 0 {
            return Poll::Ready(None);
        }
        left -= 1;
        work.as_mut().poll(context).map(Some)
    })
    .await
}

fn settings(dir: &std::path::Path, broker: u16, more: &[&str]) -> Settings {
    let mut loader = Loader::new(Profile::Server, Machine::default());
    let data = dir.join(broker.to_string());
    loader.set(&format!("data.dir={}", data.display())).unwrap();
    loader.set(&format!("cluster.listener=127.0.0.1:{}", 2 * broker)).unwrap();
    for assignment in more {
        loader.set(assignment).unwrap();
    }
    loader.finish().unwrap()
}

fn discovery(store: &Arc<InMemory>) -> Discovery {
    let store: Arc<dyn ObjectStore> = Arc::<InMemory>::clone(store);
    Discovery {
        url: "s3://test".to_owned(),
        store,
        directory: None,
        found_cluster_after: Duration::from_millis(5),
    }
}

/// Checks the store once, as every member does while it runs.
async fn keep(discovery: &Discovery, settings: &Arc<Settings>) {
    let reconciler =
        DiscoveryReconciler::new(discovery.clone(), Arc::clone(settings), Arc::default());
    reconciler.unwrap().reconcile(true).await.unwrap();
}

/// A broker that is started until it is in: killed a few times first, at any point.
async fn start(discovery: Discovery, broker: u16, dir: PathBuf, seed: u64) -> Settings {
    let mut random = SmallRng::seed_from_u64(seed ^ u64::from(broker));
    let mut kills: u32 = random.random_range(0..4);
    loop {
        let mut settings = settings(&dir, broker, &[]);
        let polls = if kills == 0 { u32::MAX } else { random.random_range(1..12) };
        kills = kills.saturating_sub(1);
        match killed_after(polls, discovery.join_cluster(&mut settings)).await {
            Some(Ok(())) => {
                let settings = Arc::new(settings);
                keep(&discovery, &settings).await;
                return Arc::into_inner(settings).unwrap();
            }
            // The killed one still has the lock of its directory for a moment.
            Some(Err(StartError::Metadata(_))) | None => tokio::time::sleep(RETRY_DELAY / 20).await,
            Some(Err(error)) => panic!("broker {broker}: {error}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_founds_and_all_find_it_whenever_they_are_killed() {
    for _ in 0..10 {
        let seed = u64::from_ne_bytes(random_bytes());
        println!("seed {seed}");
        let (dir, store) = (tempfile::tempdir().unwrap(), Arc::new(InMemory::new()));
        let brokers = (1..=BROKERS).map(|broker| {
            let start = start(discovery(&store), broker, dir.path().to_owned(), seed);
            strandline_supervisor::spawn_owned(tokio::time::timeout(Duration::from_secs(60), start))
        });
        let mut ids = BTreeSet::new();
        let mut clusters = BTreeSet::new();
        let mut founders = 0;
        for broker in futures::future::join_all(brokers).await {
            let settings = broker.unwrap().expect("all brokers find the cluster");
            ids.insert(settings.get(&NODE_ID));
            clusters.insert(settings.get(&CLUSTER_ID).unwrap());
            let founded = has_log(&settings.data_dir().join("metadata"));
            founders += u32::from(founded);
            assert_eq!(settings.get(&CLUSTER_JOIN).is_empty(), founded, "others join");
            let own = Certificates::open(&certificates_dir(&settings)).unwrap();
            assert_eq!(i32::try_from(own.node()).unwrap(), settings.get(&NODE_ID));
        }
        assert_eq!((ids.len(), clusters.len(), founders), (usize::from(BROKERS), 1, 1), "{ids:?}");
    }
}

#[tokio::test]
async fn a_lost_directory_never_founds_again_and_a_taken_id_is_refused() {
    let (dir, store) = (tempfile::tempdir().unwrap(), Arc::new(InMemory::new()));
    let discovery = discovery(&store);
    let certificates = dir.path().join("certificates");
    let outside = format!("{}={}", CLUSTER_CERTIFICATES.name, certificates.display());
    let founder = || settings(dir.path(), 1, &[&outside]);
    let mut first = founder();
    discovery.join_cluster(&mut first).await.unwrap();
    keep(&discovery, &Arc::new(first)).await;
    std::fs::remove_dir_all(dir.path().join("1")).unwrap();
    let mut again = founder();
    discovery.join_cluster(&mut again).await.unwrap();
    assert!(!has_log(&again.data_dir().join("metadata")));
    assert_eq!(again.get(&CLUSTER_JOIN), ["127.0.0.1:2"]);
    let mut other = settings(dir.path(), 2, &["node.id=1"]);
    let error = discovery.join_cluster(&mut other).await.unwrap_err().to_string();
    assert!(error.contains("node.id 1 belongs to another broker"), "{error}");
}

#[tokio::test]
async fn members_restore_what_the_store_has_lost() {
    let (dir, store) = (tempfile::tempdir().unwrap(), Arc::new(InMemory::new()));
    let discovery = discovery(&store);
    let join_cluster = async |broker| {
        let mut settings = settings(dir.path(), broker, &[]);
        discovery.join_cluster(&mut settings).await.unwrap();
        Arc::new(settings)
    };
    let first = join_cluster(1).await;
    keep(&discovery, &first).await;
    let second = join_cluster(2).await;
    keep(&discovery, &second).await;
    let mut founder = DiscoveryReconciler::new(discovery.clone(), first, Arc::default()).unwrap();
    founder.reconcile(true).await.unwrap();
    let listed = store.list(None).map_ok(|object| object.location);
    let objects: Vec<Path> = listed.try_collect().await.unwrap();
    for object in objects {
        store.delete(&object).await.unwrap();
    }
    founder.reconcile(false).await.unwrap();
    let third = join_cluster(3).await;
    assert_eq!(third.get(&NODE_ID), 3, "the ids of others are still theirs");
    assert_eq!(third.get(&CLUSTER_ID), second.get(&CLUSTER_ID));
    assert!(!third.get(&CLUSTER_JOIN).is_empty(), "it joins");
    // Any member can do it.
    let objects = store.list(None).map_ok(|object| object.location);
    for object in objects.try_collect::<Vec<Path>>().await.unwrap() {
        store.delete(&object).await.unwrap();
    }
    keep(&discovery, &second).await;
    assert_eq!(join_cluster(4).await.get(&CLUSTER_ID), second.get(&CLUSTER_ID));
}

#[tokio::test]
async fn a_member_leaves_the_store_of_another_cluster_alone() {
    let (dir, store) = (tempfile::tempdir().unwrap(), Arc::new(InMemory::new()));
    let mut own = settings(dir.path(), 1, &[]);
    discovery(&Arc::new(InMemory::new())).join_cluster(&mut own).await.unwrap();
    let mut other = settings(dir.path(), 2, &[]);
    let discovery = discovery(&store);
    discovery.join_cluster(&mut other).await.unwrap();
    let mut reconciler =
        DiscoveryReconciler::new(discovery, Arc::new(own), Arc::default()).unwrap();
    let error = reconciler.reconcile(true).await.unwrap_err().to_string();
    assert!(error.contains("belongs to another cluster"), "{error}");
    assert!(store.head(&node_key(1)).await.is_err());
}

/// A store that does not do all that it should.
#[derive(Debug)]
struct Deficient {
    store: InMemory,
    /// Whether it takes every write, whatever its condition.
    is_unconditional: bool,
    /// Writes that happen without an answer, before it answers.
    unanswered: AtomicU32,
    /// Reads of existing objects that get a 404, as in S3 soon after versioning is enabled.
    denied: AtomicU32,
}

impl Deficient {
    fn discovery(is_unconditional: bool, unanswered: u32, denied: u32) -> Discovery {
        let store = InMemory::new();
        let (unanswered, denied) = (unanswered.into(), denied.into());
        let store = Self { store, is_unconditional, unanswered, denied };
        Discovery {
            url: "s3://test".to_owned(),
            store: Arc::new(store),
            directory: None,
            found_cluster_after: Duration::ZERO,
        }
    }
}

impl std::fmt::Display for Deficient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Deficient")
    }
}

#[async_trait::async_trait]
impl ObjectStore for Deficient {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let options = if self.is_unconditional { PutOptions::default() } else { options };
        let result = self.store.put_opts(location, payload, options).await?;
        let left = self.unanswered.load(Relaxed);
        self.unanswered.store(left.saturating_sub(1), Relaxed);
        if left > 0 {
            let source = "operation timed out".into();
            return Err(object_store::Error::Generic { store: "S3", source });
        }
        Ok(result)
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.store.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let result = self.store.get_opts(location, options).await?;
        match self.denied.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)) {
            Ok(_) => Err(object_store::Error::NotFound {
                path: location.to_string(),
                source: "NoSuchKey".into(),
            }),
            Err(_) => Ok(result),
        }
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.store.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.store.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store.copy_opts(from, to, options).await
    }
}

#[tokio::test]
async fn a_store_that_ignores_conditions_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let discovery = Deficient::discovery(true, 0, 0);
    let error =
        discovery.join_cluster(&mut settings(dir.path(), 1, &[])).await.unwrap_err().to_string();
    assert!(error.contains("ignores If-None-Match"), "{error}");
}

/// A write without an answer may have happened: the broker finds its own object when it tries again.
#[tokio::test]
async fn a_broker_waits_for_a_store_that_does_not_answer() {
    let dir = tempfile::tempdir().unwrap();
    for unanswered in 1..5 {
        let mut settings = settings(dir.path(), u16::try_from(unanswered).unwrap(), &[]);
        Deficient::discovery(false, unanswered, 0).join_cluster(&mut settings).await.unwrap();
        assert!(has_log(&settings.data_dir().join("metadata")), "it founds the cluster");
    }
}

#[tokio::test]
async fn a_founder_trusts_its_write_of_the_authority() {
    let dir = tempfile::tempdir().unwrap();
    let mut settings = settings(dir.path(), 1, &[]);
    Deficient::discovery(false, 0, u32::MAX).join_cluster(&mut settings).await.unwrap();
    assert!(has_log(&settings.data_dir().join("metadata")), "it founds the cluster");
    assert!(!settings.data_dir().join(CANDIDATE).exists());
}

#[tokio::test]
async fn a_founder_keeps_its_authority_after_a_lost_answer_and_a_404() {
    let dir = tempfile::tempdir().unwrap();
    let (settings, discovery) = (settings(dir.path(), 1, &[]), Deficient::discovery(false, 1, 2));
    assert!(discovery.founded(&settings).await.is_err());
    let stored = discovery.founded(&settings).await.unwrap().authority;
    assert!(stored.has_issued(&certificates_dir(&settings)));
    assert!(is_founding(&settings, stored.cluster_id()));
}

#[test]
fn the_own_address_is_one_of_this_machine() {
    if let Some(address) = own_address() {
        UdpSocket::bind((address, 0)).unwrap();
    }
}

#[tokio::test]
async fn only_its_owner_can_read_the_key_in_a_directory() {
    let dir = tempfile::tempdir().unwrap();
    let join = format!("cluster.join=file://{}/join", dir.path().display());
    let (settings, file) = (settings(dir.path(), 1, &[&join]), dir.path().join("join/authority"));
    let open = || Discovery::open(&settings, Arc::new(SystemClock::default()));
    let mode = || file.metadata().unwrap().permissions().mode() & 0o777;
    let [first, second] =
        ["a", "b"].map(|name| Authority::create(&dir.path().join(name), random_id()).unwrap());
    let store = open().await.unwrap().unwrap();
    store.publish(1, &first).await.unwrap();
    assert_eq!(mode(), 0o600);
    store.publish(1, &second).await.unwrap_err();
    store.take_over(2, &second).await.unwrap();
    assert_eq!((store.authority().await.unwrap().unwrap().founder, mode()), (2, 0o600));
    assert_eq!(std::fs::read_dir(dir.path().join("join")).unwrap().count(), 1);

    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o644)).unwrap();
    open().await.unwrap();
    assert_eq!(mode(), 0o600);
}
