//! What each broker does for a restore point and for the collector, and how they ask all brokers.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::join_all;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use strandline_metadata::records::{DeletedEnd, NoteDeletedEnds};
use strandline_metadata::{Metadata, level};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_supervisor::{Backoff, Phase, Supervisor};
use strandline_tiering::{Tier, TierError};
use strandline_transport::{Lane, Link, LinkError, Rpc, Service};

use crate::error::RestorePointError;
use crate::points::operations::Operations;
use crate::records::{StoreAnswer, StoreRequest, StoredEnd};
use crate::tails::tail_uploads::TailUploads;

/// The service through which a broker is asked to upload its newest records.
const STORE: Rpc<StoreRequest, StoreAnswer> = Rpc::new(Service::Store, Lane::Bulk);

/// How long a broker may take to answer.
const STORE_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time that the deletion of a topic waits for the upload of its newest records.
const DELETION_DELAY_MAX: Duration = Duration::from_secs(10);

/// The pause after the first upload that fails meanwhile.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// How much of that time is for their segments.
const SEGMENTS_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of partitions whose objects are checked concurrently.
const CONCURRENT_CHECKS: usize = 16;

/// Answers [`StoreRequest`]s, and sends them to all brokers.
#[derive(Debug)]
pub struct StoreService {
    /// The metadata of the cluster.
    pub metadata: Metadata,
    /// The object store of the cluster.
    pub tier: Arc<Tier>,
    pub(crate) uploads: Arc<TailUploads>,
    pub(crate) link: Option<Arc<dyn Link>>,
    pub(crate) operations: Operations,
}

impl StoreService {
    /// `link` is `None` for a standalone broker.
    #[must_use]
    pub fn new(
        metadata: Metadata,
        tier: Arc<Tier>,
        uploads: Arc<TailUploads>,
        link: Option<Arc<dyn Link>>,
    ) -> Self {
        Self { metadata, tier, uploads, link, operations: Operations::default() }
    }

    /// The clock of this broker.
    pub fn clock(&self) -> &dyn Clock {
        self.uploads.clock.as_ref()
    }

    /// Makes [`Self::wait_for_operations`] wait, on any broker, until the result is dropped.
    #[must_use]
    pub fn begin_operation(&self) -> impl Sized {
        self.operations.begin()
    }

    /// Answers the requests of other brokers.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        let serving = STORE.serve(self.link.clone(), self, Self::answer);
        supervisor.spawn("store_requests", Phase::Background, serving);
    }

    async fn answer(self: Arc<Self>, request: StoreRequest) -> Result<StoreAnswer, LinkError> {
        Ok(match self.handle(&request).await {
            Ok(ends) => StoreAnswer { failure: StrBytes::default(), ends },
            Err(error) => StoreAnswer { failure: error.explain().into(), ends: Vec::new() },
        })
    }

    /// Has all brokers upload their newest records before topics are deleted, so that an undelete
    /// recovers everything. A deletion must not depend on the store, so this waits at most for
    /// `timeout`.
    pub(crate) async fn store_before_deletion(&self, deleted_topics: Vec<Uuid>, timeout: Duration) {
        let timeout = timeout.min(DELETION_DELAY_MAX);
        // A store that refuses connections fails at once, and may be back within the timeout.
        let upload = async {
            let mut backoff = Backoff::new(RETRY_PAUSE, timeout / 10);
            while !self.upload_segments(deleted_topics.clone(), timeout).await {
                backoff.wait().await;
            }
        };
        if tokio::time::timeout(timeout, upload.boxed()).await.is_err() {
            tracing::info!(
                "the newest records of the deleted topics could not be uploaded to the object \
                 store: an undelete will not recover them"
            );
        }
    }

    /// Records where the partitions of topics that were just deleted have ended, so that an undelete
    /// can tell whether the store has all records. It reports the ends that stay unknown.
    pub async fn note_deleted_ends(&self, ended_topics: Vec<Uuid>, timeout: Duration) {
        let topology = self.metadata.topology();
        if topology.level < level::LAST_POSITIONS || ended_topics.is_empty() {
            return;
        }
        let request = &StoreRequest { ended_topics, ..self.request() };
        let note = |broker| async move {
            let mut topics: BTreeMap<Uuid, Vec<DeletedEnd>> = BTreeMap::new();
            for end in self.ask(broker, request).await.unwrap_or_default() {
                let StoredEnd { topic_id, partition, leader_epoch, end_offset, .. } = end;
                let end = DeletedEnd { partition, leader_epoch, end_offset };
                topics.entry(topic_id).or_default().push(end);
            }
            let notes =
                topics.into_iter().map(|(topic_id, ends)| NoteDeletedEnds { topic_id, ends });
            join_all(notes.map(|note| self.metadata.propose(note).boxed())).await;
        };
        let noting: Vec<_> = topology.live_brokers().map(|it| note(it.broker_id).boxed()).collect();
        let _ = tokio::time::timeout(timeout.min(DELETION_DELAY_MAX), join_all(noting)).await;
    }

    /// Has all brokers upload their newest records, those of `topics` as segments. Returns whether
    /// all have answered within `timeout`.
    pub async fn upload_segments(&self, topics: Vec<Uuid>, timeout: Duration) -> bool {
        let topology = self.metadata.topology();
        let request = StoreRequest { deleted_topics: topics, ..self.request() };
        let storing = topology.live_brokers().map(|broker| self.ask(broker.broker_id, &request));
        let stored = tokio::time::timeout(timeout, join_all(storing.collect::<Vec<_>>())).await;
        stored.is_ok_and(|stored| stored.iter().all(Result::is_ok))
    }

    /// Waits until every live broker has this broker's metadata, and has ended the operations that
    /// it began with older metadata.
    ///
    /// # Errors
    /// If a broker does not answer.
    pub async fn wait_for_operations(&self) -> Result<(), RestorePointError> {
        // This broker is not among the live ones while it is fenced.
        self.operations.wait().await;
        self.ask_all(&StoreRequest { awaits_operations: true, ..self.request() }).await.map(drop)
    }

    /// Waits until no live broker uploads records of a topic that this broker knows to be deleted,
    /// and the uploads of tails that are running have ended.
    ///
    /// # Errors
    /// If a broker does not answer, or the store fails.
    pub async fn wait_for_uploads(&self) -> Result<(), RestorePointError> {
        // A broker answers this after an upload of its own, which follows all earlier ones.
        self.ask_all(&self.request()).await?;
        self.wait_for_operations().await
    }

    fn request(&self) -> StoreRequest {
        let metadata_index = i64::try_from(self.metadata.applied_index()).unwrap_or(i64::MAX);
        StoreRequest { metadata_index, ..StoreRequest::default() }
    }

    /// Returns the ends of all partitions that have a leader. A broker that leads none has nothing
    /// that a restore point needs, so its faults must not prevent one.
    pub(crate) async fn ask_leaders(
        &self,
        request: &StoreRequest,
    ) -> Result<Vec<StoredEnd>, RestorePointError> {
        let topology = self.metadata.topology();
        let location = topology.tier_location();
        // A move relies on its points to show that every broker has followed its last step.
        if !location.target.is_empty() || !location.leaving.is_empty() {
            return self.ask_all(request).await;
        }
        let leaders: HashSet<i32> = topology.partitions().map(|(_, it)| it.leader).collect();
        let live = topology.live_brokers().map(|broker| broker.broker_id);
        self.ask_each(live.filter(|id| leaders.contains(id)).collect(), request).await
    }

    async fn ask_all(&self, request: &StoreRequest) -> Result<Vec<StoredEnd>, RestorePointError> {
        let topology = self.metadata.topology();
        let live = topology.live_brokers().map(|broker| broker.broker_id).collect();
        self.ask_each(live, request).await
    }

    /// The failure of another broker does not cancel the upload of this one, which would then have
    /// to send its records again.
    async fn ask_each(
        &self,
        brokers: Vec<i32>,
        request: &StoreRequest,
    ) -> Result<Vec<StoredEnd>, RestorePointError> {
        let asked: Vec<_> = brokers.into_iter().map(|id| self.ask(id, request)).collect();
        let answers: Result<Vec<_>, _> = join_all(asked).await.into_iter().collect();
        answers.map(|ends| ends.concat())
    }

    async fn ask(
        &self,
        broker: i32,
        asked: &StoreRequest,
    ) -> Result<Vec<StoredEnd>, RestorePointError> {
        let failed = |reason: String| RestorePointError::Broker { broker, reason };
        if broker == self.metadata.broker_id() {
            return Ok(self.handle(asked).boxed().await?);
        }
        let began = tokio::time::Instant::now();
        let mut answer = STORE.call(self.link.as_ref(), broker, asked, STORE_TIMEOUT).await;
        // A broker whose second port is blocked stays live, and may lead partitions.
        let left = STORE_TIMEOUT.saturating_sub(began.elapsed());
        if answer.is_err() && !left.is_zero() {
            answer = STORE.on(Lane::Control).call(self.link.as_ref(), broker, asked, left).await;
        }
        let answer = answer.map_err(|error| failed(error.to_string()))?;
        if answer.failure.is_empty() {
            Ok(answer.ends)
        } else {
            Err(failed(answer.failure.to_string()))
        }
    }

    async fn handle(&self, request: &StoreRequest) -> Result<Vec<StoredEnd>, TierError> {
        self.metadata.reached(u64::try_from(request.metadata_index).unwrap_or(0)).await;
        if request.awaits_operations {
            self.operations.wait().await;
            self.tier.wait_for_writes(|id| self.metadata.topology().topic(id).is_none()).await;
            return Ok(Vec::new());
        }
        // Otherwise a partition that is new on this broker would be missing from the point.
        self.uploads.host.roles_applied().await;
        if !request.ended_topics.is_empty() {
            let ends = self.uploads.host.take_deleted_ends(&request.ended_topics).into_iter();
            let stored = |(topic_id, DeletedEnd { partition, leader_epoch, end_offset })| {
                StoredEnd { topic_id, partition, leader_epoch, end_offset, ..StoredEnd::default() }
            };
            return Ok(ends.map(stored).collect());
        }
        // No point is made before every leader has compared its logs with the store.
        self.tier.claim().await?;
        if !self.metadata.topology().tier_location().target.is_empty() {
            // A move must not complete if a broker cannot use the new store, even if that broker
            // has nothing to write now.
            self.tier.backup().probe().await?;
        }
        for lost in &request.lost {
            let tp = TopicPartition { topic_id: lost.topic_id, partition: lost.partition };
            self.uploads.host.tails_lost(&tp);
        }
        let ends = self.uploads.upload().await?;
        // The tails have all records. Segments only save their being kept.
        let segments = self.uploads.host.upload_segments(&request.deleted_topics);
        let _ = tokio::time::timeout(SEGMENTS_TIMEOUT, segments).await;
        if !request.checks_manifests {
            return Ok(ends);
        }

        let checks: Vec<_> = ends.into_iter().map(|end| self.check_manifest(end).boxed()).collect();
        stream::iter(checks).buffered(CONCURRENT_CHECKS).try_collect().await
    }

    /// Adds a problem to `end` if objects of its manifest are missing.
    async fn check_manifest(&self, end: StoredEnd) -> Result<StoredEnd, TierError> {
        let tp = TopicPartition { topic_id: end.topic_id, partition: end.partition };
        let Some(missing) = self.tier.missing_ranges(tp).await?.into_iter().next() else {
            return Ok(end);
        };
        self.tier.request_repair(tp);
        let problem = format!(
            "the object with its records from offset {} is missing (see `strandline tier verify`)",
            missing.offsets.start
        );
        Ok(StoredEnd { problem: problem.into(), ..end })
    }
}
