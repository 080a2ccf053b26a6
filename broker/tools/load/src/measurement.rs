//! The course of a measurement: connect, send, wait for the last records, report.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, anyhow, ensure};
use strandline_client::LATEST;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};
use tokio_util::sync::CancellationToken;

use crate::consumer::{self, Position};
use crate::failure::{explained, retry};
use crate::leaders::{Connections, Leaders};
use crate::load::Load;
use crate::plan::{PARTITIONS_MAX, Plan, Topic};
use crate::producer;
use crate::report::{Event, Progress, Report};

const CONSUMERS_MAX: usize = 16;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// At a fixed rate, records that are overdue at the end are still sent for this long. Without them,
/// the percentiles would miss a stall in the last seconds.
const OVERTIME_MAX: Duration = Duration::from_secs(10);

/// How long the records that are under way get after an interrupt.
const INTERRUPT_TIMEOUT: Duration = Duration::from_secs(2);

/// Records count as missing when the consumers have made no progress for this long.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

const LAG_CHECK_INTERVAL: Duration = Duration::from_millis(5);

type Tasks = JoinSet<Result<()>>;

pub(crate) async fn unless_interrupted<T>(
    interrupt: &CancellationToken,
    step: impl Future<Output = Result<T>>,
) -> Result<T> {
    let result = interrupt.run_until_cancelled(Box::pin(step)).await;
    result.context("interrupted before the first record")?
}

pub(crate) async fn run(
    leaders: &Arc<Leaders>,
    plan: &Plan,
    run_id: u64,
    interrupt: &CancellationToken,
    notify: &mut impl FnMut(Event<'_>),
) -> Result<Report> {
    let clients = unless_interrupted(interrupt, Clients::connect(leaders, plan)).await?;
    let load = Arc::new(Load::start(plan, run_id, Arc::clone(leaders), clients.partitions));
    let (mut lanes, mut consumers) = clients.spawn(&load);
    let mut sent_for = None;
    let work = async {
        while let Some(lane) = lanes.join_next().await {
            lane??;
        }
        sent_for = Some(load.schedule.elapsed());
        catch_up(&load).await;
        Ok::<_, Error>(())
    };
    let result = tokio::select! {
        result = work => result,
        Some(consumer) = consumers.join_next() => consumer.unwrap_or_else(|panic| Err(panic.into())),
        () = stop_in_time(&load, interrupt) => Ok(()),
        () = show_progress(&load, notify) => Ok(()),
    };
    let read_for = load.schedule.elapsed();
    lanes.shutdown().await;
    consumers.shutdown().await;
    let report =
        Report::of(&load, sent_for.unwrap_or(read_for), read_for, interrupt.is_cancelled());
    Ok(match result.and_then(|()| report.verify()) {
        Ok(()) => report,
        Err(error) => report.with_error(&error),
    })
}

/// Stops the sending after the duration or an interrupt. Returns only after an interrupt.
async fn stop_in_time(load: &Load, interrupt: &CancellationToken) {
    let Plan { duration, rate, .. } = load.plan;
    let overtime = if rate.is_some() { duration.min(OVERTIME_MAX) } else { Duration::ZERO };
    interrupt.run_until_cancelled(sleep(duration + overtime)).await;
    load.stop_sending.cancel();
    interrupt.cancelled().await;
    sleep(INTERRUPT_TIMEOUT).await;
}

/// Waits until the consumers have read all that was acknowledged, or have stopped advancing.
async fn catch_up(load: &Load) {
    let (mut least, mut advanced) = (u64::MAX, Instant::now());
    while load.plan.consume && advanced.elapsed() < READ_TIMEOUT {
        let lag = load.tally.lock().ledger.lag();
        if lag == 0 {
            return;
        }
        if lag < least {
            (least, advanced) = (lag, Instant::now());
        }
        sleep(LAG_CHECK_INTERVAL).await;
    }
}

/// Never returns.
async fn show_progress(load: &Load, notify: &mut impl FnMut(Event<'_>)) {
    let mut ticks = interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut shown = Duration::ZERO;
    loop {
        ticks.tick().await;
        let now = load.schedule.elapsed();
        notify(Event::Progress(&Progress::take(load, now, now.saturating_sub(shown))));
        shown = now;
    }
}

/// Producers and consumers that are connected, so that no login counts as latency.
struct Clients {
    partitions: usize,
    producers: Vec<Connections>,
    consumers: Vec<(Connections, Vec<Position>)>,
}

impl Clients {
    async fn connect(leaders: &Leaders, plan: &Plan) -> Result<Self> {
        let ends = ends(leaders, plan).await.map_err(|error| {
            let what = format!("use topic `{}`", leaders.topic);
            explained(error, &what, "the user needs Write and Read on the topic")
        })?;
        let mut producers = Vec::new();
        for _ in 0..plan.connections {
            producers.push(connect(leaders, &ends).await?);
        }
        let count = plan.connections.min(ends.len()).min(CONSUMERS_MAX);
        let mut consumers = Vec::new();
        for index in 0..if plan.consume { count } else { 0 } {
            let positions: Vec<_> = ends.iter().copied().skip(index).step_by(count).collect();
            consumers.push((connect(leaders, &positions).await?, positions));
        }
        Ok(Self { partitions: ends.len(), producers, consumers })
    }

    /// Returns the tasks of the lanes and those of the consumers.
    fn spawn(self, load: &Arc<Load>) -> (Tasks, Tasks) {
        let (mut lanes, mut consumers) = (Tasks::new(), Tasks::new());
        for (connections, positions) in self.consumers {
            consumers.spawn(consumer::run(Arc::clone(load), connections, positions));
        }
        for connections in self.producers.into_iter().map(Arc::new) {
            for _ in 0..load.plan.in_flight {
                lanes.spawn(producer::run(Arc::clone(load), Arc::clone(&connections), lanes.len()));
            }
        }
        (lanes, consumers)
    }
}

/// The end of every partition. Asking for it also waits until the leaders of a new topic are ready.
async fn ends(leaders: &Leaders, plan: &Plan) -> Result<Vec<Position>> {
    let count = match &plan.topic {
        Topic::Temporary(topic) => topic.partitions,
        Topic::Existing(_) => i32::try_from(leaders.describe().await?)?,
    };
    ensure!(
        (1..=PARTITIONS_MAX).contains(&count),
        "it has {count} partitions, but must have between 1 and {PARTITIONS_MAX}"
    );
    let mut ends = Vec::new();
    for partition in 0..count {
        let end = async || Ok(leaders.client.offset_at(&leaders.topic, partition, LATEST).await?);
        let offset =
            retry(end).await?.ok_or_else(|| anyhow!("partition {partition} has no end"))?;
        ends.push(Position { partition, offset });
    }
    retry(async || leaders.describe().await).await?;
    Ok(ends)
}

async fn connect(leaders: &Leaders, positions: &[Position]) -> Result<Connections> {
    let connections = Connections::default();
    for position in positions {
        let attempt = async || {
            let connected = connections.leader(leaders, position.partition).await;
            if connected.is_err() {
                leaders.refresh().await;
            }
            connected
        };
        retry(attempt).await.context("cannot open the connections for the load")?;
    }
    Ok(connections)
}
