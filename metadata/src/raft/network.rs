//! openraft's network: sends its requests to the other members.

use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use openraft::error::{Fatal, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetwork, RaftNetworkFactory};
use strandline_supervisor::host::spawn_blocking;
use strandline_transport::{Lane, Link, LinkError, Service, call};

use super::messages::{self, Request};
use super::quorum_handle::Quorum;
use super::terms::without_forgotten_vote;
use super::types::{Member, Snapshot, StoredMembership, TypeConfig, Vote};
use super::vote_filter::VoteFilter;
use crate::quorum::Event;
use crate::records::{self, AppendAnswer, ReadAnswer, ReadRequest, SnapshotOffer, VoteAnswer};

/// Pause before an unreachable member is tried again.
const PAUSE: Duration = Duration::from_millis(100);

/// Far below the time for which a heartbeat is valid.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(150);

/// Bytes of a snapshot in one frame.
const CHUNK_BYTES: usize = 256 << 10;

/// The network of this node, or none for a group of one.
#[derive(Debug, Clone)]
pub(super) struct Network {
    pub(super) link: Option<Arc<dyn Link>>,
    pub(super) quorum: Arc<Quorum>,
    pub(super) vote_filter: Arc<VoteFilter>,
}

/// Sends requests to one member.
#[derive(Debug)]
pub(super) struct PeerClient {
    network: Network,
    target: u64,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, member: &Member) -> PeerClient {
        if let Some(link) = self.link.as_ref().filter(|_| !member.address.is_empty()) {
            link.set_address(target, &member.address);
        }
        PeerClient { network: self.clone(), target }
    }
}

/// Tells the link the addresses of the other members. The one of this node may have changed since.
pub(super) fn learn_addresses(link: &Arc<dyn Link>, own: u64, membership: &StoredMembership) {
    let others = membership.membership().nodes().filter(|(id, _)| **id != own);
    for (id, member) in others.filter(|(_, member)| !member.address.is_empty()) {
        link.set_address(*id, &member.address);
    }
}

/// Sends a request to a member and decodes the answer.
pub(crate) async fn ask<A: strandline_protocol::codec::Message>(
    link: &Arc<dyn Link>,
    node_id: u64,
    request: &Request,
) -> Result<A, LinkError> {
    let request = request.encode().into_bytes();
    Ok(records::decode(call(link, node_id, Lane::Control, Service::Metadata, request).await?)?)
}

impl PeerClient {
    fn link(&self) -> Result<&Arc<dyn Link>, Unreachable> {
        if self.network.quorum.read(|state, _| state.is_withdrawn()) {
            return Err(Unreachable::new(&std::io::Error::other("the disk of this node is full")));
        }
        let message = format!("node {} is not part of this single-node group", self.target);
        let alone = || Unreachable::new(&std::io::Error::other(message));
        self.network.link.as_ref().ok_or_else(alone)
    }

    #[expect(clippy::result_large_err, reason = "openraft's error type")]
    async fn ask<A, E>(&self, request: Request) -> Result<A, RPCError<u64, Member, E>>
    where
        A: strandline_protocol::codec::Message,
        E: std::error::Error,
    {
        let answer = ask(self.link()?, self.target, &request).await;
        answer.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))
    }

    /// Runs only while the member owes an answer. A leader whose own disk hangs sends no request, so
    /// its lease still ends.
    async fn renew_lease(&self, own: Vote) -> Infallible {
        let request = Request::ReadRequest(ReadRequest {
            node_id: own.leader_id.node_id.cast_signed(),
            leader_term: own.leader_id.term.cast_signed(),
        });
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            let sent = self.network.quorum.now();
            if let Ok(link) = self.link()
                && let Ok(ReadAnswer { follows: true, .. }) = ask(link, self.target, &request).await
            {
                self.network.quorum.handle(Event::Acknowledged { follower: self.target, sent });
            }
        }
    }
}

impl RaftNetwork<TypeConfig> for PeerClient {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RPCError<u64, Member, RaftError<u64>>> {
        let quorum = &self.network.quorum;
        let (sent, own) = (quorum.now(), rpc.vote);
        let request = Request::AppendRequest(messages::append_request(rpc));
        let answer: AppendAnswer = tokio::select! {
            biased;
            answer = self.ask(request) => answer?,
            never = self.renew_lease(own) => match never {},
        };
        let mut response = messages::append_response(&answer);
        match &mut response {
            AppendEntriesResponse::HigherVote(vote) => *vote = without_forgotten_vote(*vote, &own),
            _ => quorum.handle(Event::Acknowledged { follower: self.target, sent }),
        }
        Ok(response)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        _option: RPCOption,
    ) -> Result<VoteResponse<u64>, RPCError<u64, Member, RaftError<u64>>> {
        let request = Request::VoteRequest(messages::vote_request(&rpc));
        let answer: VoteAnswer = self.ask(request).await?;
        let mut response = messages::vote_response(&answer);
        response.vote = without_forgotten_vote(response.vote, &rpc.vote);
        if response.last_log_id > rpc.last_log_id {
            self.network.quorum.handle(Event::LongerLog);
        }
        if response.vote_granted {
            let last = response.last_log_id.map_or(0, |last| last.index);
            self.network.vote_filter.wait_until_valid(&rpc.vote, self.target, last).await;
        }
        Ok(response)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<TypeConfig, Fatal<u64>>> {
        let link = self.link().map_err(StreamingError::Unreachable)?;
        let has_majority =
            self.network.quorum.read(|state, _| state.was_ready_in(vote.leader_id.term));
        let sending = send_snapshot(link, self.target, vote, has_majority, &snapshot);
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = sending => match sent {
                Ok(answered) => Ok(SnapshotResponse::new(without_forgotten_vote(answered, &vote))),
                Err(error) => Err(StreamingError::Unreachable(Unreachable::new(&error))),
            },
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(PAUSE))
    }
}

async fn send_snapshot(
    link: &Arc<dyn Link>,
    target: u64,
    vote: Vote,
    has_majority: bool,
    snapshot: &Snapshot,
) -> Result<Vote, LinkError> {
    let failed = |error: std::io::Error| LinkError::Lost(format!("metadata snapshot: {error}"));
    // Open, it stays readable when a newer one replaces it.
    let path = snapshot.snapshot.path.clone();
    let file = spawn_blocking(move || std::fs::File::open(path)).await;
    let file = Arc::new(file.map_err(|e| LinkError::Lost(e.to_string()))?.map_err(failed)?);
    let bytes = file.metadata().map_err(failed)?.len();
    let mut stream = link.open(target, Lane::Bulk, Service::Snapshots).await?;
    let vote = messages::vote_record(&vote);
    let offer =
        SnapshotOffer { vote, bytes: i64::try_from(bytes).unwrap_or(i64::MAX), has_majority };
    stream.sender.send(records::encode(&offer)).await?;
    let mut at = 0;
    while at < bytes {
        let file = Arc::clone(&file);
        let length = usize::try_from(bytes - at).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
        let read = spawn_blocking(move || {
            use std::os::unix::fs::FileExt as _;
            let mut chunk = BytesMut::zeroed(length);
            file.read_exact_at(&mut chunk, at).map(|()| chunk.freeze())
        });
        let chunk: Bytes =
            read.await.map_err(|e| LinkError::Lost(e.to_string()))?.map_err(failed)?;
        at += chunk.len() as u64;
        stream.sender.send(chunk).await?;
    }
    stream.sender.finish();
    let answer = stream.receiver.receive().await?;
    let answer = answer.ok_or_else(|| LinkError::Lost("the snapshot was refused".to_owned()))?;
    Ok(messages::vote(&records::decode(answer)?))
}
