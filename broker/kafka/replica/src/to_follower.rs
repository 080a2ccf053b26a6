//! The stream to a follower: everything that it copies from this broker.
//!
//! ```text
//!  FollowRequest ──> where the logs differ ──> FollowAnswer
//!  Acknowledgement ──> leader: high watermark, in-sync replicas
//!  journal: encoded ──> queue of sessions ──> Push, up to PUSH_BYTES
//! ```
//!
//! Sessions take turns, and file reads run concurrently with them, so a partition that is catching
//! up delays no other. The stream's window limits the data in flight; a follower that does not read
//! stalls only its own stream.
//!
//! With `replication.path=store`, the records of a session go to the [`Outlet`] instead (ADR 0047).
//! Answers and high watermarks overtake them, which is safe: a follower ignores the records of an
//! ended session, and shows only records that it has.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use strandline_carrier::{Outgoing, Outlet};
use strandline_log::compaction::batch_from;
use strandline_log::{LocalRead, ReadError, ReadPlan};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::{RecordBatch, batch_headers};
use strandline_protocol::{TopicPartition, panics};
use strandline_supervisor::host::{BlockingTask, spawn_blocking};
use strandline_supervisor::spawn_owned;
use strandline_transport::{Incoming, LinkError, Peer, Receiver, Sender, Stream};
use tokio::time::Instant;

use super::epoch_history::{EpochHistory, Resumption};
use super::follower_session::{FollowerSession, Next};
use super::leader::{Event, SessionId};
use super::messages::{Answer, Report};
use super::queue::Queue;
use super::records::{
    Acknowledgement, FollowAnswer, FollowRequest, FollowablePartition, FollowedPartition, Frame,
    Push, PushedPartition,
};
use super::replication::Replication;
use super::slow_broker::WaitMeter;
use super::throttle::{PAUSE_MAX, THROTTLED_BYTES};
use super::visits::Visit;

/// Records in one frame; a larger batch has a frame of its own.
const PUSH_BYTES: usize = 1 << 20;

/// The most original bytes of compressed records in flight. The stream's window could hold
/// gigabytes of them, and the newest records would wait behind those.
const COMPRESSED_WINDOW_BYTES: i64 = 16 << 20;

/// Reads of files at once.
const READS_MAX: usize = 4;

/// How long a high watermark waits for records to travel with.
const HIGH_WATERMARK_DELAY: Duration = Duration::from_millis(50);

/// How long an answer waits for the next ones of its request. Each frame wakes several threads on
/// both brokers.
const ANSWER_DELAY: Duration = Duration::from_millis(5);

/// How much later than a follower this broker may hear that it leads.
const ELECTION_NOTICE_TIMEOUT: Duration = Duration::from_millis(50);

/// The sessions of one stream.
#[derive(Debug)]
pub(super) struct FollowerStream {
    replication: Arc<Replication>,
    peer: Peer,
    sessions: Mutex<HashMap<i32, Arc<FollowerSession>>>,
    ready: Queue<Arc<FollowerSession>>,
    answers: Mutex<Vec<FollowablePartition>>,
    /// The numbers of the sessions whose high watermarks have moved.
    stale: Mutex<Vec<i32>>,
    /// What is used of [`COMPRESSED_WINDOW_BYTES`].
    compressed_in_flight: AtomicI64,
    /// `None` without `replication.store.url`.
    outlet: Option<Outlet>,
    /// All streams of the follower share it.
    meter: Arc<Mutex<WaitMeter>>,
}

impl FollowerStream {
    /// Serves a follower until its stream ends.
    pub(super) async fn serve(replication: Arc<Replication>, incoming: Incoming) {
        let Incoming { peer, stream: Stream { sender, receiver }, .. } = incoming;
        let ready = Queue::default();
        let follower = i32::try_from(peer.node).unwrap_or(-1);
        let this = Arc::new(Self {
            outlet: replication.carriers().map(|carriers| carriers.outlet(follower, ready.waker())),
            meter: replication.slow.meter(follower),
            replication,
            peer,
            sessions: Mutex::default(),
            ready,
            answers: Mutex::default(),
            stale: Mutex::default(),
            compressed_in_flight: AtomicI64::new(0),
        });
        this.meter.lock().streams += 1;
        let ended = tokio::select! {
            ended = this.receive(receiver) => ended,
            ended = this.send(sender) => ended,
        };
        if let Err(error) = ended {
            tracing::debug!(follower = peer.node, %error, "the stream to a follower has ended");
        }
        let sessions = std::mem::take(&mut *this.sessions.lock());
        this.meter.lock().streams -= 1;
        for session in sessions.into_values() {
            this.meter.lock().forget(session.id.number);
            let event = Event::Disconnected { replica: session.replica, session: session.id };
            session.partition.handle(event);
            tokio::task::coop::consume_budget().await;
        }
    }

    pub(super) fn ready(&self, session: Arc<FollowerSession>) {
        self.ready.push(session);
    }

    /// Sends the high watermark of a session soon.
    pub(super) fn high_watermark_moved(&self, session: i32) {
        let mut stale = self.stale.lock();
        stale.push(session);
        if stale.len() == 1 {
            self.ready.wake();
        }
    }

    async fn receive(self: &Arc<Self>, mut receiver: Receiver) -> Result<(), LinkError> {
        while let Some(frame) = receiver.receive().await? {
            let frame = Frame::decode(frame)?;
            let acknowledged = match &frame {
                Frame::Acknowledgement(acknowledged) => &acknowledged.partitions[..],
                _ => &[],
            };
            let ends = acknowledged.iter().map(|it| (it.session, it.end_offset));
            self.meter.lock().hear(ends, self.replication.now());
            match frame {
                Frame::FollowRequest(request) => self.begin(request),
                Frame::Acknowledgement(acknowledged) => self.acknowledged(&acknowledged),
                Frame::SectionReceipt(receipt) => {
                    self.outlet.iter().for_each(|outlet| outlet.receive(&receipt));
                    self.ready.wake();
                }
                Frame::FollowAnswer(_)
                | Frame::Push(_)
                | Frame::SectionPointer(_)
                | Frame::InlineSection(_) => {
                    return Err(LinkError::Frame(
                        "a leader received a frame that is meant for a follower".to_owned(),
                    ));
                }
            }
        }
        Ok(())
    }

    fn begin(self: &Arc<Self>, request: FollowRequest) {
        let this = Arc::clone(self);
        drop(spawn_owned(async move {
            let metadata_index = u64::try_from(request.metadata_index).unwrap_or(0);
            let elected = this.elected(&request.partitions, metadata_index);
            let _ = tokio::time::timeout(ELECTION_NOTICE_TIMEOUT, elected).await;
            // Comparing logs may read files.
            drop(spawn_blocking(move || {
                let mut answers = Vec::new();
                let mut answered_at = Instant::now();
                for partition in &request.partitions {
                    answers.push(this.compare(partition, metadata_index).encode(partition.session));
                    if answered_at.elapsed() >= ANSWER_DELAY {
                        this.answer(std::mem::take(&mut answers));
                        answered_at = Instant::now();
                    }
                }
                this.answer(answers);
            }));
        }));
    }

    /// Waits until this broker leads the partitions, or knows more of the metadata than the follower. A follower that is refused
    /// asks again after a pause, and producers wait for that.
    async fn elected(&self, followed: &[FollowedPartition], metadata_index: u64) {
        let partitions = self.replication.partitions();
        let leads = |followed: &FollowedPartition| {
            let tp = TopicPartition { topic_id: followed.topic_id, partition: followed.partition };
            partitions.get(&tp).and_then(|known| known.elected_epoch())
                >= Some(followed.leader_epoch)
        };
        loop {
            let applied = partitions.applied_index();
            if applied > metadata_index || followed.iter().all(leads) {
                return;
            }
            partitions.applied(applied + 1).await;
        }
    }

    fn answer(&self, answers: impl IntoIterator<Item = FollowablePartition>) {
        self.answers.lock().extend(answers);
        self.ready.wake();
    }

    fn compare(self: &Arc<Self>, followed: &FollowedPartition, metadata_index: u64) -> Answer {
        let number = followed.session;
        let tp = TopicPartition { topic_id: followed.topic_id, partition: followed.partition };
        let replica = i32::try_from(self.peer.node).unwrap_or(-1);
        let incarnation = self.peer.incarnation;
        let partition = self.replication.partitions().get(&tp);
        let registered = self.replication.incarnation(replica);
        let Some(partition) = partition else {
            return Answer::Ended;
        };
        let id = SessionId { incarnation, number, metadata_index };
        let session = FollowerSession::new(id, replica, Arc::clone(&partition), self);
        let epochs = followed.epochs.iter().map(|e| (e.epoch, e.start_offset)).collect();
        let (start, end) = (followed.start_offset, followed.end_offset);
        let history = EpochHistory { epochs, start, end };
        // Where local copies are to be whole, the store's does not count.
        let is_stored = partition.topic().config().drops_local();
        let tiered_end = if is_stored { self.replication.tiered_end(&tp) } else { 0 };
        self.sessions.lock().insert(number, Arc::clone(&session));
        let of = (&session, registered);
        let begun = partition.accept_session(of, followed.leader_epoch, &history, tiered_end);
        let answer = match begun {
            Some(Resumption::TruncateTo(end_offset)) => Some(Answer::Continue { end_offset }),
            Some(Resumption::RestartAt(offset)) => match partition.log().checkpoint(offset) {
                Ok(checkpoint) => Some(Answer::Restart {
                    log_start_offset: partition.log().log_start_offset(),
                    checkpoint,
                }),
                Err(error) => {
                    let topic = &*partition.topic().label();
                    tracing::warn!(topic, partition = %tp, %error,
                        "cannot start replicating to a follower yet");
                    None
                }
            },
            None => None,
        };
        if answer.is_some() {
            // Nothing is pushed before the first acknowledgement, so only this shows a cut link.
            self.meter.lock().expect_frame(self.replication.now());
        }
        answer.unwrap_or_else(|| {
            self.sessions.lock().remove(&number);
            Answer::Ended
        })
    }

    fn acknowledged(&self, acknowledged: &Acknowledgement) {
        if acknowledged.decompressed_bytes > 0 {
            self.compressed_in_flight.fetch_sub(acknowledged.decompressed_bytes, Ordering::Relaxed);
            self.ready.wake();
        }
        for partition in &acknowledged.partitions {
            let session = self.sessions.lock().get(&partition.session).cloned();
            let Some(session) = session else {
                continue;
            };
            let replica = session.replica;
            let id = session.id;
            let log_end_offset = session.partition.log().log_end_offset();
            let end = match Report::decode(partition, log_end_offset) {
                Ok(Report::Durable { end_offset }) => end_offset,
                Ok(Report::Throttled { end_offset, pause }) => {
                    session.pause_until(self.replication.now() + pause.min(PAUSE_MAX));
                    end_offset
                }
                Ok(Report::LocalStart { end_offset, local_start_offset, manifest_version }) => {
                    session.set_local_start(local_start_offset, manifest_version);
                    end_offset
                }
                Ok(Report::ShortOfSpace { end_offset, limit }) => {
                    session.partition.limit_uploads(replica, limit, self.replication.now());
                    end_offset
                }
                Ok(Report::Stalled) => {
                    session.partition.handle(Event::Stalled { replica, session: id });
                    self.sessions.lock().remove(&partition.session);
                    self.meter.lock().forget(partition.session);
                    continue;
                }
                Err(error) => {
                    let topic = &*session.partition.topic().label();
                    tracing::warn!(topic, partition = %session.partition.topic_partition(),
                        follower = replica, %error, "received an invalid acknowledgement");
                    self.end(&session);
                    continue;
                }
            };
            session.partition.handle(Event::Acknowledged { replica, session: id, end });
            session.acknowledged(end);
        }
    }

    async fn send(&self, mut sender: Sender) -> Result<(), LinkError> {
        let mut reads = Reads::default();
        let mut send_stale_at: Option<Instant> = None;
        loop {
            let answers = std::mem::take(&mut *self.answers.lock());
            if !answers.is_empty() {
                let answer = Frame::FollowAnswer(FollowAnswer { partitions: answers });
                sender.send_segments(answer.encode().into_segments()).await?;
            }
            panics::point("records to followers");
            let partitions = self.gather(&mut reads);
            while let Some(outgoing) = self.outlet.as_ref().and_then(Outlet::next_outgoing) {
                let frame = match outgoing {
                    Outgoing::Pointer(pointer) => Frame::SectionPointer(pointer),
                    Outgoing::Inline(section) => Frame::InlineSection(section),
                };
                sender.send_segments(frame.encode().into_segments()).await?;
            }
            let is_compressed = partitions.iter().any(|pushed| pushed.original_bytes > 0);
            if !partitions.is_empty() {
                sender
                    .send_segments(Frame::Push(Push { partitions }).encode().into_segments())
                    .await?;
                if is_compressed {
                    // The connection needs this thread to send them.
                    tokio::task::yield_now().await;
                }
                continue;
            }
            if send_stale_at.is_none() && !self.stale.lock().is_empty() {
                send_stale_at = Some(Instant::now() + HIGH_WATERMARK_DELAY);
            }
            let stale = async {
                match send_stale_at {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            let partitions = tokio::select! {
                () = self.ready.changed() => continue,
                Some((session, read)) = reads.next() => {
                    session.read_ended();
                    self.pushed(&session, read).into_iter().collect()
                }
                () = stale => {
                    send_stale_at = None;
                    self.high_watermarks()
                }
            };
            if !partitions.is_empty() {
                sender
                    .send_segments(Frame::Push(Push { partitions }).encode().into_segments())
                    .await?;
            }
        }
    }

    /// Takes what is in memory of the sessions in the queue, and begins reads of files.
    fn gather(&self, reads: &mut Reads) -> Vec<PushedPartition> {
        let mut partitions = Vec::new();
        let mut bytes = 0;
        while bytes < PUSH_BYTES
            && self.compressed_in_flight.load(Ordering::Relaxed) < COMPRESSED_WINDOW_BYTES
            && let Some(session) = self.ready.pop().or_else(|| reads.next_waiting())
        {
            if self.reroute(&session) {
                // Its records on the former route have to be sent first.
                self.ready.push(session);
                break;
            }
            let mut max_bytes = PUSH_BYTES - bytes;
            if let Some(limits) = self.replication.limits(&session) {
                let now = self.replication.now();
                let pause = limits.pause(now).max(session.paused_until().saturating_sub(now));
                if !pause.is_zero() {
                    session.queue_after(pause);
                    continue;
                }
                max_bytes = max_bytes.min(THROTTLED_BYTES);
            }
            let records = match session.next(max_bytes) {
                Ok(Next::Records(LocalRead::Ready(records))) => Ok(records),
                Ok(Next::Records(LocalRead::Disk(plan))) => {
                    reads.begin(session, plan);
                    continue;
                }
                Ok(Next::Nothing) => continue,
                Ok(Next::Ended) => {
                    self.end(&session);
                    continue;
                }
                Err(error) => Err(error),
            };
            bytes += records.as_ref().map_or(0, Records::len);
            partitions.extend(self.pushed(&session, records));
        }
        if bytes >= PUSH_BYTES && partitions.is_empty() {
            // All went to the outlet, and more sessions may wait.
            self.ready.wake();
        }
        partitions
    }

    /// Chooses between the outlet and the stream for a session. Returns whether that has changed.
    fn reroute(&self, session: &FollowerSession) -> bool {
        let Some(outlet) = &self.outlet else { return false };
        // With the bucket's delay, a follower might never reach the high watermark and rejoin, and
        // producers would wait for a leadership transfer.
        let is_urgent = session.is_catching_up() || !session.partition.takes_appends();
        let is_carried = !is_urgent && self.prefers_store(session);
        let was_carried = session.is_carried.swap(is_carried, Ordering::Relaxed);
        if was_carried && !is_carried {
            outlet.flush();
        }
        was_carried != is_carried
    }

    fn prefers_store(&self, session: &FollowerSession) -> bool {
        session.partition.topic().config().replicates_through_store
            && self.replication.is_in_other_zone(session.replica)
    }

    /// The records as they are sent; `None` if they went to the outlet. If they cannot be read, the
    /// follower must start a new session.
    fn pushed(
        &self,
        session: &Arc<FollowerSession>,
        read: Result<Records, ReadError>,
    ) -> Option<PushedPartition> {
        let records = match read.map(|records| starting_at(records, session.next_offset())) {
            Ok(records) => records,
            Err(error) => {
                if !matches!(error, ReadError::BelowLocalStart { .. } | ReadError::Deleted) {
                    let (topic, partition) =
                        (&*session.partition.topic().label(), session.partition.topic_partition());
                    tracing::error!(topic, %partition, %error,
                        "cannot read records for a follower");
                }
                self.end(session);
                return None;
            }
        };
        let (_, last) = batch_headers(records.slices().last()?).last()?;
        if let Some(limits) = self.replication.limits(session) {
            limits.charge(records.len(), self.replication.now());
        }
        session.sent(last.end_offset());
        let is_carried = session.is_carried.load(Ordering::Relaxed);
        if is_carried {
            // Consumers of the follower would otherwise wait for the bucket twice.
            session.offer_high_watermark(session.partition.high_watermark());
        } else {
            session.new_high_watermark();
            self.measure(session, last.end_offset(), records.len());
        }
        let high_watermark = session.partition.high_watermark();
        let frames = self.replication.compression_for(session.replica).and_then(|saving| {
            let memory = self.replication.memory();
            session.compressor.lock().compress(&records, saving, high_watermark, memory)
        });
        let compressed = frames.zip(i32::try_from(records.len()).ok());
        let (records, original_bytes) = compressed.unwrap_or((records, 0));
        let pushed =
            PushedPartition { session: session.id.number, high_watermark, records, original_bytes };
        match &self.outlet {
            Some(outlet) if is_carried => {
                let frame = Frame::Push(Push { partitions: vec![pushed] });
                outlet.push(&Records::from(frame.encode().into_segments()));
                return None;
            }
            Some(outlet) if self.prefers_store(session) => outlet.bypassed(pushed.records.len()),
            _ => {}
        }
        self.compressed_in_flight.fetch_add(original_bytes.into(), Ordering::Relaxed);
        Some(pushed)
    }

    /// Producers wait only for in-sync followers. The waits for one that is set aside show when it may return.
    fn measure(&self, session: &FollowerSession, end_offset: i64, bytes: usize) {
        let is_awaited = || {
            !session.is_catching_up()
                || self.replication.metadata().topology().is_set_aside(session.replica)
        };
        let (now, tp) = (self.replication.now(), session.partition.topic_partition());
        self.meter.lock().push((session.id.number, tp), end_offset, bytes, now, is_awaited);
    }

    fn end(&self, session: &FollowerSession) {
        self.sessions.lock().remove(&session.id.number);
        self.meter.lock().forget(session.id.number);
        self.answer([Answer::Ended.encode(session.id.number)]);
    }

    /// High watermarks that no record has carried.
    fn high_watermarks(&self) -> Vec<PushedPartition> {
        let stale = std::mem::take(&mut *self.stale.lock());
        self.replication.partitions().visits().add(Visit::HighWatermark, stale.len());
        let sessions = self.sessions.lock();
        let moved = stale.into_iter().filter_map(|session| {
            let high_watermark = sessions.get(&session)?.take_high_watermark()?;
            Some(PushedPartition { session, high_watermark, ..Default::default() })
        });
        moved.collect()
    }
}

/// Records from the end of a follower's log on. Compaction may have joined the batch there with older ones; the
/// follower has the older part as it was.
fn starting_at(records: Records, offset: i64) -> Records {
    let first = records.slices().first().and_then(|slice| RecordBatch::parse(slice).ok());
    let Some(first) = first.filter(|batch| batch.header().base_offset < offset) else {
        return records;
    };
    match batch_from(&first, offset) {
        Ok(batch) => {
            let mut slices = records.slices().to_vec();
            slices[0] = slices[0].slice(first.bytes().len()..);
            slices.retain(|slice| !slice.is_empty());
            slices.insert(0, batch);
            Records::from(slices)
        }
        Err(error) => {
            tracing::error!(%error, offset, "cannot trim a compacted batch for a follower");
            records
        }
    }
}

type Read = (Arc<FollowerSession>, Result<Records, ReadError>);

/// Reads of files, a few at once.
#[derive(Default)]
struct Reads {
    running: FuturesUnordered<BlockingTask<Read>>,
    waiting: VecDeque<Arc<FollowerSession>>,
}

impl Reads {
    fn begin(&mut self, session: Arc<FollowerSession>, plan: ReadPlan) {
        if self.running.len() >= READS_MAX {
            self.waiting.push_back(session);
            return;
        }
        session.read_began();
        self.running.push(spawn_blocking(move || (session, plan.run())));
    }

    /// A session that had to wait for another read, if there is room for one now.
    fn next_waiting(&mut self) -> Option<Arc<FollowerSession>> {
        if self.running.len() < READS_MAX { self.waiting.pop_front() } else { None }
    }

    /// The next read that ends. Cancel safe.
    async fn next(&mut self) -> Option<Read> {
        let ended = self.running.next().await?;
        // Only the end of the process leaves one without a result.
        ended.ok()
    }
}
