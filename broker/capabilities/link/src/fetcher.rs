//! Fetches batches from one broker of the source, and appends them so that consumers get them unchanged.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_client::{Client, ClientError, whole_batches};
use strandline_log::AppendError;
use strandline_log::compaction::{batch_from, empty_batches};
use strandline_metadata::{LinkNoteKind, level};
use strandline_protocol::codec::{Records, StrBytes};
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::record_batch::{BatchError, BatchHeader, NO_TIMESTAMP, RecordBatch};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partition;
use strandline_tenancy::{Account, Admitted, Rate};
use strandline_tiering::TierHost as _;
use thiserror::Error;
use tokio::time::Instant;

use crate::entries::BatchLimit;
use crate::links::Inner;
use crate::markers::OpenTransaction;
use crate::notes::Finding;
use crate::overlap;
use crate::position::{self, Position};
use crate::producers::with_own_producer;

const UNKNOWN_EPOCH: i32 = -1;

/// Last version with topic names.
const FETCH_VERSION: i16 = 12;

/// The first version in which the source reports that its log has diverged from the copy.
const EPOCHS_VERSION: i16 = 12;

/// How long the source waits for new records.
const FETCH_WAIT_MS: i32 = 500;

const FETCH_BYTES_MAX: i32 = 32 << 20;

/// The same for a tenant. It bounds how far a link can exceed the plan's rate.
const TENANT_FETCH_BYTES_MAX: i32 = 2 << 20;

/// The highest offset that a tenant's link copies. The gap below it is filled in memory.
const TENANT_OFFSET_MAX: i64 = 1 << 44;

/// The shortest time between two empty fetches of a tenant, whatever the source does.
const TENANT_IDLE_INTERVAL: Duration = Duration::from_millis(200);

/// Backoff before a failed partition is fetched again.
const RETRY_BACKOFF: Duration = Duration::from_secs(5);

/// The same after a batch that is too large, which is expensive to fetch again.
const OVERSIZE_BACKOFF: Duration = Duration::from_secs(60);

/// A partition counts as blocked after this many turns without records.
const MISSED_TURNS_MAX: u32 = 20;

/// Backoff while the journal is backlogged.
const BUSY_BACKOFF: Duration = Duration::from_millis(2);

/// A partition that this broker leads, and its source.
#[derive(Debug, Clone)]
pub(crate) struct LinkedPartition {
    pub(crate) partition: Arc<Partition>,
    /// The topic's name in the source.
    pub(crate) source: StrBytes,
    position: Position,
    /// The partition is not fetched before this time.
    retry_at: Instant,
    /// Whether the state of the topic is known to have no block for the partition.
    is_clear: bool,
    /// When the copy was last empty or complete, if this broker has seen it. It outlives a fetcher.
    complete_at: Arc<Mutex<Option<Instant>>>,
}

impl LinkedPartition {
    pub(crate) fn new(partition: Arc<Partition>, source: StrBytes) -> Self {
        Self {
            partition,
            source,
            position: Position::default(),
            retry_at: Instant::now(),
            is_clear: false,
            complete_at: Arc::default(),
        }
    }

    fn fetch_offset(&self) -> i64 {
        let log = self.partition.log();
        let end = log.log_end_offset();
        match self.position.is_checked || end == log.log_start_offset() {
            true => end.max(self.position.log_start),
            false => end - 1,
        }
    }

    fn number(&self) -> i32 {
        self.partition.topic_partition().partition
    }

    /// Whether the batch shows holes in the source, at a time when they may have held tombstones or
    /// markers for records of the copy.
    fn may_miss_deletions(&self, header: &BatchHeader) -> bool {
        let end = self.partition.log().log_end_offset().max(self.position.log_start);
        position::has_holes(header, end)
            && position::may_miss_tombstones(
                self.complete_at.lock().map(|at| at.elapsed()),
                self.partition.topic().config().delete_retention,
            )
    }
}

/// The subject under which problems with a source broker are reported.
pub(crate) fn broker_label(broker: i32) -> String {
    format!("broker {broker}")
}

/// Why a partition cannot make progress.
#[derive(Debug, Error)]
enum FetchError {
    /// The leader has changed in either cluster: start again with fresh metadata.
    #[error("the leader has changed")]
    Moved,
    #[error("the source returned {}", .0.name())]
    Source(ErrorCode),
    #[error("the link's user needs the Read permission on the topic in the source cluster")]
    Forbidden,
    #[error(
        "the source no longer has the log that was copied up to offset {0}: it has lost records, \
         for example in an unclean election, or the topic was recreated there. Promote the topic \
         here, or delete it so that it is copied again"
    )]
    Diverged(i64),
    #[error(
        "the source may have removed the marker of the transaction at offset {0} before it was \
         copied, so its outcome is unknown. Delete the topic here so that it is copied again, or \
         promote it, which aborts the transaction"
    )]
    MarkerLost(i64),
    #[error(
        "the batch at offset {0} is larger than this cluster can store: delete it in the source \
         with DeleteRecords, or leave the topic out"
    )]
    TooLarge(i64),
    /// A limit of the tenant.
    #[error("{0}")]
    Limit(String),
    #[error("the source has records, but sends none; if it is tiered, its reads may time out")]
    Starved,
    #[error("the source sent an invalid batch: {0}")]
    Batch(#[from] BatchError),
    #[error("{0}")]
    Append(#[from] AppendError),
    #[error("the log start cannot be moved: {0}")]
    LogStart(String),
    #[error("{0}")]
    Client(#[from] ClientError),
}

impl FetchError {
    fn kind(&self) -> LinkNoteKind {
        match self {
            Self::Diverged(_) | Self::MarkerLost(_) => LinkNoteKind::Diverged,
            Self::Forbidden => LinkNoteKind::Forbidden,
            Self::TooLarge(_) => LinkNoteKind::BatchTooLarge,
            _ => LinkNoteKind::Stalled,
        }
    }
}

/// What the responses to one round of requests have led to.
#[derive(Debug, Default)]
struct Round {
    /// By the position of the partition in the fetcher.
    had_turn: Vec<bool>,
    findings: Vec<(TopicPartition, Finding)>,
    has_moved: bool,
    /// The size of the records that the source has sent.
    bytes: usize,
}

/// One broker of the source, and the partitions that it leads.
pub(crate) struct Fetcher {
    pub(crate) link: String,
    pub(crate) client: Arc<Client>,
    pub(crate) broker: i32,
    /// In the order in which the source is to serve them.
    pub(crate) partitions: Vec<LinkedPartition>,
    pub(crate) inner: Arc<Inner>,
    /// `None` for the operator's links.
    pub(crate) account: Option<Arc<Account>>,
}

impl Fetcher {
    /// Runs until a leader changes or a request to the broker fails.
    pub(crate) async fn run(mut self) {
        let about = broker_label(self.broker);
        loop {
            match self.fetch().await {
                Ok(true) => self.inner.problems.clear(&self.link, &about),
                Ok(false) => return,
                Err(error) => {
                    self.inner.problems.set(&self.link, &about, error.to_string());
                    return;
                }
            }
        }
    }

    /// Fetches all partitions that are due. Returns false if the leader of one has changed.
    async fn fetch(&mut self) -> Result<bool, ClientError> {
        let (now, count) = (Instant::now(), self.partitions.len());
        let due: Vec<usize> =
            (0..count).filter(|at| self.partitions[*at].retry_at <= now).collect();
        if due.is_empty() {
            tokio::time::sleep(RETRY_BACKOFF).await;
            return Ok(true);
        }
        let mut round = Round { had_turn: vec![false; count], ..Round::default() };
        match self.request(&due, FETCH_WAIT_MS).await {
            Err(ClientError::TooLarge(_)) => self.fetch_singly(&due, &mut round).await?,
            answers => self.take_all(&due, answers?, &mut round).await,
        }
        position::rotate(&mut self.partitions, &round.had_turn);
        if !round.findings.is_empty() && !self.inner.note(&self.link, &round.findings).await {
            self.partitions.iter_mut().for_each(|linked| linked.is_clear = false);
        }
        if self.account.is_some() && round.bytes == 0 {
            tokio::time::sleep_until(now + TENANT_IDLE_INTERVAL).await;
        }
        Ok(!round.has_moved)
    }

    /// Finds the partition whose batch makes a response too large to read.
    async fn fetch_singly(&mut self, due: &[usize], round: &mut Round) -> Result<(), ClientError> {
        for &at in due {
            match self.request(&[at], 0).await {
                Err(ClientError::TooLarge(_)) => {
                    let offset = self.partitions[at].partition.log().log_end_offset();
                    self.fail(at, &FetchError::TooLarge(offset), round);
                }
                answers => self.take_all(&[at], answers?, round).await,
            }
        }
        Ok(())
    }

    /// Sends one request for the partitions at these positions, and returns their answers in order.
    async fn request(
        &self,
        due: &[usize],
        max_wait_ms: i32,
    ) -> Result<Vec<Option<PartitionData>>, ClientError> {
        let broker = self.client.broker(self.broker).await?;
        let version = broker.version::<FetchRequest>()?.min(FETCH_VERSION);
        let mut topics: Vec<FetchTopic> = Vec::new();
        for at in due {
            let linked = &self.partitions[*at];
            let wanted = FetchPartition {
                partition: linked.number(),
                current_leader_epoch: -1,
                fetch_offset: linked.fetch_offset(),
                last_fetched_epoch: match (version, linked.position.epoch) {
                    (EPOCHS_VERSION.., Some(epoch)) => epoch,
                    _ => UNKNOWN_EPOCH,
                },
                partition_max_bytes: linked.position.bytes_max(),
                ..Default::default()
            };
            // A topic is named more than once if the order requires it, as Java's consumer does.
            match topics.last_mut().filter(|last| last.topic == linked.source) {
                Some(last) => last.partitions.push(wanted),
                None => topics.push(FetchTopic {
                    topic: linked.source.clone(),
                    partitions: vec![wanted],
                    ..Default::default()
                }),
            }
        }
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms,
            min_bytes: 1,
            max_bytes: match self.inner.tenant.is_none() {
                true => FETCH_BYTES_MAX,
                false => TENANT_FETCH_BYTES_MAX,
            },
            session_epoch: -1,
            topics,
            ..Default::default()
        };
        let mut found = BTreeMap::new();
        for topic in broker.request_at(&request, version).await?.responses {
            for data in topic.partitions {
                found.insert((topic.topic.clone(), data.partition_index), data);
            }
        }
        let asked = due.iter().map(|at| &self.partitions[*at]);
        Ok(asked.map(|linked| found.remove(&(linked.source.clone(), linked.number()))).collect())
    }

    async fn take_all(
        &mut self,
        due: &[usize],
        answers: Vec<Option<PartitionData>>,
        round: &mut Round,
    ) {
        let mut is_first = true;
        for (&at, data) in due.iter().zip(answers) {
            // A response to a client beyond its quota has no partitions.
            let Some(mut data) = data else {
                continue;
            };
            let linked = &self.partitions[at];
            let records = whole_batches(&data.records.take().unwrap_or_default());
            round.bytes += records.len();
            if let Some(account) = &self.account {
                account.pass(Rate::BytesIn, records.len()).await;
            }
            let is_behind = data.error_code == 0 && data.high_watermark > linked.fetch_offset();
            round.had_turn[at] = !records.is_empty() || (is_behind && is_first);
            is_first &= !round.had_turn[at];
            let has_diverged = data.diverging_epoch.epoch != UNKNOWN_EPOCH;
            if is_behind && records.is_empty() && !has_diverged {
                let position = &mut self.partitions[at].position;
                position.missed_turns += u32::from(round.had_turn[at]);
                if position.missed_turns >= MISSED_TURNS_MAX {
                    self.fail(at, &FetchError::Starved, round);
                }
                continue;
            }
            let tp = linked.partition.topic_partition();
            let mut warnings = Vec::new();
            let taken = self.take(linked, &data, &records, &mut warnings).await;
            round.findings.extend(warnings.into_iter().map(|warning| (tp, warning)));
            match taken {
                Ok(position) => {
                    let linked = &mut self.partitions[at];
                    linked.position = position;
                    if position.is_checked && !std::mem::replace(&mut linked.is_clear, true) {
                        round.findings.push((tp, Finding::Clear));
                    }
                }
                Err(FetchError::Moved) => round.has_moved = true,
                Err(error) => self.fail(at, &error, round),
            }
        }
    }

    fn fail(&mut self, at: usize, error: &FetchError, round: &mut Round) {
        let (linked, kind) = (&mut self.partitions[at], error.kind());
        let finding = Finding::Note(kind, error.to_string());
        round.findings.push((linked.partition.topic_partition(), finding));
        let is_oversize = kind == LinkNoteKind::BatchTooLarge;
        linked.retry_at =
            Instant::now() + if is_oversize { OVERSIZE_BACKOFF } else { RETRY_BACKOFF };
        linked.is_clear = false;
        // The source topic may have been recreated by then. These would come back only after
        // the check, which clears the block in between.
        linked.position.is_checked &= is_oversize
            || matches!(
                error,
                FetchError::Starved | FetchError::Limit(_) | FetchError::MarkerLost(_)
            );
    }

    /// Appends what the source has sent.
    async fn take(
        &self,
        linked: &LinkedPartition,
        data: &PartitionData,
        records: &Records,
        warnings: &mut Vec<Finding>,
    ) -> Result<Position, FetchError> {
        let log = linked.partition.log();
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => return self.find_range(linked, warnings).await,
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::OffsetNotAvailable
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::KafkaStorageError => return Err(FetchError::Moved),
            ErrorCode::TopicAuthorizationFailed => return Err(FetchError::Forbidden),
            code => return Err(FetchError::Source(code)),
        }
        if data.diverging_epoch.epoch != UNKNOWN_EPOCH {
            return Err(FetchError::Diverged(log.log_end_offset()));
        }
        let is_empty = log.log_end_offset() == log.log_start_offset();
        if is_empty {
            *linked.complete_at.lock() = Some(Instant::now());
        }
        let (mut epoch, mut is_checked) =
            (linked.position.epoch, linked.position.is_checked || is_empty);
        let (mut has_holes, limit) = (false, BatchLimit::of(&self.inner.tenant));
        let copied_end = log.log_end_offset();
        // A protected copy keeps its records when the source has deleted the markers after them.
        if linked.position.log_start > copied_end
            && self.is_protected(linked)
            && let Some(open) = OpenTransaction::all_of(log).first()
        {
            return Err(FetchError::MarkerLost(open.offsets.start));
        }
        for batch in records.batches() {
            let batch = batch?;
            batch.verify_crc()?;
            // Only this cluster's own leaders may mark a batch as packed.
            batch.header().attributes.codec().map_err(BatchError::from)?;
            self.check_offset(batch.header().base_offset)?;
            if !is_checked && overlap::contradicts(&linked.partition, &batch, limit).await? {
                return Err(FetchError::Diverged(log.log_end_offset()));
            }
            (epoch, is_checked) = (Some(batch.header().partition_leader_epoch), true);
            if !has_holes && linked.may_miss_deletions(batch.header()) {
                has_holes = true;
                self.check_markers(linked, copied_end, data.log_start_offset).await?;
                self.warn_of_tombstones(linked).await?;
            }
            self.append_new(linked, batch).await?;
        }
        if log.log_end_offset() >= data.high_watermark {
            *linked.complete_at.lock() = Some(Instant::now());
        }
        if linked.position.log_start > log.log_start_offset() {
            self.move_log_start(linked, !is_empty).await?;
        }
        Ok(Position { is_checked, epoch, ..Position::default() })
    }

    /// Fails if a hole in the source may have held the marker of a transaction that is open in the
    /// copy. Batches from `copied_end` on came with the hole, so their markers were still there.
    async fn check_markers(
        &self,
        linked: &LinkedPartition,
        copied_end: i64,
        source_start: i64,
    ) -> Result<(), FetchError> {
        let retention = linked.partition.topic().config().delete_retention;
        let (source, now_ms) =
            ((&*linked.source, linked.number()), self.inner.options.clock.unix_millis());
        for open in OpenTransaction::all_of(linked.partition.log()) {
            let is_safe = open.offsets.end > copied_end
                || open.is_younger_than(retention, now_ms)
                || open.is_in_source(&self.client, source, source_start).await?;
            is_safe.then_some(()).ok_or(FetchError::MarkerLost(open.offsets.start))?;
        }
        Ok(())
    }

    /// The warning is stored before the holes are copied, because nothing shows them afterwards.
    async fn warn_of_tombstones(&self, linked: &LinkedPartition) -> Result<(), FetchError> {
        if !linked.partition.topic().config().cleanup_compact {
            return Ok(());
        }
        let text = "the source has compacted records that were not copied yet, so keys that were \
                    deleted there may still have values here; check with `strandline link verify \
                    --full`";
        let warning = Finding::Note(LinkNoteKind::Compacted, text.to_owned());
        let findings = [(linked.partition.topic_partition(), warning)];
        self.inner.note(&self.link, &findings).await.then_some(()).ok_or(FetchError::Moved)
    }

    fn is_protected(&self, linked: &LinkedPartition) -> bool {
        let id = linked.partition.topic_partition().topic_id;
        self.inner.options.metadata.topology().topic(&id).is_some_and(|it| it.is_protected())
    }

    /// Appends the part of a batch that the copy does not have yet.
    async fn append_new(
        &self,
        linked: &LinkedPartition,
        batch: RecordBatch,
    ) -> Result<(), FetchError> {
        let (header, end) = (*batch.header(), linked.partition.log().log_end_offset());
        if header.end_offset() <= end {
            return Ok(());
        }
        // Compaction in the source may have removed the preceding records, or merged this batch
        // with batches that were already copied.
        self.fill_gap(linked, header.base_offset, header.max_timestamp).await?;
        let batch = match header.base_offset < end {
            true => RecordBatch::parse(&batch_from(&batch, end)?)?,
            false => batch,
        };
        self.append(linked, with_own_producer(batch)?).await
    }

    /// Decides where to continue when the source does not have the requested offset.
    async fn find_range(
        &self,
        linked: &LinkedPartition,
        warnings: &mut Vec<Finding>,
    ) -> Result<Position, FetchError> {
        let end = linked.partition.log().log_end_offset();
        let at = |time| self.client.offset_at(&linked.source, linked.number(), time);
        let start = at(strandline_client::EARLIEST).await?.unwrap_or(0);
        if start >= end {
            // The source has deleted every record that could be compared, and possibly its leader
            // epoch too.
            let log_start = if start > end { start } else { 0 };
            if start > end && end > 0 {
                let text = format!(
                    "the source deleted offsets {end} to {} before they were copied; consumers \
                     here skip them",
                    start - 1
                );
                warnings.push(Finding::Note(LinkNoteKind::Skipped, text));
            } else if start > end {
                let (topic, partition) = (&*linked.source, linked.number());
                tracing::info!(
                    link = self.link,
                    topic,
                    partition,
                    start,
                    "the source's log starts above offset 0"
                );
            }
            return Ok(Position { is_checked: true, log_start, ..Position::default() });
        }
        if at(strandline_client::LATEST).await?.unwrap_or(0) < end {
            return Err(FetchError::Diverged(end));
        }
        Ok(Position::default())
    }

    /// Moves the log start to that of the source, which may lie within the first batch.
    /// A protected copy that `had_records` keeps them, with a gap behind them.
    async fn move_log_start(
        &self,
        linked: &LinkedPartition,
        had_records: bool,
    ) -> Result<(), FetchError> {
        let start = linked.position.log_start;
        self.fill_gap(linked, start, NO_TIMESTAMP).await?;
        if had_records && self.is_protected(linked) {
            return Ok(());
        }
        let epoch = linked.partition.leader_epoch().ok_or(FetchError::Moved)?;
        // Wait until the batches that fill the gap are below the high watermark.
        while linked.partition.high_watermark() < start {
            if linked.partition.leader_epoch() != Some(epoch) {
                return Err(FetchError::Moved);
            }
            tokio::time::sleep(BUSY_BACKOFF).await;
        }
        let moved = self.inner.options.host.advance_log_start(
            linked.partition.topic_partition(),
            epoch,
            start,
        );
        moved.await.map_err(|error| FetchError::LogStart(error.to_string()))
    }

    /// Fills the gap up to `offset` with empty batches.
    async fn fill_gap(
        &self,
        linked: &LinkedPartition,
        offset: i64,
        max_timestamp: i64,
    ) -> Result<(), FetchError> {
        let end = linked.partition.log().log_end_offset();
        if end >= offset {
            return Ok(());
        }
        self.check_offset(offset)?;
        for batch in empty_batches(end..offset, &[], max_timestamp)? {
            self.append(linked, batch).await?;
        }
        Ok(())
    }

    fn check_offset(&self, offset: i64) -> Result<(), FetchError> {
        if self.inner.tenant.is_none() || offset <= TENANT_OFFSET_MAX {
            return Ok(());
        }
        Err(FetchError::Limit(format!("a tenant's link copies offsets up to {TENANT_OFFSET_MAX}")))
    }

    /// Checks a tenant's batch against the plan, as that of a producer would be.
    async fn admit(
        &self,
        partition: &Partition,
        bytes: usize,
        stored_bytes: usize,
    ) -> Result<Option<Admitted<'_>>, FetchError> {
        let Some(account) = &self.account else { return Ok(None) };
        if account.suspension().is_cancelled() {
            return Err(FetchError::Moved);
        }
        let config = partition.topic().config();
        let max = config.max_message_bytes;
        if bytes > max {
            let text = format!("a batch has {bytes} bytes, but max.message.bytes is {max} here");
            return Err(FetchError::Limit(text));
        }
        let is_uploaded = config.tiered && !config.tier_copy_disabled && !config.tier_local_copy;
        let admitted = account.store(stored_bytes as u64, is_uploaded, Instant::now()).await;
        admitted.map(Some).map_err(|refused| FetchError::Limit(refused.to_string()))
    }

    async fn pack(&self, partition: &Arc<Partition>, batch: &Bytes) -> Option<Bytes> {
        let options = &self.inner.options;
        // A migrated cluster packs them after its first restore point.
        if options.metadata.topology().stored_level() < level::PACKING_OF_ALL_TOPICS
            || !partition.may_pack(batch, &options.metadata)
        {
            return None;
        }
        let threads = &options.tenancy.shares(self.account.as_deref()).blocking;
        Box::pin(partition.pack(batch, threads)).await
    }

    async fn append(&self, linked: &LinkedPartition, original: Bytes) -> Result<(), FetchError> {
        let packed = self.pack(&linked.partition, &original).await;
        let batch = packed.as_ref().unwrap_or(&original);
        let _admitted = self.admit(&linked.partition, original.len(), batch.len()).await?;
        loop {
            match linked.partition.append_linked(&self.link, batch.clone()) {
                Ok(_) => {
                    if let Some(packed) = &packed {
                        self.inner.options.packing.appended(&original, packed);
                    }
                    return Ok(());
                }
                Err(AppendError::Backlogged) => tokio::time::sleep(BUSY_BACKOFF).await,
                Err(AppendError::NotLeader | AppendError::Fenced { .. } | AppendError::Closed) => {
                    return Err(FetchError::Moved);
                }
                // The previous fetcher was still running and has already appended the batch.
                Err(AppendError::OffsetGap { log_end_offset, .. })
                    if log_end_offset >= BatchHeader::parse(batch)?.end_offset() =>
                {
                    return Ok(());
                }
                Err(AppendError::TooLarge(_)) => {
                    return Err(FetchError::TooLarge(BatchHeader::parse(batch)?.base_offset));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}
