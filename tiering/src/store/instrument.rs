//! Sends each request to the store when the scheduler allows it, and counts it by operation and job.
//!
//! These numbers determine the cost, because PUT and GET are billed per request. They count the
//! driver's requests; repeats of slow ones and retries inside the S3 client are not visible here.

use std::collections::HashMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result, UploadPart,
};
use parking_lot::Mutex;
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;

use super::classify::class_of;
use super::fault::{Faults, InjectedFault};
use super::job_counts::{JobCounts, JobRequests};
use super::scheduler::{Scheduler, StoreJob};
use crate::error::StoreFaultClass;

/// Maximum number of topics whose requests are counted until they are taken.
const TOPICS_MAX: usize = 100_000;

/// The number of keys that a bucket returns for one request.
const KEYS_PER_PAGE: usize = 1_000;

/// Operations of an object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Operation {
    /// Write a small object.
    Put,
    /// Write a part of a large object.
    PutPart,
    /// Start, complete or abort a large object.
    Multipart,
    /// Read an object or a range.
    Get,
    /// Ask for size and time.
    Head,
    /// Delete an object.
    Delete,
    /// List keys.
    List,
    /// Copy an object.
    Copy,
}

impl Operation {
    /// All operations, in the order of [`StoreStats`].
    pub const ALL: [Self; 8] = [
        Self::Put,
        Self::PutPart,
        Self::Multipart,
        Self::Get,
        Self::Head,
        Self::Delete,
        Self::List,
        Self::Copy,
    ];

    /// The operation as a metric label.
    pub fn label(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::PutPart => "put_part",
            Self::Multipart => "multipart",
            Self::Get => "get",
            Self::Head => "head",
            Self::Delete => "delete",
            Self::List => "list",
            Self::Copy => "copy",
        }
    }
}

/// Counters of one operation.
#[derive(Debug, Default)]
struct OperationCounters {
    requests: AtomicU64,
    bytes: AtomicU64,
    micros: AtomicU64,
    errors: [AtomicU64; StoreFaultClass::ALL.len()],
}

/// Counters of a store; shared by all its users.
#[derive(Debug)]
pub struct StoreStats {
    operations: [OperationCounters; Operation::ALL.len()],
    topics: Mutex<HashMap<Uuid, u64>>,
    jobs: Mutex<JobCounts>,
    scheduler: Scheduler,
    faults: Faults,
    clock: Arc<dyn Clock>,
}

/// The counters of one operation at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperationSnapshot {
    /// The operation.
    pub operation: Operation,
    /// Requests made.
    pub requests: u64,
    /// Bytes sent (put) or received (get).
    pub bytes: u64,
    /// Time until the answer, for a get until its headers, summed up.
    pub micros: u64,
    /// Failures by class; classes that never occurred are left out.
    pub errors: Vec<(StoreFaultClass, u64)>,
}

impl StoreStats {
    /// All counters now.
    pub fn snapshot(&self) -> Vec<OperationSnapshot> {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Operation::ALL
            .iter()
            .zip(&self.operations)
            .map(|(operation, counters)| OperationSnapshot {
                operation: *operation,
                requests: read(&counters.requests),
                bytes: read(&counters.bytes),
                micros: read(&counters.micros),
                errors: StoreFaultClass::ALL
                    .iter()
                    .zip(&counters.errors)
                    .map(|(class, count)| (*class, read(count)))
                    .filter(|(_, count)| *count > 0)
                    .collect(),
            })
            .collect()
    }

    /// The requests of each job.
    pub fn jobs(&self) -> Vec<JobRequests> {
        let (jobs, now) = (self.jobs.lock(), self.clock.monotonic());
        StoreJob::ALL.iter().map(|job| jobs.of(*job, now)).collect()
    }

    /// Requests of one operation.
    pub fn requests(&self, operation: Operation) -> u64 {
        self.operations[operation as usize].requests.load(Ordering::Relaxed)
    }

    /// The requests for the objects of each topic since the last call.
    pub(crate) fn take_topic_requests(&self) -> HashMap<Uuid, u64> {
        std::mem::take(&mut self.topics.lock())
    }

    /// Makes requests slow or fail for `duration`.
    pub fn inject(&self, fault: InjectedFault, duration: Duration) {
        self.faults.set(fault, duration);
    }

    /// Sends a request in its turn.
    async fn send<T>(
        &self,
        operation: Operation,
        topic_id: Option<Uuid>,
        request: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let _turn = self.scheduler.turn(StoreJob::current()).await;
        let started = self.clock.monotonic();
        let result = match self.faults.apply().await {
            Ok(()) => request.await,
            Err(injected) => Err(injected),
        };
        let micros = self.clock.monotonic().saturating_sub(started).as_micros();
        self.request(operation, topic_id, micros);
        result.inspect_err(|error| self.failed(operation, error))
    }

    fn request(&self, operation: Operation, topic_id: Option<Uuid>, micros: u128) {
        let job = StoreJob::current();
        self.jobs.lock().add(job, operation, self.clock.monotonic());
        if let Some(topic_id) = topic_id.filter(|_| job.is_billed()) {
            let mut topics = self.topics.lock();
            if topics.len() < TOPICS_MAX {
                *topics.entry(topic_id).or_default() += 1;
            }
        }
        let counters = &self.operations[operation as usize];
        counters.requests.fetch_add(1, Ordering::Relaxed);
        counters.micros.fetch_add(u64::try_from(micros).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    fn moved(&self, operation: Operation, bytes: usize) {
        self.operations[operation as usize].bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    fn failed(&self, operation: Operation, error: &object_store::Error) {
        let class = class_of(error) as usize;
        self.operations[operation as usize].errors[class].fetch_add(1, Ordering::Relaxed);
    }
}

/// The topic of a key or prefix that begins with `CLUSTER/TOPIC`.
pub(super) fn topic_of(key: &Path) -> Option<Uuid> {
    key.as_ref().split('/').nth(1)?.parse().ok()
}

/// A store that counts.
pub struct InstrumentedStore {
    inner: Arc<dyn ObjectStore>,
    stats: Arc<StoreStats>,
}

impl InstrumentedStore {
    /// Puts counters around a store.
    pub fn new(inner: Arc<dyn ObjectStore>, clock: Arc<dyn Clock>) -> Self {
        let (operations, topics, scheduler, faults) = Default::default();
        let jobs = Mutex::new(JobCounts::new(clock.monotonic()));
        Self {
            inner,
            stats: Arc::new(StoreStats { operations, topics, jobs, scheduler, faults, clock }),
        }
    }

    /// The counters.
    pub fn stats(&self) -> Arc<StoreStats> {
        Arc::clone(&self.stats)
    }

    /// Every page of a listing is a request of its own.
    fn count_listing(
        &self,
        prefix: Option<&Path>,
        listing: BoxStream<'static, Result<ObjectMeta>>,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let topic_id = prefix.and_then(topic_of);
        let start = (listing.fuse(), Arc::clone(&self.stats), 0_usize);
        let entries =
            futures::stream::unfold(start, move |(mut listing, stats, keys)| async move {
                let next = listing.next().map(Option::transpose);
                let entry = match keys % KEYS_PER_PAGE {
                    0 => stats.send(Operation::List, topic_id, next).await,
                    _ => next.await.inspect_err(|error| stats.failed(Operation::List, error)),
                };
                Some((entry.transpose()?, (listing, stats, keys + 1)))
            });
        entries.fuse().boxed()
    }

    async fn count<T>(
        &self,
        operation: Operation,
        key: Option<&Path>,
        request: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        self.stats.send(operation, key.and_then(topic_of), request).await
    }
}

impl fmt::Debug for InstrumentedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InstrumentedStore").field("inner", &self.inner).finish_non_exhaustive()
    }
}

impl fmt::Display for InstrumentedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for InstrumentedStore {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        opts: PutOptions,
    ) -> Result<PutResult> {
        let bytes = payload.content_length();
        let result = self
            .count(Operation::Put, Some(location), self.inner.put_opts(location, payload, opts))
            .await?;
        self.stats.moved(Operation::Put, bytes);
        Ok(result)
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        opts: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let inner = self
            .count(
                Operation::Multipart,
                Some(location),
                self.inner.put_multipart_opts(location, opts),
            )
            .await?;
        Ok(Box::new(CountedUpload {
            inner,
            topic_id: topic_of(location),
            stats: Arc::clone(&self.stats),
        }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let operation = if options.head { Operation::Head } else { Operation::Get };
        let mut result =
            self.count(operation, Some(location), self.inner.get_opts(location, options)).await?;
        if operation == Operation::Get {
            let stats = Arc::clone(&self.stats);
            result.payload = match result.payload {
                GetResultPayload::Stream(stream) => GetResultPayload::Stream(
                    stream
                        .inspect(move |piece| match piece {
                            Ok(piece) => stats.moved(Operation::Get, piece.len()),
                            Err(error) => stats.failed(Operation::Get, error),
                        })
                        .boxed(),
                ),
                file @ GetResultPayload::File(..) => {
                    let Range { start, end } = result.range;
                    stats.moved(Operation::Get, usize::try_from(end - start).unwrap_or(usize::MAX));
                    file
                }
            };
        }
        Ok(result)
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        let result = self
            .count(Operation::Get, Some(location), self.inner.get_ranges(location, ranges))
            .await?;
        self.stats.moved(Operation::Get, result.iter().map(Bytes::len).sum());
        Ok(result)
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let stats = Arc::clone(&self.stats);
        self.inner
            .delete_stream(locations)
            .inspect(move |deleted| {
                stats.request(Operation::Delete, deleted.as_ref().ok().and_then(topic_of), 0);
                if let Err(error) = deleted {
                    stats.failed(Operation::Delete, error);
                }
            })
            .boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.count_listing(prefix, self.inner.list(prefix))
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        self.count_listing(prefix, self.inner.list_with_offset(prefix, offset))
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.count(Operation::List, prefix, self.inner.list_with_delimiter(prefix)).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.count(Operation::Copy, Some(to), self.inner.copy_opts(from, to, options)).await
    }
}

struct CountedUpload {
    inner: Box<dyn MultipartUpload>,
    topic_id: Option<Uuid>,
    stats: Arc<StoreStats>,
}

impl fmt::Debug for CountedUpload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl MultipartUpload for CountedUpload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        let bytes = data.content_length();
        let part = self.inner.put_part(data);
        let (stats, topic_id) = (Arc::clone(&self.stats), self.topic_id);
        async move {
            stats.send(Operation::PutPart, topic_id, part).await?;
            stats.moved(Operation::PutPart, bytes);
            Ok(())
        }
        .boxed()
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.stats.send(Operation::Multipart, self.topic_id, self.inner.complete()).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.stats.send(Operation::Multipart, self.topic_id, self.inner.abort()).await
    }
}
