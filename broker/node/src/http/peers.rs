//! Requests about what only another broker knows, such as its status and its operations. They go
//! over the cluster's own links, after the rights were checked on the broker that got them.

use std::sync::Arc;

use futures::future::{BoxFuture, try_join_all};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strandline_admin_api::{Client, Code, Name, Page, Paged, Result, Route, Transport};
use strandline_supervisor::Phase;
use strandline_transport::{Json, Lane, Link, LinkError, Rpc, Service};

use super::guard::Introduction;
use super::handlers;
use super::session::Session;
use crate::stages::Process;

const ADMIN: Rpc<Json<Question>, Json<Result<Value>>> = Rpc::new(Service::Admin, Lane::Bulk);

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
            let silent = |reason: LinkError| {
                Code::Unavailable.because(format!("broker {broker} does not respond: {reason}"))
            };
            let visitor = session.visitor.introduction();
            let question = Question { visitor, name: route.name, request };
            let link = session.joined()?.link.as_ref();
            ADMIN.call(link, *broker, &question, route.timeout).await.map_err(silent)?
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
    let answer = |process: Arc<Process>, Question { visitor, name, request }| async move {
        let visitor = visitor.visitor(&process.stages);
        let visitor = visitor.ok_or_else(|| LinkError::lost("invalid principal"))?;
        let session = Session { process, visitor };
        Ok(handlers::handle(&session, name, request).await)
    };
    supervisor.spawn("admin_requests", Phase::Background, ADMIN.serve(Some(link), process, answer));
}
