//! One operation.

use std::time::Duration;

use futures::future::BoxFuture;
use serde_json::Value;
use strandline_admin_api::types::{Operation, OperationKind, OperationState};
use strandline_admin_api::{Code, Name, Reporter, Result};
use strandline_metadata::records::PutOperation;
use strandline_metadata::{Metadata, StoredOperation, TenantState, Topology};
use strandline_protocol::Uuid;
use tokio_util::sync::CancellationToken;

use crate::record::{Record, abridged};

/// Interval between checks of whether the tenant of a running operation is still active.
const TENANT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A user of the admin API.
#[derive(Debug, Clone)]
pub struct User {
    /// Empty for the operator.
    pub tenant: String,
    /// Such as `User:alice`.
    pub principal: String,
    /// Whether it may describe every topic, or every one of its tenant.
    pub sees_all_topics: bool,
}

/// What an operation does.
pub struct Work {
    run: BoxFuture<'static, Result<()>>,
    undo: Option<BoxFuture<'static, Result<()>>>,
}

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Work")
    }
}

impl Work {
    /// A cancellation drops `run`.
    pub fn new(run: impl Future<Output = Result<()>> + Send + 'static) -> Self {
        Self { run: Box::pin(run), undo: None }
    }

    /// `undo` follows a cancellation.
    #[must_use]
    pub fn undone_by(self, undo: impl Future<Output = Result<()>> + Send + 'static) -> Self {
        Self { undo: Some(Box::pin(undo)), ..self }
    }
}

/// An operation that this broker runs, or the record of one.
#[derive(Debug)]
pub struct Entry {
    /// Its id.
    pub id: String,
    /// Its state.
    pub reporter: Reporter,
    /// Cancels it.
    pub cancel: CancellationToken,
    /// The request that has started it.
    pub route: Name,
    /// The fields of that request. A record has them only if the operation can be continued.
    pub request: Value,
    /// For the changes of the operation. They are refused once another broker has taken it.
    pub metadata: Metadata,
    pub(crate) kind: OperationKind,
    pub(crate) principal: String,
    pub(crate) tenant: String,
    pub(crate) tenant_created_ms: Option<i64>,
    pub(crate) life: String,
    /// Not empty for an operation that excludes others, and that another broker continues.
    pub(crate) lock: String,
    /// The version of its record while it runs here; 0 if it has none.
    pub(crate) version: i32,
}

impl Entry {
    pub(crate) fn new(record: Record, lock: String, version: i32, metadata: &Metadata) -> Self {
        let Record { operation, route, request, tenant_created_ms, life } = record;
        let (id, tenant) = (operation.id.clone(), operation.tenant.clone().unwrap_or_default());
        Self {
            metadata: match version {
                0 => metadata.clone(),
                _ => metadata.fenced_by(&tenant, &id, version),
            },
            kind: operation.kind,
            principal: operation.principal.clone(),
            reporter: Reporter::new(operation),
            cancel: CancellationToken::new(),
            id,
            route,
            request,
            tenant,
            tenant_created_ms,
            life,
            lock,
            version,
        }
    }

    /// `None` if a later version has written a record that this one cannot read.
    pub(crate) fn read(
        stored: &StoredOperation<'_>,
        version: i32,
        metadata: &Metadata,
    ) -> Option<Self> {
        let record = serde_json::from_str(stored.state).ok()?;
        Some(Self::new(record, stored.lock.to_owned(), version, metadata))
    }

    /// Its messages and results can name any topic of its tenant.
    pub fn is_visible(&self, user: &User) -> bool {
        if user.tenant != self.tenant {
            return user.tenant.is_empty() && user.sees_all_topics;
        }
        self.tenant_created_ms == tenant_created_ms(&self.metadata.topology(), &user.tenant)
            && (user.sees_all_topics || self.principal == user.principal)
    }

    /// The command that records `operation` in place of the record with `version`.
    pub(crate) fn record(&self, operation: Operation, version: i32) -> PutOperation {
        let is_running = operation.is_running();
        let record = Record {
            operation: abridged(operation),
            route: self.route,
            request: if self.lock.is_empty() { Value::Null } else { self.request.clone() },
            tenant_created_ms: self.tenant_created_ms,
            life: self.life.clone(),
        };
        PutOperation {
            tenant: self.tenant.as_str().into(),
            id: self.id.as_str().into(),
            version,
            owner: if is_running { self.metadata.incarnation() } else { Uuid::ZERO },
            lock: self.lock.as_str().into(),
            state: serde_json::to_string(&record).expect("all keys are text").into(),
        }
    }

    /// Does the work, and returns the state in which the operation ends.
    pub(crate) async fn perform(&self, Work { run, undo }: Work) -> Result<OperationState> {
        // A cancellation wins, because work that watches for it ends early without an error.
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => {}
            () = self.tenant_stopped() => {
                let text = format!("tenant `{}` was suspended or deleted", self.tenant);
                return Err(Code::Conflict.because(text));
            }
            outcome = run => return outcome.map(|()| OperationState::Succeeded),
        }
        if let Some(undo) = undo {
            undo.await?;
        }
        Ok(OperationState::Cancelled)
    }

    async fn tenant_stopped(&self) {
        if self.tenant.is_empty() {
            return std::future::pending().await;
        }
        while self.metadata.topology().tenant_state(&self.tenant) == TenantState::Active {
            tokio::time::sleep(TENANT_CHECK_INTERVAL).await;
        }
    }

    /// Returns when another broker has changed its record.
    pub(crate) async fn lost(&self) {
        let mut changes = self.metadata.watch();
        while self.metadata.topology().operation_version(&self.tenant, &self.id) <= self.version {
            if changes.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }
}

pub(crate) fn tenant_created_ms(topology: &Topology, tenant: &str) -> Option<i64> {
    topology.tenant(tenant).map(|tenant| tenant.created_ms)
}
