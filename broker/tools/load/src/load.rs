//! What the producers and consumers of a run share.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Error, Result};
use parking_lot::Mutex;
use strandline_protocol::clock::SystemClock;
use tokio_util::sync::CancellationToken;

use crate::batch::Values;
use crate::failure::{Retries, retriable};
use crate::leaders::Leaders;
use crate::plan::Plan;
use crate::schedule::Schedule;
use crate::tally::Tally;

/// More than there can be lanes or partitions.
const STREAMS_MAX: usize = 100_000;

#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) plan: Plan,
    pub(crate) run_id: u64,
    pub(crate) leaders: Arc<Leaders>,
    pub(crate) partitions: usize,
    /// Stream `s` is written by lane `s % lanes` to partition `s % partitions`.
    pub(crate) streams: usize,
    pub(crate) values: Values,
    pub(crate) clock: SystemClock,
    pub(crate) schedule: Schedule,
    pub(crate) tally: Mutex<Tally>,
    /// After this, lanes only finish the batches that they have in flight.
    pub(crate) stop_sending: CancellationToken,
}

impl Load {
    /// Starts the clock of the run.
    pub(crate) fn start(
        plan: &Plan,
        run_id: u64,
        leaders: Arc<Leaders>,
        partitions: usize,
    ) -> Self {
        // A common multiple gives every partition the same share of the load.
        let mut multiples = (plan.lanes()..STREAMS_MAX).step_by(plan.lanes());
        let streams = multiples.find(|count| count % partitions == 0).unwrap_or(STREAMS_MAX);
        Self {
            plan: plan.clone(),
            run_id,
            leaders,
            partitions,
            streams,
            values: Values::new(plan.record_bytes, plan.batch_records()),
            clock: SystemClock::default(),
            tally: Mutex::new(Tally::new(streams)),
            stop_sending: CancellationToken::new(),
            schedule: Schedule::start(plan.rate, plan.batch_records(), plan.duration),
        }
    }

    /// Counts a failed attempt and prepares the next one, or returns the error if there is none.
    pub(crate) async fn recover(&self, error: Error, retries: &mut Retries) -> Result<()> {
        if let Some(name) = retriable(&error) {
            *self.tally.lock().errors.entry(name).or_default() += 1;
        }
        retries.pause(error).await?;
        self.leaders.refresh().await;
        Ok(())
    }

    /// Counts the throttle time of a response, and returns how long the client is to wait.
    pub(crate) fn throttled(&self, throttle_time_ms: i32) -> Option<Duration> {
        let milliseconds = u64::try_from(throttle_time_ms).ok().filter(|time| *time > 0)?;
        let mut tally = self.tally.lock();
        tally.throttled_responses += 1;
        tally.throttle_ms_max = tally.throttle_ms_max.max(milliseconds);
        Some(Duration::from_millis(milliseconds))
    }
}
