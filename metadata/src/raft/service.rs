//! Serves the requests of the other members: Raft's own, heartbeats, proposals and joins.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::LeaderId;
use parking_lot::Mutex;
use strandline_protocol::clock::Stopwatch;
use strandline_supervisor::host::file_io;
use strandline_supervisor::spawn_owned;
use strandline_transport::{Incoming, Link, LinkError, Service, Stream};
use tokio::sync::mpsc;

use super::active_controller::ActiveController;
use super::messages::{self, Request};
use super::other_history::HistoryCheck;
use super::quorum_handle::Quorum;
use super::state_machine;
use super::terms::pre_vote;
use super::types::{Raft, Vote};
use crate::quorum::{Event, Leader, QuorumState};
use crate::records::*;
use crate::snapshot::{SnapshotStore, StoredSnapshot};

/// The largest snapshot that is taken: more than any memory holds.
const SNAPSHOT_BYTES_MAX: i64 = 64 << 30;

/// How much later than a candidate this node may hear of the leader's end.
const LEADER_EXIT_NOTICE_TIMEOUT: Duration = Duration::from_millis(100);

/// Answers the requests of other members.
#[derive(Clone)]
pub(super) struct PeerService {
    pub(super) raft: Raft,
    pub(super) link: Arc<dyn Link>,
    pub(super) controller: Arc<ActiveController>,
    pub(super) quorum: Arc<Quorum>,
    pub(super) log_writing: Arc<Stopwatch>,
    /// How long this node refuses votes after it has heard the leader.
    pub(super) lease: Duration,
    pub(super) snapshots: Arc<SnapshotStore>,
    pub(super) history: Arc<HistoryCheck>,
    /// The last error that was logged.
    pub(super) last_error: Arc<Mutex<String>>,
}

impl PeerService {
    /// Takes requests from now on, on tasks of the current runtime.
    pub(super) fn start(&self, link: &Arc<dyn Link>) {
        let requests = self.clone().serve(link.serve(Service::Metadata));
        let snapshots = self.clone().receive(link.serve(Service::Snapshots));
        drop((spawn_owned(requests), spawn_owned(snapshots)));
    }

    async fn serve(self, mut streams: mpsc::Receiver<Incoming>) {
        while let Some(Incoming { mut stream, .. }) = streams.recv().await {
            let this = self.clone();
            spawn_owned(async move {
                let answered = this.answer(&mut stream).await;
                this.log(answered);
            });
        }
    }

    async fn receive(self, mut streams: mpsc::Receiver<Incoming>) {
        while let Some(Incoming { mut stream, .. }) = streams.recv().await {
            let received = self.snapshot(&mut stream).await;
            self.log(received);
        }
    }

    /// Names an error once: peers try again.
    fn log(&self, result: Result<(), LinkError>) {
        let Err(error) = result else {
            return;
        };
        let text = error.to_string();
        let mut last = self.last_error.lock();
        if *last != text && !matches!(error, LinkError::Lost(_)) {
            tracing::warn!(%error, "cannot respond to another node");
        }
        *last = text;
    }

    async fn answer(&self, stream: &mut Stream) -> Result<(), LinkError> {
        let Some(frame) = stream.receiver.receive().await? else {
            return Ok(());
        };
        let request = Request::decode(frame)?;
        let Some(answer) = self.handle(request).await? else {
            // The stream breaks: the group stops, or this node has withdrawn.
            return Ok(());
        };
        stream.sender.send(answer).await?;
        stream.sender.finish();
        Ok(())
    }

    async fn handle(&self, request: Request) -> Result<Option<Bytes>, LinkError> {
        let answer = match request {
            // Each of these would be written to the log.
            Request::AppendRequest(_) | Request::VoteRequest(_) | Request::ProposeRequest(_)
                if self.quorum.read(|state, _| state.is_withdrawn()) =>
            {
                return Ok(None);
            }
            Request::AppendRequest(request) => {
                let request = messages::append_entries(request);
                let request = request.map_err(|error| LinkError::Frame(error.to_string()))?;
                if !self.history.admits_entries(&self.raft, &request) {
                    return Ok(None);
                }
                let LeaderId { term, node_id } = request.vote.leader_id;
                self.quorum.handle(Event::LeaderRequest(Leader { node_id, term }));
                self.log_writing.start(self.quorum.now());
                let response = self.raft.append_entries(request).await;
                self.log_writing.stop();
                let Ok(response) = response else { return Ok(None) };
                encode(&messages::append_answer(&response))
            }
            Request::VoteRequest(request) => {
                let Some(answer) = self.vote(&request).await else {
                    return Ok(None);
                };
                if answer.granted {
                    self.quorum.handle(Event::VoteGranted);
                }
                encode(&answer)
            }
            Request::ProposeRequest(request) => {
                let accepted = self.controller.write(&request.batch).await;
                encode(&ProposeAnswer { accepted })
            }
            Request::JoinRequest(request) => {
                self.learn_address(&request);
                encode(&self.controller.admit(&request).await)
            }
            Request::BeatRequest(request) => encode(&self.controller.heartbeat(&request)),
            Request::ReadRequest(request) if request.leader_term != 0 => {
                encode(&self.promise(&request))
            }
            Request::ReadRequest(request) => encode(&self.controller.read(&request).await),
            Request::RemoveRequest(request) => encode(&self.controller.remove(&request).await),
        };
        Ok(Some(answer))
    }

    fn promise(&self, request: &ReadRequest) -> ReadAnswer {
        let (node_id, term) =
            (request.node_id.cast_unsigned(), request.leader_term.cast_unsigned());
        let asked = self.quorum.now();
        self.quorum.handle(Event::LeaseRequest(Leader { node_id, term }));
        let follows = self.quorum.read(|state, _| state.has_promised_since(asked));
        ReadAnswer { index: -1, follows, ..ReadAnswer::default() }
    }

    /// Answers a candidate or a pre-vote. `None` if the group has stopped, or the candidate has
    /// another history.
    async fn vote(&self, request: &VoteRequest) -> Option<VoteAnswer> {
        let request = messages::request_vote(request);
        if self.history.is_other(request.vote.leader_id.node_id) {
            return None;
        }
        let mut has_leader = self.has_leader().await?;
        // The candidate may have heard of the leader's end a moment before this node. A refusal
        // would delay the election by a whole round, so wait briefly for the same news.
        if has_leader {
            let end = self.quorum.now() + LEADER_EXIT_NOTICE_TIMEOUT;
            let left = |state: &QuorumState, now| match state.has_leader_ended() {
                true => Duration::ZERO,
                false => end.saturating_sub(now),
            };
            self.quorum.wait(left).await;
            has_leader = self.has_leader().await?;
        }
        // This thread makes no promise between the check above and this event.
        let request = if has_leader { pre_vote() } else { request };
        self.quorum.handle(Event::Voting(request.vote.leader_id.term));
        let response = self.raft.vote(request).await.ok()?;
        Some(VoteAnswer { has_leader, ..messages::vote_answer(&response) })
    }

    /// Whether a leader's lease is valid. openraft renews that of a follower with every request,
    /// but not that of the leader itself.
    async fn has_leader(&self) -> Option<bool> {
        let lease = self.lease;
        let is_valid = self.raft.with_raft_state(move |state| {
            state.vote_ref().is_committed()
                && state.vote_last_modified().is_some_and(|heard| heard.elapsed() <= lease)
        });
        let is_valid = is_valid.await.ok()? || self.controller.has_leader_lease();
        Some(is_valid || self.quorum.read(QuorumState::has_promised))
    }

    /// A member has moved. No leader can tell the others before enough of them reach each other.
    fn learn_address(&self, request: &JoinRequest) {
        let membership = self.controller.leadership.membership();
        let node_id = messages::unsigned(request.node_id);
        let known = membership.membership().get_node(&node_id);
        if node_id != self.controller.own
            && known.is_some_and(|known| {
                known.directory_id == request.directory_id && known.address != *request.address
            })
        {
            self.link.learn_address(node_id, &request.address);
        }
    }

    /// Receives a snapshot. It is durable before Raft knows of it, so that a crash at any moment finds either the old log
    /// or the new snapshot.
    async fn snapshot(&self, stream: &mut Stream) -> Result<(), LinkError> {
        if self.quorum.read(|state, _| state.is_withdrawn()) {
            return Ok(());
        }
        let _one = self.snapshots.replacing.lock().await;
        let broken = || LinkError::Frame("an incomplete snapshot".to_owned());
        let offer = stream.receiver.receive().await?.ok_or_else(broken)?;
        let offer: SnapshotOffer = decode(offer)?;
        let failed = |error: std::io::Error| {
            LinkError::Lost(format!("cannot store a metadata snapshot: {error}"))
        };
        if !(0..=SNAPSHOT_BYTES_MAX).contains(&offer.bytes) {
            return Err(broken());
        }
        let bytes = offer.bytes.unsigned_abs();
        let snapshots = Arc::clone(&self.snapshots);
        let file = file_io(move || snapshots.receive()).await.map_err(failed)?;
        let file = Arc::new(file);
        let mut at = 0;
        while at < bytes {
            let chunk = stream.receiver.receive().await?.ok_or_else(broken)?;
            let (file, length) = (Arc::clone(&file), chunk.len() as u64);
            if length == 0 || at + length > bytes {
                return Err(broken());
            }
            let written = file_io(move || {
                use std::os::unix::fs::FileExt as _;
                file.write_all_at(&chunk, at)
            });
            written.await.map_err(failed)?;
            at += length;
        }
        let (this, leader) = (self.clone(), messages::vote(&offer.vote));
        let stored = file_io(move || {
            this.snapshots.received(&file, bytes, |snapshot| {
                this.history.admits_snapshot(&this.raft, leader, offer.has_majority, snapshot)
            })
        });
        if let Some(vote) = self.install(leader, stored.await.map_err(failed)?).await? {
            stream.sender.send(encode(&messages::vote_record(&vote))).await?;
            stream.sender.finish();
        }
        Ok(())
    }

    /// Returns the vote to respond with. Only a higher one tells the leader of a refusal.
    async fn install(
        &self,
        leader: Vote,
        admitted: Option<StoredSnapshot>,
    ) -> Result<Option<Vote>, LinkError> {
        let Some(stored) = admitted else {
            return Ok(Some(self.raft.metrics().borrow().vote).filter(|own| *own > leader));
        };
        match self.raft.install_full_snapshot(leader, state_machine::snapshot(stored)).await {
            Ok(response) => Ok(Some(response.vote)),
            Err(RaftFatal::Stopped) => Ok(None),
            Err(error) => Err(LinkError::Lost(error.to_string())),
        }
    }
}

type RaftFatal = openraft::error::Fatal<u64>;
