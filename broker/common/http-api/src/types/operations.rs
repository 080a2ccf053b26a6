//! Long work, which continues without the client that started it.

use super::{Comparison, Cutover, DrillReport, Forgotten, Repair, TenantRestore, Verification};
use crate::page::lists;
use crate::problem::{Code, Problem, Result};
use crate::shape::{choices, objects};

lists! {
    /// Lists the running and recent operations of the cluster, oldest first. Their notes and
    /// results are left out.
    struct ListOperations {
        /// Only those that this broker runs.
        broker: Option<i32>,
    }
}

choices! {
    /// What an operation does.
    enum OperationKind {
        Drain = "drain",
        Replace = "replace",
        Repair = "repair",
        Move = "move",
        Verify = "verify",
        Drill = "drill",
        VerifyLinks = "verify_links",
        Cutover = "cutover",
        Import = "import",
        RestoreTenant = "restore_tenant",
        Forget = "forget",
    }

    /// The state of an operation.
    enum OperationState {
        Running = "running",
        /// It has done all of its work. Its result says what it has found.
        Succeeded = "succeeded",
        Failed = "failed",
        Cancelled = "cancelled",
    }

    /// What progress is counted in.
    enum Unit {
        Objects = "objects",
        Partitions = "partitions",
        Replicas = "replicas",
        Topics = "topics",
    }
}

objects! {
    /// Returns the state of an operation.
    struct GetOperation {
        /// The operation.
        id: String,
        /// Wait up to this long for the operation to end.
        wait_ms: u16 = default,
    }

    /// Cancels an operation, and waits until it has stopped. The user also needs the permissions
    /// that starting it requires.
    struct CancelOperation {
        /// The operation.
        id: String,
    }

    /// Long work. A user sees the operations that it has started, and all others if it may describe
    /// every topic. A tenant's user sees only those of the tenant.
    struct Operation {
        /// Its id, which every broker knows.
        id: String,
        /// What it does.
        kind: OperationKind,
        /// What it works on, for people.
        subject: String,
        /// The user who started it.
        principal: String,
        /// That user's tenant, if it has one.
        tenant: Option<String>,
        /// When it started, in milliseconds since 1970.
        started_ms: i64,
        /// Its state.
        state: OperationState,
        /// The broker that runs it, or has run it last.
        broker: Option<i32>,
        /// Whether it has failed because that broker stopped, and no other one could continue it.
        is_interrupted: bool = default,
        /// How far it is.
        progress: Option<Progress>,
        /// Its latest messages, for people.
        notes: Vec<String>,
        /// The number of earlier messages.
        notes_dropped: usize,
        /// Why it has failed.
        error: Option<Problem>,
        /// The result of `verify`.
        verification: Option<Verification>,
        /// The result of `drill`.
        drill: Option<DrillReport>,
        /// The result of `verify_links`.
        comparison: Option<Comparison>,
        /// The topics of `cutover` and `import`.
        cutover: Option<Cutover>,
        /// The result of `repair`.
        repair: Option<Repair>,
        /// The plan and the result of `restore_tenant`.
        tenant_restore: Option<TenantRestore>,
        /// The result of `forget`.
        forgotten: Option<Forgotten>,
        /// The result of `replace`: the number of partitions that stay assigned to the lost broker,
        /// because only it has their records.
        stranded_partitions: Option<usize>,
    }

    /// How far an operation is.
    struct Progress {
        /// What is counted.
        unit: Unit,
        /// How many are done.
        done: u64,
        /// How many there are, if that is known.
        total: Option<u64>,
        /// The size of those that are done.
        bytes: Option<u64>,
    }
}

impl Operation {
    pub fn is_running(&self) -> bool {
        self.state == OperationState::Running
    }

    /// Why an operation that has ended has not done all of its work.
    pub fn check(&self) -> Result<()> {
        match (self.state, &self.error) {
            (_, Some(problem)) => Err(problem.clone()),
            (OperationState::Succeeded, None) => Ok(()),
            _ => Err(Code::Conflict.because(format!("operation {} was cancelled", self.id))),
        }
    }

    /// Without its notes and results, with which a list would be too large.
    #[must_use]
    pub fn without_details(self) -> Self {
        Self {
            notes: Vec::new(),
            notes_dropped: 0,
            verification: None,
            drill: None,
            comparison: None,
            cutover: None,
            repair: None,
            tenant_restore: None,
            forgotten: None,
            stranded_partitions: None,
            ..self
        }
    }

    /// Its state for people.
    pub fn state_word(&self) -> &'static str {
        if self.is_interrupted { "interrupted" } else { self.state.word() }
    }

    pub fn done(&self) -> u64 {
        self.progress.as_ref().map_or(0, |progress| progress.done)
    }
}

impl Progress {
    pub fn objects(done: u64, bytes: u64) -> Self {
        Self { unit: Unit::Objects, done, total: None, bytes: Some(bytes) }
    }
}
