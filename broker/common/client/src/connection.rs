//! One connection: responses arrive in the order of the requests.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use socket2::{SockRef, TcpKeepalive};
use strandline_protocol::codec::{Message, Reader, Request, Writer};
use strandline_protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, RequestHeader, ResponseHeader,
};
use strandline_supervisor::spawn_owned;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, WriteHalf};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};
use tokio_rustls::client::TlsStream;

use crate::confinement::{self, Confinement};
use crate::security::encrypt;
use crate::versions::Versions;
use crate::{ClientError, ClientOptions, Forwarder};

/// Requests in flight on one connection.
const IN_FLIGHT_MAX: usize = 64;

/// Maximum size of a response: twice the largest batch that a broker stores.
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// Idle time before the first keep-alive probe: below the usual limits of NAT and load balancers.
const KEEP_ALIVE_IDLE: Duration = Duration::from_secs(30);

/// Time between two keep-alive probes.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Version of the first ApiVersions request; every broker since 2.4 supports it.
const API_VERSIONS_VERSION: i16 = 3;

/// `UNSUPPORTED_VERSION`.
const UNSUPPORTED_VERSION: i16 = 35;

/// The first bytes of an alert of TLS, where a response has its length.
const TLS_ALERT: i32 = 0x1503;

type Waiting = Arc<Mutex<Option<VecDeque<(i32, oneshot::Sender<Bytes>)>>>>;

/// A connection to one broker with its negotiated versions.
#[derive(Debug)]
pub struct Connection {
    writer: tokio::sync::Mutex<Outgoing>,
    waiting: Waiting,
    in_flight: Semaphore,
    client_id: String,
    versions: Versions,
    timeout: Duration,
    /// The task that reads responses; `None` if requests are forwarded.
    receiver: Option<AbortHandle>,
    /// What stood in the place of a length if that was out of range, else 0.
    bad_length: Arc<AtomicI32>,
    /// When the connection is to be replaced, because the broker will soon end its session.
    expires_at: Option<Instant>,
    /// Whether the client has logged in, or was answered without.
    is_admitted: AtomicBool,
    /// Its place among the connections of a confined client.
    _counted: Option<OwnedSemaphorePermit>,
}

#[derive(Debug)]
struct Outgoing {
    stream: Writing,
    next_correlation_id: i32,
}

/// The sending side of a connection.
#[derive(Debug)]
enum Writing {
    Plain(OwnedWriteHalf),
    Encrypted(WriteHalf<TlsStream<TcpStream>>),
    /// To the broker with this id, or to any.
    Forwarded(Arc<dyn Forwarder>, Option<i32>),
}

impl Connection {
    /// Connects to `HOST:PORT` without TLS and SASL, and negotiates versions. `timeout` applies to
    /// this and to every later request.
    ///
    /// # Errors
    /// If the broker cannot be reached or does not respond to ApiVersions.
    pub async fn open(
        address: &str,
        client_id: &str,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let client_id = client_id.to_owned();
        let options = ClientOptions { client_id, timeout, ..ClientOptions::default() };
        Self::connect(address, &options).await
    }

    /// Connects to `HOST:PORT`, negotiates versions and authenticates.
    ///
    /// # Errors
    /// If the broker cannot be reached, does not respond to ApiVersions, or one side refuses the
    /// other.
    pub async fn connect(address: &str, options: &ClientOptions) -> Result<Self, ClientError> {
        let limit = options.timeout;
        let failed = |source| ClientError::Connect { address: address.to_owned(), source };
        let counted = options.confinement.as_ref().map(Confinement::count_connection);
        let counted = counted.transpose().map_err(failed)?;
        let connecting = async {
            let stream = match &options.confinement {
                Some(confinement) => {
                    TcpStream::connect(&*confinement.resolve(address).await?).await
                }
                None => TcpStream::connect(address).await,
            };
            stream.map_err(failed)
        };
        let stream = timeout(limit, Box::pin(connecting))
            .await
            .unwrap_or_else(|_| Err(failed(io::ErrorKind::TimedOut.into())))?;
        stream.set_nodelay(true).map_err(failed)?;
        let probes =
            TcpKeepalive::new().with_time(KEEP_ALIVE_IDLE).with_interval(KEEP_ALIVE_INTERVAL);
        SockRef::from(&stream).set_tcp_keepalive(&probes).map_err(failed)?;
        let mut connection = match &options.security.tls {
            None => {
                let (reader, writer) = stream.into_split();
                Self::new(Writing::Plain(writer), options, counted).reading(reader, options)
            }
            Some(config) => {
                let encrypted = timeout(limit, encrypt(config, address, stream)).await;
                let timed_out = |_| failed(io::ErrorKind::TimedOut.into());
                let (reader, writer) = tokio::io::split(encrypted.map_err(timed_out)??);
                Self::new(Writing::Encrypted(writer), options, counted).reading(reader, options)
            }
        };
        connection.versions = Versions::new(&connection.api_versions().await?);
        let Some(login) = &options.security.login else {
            connection.is_admitted = AtomicBool::new(false);
            return Ok(connection);
        };
        let began = Instant::now();
        let lifetime = connection.log_in(login, address).await?;
        connection.expires_at = lifetime.and_then(|lifetime| began.checked_add(lifetime / 10 * 9));
        Ok(connection)
    }

    pub(crate) async fn forwarded(
        forwarder: Arc<dyn Forwarder>,
        broker: Option<i32>,
        options: &ClientOptions,
    ) -> Result<Self, ClientError> {
        let known = forwarder.api_versions(broker);
        let mut connection = Self::new(Writing::Forwarded(forwarder, broker), options, None);
        connection.versions = Versions::new(&match known {
            Some(known) => known,
            None => connection.api_versions().await?,
        });
        Ok(connection)
    }

    fn new(
        stream: Writing,
        options: &ClientOptions,
        counted: Option<OwnedSemaphorePermit>,
    ) -> Self {
        Self {
            writer: tokio::sync::Mutex::new(Outgoing { stream, next_correlation_id: 0 }),
            waiting: Arc::new(Mutex::new(Some(VecDeque::new()))),
            in_flight: Semaphore::new(IN_FLIGHT_MAX),
            client_id: options.client_id.clone(),
            versions: Versions::default(),
            timeout: options.timeout,
            receiver: None,
            bad_length: Arc::default(),
            expires_at: None,
            // The first request tells the versions, with or without a login.
            is_admitted: AtomicBool::new(true),
            _counted: counted,
        }
    }

    fn reading(
        mut self,
        reader: impl AsyncRead + Unpin + Send + 'static,
        options: &ClientOptions,
    ) -> Self {
        let (waiting, bad_length) = (Arc::clone(&self.waiting), Arc::clone(&self.bad_length));
        let receiving = receive(reader, waiting, bad_length, options.confinement.clone());
        self.receiver = Some(spawn_owned(receiving).abort_handle());
        self
    }

    async fn api_versions(&self) -> Result<ApiVersionsResponse, ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: "strandline".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..Default::default()
        };
        let body = self.response(&request, API_VERSIONS_VERSION).await?;
        // A broker that lacks the version refuses it in the format of version 0. In every format the
        // error code follows the correlation id.
        if body.get(4..6) == Some(&UNSUPPORTED_VERSION.to_be_bytes()[..]) {
            return self.request_at(&ApiVersionsRequest::default(), 0).await;
        }
        decode::<ApiVersionsRequest>(body, API_VERSIONS_VERSION)
    }

    /// Whether the connection takes further requests. It does not after a timeout, or shortly before
    /// its SASL session ends.
    #[must_use]
    pub fn is_open(&self) -> bool {
        lock(&self.waiting).is_some() && self.expires_at.is_none_or(|at| Instant::now() < at)
    }

    /// The newest version of `R` that both sides support.
    ///
    /// # Errors
    /// If there is none.
    pub fn version<R: Request>(&self) -> Result<i16, ClientError> {
        self.versions.newest::<R>()
    }

    /// Sends a request in the newest version that both sides support.
    ///
    /// # Errors
    /// If there is no such version, no response in time, or a malformed one.
    pub async fn request<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.request_at(request, self.versions.newest::<R>()?).await
    }

    /// Sends a request in a given version.
    ///
    /// # Errors
    /// If the version lacks a field of the request, or there is no valid response in time.
    pub async fn request_at<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, ClientError> {
        decode::<R>(self.response(request, version).await?, version)
    }

    /// Sends a request, and returns the bytes of its response.
    async fn response<R: Request>(&self, request: &R, version: i16) -> Result<Bytes, ClientError> {
        let _permit = self.in_flight.acquire().await.map_err(|_| ClientError::Closed)?;
        let answer = timeout(self.timeout, async {
            let answer = self.send(request, version).await?;
            let answer = answer.await.map_err(|_| self.closed())?;
            self.is_admitted.store(true, Ordering::Relaxed);
            Ok::<_, ClientError>(answer)
        });
        answer.await.map_err(|_| {
            // Later responses would wait behind this one, and the network may have dropped the flow.
            self.close();
            ClientError::Timeout { api: R::API_KEY.name(), seconds: self.timeout.as_secs() }
        })?
    }

    /// Fails all requests on a socket, now and from now on.
    fn close(&self) {
        if let Some(receiver) = &self.receiver {
            lock(&self.waiting).take();
            receiver.abort();
        }
    }

    /// Why the broker has probably ended the connection.
    fn closed(&self) -> ClientError {
        let length = self.bad_length.load(Ordering::Relaxed);
        if length >> 16 == TLS_ALERT {
            ClientError::NoTls
        } else if let Ok(length @ 1..) = usize::try_from(length)
            && self.versions.is_known()
        {
            ClientError::TooLarge(length)
        } else if self.is_admitted.load(Ordering::Relaxed) {
            ClientError::Closed
        } else {
            ClientError::NoLogin
        }
    }

    /// Writes a request; the receiver gets the bytes of the response.
    async fn send<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<oneshot::Receiver<Bytes>, ClientError> {
        let mut outgoing = self.writer.lock().await;
        let correlation_id = outgoing.next_correlation_id;
        outgoing.next_correlation_id = correlation_id.wrapping_add(1);
        let writer = encode(request, version, correlation_id, &self.client_id)?;
        let length = u32::try_from(writer.len())
            .map_err(|_| strandline_protocol::codec::CodecError::TooLong(writer.len()))?;
        let (answer, answered) = oneshot::channel();
        let stream: &mut (dyn AsyncWrite + Send + Unpin) = match &mut outgoing.stream {
            Writing::Plain(stream) => stream,
            Writing::Encrypted(stream) => stream,
            Writing::Forwarded(forwarder, broker) => {
                let response = forwarder.forward(*broker, writer.into_bytes());
                // As with a socket, the broker finishes a request even if its client has stopped
                // waiting.
                spawn_owned(async move { response.await.map(|body| answer.send(body)) });
                return Ok(answered);
            }
        };
        lock(&self.waiting)
            .as_mut()
            .ok_or(ClientError::Closed)?
            .push_back((correlation_id, answer));
        let sent = async {
            stream.write_all(&length.to_be_bytes()).await?;
            for segment in writer.into_segments() {
                stream.write_all(&segment).await?;
            }
            stream.flush().await
        };
        sent.await.map_err(|_| ClientError::Closed)?;
        Ok(answered)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.close();
    }
}

pub(crate) fn encode<R: Request>(
    request: &R,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> Result<Writer, ClientError> {
    let header = RequestHeader {
        request_api_key: R::API_KEY.code(),
        request_api_version: version,
        correlation_id,
        client_id: Some(client_id.into()),
    };
    let mut writer = Writer::new();
    header.encode(&mut writer, R::API_KEY.request_header_version(version))?;
    request.encode(&mut writer, version)?;
    Ok(writer)
}

pub(crate) fn decode<R: Request>(body: Bytes, version: i16) -> Result<R::Response, ClientError> {
    let mut reader = Reader::new(body);
    ResponseHeader::decode(&mut reader, R::API_KEY.response_header_version(version))?;
    Ok(R::Response::decode(&mut reader, version)?)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Passes responses to the waiting requests until the connection ends.
async fn receive(
    mut reader: impl AsyncRead + Unpin,
    waiting: Waiting,
    bad_length: Arc<AtomicI32>,
    confinement: Option<Confinement>,
) {
    while let Ok(body) = frame(&mut reader, &bad_length, confinement.as_ref()).await {
        let next = lock(&waiting).as_mut().and_then(VecDeque::pop_front);
        let id = body.get(..4).and_then(|id| id.try_into().ok()).map(i32::from_be_bytes);
        match next {
            // Dropped if the request was cancelled.
            Some((expected, answer)) if id == Some(expected) => drop(answer.send(body)),
            _ => break,
        }
    }
    // Dropping the senders ends all waiting requests.
    lock(&waiting).take();
}

async fn frame(
    reader: &mut (impl AsyncRead + Unpin),
    bad_length: &AtomicI32,
    confinement: Option<&Confinement>,
) -> io::Result<Bytes> {
    let begin = reader.read_i32().await?;
    let length = usize::try_from(begin).unwrap_or(usize::MAX);
    if length > confinement.map_or(ANSWER_BYTES_MAX, |_| confinement::RESPONSE_BYTES_MAX) {
        bad_length.store(begin, Ordering::Relaxed);
        return Err(io::ErrorKind::InvalidData.into());
    }
    let reservation = match confinement {
        Some(of) => Some(of.reserve(length).await.ok_or(io::ErrorKind::OutOfMemory)?),
        None => None,
    };
    let mut body = BytesMut::zeroed(length);
    reader.read_exact(&mut body).await?;
    Ok(match reservation {
        Some(reservation) => reservation.hold(body),
        None => body.freeze(),
    })
}
