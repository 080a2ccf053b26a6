//! `strandline bench` on three brokers: what it reports is in the topic, and it leaves nothing
//! behind.

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, refuses};
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;

use super::api::{Api, TIMEOUT};

pub(super) fn run(api: &Api, bootstrap: &str) -> Result<()> {
    let before = api.column("/v1/topics", "name")?;
    temporary_topic(bootstrap)?;
    existing_topic(api, bootstrap)?;
    interrupted(bootstrap)?;
    rejected_batches(bootstrap)?;
    refuses(bench(bootstrap, "--topic absent")?, "UNKNOWN_TOPIC_OR_PARTITION")?;
    refuses(bench(bootstrap, "--in-flight 65")?, "--in-flight must be between 1 and 64")?;
    wait_until("no topic of a run is left", TIMEOUT, || {
        Ok(api.column("/v1/topics", "name")? == before)
    })
}

fn bench(bootstrap: &str, options: &str) -> Result<Cmd> {
    Ok(Broker::command_line()?.args(["bench", "-b", bootstrap]).args(options.split(' ')))
}

/// The report of a short run at a low rate, and its number of acknowledged records.
fn report(bootstrap: &str, options: &str) -> Result<(Value, u64)> {
    let options = format!("--duration 1s --rate 500 --output json {options}");
    let finished = bench(bootstrap, &options)?.finish()?.succeeded()?;
    let report: Value = serde_json::from_str(&finished.stdout)?;
    let records = report["produce"]["records"].as_u64().filter(|records| *records > 0);
    let records = records.with_context(|| format!("no records in {report}"))?;
    Ok((report, records))
}

fn temporary_topic(bootstrap: &str) -> Result<()> {
    let (report, records) = report(bootstrap, "--replication-factor 3 --partitions 3")?;
    ensure!(report["partitions"] == 3 && report["error"].is_null(), "{report}");
    ensure!(report["consume"]["records"] == records, "{report}");
    for side in ["produce", "consume"] {
        let percentile = |name: &str| report[side]["latency_ms"][name].as_f64();
        let latencies = ["p50", "p95", "p99", "p99_9", "max"].map(percentile);
        ensure!(latencies[0] > Some(0.0) && latencies.is_sorted(), "{report}");
    }
    Ok(())
}

/// The second run must not count the records of the first, and both must leave the topic.
fn existing_topic(api: &Api, bootstrap: &str) -> Result<()> {
    api.expect(201, "POST /v1/topics", &json!({ "name": "measured" }))?;
    let (first, written) = report(bootstrap, "--topic measured --produce-only")?;
    ensure!(first["consume"].is_null(), "{first}");
    let (second, records) = report(bootstrap, "--topic measured --record-size 100")?;
    ensure!(second["consume"]["records"] == records, "{second}");
    let offsets = api.column("/v1/topics/measured/partitions", "offsets")?;
    ensure!(offsets[0]["end"] == written + records, "{offsets:?} after {written} and {records}");
    api.expect(204, "DELETE /v1/topics/measured", &Value::Null).map(drop)
}

/// The error follows the lines about the temporary topic.
fn rejected_batches(bootstrap: &str) -> Result<()> {
    let finished = bench(bootstrap, "--set max.message.bytes=2000")?.finish()?;
    let (code, said) = (finished.status.and_then(|status| status.code()), finished.all());
    let names_error = said.trim().lines().last().is_some_and(|l| l.contains("MESSAGE_TOO_LARGE"));
    ensure!(code == Some(1) && names_error, "{code:?}: {said}");
    Ok(())
}

fn interrupted(bootstrap: &str) -> Result<()> {
    let mut process = Process::start("bench", bench(bootstrap, "--duration 1h --rate 500")?)?;
    process.wait_for("it shows progress", TIMEOUT, |line| line.contains("MB/s").then_some(()))?;
    process.signal(Signal::INT)?;
    let status = process.wait_end(TIMEOUT)?;
    let said = process.lines().join("\n");
    ensure!(status.code() == Some(130) && said.contains("result is partial"), "{status}: {said}");
    Ok(())
}
