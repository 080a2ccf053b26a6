//! The connections of one client, over the simulated network. They may have faults of their own:
//! responses are lost, and requests arrive long after the client has given them up.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_client::{ForwardedResponse, Forwarder};
use strandline_protocol::ApiKey;
use strandline_supervisor::spawn_owned;
use strandline_transport::{NodeId, Stream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::cluster::node_id;
use crate::simulator::network::Network;
use crate::simulator::random::{millis, one_in, pick};
use crate::simulator::trace;

/// A client closes a connection on which a response takes longer.
pub(in crate::nodes) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
pub(in crate::nodes) const REBALANCE_TIMEOUT: Duration = Duration::from_secs(35);

const IN_FLIGHT_MAX: usize = 64;

type Exchange = (Bytes, oneshot::Sender<Bytes>);

#[derive(Debug)]
pub(in crate::nodes) struct Sockets {
    network: Network,
    bootstrap: Arc<Mutex<Vec<NodeId>>>,
    /// The broker that is asked for metadata.
    any: Mutex<Option<NodeId>>,
    /// The one that was asked before. Kafka's clients also back off from a broker that failed.
    avoided: Mutex<Option<NodeId>>,
    open: Mutex<BTreeMap<NodeId, mpsc::Sender<Exchange>>>,
    /// The broker that got the last request.
    last: Mutex<NodeId>,
    requests: AtomicU64,
    /// One request in so many breaks its connection.
    pub(super) fault_rarity: Option<u32>,
}

impl Sockets {
    pub(in crate::nodes) fn new(network: Network, bootstrap: Arc<Mutex<Vec<NodeId>>>) -> Self {
        let (any, avoided) = (Mutex::default(), Mutex::default());
        Self {
            network,
            bootstrap,
            any,
            avoided,
            open: Mutex::default(),
            last: Mutex::default(),
            requests: AtomicU64::new(0),
            fault_rarity: None,
        }
    }

    pub(super) fn last_broker(&self) -> NodeId {
        *self.last.lock()
    }

    /// How many requests have been sent.
    pub(super) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    /// Tells later whether the connection of the last request is still open.
    pub(super) fn last_connection(&self) -> impl Fn() -> bool + Send + Sync + use<> {
        let socket = self.open.lock().get(&self.last_broker()).map(mpsc::Sender::downgrade);
        move || socket.as_ref().and_then(|it| it.upgrade()).is_some_and(|it| !it.is_closed())
    }

    /// The broker may be cut off, and know nothing new.
    pub(in crate::nodes) fn ask_another(&self) {
        if let Some(asked) = self.any.lock().take() {
            *self.avoided.lock() = Some(asked);
        }
    }

    fn choose(&self) -> NodeId {
        let (mut nodes, avoided) = (self.bootstrap.lock().clone(), *self.avoided.lock());
        if nodes.iter().any(|node| Some(*node) != avoided) {
            nodes.retain(|node| Some(*node) != avoided);
        }
        pick(&nodes)
    }
}

impl Forwarder for Sockets {
    fn forward(&self, broker: Option<i32>, request: Bytes) -> ForwardedResponse {
        let node = match broker {
            Some(id) => node_id(id),
            None => *self.any.lock().get_or_insert_with(|| self.choose()),
        };
        *self.last.lock() = node;
        self.requests.fetch_add(1, Ordering::Relaxed);
        let mut open = self.open.lock();
        open.retain(|_, socket| !socket.is_closed());
        let socket = open.entry(node).or_insert_with(|| {
            let (socket, requests) = mpsc::channel(IN_FLIGHT_MAX);
            spawn_owned(exchange(self.network.clone(), node, requests, self.fault_rarity));
            socket
        });
        let (answer, answered) = oneshot::channel();
        drop(socket.try_send((request, answer)));
        Box::pin(async { answered.await.map_err(|_| io::ErrorKind::ConnectionReset.into()) })
    }
}

/// Carries requests in order, until the connection breaks or a response is late.
async fn exchange(
    network: Network,
    node: NodeId,
    mut requests: mpsc::Receiver<Exchange>,
    fault_rarity: Option<u32>,
) -> Option<()> {
    let Stream { mut sender, mut receiver } = network.dial(node).await?;
    let mut waiting = VecDeque::<(Instant, oneshot::Sender<Bytes>)>::new();
    loop {
        let deadline = waiting.front().map(|(deadline, _)| *deadline);
        tokio::select! {
            next = requests.recv() => {
                let (request, answer) = next?;
                let api = ApiKey::from_code(i16::from_be_bytes([request[0], request[1]]));
                if fault_rarity.is_some_and(one_in) {
                    // Kafka's protocol has no defence against late requests of these two kinds.
                    let may_be_late = !matches!(api, Some(ApiKey::InitProducerId | ApiKey::ConsumerGroupHeartbeat));
                    drop((requests, answer, waiting));
                    return send_alone(Stream { sender, receiver }, request, may_be_late).await;
                }
                let is_rebalance = matches!(api, Some(ApiKey::JoinGroup | ApiKey::SyncGroup));
                let timeout = if is_rebalance { REBALANCE_TIMEOUT } else { REQUEST_TIMEOUT };
                waiting.push_back((Instant::now() + timeout, answer));
                sender.send(request).await.ok()?;
            }
            response = receiver.receive() => drop(waiting.pop_front()?.1.send(response.ok()??)),
            () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => return None,
        }
    }
}

/// Delivers a request whose client has lost the connection.
async fn send_alone(mut stream: Stream, request: Bytes, may_be_late: bool) -> Option<()> {
    if may_be_late && one_in(2) {
        trace::count("late requests", 1);
        sleep(millis(0..pick(&[1_000, 5_000, 20_000]))).await;
    }
    stream.sender.send(request).await.ok()?;
    timeout(REQUEST_TIMEOUT, stream.receiver.receive()).await.ok().map(drop)
}
