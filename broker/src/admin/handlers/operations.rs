//! The operations of all brokers.

use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::types::{CancelOperation, GetOperation, ListOperations, Operation};
use strandline_admin_api::{Code, Page, Paged as _, Problem, Result};

use crate::admin::operations::{Entry, broker_of};
use crate::admin::session::Session;

pub(super) async fn list(cx: &Session, request: ListOperations) -> Result<Page<Operation>> {
    let mut operations: Vec<Operation> = if request.broker == Some(cx.state.node_id) {
        let (entries, sees_all) = (cx.state.operations.all(), cx.sees_all_topics());
        let visible = entries.iter().filter(|entry| entry.is_visible(cx, sees_all));
        visible.map(|entry| entry.reporter.read().without_details()).collect()
    } else {
        let of = |broker| ListOperations { broker: Some(broker), ..Default::default() };
        cx.gather(request.broker, of).await?
    };
    operations.retain(|of| is_for_visitor(cx, of));
    Ok(request.page(operations, |of: &Operation| format!("{:019} {}", of.started_ms, of.id)))
}

pub(super) async fn get(cx: &Session, request: GetOperation) -> Result<Operation> {
    if let Some(broker) = elsewhere(cx, &request.id) {
        let (missing, found) = (unknown(&request.id), cx.on(broker).call(request).await?);
        return Some(found).filter(|of| is_for_visitor(cx, of)).ok_or(missing);
    }
    let (entry, wait) = (find(cx, &request.id)?, Duration::from_millis(request.wait_ms.into()));
    // An operation that is still running is a result too.
    let _ = tokio::time::timeout(wait, entry.reporter.ended()).await;
    Ok(entry.reporter.read())
}

pub(super) async fn cancel(cx: &Session, request: CancelOperation) -> Result<Operation> {
    if let Some(broker) = elsewhere(cx, &request.id) {
        return cx.on(broker).call(request).await;
    }
    let entry = find(cx, &request.id)?;
    cx.authorize(entry.route, &entry.request)?;
    entry.cancel.cancel();
    entry.reporter.ended().await;
    Ok(entry.reporter.read())
}

fn elsewhere(cx: &Session, id: &str) -> Option<i32> {
    broker_of(id).filter(|broker| *broker != cx.state.node_id)
}

/// A broker of an older version shows the operator's operations to a tenant too.
fn is_for_visitor(cx: &Session, operation: &Operation) -> bool {
    let tenant = cx.visitor.tenant();
    tenant.is_none() || operation.tenant.as_deref() == Some(tenant.name())
}

fn find(cx: &Session, id: &str) -> Result<Arc<Entry>> {
    let found = cx.state.operations.all().into_iter().find(|entry| entry.id == id);
    found.filter(|entry| entry.is_visible(cx, cx.sees_all_topics())).ok_or_else(|| unknown(id))
}

fn unknown(id: &str) -> Problem {
    Code::NotFound.because(format!(
        "there is no operation {id}. If its broker has restarted, start it again to resume it"
    ))
}
