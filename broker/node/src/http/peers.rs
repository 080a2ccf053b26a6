//! Requests about what only another broker knows, such as its status and its operations. They go
//! over the cluster's own links, after the rights were checked on the broker that got them.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::{BoxFuture, try_join_all};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strandline_admin_api::{Client, Code, Name, Page, Paged, Result, Route, Transport};
use strandline_supervisor::Phase;
use strandline_transport::{Lane, Link, LinkError, Service, answer};

use super::guard::Introduction;
use super::handlers;
use super::session::Session;
use crate::stages::Process;

const ADMIN: Service = Service(30);

#[derive(Debug, Serialize, Deserialize)]
struct Question {
    visitor: Introduction,
    name: Name,
    request: Value,
}

/// Carries the requests of a session to one broker, which may be this one.
#[derive(Debug)]
struct Peer {
    session: Session,
    broker: i32,
}

impl Transport for Peer {
    fn send(&self, route: &'static Route, request: Value) -> BoxFuture<'_, Result<Value>> {
        let Self { session, broker } = self;
        if *broker == session.process.node_id {
            return handlers::handle(session, route.name, request);
        }
        Box::pin(async move {
            if !session.metadata()?.topology().brokers.contains_key(broker) {
                return Err(Code::NotFound.because(format!("there is no broker {broker}")));
            }
            let silent = |reason: String| {
                Code::Unavailable.because(format!("broker {broker} does not respond: {reason}"))
            };
            let visitor = session.visitor.introduction();
            let question = serde_json::to_vec(&Question { visitor, name: route.name, request });
            let frame = question.map_err(|error| Code::Invalid.because(error))?.into();
            let link = session.joined()?.link.as_ref();
            let asking = strandline_replica::request(link, *broker, Lane::Bulk, ADMIN, frame);
            let answer = tokio::time::timeout(route.timeout, asking).await;
            let answer = answer.map_err(|error| silent(error.to_string()))?;
            let answer = answer.map_err(|error| silent(error.to_string()))?;
            let answer = serde_json::from_slice::<Result<Value>>(&answer);
            answer.map_err(|error| silent(error.to_string()))?
        })
    }
}

impl Session {
    /// Sends requests to one broker, without a further check of rights.
    pub(super) fn on(&self, broker: i32) -> Client {
        Client::new(Arc::new(Peer { session: self.clone(), broker }))
    }

    pub(super) fn live_brokers(&self) -> Result<Vec<i32>> {
        Ok(self.metadata()?.topology().live_brokers().map(|broker| broker.broker_id).collect())
    }

    /// All items of the list that `request` makes for each broker: `only` one, or all live ones.
    pub(super) async fn gather<T: Send, E: Paged<Response = Page<T>>>(
        &self,
        only: Option<i32>,
        request: impl Fn(i32) -> E + Sync,
    ) -> Result<Vec<T>> {
        let brokers = only.map_or_else(|| self.live_brokers(), |broker| Ok(vec![broker]))?;
        let request = &request;
        let ask = |broker| async move { self.on(broker).all(request(broker)).await };
        Ok(try_join_all(brokers.into_iter().map(ask)).await?.into_iter().flatten().collect())
    }
}

/// Answers the requests of other brokers.
pub(super) fn start(process: Arc<Process>, link: Arc<dyn Link>) {
    let supervisor = process.supervisor.clone();
    let respond = move |frame: Bytes| {
        let process = Arc::clone(&process);
        async move {
            let lost = |error: serde_json::Error| LinkError::Lost(error.to_string());
            let Question { visitor, name, request } =
                serde_json::from_slice(&frame).map_err(lost)?;
            let visitor = visitor.visitor(&process.stages);
            let visitor = visitor.ok_or_else(|| LinkError::Lost("invalid principal".to_owned()))?;
            let answer = handlers::handle(&Session { process, visitor }, name, request).await;
            serde_json::to_vec(&answer).map(Bytes::from).map_err(lost)
        }
    };
    supervisor.spawn("admin_requests", Phase::Background, async move {
        answer(&link, ADMIN, respond).await
    });
}
