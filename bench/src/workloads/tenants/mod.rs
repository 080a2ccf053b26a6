//! What tenants cost each other and the broker. There is no counterpart in Apache Kafka.
//!
//! One tenant writes records at a steady pace and reads each back. Its rate and latency are measured
//! alone, and then beside a tenant that does the worst that the plan `small` allows.

mod abuse;
pub(crate) mod http;
pub(crate) mod passwords;
mod rate;
mod site;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_protocol::messages::ProduceRequest;

use self::abuse::{ABUSES, Abuse, REGISTRY_PAGE};
use self::site::Site;
use super::{TOPIC, grouped, share_of};
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{FETCH_VERSION, FETCH_WAIT_MS, batch, fetch_request, frame};
use crate::process::usage;
use crate::row::{Row, Target};
use crate::system::System;

const QUIET: &str = "quiet";

/// Each writes 4 KiB to a partition of its own once per [`PACE`].
const CONNECTIONS: i32 = 4;
const PACE: Duration = Duration::from_millis(10);

/// The time that the other tenant has to use up its burst and fill its shares.
const RAMP_UP: Duration = Duration::from_secs(1);

/// The time after which a tenant counts as idle.
const IDLE_AFTER: Duration = Duration::from_secs(3);

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let (time, idle) = if run.quick { (1, 100) } else { (3, 1_000) };
    let time = Duration::from_secs(time);
    let mut rows =
        run.on_empty_directory(&run.strandline, &mut |_, dir| neighbors(run, dir, time))?;
    rows.extend(run.on_empty_directory(&run.strandline, &mut |_, dir| rate::rows(run, dir))?);
    let mut measure_idle = |_: &dyn System, dir: &Path| idle_tenants(run, dir, idle, time);
    rows.extend(run.on_empty_directory(&run.strandline, &mut measure_idle)?);
    Ok(rows)
}

fn neighbors(run: &Run, dir: &Path, time: Duration) -> Result<Vec<Row>> {
    let names: Vec<String> = (0..ABUSES.len()).map(|at| format!("noisy-{at}")).collect();
    let site = Site::start(&run.strandline, dir, names.iter().map(String::as_str).chain([QUIET]))?;
    site.create_tenant(QUIET, "medium", &json!({}), CONNECTIONS)?;
    let mut quiet = (0..CONNECTIONS).map(|_| site.connect(QUIET)).collect::<Result<Vec<_>>>()?;
    round(&mut quiet, RAMP_UP)?;
    let mut rows = Vec::new();
    for (abuse, tenant) in ABUSES.iter().zip(&names) {
        abuse.prepare(&site, tenant)?;
        let mut measure = || {
            std::thread::scope(|scope| {
                let http = abuse.is_http().then(|| scope.spawn(|| http_round(&site, time)));
                let kafka = round(&mut quiet, time)?;
                anyhow::Ok((
                    kafka,
                    http.map(|it| it.join().expect("a client panicked")).transpose()?,
                ))
            })
        };
        let alone = measure()?;
        let beside = beside(&site, abuse, tenant, measure)?;
        let (rate, p99) = (|of: &[f64]| of.len() as f64, |of: &[f64]| share_of(of, 0.99));
        let http = alone.1.zip(beside.1).map(|both| (" of the registry", both));
        for (of, (alone, beside)) in [("", (alone.0, beside.0))].into_iter().chain(http) {
            eprintln!(
                "  {}: p99{of} {:.2} ms, alone {:.2} ms",
                abuse.name,
                p99(&beside),
                p99(&alone)
            );
            let row = |what: &str, unit, value, target| {
                Row::new(
                    format!("{what}{of} beside a tenant that {}", abuse.name),
                    unit,
                    &[value],
                    &[],
                    target,
                )
            };
            rows.push(row(
                "rate",
                "%",
                100.0 * rate(&beside) / rate(&alone),
                Target::AtLeast(90.0),
            ));
            rows.push(row("p99", "times", p99(&beside) / p99(&alone), Target::AtMost(2.0)));
        }
    }
    Ok(rows)
}

fn beside<T>(
    site: &Site,
    abuse: &Abuse,
    tenant: &str,
    measure: impl FnOnce() -> Result<T>,
) -> Result<T> {
    let (is_over, has_begun) = (AtomicBool::new(false), AtomicBool::new(false));
    let latencies = std::thread::scope(|scope| {
        for _ in 0..abuse.clients {
            scope.spawn(|| abuse.repeat(site, tenant, (&has_begun, &is_over)));
        }
        std::thread::sleep(RAMP_UP);
        let latencies = measure();
        is_over.store(true, Ordering::Relaxed);
        // Closes the connections that the clients are blocked on.
        site.administer(&format!("POST /v1/tenants/{tenant}/suspend"), "").and(latencies)
    })?;
    ensure!(has_begun.into_inner(), "no client of the tenant that {} has logged in", abuse.name);
    Ok(latencies)
}

/// The milliseconds that each request of the quiet tenant to the registry takes.
fn http_round(site: &Site, time: Duration) -> Result<Vec<f64>> {
    let (mut latencies, end) = (Vec::new(), Instant::now() + time);
    while Instant::now() < end {
        let began = Instant::now();
        site.get(QUIET, REGISTRY_PAGE)?;
        latencies.push(began.elapsed().as_secs_f64() * 1e3);
        std::thread::sleep(PACE.saturating_sub(began.elapsed()));
    }
    Ok(latencies)
}

/// The milliseconds from each write of the quiet tenant until it has read the records back.
fn round(quiet: &mut [Connection], time: Duration) -> Result<Vec<f64>> {
    let client = |partition: i32, connection: &mut Connection| {
        let mut write = frame(TOPIC, partition, &batch(1024, 4)?)?;
        let (mut latencies, end) = (Vec::new(), Instant::now() + time);
        while Instant::now() < end {
            let began = Instant::now();
            let id = connection.send(&mut write)?;
            let written = connection.receive::<ProduceRequest>(id, &write)?;
            let written = &written.responses[0].partition_responses[0];
            ensure!(written.error_code == 0, "produce failed: {written:?}");
            let read = fetch_request(TOPIC, [(partition, written.base_offset)], FETCH_WAIT_MS);
            let read = connection.call(&read, FETCH_VERSION)?;
            let mut partitions = read.responses.iter().flat_map(|topic| &topic.partitions);
            let records = partitions.next().and_then(|data| data.records.as_ref());
            ensure!(records.is_some_and(|records| !records.is_empty()), "fetch failed: {read:?}");
            latencies.push(began.elapsed().as_secs_f64() * 1e3);
            std::thread::sleep(PACE.saturating_sub(began.elapsed()));
        }
        Ok(latencies)
    };
    std::thread::scope(|scope| {
        let clients = (0..CONNECTIONS).zip(quiet);
        let clients: Vec<_> = clients.map(|(at, to)| scope.spawn(move || client(at, to))).collect();
        let ended = clients.into_iter().map(|client| client.join().expect("a client panicked"));
        Ok(ended.collect::<Result<Vec<_>>>()?.concat())
    })
}

/// Each tenant has a user, a topic with a record, and an open connection.
fn idle_tenants(run: &Run, dir: &Path, count: usize, time: Duration) -> Result<Vec<Row>> {
    let names: Vec<String> = (0..=count).map(|at| format!("idle-{at}")).collect();
    let site = Site::start(&run.strandline, dir, names.iter().map(String::as_str))?;
    let add = |tenant: &String| {
        site.create_tenant(tenant, "small", &json!({}), 1)?;
        let (mut connection, mut write) =
            (site.connect(tenant)?, frame(TOPIC, 0, &batch(100, 1)?)?);
        let id = connection.send(&mut write)?;
        crate::load::check(&mut connection, id, &write).map(|()| connection)
    };
    let at_rest = || -> Result<(f64, f64)> {
        std::thread::sleep(IDLE_AFTER);
        let before = usage(site.pid())?;
        std::thread::sleep(2 * time);
        let after = usage(site.pid())?;
        let busy = after.cpu.saturating_sub(before.cpu).div_duration_f64(2 * time);
        Ok((after.anonymous_bytes as f64 / 1e6, 100.0 * busy))
    };
    // The first tenant pays for what is allocated once.
    let _first = add(&names[0])?;
    let without = at_rest()?;
    let _connections = names[1..].iter().map(add).collect::<Result<Vec<_>>>()?;
    let with = at_rest()?;
    let row = |what: &str, unit, value, most| {
        let metric = format!("{what} of {} idle tenants", grouped(count));
        Row::new(metric, unit, &[value], &[], Target::AtMost(most))
    };
    Ok(vec![
        row("memory", "MB", with.0 - without.0, 50.0),
        row("CPU", "% of a core", with.1 - without.1, 0.5),
    ])
}
