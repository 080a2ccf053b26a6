//! One connection: frames in, responses out, strictly in order.
//!
//! **Order.** Produce requests are appended in the order in which they arrive, and up to [`IN_FLIGHT_MAX`]
//! of them wait for durability at the same time. Any other request, and one that may have to wait for
//! memory, starts when all earlier ones are answered, and nothing is read until it has started. Responses
//! therefore need no reordering: they leave from the front of one queue.
//!
//! **Writing.** Responses are written before the connection waits for the next request, or while a request
//! waits; a client that sends many small requests at once gets the responses together. Requests before a
//! malformed one are answered before the connection is closed.
//!
//! **Revocation.** When the user is deleted or gets another password, no further request starts. Those
//! that have started are answered, as one of them may be the change itself, but a waiting fetch is not.
//!
//! **Cancellation.** All state lives in [`Connection`]; the futures in its `select!` may be dropped at any
//! point. Handlers are dropped only when the broker's gate is closed or the tenant is suspended, and
//! fetches on a revocation or a [reconnect](crate::api::reconnect).

mod authentication;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use strandline_activity::{IN_FLIGHT_MAX, Registration};
use strandline_protocol::ApiKey;
use strandline_resources::{TIME_SLICE, yield_now};
use strandline_security::PasswordWatch;
use strandline_settings::broker_settings::{
    BROKER_RACK, CONNECTIONS_MAX_IDLE_MS, SOCKET_REQUEST_MAX_BYTES,
};
use strandline_telemetry::RequestTrace;
use strandline_tenancy::Seat;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::frame::{Frame, FrameError, FrameReader};
use super::send_buffer::SendBuffer;
use crate::api::dispatch::{self, PendingReply, Reply, StartedRequest};
use crate::api::reconnect::{Reconnect, close_gently};
use crate::api::request::{Incoming, RequestError};
use crate::api::{Broker, RequestContext};

/// Responses are written together up to this size.
const COALESCE_BYTES: usize = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum CloseReason {
    #[error("closed by the peer")]
    Peer,
    #[error("the broker is disconnecting its clients")]
    Shutdown,
    #[error("its client is to look for new leaders")]
    Reconnect,
    #[error("idle")]
    Idle,
    #[error("the peer does not read its responses")]
    SlowReader,
    #[error("{0}")]
    Frame(FrameError),
    #[error("{0}")]
    Request(#[from] RequestError),
    #[error("{0}")]
    Refused(String),
    #[error("TLS failed: {0}")]
    Handshake(String),
    #[error("authentication failed: {0}")]
    Authentication(String),
    #[error("its user was deleted or has a new password")]
    Revoked,
    #[error("its tenant was suspended or deleted")]
    Suspended,
    #[error("{0}")]
    Io(#[from] std::io::Error),
}

impl CloseReason {
    /// `None` if it is no error of the peer.
    pub(super) fn metric_label(&self) -> Option<&'static str> {
        match self {
            Self::Peer | Self::Shutdown | Self::Reconnect | Self::Idle | Self::Io(_) => None,
            Self::Frame(FrameError::Closed | FrameError::Io(_)) => None,
            Self::Frame(FrameError::Truncated) => Some("truncated"),
            Self::Frame(FrameError::BadLength { .. }) => Some("frame_length"),
            Self::Frame(FrameError::Memory(_)) => Some("memory"),
            Self::Frame(FrameError::Stalled) => Some("stalled"),
            Self::SlowReader => Some("slow_reader"),
            Self::Request(RequestError::Malformed(_)) => Some("malformed"),
            Self::Request(RequestError::Memory(_)) => Some("memory"),
            Self::Request(_) => Some("unsupported"),
            Self::Refused(_) => Some("refused"),
            Self::Handshake(_) => Some("tls"),
            Self::Authentication(_) => Some("authentication"),
            Self::Revoked | Self::Suspended => Some("revoked"),
        }
    }
}

enum Event {
    Reply(Reply),
    Frame(Result<Frame, FrameError>),
    Shutdown,
    Revoked,
    Reconnect,
    Timer,
}

/// A connection over any byte stream.
pub(super) struct Connection<S> {
    broker: Arc<Broker>,
    stream: S,
    reader: FrameReader,
    send_buffer: SendBuffer,
    context: RequestContext,
    /// What the client has logged in with, if it can be revoked.
    password: Option<Arc<PasswordWatch>>,
    /// Counts the connection for its tenant.
    seat: Option<Seat>,
    /// Lists the connection among the clients, from its first request after the login.
    registration: Option<Registration>,
    reconnect: Reconnect,
    pending: VecDeque<PendingReply>,
    held: Option<Incoming>,
    /// Of the responses that are not written yet.
    traces: Vec<RequestTrace>,
    /// When the last request was answered.
    last_activity: Instant,
    /// Computing time since it last yielded or waited.
    computed: Duration,
    mute: Duration,
    idle_limit: Duration,
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Connection<S> {
    pub(super) fn new(broker: Arc<Broker>, stream: S, context: RequestContext) -> Self {
        let limit = usize::try_from(broker.settings.get(&SOCKET_REQUEST_MAX_BYTES)).unwrap_or(0);
        let idle = broker.settings.get(&CONNECTIONS_MAX_IDLE_MS);
        let idle_limit = u64::try_from(idle).map_or(Duration::MAX, Duration::from_millis);
        Self {
            reader: FrameReader::new(limit, broker.memory.clone()),
            reconnect: broker.reconnects.join(),
            broker,
            stream,
            send_buffer: SendBuffer::default(),
            context,
            password: None,
            seat: None,
            registration: None,
            pending: VecDeque::new(),
            held: None,
            traces: Vec::new(),
            last_activity: Instant::now(),
            computed: Duration::ZERO,
            mute: Duration::ZERO,
            idle_limit,
        }
    }

    /// The context of the last request.
    pub(super) fn context(&self) -> &RequestContext {
        &self.context
    }

    /// Serves until the connection ends: after `shutdown` as soon as its requests are answered, and at once
    /// when the broker's gate is closed or the tenant is suspended.
    pub(super) async fn run(&mut self, shutdown: &CancellationToken) -> CloseReason {
        // Each poll of a token takes its lock. With children, connections share no lock.
        let (gate, shutdown) = (self.broker.gate.token().child_token(), &shutdown.child_token());
        let suspension = self.context.account.as_ref().map(|account| account.suspension());
        let suspended = async {
            match &suspension {
                Some(suspension) => suspension.cancelled().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            // First, so that no further request starts.
            () = suspended => CloseReason::Suspended,
            ended = self.serve(shutdown) => ended,
            () = gate.cancelled() => CloseReason::Shutdown,
        }
    }

    async fn serve(&mut self, shutdown: &CancellationToken) -> CloseReason {
        let Err(ended) = self.serve_requests(shutdown).await;
        let answers_earlier = matches!(
            ended,
            CloseReason::Request(_)
                | CloseReason::Frame(FrameError::BadLength { .. })
                | CloseReason::Revoked
        );
        while answers_earlier && !self.pending.is_empty() {
            let reply = front(&mut self.pending).await;
            if self.queue(reply).is_err() {
                break;
            }
        }
        if answers_earlier || matches!(ended, CloseReason::Refused(_)) {
            let _ = self.write().await;
        }
        if matches!(ended, CloseReason::Reconnect) && self.write().await.is_ok() {
            close_gently(&mut self.stream).await;
        }
        ended
    }

    async fn serve_requests(
        &mut self,
        shutdown: &CancellationToken,
    ) -> Result<Infallible, CloseReason> {
        let mut stopping = pin!(shutdown.cancelled());
        let mut stopped = false;
        let mut revoking = pin!(revoked(self.password.clone()));
        let mut timer = pin!(tokio::time::sleep_until(self.next_check()));
        loop {
            if self.pending.is_empty()
                && let Some(incoming) = self.held.take()
            {
                self.write().await?;
                self.start(incoming).await?;
                continue;
            }
            let may_read = self.held.is_none() && self.pending.len() < IN_FLIGHT_MAX && !stopped;
            if !(may_read && self.next_is_ready()) {
                self.write().await?;
            }
            if self.computed >= TIME_SLICE {
                self.computed = Duration::ZERO;
                yield_now().await;
            }
            if self.pending.is_empty() && stopped {
                return Err(CloseReason::Shutdown);
            }
            let event = tokio::select! {
                biased;
                reply = front(&mut self.pending), if !self.pending.is_empty() => {
                    Event::Reply(reply)
                }
                frame = self.reader.next(&mut self.stream), if may_read => Event::Frame(frame),
                () = &mut stopping, if !stopped => Event::Shutdown,
                () = &mut revoking => Event::Revoked,
                () = self.reconnect.due(), if self.pending.is_empty() => Event::Reconnect,
                () = &mut timer => Event::Timer,
                // Reached only if nothing is ready: waiting lets others run, as a yield does.
                never = poll_fn(|_| {
                    self.computed = Duration::ZERO;
                    Poll::Pending
                }) => never,
            };
            match event {
                Event::Reply(reply) => self.answer(reply)?,
                Event::Frame(frame) => self.receive(frame.map_err(frame_close_reason)?).await?,
                Event::Shutdown => stopped = true,
                Event::Revoked => return Err(CloseReason::Revoked),
                Event::Reconnect => return Err(CloseReason::Reconnect),
                Event::Timer => {
                    self.check_time()?;
                    timer.as_mut().reset(self.next_check());
                }
            }
        }
    }

    /// Starts the request of a frame, or holds it until all earlier ones are answered.
    async fn receive(&mut self, frame: Frame) -> Result<(), CloseReason> {
        let pool = self.broker.shares_of(&self.context).memory.requests();
        let incoming = Incoming::parse(frame.bytes, frame.memory, pool)?;
        // A request that waits for memory waits alone: earlier replies hold some. So does one that waits for
        // a rate, which would delay them.
        let alone = incoming.may_wait()
            || !dispatch::is_pipelined(&incoming)
            || dispatch::is_throttled(&self.context);
        if alone && !self.pending.is_empty() {
            self.held = Some(incoming);
            return Ok(());
        }
        self.start(incoming).await
    }

    fn enter(&mut self, incoming: &Incoming) {
        self.context.api_key = incoming.api;
        self.context.api_version = incoming.version;
        if self.context.client_id != incoming.client_id {
            // A copy that does not keep the whole frame alive.
            let client_id = incoming.client_id.as_ref();
            self.context.client_id = client_id.map(|id| id.detached());
        }
        self.context.received = self.broker.clock.monotonic();
    }

    /// Shows the client as its last request has described it.
    fn register(&mut self) -> &Registration {
        let context = &mut self.context;
        match &mut self.registration {
            Some(registration) => {
                registration.identify(context.identity());
                registration
            }
            none => {
                let clients = &self.broker.clients;
                let registration =
                    clients.register(context.connection_id, context.identity(), context.received);
                if self.broker.settings.get(&BROKER_RACK).is_some() {
                    context.write_meter = Some(registration.write_meter());
                }
                none.insert(registration)
            }
        }
    }

    /// Starts a request; if that takes time, the responses before it are written meanwhile.
    async fn start(&mut self, incoming: Incoming) -> Result<(), CloseReason> {
        if self.password.as_ref().is_some_and(|password| password.is_revoked()) {
            return Err(CloseReason::Revoked);
        }
        if self.context.api_key == ApiKey::SaslAuthenticate {
            self.renew_identity()?;
        }
        // An ApiVersions request has named the software by now.
        let has_changed = self.context.client_id != incoming.client_id
            || self.context.api_key == ApiKey::ApiVersions;
        self.enter(&incoming);
        let received = self.context.received;
        match &self.registration {
            Some(registration) if !has_changed => registration.received(incoming.bytes, received),
            _ => self.register().received(incoming.bytes, received),
        }
        let is_fetch = matches!(incoming.api, ApiKey::Fetch | ApiKey::ShareFetch);
        let takes_locks = incoming.api == ApiKey::ShareFetch;
        self.reconnect.is_exempt |= takes_locks || incoming.api == ApiKey::ShareAcknowledge;
        let begun = {
            let mut beginning = pin!(dispatch::begin(&self.broker, &mut self.context, incoming));
            match beginning.as_mut().now_or_never() {
                Some(begun) => {
                    let now = self.broker.clock.monotonic();
                    self.computed += now.saturating_sub(received);
                    begun?
                }
                None => {
                    // Yield to other connections.
                    self.computed = Duration::ZERO;
                    let writing = write(&mut self.send_buffer, &mut self.stream)
                        .inspect(|_| finish(&self.broker, &mut self.traces));
                    let password = self.password.as_ref().filter(|_| is_fetch).cloned();
                    let waiting = async {
                        tokio::select! {
                            biased;
                            () = revoked(password) => Err(CloseReason::Revoked),
                            begun = beginning => begun.map_err(CloseReason::from),
                            () = self.reconnect.due(), if is_fetch => Err(CloseReason::Reconnect),
                        }
                    };
                    if takes_locks {
                        writing.await?;
                        // Records that it locked for a client that has left would lose a delivery.
                        tokio::select! {
                            biased;
                            begun = waiting => begun?,
                            () = self.reader.closed(&mut self.stream) => return Err(CloseReason::Peer),
                        }
                    } else {
                        let (written, begun) = tokio::join!(writing, waiting);
                        written?;
                        begun?
                    }
                }
            }
        };
        match begun {
            StartedRequest::Pending(pending) => self.pending.push_back(pending),
            StartedRequest::Done(reply) if self.pending.is_empty() => self.answer(reply)?,
            StartedRequest::Done(reply) => self.pending.push_back(Box::pin(async move { reply })),
        }
        Ok(())
    }

    /// Queues a reply to be written, and those after it that are ready too.
    fn answer(&mut self, reply: Reply) -> Result<(), CloseReason> {
        self.queue(reply)?;
        while self.send_buffer.bytes() < COALESCE_BYTES
            && let Some(next) = self.pending.front_mut()
            && let Some(reply) = next.as_mut().now_or_never()
        {
            self.pending.pop_front();
            self.queue(reply)?;
        }
        Ok(())
    }

    /// Whether the next request can start before anything else.
    fn next_is_ready(&self) -> bool {
        self.pending.is_empty()
            && self.reader.holds_frame()
            && self.send_buffer.bytes() < COALESCE_BYTES
            && self.computed < TIME_SLICE
            && self.mute.is_zero()
    }

    /// Writes all responses.
    async fn write(&mut self) -> Result<(), CloseReason> {
        if self.send_buffer.bytes() > 0 {
            write(&mut self.send_buffer, &mut self.stream).await?;
            self.last_activity = Instant::now();
        }
        finish(&self.broker, &mut self.traces);
        if !self.mute.is_zero() {
            // Throttles the client: nothing is read from it (KIP-219).
            let muted = tokio::time::sleep(std::mem::take(&mut self.mute));
            tokio::select! { () = muted => {}, () = self.broker.stopping.cancelled() => {} }
        }
        Ok(())
    }

    fn queue(&mut self, reply: Reply) -> Result<(), CloseReason> {
        let (bytes, mute) = match reply {
            Reply::Response { segments, mute, memory, trace } => {
                self.traces.extend(trace.map(|trace| *trace));
                let bytes = segments.iter().map(Bytes::len).sum();
                self.send_buffer.push_response(segments, memory);
                (bytes, mute)
            }
            Reply::Nothing { mute } => {
                (self.last_activity, self.reconnect.is_exempt) = (Instant::now(), true);
                (0, mute)
            }
            Reply::Close(reason) => return Err(CloseReason::Refused(reason)),
        };
        self.mute = self.mute.max(mute);
        if let Some(registration) = &self.registration {
            registration.answered(self.context.api_key, bytes, mute, self.broker.clock.monotonic());
        }
        Ok(())
    }

    fn next_check(&self) -> Instant {
        let limit = self.idle_limit.min(Duration::from_secs(86_400 * 365));
        self.last_activity + limit
    }

    fn check_time(&mut self) -> Result<(), CloseReason> {
        if !self.pending.is_empty() || self.held.is_some() || self.send_buffer.bytes() > 0 {
            self.last_activity = Instant::now();
            return Ok(());
        }
        if Instant::now() >= self.next_check() {
            return Err(CloseReason::Idle);
        }
        Ok(())
    }
}

async fn write<S: AsyncWrite + Unpin>(
    send_buffer: &mut SendBuffer,
    stream: &mut S,
) -> Result<(), CloseReason> {
    let written = send_buffer.write_to(stream).await;
    written.map_err(|error| {
        // A request that continues must not keep its memory.
        *send_buffer = SendBuffer::default();
        match error.kind() {
            std::io::ErrorKind::TimedOut => CloseReason::SlowReader,
            _ => error.into(),
        }
    })
}

/// Waits forever without a password.
async fn revoked(password: Option<Arc<PasswordWatch>>) {
    match password {
        Some(password) => password.revoked().await,
        None => std::future::pending().await,
    }
}

/// Ends the traces of responses that were written.
fn finish(broker: &Broker, traces: &mut Vec<RequestTrace>) {
    if let Some(exporter) = &broker.exporter {
        traces.drain(..).for_each(|trace| exporter.slow_requests.finish(trace));
    }
}

fn frame_close_reason(error: FrameError) -> CloseReason {
    match error {
        FrameError::Closed => CloseReason::Peer,
        other => CloseReason::Frame(other),
    }
}

/// The reply of the oldest request in flight. Cancel safe.
async fn front(pending: &mut VecDeque<PendingReply>) -> Reply {
    let oldest: Pin<&mut _> = pending.front_mut().expect("called if there is one").as_mut();
    let reply = oldest.await;
    pending.pop_front();
    reply
}

#[cfg(test)]
#[path = "connection_test.rs"]
mod tests;
