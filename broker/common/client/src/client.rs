//! Finds the right broker for each request.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{Records, Request};

use strandline_protocol::messages::metadata_request::MetadataRequestTopic;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{
    FetchRequest, FindCoordinatorRequest, MetadataRequest, MetadataResponse, ProduceRequest,
};
use tokio::sync::Mutex;

use crate::bootstrap::bootstrap_addresses;
use crate::{ClientError, Confinement, Connection, Fetched, Forwarder, Isolation, Security};

/// `ListOffsets`: the log start offset.
pub const EARLIEST: i64 = -2;

/// `ListOffsets`: the high watermark.
pub const LATEST: i64 = -1;

/// The last version of Produce with topic names; later ones have ids.
pub const PRODUCE_BY_NAME: i16 = 12;
/// The last version of Fetch with topic names.
pub const FETCH_BY_NAME: i16 = 12;

/// Attempts of a request that fails with a retriable error: leaders and coordinators move.
const ATTEMPTS_MAX: u32 = 20;

/// What a confined client remembers of earlier responses. A cluster that invents new names in each
/// must not fill the memory.
const CACHED_BYTES_MAX: usize = 1 << 20;

/// Pause between attempts.
const BACKOFF: Duration = Duration::from_millis(100);

/// `acks` for all in-sync replicas.
pub const ACKS_ALL: i16 = -1;

/// `acks` for the leader alone.
pub const ACKS_LEADER: i16 = 1;

/// Keys of `FindCoordinator`.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

/// Options of a client.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// Client id in every request.
    pub client_id: String,
    /// Timeout of a connection or request.
    pub timeout: Duration,
    /// TLS and SASL.
    pub security: Security,
    /// Limits for its connections. `security` must have been made with the same.
    pub confinement: Option<Confinement>,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            client_id: "strandline".to_owned(),
            timeout: Duration::from_secs(30),
            security: Security::default(),
            confinement: None,
        }
    }
}

/// A client of a cluster. Opens connections on first use, and replaces broken ones.
#[derive(Debug)]
pub struct Client {
    bootstrap: Vec<String>,
    /// Takes the place of all addresses.
    forwarder: Option<Arc<dyn Forwarder>>,
    options: ClientOptions,
    pub(crate) accepts_zstd: bool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// A connection to a bootstrap broker.
    any: Option<Arc<Connection>>,
    brokers: HashMap<i32, String>,
    connections: HashMap<i32, Arc<Connection>>,
    /// Leaders by topic and partition.
    leaders: HashMap<String, HashMap<i32, i32>>,
}

impl State {
    /// An estimate of the memory for addresses and leaders.
    fn cached_bytes(&self) -> usize {
        let brokers = self.brokers.values().map(|address| 64 + address.len());
        let topics = self.leaders.iter().map(|(name, of)| 128 + name.len() + 16 * of.len());
        brokers.chain(topics).sum()
    }
}

impl Client {
    /// Connects to the first available broker of `bootstrap` (`HOST:PORT[,HOST:PORT]...`).
    ///
    /// # Errors
    /// If none is available.
    pub async fn connect(bootstrap: &str, options: ClientOptions) -> Result<Self, ClientError> {
        let bootstrap = bootstrap_addresses(bootstrap)?;
        let state = Mutex::default();
        let client = Self { bootstrap, forwarder: None, options, accepts_zstd: false, state };
        client.any().await?;
        Ok(client)
    }

    /// A client whose requests `forwarder` carries.
    ///
    /// # Errors
    /// If the first one is not answered.
    pub async fn forwarded(
        forwarder: Arc<dyn Forwarder>,
        options: ClientOptions,
    ) -> Result<Self, ClientError> {
        let any = Connection::forwarded(Arc::clone(&forwarder), None, &options).await?;
        let state = Mutex::new(State { any: Some(Arc::new(any)), ..State::default() });
        let (bootstrap, forwarder) = (Vec::new(), Some(forwarder));
        Ok(Self { bootstrap, forwarder, options, accepts_zstd: false, state })
    }

    /// Lets brokers send zstd batches in place of uncompressed ones, which spares them the unpacking.
    /// It does not suit a caller that copies batches, because other consumers may lack that codec.
    #[must_use]
    pub fn accepting_zstd(self) -> Self {
        Self { accepts_zstd: true, ..self }
    }

    /// A connection to any broker.
    ///
    /// # Errors
    /// If no bootstrap broker can be reached.
    pub async fn any(&self) -> Result<Arc<Connection>, ClientError> {
        let mut state = self.state.lock().await;
        if let Some(connection) = state.any.as_ref().filter(|connection| connection.is_open()) {
            return Ok(Arc::clone(connection));
        }
        let mut failure = ClientError::Closed;
        for address in &self.bootstrap {
            match self.open(address).await {
                Ok(connection) => {
                    state.any = Some(Arc::clone(&connection));
                    return Ok(connection);
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    async fn open(&self, address: &str) -> Result<Arc<Connection>, ClientError> {
        Ok(Arc::new(Connection::connect(address, &self.options).await?))
    }

    /// Sends a request to any broker.
    ///
    /// # Errors
    /// If there is no response.
    pub async fn request<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.any().await?.request(request).await
    }

    /// A connection to a broker.
    ///
    /// # Errors
    /// If the broker is not in the cluster or cannot be reached.
    pub async fn broker(&self, node_id: i32) -> Result<Arc<Connection>, ClientError> {
        let known = |state: &State| state.brokers.get(&node_id).cloned();
        let address = {
            let state = self.state.lock().await;
            let open = state.connections.get(&node_id).filter(|connection| connection.is_open());
            if let Some(connection) = open {
                return Ok(Arc::clone(connection));
            }
            known(&state)
        };
        let address = match address {
            Some(address) => address,
            None => {
                self.metadata(Some(&[])).await?;
                known(&*self.state.lock().await)
                    .ok_or_else(|| ClientError::Missing(format!("broker {node_id}")))?
            }
        };
        let connection = match self.forwarder.clone() {
            Some(forwarder) => {
                Arc::new(Connection::forwarded(forwarder, Some(node_id), &self.options).await?)
            }
            None => self.open(&address).await?,
        };
        self.state.lock().await.connections.insert(node_id, Arc::clone(&connection));
        Ok(connection)
    }

    /// Brokers and topics; `None` means all topics. The result is cached.
    ///
    /// # Errors
    /// If there is no response.
    pub async fn metadata(&self, topics: Option<&[&str]>) -> Result<MetadataResponse, ClientError> {
        let request = MetadataRequest {
            topics: topics.map(|names| {
                let topic = |name: &&str| MetadataRequestTopic {
                    name: Some((*name).into()),
                    ..Default::default()
                };
                names.iter().map(topic).collect()
            }),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let answer = self.request(&request).await?;
        let mut state = self.state.lock().await;
        if self.options.confinement.is_some() && state.cached_bytes() > CACHED_BYTES_MAX {
            state.brokers.clear();
            state.leaders.clear();
        }
        for broker in &answer.brokers {
            state.brokers.insert(broker.node_id, format!("{}:{}", broker.host, broker.port));
        }
        for topic in &answer.topics {
            let Some(name) = topic.name.as_deref() else {
                continue;
            };
            let leaders = topic
                .partitions
                .iter()
                .map(|partition| (partition.partition_index, partition.leader_id))
                .collect();
            state.leaders.insert(name.to_owned(), leaders);
        }
        drop(state);
        Ok(answer)
    }

    /// Partitions of a topic.
    ///
    /// # Errors
    /// If the topic does not exist or there is no response.
    pub async fn partitions(&self, topic: &str) -> Result<Vec<i32>, ClientError> {
        let answer = self.metadata(Some(&[topic])).await?;
        let found = answer.topics.first().ok_or_else(|| ClientError::Missing(topic.to_owned()))?;
        check(found.error_code, || format!("topic `{topic}`"))?;
        let mut partitions: Vec<i32> =
            found.partitions.iter().map(|partition| partition.partition_index).collect();
        partitions.sort_unstable();
        Ok(partitions)
    }

    /// A connection to the leader of a partition.
    ///
    /// # Errors
    /// If there is none, or it cannot be reached.
    pub async fn leader(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<Arc<Connection>, ClientError> {
        let known =
            |state: &State| state.leaders.get(topic).and_then(|of| of.get(&partition)).copied();
        let mut leader = known(&*self.state.lock().await);
        if leader.is_none() {
            self.partitions(topic).await?;
            leader = known(&*self.state.lock().await);
        }
        match leader {
            Some(node_id) if node_id >= 0 => self.broker(node_id).await,
            _ => Err(kafka(ErrorCode::LeaderNotAvailable, format!("{topic}-{partition}"))),
        }
    }

    /// A connection to the coordinator of a group.
    ///
    /// # Errors
    /// If there is none after all attempts.
    pub async fn coordinator(&self, group: &str) -> Result<Arc<Connection>, ClientError> {
        self.coordinator_of(group, GROUP).await
    }

    /// A connection to the coordinator of a transactional id.
    ///
    /// # Errors
    /// If there is none after all attempts.
    pub async fn transaction_coordinator(&self, id: &str) -> Result<Arc<Connection>, ClientError> {
        self.coordinator_of(id, TRANSACTION).await
    }

    async fn coordinator_of(&self, key: &str, kind: i8) -> Result<Arc<Connection>, ClientError> {
        retry(|| self.find_coordinator(key, kind)).await
    }

    async fn find_coordinator(&self, key: &str, kind: i8) -> Result<Arc<Connection>, ClientError> {
        let request = FindCoordinatorRequest {
            key: key.into(),
            key_type: kind,
            coordinator_keys: vec![key.into()],
        };
        let any = self.any().await?;
        // Version 4 has a list of keys and refuses the old field.
        let version = any.version::<FindCoordinatorRequest>()?;
        let request = if version < 4 {
            FindCoordinatorRequest { coordinator_keys: Vec::new(), ..request }
        } else {
            FindCoordinatorRequest { key: Default::default(), ..request }
        };
        let answer = any.request_at(&request, version).await?;
        let (code, node_id) = answer
            .coordinators
            .first()
            .map_or((answer.error_code, answer.node_id), |one| (one.error_code, one.node_id));
        check(code, || format!("coordinator of `{key}`"))?;
        self.broker(node_id).await
    }

    /// Appends one batch and waits until all in-sync replicas have it. Returns its base offset.
    ///
    /// # Errors
    /// If the broker refuses the batch, or all attempts fail.
    pub async fn produce(
        &self,
        topic: &str,
        partition: i32,
        batch: Bytes,
    ) -> Result<i64, ClientError> {
        self.produce_with_acks(topic, partition, batch, ACKS_ALL).await
    }

    /// The same with [`ACKS_ALL`] or [`ACKS_LEADER`].
    ///
    /// # Errors
    /// As [`produce`](Self::produce).
    pub async fn produce_with_acks(
        &self,
        topic: &str,
        partition: i32,
        batch: Bytes,
        acks: i16,
    ) -> Result<i64, ClientError> {
        let request = ProduceRequest {
            acks,
            timeout_ms: i32::try_from(self.options.timeout.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![TopicProduceData {
                name: topic.into(),
                partition_data: vec![PartitionProduceData {
                    index: partition,
                    records: Some(Records::from(batch)),
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        self.led(topic, || async {
            let leader = self.leader(topic, partition).await?;
            let version = leader.version::<ProduceRequest>()?.min(PRODUCE_BY_NAME);
            let answer = leader.request_at(&request, version).await?;
            let found = answer.responses.first().and_then(|of| of.partition_responses.first());
            let found =
                found.ok_or_else(|| ClientError::Missing(format!("{topic}-{partition}")))?;
            // The code alone does not say which policy, or what is wrong with a record.
            let code = ErrorCode::from_code(found.error_code);
            let is_vague = matches!(code, ErrorCode::PolicyViolation | ErrorCode::InvalidRecord);
            let reason = found.error_message.as_deref().filter(|_| is_vague);
            let reason = reason.map_or_else(String::new, |text| format!(" ({text})"));
            check(found.error_code, || format!("produce to {topic}-{partition}{reason}"))?;
            Ok(found.base_offset)
        })
        .await
    }

    /// Reads batches of one partition from `offset` on; waits at most `wait` for the first.
    ///
    /// # Errors
    /// If the offset is out of range or damaged, or all attempts fail.
    pub async fn fetch(
        &self,
        topic: &str,
        partition: i32,
        offset: i64,
        wait: Duration,
        bytes_max: i32,
    ) -> Result<Fetched, ClientError> {
        self.fetch_with(topic, partition, offset, wait, bytes_max, Isolation::ReadUncommitted).await
    }

    /// As [`fetch`](Self::fetch), up to the first transaction that is still open, at once.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub async fn fetch_committed(
        &self,
        topic: &str,
        partition: i32,
        offset: i64,
        bytes_max: i32,
    ) -> Result<Fetched, ClientError> {
        let isolation = Isolation::ReadCommitted;
        self.fetch_with(topic, partition, offset, Duration::ZERO, bytes_max, isolation).await
    }

    /// As [`fetch`](Self::fetch), with either isolation.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub async fn fetch_with(
        &self,
        topic: &str,
        partition: i32,
        offset: i64,
        wait: Duration,
        bytes_max: i32,
        isolation: Isolation,
    ) -> Result<Fetched, ClientError> {
        let limits = (bytes_max, bytes_max);
        let request = self.fetch_request(topic, &[(partition, offset)], limits, wait, isolation);
        self.led(topic, || async {
            let leader = self.leader(topic, partition).await?;
            let version = leader.version::<FetchRequest>()?.min(FETCH_BY_NAME);
            let answer = loop {
                let answer = leader.request_at(&request, version).await?;
                check(answer.error_code, || format!("fetch from {topic}-{partition}"))?;
                let pause = u64::try_from(answer.throttle_time_ms).unwrap_or(0);
                // A client that has exceeded its quota gets an empty response with a throttle time.
                if pause == 0 || !answer.responses.is_empty() {
                    break answer;
                }
                tokio::time::sleep(Duration::from_millis(pause)).await;
            };
            let found = answer.responses.into_iter().flat_map(|of| of.partitions).next();
            let found =
                found.ok_or_else(|| ClientError::Missing(format!("{topic}-{partition}")))?;
            // CORRUPT_MESSAGE is retriable for producers only: damage in a log is permanent.
            if ErrorCode::from_code(found.error_code) == ErrorCode::CorruptMessage {
                return Err(ClientError::Damaged { topic: topic.to_owned(), partition, offset });
            }
            check(found.error_code, || format!("fetch {topic}-{partition} at {offset}"))?;
            Ok(Fetched::of(found, isolation))
        })
        .await
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.options.timeout
    }

    /// Retries a request to the leader, and drops the topic from the cache in between.
    pub(crate) async fn led<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        topic: &str,
        call: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        retry(|| async {
            let result = call().await;
            if result.is_err() {
                self.state.lock().await.leaders.remove(topic);
            }
            result
        })
        .await
    }
}

/// Retries until success, a final error, or the last attempt.
pub(crate) async fn retry<T, F: Future<Output = Result<T, ClientError>>>(
    call: impl Fn() -> F,
) -> Result<T, ClientError> {
    let mut attempt = 1;
    loop {
        match call().await {
            Err(error) if error.is_retriable() && attempt < ATTEMPTS_MAX => {
                attempt += 1;
                tokio::time::sleep(BACKOFF).await;
            }
            result => return result,
        }
    }
}

fn kafka(code: ErrorCode, what: String) -> ClientError {
    ClientError::Kafka { what, code: code.code(), name: code.name() }
}

/// An error for every code except 0.
pub(crate) fn check(code: i16, what: impl FnOnce() -> String) -> Result<(), ClientError> {
    match code {
        0 => Ok(()),
        code => Err(kafka(ErrorCode::from_code(code), what())),
    }
}
