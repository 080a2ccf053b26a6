//! [`Link`], the trait for all communication between nodes.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use strandline_protocol::Uuid;
use tokio::runtime::Handle;
use tokio::sync::{broadcast, mpsc};

use crate::error::LinkError;
use crate::frame::Stream;
use crate::services::Service;

/// The id of a node in its cluster.
pub type NodeId = u64;

/// One of the two kinds of connections between a pair of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Lane {
    /// Small messages that must not wait: Raft and heartbeats.
    Control,
    /// Data: snapshots and replication.
    Bulk,
}

/// The other end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    /// Its id, proven by its certificate.
    pub node: NodeId,
    /// Its process start.
    pub incarnation: Uuid,
    /// Its data directory.
    pub directory_id: Uuid,
}

/// A stream that a peer has opened.
#[derive(Debug)]
pub struct Incoming {
    /// The node that opened it.
    pub peer: Peer,
    /// Carries its requests and our answers.
    pub stream: Stream,
    /// Where its connection runs. A task that moves much data through it is cheapest there.
    pub runtime: Handle,
}

/// Counters of one lane, over all its connections since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LaneStatistics {
    /// Open connections.
    pub connections: u64,
    /// Bytes sent, with overhead.
    pub sent_bytes: u64,
    /// Bytes received, with overhead.
    pub received_bytes: u64,
    /// Packets that were lost on the way.
    pub lost_packets: u64,
    /// The longest round trip of an open connection.
    pub round_trip: Duration,
}

/// What is known of the process of another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessEvent {
    /// It may have just exited.
    Suspected(NodeId),
    /// It has exited.
    Ended(NodeId),
    /// It runs.
    Alive(NodeId),
}

/// Opens streams to the other nodes of the cluster, and accepts theirs.
#[async_trait]
pub trait Link: Debug + Send + Sync {
    /// Opens a stream to a service of a node, connecting first if necessary. After a failed
    /// connection, calls fail immediately during a backoff period.
    ///
    /// # Errors
    /// If the node cannot be reached or refuses the connection.
    async fn open(&self, node: NodeId, lane: Lane, service: Service) -> Result<Stream, LinkError>;

    /// As [`open`](Self::open), on one of several connections of the bulk lane, which encrypt and
    /// send in parallel. `open` uses connection 0; the others are made when they are first used.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    async fn open_bulk(
        &self,
        node: NodeId,
        connection: u8,
        service: Service,
    ) -> Result<Stream, LinkError>;

    /// Where the bulk connections with this number run. A task that opens one belongs there too.
    fn bulk_runtime(&self, _connection: u8) -> Handle {
        Handle::current()
    }

    /// Streams that peers open to `service` from now on.
    ///
    /// # Panics
    /// If the receiver of an earlier call for this service still exists.
    fn serve(&self, service: Service) -> mpsc::Receiver<Incoming>;

    /// Connects to an address and returns the id of the node there, which can be reached from then
    /// on.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    async fn find(&self, address: &str) -> Result<NodeId, LinkError>;

    /// Sets the address of a node, as the cluster knows it.
    fn set_address(&self, node: NodeId, address: &str);

    /// Records the address that a node reports for itself, which the cluster may not know yet.
    fn learn_address(&self, node: NodeId, address: &str);

    /// Whether the process of a node has certainly exited. False if that is unknown.
    async fn is_gone(&self, node: NodeId) -> bool;

    /// Subscribes to the exits of other processes. Not every exit is detected.
    fn process_events(&self) -> broadcast::Receiver<ProcessEvent>;

    /// Nodes whose connection the kernel knows to be closed at this moment. Their events may still
    /// be on the way.
    fn suspected(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Counters of a lane.
    fn statistics(&self, lane: Lane) -> LaneStatistics;

    /// Closes all connections. Nothing can be opened afterwards.
    fn close(&self);
}

/// Sends one frame and returns the answer. [`Rpc`](crate::Rpc) adds types and a timeout.
///
/// # Errors
/// As [`Link::open`], or if the service ends the stream without an answer.
pub async fn call(
    link: &Arc<dyn Link>,
    node: NodeId,
    lane: Lane,
    service: Service,
    request: Bytes,
) -> Result<Bytes, LinkError> {
    let mut stream = link.open(node, lane, service).await?;
    stream.sender.send(request).await?;
    stream.sender.finish();
    let answer = stream.receiver.receive().await?;
    answer.ok_or_else(|| LinkError::Lost("the request was not answered".to_owned()))
}
