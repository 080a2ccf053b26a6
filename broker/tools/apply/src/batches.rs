//! Sends neighbouring changes of one kind in one request.
//!
//! A change that a batch has not confirmed is sent again by itself. That gives the exact error, and
//! it succeeds where only the batch was too large for a quota, or the broker is of an older release.

use serde_json::{Value, json};
use strandline_admin_api::types::{
    BatchResult, CheckTopics, CreateAcl, CreateAcls, CreateTopic, CreateTopics,
};
use strandline_admin_api::{Client, Code, Endpoint, Problem};

use crate::Change;

/// Each batch of topics has to be served within the timeout of one request.
const CHANGES_MAX: usize = 100;

/// Divides a plan into the changes that can be sent together. They are all of one stage, so it does
/// not matter which of them are made first.
pub(crate) fn divide(changes: &[Change]) -> impl Iterator<Item = &[Change]> {
    let are_alike = |one: &Change, next: &Change| (one.stage, one.kind) == (next.stage, next.kind);
    changes.chunk_by(are_alike).flat_map(|alike| alike.chunks(CHANGES_MAX))
}

/// Makes the changes of a batch that can be made together, and returns for each whether it was made.
///
/// # Errors
/// If the broker has not responded, so that any of them may have been made.
pub(crate) async fn make(admin: &Client, batch: &[Change]) -> Result<Vec<bool>, Problem> {
    let made = match items::<CreateTopic>(batch) {
        Some(items) => send::<CreateTopics>(admin, items).await,
        None => match items::<CreateAcl>(batch) {
            Some(items) => send::<CreateAcls>(admin, items).await,
            None => return Ok(vec![false; batch.len()]),
        },
    };
    made.or_else(|problem| match problem.code {
        Code::Unavailable => Err(problem),
        _ => Ok(vec![false; batch.len()]),
    })
}

/// Returns for each change of a batch whether it is known to need no further check.
pub(crate) async fn check(admin: &Client, batch: &[Change]) -> Vec<bool> {
    let checked = match items::<CreateTopic>(batch) {
        Some(items) => send::<CheckTopics>(admin, items).await.ok(),
        None => None,
    };
    checked.unwrap_or_else(|| vec![false; batch.len()])
}

/// The requests of several changes, if each consists of just one `E`.
fn items<E: Endpoint>(batch: &[Change]) -> Option<Vec<&Value>> {
    batch
        .iter()
        .map(Change::only_request::<E>)
        .collect::<Option<Vec<_>>>()
        .filter(|it| it.len() > 1)
}

async fn send<E>(admin: &Client, items: Vec<&Value>) -> Result<Vec<bool>, Problem>
where
    E: Endpoint<Response = BatchResult>,
{
    let response = admin.send(E::ROUTE, json!({ "items": items })).await?;
    let failures = E::decode_response(response)?.failures;
    Ok((0..items.len()).map(|index| failures.iter().all(|it| it.index != index)).collect())
}
