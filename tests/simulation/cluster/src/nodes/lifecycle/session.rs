//! The connections of an owner, and what it knows of its requests that may still take effect.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use strandline_client::{ForwardedResponse, Forwarder, forward_request};
use strandline_metadata::records::SetConfigs;
use strandline_metadata::{Command, Topology};
use strandline_protocol::Uuid;
use strandline_protocol::codec::Request;
use strandline_protocol::messages::{
    FindCoordinatorRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use strandline_transport::{NodeId, Stream};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::logins::PASSWORD;
use super::world::{Image, World};
use crate::nodes::clients::check;
use crate::simulator::trace;

/// The timeout in requests, and that of their responses.
pub(super) const TIMEOUT_MS: i32 = 4_000;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);

/// A healthy broker proposes a change within this time of its request.
const HANDLING_TIME: Duration = Duration::from_secs(3);

/// The kinds of coordinators.
pub(super) const GROUP: i8 = 0;
pub(super) const TRANSACTION: i8 = 1;

/// A connection with one request in flight.
struct Socket {
    stream: Arc<Mutex<Stream>>,
    /// Of the broker's process.
    incarnation: Uuid,
}

impl std::fmt::Debug for Socket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a socket")
    }
}

impl Forwarder for Socket {
    fn forward(&self, _: Option<i32>, request: Bytes) -> ForwardedResponse {
        let stream = Arc::clone(&self.stream);
        let exchange = async move {
            let mut stream = stream.lock().await;
            stream.sender.send(request).await.ok()?;
            stream.receiver.receive().await.ok()?
        };
        Box::pin(async {
            timeout(RESPONSE_TIMEOUT, exchange)
                .await?
                .ok_or_else(|| io::ErrorKind::ConnectionReset.into())
        })
    }
}

impl Socket {
    async fn send<R: Request>(&self, request: &R, version: i16) -> Result<R::Response> {
        Ok(forward_request(self, 0, "owner", request, version).await?)
    }
}

pub(super) struct Session {
    pub(super) world: Rc<World>,
    pub(super) user: String,
    sockets: RefCell<BTreeMap<NodeId, Socket>>,
    /// A broker that has applied this index knows of all changes of the owner.
    index: Cell<u64>,
    /// The brokers that may still carry out a request.
    in_doubt: RefCell<BTreeSet<NodeId>>,
}

impl Session {
    pub(super) fn new(world: &Rc<World>, user: String) -> Self {
        let (sockets, index, in_doubt) = Default::default();
        Self { world: Rc::clone(world), user, sockets, index, in_doubt }
    }

    async fn log_in(&self, node: NodeId, incarnation: Uuid) -> Result<Socket> {
        let stream = self.world.network.dial(node).await.context("no connection")?;
        let socket = Socket { stream: Arc::new(Mutex::new(stream)), incarnation };
        let handshake = SaslHandshakeRequest { mechanism: "PLAIN".into() };
        check(socket.send(&handshake, 1).await?.error_code)?;
        let auth_bytes = format!("\0{}\0{PASSWORD}", self.user).into();
        let response = socket.send(&SaslAuthenticateRequest { auth_bytes }, 2).await?;
        check(response.error_code).with_context(|| format!("{:?}", response.error_message))?;
        Ok(socket)
    }

    /// As in Kafka, a broker that lags behind may take a name for that of a deleted topic.
    async fn socket(&self, node: NodeId) -> Result<Socket> {
        let image = self.world.images.borrow().get(&node).cloned();
        let image = image.with_context(|| format!("node {node} is down"))?;
        ensure!(image.index >= self.index.get(), "node {node} lags behind");
        // After a power cut, only a timeout would show that the connection is gone.
        let open = self.sockets.borrow_mut().remove(&node);
        let open = open.filter(|socket| socket.incarnation == image.incarnation);
        match open {
            Some(socket) => Ok(socket),
            None => self.log_in(node, image.incarnation).await,
        }
    }

    /// Sends a request that has no further effect after its response. Without a response, it may
    /// still take effect.
    pub(super) async fn send<R: Request>(
        &self,
        node: NodeId,
        request: &R,
        version: i16,
    ) -> Result<R::Response> {
        let socket = self.socket(node).await?;
        let response = socket.send(request, version).await.inspect_err(|_| self.doubt(node))?;
        self.sockets.borrow_mut().insert(node, socket);
        Ok(response)
    }

    /// Repeats a change of the metadata until `accept` takes its response, which is told whether an
    /// earlier attempt may have made the change. Returns the topology after it.
    pub(super) async fn change<R: Request>(
        &self,
        what: &str,
        (request, version): (&R, i16),
        accept: impl Fn(R::Response, bool) -> Result<()>,
    ) -> Arc<Topology> {
        tracing::info!("{}: {what}", self.user);
        self.settle().await;
        let attempt = async || {
            let (node, _) = self.current().await?;
            let is_repeated = !self.in_doubt.borrow().is_empty();
            self.world.aim_at(node);
            let response = self.send(node, request, version).await?;
            accept(response, is_repeated).inspect_err(|_| self.doubt(node))
        };
        self.world.persist(what, attempt).await;
        self.catch_up().await
    }

    pub(super) async fn coordinator(&self, key: &str, key_type: i8) -> Result<NodeId> {
        let request = FindCoordinatorRequest { key: key.into(), key_type, ..Default::default() };
        let response = self.send(self.world.any_node()?, &request, 3).await?;
        check(response.error_code)?;
        Ok(response.node_id.try_into()?)
    }

    pub(super) fn doubt(&self, node: NodeId) {
        self.in_doubt.borrow_mut().insert(node);
    }

    /// A broker that has all committed metadata.
    pub(super) async fn current(&self) -> Result<(NodeId, Image)> {
        let node = self.world.any_node()?;
        let image = self.world.in_broker(node, async |metadata, _| {
            metadata.catch_up().await.map(|()| Image::of(&metadata))
        });
        let image = timeout(Duration::from_secs(1), image).await?.context("it has ended")??;
        Ok((node, image))
    }

    /// Returns the present topology. Later requests go only to brokers that have it.
    pub(super) async fn catch_up(&self) -> Arc<Topology> {
        let (_, image) = self.world.persist("catching up", async || self.current().await).await;
        self.index.set(image.index);
        image.topology
    }

    /// Waits until no earlier request can take effect any more.
    pub(super) async fn settle(&self) {
        let nodes = self.in_doubt.take();
        if nodes.is_empty() {
            return;
        }
        trace::count("changes with an unknown outcome", 1);
        for pause in [HANDLING_TIME, Duration::ZERO] {
            for node in &nodes {
                self.world.persist("a proposal", async || self.flush(*node).await.map(drop)).await;
            }
            sleep(pause).await;
        }
        // A process that has ended may have left an entry that is not committed yet.
        let attempt = async || self.flush(self.current().await?.0).await?.context("it has ended");
        self.world.persist("a proposal", attempt).await;
    }

    /// A broker's proposals are applied in order. `None` if it has no process that could propose.
    async fn flush(&self, node: NodeId) -> Result<Option<()>> {
        self.propose_at(node, SetConfigs::pending_replication_factors([]).into()).await
    }

    async fn propose_at(&self, node: NodeId, command: Command) -> Result<Option<()>> {
        let proposed = self
            .world
            .in_broker(node, async |metadata, _| metadata.propose(command).await.map(drop));
        Ok(proposed.await.transpose()?)
    }

    /// Changes the metadata without a request.
    pub(super) async fn propose(&self, command: impl Into<Command>) -> Result<()> {
        let (node, _) = self.current().await?;
        let proposed = self.propose_at(node, command.into()).await;
        proposed.and_then(|it| it.context("it has ended")).inspect_err(|_| self.doubt(node))
    }
}
