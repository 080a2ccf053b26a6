//! Bootstrap of a node: it initializes a new metadata group, joins one, or rejoins its own after a restart.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use strandline_protocol::Uuid;
use strandline_transport::Link;
use tokio::sync::watch;

use super::leadership::Leadership;
use super::messages::Request;
use super::network;
use super::quorum_handle::Quorum;
use super::terms;
use super::types::{Member, Raft};
use crate::error::MetadataError;
use crate::options::ClusterOptions;
use crate::published::Published;
use crate::records::{JoinAnswer, JoinRequest, ReadAnswer, ReadRequest};

/// Pause before another try.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A start that has to wait logs the reason each time this has passed.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(5);

/// The longest wait for an answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause before a rejoining member asks the others again.
const REJOIN_PAUSE: Duration = Duration::from_millis(200);

/// The longest wait for the first answer of a round, and for the next ones.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const NEXT_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A member that the leader does not know in this many rounds was removed.
const UNKNOWN_MAX: u32 = 3;

/// Time for the only voter to become the leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn failed(error: &dyn std::fmt::Display) -> MetadataError {
    MetadataError::Raft(error.to_string())
}

/// Logs every few seconds what a start waits for.
struct Waiting {
    since: tokio::time::Instant,
}

impl Waiting {
    fn new() -> Self {
        Self { since: tokio::time::Instant::now() }
    }

    async fn pause(&mut self, reason: impl std::fmt::Display) {
        if self.since.elapsed() >= WAIT_LOG_INTERVAL {
            self.since = tokio::time::Instant::now();
            tracing::warn!("{reason}");
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Initializes a new group whose only member is this node.
pub(super) async fn initialize(raft: &Raft, own: u64, member: Member) -> Result<(), MetadataError> {
    raft.initialize(BTreeMap::from([(own, member)])).await.map_err(|error| failed(&error))
}

fn join_request(own: u64, member: &Member) -> Request {
    Request::JoinRequest(JoinRequest {
        node_id: i64::from_ne_bytes(own.to_ne_bytes()),
        address: member.address.as_str().into(),
        directory_id: member.directory_id,
    })
}

/// Asks the group to admit this node. Returns when it has.
pub(super) async fn join(
    link: &Arc<dyn Link>,
    own: u64,
    member: &Member,
    addresses: &watch::Receiver<Vec<String>>,
) -> Result<(), MetadataError> {
    let request = join_request(own, member);
    let (mut waiting, mut leader) = (Waiting::new(), None::<String>);
    let mut last = String::from("no node is reachable");
    loop {
        let known = leader.take();
        let addresses = addresses.borrow().clone();
        for address in known.iter().chain(&addresses) {
            let asked = async {
                let node = link.find(address).await?;
                network::ask::<JoinAnswer>(link, node, &request).await
            };
            match tokio::time::timeout(RESPONSE_TIMEOUT, asked).await {
                Ok(Ok(answer)) if answer.result == 0 => return Ok(()),
                Ok(Ok(answer)) if answer.result == 1 => {
                    "the cluster is electing a leader".clone_into(&mut last);
                    if !answer.detail.is_empty() && known.as_deref() != Some(&*answer.detail) {
                        leader = Some(answer.detail.to_string());
                        break;
                    }
                }
                Ok(Ok(answer)) => return Err(MetadataError::Refused(answer.detail.to_string())),
                Ok(Err(error @ strandline_transport::LinkError::Refused(_))) => {
                    return Err(MetadataError::Refused(error.to_string()));
                }
                Ok(Err(error)) => last = error.to_string(),
                Err(_) => last = format!("{address} does not respond"),
            }
        }
        if leader.is_none() {
            let members = addresses.join(", ");
            let reason = format!(
                "waiting to join the cluster at {members}: {last}. If most of its voters are \
                 lost, see `strandline cluster recover --help`. If all its brokers are lost, stop \
                 this broker, empty its data directory, and run `strandline cluster restore`"
            );
            waiting.pause(reason).await;
        }
    }
}

/// Finds the other members for a node that rejoins its group.
pub(super) struct Peers<'a> {
    pub(super) link: &'a Arc<dyn Link>,
    pub(super) own: u64,
    /// This node, with its current address.
    pub(super) member: &'a Member,
    pub(super) leadership: Leadership,
    /// Where others may be: the addresses that they had before may be out of date as well.
    pub(super) join: watch::Receiver<Vec<String>>,
}

/// Another member, by id or by an address where it may be.
enum Target {
    Node(u64),
    Address(String),
}

/// The answer of another member to a node that rejoins.
enum PeerAnswer {
    /// It did not answer.
    Silent,
    /// It does not lead. Somebody else may, at this address.
    Follows { node: u64, at: Option<String>, leader: String },
    /// The leader knows this node, and where it is.
    Known,
    /// The leader does not know this node.
    Unknown,
    /// This node was drained, and then removed from its slot.
    Drained,
    /// The leader refuses this node.
    Refused(String),
}

impl Peers<'_> {
    /// Finds the current addresses of the other members, and tells the leader the one of this node. No leader can be elected
    /// before enough members have found each other.
    ///
    /// # Errors
    /// If the cluster has removed this node, or refuses it.
    pub(super) async fn rejoin(self) -> Result<(), MetadataError> {
        let mut found: BTreeMap<String, u64> = BTreeMap::new();
        let mut told: Vec<String> = Vec::new();
        let mut unknown = 0;
        loop {
            let membership = self.leadership.membership();
            let members = membership.membership().nodes().map(|(id, _)| *id);
            let nodes: std::collections::BTreeSet<u64> =
                members.chain(found.values().copied()).collect();
            let joined = self.join.borrow().clone();
            let addresses = joined.into_iter().chain(std::mem::take(&mut told));
            let addresses =
                addresses.filter(|at| !found.contains_key(at) && *at != self.member.address);
            let targets = nodes.into_iter().map(Target::Node).chain(addresses.map(Target::Address));
            let mut answers: FuturesUnordered<_> =
                targets.map(|target| self.ask_in_time(target)).collect();
            let (mut is_known, mut is_unknown, mut timeout) =
                (false, false, FIRST_RESPONSE_TIMEOUT);
            while let Ok(Some(answer)) = tokio::time::timeout(timeout, answers.next()).await {
                if !matches!(answer, PeerAnswer::Silent) {
                    timeout = timeout.min(NEXT_RESPONSE_TIMEOUT);
                }
                match answer {
                    // One is enough, unless it is in a part of the cluster that was abandoned.
                    PeerAnswer::Known => (is_known, timeout) = (true, REJOIN_PAUSE),
                    PeerAnswer::Refused(reason) => return Err(MetadataError::Refused(reason)),
                    PeerAnswer::Drained => return Err(MetadataError::Drained { node: self.own }),
                    PeerAnswer::Unknown => is_unknown = true,
                    PeerAnswer::Silent => {}
                    PeerAnswer::Follows { node, at, leader } => {
                        found.extend(at.map(|at| (at, node)));
                        told.extend(Some(leader).filter(|leader| !leader.is_empty()));
                    }
                }
            }
            if is_known && !is_unknown {
                return Ok(());
            }
            // A leader that has just been elected may not know all members yet.
            unknown = if is_unknown { unknown + 1 } else { 0 };
            if unknown == UNKNOWN_MAX {
                return Err(MetadataError::Removed { node: self.own });
            }
            tokio::time::sleep(REJOIN_PAUSE).await;
        }
    }

    async fn ask_in_time(&self, target: Target) -> PeerAnswer {
        let answer = tokio::time::timeout(RESPONSE_TIMEOUT, self.ask(target)).await;
        answer.ok().flatten().unwrap_or(PeerAnswer::Silent)
    }

    async fn ask(&self, target: Target) -> Option<PeerAnswer> {
        let (node, at) = match target {
            Target::Node(node) => (node, None),
            Target::Address(at) => (self.link.find(&at).await.ok()?, Some(at)),
        };
        let own = self.own.cast_signed();
        let request = Request::ReadRequest(ReadRequest { node_id: own, ..ReadRequest::default() });
        let answer = network::ask::<ReadAnswer>(self.link, node, &request).await.ok()?;
        if answer.drained {
            return Some(PeerAnswer::Drained);
        }
        if answer.index >= 0 && answer.members.iter().all(|member| member.node_id != own) {
            return Some(PeerAnswer::Unknown);
        }
        // Also if the own log has this address: the entry may have reached nobody.
        let request = join_request(self.own, self.member);
        let answer = network::ask::<JoinAnswer>(self.link, node, &request).await.ok()?;
        Some(match answer.result {
            0 => PeerAnswer::Known,
            1 => PeerAnswer::Follows { node, at, leader: answer.detail.to_string() },
            _ => PeerAnswer::Refused(answer.detail.to_string()),
        })
    }
}

/// Elects this node, which is the only voter.
pub(super) async fn elect_self(
    raft: &Raft,
    own: u64,
    incarnation: Uuid,
) -> Result<(), MetadataError> {
    // A crash between vote and election leaves a voter that would wait for a timeout.
    if raft.current_leader().await != Some(own) {
        let term = raft.server_metrics().borrow().vote.leader_id.term;
        terms::raise(raft, terms::next(term, incarnation), true).await;
    }
    raft.wait(Some(LEADER_TIMEOUT))
        .metrics(|metrics| metrics.current_leader == Some(own), "this node leads")
        .await
        .map_err(|error| failed(&error))?;
    Ok(())
}

/// Waits until everything that was committed before this moment is applied here.
pub(super) async fn catch_up(
    raft: &Raft,
    link: Option<&Arc<dyn Link>>,
    quorum: &Quorum,
    leadership: &mut Leadership,
    published: &Published,
) {
    let mut waiting = Waiting::new();
    loop {
        let leader = leadership.leader();
        if leadership.is_own() {
            if quorum.read(|state, _| state.is_ready_leader())
                || (link.is_none() && raft.ensure_linearizable().await.is_ok())
            {
                return;
            }
        } else if let (Some(leader), Some(link)) = (leader, link) {
            let request = Request::ReadRequest(ReadRequest::default());
            let asked = network::ask::<ReadAnswer>(link, leader.node_id, &request);
            if let Ok(Ok(answer)) = tokio::time::timeout(RESPONSE_TIMEOUT, asked).await
                && let Ok(index) = u64::try_from(answer.index)
            {
                tokio::select! {
                    () = published.reached(index) => return,
                    // A leader that was lost may have promised what the next one does not have.
                    () = leadership.changed(Some(leader)) => continue,
                }
            }
        }
        let reason = match leader {
            Some(leader) => format!("waiting for the metadata leader, node {}", leader.node_id),
            None => "waiting for a majority of the metadata voters".to_owned(),
        };
        waiting.pause(reason).await;
    }
}

/// The cluster's options as they concern the member.
pub(super) fn member(cluster: Option<&ClusterOptions>, directory_id: Uuid) -> Member {
    let address = cluster.map_or_else(String::new, |cluster| cluster.address.clone());
    Member { address, directory_id }
}
