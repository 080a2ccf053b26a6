//! The operations that this broker runs or has run.
//!
//! An operation is a task with a [`Reporter`], and ends with the broker. What it has changed is in
//! the metadata or the object store, so the same request resumes it on any broker. Its id begins
//! with the broker, which is how the others find it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde_json::Value;
use strandline_admin_api::types::{Operation, OperationKind, OperationState};
use strandline_admin_api::{Code, Endpoint, Name, Reporter, Result, Route};
use strandline_metadata::{Metadata, TenantState};
use strandline_resources::random_bytes;
use strandline_security::{Principal, Tenant};
use tokio_util::sync::CancellationToken;

use super::session::Session;

/// How many operations may run, and how many that have ended are remembered.
#[derive(Debug, Clone, Copy)]
struct Capacity {
    running: usize,
    ended: usize,
}

/// Tenants do not count against the operator's capacity.
const OPERATOR: Capacity = Capacity { running: 32, ended: 100 };
const EACH_TENANT: Capacity = Capacity { running: 4, ended: 10 };
const ALL_TENANTS: Capacity = Capacity { running: 128, ended: 1_000 };

/// Interval between checks of whether the tenant of a running operation is still active.
const TENANT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct Operations {
    /// Oldest first.
    entries: Mutex<VecDeque<Arc<Entry>>>,
    stop: CancellationToken,
}

/// One operation.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) id: String,
    pub(super) reporter: Reporter,
    pub(super) cancel: CancellationToken,
    owner: Principal,
    /// The owner's.
    tenant: Tenant,
    /// Tells that tenant from a later one with its name.
    tenant_created_ms: Option<i64>,
    /// The request that has started it.
    pub(super) route: &'static Route,
    pub(super) request: Value,
}

type Task = BoxFuture<'static, Result<()>>;

impl Entry {
    pub(super) fn new<E: Endpoint>(
        session: &Session,
        request: &E,
        kind: OperationKind,
        subject: String,
    ) -> Self {
        let (state, owner) = (&session.state, session.visitor.principal().clone());
        let id = format!("{}-{:016x}", state.node_id, u64::from_be_bytes(random_bytes()));
        let (tenant, tenant_created_ms) = (session.visitor.tenant().clone(), created_ms(session));
        let operation = Operation {
            id: id.clone(),
            kind,
            subject,
            principal: owner.to_string(),
            tenant: (!tenant.is_none()).then(|| tenant.to_string()),
            started_ms: state.clock.unix_millis(),
            ..Operation::default()
        };
        let (reporter, cancel) = (Reporter::new(operation), CancellationToken::new());
        Self {
            id,
            reporter,
            cancel,
            owner,
            tenant,
            tenant_created_ms,
            route: E::ROUTE,
            request: request.encode(),
        }
    }

    /// Its messages and results can name any topic of its tenant.
    pub(super) fn is_visible(&self, session: &Session, sees_all_topics: bool) -> bool {
        let tenant = session.visitor.tenant();
        if *tenant != self.tenant {
            return tenant.is_none() && sees_all_topics;
        }
        self.tenant_created_ms == created_ms(session)
            && (sees_all_topics || self.owner == *session.visitor.principal())
    }

    /// Starts `work`. `undo` follows a cancellation.
    pub(super) fn start(
        self,
        session: &Session,
        work: Task,
        undo: Option<Task>,
    ) -> Result<Operation> {
        let work = match self.tenant.is_none() {
            true => work,
            false => Box::pin(while_active(session.metadata()?.clone(), self.tenant.clone(), work)),
        };
        let operations = &session.state.operations;
        let mut entries = operations.entries.lock();
        let running: Vec<_> = entries.iter().filter(|of| of.reporter.is_running()).collect();
        // Other work can be watched, or done, by several operations at once.
        let is_move = |entry: &Self| entry.route.name == Name::MoveTier;
        if let Some(rival) = running.iter().find(|of| is_move(of) && is_move(&self)) {
            if rival.request == self.request && rival.is_visible(session, session.sees_all_topics())
            {
                return Ok(rival.reporter.read());
            }
            return Err(Code::Conflict.because(format!(
                "a move to {} is in progress: complete it, or abandon it with --cancel",
                rival.reporter.read().subject
            )));
        }
        let is_own = |of: &Self| of.tenant == self.tenant;
        if self.tenant.is_none() {
            make_room(&mut entries, OPERATOR, is_own)?;
        } else {
            make_room(&mut entries, EACH_TENANT, is_own)?;
            make_room(&mut entries, ALL_TENANTS, |of| !of.tenant.is_none())?;
        }
        let (entry, stop) = (Arc::new(self), operations.stop.clone());
        entries.push_back(Arc::clone(&entry));
        let operation = entry.reporter.read();
        tokio::spawn(stop.run_until_cancelled_owned(entry.run(work, undo)));
        Ok(operation)
    }

    async fn run(self: Arc<Self>, work: Task, undo: Option<Task>) {
        // A cancellation wins, because work that watches for it ends early without an error.
        let done = tokio::select! {
            biased;
            () = self.cancel.cancelled() => None,
            outcome = work => Some(outcome),
        };
        let (outcome, state) = match (done, undo) {
            (Some(outcome), _) => (outcome, OperationState::Succeeded),
            (None, Some(undo)) => (undo.await, OperationState::Cancelled),
            (None, None) => (Ok(()), OperationState::Cancelled),
        };
        self.reporter.update(|operation| {
            operation.state = if outcome.is_ok() { state } else { OperationState::Failed };
            operation.error = outcome.err();
        });
    }
}

impl Operations {
    /// They end with `stop`.
    pub fn new(stop: CancellationToken) -> Self {
        Self { entries: Mutex::default(), stop }
    }

    pub(super) fn all(&self) -> Vec<Arc<Entry>> {
        self.entries.lock().iter().cloned().collect()
    }
}

/// When the visitor's tenant was created, if it has an entry.
fn created_ms(session: &Session) -> Option<i64> {
    let topology = session.metadata().ok()?.topology();
    topology.tenant(session.visitor.tenant().name()).map(|tenant| tenant.created_ms)
}

/// Does a tenant's work, unless the tenant is suspended or deleted first.
async fn while_active(metadata: Metadata, tenant: Tenant, mut work: Task) -> Result<()> {
    while metadata.topology().tenant_state(tenant.name()) == TenantState::Active {
        if let Ok(outcome) = tokio::time::timeout(TENANT_CHECK_INTERVAL, &mut work).await {
            return outcome;
        }
    }
    Err(Code::Conflict.because(format!("tenant `{tenant}` was suspended or deleted")))
}

/// Makes room for another operation among those that count.
fn make_room(
    entries: &mut VecDeque<Arc<Entry>>,
    capacity: Capacity,
    counts: impl Fn(&Entry) -> bool,
) -> Result<()> {
    let has_ended = |of: &Arc<Entry>| counts(of) && !of.reporter.is_running();
    let ended = entries.iter().filter(|of| has_ended(of)).count();
    if entries.iter().filter(|of| counts(of)).count() - ended >= capacity.running {
        return Err(Code::Conflict.because(format!(
            "this broker runs {} operations already; see: strandline operation list",
            capacity.running
        )));
    }
    if ended >= capacity.ended
        && let Some(oldest) = entries.iter().position(has_ended)
    {
        entries.remove(oldest);
    }
    Ok(())
}

/// The broker that runs an operation.
pub(super) fn broker_of(id: &str) -> Option<i32> {
    id.split_once('-')?.0.parse().ok()
}
