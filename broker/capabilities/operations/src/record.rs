//! What the metadata has of an operation.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use strandline_admin_api::types::{Operation, OperationState};
use strandline_admin_api::{Code, Name};
use strandline_metadata::Topology;

/// The largest result that a record keeps, in bytes of JSON.
const RESULT_BYTES_MAX: usize = 16 << 10;

/// The longest subject or error that it keeps of a larger one, in bytes.
const TEXT_BYTES_MAX: usize = 2 << 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) operation: Operation,
    pub(crate) route: Name,
    /// Null unless another broker can continue it, because other requests can have passwords.
    pub(crate) request: Value,
    /// Tells its tenant from a later one with the same name.
    pub(crate) tenant_created_ms: Option<i64>,
    pub(crate) life: String,
}

/// Changes with a restore, a copy and the loss of a majority. After those, the metadata may show an
/// operation as running although it has ended, and clients have relied on that.
pub(crate) fn life(topology: &Topology) -> String {
    format!("{} {}", topology.tier_store_id, topology.majority_lost_at().unwrap_or(0))
}

/// An operation as a record keeps it. Without its result it must not look like a success, because
/// the result is what says whether a check has passed.
pub(crate) fn abridged(mut operation: Operation) -> Operation {
    operation.notes_dropped += std::mem::take(&mut operation.notes).len();
    if serde_json::to_vec(&operation).is_ok_and(|json| json.len() <= RESULT_BYTES_MAX) {
        return operation;
    }
    let mut operation = operation.without_details();
    if operation.state == OperationState::Succeeded {
        let text = "it has ended, but its result was only on a broker that has stopped since";
        (operation.state, operation.error) =
            (OperationState::Failed, Some(Code::Unavailable.because(text)));
    }
    let error = operation.error.as_mut().map(|error| &mut error.detail);
    for text in error.into_iter().chain([&mut operation.subject]) {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    }
    operation
}

pub(crate) fn interrupt(operation: &mut Operation) {
    let text = format!(
        "it was interrupted when broker {} stopped; repeat the command, which continues from the \
         present state",
        operation.broker.unwrap_or_default()
    );
    operation.error = Some(Code::Unavailable.because(text));
    (operation.state, operation.is_interrupted) = (OperationState::Failed, true);
}

/// For an operation of another [`life`].
pub(crate) fn abandon(operation: &mut Operation) {
    interrupt(operation);
    let text = "it is not continued, because the cluster was restored, copied or recovered after it \
                began; `strandline status` says if anything is left to do";
    operation.error = Some(Code::Conflict.because(text));
}
