//! The restore of one tenant.

use std::sync::Arc;

use futures::FutureExt as _;
use strandline_admin_api::types::{Operation, OperationKind, RestoreTenant};
use strandline_admin_api::{Code, Problem, Result};
use strandline_backup::{TenantRestoration, TenantRestoreError};
use strandline_security::Tenant;

use super::stored_topics::problem;
use crate::http::session::Session;
use crate::stages::StoreServices;
use strandline_operations::{Entry, Start, Work};

pub(super) async fn restore(cx: &Session, request: RestoreTenant) -> Result<Operation> {
    // It changes users and ACLs, which needs a login despite `admin.anonymous`.
    cx.visitor.identity()?;
    let store = cx.store()?;
    if !Tenant::is_valid(&request.tenant) {
        return Err(Code::Invalid.because("this is not the name of a tenant"));
    }
    let start = Start::new(&request, OperationKind::RestoreTenant, &request.tenant);
    let start = if request.dry_run { start.unrecorded() } else { start.continued(&request.tenant) };
    cx.operate(start, |entry| restoring(store, entry, request)).await
}

pub(super) fn restoring(store: &StoreServices, entry: &Entry, request: RestoreTenant) -> Work {
    let (topics, metadata) = (Arc::clone(&store.topics), entry.metadata.clone());
    let (reporter, cancel) = (entry.reporter.clone(), entry.cancel.clone());
    let restoring = async move {
        let (topics, metadata, request) = (&*topics, &metadata, &request);
        let restoration =
            TenantRestoration { topics, metadata, request, reporter: &reporter, cancel: &cancel };
        match restoration.run().boxed().await {
            Ok(()) => Ok(true),
            Err(TenantRestoreError::Refused(_)) if cancel.is_cancelled() => Ok(false),
            Err(TenantRestoreError::Failed(error)) => Err(problem(&error)),
            Err(error @ TenantRestoreError::Refused(_)) => Err(Code::Conflict.because(error)),
            Err(error) => Err(Code::Unavailable.because(error)),
        }
    };
    // A cancellation waits for the restore, which does not stop between its changes.
    let restoring = restoring.boxed().shared();
    let undo = restoring.clone().map(|completed: Result<bool, Problem>| match completed? {
        true => Err(Code::Conflict.because("it was too late to cancel: the restore is complete")),
        false => Ok(()),
    });
    Work::new(restoring.map(|completed| completed.map(drop))).undone_by(undo)
}
