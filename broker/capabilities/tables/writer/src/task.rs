//! Runs one task per assigned table, and reports what keeps it from working.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use futures::FutureExt as _;
use object_store::ObjectStore;
use strandline_protocol::clock::SystemClock;
use strandline_table_protocol::{Assignment, Call, Problem, Report, Setup};
use strandline_tiering::{StoreOptions, open_store};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::key_index::KeyIndex;
use crate::limits::Limits;
use crate::reader::Chunk;
use crate::rest_catalog::RestCatalog;
use crate::session::Session;

/// The pause after a failure doubles up to the longer one.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(15);
const LASTING_PAUSE: Duration = Duration::from_secs(3_600);

/// The time between two rounds of maintenance for a table that is off.
const OFF_INTERVAL_MIN: Duration = Duration::from_secs(1);
const OFF_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// A failover or a restart fails a few attempts, which is not worth showing.
const FAILURES_SHOWN: u32 = 4;

pub(crate) const DROP_REMEDY: &str =
    "`strandline table drop` builds a new table from the records that the topic has";

/// An error that lasts until somebody acts. It names the remedy.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Blocked(pub(crate) String);

/// Marks a [`Blocked`] that the owner of the topic cannot solve.
#[derive(Debug, thiserror::Error)]
#[error("it needs the operator")]
struct ForOperator;

/// Marks a [`Blocked`] that takes fetches to find, and that hardly ends without a new assignment.
#[derive(Debug, thiserror::Error)]
#[error("it lasts")]
pub(crate) struct Lasting;

impl Blocked {
    pub(crate) fn for_operator(text: String) -> anyhow::Error {
        anyhow::Error::new(Self(text)).context(ForOperator)
    }

    /// For a table that cannot be continued.
    pub(crate) fn until_dropped(reason: impl std::fmt::Display) -> anyhow::Error {
        Self::for_operator(format!("{reason}. {DROP_REMEDY}"))
    }
}

/// What all tables share.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) broker: Broker,
    pub(crate) limits: Limits,
    pub(crate) catalog: Option<RestCatalog>,
    pub(crate) trash_retention: Duration,
    pub(crate) scratch: PathBuf,
    stores: Mutex<HashMap<String, Arc<dyn ObjectStore>>>,
}

impl Shared {
    pub(crate) async fn store(&self, url: &str) -> Result<Arc<dyn ObjectStore>> {
        let mut stores = self.stores.lock().await;
        if !stores.contains_key(url) {
            let (options, clock) = (StoreOptions::default(), Arc::new(SystemClock::default()));
            stores
                .insert(url.to_owned(), open_store(&url.parse()?, &options, clock).boxed().await?);
        }
        Ok(Arc::clone(&stores[url]))
    }

    pub(crate) async fn report(&self, assignment: &Assignment, report: Report) -> Result<()> {
        self.broker.call(Call::Report(Box::new(assignment.clone()), Box::new(report))).await
    }
}

pub(crate) async fn run_all(broker: Broker, setup: Setup) -> Result<()> {
    let shared = Arc::new(Shared {
        broker,
        limits: Limits::new(setup.threads, setup.bytes_per_second),
        catalog: setup.catalog.map(RestCatalog::new).transpose()?,
        trash_retention: setup.trash_retention,
        scratch: setup.scratch,
        stores: Mutex::default(),
    });
    // By topic id. Dropping a set stops its task.
    let mut running = HashMap::<String, (Assignment, JoinSet<()>)>::new();
    loop {
        let assignments: Vec<Assignment> = shared.broker.call(Call::Assignments).await?;
        let mut former = std::mem::take(&mut running);
        for assignment in assignments {
            let kept = former.remove(&assignment.topic_id).filter(|(of, _)| *of == assignment);
            let task = kept.map_or_else(
                || JoinSet::from_iter([run(Arc::clone(&shared), assignment.clone()).boxed()]),
                |(_, task)| task,
            );
            running.insert(assignment.topic_id.clone(), (assignment, task));
        }
    }
}

/// What outlives a session.
#[derive(Default)]
pub(crate) struct Memory {
    /// It takes a read of the whole table.
    pub(crate) index: Option<KeyIndex>,
    /// Records that a round has failed with. They are tried alone, so that retries fetch nothing.
    pub(crate) failed: Option<Chunk>,
}

async fn run(shared: Arc<Shared>, assignment: Assignment) {
    let (mut failures, mut memory) = (0, Memory::default());
    loop {
        let attempt =
            AssertUnwindSafe(follow(&shared, &assignment, &mut memory, &mut failures).boxed());
        let ended = attempt.catch_unwind().await;
        let Err(error) =
            ended.unwrap_or_else(|_| Err(anyhow!("the writer has panicked; see the broker's log")))
        else {
            return;
        };
        failures += 1;
        let (problem, mut pause) =
            (problem(&error), PAUSE_MAX.min(PAUSE_MIN * (1 << failures.min(8)) / 2));
        if problem.is_blocked || failures >= FAILURES_SHOWN {
            // If this fails, the next failure reports it again.
            let reported = shared
                .report(&assignment, Report { problem: Some(problem), ..Report::default() })
                .await;
            if reported.is_ok() && error.is::<Lasting>() {
                pause = LASTING_PAUSE;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

pub(crate) fn problem(error: &anyhow::Error) -> Problem {
    match error.downcast_ref::<Blocked>() {
        Some(Blocked(text)) => {
            Problem { text: text.clone(), is_blocked: true, is_tenants: !error.is::<ForOperator>() }
        }
        None => Problem { text: format!("{error:#}"), is_blocked: false, is_tenants: false },
    }
}

/// Ends without an error only for a table that is off and has no retention.
async fn follow(
    shared: &Arc<Shared>,
    assignment: &Assignment,
    memory: &mut Memory,
    failures: &mut u32,
) -> Result<()> {
    let mut session = Session::open(shared, assignment).boxed().await?;
    let Some(definition) = &assignment.definition else {
        if session.is_stale {
            session.maintain(&mut memory.index).boxed().await?;
        }
        let Some(retention) = assignment.retention else { return Ok(()) };
        loop {
            session.maintain(&mut memory.index).boxed().await?;
            *failures = 0;
            tokio::time::sleep((retention / 4).clamp(OFF_INTERVAL_MIN, OFF_INTERVAL_MAX)).await;
        }
    };
    loop {
        let began = Instant::now();
        session.probe(definition).boxed().await?;
        let has_more = session.round(definition, memory).boxed().await?;
        if !(has_more && session.is_stale) {
            session.maintain(&mut memory.index).boxed().await?;
        }
        *failures = 0;
        if !has_more {
            tokio::time::sleep_until(began + definition.commit_interval).await;
        }
    }
}
