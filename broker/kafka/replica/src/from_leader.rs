//! A stream from a leader: everything that this broker copies from it over one connection.
//!
//! ```text
//!  begin ──> FollowRequest ──> FollowAnswer ──> truncate ──> first Acknowledgement
//!  Push ──> verify, append ──> journal: durable ──> Acknowledgement
//!  SectionPointer ──> read from the bucket ──> SectionReceipt, and each Push in it as above
//! ```
//!
//! While the journal is busy, the stream is not read, and its window applies backpressure to the
//! leader. A partition that cannot continue is retried after a pause. If the stream is lost, all
//! its partitions are retried. `session_starts` decides when each is asked for.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use strandline_carrier::{Inbox, Inlet, SectionError, SectionReceipt};
use strandline_log::Checkpoint;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::batch_headers;
use strandline_protocol::{TopicPartition, panics};
use strandline_supervisor::Backoff;
use strandline_supervisor::host::spawn_blocking;
use strandline_transport::{LinkError, NodeId, Receiver, Sender, Stream};
use tokio::time::Instant;

use super::epoch_history::Resumption;
use super::messages::{Answer, Report};
use super::partition::{Partition, ReplicateError};
use super::push_compression::decompress;
use super::queue::Queue;
use super::records::{
    AcknowledgedPartition, Acknowledgement, EpochStart, FollowRequest, FollowablePartition,
    FollowedPartition, Frame, PushedPartition,
};
use super::replication::{REPLICATION, Replication};
use super::session_starts::{Due, Round, SessionStarts};

/// Threads for the truncations of one answer that write to the journal. They share its flushes.
const TRUNCATION_THREADS: usize = 32;

/// The leader hears of decompressed records in steps of this size, far below its window for them.
const REPORTED_BYTES: i64 = 1 << 20;

const RECONNECT_BACKOFF_MIN: Duration = Duration::from_millis(20);
const RECONNECT_BACKOFF_MAX: Duration = Duration::from_secs(1);

/// The leader of a partition may not know yet that it leads.
const LEADER_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Retry delay after an error that is unlikely to clear soon.
const ERROR_RETRY_DELAY: Duration = Duration::from_secs(5);

const JOURNAL_BUSY_DELAY: Duration = Duration::from_millis(1);

/// The partitions in which this broker follows one other over one connection.
#[derive(Debug)]
pub(super) struct LeaderStream {
    leader: i32,
    connection: u8,
    starts: Mutex<SessionStarts>,
    acknowledged: Queue<AcknowledgedPartition>,
}

/// The sessions of one stream, by number.
#[derive(Default)]
struct Sessions {
    partitions: Mutex<HashMap<i32, Arc<Partition>>>,
    /// Those of the current round that the leader has not answered yet.
    unanswered: Mutex<HashMap<i32, Arc<Round>>>,
}

impl Sessions {
    fn partition(&self, session: i32) -> Option<Arc<Partition>> {
        self.partitions.lock().get(&session).cloned()
    }
}

/// The change of a log with which a session starts.
struct Truncation {
    partition: Arc<Partition>,
    session: i32,
    end_offset: i64,
    /// The log start offset and the checkpoint, if the whole log is discarded.
    reset_to: Option<(i64, Checkpoint)>,
}

/// What the leader is to hear about the frames of one stream.
#[derive(Default)]
struct Replies {
    decompressed_bytes: AtomicI64,
    receipts: Mutex<Vec<SectionReceipt>>,
}

impl LeaderStream {
    pub(super) fn new(leader: i32, connection: u8) -> Self {
        Self { leader, connection, starts: Mutex::default(), acknowledged: Queue::default() }
    }

    pub(super) fn begin_session(&self, tp: TopicPartition) {
        self.begin_session_after(tp, Duration::ZERO);
    }

    fn begin_session_after(&self, tp: TopicPartition, pause: Duration) {
        self.starts.lock().schedule(Instant::now() + pause, tp);
        self.acknowledged.wake();
    }

    pub(super) fn report(&self, session: i32, report: Report) {
        self.acknowledged.push(report.encode(session));
    }

    /// Follows the leader forever.
    pub(super) async fn run(self: Arc<Self>, replication: Arc<Replication>) {
        let node = NodeId::from(self.leader.unsigned_abs());
        let mut backoff = Backoff::new(RECONNECT_BACKOFF_MIN, RECONNECT_BACKOFF_MAX);
        loop {
            if replication.followed(self.leader, self.connection).is_empty() {
                self.acknowledged.changed().await;
                continue;
            }
            let stream = replication.link().open_bulk(node, self.connection, REPLICATION).await;
            let ended = match stream {
                Ok(stream) => {
                    backoff.reset();
                    self.begin_all_sessions(&replication);
                    self.follow(&replication, stream).await
                }
                Err(error) => Err(error),
            };
            if let Err(error) = ended {
                tracing::debug!(leader = self.leader, %error, "the stream from a leader has ended");
            }
            backoff.wait().await;
        }
    }

    /// Begins a session for everything that is followed.
    fn begin_all_sessions(&self, replication: &Replication) {
        self.acknowledged.take();
        // In this order: what is followed from here on is added by others.
        *self.starts.lock() = SessionStarts::default();
        let (followed, now) = (replication.followed(self.leader, self.connection), Instant::now());
        let mut starts = self.starts.lock();
        followed.into_iter().for_each(|tp| starts.schedule(now, tp));
    }

    async fn follow(
        self: &Arc<Self>,
        replication: &Replication,
        stream: Stream,
    ) -> Result<(), LinkError> {
        let sessions = Arc::new(Sessions::default());
        let replies = Replies::default();
        let ended = tokio::select! {
            ended = self.receive(replication, stream.receiver, &sessions, &replies) => ended,
            ended = self.send(replication, stream.sender, &sessions, &replies) => ended,
        };
        for (session, partition) in sessions.partitions.lock().drain() {
            partition.end_session(session);
        }
        ended
    }

    async fn send(
        self: &Arc<Self>,
        replication: &Replication,
        mut sender: Sender,
        sessions: &Sessions,
        replies: &Replies,
    ) -> Result<(), LinkError> {
        loop {
            let receipts = std::mem::take(&mut *replies.receipts.lock());
            for receipt in receipts {
                sender
                    .send_segments(Frame::SectionReceipt(receipt).encode().into_segments())
                    .await?;
            }
            // Acknowledgements go before requests, because producers wait for them.
            let partitions = Vec::from(self.acknowledged.take());
            let decompressed_bytes = replies.decompressed_bytes.swap(0, Ordering::Relaxed);
            if !partitions.is_empty() || decompressed_bytes > 0 {
                let acknowledged =
                    Frame::Acknowledgement(Acknowledgement { partitions, decompressed_bytes });
                sender.send_segments(acknowledged.encode().into_segments()).await?;
            }
            // First: what is asked for below is in line with it.
            let metadata_index = replication.partitions().applied_index();
            let metadata_index = i64::try_from(metadata_index).unwrap_or(i64::MAX);
            let now = Instant::now();
            let partitions = self.requests(replication, sessions, now);
            if !partitions.is_empty() {
                let request = Frame::FollowRequest(FollowRequest { partitions, metadata_index });
                sender.send_segments(request.encode().into_segments()).await?;
            }
            let next = self.starts.lock().next_due(now);
            if next.is_some_and(|at| at <= now) {
                // The connection needs this thread to send the frames, and so do other streams.
                tokio::task::yield_now().await;
                continue;
            }
            let next_due = async {
                match next {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = self.acknowledged.changed() => {}
                () = next_due => {}
            }
        }
    }

    /// Begins the sessions that are due, and returns what to ask the leader for.
    fn requests(
        self: &Arc<Self>,
        replication: &Replication,
        sessions: &Sessions,
        now: Instant,
    ) -> Vec<FollowedPartition> {
        let is_in_sync = |tp: &TopicPartition| {
            let topology = replication.metadata().topology();
            let registration = topology.partition(&tp.topic_id, tp.partition);
            registration.is_some_and(|known| known.isr.contains(&replication.node_id()))
        };
        let Due { partitions, round } =
            self.starts.lock().take_due(now, is_in_sync, || self.acknowledged.waker());
        let request = |tp: TopicPartition| {
            let partition = replication.partitions().get(&tp)?;
            let session = replication.next_session();
            let Some((leader_epoch, history)) = partition.begin_session(session, self) else {
                if partition.followed_leader() == Some(self.leader) {
                    self.begin_session_after(tp, LEADER_RETRY_DELAY);
                }
                return None;
            };
            sessions.partitions.lock().insert(session, partition);
            if let Some(round) = &round {
                sessions.unanswered.lock().insert(session, Arc::clone(round));
            }
            let epochs = history.epochs.into_iter();
            Some(FollowedPartition {
                session,
                topic_id: tp.topic_id,
                partition: tp.partition,
                leader_epoch,
                epochs: epochs
                    .map(|(epoch, start_offset)| EpochStart { epoch, start_offset })
                    .collect(),
                start_offset: history.start,
                end_offset: history.end,
            })
        };
        partitions.into_iter().filter_map(request).collect()
    }

    async fn receive(
        self: &Arc<Self>,
        replication: &Replication,
        receiver: Receiver,
        sessions: &Arc<Sessions>,
        replies: &Replies,
    ) -> Result<(), LinkError> {
        let mut unreported = 0;
        let mut inlet = Inlet::new(self.leader, replication.carriers().cloned());
        // This keeps a partly received frame while a section from the bucket is handled.
        let mut frames = pin!(stream::unfold(receiver, |mut receiver| async move {
            Some((receiver.receive().await.transpose()?, receiver))
        }));
        loop {
            self.deliver(replication, &mut inlet.inbox, sessions, replies).await?;
            let frame = tokio::select! {
                frame = frames.next() => frame.transpose()?,
                () = inlet.next_fetch() => continue,
            };
            let Some(frame) = frame else { return Ok(()) };
            replication.count_zones(self.leader, frame.len());
            match Frame::decode(frame)? {
                Frame::FollowAnswer(answer) => {
                    self.handle_answer(replication, answer.partitions, sessions);
                }
                Frame::Push(push) => {
                    for pushed in push.partitions {
                        unreported += i64::from(pushed.original_bytes);
                        self.append(replication, pushed, sessions).await;
                    }
                    if unreported >= REPORTED_BYTES {
                        replies
                            .decompressed_bytes
                            .fetch_add(std::mem::take(&mut unreported), Ordering::Relaxed);
                        self.acknowledged.wake();
                    }
                }
                Frame::SectionPointer(pointer) => inlet.fetch(pointer),
                Frame::InlineSection(section) => {
                    inlet.inbox.receive(&section).map_err(malformed)?
                }
                Frame::FollowRequest(_) | Frame::Acknowledgement(_) | Frame::SectionReceipt(_) => {
                    return Err(LinkError::Frame(
                        "a follower received a frame that is meant for a leader".to_owned(),
                    ));
                }
            }
        }
    }

    /// Confirms the sections that are next in order, and appends their records.
    async fn deliver(
        &self,
        replication: &Replication,
        inbox: &mut Inbox,
        sessions: &Sessions,
        replies: &Replies,
    ) -> Result<(), LinkError> {
        for receipt in inbox.take_receipts() {
            replies.receipts.lock().push(receipt);
            self.acknowledged.wake();
        }
        while let Some(frame) = inbox.next_frame().map_err(malformed)? {
            let Frame::Push(push) = Frame::decode(frame)? else {
                return Err(malformed(SectionError::Malformed));
            };
            for pushed in push.partitions {
                self.append(replication, pushed, sessions).await;
            }
        }
        Ok(())
    }

    /// Truncates the logs where the leader has found them to diverge.
    fn handle_answer(
        self: &Arc<Self>,
        replication: &Replication,
        answers: Vec<FollowablePartition>,
        sessions: &Arc<Sessions>,
    ) {
        let mut truncations = Vec::new();
        let mut round = None;
        for answer in answers {
            let session = answer.session;
            round = sessions.unanswered.lock().remove(&session).or(round);
            let Some(partition) = sessions.partition(session) else {
                continue;
            };
            let (end_offset, reset_to) = match Answer::decode(answer) {
                Ok(Answer::Continue { end_offset }) => (end_offset, None),
                Ok(Answer::Restart { log_start_offset, checkpoint }) => {
                    (checkpoint.offset, Some((log_start_offset, checkpoint)))
                }
                Ok(Answer::Ended) => {
                    self.end(session, sessions, LEADER_RETRY_DELAY);
                    continue;
                }
                Err(error) => {
                    let topic = &*partition.topic().label();
                    tracing::warn!(topic, partition = %partition.topic_partition(),
                        leader = self.leader, %error, "received an invalid answer from the leader");
                    self.end(session, sessions, ERROR_RETRY_DELAY);
                    continue;
                }
            };
            let resumption = match reset_to {
                Some(_) => Resumption::RestartAt(end_offset),
                None => Resumption::TruncateTo(end_offset),
            };
            match partition.handle_answer(session, resumption) {
                Ok(true) => {
                    truncations.push(Truncation { partition, session, end_offset, reset_to });
                }
                Ok(false) => {}
                Err(error) => {
                    let (topic, partition) =
                        (&*partition.topic().label(), partition.topic_partition());
                    tracing::error!(topic, %partition, leader = self.leader, %error,
                        "the leader lacks acknowledged records: requesting another leader");
                    replication.dispute(partition, error.leader_epoch);
                    self.end(session, sessions, ERROR_RETRY_DELAY);
                }
            }
        }
        let writes = |truncation: &Truncation| {
            truncation.reset_to.is_some()
                || truncation.end_offset < truncation.partition.log().log_end_offset()
        };
        let (mut writing, unchanged): (Vec<_>, Vec<_>) = truncations.into_iter().partition(writes);
        self.truncate_on_thread(unchanged, sessions, round.clone());
        let per_thread = writing.len().div_ceil(TRUNCATION_THREADS);
        while !writing.is_empty() {
            let share = writing.split_off(writing.len().saturating_sub(per_thread));
            self.truncate_on_thread(share, sessions, round.clone());
        }
    }

    /// Truncates logs one after another, and acknowledges them together. The `round` lasts until then.
    fn truncate_on_thread(
        self: &Arc<Self>,
        truncations: Vec<Truncation>,
        sessions: &Arc<Sessions>,
        round: Option<Arc<Round>>,
    ) {
        if truncations.is_empty() {
            return;
        }
        let this = Arc::clone(self);
        let sessions = Arc::clone(sessions);
        drop(spawn_blocking(move || {
            let truncate = |truncation| this.truncate(truncation, &sessions);
            this.acknowledged.extend(truncations.into_iter().filter_map(truncate).collect());
            drop(round);
        }));
    }

    /// Returns the first acknowledgement of the session, unless that has ended.
    fn truncate(
        &self,
        truncation: Truncation,
        sessions: &Sessions,
    ) -> Option<AcknowledgedPartition> {
        let Truncation { partition, session, end_offset, reset_to } = truncation;
        match partition.truncate(session, end_offset, reset_to) {
            Ok(end) => end.map(|end_offset| Report::Durable { end_offset }.encode(session)),
            Err(error) => {
                let (topic, partition) = (&*partition.topic().label(), partition.topic_partition());
                tracing::warn!(topic, %partition, %error, "cannot follow the leader yet");
                self.end(session, sessions, ERROR_RETRY_DELAY);
                None
            }
        }
    }

    /// Asks the leader for a pause, if this replica catches up and gets more than it may.
    fn throttle(
        &self,
        replication: &Replication,
        partition: &Partition,
        session: i32,
        bytes: usize,
    ) {
        let pause = replication.received(partition, bytes);
        if pause.as_millis() > 0
            && let Some(end_offset) = partition.followed_end(session)
        {
            self.report(session, Report::Throttled { end_offset, pause });
        }
    }

    async fn append(
        &self,
        replication: &Replication,
        pushed: PushedPartition,
        sessions: &Sessions,
    ) {
        let PushedPartition { session, high_watermark, records, original_bytes } = pushed;
        panics::point("records from leaders");
        let Some(partition) = sessions.partition(session) else {
            return;
        };
        // A replica that catches up is served directly on either path, so a switch saves nothing there.
        if replication.is_in_other_zone(self.leader)
            && partition.log().log_end_offset() >= high_watermark
        {
            partition.topic().count_zone_bytes(records.len());
        }
        let records = decompress(records, original_bytes);
        self.throttle(replication, &partition, session, records.as_ref().map_or(0, Records::len));
        let Some(mut batches) = records.as_ref().and_then(verified) else {
            let (topic, partition) = (&*partition.topic().label(), partition.topic_partition());
            tracing::error!(topic, %partition, leader = self.leader, "received a damaged batch");
            return self.end(session, sessions, ERROR_RETRY_DELAY);
        };
        loop {
            match partition.replicate(session, high_watermark, &mut batches) {
                Ok(()) | Err(ReplicateError::Ended) => return,
                Err(ReplicateError::Busy) => tokio::time::sleep(JOURNAL_BUSY_DELAY).await,
                Err(ReplicateError::Refused(error)) => {
                    let (topic, partition) =
                        (&*partition.topic().label(), partition.topic_partition());
                    tracing::warn!(topic, %partition, %error,
                        "cannot append records from the leader");
                    self.report(session, Report::Stalled);
                    return self.end(session, sessions, ERROR_RETRY_DELAY);
                }
            }
        }
    }

    /// Ends a session; the partition gets another one after a pause.
    fn end(&self, session: i32, sessions: &Sessions, pause: Duration) {
        let Some(partition) = sessions.partitions.lock().remove(&session) else {
            return;
        };
        partition.end_session(session);
        if partition.followed_leader() == Some(self.leader) {
            self.begin_session_after(partition.topic_partition(), pause);
        }
    }
}

fn malformed(error: SectionError) -> LinkError {
    LinkError::Frame(error.to_string())
}

/// The batches one by one, if all are intact.
fn verified(records: &Records) -> Option<VecDeque<Bytes>> {
    let mut batches = VecDeque::new();
    for slice in records.slices() {
        let mut end = 0;
        for (at, header) in batch_headers(slice) {
            let batch = slice.slice(at..at + header.total_len());
            end = at + batch.len();
            if !header.matches_crc(&batch) {
                return None;
            }
            batches.push_back(batch);
        }
        if end != slice.len() {
            return None;
        }
    }
    Some(batches)
}
