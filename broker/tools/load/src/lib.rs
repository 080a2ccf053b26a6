//! The load behind `strandline bench`: writes to a topic of any Kafka-compatible cluster, reads the
//! records back, and measures throughput and latency.
//!
//! The entry point is [`run`]. A *producer* has one connection to each leader, and one *lane* for
//! each request that it may have in flight. A *stream* is what one lane writes to one partition.
//! A lane repeats a batch until it is acknowledged, so a stream has no gaps. A few counters per
//! stream therefore prove that every record was read back, however long the run is.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod batch;
mod consumer;
mod failure;
mod histogram;
mod leaders;
mod ledger;
mod load;
mod measurement;
mod plan;
mod producer;
mod report;
mod schedule;
mod tally;
mod topic;

use anyhow::Result;
use strandline_client::ClientOptions;
use tokio_util::sync::CancellationToken;

use self::leaders::Leaders;
pub use self::plan::{NewTopic, Plan, Topic};
pub use self::report::{Event, Latency, Progress, ReadBack, Report, Throughput};

/// Measures the cluster at `bootstrap`. Cancelling `interrupt` ends the run early, with a partial
/// report. A temporary topic is deleted in every case.
///
/// The run has succeeded only if the report has no `error` and is not `interrupted`.
///
/// # Errors
/// If the plan exceeds a limit, or the load could not start. An interrupt before the start is such
/// an error.
pub async fn run(
    bootstrap: &str,
    options: ClientOptions,
    plan: &Plan,
    interrupt: &CancellationToken,
    mut notify: impl FnMut(Event<'_>),
) -> Result<Report> {
    plan.check()?;
    let run_id: u64 = rand::Rng::next_u64(&mut batch::random());
    let name = match &plan.topic {
        Topic::Existing(name) => name.clone(),
        Topic::Temporary(_) => format!("strandline-bench-{run_id:016x}"),
    };
    let connecting = Leaders::connect(bootstrap, options, name);
    let leaders = measurement::unless_interrupted(interrupt, connecting).await?;
    let Topic::Temporary(new) = &plan.topic else {
        return measurement::run(&leaders, plan, run_id, interrupt, &mut notify).await;
    };
    let (client, name) = (&leaders.client, &leaders.topic);
    let measured = match topic::create(client, name, new).await {
        Ok(()) => {
            notify(Event::Created(name));
            measurement::run(&leaders, plan, run_id, interrupt, &mut notify).await
        }
        // Without a clear answer the topic may exist, and its random name makes it ours.
        Err(error) if topic::may_have_been_created(&error) => Err(error),
        Err(error) => return Err(error),
    };
    match topic::delete(client, name).await {
        Ok(()) => {
            notify(Event::Deleted(name));
            measured
        }
        Err(left) => match measured {
            Ok(report) => Ok(report.with_error(&left)),
            Err(error) => Err(anyhow::anyhow!("{error:#}; {left:#}")),
        },
    }
}
