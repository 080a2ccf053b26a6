//! What one small request costs a broker. Counts vary much less between runs than times do.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::TOPIC;
use super::produce::PARTITIONS;
use crate::compare::Run;
use crate::load::{Answered, Crowd, create_topic};
use crate::process::{system_calls, usage};
use crate::row::{Row, Target};
use crate::system::System;

const TARGET: (&str, i32) = (TOPIC, PARTITIONS);

const WINDOW: Duration = Duration::from_secs(1);

type Requests = fn(&mut Crowd) -> Result<Answered>;

/// Name, number of clients, and what they send.
const LOADS: [(&str, usize, Requests); 3] = [
    ("produce, one client", 1, |crowd| crowd.produce(TARGET, None, WINDOW)),
    ("produce, 64 clients", 64, |crowd| crowd.produce(TARGET, None, WINDOW)),
    ("fetch, 64 clients", 64, |crowd| crowd.fetch(TARGET, WINDOW)),
];

/// Per request.
struct Cost {
    cpu_micros: f64,
    switches: f64,
    system_calls: f64,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let measured = run.alternate(measure)?;
    let mut rows = Vec::new();
    for (at, (load, clients, _)) in LOADS.into_iter().enumerate() {
        let row = |what, unit, of: fn(&Cost) -> f64, target| {
            Row::of(format!("{load}, {what}"), unit, &measured, |costs| of(&costs[at]), target)
        };
        let less = Target::RatioAtMost(1.0);
        let (switches, calls) =
            if clients == 1 { (Target::AtMost(3.0), Target::AtMost(6.0)) } else { (less, less) };
        rows.extend([
            row("broker CPU", "µs/request", |cost| cost.cpu_micros, less),
            row("context switches", "1/request", |cost| cost.switches, switches),
            row("system calls", "1/request", |cost| cost.system_calls, calls),
        ]);
    }
    Ok(rows)
}

fn measure(system: &dyn System, dir: &Path) -> Result<Vec<Cost>> {
    let mut broker = system.spawn(dir, None)?;
    broker.wait_until_listening()?;
    create_topic(&broker.bootstrap, TOPIC, PARTITIONS)?;
    // Kafka compiles what it runs often.
    let warm_up = WINDOW * if system.is_kafka() { 10 } else { 1 };
    let crowd = |clients| Crowd::connect_in_turn(&broker.bootstrap, clients);
    crowd(64)?.produce(TARGET, None, warm_up)?;
    crowd(64)?.fetch(TARGET, warm_up)?;
    let cost = |(_, clients, requests): (_, _, Requests)| {
        let mut crowd = crowd(clients)?;
        let before = usage(broker.pid())?;
        let count = requests(&mut crowd)?.latencies.len() as f64;
        let after = usage(broker.pid())?;
        // In a window of its own, because counting costs CPU time.
        let (calls, traced) = system_calls(&[broker.pid()], || requests(&mut crowd))?;
        Ok(Cost {
            cpu_micros: after.cpu.saturating_sub(before.cpu).as_secs_f64() * 1e6 / count,
            switches: after.context_switches.saturating_sub(before.context_switches) as f64 / count,
            system_calls: calls as f64 / traced.latencies.len() as f64,
        })
    };
    LOADS.into_iter().map(cost).collect()
}
