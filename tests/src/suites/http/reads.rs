//! Where reads start, and what becomes of their cursors.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::http::{get_ok, metric_sum};

use super::client::ends_with;
use super::{BROKERS, by_partition, consume, create_topic, ensure_same, fields};
use crate::suite::Run;
use crate::suites::model::now;
use crate::suites::tenants::{OPERATOR, Site, eventually};

const FIRST_TIMESTAMP: i64 = 1_700_000_000_000;

pub(super) fn run(run: &mut Run, site: &Site) {
    run.check("offsets, times and cursors, from disks and from the bucket", starts(site));
    run.check("waiting readers get new records and partitions", waiting(site));
    run.check("a cursor whose records were deleted is gone", emptied(site));
    run.check("a cursor of a recreated topic is gone", recreated(site));
}

/// Writes 30 records to each of two partitions, one millisecond apart.
fn fill(site: &Site, topic: &str) -> Result<()> {
    let record =
        |at: i64| json!({ "partition": at % 2, "value": at, "timestamp": FIRST_TIMESTAMP + at });
    site.http_at(1, OPERATOR).write(topic, &(0..60).map(record).collect::<Vec<_>>())
}

/// Creates and fills a topic, and returns the cursor at its end.
fn filled(site: &Site, topic: &str) -> Result<String> {
    create_topic(site, OPERATOR, topic, 2)?;
    fill(site, topic)?;
    Ok(site.http_at(1, OPERATOR).read_all(topic, "", None)?.cursor)
}

fn starts(site: &Site) -> Result<()> {
    filled(site, "history")?;
    let stored = consume(site, "history")?;
    ensure!(stored.len() == 60);
    compare_starts(site, &stored).context("from the disks")?;
    site.client(OPERATOR, "topic alter history --set tier.local.copy=false")?.output()?;
    site.admin(OPERATOR, "tier offload history")?.output()?;
    let read_bytes = || -> Result<f64> {
        let metrics = BROKERS.into_iter().map(|id| get_ok(site.admin_address(id), "/metrics"));
        metrics.map(|text| Ok(metric_sum(&text?, "strandline_tier_read_bytes_total", &[]))).sum()
    };
    let before = read_bytes()?;
    compare_starts(site, &stored).context("from the bucket")?;
    ensure!(read_bytes()? > before, "nothing was read from the bucket");
    Ok(())
}

fn compare_starts(site: &Site, stored: &[Value]) -> Result<()> {
    let brokers = BROKERS.map(|id| site.http_at(id, OPERATOR));
    for (query, expected) in [
        ("limit=7", stored),
        ("partition=1&offset=25", &stored[55..]),
        (&format!("time={}", FIRST_TIMESTAMP + 57), &[&stored[29..30], &stored[58..]].concat()),
        ("offset=latest", &[]),
        ("time=1h", &[]),
    ] {
        for api in &brokers {
            let read = by_partition(api.read_all("history", query, None)?.records);
            ensure_same(&read, expected).with_context(|| query.to_owned())?;
        }
    }
    // Each event comes from a new stream on the next broker.
    let mut received = Vec::new();
    let mut api = brokers[0].clone();
    for next in brokers.iter().cycle().take(stored.len()) {
        let event = api
            .events("/v1/topics/history/events?offset=earliest")?
            .receive()?
            .context("the stream has ended")?;
        api = next.clone().with(&format!("Last-Event-ID: {}", event.id));
        received.push(event.data);
    }
    ensure_same(&by_partition(received), stored).context("with Last-Event-ID")
}

fn waiting(site: &Site) -> Result<()> {
    let cursor = filled(site, "growing")?;
    let mut events = site.http_at(2, OPERATOR).events("/v1/topics/growing/events?offset=latest")?;
    let poller = site.http_at(3, OPERATOR);
    let poll = std::thread::spawn(move || poller.read_all("growing", "wait=60s", Some(&cursor)));
    site.api(OPERATOR).expect(204, "POST /v1/topics/growing/partitions", &json!({ "total": 3 }))?;
    site.http_at(1, OPERATOR).write("growing", &[json!({ "partition": 2, "value": "new" })])?;
    let mut received = poll.join().ok().context("the poll has panicked")??.records;
    received.extend(events.receive()?.map(|event| event.data));
    ensure_same(&fields(&received, &["value"]), &[json!(["new"]), json!(["new"])])
}

fn emptied(site: &Site) -> Result<()> {
    let behind = filled(site, "emptied")?;
    fill(site, "emptied")?;
    let api = site.http_at(2, OPERATOR);
    let current = api.read_all("emptied", "", Some(&behind))?.cursor;
    site.client(OPERATOR, "topic empty emptied --yes")?.output()?;
    fill(site, "emptied")?;
    ensure!(api.read_all("emptied", "", Some(&current))?.records.len() == 60);
    is_gone(site, "emptied", &behind)
}

fn recreated(site: &Site) -> Result<()> {
    let cursor = filled(site, "again")?;
    let events = site.http_at(2, OPERATOR).events("/v1/topics/again/events?offset=latest")?;
    site.api(OPERATOR).expect(204, "DELETE /v1/topics/again", &Value::Null)?;
    filled(site, "again")?;
    fill(site, "again")?;
    ends_with(events, &["gone", "not_found"])?;
    is_gone(site, "again", &cursor)
}

/// The restored topic gets other records at the offsets of the cursor.
pub(super) fn restored(site: &mut Site) -> Result<()> {
    filled(site, "restored")?;
    eventually(|| site.api(OPERATOR).expect(201, "POST /v1/tier/restore-points", &json!({})))?;
    let at = now().to_string();
    fill(site, "restored")?;
    let cursor = site.http_at(1, OPERATOR).read_all("restored", "", None)?.cursor;
    site.found(BROKERS.len(), &["cluster", "restore", "--yes", "--at", &at])?;
    for _ in 0..2 {
        eventually(|| fill(site, "restored"))?;
    }
    is_gone(site, "restored", &cursor)
}

fn is_gone(site: &Site, topic: &str, cursor: &str) -> Result<()> {
    for api in BROKERS.map(|id| site.http_at(id, OPERATOR)) {
        for route in ["records", "events"] {
            let status = api.status_of(&format!("/v1/topics/{topic}/{route}?cursor={cursor}"))?;
            ensure!(status == 410, "{route}: status {status}");
        }
    }
    Ok(())
}
