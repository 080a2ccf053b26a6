//! Rates, connections and bytes are limited for the whole cluster, pools have a share per tenant,
//! and a suspension locks a tenant out. The clients here ignore throttle times.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use strandline_harness::http::metric_sum;
use strandline_harness::wire::{Body, Wire};
use strandline_protocol::compression::Codec;
use strandline_protocol::{ApiKey, ErrorCode};

use crate::suite::Run;
use crate::suites::model::PASSWORD;
use crate::suites::tenants::kafka::batch;
use crate::suites::tenants::site::{OPERATOR, Site, Store, eventually};

const BROKERS: usize = 3;
const TOPIC: &str = "t";

/// The value of a record, of which each batch has one.
const VALUE_BYTES: usize = 50_000;

pub(super) fn run(run: &mut Run) -> Result<()> {
    let settings = [
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"),
        ("sasl.plain.without.tls", "true"),
        // Segments must not be closed by time.
        ("tier.seal.max.age", "600000"),
    ];
    let mut site = Site::start(&run.dir().join("rates"), BROKERS, Store::Directory, &settings)?;
    run.check("rates hold for all brokers and connections together", rates(&site));
    run.check("a full tenant reads and deletes, and then writes again", stored_bytes(&site));
    run.check("uploads make room under the limit of local bytes", local_bytes(&site));
    run.check("incomplete requests take only their tenant's share", memory_share(&site));
    run.check("a suspension closes connections and keeps the data", suspension(&site));
    run.check("the operator's DENY rules stop an administrator", denial(&site));
    run.check("connections are limited, and those of a dead broker return", connections(&mut site));
    site.check_logs(&[])
}

/// A tenant whose topic has a partition led by each broker.
struct Customer<'a> {
    site: &'a Site,
    name: &'a str,
    /// The leader of each partition.
    leaders: Vec<usize>,
}

impl<'a> Customer<'a> {
    fn create(site: &'a Site, name: &'a str) -> Result<Self> {
        site.create_tenant(name, None)?;
        let create = format!("topic create {TOPIC} --partitions {BROKERS}");
        site.client(&format!("{name}/admin"), &create)?.output()?;
        let leaders = eventually(|| {
            let placements = log_in(site, 1, name)?.placements(TOPIC)?;
            let leaders = placements.iter().map(|of| Ok(usize::try_from(of.leader)?));
            let leaders = leaders.collect::<Result<Vec<_>>>()?;
            ensure!(leaders.len() == BROKERS, "the leaders are {leaders:?}");
            Ok(leaders)
        })?;
        let customer = Self { site, name, leaders };
        customer.on_each_leader(1, |wire, partition| {
            eventually(|| wire.produce_anywhere(TOPIC, partition, &record()?))
        })?;
        Ok(customer)
    }

    /// Runs `clients` for each partition at the same time. Also returns how long they took.
    fn on_each_leader<T: Send>(
        &self,
        clients: usize,
        work: impl Fn(&mut Wire, i32) -> Result<T> + Sync,
    ) -> Result<(Vec<T>, Duration)> {
        let partitions = (0..).zip(&self.leaders).cycle().take(clients * BROKERS);
        let wires = partitions.map(|(at, leader)| Ok((log_in(self.site, *leader, self.name)?, at)));
        let (wires, work) = (wires.collect::<Result<Vec<_>>>()?, &work);
        let began = Instant::now();
        let results = std::thread::scope(|scope| {
            let start = |(mut wire, at): (Wire, i32)| scope.spawn(move || work(&mut wire, at));
            let threads: Vec<_> = wires.into_iter().map(start).collect();
            let ended = threads.into_iter().map(|thread| thread.join().expect("a client panicked"));
            ended.collect::<Result<Vec<T>>>()
        });
        Ok((results?, began.elapsed()))
    }
}

/// Sets limits, and waits until all brokers know them.
fn limit(site: &Site, tenant: &str, limits: &Value) -> Result<()> {
    let path = format!("/v1/tenants/{tenant}");
    site.api(OPERATOR).expect(204, &format!("PATCH {path}"), &json!({ "limits": limits }))?;
    let limits_at = |id| -> Result<Vec<Value>> {
        let tenant = site.api_at(id, OPERATOR).get(&path)?;
        let limits = tenant["limits"].as_array().context("no limits")?;
        Ok(limits.iter().map(|of| of["limit"].clone()).collect())
    };
    eventually(|| {
        let first = limits_at(1)?;
        ensure!(limits_at(2)? == first && limits_at(3)? == first, "the limits differ");
        Ok(())
    })
}

fn log_in(site: &Site, broker: usize, tenant: &str) -> Result<Wire> {
    let mut wire = Wire::connect(site.address(broker))?;
    wire.call(ApiKey::SaslHandshake.code(), 1, &Body::new().string("PLAIN"))?;
    let token = Body::new().bytes(format!("\0{tenant}/admin\0{PASSWORD}").as_bytes());
    let mut answer = wire.call(ApiKey::SaslAuthenticate.code(), 1, &token)?;
    ensure!(answer.i16()? == 0, "{}", answer.string()?);
    Ok(wire)
}

fn is_refused<T>(result: Result<T>, part: &str) -> Result<()> {
    match result {
        Ok(_) => bail!("not refused with `{part}`"),
        Err(error) if format!("{error:#}").contains(part) => Ok(()),
        Err(error) => Err(error.context(format!("expected `{part}`"))),
    }
}

/// Packing cannot shrink it to half, so it is stored with the size that it is sent with.
fn record() -> Result<bytes::Bytes> {
    let mut random = SmallRng::seed_from_u64(0);
    let value: Vec<u8> = (0..VALUE_BYTES).map(|_| random.random_range(b' '..=b'~')).collect();
    batch(Codec::None, &[value])
}

fn metric(site: &Site, broker: usize, name: &str, label: &str) -> Result<f64> {
    let metrics = site.api_at(broker, OPERATOR).send("GET /metrics", "")?.body;
    Ok(metric_sum(&metrics, name, &[label]))
}

/// Each kind of load is eight seconds of its limit. The burst and the last requests account for
/// three of them; a limit per broker or connection would pass in less than three.
fn rates(site: &Site) -> Result<()> {
    let customer = Customer::create(site, "fast")?;
    let rate = (6 * VALUE_BYTES).to_string();
    limit(site, "fast", &json!({ "produce.rate": rate, "consume.rate": rate }))?;
    let check = |what: &str, took: Duration| {
        ensure!(took > Duration::from_secs(5), "{what} took only {took:?}");
        Ok(())
    };
    let (_, took) = customer.on_each_leader(2, |wire, partition| {
        (0..8).try_for_each(|_| wire.produce_anywhere(TOPIC, partition, &record()?).map(drop))
    })?;
    check("writing", took)?;
    let (_, took) = customer.on_each_leader(2, |wire, partition| {
        let mut bytes = 0;
        while bytes < 8 * VALUE_BYTES {
            let fetched = wire.fetch(TOPIC, partition, 0, 1 << 20)?;
            ensure!(fetched.error == 0, "error {}", fetched.error);
            bytes += fetched.records.len();
        }
        Ok(())
    })?;
    check("reading", took)?;
    limit(site, "fast", &json!({ "request.rate": "30" }))?;
    let (_, took) = customer.on_each_leader(2, |wire, _| {
        (0..40).try_for_each(|_| wire.call(ApiKey::ApiVersions.code(), 0, &Body::new()).map(drop))
    })?;
    check("asking", took)
}

fn stored_bytes(site: &Site) -> Result<()> {
    let customer = Customer::create(site, "full")?;
    let (batch, batches) = (record()?, 100);
    limit(site, "full", &json!({ "stored.bytes": (batches * batch.len()).to_string() }))?;
    let (written, _) = customer.on_each_leader(3, |wire, partition| {
        for written in 0..2 * batches {
            match ErrorCode::from_code(wire.produce(TOPIC, partition, &batch)?.0) {
                ErrorCode::None => {}
                ErrorCode::PolicyViolation => return Ok(written),
                error => bail!("{error}"),
            }
        }
        bail!("never refused")
    })?;
    let stored = BROKERS + written.iter().sum::<usize>();
    ensure!((batches..=batches + BROKERS).contains(&stored), "{stored} of {batches} batches");
    let client = site.kafka("full/admin")?;
    is_refused(client.produce(TOPIC, 0, batch.clone()), "limit `stored.bytes`")?;
    customer.on_each_leader(1, |wire, partition| {
        ensure!(!wire.fetch(TOPIC, partition, 0, 1 << 20)?.records.is_empty(), "nothing to read");
        wire.delete_records(TOPIC, partition, -1)
    })?;
    client.produce(TOPIC, 0, batch).map(drop)
}

/// Three times the limit is written, and no broker keeps much more than the limit.
fn local_bytes(site: &Site) -> Result<()> {
    let customer = Customer::create(site, "tiered")?;
    let most = 30 * VALUE_BYTES;
    limit(site, "tiered", &json!({ "local.bytes": most.to_string() }))?;
    customer.on_each_leader(1, |wire, partition| {
        let mut write = || wire.produce_anywhere(TOPIC, partition, &record()?).map(drop);
        (0..30).try_for_each(|_| eventually(&mut write))
    })?;
    for broker in 1..=BROKERS {
        eventually(|| {
            let local = metric(site, broker, "strandline_tenant_local_bytes", "tiered")?;
            ensure!(local < 1.2 * most as f64, "broker {broker} has {local} bytes");
            Ok(())
        })?;
    }
    let values = site.kafka("tiered/admin")?.values(TOPIC, 0)?;
    ensure!(values.len() == 31, "{} records", values.len());
    Ok(())
}

/// Together the requests would need several times the pool.
fn memory_share(site: &Site) -> Result<()> {
    let other = Customer::create(site, "other")?;
    site.create_tenant("slow", None)?;
    let broker = other.leaders[0];
    let begin = |_| {
        let mut wire = log_in(site, broker, "slow")?;
        wire.send_raw(&Body::new().i32(1 << 20).raw(&[0; 140 << 10]).0)?;
        Ok(wire)
    };
    let _waiting = (0..60).map(begin).collect::<Result<Vec<_>>>()?;
    let pool = |name| metric(site, broker, name, "\"requests\"");
    let part = pool("strandline_memory_used_bytes")? / pool("strandline_memory_limit_bytes")?;
    ensure!(part < 0.34, "the tenant holds {part} of the pool");
    log_in(site, broker, "other")?.produce_anywhere(TOPIC, 0, &record()?)?;
    let waits = pool("strandline_memory_waits_total")?;
    ensure!(waits == 0.0, "{waits} requests waited for the pool");
    Ok(())
}

fn suspension(site: &Site) -> Result<()> {
    let customer = Customer::create(site, "late")?;
    let mut parked = Vec::new();
    for (partition, leader) in (0..).zip(&customer.leaders) {
        let mut wire = log_in(site, *leader, "late")?;
        let fetch = Body::new().i32(-1).i32(i32::MAX).i32(1).i32(1 << 20).i8(0);
        let fetch = fetch.i32(1).string(TOPIC).i32(1).i32(partition).i64(1).i32(1 << 20);
        wire.send(ApiKey::Fetch.code(), 4, &fetch)?;
        parked.push(wire);
    }
    site.api(OPERATOR).expect(204, "POST /v1/tenants/late/suspend", &Value::Null)?;
    for wire in &mut parked {
        wire.socket().set_read_timeout(Some(Duration::from_secs(20)))?;
        match wire.receive_raw(&mut [0]) {
            Ok(0) => {}
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => {}
            other => bail!("the connection is not closed: {other:?}"),
        }
    }
    for broker in customer.leaders.iter().copied() {
        is_refused(log_in(site, broker, "late"), "tenant `late` is suspended")?;
        is_refused(site.api_at(broker, "late/admin").get("/v1/topics"), "is suspended")?;
    }
    site.api(OPERATOR).expect(204, "POST /v1/tenants/late/resume", &Value::Null)?;
    let values = eventually(|| site.kafka("late/admin")?.values(TOPIC, 0))?;
    ensure!(values.len() == 1, "{} records", values.len());
    Ok(())
}

fn denial(site: &Site) -> Result<()> {
    let customer = Customer::create(site, "denied")?;
    site.client(OPERATOR, &format!("acl deny denied/* write --topic {TOPIC}"))?.output()?;
    let mut wire = log_in(site, customer.leaders[0], "denied")?;
    eventually(|| {
        let (error, _) = wire.produce(TOPIC, 0, &record()?)?;
        ensure!(error == ErrorCode::TopicAuthorizationFailed.code(), "error {error}");
        Ok(())
    })?;
    ensure!(!wire.fetch(TOPIC, 0, 0, 1 << 20)?.records.is_empty(), "nothing to read");
    Ok(())
}

fn connections(site: &mut Site) -> Result<()> {
    site.create_tenant("many", None)?;
    limit(site, "many", &json!({ "connections": "5" }))?;
    let open = [1, 2, 3, 3, 3].map(|broker| log_in(site, broker, "many"));
    let mut open = open.into_iter().collect::<Result<Vec<_>>>()?;
    for broker in 1..=BROKERS {
        is_refused(log_in(site, broker, "many"), "limit `connections` of 5")?;
    }
    open.remove(0);
    open.push(eventually(|| log_in(site, 2, "many"))?);
    site.kill(3)?;
    for _ in 0..3 {
        open.push(eventually(|| log_in(site, 1, "many"))?);
    }
    is_refused(log_in(site, 1, "many"), "limit `connections` of 5")
}
