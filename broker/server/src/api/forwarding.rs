//! Requests that come from inside a broker, such as those of the console. They go to other brokers over the cluster's own
//! links, in Kafka's envelope, and are handled there like those of any client.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_client::{Client, ClientError, ClientOptions, ForwardedResponse, Forwarder};
use strandline_coordinator::share::DeadLetterWriter;
use strandline_protocol::messages::{ApiVersionsResponse, EnvelopeRequest};
use strandline_resources::MEMORY_TIMEOUT;
use strandline_security::{Principal, Tenant, refusal_of_tenant};
use strandline_supervisor::{Phase, Supervisor};
use strandline_transport::{Lane, Link, LinkError, Raw, Rpc, Service};

use super::dispatch::{self, Reply, StartedRequest};
use super::request::Incoming;
use super::{Broker, Listener, RequestContext};

const FORWARDED: Rpc<EnvelopeRequest, Raw> = Rpc::new(Service::Forwarded, Lane::Bulk);

/// The connection id of forwarded requests, which no connection has.
pub(super) const NO_CONNECTION: u64 = u64::MAX;

/// In whose name requests are made.
#[derive(Debug, Clone)]
pub enum Identity {
    /// A user that this broker has authenticated. ACLs and quotas apply.
    User { tenant: Tenant, principal: Principal, host: IpAddr },
    /// The broker itself, which may do everything with the topics of the tenant.
    Broker { tenant: Tenant },
}

/// Makes clients without sockets, and answers those of other brokers.
#[derive(Debug, Clone)]
pub struct Forwarding {
    pub broker: Arc<Broker>,
    /// Responses name the brokers of this listener.
    pub listener: Arc<Listener>,
    /// `None` for a broker alone.
    pub link: Option<Arc<dyn Link>>,
}

impl Forwarding {
    /// # Errors
    /// If this broker has no memory for a request.
    pub async fn client(&self, identity: Identity) -> Result<Client, ClientError> {
        Client::forwarded(self.forwarder(identity), ClientOptions::default()).await
    }

    /// What carries the requests of such a client.
    pub fn forwarder(&self, identity: Identity) -> Arc<dyn Forwarder> {
        let (user, host) = match identity {
            Identity::User { tenant, principal, host } => {
                (format!("{tenant}/{}", principal.encode()), host)
            }
            Identity::Broker { tenant } => (tenant.name().to_owned(), [127, 0, 0, 1].into()),
        };
        let envelope = EnvelopeRequest {
            request_data: Bytes::new(),
            request_principal: Some(user.into()),
            client_host_address: host.to_string().into(),
        };
        Arc::new(Sender { forwarding: self.clone(), envelope })
    }

    /// Answers other brokers, and writes the dead letters of share groups.
    pub fn start(&self, supervisor: &Supervisor) {
        let serving = FORWARDED.serve(self.link.clone(), self.clone(), |this, asked| async move {
            this.handle(asked).await.map_err(LinkError::lost)
        });
        supervisor.spawn("forwarded_requests", Phase::Background, serving);
        let (broker, forwarding) = (&self.broker, self.clone());
        let writer = DeadLetterWriter {
            metadata: broker.metadata.clone(),
            settings: Arc::clone(&broker.settings),
            partitions: Arc::clone(&broker.partitions),
            shares: Arc::clone(&broker.shares),
            clock: Arc::clone(&broker.clock),
            connect: Box::new(move |tenant| {
                let forwarding = forwarding.clone();
                Box::pin(async move { forwarding.client(Identity::Broker { tenant }).await })
            }),
        };
        if !broker.is_read_only {
            broker.dead_letters.start(writer, supervisor);
        }
    }

    async fn handle(&self, envelope: EnvelopeRequest) -> io::Result<Bytes> {
        let broker = &self.broker;
        let mut context = self.context(&envelope).ok_or(io::ErrorKind::InvalidData)?;
        let refusal = refusal_of_tenant(&broker.metadata.topology(), context.tenant.name());
        if let Some(reason) = refusal.filter(|_| !context.is_broker && !context.is_inspection()) {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
        }
        if !context.is_inspection() {
            context.account = broker.tenancy.account(&context.tenant);
        }
        let suspension = context.rated_account().map(|account| account.suspension());
        let pool = broker.shares_of(&context).memory.requests();
        let memory = pool.reserve(envelope.request_data.len(), MEMORY_TIMEOUT).await;
        let incoming =
            Incoming::parse(envelope.request_data, memory.map_err(io::Error::other)?, pool);
        let incoming = incoming.map_err(io::Error::other)?;
        (context.api_key, context.api_version) = (incoming.api, incoming.version);
        context.client_id = incoming.client_id.clone();
        context.received = broker.clock.monotonic();
        let handled = async {
            match Box::pin(dispatch::begin(broker, &mut context, incoming)).await {
                Ok(StartedRequest::Done(reply)) => reply,
                Ok(StartedRequest::Pending(reply)) => reply.await,
                Err(error) => Reply::Close(error.to_string()),
            }
        };
        let handled = async {
            match suspension {
                Some(suspension) => suspension.run_until_cancelled(handled).await,
                None => Some(handled.await),
            }
        };
        match broker.stopping.run_until_cancelled(Box::pin(handled)).await.flatten() {
            Some(Reply::Response { segments, mute, .. }) => {
                // There is no connection to pause instead. Even a sleep of zero waits for the next tick.
                if !mute.is_zero() {
                    tokio::time::sleep(mute).await;
                }
                Ok(segments.concat().into())
            }
            Some(Reply::Close(reason)) => Err(io::Error::other(reason)),
            Some(Reply::Nothing { .. }) | None => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }

    fn context(&self, envelope: &EnvelopeRequest) -> Option<RequestContext> {
        let host = str::from_utf8(&envelope.client_host_address).ok()?.parse().ok()?;
        let (listener, local) = (Arc::clone(&self.listener), self.listener.bound);
        let mut context =
            RequestContext::new(NO_CONNECTION, listener, SocketAddr::new(host, 0), local);
        context.sasl = None;
        let user = str::from_utf8(envelope.request_principal.as_ref()?).ok()?;
        match user.split_once('/') {
            Some((tenant, principal)) => {
                (context.tenant, context.principal) =
                    (Tenant::new(tenant), Principal::decode(principal)?);
            }
            None => (context.tenant, context.is_broker) = (Tenant::new(user), true),
        }
        Some(context)
    }
}

/// Puts the requests of one client into envelopes.
#[derive(Debug)]
struct Sender {
    forwarding: Forwarding,
    envelope: EnvelopeRequest,
}

impl Forwarder for Sender {
    fn forward(&self, broker: Option<i32>, request_data: Bytes) -> ForwardedResponse {
        let envelope = EnvelopeRequest { request_data, ..self.envelope.clone() };
        let forwarding = self.forwarding.clone();
        Box::pin(async move {
            let Some(other) = broker.filter(|id| *id != forwarding.broker.node_id) else {
                return forwarding.handle(envelope).await;
            };
            // The client has a timeout of its own.
            let answer = FORWARDED.call(forwarding.link.as_ref(), other, &envelope, Duration::MAX);
            answer.await.map_err(io::Error::other)
        })
    }

    /// Another broker may run another release.
    fn api_versions(&self, broker: Option<i32>) -> Option<ApiVersionsResponse> {
        broker.is_none_or(|id| id == self.forwarding.broker.node_id).then(|| ApiVersionsResponse {
            api_keys: super::served().map(super::api_versions::versions).collect(),
            ..ApiVersionsResponse::default()
        })
    }
}
