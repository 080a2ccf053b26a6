//! The operations of all brokers. The broker that runs one has its progress; the metadata answers
//! for a broker that cannot.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_admin_api::types::{CancelOperation, GetOperation, ListOperations, Operation};
use strandline_admin_api::{Code, Page, Paged as _, Problem, Result};
use strandline_operations::{Entry, broker_of};
use tokio::time::Instant;

use crate::http::session::Session;

/// How long another broker may take to answer before the record of its operation is used.
const BROKER_TIMEOUT: Duration = Duration::from_secs(3);

/// The longest wait for a recorded operation, after which the client asks again.
const RECORD_WAIT_MAX: Duration = Duration::from_millis(500);

/// How long a cancellation waits for the controller to take an operation, and how often it checks.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(45);
const TAKEOVER_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) async fn list(cx: &Session, request: ListOperations) -> Result<Page<Operation>> {
    let (all, user) = (&cx.serving()?.operations, cx.user());
    let shown = |entries: Vec<Arc<Entry>>| {
        let visible = entries.into_iter().filter(|entry| entry.is_visible(&user));
        visible.map(|entry| entry.reporter.read().without_details()).collect::<Vec<_>>()
    };
    let of_broker = |broker| ListOperations { broker: Some(broker), ..Default::default() };
    let running = if request.broker == Some(cx.process.node_id) {
        shown(all.local())
    } else if request.broker.is_some() || !all.are_recorded() {
        cx.gather(request.broker, of_broker).await?
    } else {
        let ask = async |broker| {
            let answer =
                tokio::time::timeout(BROKER_TIMEOUT, cx.on(broker).all(of_broker(broker))).await;
            answer.ok().and_then(Result::ok).unwrap_or_default()
        };
        join_all(cx.live_brokers()?.into_iter().map(ask)).await.concat()
    };
    let recorded = shown(all.recorded(None)).into_iter();
    let recorded = recorded.filter(|it| request.broker.is_none() || it.broker == request.broker);
    let mut operations: BTreeMap<String, Operation> =
        recorded.map(|it| (it.id.clone(), it)).collect();
    for operation in running {
        // A broker that has lost an operation may not know that yet.
        if operations.get(&operation.id).is_none_or(|record| record.broker == operation.broker) {
            operations.insert(operation.id.clone(), operation);
        }
    }
    Ok(request.page(operations.into_values(), |it: &Operation| {
        format!("{:019} {}", it.started_ms, it.id)
    }))
}

pub(super) async fn get(cx: &Session, request: GetOperation) -> Result<Operation> {
    let (id, wait) = (request.id.clone(), Duration::from_millis(request.wait_ms.into()));
    if let Some(entry) = local(cx, &id)? {
        // An operation that is still running is a result too.
        let _ = tokio::time::timeout(wait, entry.reporter.ended()).await;
        // Otherwise another broker has taken it meanwhile.
        if local(cx, &id)?.is_some() {
            return Ok(entry.reporter.read());
        }
    }
    let record = recorded(cx, &id)?;
    if let Some(broker) = elsewhere(cx, &id, record.as_ref())? {
        let peer = cx.on(broker);
        match tokio::time::timeout(wait + BROKER_TIMEOUT, peer.call(request)).await {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(problem)) if record.is_none() => return Err(problem),
            Err(_) if record.is_none() => {
                return Err(Code::Unavailable.because(format!("broker {broker} does not respond")));
            }
            _ => {}
        }
    }
    let record = record.ok_or_else(|| unknown(&id))?;
    if record.is_running() {
        tokio::time::sleep(wait.min(RECORD_WAIT_MAX)).await;
    }
    Ok(record)
}

/// If the broker of the operation stops meanwhile, the cancellation goes to the one that takes it.
pub(super) async fn cancel(cx: &Session, request: CancelOperation) -> Result<Operation> {
    let (id, deadline) = (&request.id, Instant::now() + TAKEOVER_TIMEOUT);
    loop {
        if let Some(entry) = local(cx, id)? {
            cx.authorize(entry.route.route(), &entry.request)?;
            entry.cancel.cancel();
            entry.reporter.ended().await;
            if local(cx, id)?.is_some() {
                return Ok(entry.reporter.read());
            }
        }
        let record = recorded(cx, id)?;
        if let Some(broker) = elsewhere(cx, id, record.as_ref())? {
            let peer = cx.on(broker);
            tokio::select! {
                answer = peer.call(request.clone()) => match answer {
                    Err(problem) if problem.code == Code::Unavailable && record.is_some() => {}
                    answer => return answer,
                },
                () = taken_from(cx, id, broker) => continue,
            }
        }
        match record.ok_or_else(|| unknown(id))? {
            ended if !ended.is_running() => return Ok(ended),
            _ if Instant::now() < deadline => tokio::time::sleep(TAKEOVER_POLL_INTERVAL).await,
            _ => {
                let text = "it was not cancelled, because its broker does not respond; try again";
                return Err(Code::Unavailable.because(text));
            }
        }
    }
}

/// Returns when the record of an operation names another broker.
async fn taken_from(cx: &Session, id: &str, broker: i32) {
    while !matches!(recorded(cx, id), Ok(Some(record)) if record.broker != Some(broker)) {
        tokio::time::sleep(TAKEOVER_POLL_INTERVAL).await;
    }
}

/// The other broker that knows more about an operation than its record.
fn elsewhere(cx: &Session, id: &str, record: Option<&Operation>) -> Result<Option<i32>> {
    let topology = cx.metadata()?.topology();
    let broker = match record {
        Some(record) => record.broker.filter(|broker| topology.is_live(*broker, None)),
        None => broker_of(id),
    };
    Ok(broker.filter(|broker| *broker != cx.process.node_id))
}

fn local(cx: &Session, id: &str) -> Result<Option<Arc<Entry>>> {
    let found = cx.serving()?.operations.local().into_iter().find(|entry| entry.id == id);
    Ok(found.filter(|entry| entry.is_visible(&cx.user())))
}

fn recorded(cx: &Session, id: &str) -> Result<Option<Operation>> {
    let found = cx.serving()?.operations.recorded(Some(id)).pop();
    Ok(found.filter(|entry| entry.is_visible(&cx.user())).map(|entry| entry.reporter.read()))
}

fn unknown(id: &str) -> Problem {
    Code::NotFound.because(format!("there is no operation {id}; see: strandline operation list"))
}
