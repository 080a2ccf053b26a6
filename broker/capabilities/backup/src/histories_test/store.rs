//! A store in memory that delays, reorders, fails and never answers requests.

use std::collections::HashSet;
use std::fmt;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    Result,
};
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_protocol::clock::Clock;
use strandline_supervisor::spawn_owned;
use tokio::time::sleep;

use super::world::trace;

#[derive(Debug, Clone)]
pub(super) struct UnreliableStore {
    pub(super) objects: Arc<InMemory>,
    /// The keys that have ever been deleted.
    pub(super) deleted: Arc<Mutex<HashSet<Path>>>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) seed: u64,
    /// The share of the requests that are slow or fail. It is higher for writes of tails and points.
    pub(super) fault_rate: f64,
}

/// What happens to one request.
struct Fate {
    /// The time until it takes effect; `None` if it never does.
    effect: Option<Duration>,
    answer: Answer,
}

enum Answer {
    After(Duration),
    Error,
    Never,
}

impl UnreliableStore {
    /// It depends on the time, because keys have random ids and threads race for the next number.
    fn fate(&self, method: &str, key: &Path) -> Fate {
        let mut hasher = DefaultHasher::new();
        (self.seed, self.clock.monotonic(), method, key.extension()).hash(&mut hasher);
        let mut random = SmallRng::seed_from_u64(hasher.finish());
        let short = Duration::from_millis(random.random_range(1..40));
        let long = Duration::from_millis(random.random_range(500..20_000));
        let is_backup = method == "PUT" && matches!(key.extension(), Some("tail" | "point"));
        let is_faulty = random.random_bool(self.fault_rate * if is_backup { 20.0 } else { 1.0 });
        let (effect, answer) = match is_faulty.then(|| random.random_range(0..16)) {
            None => (Some(short), Answer::After(Duration::ZERO)),
            Some(0..7) => (Some(long), Answer::After(Duration::ZERO)),
            Some(7..10) => (Some(short), Answer::After(long)),
            Some(10..12) => (None, Answer::Error),
            Some(12) => (Some(short), Answer::Error),
            Some(13) => (Some(long), Answer::Error),
            Some(14) => (Some(long), Answer::Never),
            Some(_) => (None, Answer::Never),
        };
        Fate { effect, answer }
    }

    /// The request takes effect even if its caller has given up or crashed.
    async fn send<T: Send + 'static>(
        &self,
        method: &'static str,
        key: &Path,
        request: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let Fate { effect, answer } = self.fate(method, key);
        let clock = Arc::clone(&self.clock);
        let changed = matches!(method, "PUT" | "DELETE").then(|| key.clone());
        let running = spawn_owned(async move {
            sleep(effect?).await;
            changed.inspect(|key| trace(&clock, format_args!("  {method} {key}")));
            Some(request.await)
        });
        match answer {
            Answer::After(delay) => {
                let result = running.await.unwrap().unwrap();
                if !delay.is_zero() {
                    sleep(delay).await;
                }
                result
            }
            Answer::Error => {
                sleep(Duration::from_millis(50)).await;
                Err(Error::Generic {
                    store: "unreliable",
                    source: "503 Service Unavailable".into(),
                })
            }
            Answer::Never => std::future::pending().await,
        }
    }
}

impl fmt::Display for UnreliableStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UnreliableStore")
    }
}

#[async_trait]
impl ObjectStore for UnreliableStore {
    async fn put_opts(
        &self,
        key: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let objects = Arc::clone(&self.objects);
        let owned = key.clone();
        self.send("PUT", key, async move { objects.put_opts(&owned, payload, options).await }).await
    }

    async fn put_multipart_opts(
        &self,
        key: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.objects.put_multipart_opts(key, options).await
    }

    async fn get_opts(&self, key: &Path, options: GetOptions) -> Result<GetResult> {
        // Paused time stands still while a thread blocks, and compaction's waits for these reads.
        if !options.head && matches!(key.extension(), Some("segment" | "page")) {
            return self.objects.get_opts(key, options).await;
        }
        let objects = Arc::clone(&self.objects);
        let owned = key.clone();
        self.send("GET", key, async move { objects.get_opts(&owned, options).await }).await
    }

    fn delete_stream(
        &self,
        keys: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let delete = move |key: Path| {
            let store = store.clone();
            let objects = Arc::clone(&store.objects);
            let owned = key.clone();
            let deleted = Arc::clone(&store.deleted);
            let request = async move {
                deleted.lock().insert(owned.clone());
                objects.delete(&owned).await.map(|()| owned)
            };
            async move { store.send("DELETE", &key, request).await }
        };
        keys.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let store = self.clone();
        let objects = Arc::clone(&self.objects);
        let prefix = prefix.cloned();
        let request = async move { Ok(objects.list(prefix.as_ref())) };
        let listing = async move { store.send("LIST", &Path::default(), request).await };
        stream::once(listing).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let objects = Arc::clone(&self.objects);
        let prefix = prefix.cloned();
        let request = async move { objects.list_with_delimiter(prefix.as_ref()).await };
        self.send("LIST", &Path::default(), request).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.objects.copy_opts(from, to, options).await
    }
}
