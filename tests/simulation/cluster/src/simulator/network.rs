//! The network between the processes, which behaves as QUIC does: a stream delivers its frames in
//! order, repeats them across a cut, and breaks with its connection when that is silent for long.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use strandline_transport::{
    LinkError, MemoryReceiver, MemorySender, NodeId, ProcessEvent, Receiver, Sender, Stream,
};
use tokio::sync::Notify;

use super::faults::{Fault, Faults};
use super::link::Endpoint;
use super::process::now;
use super::{random, trace};

/// A sender waits while its peer has this many bytes to read.
const WINDOW_BYTES: usize = 8 << 20;

/// A narrow link carries the bytes of a second in this many parts.
const NARROW_STEPS: u32 = 10;

/// A clone is the same network.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    pub(super) faults: Faults,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    endpoints: BTreeMap<NodeId, Arc<Endpoint>>,
    connections: Vec<Arc<Connection>>,
    /// By the time of their arrival, and then in the order in which they were sent.
    packets: BTreeMap<(Duration, u64), Packet>,
    sent: u64,
}

#[derive(Debug)]
enum Packet {
    /// The frames of this pipe that are due.
    Frames(Arc<Pipe>),
    /// The kernel of a process that has exited closes the connection of one that watches it.
    Closed { node: NodeId, watcher: Arc<Endpoint> },
    /// The watcher has probed the port of that process.
    Probed { node: NodeId, watcher: Arc<Endpoint> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Control,
    Bulk,
    /// The TCP connection of a client, which has one stream.
    Socket,
}

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) client: Arc<Endpoint>,
    pub(super) server: Arc<Endpoint>,
    kind: Kind,
    heard: Mutex<Duration>,
    is_broken: AtomicBool,
    pipes: Mutex<Vec<Weak<Pipe>>>,
}

/// One direction of a stream.
#[derive(Debug)]
struct Pipe {
    connection: Arc<Connection>,
    is_to_server: bool,
    frames: Mutex<Frames>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Frames {
    /// Each with the time of its arrival.
    travelling: VecDeque<(Duration, Frame)>,
    last_sent: Duration,
    arrived: VecDeque<Frame>,
    unread_bytes: usize,
    /// What a narrow link has carried of the first travelling frames.
    carried_bytes: usize,
    has_no_reader: bool,
}

#[derive(Debug)]
enum Frame {
    /// With the number of its service, and the pipe for the answers.
    Open(u16, Arc<Pipe>),
    Data(Bytes),
    Finish,
    Reset,
}

impl Network {
    pub(super) fn new(faults: Faults) -> Self {
        Self { faults, state: Arc::default() }
    }

    pub(super) fn add(&self, endpoint: Arc<Endpoint>) {
        self.state.lock().endpoints.insert(endpoint.peer.node, endpoint);
    }

    /// Where a process of `node` listens.
    pub(super) fn endpoint(&self, node: NodeId) -> Option<Arc<Endpoint>> {
        self.state.lock().endpoints.get(&node).cloned()
    }

    /// Whether a probe of `from` finds the port of `to` closed.
    pub(super) fn is_refused(&self, from: NodeId, to: NodeId) -> bool {
        let answers = self.faults.can_connect(from, to) && !self.faults.is_powered_off(to);
        self.faults.has_firewall(from, to) || (answers && self.endpoint(to).is_none())
    }

    /// The process of `node` has ended. If its machine still runs, most others notice that.
    pub(super) fn remove(&self, node: NodeId, has_power: bool) {
        self.state.lock().endpoints.remove(&node);
        let is_reset = |it: &&Arc<Connection>| {
            has_power
                && it.kind == Kind::Socket
                && [&it.client, &it.server].iter().any(|end| end.peer.node == node)
        };
        self.state.lock().connections.iter().filter(is_reset).for_each(|it| it.close());
        let watchers: Vec<_> = self.state.lock().endpoints.values().cloned().collect();
        for watcher in watchers.into_iter().filter(|_| has_power && !random::one_in(8)) {
            let arrival = now() + self.faults.packet_time(node, watcher.peer.node);
            self.send(arrival, Packet::Closed { node, watcher });
        }
    }

    pub(super) fn connect(
        &self,
        client: Arc<Endpoint>,
        server: Arc<Endpoint>,
        kind: Kind,
    ) -> Arc<Connection> {
        let (heard, is_broken, pipes) = (Mutex::new(now()), false.into(), Mutex::default());
        let connection = Arc::new(Connection { client, server, kind, heard, is_broken, pipes });
        self.state.lock().connections.push(Arc::clone(&connection));
        connection
    }

    pub(super) fn open(&self, connection: &Arc<Connection>, service: u16) -> Stream {
        let (requests, answers) = (connection.pipe(true), connection.pipe(false));
        self.send_frame(&requests, Frame::Open(service, Arc::clone(&answers)));
        self.stream(requests, answers)
    }

    fn stream(&self, outgoing: Arc<Pipe>, incoming: Arc<Pipe>) -> Stream {
        let sender = PipeSender { network: self.clone(), pipe: Some(outgoing) };
        Stream {
            sender: Sender::memory(sender),
            receiver: Receiver::memory(PipeReceiver(incoming)),
        }
    }

    fn send(&self, arrival: Duration, packet: Packet) {
        let state = &mut *self.state.lock();
        state.sent += 1;
        state.packets.insert((arrival, state.sent), packet);
    }

    fn send_frame(&self, pipe: &Arc<Pipe>, frame: Frame) {
        let (from, to) = pipe.ends();
        if !from.process.is_alive() || pipe.connection.is_broken() {
            return;
        }
        let (now, mut frames) = (now(), pipe.frames.lock());
        let previous = frames.travelling.back().map(|(arrival, _)| *arrival);
        let arrival = match previous {
            Some(previous) if frames.last_sent == now => previous,
            _ => now + self.faults.packet_time(from.peer.node, to.peer.node),
        };
        frames.travelling.push_back((arrival, frame));
        frames.last_sent = now;
        if previous.is_none() {
            self.send(arrival, Packet::Frames(Arc::clone(pipe)));
        }
    }

    pub(super) fn next_arrival(&self) -> Option<Duration> {
        self.state.lock().packets.first_key_value().map(|((arrival, _), _)| *arrival)
    }

    /// Delivers the packets that are due, and returns whether there were any.
    pub(super) fn deliver(&self) -> bool {
        let mut has_delivered = false;
        while self.next_arrival().is_some_and(|arrival| arrival <= now()) {
            let (_, packet) = self.state.lock().packets.pop_first().unwrap();
            has_delivered = true;
            match packet {
                Packet::Frames(pipe) => self.deliver_frames(pipe),
                Packet::Closed { node, watcher } => self.deliver_close(node, watcher),
                Packet::Probed { node, watcher } => {
                    let has_ended = self.is_refused(watcher.peer.node, node);
                    watcher.tell(match has_ended {
                        true => ProcessEvent::Ended(node),
                        false => ProcessEvent::Alive(node),
                    });
                }
            }
        }
        has_delivered
    }

    fn deliver_close(&self, node: NodeId, watcher: Arc<Endpoint>) {
        let own = watcher.peer.node;
        if self.faults.has(Fault::Pause(own)) {
            self.send(now() + Duration::from_millis(100), Packet::Closed { node, watcher });
        } else if !self.faults.drops(node, own) {
            watcher.tell(ProcessEvent::Suspected(node));
            let arrival = now() + 2 * self.faults.packet_time(own, node);
            self.send(arrival, Packet::Probed { node, watcher });
        }
    }

    fn deliver_frames(&self, pipe: Arc<Pipe>) {
        let (from, to) = pipe.ends();
        let nodes = (from.peer.node, to.peer.node);
        let is_dropped = self.faults.drops(nodes.0, nodes.1) || self.blocks(&pipe.connection);
        // Only a process that is alive repeats what was dropped.
        let is_lost = pipe.connection.is_broken() || (is_dropped && !from.process.is_alive());
        if is_lost || !to.process.is_alive() {
            pipe.frames.lock().travelling.clear();
            return;
        }
        if is_dropped {
            return self.send(now() + random::millis(50..400), Packet::Frames(pipe));
        }
        let is_bulk = pipe.connection.kind == Kind::Bulk && nodes.0 != nodes.1;
        let rate = self.faults.bandwidth(nodes).filter(|_| is_bulk);
        pipe.frames.lock().carried_bytes += rate.unwrap_or(0) / NARROW_STEPS as usize;
        let next = || pipe.frames.lock().pop_due(rate.is_some());
        while let Some((_, frame)) = next() {
            if let Frame::Data(bytes) = &frame {
                trace::record((nodes, strandline_checksum::crc32c(bytes)));
            }
            match frame {
                Frame::Open(service, answers) => {
                    to.accept(service, from.peer, self.stream(answers, Arc::clone(&pipe)));
                }
                frame => pipe.frames.lock().arrived.push_back(frame),
            }
        }
        pipe.changed.notify_waiters();
        let later = pipe.frames.lock().travelling.front().map(|(arrival, _)| *arrival);
        if let Some(arrival) = later {
            let step =
                rate.map_or(Duration::ZERO, |_| now() + Duration::from_secs(1) / NARROW_STEPS);
            self.send(arrival.max(step), Packet::Frames(pipe));
        } else {
            pipe.frames.lock().carried_bytes = 0;
        }
    }

    fn blocks(&self, connection: &Connection) -> bool {
        let Connection { client, server, kind, .. } = connection;
        *kind == Kind::Bulk && self.faults.blocks_bulk(client.peer.node, server.peer.node)
    }

    /// Breaks the connections whose ends have not heard each other for too long.
    pub(super) fn expire_connections(&self) {
        let runs = |end: &Endpoint| {
            end.process.is_alive() && !self.faults.has(Fault::Pause(end.peer.node))
        };
        self.state.lock().connections.retain(|connection| {
            let Connection { client, server, .. } = &**connection;
            let has_path = self.faults.has_round_trip(client.peer.node, server.peer.node);
            connection.pipes.lock().retain(|pipe| pipe.strong_count() > 0);
            if connection.kind == Kind::Socket && connection.pipes.lock().is_empty() {
                connection.close();
            } else if has_path && !self.blocks(connection) && runs(client) && runs(server) {
                *connection.heard.lock() = now();
            } else if now() >= *connection.heard.lock() + connection.kind.idle_timeout() {
                connection.close();
            }
            !connection.is_broken()
        });
    }
}

impl Frames {
    fn pop_due(&mut self, is_narrow: bool) -> Option<(Duration, Frame)> {
        let (_, frame) = self.travelling.front().filter(|(arrival, _)| *arrival <= now())?;
        if is_narrow && let Frame::Data(bytes) = frame {
            self.carried_bytes = self.carried_bytes.checked_sub(bytes.len())?;
        }
        self.travelling.pop_front()
    }
}

impl Kind {
    /// Those of `transport/src/connection.rs`, and of TCP.
    fn idle_timeout(self) -> Duration {
        Duration::from_secs(match self {
            Self::Control => 2,
            Self::Bulk => 10,
            Self::Socket => 900,
        })
    }
}

impl Connection {
    pub(super) fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    pub(super) fn close(&self) {
        self.is_broken.store(true, Ordering::Relaxed);
        for pipe in self.pipes.lock().drain(..).filter_map(|pipe| pipe.upgrade()) {
            pipe.changed.notify_waiters();
        }
    }

    fn pipe(self: &Arc<Self>, is_to_server: bool) -> Arc<Pipe> {
        let (connection, frames, changed) = (Arc::clone(self), Mutex::default(), Notify::new());
        let pipe = Arc::new(Pipe { connection, is_to_server, frames, changed });
        self.pipes.lock().push(Arc::downgrade(&pipe));
        pipe
    }
}

impl Pipe {
    /// Its sender and its receiver.
    fn ends(&self) -> (&Endpoint, &Endpoint) {
        let Connection { client, server, .. } = &*self.connection;
        if self.is_to_server { (client, server) } else { (server, client) }
    }

    /// Waits until `attempt` has a result, or the connection breaks.
    async fn wait<T>(
        &self,
        mut attempt: impl FnMut(&mut Frames) -> Option<Result<T, LinkError>>,
    ) -> Result<T, LinkError> {
        loop {
            if self.connection.is_broken() {
                return Err(LinkError::lost("the connection was lost"));
            }
            let result = attempt(&mut self.frames.lock());
            match result {
                Some(result) => return result,
                // Nothing can change before this waits, because there is only one thread.
                None => self.changed.notified().await,
            }
        }
    }
}

#[derive(Debug)]
struct PipeSender {
    network: Network,
    /// `None` when it is finished.
    pipe: Option<Arc<Pipe>>,
}

#[async_trait]
impl MemorySender for PipeSender {
    async fn send(&mut self, frame: Bytes) -> Result<(), LinkError> {
        let closed = || LinkError::lost("the stream is closed");
        let pipe = self.pipe.as_ref().ok_or_else(closed)?;
        let has_room = pipe.wait(|frames| match frames.has_no_reader {
            true => Some(Err(closed())),
            false => (frames.unread_bytes < WINDOW_BYTES).then_some(Ok(())),
        });
        has_room.await?;
        pipe.frames.lock().unread_bytes += frame.len();
        self.network.send_frame(pipe, Frame::Data(frame));
        Ok(())
    }

    fn finish(&mut self) {
        if let Some(pipe) = self.pipe.take() {
            self.network.send_frame(&pipe, Frame::Finish);
        }
    }
}

impl Drop for PipeSender {
    fn drop(&mut self) {
        if let Some(pipe) = self.pipe.take() {
            self.network.send_frame(&pipe, Frame::Reset);
        }
    }
}

#[derive(Debug)]
struct PipeReceiver(Arc<Pipe>);

#[async_trait]
impl MemoryReceiver for PipeReceiver {
    async fn receive(&mut self) -> Result<Option<Bytes>, LinkError> {
        let next = self.0.wait(|frames| match frames.arrived.front()? {
            Frame::Data(bytes) => {
                let bytes = bytes.clone();
                frames.arrived.pop_front();
                frames.unread_bytes -= bytes.len();
                self.0.changed.notify_waiters();
                Some(Ok(Some(bytes)))
            }
            Frame::Finish => Some(Ok(None)),
            Frame::Reset | Frame::Open(..) => Some(Err(LinkError::lost("the stream was reset"))),
        });
        next.await
    }
}

impl Drop for PipeReceiver {
    fn drop(&mut self) {
        // A process that is killed tells nobody.
        if self.0.ends().1.process.is_alive() {
            self.0.frames.lock().has_no_reader = true;
            self.0.changed.notify_waiters();
        }
    }
}
