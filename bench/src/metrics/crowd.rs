//! The latency of 1,000 clients that write single records, at the same rate for every system.

use std::time::Duration;

use anyhow::Result;

use super::produce::PARTITIONS;
use super::{TOPIC, share_of};
use crate::compare::Run;
use crate::load::Crowd;
use crate::raw::paced_durable_writes;
use crate::row::{Row, Target};
use crate::warm::{self, Pass, Running};

/// Records a second from all clients: about half of what Kafka takes on two cores.
const RATE: f64 = 4_000.0;

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    // In a few seconds, one pause of the disk would decide the result.
    let window = Duration::from_secs(if run.quick { 6 } else { 30 });
    let systems = [Running::single(run, &run.strandline)?, Running::single(run, &*run.other)?];
    let connect = |system: &Running| Crowd::connect_in_turn(system.bootstrap(), 1_000);
    let mut crowds = systems.iter().map(connect).collect::<Result<Vec<_>>>()?;
    let pass = |at: usize| {
        let latencies = crowds[at].produce((TOPIC, PARTITIONS), Some(RATE), window)?.latencies;
        Ok(Pass { work: latencies.len() as f64 / 1e6, figure: share_of(&latencies, 0.99) })
    };
    let all = warm::measure(run, &systems.each_ref(), pass, |_| Ok(()))?;
    let disk = share_of(&paced_durable_writes(systems[0].dir.path(), RATE, window)?, 0.99);
    let limits: Vec<f64> = all[1].figures.iter().map(|theirs| theirs + disk).collect();
    let metric = "single records, 1,000 clients, 4,000 a second, p99";
    Ok(vec![all[0].row(
        &all[1..],
        metric,
        "ms",
        |it| &it.figures,
        Target::OfLimitAtMost(1.0, &limits),
    )])
}
