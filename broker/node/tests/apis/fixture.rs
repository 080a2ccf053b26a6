//! For tests of handlers: a whole node with a client.

use std::net::{TcpListener, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use bytes::Bytes;
use strandline_broker::api::dispatch::{self, Reply, StartedRequest};
use strandline_broker::api::request::Incoming;
use strandline_broker::api::{Listener, RequestContext};
use strandline_client::Connection;
use strandline_metadata::records::{CreateTopic, PartitionAssignment};
use strandline_node::diagnostics::Warnings;
use strandline_node::{Internals, cluster};
use strandline_protocol::Uuid;
use strandline_protocol::codec::{Message, Reader, Records, Request, StrBytes, Writer};
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{ProduceRequest, RequestHeader, ResponseHeader};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_resources::random_id;
use strandline_security::{AllowAll, Authorizer, Principal};
use strandline_settings::{Loader, Machine, Profile, Settings};
use strandline_transport::Authority;

/// A node on loopback and a temporary directory, and a connection to it.
pub(crate) struct Node {
    node: strandline_node::Node,
    connection: Connection,
    /// Whose requests [`ask`](Self::ask) sends, if not those of the connection.
    user: Option<String>,
    dir: tempfile::TempDir,
}

impl Node {
    /// Starts a node with an authorizer and further settings.
    pub(crate) async fn start(authorizer: Arc<dyn Authorizer>, settings: &[&str]) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), Some(authorizer), settings).await
    }

    /// Starts a node with the authorizer that its settings name.
    pub(crate) async fn configured(settings: &[&str]) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), None, settings).await
    }

    /// Restarts on the same data, with an authorizer that allows everything.
    pub(crate) async fn start_again(self) -> Self {
        self.start_again_with(&[]).await
    }

    /// The same with further settings.
    pub(crate) async fn start_again_with(self, settings: &[&str]) -> Self {
        drop(self.connection);
        self.node.shutdown().await;
        Self::start_in(self.dir, Some(Arc::new(AllowAll)), settings).await
    }

    /// Starts a cluster of two nodes. The first one is the only voter, so the second one has no
    /// controller once the first has stopped. The second one has the id 1, like a node alone.
    pub(crate) async fn start_pair(
        authorizer: Arc<dyn Authorizer>,
        settings: &[&str],
    ) -> [Self; 2] {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let ports = [(); 2].map(|()| free_pair());
        let own = [0, 1].map(|index| {
            [
                format!("node.id={}", 2 - index),
                format!("cluster.listener=127.0.0.1:{}", ports[index]),
                format!("cluster.join=127.0.0.1:{}", ports[0]),
                "metadata.voters=1".to_owned(),
            ]
        });
        let all = own.each_ref().map(|own| {
            own.iter().map(String::as_str).chain(settings.iter().copied()).collect::<Vec<_>>()
        });
        let [first, second] = [0, 1].map(|index| load(dirs[index].path(), &all[index]));
        cluster::init(&first, Vec::new()).await.unwrap();
        let authority = Authority::open(&cluster::certificates_dir(&first)).unwrap();
        authority.issue(1, &cluster::certificates_dir(&second)).unwrap();
        let [first, second] = dirs;
        let voter = Box::pin(Self::start_in(first, Some(Arc::clone(&authorizer)), &all[0])).await;
        [voter, Box::pin(Self::start_in(second, Some(authorizer), &all[1])).await]
    }

    async fn start_in(
        dir: tempfile::TempDir,
        authorizer: Option<Arc<dyn Authorizer>>,
        settings: &[&str],
    ) -> Self {
        let settings = load(dir.path(), settings);
        let system = Arc::new(strandline_node::System::default());
        let node =
            strandline_node::Node::start_in(system, settings, Warnings::default(), authorizer);
        let node = node.await.unwrap();
        let limit = Duration::from_secs(30);
        let connection = Connection::open(&node.bootstrap(), "test", limit).await.unwrap();
        Self { node, connection, user: None, dir }
    }

    pub(crate) fn broker(&self) -> Internals<'_> {
        self.node.broker()
    }

    /// A client of its admin API with all rights.
    pub(crate) fn owner(&self) -> strandline_admin_api::Client {
        self.node.owner()
    }

    /// Its address as `host:port`.
    pub(crate) fn bootstrap(&self) -> String {
        self.node.bootstrap()
    }

    /// The addresses of its admin port, and of its port for records over HTTP.
    pub(crate) fn http_ports(&self) -> [String; 2] {
        [&self.node.admin(), self.node.http()].map(|url| url.replace("http://", ""))
    }

    /// Sends further requests as a user that has logged in.
    pub(crate) fn log_in(&mut self, user: &str) {
        self.user = Some(user.to_owned());
    }

    /// Sends a request, over the wire if no user has logged in.
    pub(crate) async fn ask<R: Request>(&self, version: i16, request: &R) -> R::Response {
        match &self.user {
            Some(user) => self.ask_as(user, version, request).await.0,
            None => self.connection.request_at(request, version).await.unwrap(),
        }
    }

    /// Lets the handler answer a request of a user. Answers also for how long the connection pauses.
    pub(crate) async fn ask_as<R: Request>(
        &self,
        user: &str,
        version: i16,
        request: &R,
    ) -> (R::Response, Duration) {
        let mut writer = Writer::new();
        let header = RequestHeader {
            request_api_key: R::API_KEY.code(),
            request_api_version: version,
            ..RequestHeader::default()
        };
        header.encode(&mut writer, R::API_KEY.request_header_version(version)).unwrap();
        request.encode(&mut writer, version).unwrap();
        let broker = self.broker();
        let pool = broker.memory.requests();
        let incoming = Incoming::parse(writer.into_bytes(), pool.reservation(), pool).unwrap();
        let mut context = self.context(user);
        (context.api_key, context.api_version) = (incoming.api, incoming.version);
        let reply = match dispatch::begin(broker.handlers, &mut context, incoming).await.unwrap() {
            StartedRequest::Done(reply) => reply,
            StartedRequest::Pending(reply) => reply.await,
        };
        let Reply::Response { segments, mute, .. } = reply else { panic!("{reply:?}") };
        let mut reader = Reader::new(Bytes::from(segments.concat()));
        let header = R::API_KEY.response_header_version(version);
        ResponseHeader::decode(&mut reader, header).unwrap();
        (R::Response::decode(&mut reader, version).unwrap(), mute)
    }

    /// The context of a connection on which a user has logged in.
    fn context(&self, user: &str) -> RequestContext {
        let bound = self.bootstrap().parse().unwrap();
        let settings = self.broker().settings;
        let listener = Listener::new(settings, &settings.listeners()[0], bound).unwrap();
        let mut context = RequestContext::new(0, Arc::new(listener), bound, bound);
        context.identify(settings, Principal::user(user)).unwrap();
        context
    }

    /// Writes one durable record to partition 0; returns Kafka's error code.
    pub(crate) async fn produce_one(&self, topic_id: Uuid, acks: i16, timeout_ms: i32) -> i16 {
        self.produce_to(topic_id, 0, acks, timeout_ms).await
    }

    pub(crate) async fn produce_to(
        &self,
        topic_id: Uuid,
        partition: i32,
        acks: i16,
        timeout_ms: i32,
    ) -> i16 {
        let records = Some(Records::from(one_record()));
        let partition_data = vec![PartitionProduceData { index: partition, records }];
        let topic_data = vec![TopicProduceData { topic_id, partition_data, ..Default::default() }];
        let request = ProduceRequest { acks, timeout_ms, topic_data, ..Default::default() };
        let answer = self.ask(13, &request).await;
        answer.responses[0].partition_responses[0].error_code
    }

    /// Creates a topic without asking the authorizer.
    pub(crate) async fn create_topic(&self, name: &str, partitions: usize) -> Uuid {
        let topic_id = random_id();
        let assignment = PartitionAssignment { replicas: vec![self.broker().node_id] };
        let command = CreateTopic {
            topic_id,
            name: StrBytes::from(name),
            partitions: vec![assignment; partitions],
            ..Default::default()
        };
        let broker = self.broker();
        broker.metadata.propose(command).await.unwrap();
        broker.partitions.applied(broker.metadata.topology().index).await;
        topic_id
    }

    pub(crate) async fn stop(self) {
        drop(self.connection);
        self.node.shutdown().await;
    }
}

fn load(dir: &Path, settings: &[&str]) -> Settings {
    let mut loader = Loader::new(Profile::Dev, Machine::default());
    let data = format!("data.dir={}", dir.join("data").display());
    let own = [
        data.as_str(),
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=127.0.0.1:0",
        "journal.prealloc=16MiB",
        "journal.file.size=16MiB",
    ];
    for assignment in own.iter().chain(settings) {
        loader.set(assignment).unwrap();
    }
    loader.finish().unwrap()
}

/// A batch of one record with a key.
pub(crate) fn one_record() -> Bytes {
    let mut batch = RecordBatchBuilder::new(Codec::None);
    batch.append(1, Some(b"k"), Some(b"v"), &[]).unwrap();
    batch.build().unwrap()
}

/// The first of two free ports. They lie below those that the kernel assigns, so that no outgoing
/// connection takes them before the broker does.
fn free_pair() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = 6_000 + u16::try_from(std::process::id() % 1_500).unwrap() * 2;
    let is_free = |port| {
        let address = ("127.0.0.1", port);
        UdpSocket::bind(address).is_ok() && TcpListener::bind(address).is_ok()
    };
    let mut ports = std::iter::repeat_with(|| start + NEXT.fetch_add(2, Ordering::Relaxed));
    ports.find(|port| is_free(*port) && is_free(port + 1)).unwrap()
}
