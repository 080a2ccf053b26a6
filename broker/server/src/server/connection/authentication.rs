//! A connection before its client is authenticated: a few small requests, one after the other.

use std::time::Duration;

use bytes::Bytes;
use strandline_security::{Principal, SaslSession, Step};
use strandline_tenancy::Rate;
use tokio::io::{AsyncRead, AsyncWrite};

use super::{CloseReason, Connection, frame_close_reason};
use crate::api::dispatch::{self, Reply, StartedRequest};
use crate::api::request::Incoming;
use crate::server::frame::Frame;
use crate::server::send_buffer::SendBuffer;

/// Maximum size of a request. Tokens of identity providers are the largest.
const REQUEST_BYTES_MAX: usize = 64 << 10;

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Connection<S> {
    /// Lets the client log in, if the listener has SASL. Otherwise its certificate was its login, if it has one.
    pub(in crate::server) async fn authenticate(&mut self) -> Result<(), CloseReason> {
        if let Some(session) = self.context.sasl.clone() {
            self.log_in(&session).await?;
            self.password = session.password();
        } else {
            self.enter_tenant().await.map_err(CloseReason::Authentication)?;
        }
        let context = &self.context;
        if context.principal != Principal::anonymous() {
            self.broker.audit.logged_in(context.caller(), &context.listener.name);
        }
        Ok(())
    }

    /// Serves ApiVersions, SaslHandshake and SaslAuthenticate until the client is authenticated.
    async fn log_in(&mut self, session: &SaslSession) -> Result<(), CloseReason> {
        let limit = self.reader.set_limit(REQUEST_BYTES_MAX);
        loop {
            let frame = self.reader.next(&mut self.stream).await.map_err(frame_close_reason)?;
            let correlation_id = if session.sends_bare_tokens() {
                self.answer_token(session, frame).await?;
                None
            } else {
                Some(self.answer_request(frame).await?)
            };
            match session.outcome() {
                None => self.write().await?,
                Some(Ok(_)) => {
                    self.renew_identity()?;
                    if let Err(reason) = self.enter_tenant().await {
                        self.refuse(correlation_id, &reason).await;
                        return Err(CloseReason::Authentication(reason));
                    }
                    self.write().await?;
                    self.reader.set_limit(limit);
                    return Ok(());
                }
                Some(Err(reason)) => {
                    let _ = self.write().await;
                    return Err(CloseReason::Authentication(reason));
                }
            }
        }
    }

    /// Takes over the principal of the latest login, whose token may list other groups.
    pub(super) fn renew_identity(&mut self) -> Result<(), CloseReason> {
        let outcome = self.context.sasl.as_ref().and_then(|session| session.outcome());
        let Some(Ok(principal)) = outcome else { return Ok(()) };
        let identified = self.context.identify(&self.broker.settings, principal);
        identified.map_err(|error| CloseReason::Authentication(error.to_string()))
    }

    /// Counts the connection for the tenant of its client, or returns why that is refused.
    async fn enter_tenant(&mut self) -> Result<(), String> {
        let (broker, tenant) = (&self.broker, &self.context.tenant);
        if let Some(reason) = broker.users.refusal(self.context.caller()) {
            return Err(reason);
        }
        if let Some(account) = broker.tenancy.account(tenant) {
            account.pass(Rate::Requests, 1).await;
            self.seat = Some(account.connect().await.map_err(|refused| refused.to_string())?);
            self.reader.set_budget(account.shares().memory.clone());
            self.context.account = Some(account);
        }
        Ok(())
    }

    /// Sends a refusal instead of the queued response that would complete the login. A bare token,
    /// which has no `correlation_id`, has no form for it.
    async fn refuse(&mut self, correlation_id: Option<i32>, reason: &str) {
        self.send_buffer = SendBuffer::default();
        let version = self.context.api_version;
        let refusal = correlation_id.and_then(|id| dispatch::refuse_login(id, version, reason));
        if let Some(segments) = refusal {
            self.send_buffer.push_response(segments, None);
            let _ = self.write().await;
        }
    }

    /// Queues the response, and returns its correlation id.
    async fn answer_request(&mut self, frame: Frame) -> Result<i32, CloseReason> {
        let incoming = Incoming::parse(frame.bytes, frame.memory, self.broker.memory.requests())?;
        if !incoming.is_login() {
            let api = incoming.api.name();
            return Err(CloseReason::Authentication(format!(
                "{api} before SASL: the client needs security.protocol=SASL_SSL or SASL_PLAINTEXT"
            )));
        }
        self.enter(&incoming);
        let correlation_id = incoming.correlation_id;
        let reply = match dispatch::begin(&self.broker, &mut self.context, incoming).await? {
            StartedRequest::Done(reply) => reply,
            StartedRequest::Pending(reply) => reply.await,
        };
        self.queue(reply).map(|()| correlation_id)
    }

    /// Answers a token without a request around it, as clients send it after SaslHandshake version 0.
    async fn answer_token(
        &mut self,
        session: &SaslSession,
        frame: Frame,
    ) -> Result<(), CloseReason> {
        let broker = &self.broker;
        match session.authenticate(&broker.users, &*broker.clock, &frame.bytes).await {
            Step::Challenge(message) | Step::Done { message, .. } => {
                let segments = vec![Bytes::from(message)];
                self.queue(Reply::Response {
                    segments,
                    mute: Duration::ZERO,
                    memory: None,
                    trace: None,
                })
            }
            // There is no form for an error.
            Step::Failed(_) | Step::Undecided(_) => Ok(()),
        }
    }
}
