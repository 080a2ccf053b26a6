//! [`Link`] within one process, for tests: a network with seeded delays that can be cut.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use strandline_protocol::Uuid;
use strandline_supervisor::spawn_owned;
use tokio::sync::{broadcast, mpsc};

use crate::error::LinkError;
use crate::frame::{MemoryReceiver, MemorySender, Receiver, Sender, Stream};
use crate::link::{Incoming, Lane, LaneStatistics, Link, NodeId, Peer, ProcessEvent};
use crate::services::{Service, Services};

/// Frames on their way in one direction of a stream.
const FRAMES_MAX: usize = 64;

/// Events that a slow reader may leave waiting.
const EVENTS_MAX: usize = 256;

/// How long a stream across a network partition is silent before it breaks.
const SILENCE: Duration = Duration::from_millis(100);

/// A network of nodes in one process. Clones are the same network.
#[derive(Clone)]
pub struct MemoryNetwork {
    state: Arc<Mutex<State>>,
}

struct State {
    nodes: HashMap<NodeId, (Peer, Arc<Services>)>,
    /// Directions in which nothing arrives.
    cut: HashSet<(NodeId, NodeId)>,
    /// Directions in which no stream can be opened.
    misdirected: HashSet<(NodeId, NodeId)>,
    /// The largest frame that arrives at a node.
    frame_bytes_max: HashMap<NodeId, usize>,
    random: SmallRng,
    delay_min: Duration,
    delay_max: Duration,
    processes: broadcast::Sender<ProcessEvent>,
}

/// The link of one node.
#[derive(Debug)]
pub struct MemoryLink {
    network: MemoryNetwork,
    own: Peer,
    services: Arc<Services>,
}

impl fmt::Debug for MemoryNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MemoryNetwork")
    }
}

impl MemoryNetwork {
    /// A network whose frames take up to `delay_max`.
    #[must_use]
    pub fn new(seed: u64, delay_max: Duration) -> Self {
        let state = State {
            nodes: HashMap::new(),
            cut: HashSet::new(),
            misdirected: HashSet::new(),
            frame_bytes_max: HashMap::new(),
            random: SmallRng::seed_from_u64(seed),
            delay_min: Duration::ZERO,
            delay_max,
            processes: broadcast::channel(EVENTS_MAX).0,
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// Connects a node. A former link of it receives nothing any more. Its address is its number.
    #[must_use]
    pub fn link(&self, node: NodeId, incarnation: Uuid) -> MemoryLink {
        let own = Peer { node, incarnation, directory_id: Uuid::ZERO };
        let services = Arc::new(Services::default());
        self.state.lock().nodes.insert(node, (own, Arc::clone(&services)));
        MemoryLink { network: self.clone(), own, services }
    }

    /// From now on frames take between half of `delay` and all of it.
    pub fn set_delay(&self, delay: Duration) {
        let mut state = self.state.lock();
        (state.delay_min, state.delay_max) = (delay / 2, delay);
    }

    /// `from` cannot open streams to `to`, as if it had a wrong address. Streams that `to` opens
    /// still carry frames in both directions.
    pub fn misdirect(&self, from: NodeId, to: NodeId) {
        self.state.lock().misdirected.insert((from, to));
    }

    /// Larger frames do not arrive at `node`.
    pub fn limit_frames(&self, node: NodeId, bytes: usize) {
        self.state.lock().frame_bytes_max.insert(node, bytes);
    }

    /// Nothing arrives at `node` or from it.
    pub fn isolate(&self, node: NodeId) {
        let mut state = self.state.lock();
        let others: Vec<NodeId> = state.nodes.keys().copied().filter(|id| *id != node).collect();
        state.cut.extend(others.into_iter().flat_map(|other| [(node, other), (other, node)]));
    }

    /// Heals all network partitions.
    pub fn heal(&self) {
        let mut state = self.state.lock();
        state.cut.clear();
        state.misdirected.clear();
        state.frame_bytes_max.clear();
    }

    /// Removes a node whose process has exited. The others notice immediately, unless they are cut
    /// off.
    pub fn remove(&self, node: NodeId) {
        let mut state = self.state.lock();
        state.nodes.remove(&node);
        if state.cut.is_empty() {
            // There may be no receiver.
            let _ = state.processes.send(ProcessEvent::Suspected(node));
            let _ = state.processes.send(ProcessEvent::Ended(node));
        }
    }

    fn delay(&self) -> Duration {
        let mut state = self.state.lock();
        let range = state.delay_min..=state.delay_max;
        state.random.random_range(range)
    }

    fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.state.lock().cut.contains(&(from, to))
    }

    fn cannot_connect(&self, from: NodeId, to: NodeId) -> bool {
        let is_misdirected = self.state.lock().misdirected.contains(&(from, to));
        is_misdirected || self.is_cut(from, to) || self.is_cut(to, from)
    }

    fn drops(&self, frame: &MemoryFrame, to: NodeId) -> bool {
        let limit = self.state.lock().frame_bytes_max.get(&to).copied();
        matches!((frame, limit), (MemoryFrame::Data(bytes), Some(limit)) if bytes.len() > limit)
    }

    /// One direction of a stream.
    fn pipe(&self, from: NodeId, to: NodeId) -> (Sender, Receiver) {
        let (sender, mut sent) = mpsc::channel(FRAMES_MAX);
        let (deliver, receiver) = mpsc::channel(FRAMES_MAX);
        let network = self.clone();
        spawn_owned(async move {
            while let Some(frame) = sent.recv().await {
                tokio::time::sleep(network.delay()).await;
                if network.is_cut(from, to) || network.drops(&frame, to) {
                    tokio::time::sleep(SILENCE).await;
                    return;
                }
                let is_end = matches!(frame, MemoryFrame::End);
                if deliver.send(frame).await.is_err() || is_end {
                    return;
                }
            }
        });
        (Sender::memory(PipeStart(Some(sender))), Receiver::memory(PipeEnd(receiver)))
    }
}

/// What travels through a stream.
#[derive(Debug)]
enum MemoryFrame {
    Data(Bytes),
    /// The sender has finished.
    End,
}

#[derive(Debug)]
struct PipeStart(Option<mpsc::Sender<MemoryFrame>>);

#[derive(Debug)]
struct PipeEnd(mpsc::Receiver<MemoryFrame>);

#[async_trait]
impl MemorySender for PipeStart {
    async fn send(&mut self, frame: Bytes) -> Result<(), LinkError> {
        let closed = || LinkError::lost("the stream is closed");
        let sender = self.0.as_ref().ok_or_else(closed)?;
        sender.send(MemoryFrame::Data(frame)).await.map_err(|_| closed())
    }

    fn finish(&mut self) {
        if let Some(sender) = self.0.take() {
            // If the channel is full, the peer sees an error instead of the end.
            let _ = sender.try_send(MemoryFrame::End);
        }
    }
}

#[async_trait]
impl MemoryReceiver for PipeEnd {
    async fn receive(&mut self) -> Result<Option<Bytes>, LinkError> {
        match self.0.recv().await {
            Some(MemoryFrame::Data(frame)) => Ok(Some(frame)),
            Some(MemoryFrame::End) => Ok(None),
            None => Err(LinkError::lost("the connection was lost")),
        }
    }
}

#[async_trait]
impl Link for MemoryLink {
    async fn open(&self, node: NodeId, _lane: Lane, service: Service) -> Result<Stream, LinkError> {
        let (network, own) = (&self.network, self.own.node);
        tokio::time::sleep(network.delay()).await;
        if network.cannot_connect(own, node) {
            tokio::time::sleep(SILENCE).await;
            return Err(LinkError::Lost(format!("node {node} does not answer")));
        }
        let found = network.state.lock().nodes.get(&node).cloned();
        let (_, services) =
            found.ok_or_else(|| LinkError::Lost(format!("node {node} is not there")))?;
        let (sender, requests) = network.pipe(own, node);
        let (answers, receiver) = network.pipe(node, own);
        let stream = Stream { sender: answers, receiver: requests };
        services.deliver(
            service as u16,
            Incoming { peer: self.own, stream, runtime: tokio::runtime::Handle::current() },
        );
        Ok(Stream { sender, receiver })
    }

    /// Every stream already has delays of its own, as if it had its own connection.
    async fn open_bulk(
        &self,
        node: NodeId,
        _connection: u8,
        service: Service,
    ) -> Result<Stream, LinkError> {
        self.open(node, Lane::Bulk, service).await
    }

    fn serve(&self, service: Service) -> mpsc::Receiver<Incoming> {
        self.services.serve(service)
    }

    async fn find(&self, address: &str) -> Result<NodeId, LinkError> {
        let node = address.parse();
        let node = node.map_err(|_| LinkError::Lost(format!("`{address}` is not a node id")))?;
        let known = self.network.state.lock().nodes.contains_key(&node);
        let cut = self.network.is_cut(self.own.node, node);
        let there = (known && !cut).then_some(node);
        there.ok_or_else(|| LinkError::Lost(format!("node {node} is not there")))
    }

    fn set_address(&self, _node: NodeId, _address: &str) {}

    fn learn_address(&self, _node: NodeId, _address: &str) {}

    async fn is_gone(&self, node: NodeId) -> bool {
        let is_cut = self.network.is_cut(self.own.node, node);
        let state = self.network.state.lock();
        !is_cut && !state.nodes.contains_key(&node)
    }

    fn process_events(&self) -> broadcast::Receiver<ProcessEvent> {
        self.network.state.lock().processes.subscribe()
    }

    fn statistics(&self, _lane: Lane) -> LaneStatistics {
        LaneStatistics::default()
    }

    fn close(&self) {
        self.services.clear();
    }
}
