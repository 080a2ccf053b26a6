//! Runs requests against the metadata.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use strandline_admin_api::RegistryRequest;
use strandline_metadata::records::ChangeSchemas;
use strandline_metadata::{Metadata, ProposeError, Refusal, SCHEMA_BYTES_MAX};
use strandline_protocol::clock::Clock;
use strandline_protocol::panics::contain;
use strandline_resources::Blocking;
use strandline_security::{Tenant, TenantTurns, explain_refusal};
use tokio::time::Instant;

use crate::catalog::{Catalog, ParsedSchemas};
use crate::rest::{self, Access, Caller, Decision, Request, State};
use crate::{Code, Error, Result};

/// The requests that are decided at once. Each tenant has at most one of them.
const THREADS: usize = 4;

/// The requests of one tenant that may wait on a broker.
const WAITING_MAX: usize = 200;

/// How long a request waits for an election, and for a moment without concurrent changes.
const TIMEOUT: Duration = Duration::from_secs(10);
const CATCH_UP_PAUSE: Duration = Duration::from_millis(50);

/// The registries of all tenants, on one broker. Clones share their state.
#[derive(Debug, Clone)]
pub struct Registry(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    metadata: Metadata,
    clock: Arc<dyn Clock>,
    is_read_only: bool,
    parsed: ParsedSchemas,
    threads: Blocking,
    turns: TenantTurns,
    /// Held while a change of the operator is proposed. A tenant has its turn instead.
    changing: tokio::sync::Mutex<()>,
}

/// The result of a request, and what the audit log needs to know about it.
#[derive(Debug)]
pub struct Answer {
    pub result: Result<Value>,
    /// The right that a change has used, or that a refused request lacks.
    pub audited: Option<Access>,
}

impl Registry {
    /// A read-only replica refuses all changes.
    pub fn new(metadata: Metadata, clock: Arc<dyn Clock>, is_read_only: bool) -> Self {
        Self(Arc::new(Inner {
            metadata,
            clock,
            is_read_only,
            parsed: ParsedSchemas::default(),
            threads: Blocking::new(THREADS),
            turns: TenantTurns::new(WAITING_MAX),
            changing: tokio::sync::Mutex::default(),
        }))
    }

    /// Answers a request of the API, as of a moment after it was made.
    pub async fn handle(&self, caller: Caller, request: RegistryRequest) -> Answer {
        let answered = async {
            let request = Arc::new(Request::read(&caller, request)?);
            // An id keeps its schema, so consumers continue while the cluster has no controller.
            if request.is_for_id() {
                let Decision { result, .. } = self.decide(&caller, &request).await?;
                if result.is_ok() {
                    return Ok(Answer { result, audited: None });
                }
            }
            self.catch_up().await?;
            self.execute(&caller, &request).await
        };
        answered.await.unwrap_or_else(|error| Answer { result: Err(error), audited: None })
    }

    pub(crate) fn metadata(&self) -> &Metadata {
        &self.0.metadata
    }

    pub(crate) fn catalog(&self, tenant: &str) -> Catalog {
        Catalog::new(tenant, self.0.metadata.tables().registries(), &self.0.parsed)
    }

    async fn catch_up(&self) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        while !self.0.metadata.try_catch_up().await {
            if Instant::now() >= deadline {
                let text = "this broker cannot reach a majority of its cluster; try another broker";
                return Err(Code::TimedOut.because(text));
            }
            tokio::time::sleep(CATCH_UP_PAUSE).await;
        }
        Ok(())
    }

    async fn execute(&self, caller: &Caller, request: &Arc<Request>) -> Result<Answer> {
        let (deadline, mut changing) = (Instant::now() + TIMEOUT, None);
        let _turn = self.turn(&caller.tenant).await?;
        loop {
            let Decision { result, access, changes } = self.decide_in_turn(caller, request).await?;
            let Some(first) = changes.first().filter(|_| result.is_ok()) else {
                let is_refused = result.as_ref().is_err_and(|error| error.is(Code::Forbidden));
                return Ok(Answer { result, audited: access.filter(|_| is_refused) });
            };
            if self.0.is_read_only {
                let text = "this is a read-only replica; change schemas in the original cluster";
                return Err(Code::NotPermitted.because(text));
            }
            if request.is_dry_run {
                return Ok(Answer { result, audited: None });
            }
            if changing.is_none() && caller.tenant.is_none() {
                changing = Some(self.0.changing.lock().await);
                if self.catalog(&request.tenant).schemas().revision() + 1 != first.revision {
                    continue;
                }
            }
            match self.propose(changes).await {
                Ok(()) => return Ok(Answer { result, audited: access }),
                Err(ProposeError::Refused(Refusal::SchemaConflict))
                    if Instant::now() < deadline => {}
                Err(error) => return Err(self.not_committed(&request.tenant, &error)),
            }
        }
    }

    async fn turn(&self, tenant: &Tenant) -> Result<impl Sized + use<>> {
        self.0.turns.take(tenant).await.map_err(|error| Code::TooManyRequests.because(error))
    }

    async fn decide(&self, caller: &Caller, request: &Arc<Request>) -> Result<Decision> {
        let _turn = self.turn(&caller.tenant).await?;
        self.decide_in_turn(caller, request).await
    }

    async fn decide_in_turn(&self, caller: &Caller, request: &Arc<Request>) -> Result<Decision> {
        let (this, caller, request) = (self.clone(), caller.clone(), Arc::clone(request));
        let deciding = self.0.threads.run(move || {
            let (catalog, topology) = (this.catalog(&request.tenant), this.0.metadata.topology());
            let state = State { catalog, topology, now_ms: this.0.clock.unix_millis() };
            contain(|| rest::decide(state, &caller, &request))
        });
        deciding
            .await
            .flatten()
            .ok_or_else(|| Code::InvalidSchema.because("the schema cannot be processed"))
    }

    async fn propose(&self, changes: Vec<ChangeSchemas>) -> Result<(), ProposeError> {
        for change in changes {
            self.0.metadata.propose(change).await?;
        }
        Ok(())
    }

    fn not_committed(&self, tenant: &str, error: &ProposeError) -> Error {
        match error {
            ProposeError::Refused(Refusal::LimitExceeded) => Code::NotPermitted.because(format!(
                "the registry is full: a cluster can have {} MiB of schemas, and a tenant a tenth \
                 of that; delete unused subjects permanently",
                SCHEMA_BYTES_MAX >> 20
            )),
            ProposeError::Refused(Refusal::SchemaConflict) | ProposeError::TimedOut => {
                Code::TimedOut.because(format!("{error}; repeat the request"))
            }
            ProposeError::Refused(_) | ProposeError::Level { .. } => {
                let topology = self.0.metadata.topology();
                Code::NotPermitted.because(explain_refusal(&topology, tenant, error))
            }
            ProposeError::TooLarge { .. } => Code::TooLarge.because(error),
            _ => Code::Failed.because(error),
        }
    }
}
