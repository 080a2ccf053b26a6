//! Each kind of operation is running when its broker is killed. The restore of a tenant is in the
//! suite `tenants`.

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::wait::wait_until;

use super::report::{produce, wait_for};
use super::{Site, TIMEOUT};
use crate::suites::admin::Api;

const NONE: Value = Value::Null;

pub(super) fn killed(site: &mut Site) -> Result<()> {
    let topic = json!({ "name": "orders", "partitions": 12, "replication_factor": 3 });
    site.api(1)?.expect(201, "POST /v1/topics", &topic)?;
    let lines: String = (0..600).map(|number| format!("{number:01000}\n")).collect();
    produce(site.cluster.bootstrap(), "orders", &lines)?;
    site.api(1)?.command("tier snapshot")?.output()?;
    moved(site)?;
    interrupted(site)?;
    replaced(site)
}

/// The new store is slow until the broker of the move is dead.
fn moved(site: &mut Site) -> Result<()> {
    let (first, second) = (site.api(1)?, site.api(2)?);
    let proxy = &site.proxy;
    proxy.set_delay_ms(100);
    let url = site.minio.tier("health", "second");
    let url = url.replace(&site.minio.endpoint(), &format!("http://{}", proxy.address()));
    let started = first.expect(202, "POST /v1/tier/move", &json!({ "url": url }))?;
    let path = format!("/v1/operations/{}", started["id"].as_str().context("no id")?);
    wait_until("an object is copied", TIMEOUT, || {
        Ok(first.get(&path)?["progress"]["done"].as_u64() > Some(0))
    })?;
    site.cluster.kill(1)?;
    proxy.set_delay_ms(0);
    let ended = second.ended(&started)?;
    ensure!(ended["state"] == "succeeded" && ended["broker"] != 1, "{ended}");
    let left = second.expect(200, "DELETE /v1/tier/move", &NONE)?;
    ensure!(left["message"] == "no move is in progress", "{left}");
    site.cluster.start_again(1)?;
    site.api(3)?.command("tier drill")?.output()?;
    wait_for(&second, <[Value]>::is_empty)?;
    Ok(())
}

/// A frozen store and source, a quota and a lack of brokers keep these from ending.
fn interrupted(site: &mut Site) -> Result<()> {
    let mut source = BrokerOptions::new(site.dir.join("source")).start()?;
    let (api, other) = (site.api(1)?, site.api(2)?);
    for topic in ["linked", "imported"] {
        Api::new(source.admin()).expect(201, "POST /v1/topics", &json!({ "name": topic }))?;
        produce(source.bootstrap(), topic, "one\n")?;
    }
    api.expect(
        204,
        "PUT /v1/links/old",
        &json!({ "bootstrap": source.bootstrap(), "topics": ["linked"] }),
    )?;
    wait_until("the topic is linked", TIMEOUT, || {
        Ok(!api.column("/v1/linked-topics", "topic")?.is_empty())
    })?;
    // A repair waits for the frozen store only if its partition has an object there. Records without
    // a key can miss any partition of `orders`.
    let topic = json!({ "name": "stored", "partitions": 1, "replication_factor": 3 });
    api.expect(201, "POST /v1/topics", &topic)?;
    produce(site.cluster.bootstrap(), "stored", "one\n")?;
    api.command("tier offload stored")?.output()?;
    let slow = json!({ "user": "ANONYMOUS", "quota": "consumer_byte_rate", "value": 100 });
    api.expect(204, "PATCH /v1/quotas", &slow)?;
    source.process().signal(Signal::STOP)?;
    site.minio.pause()?;
    let (linked, import) = (
        json!({ "topics": ["linked"] }),
        json!({ "bootstrap": source.bootstrap(), "topics": ["imported"] }),
    );
    let requests = [
        ("POST /v1/brokers/3/drain", NONE),
        ("POST /v1/tier/verify", NONE),
        ("POST /v1/tier/drill", NONE),
        ("POST /v1/topics/stored/partitions/0/repair", json!({ "dry_run": true })),
        ("POST /v1/linked-topics/verify", linked.clone()),
        ("POST /v1/linked-topics/cutover", linked),
        ("POST /v1/links/once/import", import),
    ];
    let started = requests.iter().map(|(line, body)| api.expect(202, line, body));
    let started = started.collect::<Result<Vec<_>>>()?;
    site.cluster.kill(1)?;
    site.minio.resume()?;
    source.process().signal(Signal::CONT)?;
    started.iter().try_for_each(|operation| expect_interrupted(&other, operation))?;
    let listed = site.api(3)?.command("operation list")?.output()?;
    ensure!(listed.matches("interrupted").count() == started.len(), "{listed}");
    site.cluster.start_again(1)?;
    other.expect(204, "DELETE /v1/brokers/3/drain", &NONE).map(drop)
}

/// Three replicas do not fit on the two brokers that are left.
fn replaced(site: &mut Site) -> Result<()> {
    site.cluster.wait_for_live(3)?;
    site.cluster.wait_for_sync()?;
    site.cluster.kill(3)?;
    site.cluster.wait_for_live(2)?;
    let started = site.api(1)?.expect(202, "POST /v1/brokers/3/replace", &NONE)?;
    site.cluster.kill(1)?;
    site.cluster.start_again(1)?;
    expect_interrupted(&site.api(2)?, &started)
}

fn expect_interrupted(api: &Api, started: &Value) -> Result<()> {
    let ended = api.ended(started)?;
    ensure!(ended["is_interrupted"] == true && ended["state"] == "failed", "{ended}");
    let watched =
        api.command(&format!("operation watch {}", ended["id"].as_str().context("no id")?))?;
    ensure!(watched.output().is_err(), "an interrupted {} counts as a success", ended["kind"]);
    Ok(())
}
