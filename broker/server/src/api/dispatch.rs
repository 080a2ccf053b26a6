//! From a request to its reply: decode, handle, encode.

use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use strandline_metrics::TenantMetrics;
use strandline_protocol::ApiKey;
use strandline_protocol::codec::{CodecError, Message, StrBytes, Writer};
use strandline_protocol::messages::{FetchRequest, ProduceRequest, ResponseHeader};
use strandline_resources::{MEMORY_TIMEOUT, Reservation, computing_time};
use strandline_security::quota::{
    CONSUMER_BYTE_RATE, Charge, PRODUCER_BYTE_RATE, REQUEST_PERCENTAGE,
};
use strandline_telemetry::RequestTrace;
use strandline_tenancy::{Account, Rate, Work};

use super::broker::Broker;
use super::context::RequestContext;
use super::forwarding::NO_CONNECTION;
use super::request::{Incoming, RequestError};
use super::{answer, api_versions, fetch, produce, sasl_authenticate};

/// The reply to a request.
#[derive(Debug)]
pub enum Reply {
    Response {
        /// Header and body, without the length in front.
        segments: Vec<Bytes>,
        /// Pause before the next read from the connection.
        mute: Duration,
        /// Memory of the response, held until it is written.
        memory: Option<Reservation>,
        /// Its way so far, if there is a collector.
        trace: Option<Box<RequestTrace>>,
    },
    /// No response: a produce request with acks=0 that succeeded.
    Nothing {
        /// Pause before the next read from the connection.
        mute: Duration,
    },
    /// The connection is closed for this reason.
    Close(String),
}

pub type PendingReply = Pin<Box<dyn Future<Output = Reply> + Send>>;

pub enum StartedRequest {
    Done(Reply),
    /// Everything whose order matters is done; the rest may overlap with later requests.
    Pending(PendingReply),
}

impl std::fmt::Debug for StartedRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Done(reply) => f.debug_tuple("Done").field(reply).finish(),
            Self::Pending(_) => f.write_str("Pending"),
        }
    }
}

/// Size of responses whose memory is not reserved: a connection writes them before it gathers much more.
const RESPONSE_BYTES_FREE: usize = 4 << 10;

/// Enough for a produce or fetch response about a few partitions, without its records.
const USUAL_RESPONSE_BYTES: usize = 256;

/// The longest pause because of a tenant's request rate: a client must not lose its group membership
/// because of its heartbeats.
const REQUEST_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Whether a request may start before earlier ones are answered. Others wait, though the client pipelines them.
pub fn is_pipelined(incoming: &Incoming) -> bool {
    incoming.api == ApiKey::Produce
}

/// Whether a produce request may have to wait because of its tenant's rates.
pub fn is_throttled(context: &RequestContext) -> bool {
    let is_over = |account: &Arc<Account>| {
        [Rate::Requests, Rate::BytesIn].into_iter().any(|rate| !account.pause(rate).is_zero())
    };
    context.rated_account().is_some_and(is_over)
}

/// Starts a request. `context` describes it already; ApiVersions changes its software.
///
/// # Errors
/// If the bytes are not a request of that API and version: the connection is closed.
pub async fn begin(
    broker: &Arc<Broker>,
    context: &mut RequestContext,
    mut incoming: Incoming,
) -> Result<StartedRequest, RequestError> {
    if let Some(sasl) = &context.sasl
        && let Some(reason) = sasl.disconnect_reason(incoming.api, context.received)
    {
        return Ok(StartedRequest::Done(Reply::Close(reason.to_owned())));
    }
    if let Some(account) = context.rated_account() {
        account.pass(Rate::Requests, 1).await;
        match incoming.api {
            ApiKey::Produce => account.pass(Rate::BytesIn, incoming.bytes).await,
            ApiKey::Fetch | ApiKey::ShareFetch => {}
            _ => account.charge(Work::RequestBytes(incoming.bytes)),
        }
    }
    context.freshness.begin(broker.metadata.is_single_node());
    let mut response = ResponseTo::new(broker, context, &incoming);
    if incoming.fallback {
        return Ok(StartedRequest::Done(response.encode_at(
            &api_versions::fallback(),
            0,
            Duration::ZERO,
        )));
    }
    if incoming.api == ApiKey::Produce {
        let request = incoming.decode::<ProduceRequest>().await?;
        return Ok(begin_produce(broker, context, request, response, incoming).await);
    }
    if incoming.api == ApiKey::Fetch {
        let request = incoming.decode::<FetchRequest>().await?;
        if let Some(traced) = &mut response.traced {
            traced.requested_wait =
                Duration::from_millis(request.max_wait_ms.try_into().unwrap_or(0));
        }
        let limited = broker.quotas.charge(CONSUMER_BYTE_RATE, context.quota_client());
        let limited = limited.filter(|_| !context.is_broker);
        let bytes_max = limited.map(|charge| broker.quotas.response_bytes_max(charge));
        let fetching = Box::pin(fetch::handle(broker, context, request, bytes_max));
        let (mut fetched, computed) = response.measure(fetching).await;
        let sent = limited.map(|charge| (charge, fetched.original_bytes));
        let pause = response.charge(computed, sent);
        response.observe();
        let mut reply = response.encode(&mut fetched.response, pause);
        if let Reply::Response { memory, .. } = &mut reply {
            *memory = fetched.memory;
        }
        return Ok(StartedRequest::Done(response.reserve_memory(reply).await));
    }
    if incoming.api == ApiKey::ApiVersions {
        context.software = api_versions::software(incoming.body.clone(), incoming.version)?;
    }
    if incoming.asks_for_brokers() {
        broker.metadata.wait_for_suspects().await;
    }
    if incoming.is_coordinated() {
        broker.metadata.wait_for_heartbeat().await;
    }
    // Boxed: the types of all handlers in one are too deep for the compiler.
    let reply =
        answer_with_current_metadata(broker, context, &mut incoming, &response).boxed().await?;
    response.observe();
    Ok(StartedRequest::Done(response.reserve_memory(reply).await))
}

/// Lets the handler answer, and again with newer metadata if the first answer was a refusal that this may lift: as if the
/// client had tried again.
async fn answer_with_current_metadata(
    broker: &Arc<Broker>,
    context: &RequestContext,
    incoming: &mut Incoming,
    to: &ResponseTo,
) -> Result<Reply, RequestError> {
    broker.prepare_metadata(context).await;
    let body = incoming.body.clone();
    let reply = answer(broker, context, incoming, to).await?;
    if !context.freshness.is_in_doubt() || !broker.reconsider(context).await {
        return Ok(reply);
    }
    incoming.body = body;
    answer(broker, context, incoming, to).await
}

/// The encoded response to a SaslAuthenticate request whose user is refused although its proof is right.
pub fn refuse_login(correlation_id: i32, version: i16, reason: &str) -> Option<Vec<Bytes>> {
    let response = sasl_authenticate::refusal(reason);
    try_encode((ApiKey::SaslAuthenticate, correlation_id), &response, version).ok()
}

fn try_encode<M: Message>(
    (api, correlation_id): (ApiKey, i32),
    response: &M,
    version: i16,
) -> Result<Vec<Bytes>, CodecError> {
    let mut writer = Writer::with_capacity(USUAL_RESPONSE_BYTES);
    ResponseHeader { correlation_id }.encode(&mut writer, api.response_header_version(version))?;
    response.encode(&mut writer, version)?;
    Ok(writer.into_segments())
}

async fn begin_produce(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ProduceRequest,
    mut response: ResponseTo,
    incoming: Incoming,
) -> StartedRequest {
    let silent = request.acks == 0;
    let limited = broker.quotas.charge(PRODUCER_BYTE_RATE, context.quota_client());
    let received = limited.filter(|_| !context.is_broker).map(|charge| (charge, incoming.bytes));
    let mut appending = pin!(produce::append(broker, context, request));
    let (mut produced, computed) = response.measure(appending.as_mut()).await;
    if produced.is_order_unknown {
        let reason = "too many batches were refused to keep this producer's in order";
        return StartedRequest::Done(Reply::Close(reason.to_owned()));
    }
    let throttled = produced.take_throttled();
    if silent {
        response.observe();
        let mute = response.charge(computed, received).max(throttled.pause(broker));
        // No response can carry the error; after a close the client refreshes its metadata.
        return StartedRequest::Done(match produced.first_error() {
            None => Reply::Nothing { mute },
            Some(error) => Reply::Close(format!("produce with acks=0 failed: {error}")),
        });
    }
    if let Some(traced) = &mut response.traced {
        traced.appended = Some(broker.clock.monotonic());
    }
    let write_meter = context.write_meter.clone();
    StartedRequest::Pending(Box::pin(async move {
        let mut produced = produced.answer().await;
        if let Some(meter) = write_meter {
            meter.answered(incoming.bytes, response.received, response.broker.clock.monotonic());
        }
        // Charged here, so that requests that wait at the same time do not add up their pauses.
        let pause = response.charge(computed, received).max(throttled.pause(&response.broker));
        let reply = response.encode(&mut produced, pause);
        response.observe();
        drop(incoming);
        response.reserve_memory(reply).await
    }))
}

/// What is needed to encode the response to a request.
#[derive(Debug)]
pub struct ResponseTo {
    broker: Arc<Broker>,
    api: ApiKey,
    version: i16,
    correlation_id: i32,
    received: Duration,
    tenant: Option<TenantMetrics>,
    account: Option<Arc<Account>>,
    /// The quota for computing time, if the client has one.
    computing: Option<Charge>,
    traced: Option<Box<Traced>>,
}

/// What a trace needs beyond that.
#[derive(Debug)]
struct Traced {
    client_id: Option<StrBytes>,
    peer: SocketAddr,
    requested_wait: Duration,
    /// When the journal had the batches of a produce request.
    appended: Option<Duration>,
}

impl ResponseTo {
    fn new(broker: &Arc<Broker>, context: &mut RequestContext, incoming: &Incoming) -> Self {
        if context.usage.is_none() && !context.tenant.is_none() && !context.is_inspection() {
            let usage = context.usage.insert(broker.metrics.tenant(context.tenant.name()));
            if context.connection_id != NO_CONNECTION {
                usage.connected();
            }
        }
        let client = context.quota_client();
        // Clients without a login share a quota: it must not delay logins.
        let computing = (!incoming.is_login() && !context.is_broker && !context.is_inspection())
            .then(|| broker.quotas.charge(REQUEST_PERCENTAGE, client));
        // These wait for other clients.
        let waits =
            matches!(incoming.api, ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::ShareFetch);
        let traced = (broker.exporter.is_some() && !waits).then(|| {
            let (client_id, peer) = (context.client_id.clone(), context.peer);
            Box::new(Traced { client_id, peer, requested_wait: Duration::ZERO, appended: None })
        });
        Self {
            traced,
            broker: Arc::clone(broker),
            api: incoming.api,
            version: incoming.version,
            correlation_id: incoming.correlation_id,
            received: context.received,
            tenant: context.usage.clone(),
            account: context.rated_account().cloned(),
            computing: computing.flatten(),
        }
    }

    /// Runs a handler, charges the client for it, and encodes its response.
    pub async fn run<M: Message>(&self, handler: impl Future<Output = M> + Unpin) -> Reply {
        let (mut response, computed) = self.measure(handler).await;
        let pause = self.charge(computed, None);
        self.encode(&mut response, pause)
    }

    /// Runs a handler. Answers also how long it computed, if there is a quota for that.
    async fn measure<F: Future + Unpin>(&self, handler: F) -> (F::Output, Duration) {
        if self.computing.is_none() {
            return (handler.await, Duration::ZERO);
        }
        computing_time(handler).await
    }

    /// Charges the client for computing time and bytes. Answers how long it has to pause.
    fn charge(&self, computed: Duration, bytes: Option<(Charge, usize)>) -> Duration {
        let quotas = &self.broker.quotas;
        let computing = self.computing.map(|charge| quotas.add_computing(charge, computed));
        let bytes = bytes.map(|(charge, count)| quotas.add(charge, count as f64));
        let of_tenant = self.account.as_ref().map(|account| {
            let bytes = match self.api {
                ApiKey::Produce => account.pause(Rate::BytesIn),
                ApiKey::Fetch | ApiKey::ShareFetch => account.pause(Rate::BytesOut),
                _ => Duration::ZERO,
            };
            bytes.max(account.pause(Rate::Requests).min(REQUEST_PAUSE_MAX))
        });
        computing.max(bytes).max(of_tenant).unwrap_or_default()
    }

    /// The reply that carries `response`. The client pauses for the longer of `pause` and what the handler wrote into the
    /// response, and nothing is read from it meanwhile (KIP-219).
    fn encode<M: Message>(&self, response: &mut M, pause: Duration) -> Reply {
        let mut mute = Duration::ZERO;
        if let Some(throttle_time_ms) = response.throttle_time_ms() {
            let pause = i32::try_from(pause.as_millis()).unwrap_or(i32::MAX);
            *throttle_time_ms = pause.max(*throttle_time_ms);
            mute = Duration::from_millis(u64::try_from(*throttle_time_ms).unwrap_or(0));
        }
        self.encode_at(response, self.version, mute)
    }

    fn encode_at<M: Message>(&self, response: &M, version: i16, mute: Duration) -> Reply {
        match try_encode((self.api, self.correlation_id), response, version) {
            Ok(segments) => Reply::Response { segments, mute, memory: None, trace: self.trace() },
            Err(error) => {
                // A bug: the handler set a field that this version does not have.
                tracing::error!(api = self.api.name(), version, %error, "cannot encode a response");
                Reply::Close(format!("the response cannot be encoded: {error}"))
            }
        }
    }

    /// Reserves the memory of a response. Small ones need none.
    async fn reserve_memory(&self, mut reply: Reply) -> Reply {
        let Reply::Response { segments, memory, .. } = &mut reply else {
            return reply;
        };
        let bytes: usize = segments.iter().map(Bytes::len).sum();
        if bytes <= RESPONSE_BYTES_FREE || memory.is_some() {
            return reply;
        }
        if i32::try_from(bytes).is_err() {
            return Reply::Close(format!("a response of {bytes} bytes cannot be sent"));
        }
        let pool = self.broker.tenancy.shares(self.account.as_deref()).memory.response_pool(bytes);
        // The response exists already: one that is larger than the pool takes all of it.
        let bytes = bytes.min(usize::try_from(pool.limit()).unwrap_or(usize::MAX));
        // Boxed, because every produce request allocates and moves this future.
        match Box::pin(pool.reserve(bytes, MEMORY_TIMEOUT)).await {
            Ok(held) => {
                *memory = Some(held);
                reply
            }
            Err(error) => Reply::Close(error.to_string()),
        }
    }

    fn trace(&self) -> Option<Box<RequestTrace>> {
        let (traced, now) = (self.traced.as_ref()?, self.broker.clock.monotonic());
        Some(Box::new(RequestTrace {
            api: self.api.name(),
            version: self.version,
            client_id: traced.client_id.clone(),
            peer: traced.peer,
            received: self.received,
            requested_wait: traced.requested_wait,
            steps: match traced.appended {
                Some(at) => vec![("check and append", at), ("wait for disk and replicas", now)],
                None => vec![("handle", now)],
            },
        }))
    }

    fn observe(&self) {
        let metrics = self.broker.metrics.api(self.api.code(), self.api.name());
        metrics.observe(self.broker.clock.monotonic().saturating_sub(self.received));
        if let Some(tenant) = &self.tenant {
            tenant.answered();
        }
    }
}
