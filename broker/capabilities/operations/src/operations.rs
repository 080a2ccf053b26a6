//! Starts, runs and finds operations.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde_json::Value;
use strandline_admin_api::types::{Operation, OperationKind, OperationState};
use strandline_admin_api::{Code, Endpoint, Name, Problem, Result};
use strandline_metadata::records::PutOperation;
use strandline_metadata::{Metadata, ProposeError};
use strandline_protocol::clock::Clock;
use strandline_resources::random_bytes;
use strandline_supervisor::{Backoff, Phase, Supervisor};

use crate::entry::{Entry, User, Work, tenant_created_ms};
use crate::record::{Record, interrupt, life};

/// How many operations may run on a broker, and how many that have ended are remembered.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Capacity {
    running: usize,
    pub(crate) ended: usize,
}

/// Tenants do not count against the operator's capacity.
pub(crate) const OPERATOR: Capacity = Capacity { running: 32, ended: 100 };
pub(crate) const EACH_TENANT: Capacity = Capacity { running: 4, ended: 10 };
pub(crate) const ALL_TENANTS: Capacity = Capacity { running: 128, ended: 1_000 };

/// How long a client waits for the metadata to record the start or the end of an operation.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(15));

/// The request for an operation.
#[derive(Debug)]
pub struct Start {
    route: Name,
    request: Value,
    kind: OperationKind,
    subject: String,
    lock: String,
    is_recorded: bool,
}

impl Start {
    /// `subject` is what it works on, for people.
    pub fn new<E: Endpoint>(request: &E, kind: OperationKind, subject: impl Into<String>) -> Self {
        let (route, request) = (E::ROUTE.name, request.encode());
        Self {
            route,
            request,
            kind,
            subject: subject.into(),
            lock: String::new(),
            is_recorded: true,
        }
    }

    /// For a dry run, which only this broker knows. A record would change the metadata, and so
    /// cause a restore point.
    #[must_use]
    pub fn unrecorded(self) -> Self {
        Self { is_recorded: false, ..self }
    }

    /// For an operation that another broker continues. Only one of its kind runs for each `target`,
    /// and its request is stored in the metadata.
    #[must_use]
    pub fn continued(self, target: &str) -> Self {
        Self { lock: lock(self.kind, target), ..self }
    }
}

pub(crate) fn lock(kind: OperationKind, target: &str) -> String {
    format!("{} {target}", kind.word())
}

/// The operations of the cluster, as one broker has them. Clones share them.
#[derive(Debug, Clone)]
pub struct Operations {
    pub(crate) metadata: Metadata,
    pub(crate) supervisor: Supervisor,
    clock: Arc<dyn Clock>,
    is_read_only: bool,
    /// Those that this broker runs or has run, oldest first.
    pub(crate) entries: Arc<Mutex<VecDeque<Arc<Entry>>>>,
}

impl Operations {
    /// Nothing is taken over or marked as interrupted until [`Self::keep`] is called.
    #[must_use]
    pub fn new(
        metadata: Metadata,
        supervisor: Supervisor,
        clock: Arc<dyn Clock>,
        is_read_only: bool,
    ) -> Self {
        Self { metadata, supervisor, clock, is_read_only, entries: Arc::default() }
    }

    /// Whether operations are in the metadata.
    pub fn are_recorded(&self) -> bool {
        !self.is_read_only
    }

    /// Those that this broker runs or has run since its start.
    pub fn local(&self) -> Vec<Arc<Entry>> {
        self.entries.lock().iter().cloned().collect()
    }

    /// The records that the metadata has, or only the one with `id`.
    pub fn recorded(&self, id: Option<&str>) -> Vec<Arc<Entry>> {
        let topology = self.metadata.topology();
        let wanted = topology.operations().filter(|stored| id.is_none_or(|id| id == stored.id));
        wanted.filter_map(|stored| Entry::read(&stored, 0, &self.metadata).map(Arc::new)).collect()
    }

    /// Starts an operation on this broker. If the same one is running already, and only one can,
    /// returns that.
    ///
    /// # Errors
    /// If too many are running, if a conflicting one is, or if it has to be recorded and cannot be.
    pub async fn start(
        &self,
        start: Start,
        user: &User,
        work: impl FnOnce(&Entry) -> Work,
    ) -> Result<Operation> {
        let mut entry = self.prepare(start, user);
        if !entry.lock.is_empty() {
            self.metadata.catch_up().await.map_err(|error| Code::Unavailable.because(error))?;
        }
        if let Some(rival) = self.admit(&entry, user)? {
            return Ok(rival);
        }
        if entry.version > 0 {
            let recording = self.metadata.propose(entry.record(entry.reporter.read(), 0));
            let recorded = tokio::time::timeout(RECORD_TIMEOUT, recording).await;
            if let Err(error) = recorded.unwrap_or(Err(ProposeError::TimedOut)) {
                self.forget(&entry);
                entry = self.without_record(&entry, &error)?;
            }
        }
        let (operation, work, performing) =
            (entry.reporter.read(), work(&entry), Arc::clone(&entry));
        self.run(entry, async move { performing.perform(work).await }.boxed());
        Ok(operation)
    }

    fn prepare(&self, start: Start, user: &User) -> Arc<Entry> {
        let Start { route, request, kind, subject, lock, is_recorded } = start;
        let (topology, broker) = (self.metadata.topology(), self.metadata.broker_id());
        let operation = Operation {
            id: new_id(broker),
            kind,
            subject,
            principal: user.principal.clone(),
            tenant: Some(user.tenant.clone()).filter(|tenant| !tenant.is_empty()),
            started_ms: self.clock.unix_millis(),
            broker: Some(broker),
            ..Operation::default()
        };
        let tenant_created_ms = tenant_created_ms(&topology, &user.tenant);
        let record = Record { operation, route, request, tenant_created_ms, life: life(&topology) };
        let version = (is_recorded && self.are_recorded()).into();
        Arc::new(Entry::new(record, lock, version, &self.metadata))
    }

    /// A check has to work while the metadata does not. It gets another id, because the record may
    /// still arrive.
    fn without_record(&self, entry: &Entry, error: &ProposeError) -> Result<Arc<Entry>> {
        if !entry.lock.is_empty() || error.refusal().is_some() {
            let code = if error.refusal().is_some() { Code::Conflict } else { Code::Unavailable };
            return Err(code.because(format!("the operation was not started: {error}")));
        }
        let record = Record {
            operation: Operation { id: new_id(self.metadata.broker_id()), ..entry.reporter.read() },
            route: entry.route,
            request: entry.request.clone(),
            tenant_created_ms: entry.tenant_created_ms,
            life: entry.life.clone(),
        };
        let entry = Arc::new(Entry::new(record, String::new(), 0, &self.metadata));
        self.entries.lock().push_back(Arc::clone(&entry));
        Ok(entry)
    }

    /// Adds `entry` to those of this broker, unless it returns the same operation, which is running.
    fn admit(&self, entry: &Arc<Entry>, user: &User) -> Result<Option<Operation>> {
        let recorded = if entry.lock.is_empty() { Vec::new() } else { self.recorded(None) };
        let mut entries = self.entries.lock();
        let has_lock = |other: &&Arc<Entry>| {
            !other.lock.is_empty() && other.lock == entry.lock && other.reporter.is_running()
        };
        if let Some(rival) = entries.iter().chain(&recorded).find(has_lock) {
            let is_same = rival.request == entry.request && rival.is_visible(user);
            return if is_same { Ok(Some(rival.reporter.read())) } else { Err(conflict(rival)) };
        }
        let is_own = |other: &Entry| other.tenant == entry.tenant;
        if entry.tenant.is_empty() {
            make_room(&mut entries, OPERATOR, is_own)?;
        } else {
            make_room(&mut entries, EACH_TENANT, is_own)?;
            make_room(&mut entries, ALL_TENANTS, |other| !other.tenant.is_empty())?;
        }
        entries.push_back(Arc::clone(entry));
        Ok(None)
    }

    pub(crate) fn forget(&self, entry: &Arc<Entry>) {
        self.entries.lock().retain(|other| !Arc::ptr_eq(other, entry));
    }

    /// Runs `work` until it ends, or until another broker takes the operation.
    pub(crate) fn run(&self, entry: Arc<Entry>, work: BoxFuture<'static, Result<OperationState>>) {
        let this = self.clone();
        self.supervisor.spawn("operation", Phase::Clients, async move {
            tokio::select! {
                biased;
                () = entry.lost() => this.give_up(&entry),
                outcome = work => this.end(&entry, outcome).await,
            }
        });
    }

    /// Proposes a record until the metadata answers. Returns false if it is refused, which it also is
    /// if an attempt that timed out has arrived after all.
    pub(crate) async fn put(&self, record: PutOperation) -> bool {
        let mut retries = RETRIES;
        loop {
            match self.metadata.propose(record.clone()).await {
                Ok(_) => return true,
                Err(error) if error.refusal().is_some() => return false,
                Err(_) => retries.wait().await,
            }
        }
    }

    /// Wakes those who wait for the end here. They find the record then.
    fn give_up(&self, entry: &Arc<Entry>) {
        self.forget(entry);
        entry.reporter.update(interrupt);
    }

    /// The end is recorded before clients see it, so that they can start the next operation at once.
    async fn end(&self, entry: &Arc<Entry>, outcome: Result<OperationState>) {
        let mut ended = entry.reporter.read();
        (ended.state, ended.error) = match outcome {
            Ok(state) => (state, None),
            Err(problem) => (OperationState::Failed, Some(problem)),
        };
        let record = entry.record(ended.clone(), entry.version);
        let mut recording = Box::pin(async { entry.version == 0 || self.put(record).await });
        let is_recorded = tokio::time::timeout(RECORD_TIMEOUT, &mut recording).await;
        // Work fails when its fence closes, which says nothing about its successor.
        if is_recorded == Ok(false) && entry.lost().now_or_never().is_some() {
            return self.give_up(entry);
        }
        entry.reporter.update(|operation| *operation = ended);
        if is_recorded.is_err() {
            recording.await;
        }
    }
}

/// An id begins with the broker, which is how the others find an operation that has no record.
fn new_id(broker: i32) -> String {
    format!("{broker}-{:016x}", u64::from_be_bytes(random_bytes()))
}

/// The broker on which an operation was started.
#[must_use]
pub fn broker_of(id: &str) -> Option<i32> {
    id.split_once('-')?.0.parse().ok()
}

fn conflict(rival: &Entry) -> Problem {
    let Operation { id, subject, .. } = rival.reporter.read();
    Code::Conflict.because(match rival.kind {
        OperationKind::Move => {
            format!("a move to {subject} is in progress: complete it, or abandon it with --cancel")
        }
        _ => format!(
            "another operation is working on {subject}; wait for it with `strandline operation \
             watch {id}`, or cancel it"
        ),
    })
}

/// Makes room for another operation among those that count.
fn make_room(
    entries: &mut VecDeque<Arc<Entry>>,
    capacity: Capacity,
    counts: impl Fn(&Entry) -> bool,
) -> Result<()> {
    let has_ended = |entry: &Arc<Entry>| counts(entry) && !entry.reporter.is_running();
    let ended = entries.iter().filter(|entry| has_ended(entry)).count();
    if entries.iter().filter(|entry| counts(entry)).count() - ended >= capacity.running {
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
