//! Removes the replaced values of a compacted topic.

use strandline_admin_api::types::{ForgetValues, Operation, OperationKind};
use strandline_admin_api::{Code, Result};
use strandline_forget::Removal;
use strandline_operations::{Start, Work};

use crate::http::session::Session;

pub(super) async fn forget(cx: &Session, request: ForgetValues) -> Result<Operation> {
    let Some(forgetter) = cx.serving()?.forgetter.clone() else {
        return Err(Code::Conflict.because("this is a read-only replica; ask its cluster"));
    };
    let start = Start::new(&request, OperationKind::Forget, &request.name);
    let is_dry_run = request.dry_run == Some(true);
    let removal = Removal::new(forgetter, request).await?;
    if is_dry_run {
        return Ok(Operation { kind: OperationKind::Forget, ..Operation::default() });
    }
    cx.operate(start, |entry| Work::new(removal.run(entry.reporter.clone()))).await
}
