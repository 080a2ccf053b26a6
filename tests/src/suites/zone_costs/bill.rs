//! The estimate before a switch and the report after it, against the requests that a proxy before the
//! bucket has counted, and the bytes that the packet filter has counted between the brokers.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::batch::batch_at;
use strandline_harness::cluster::NODES;
use strandline_harness::network::Network;
use strandline_harness::wire::{Body, Wire, api};

use crate::suites::model::now;
use crate::suites::zones::bucket::Billed;
use crate::suites::zones::site::{Site, set_path};

const TOPIC: &str = "clicks";

/// Enough for most of eight connections. Together they get 1.9 MB/s, and broker 1 leads them all.
const PARTITIONS: i32 = 24;
const RECORD_BYTES: usize = 4_000;
const INTERVAL: Duration = Duration::from_millis(50);

/// More than the producer needs to keep its rate on either path.
const IN_FLIGHT: u32 = 40;

/// The time over which each path is measured.
const MEASURED: Duration = Duration::from_secs(20);

const MONTH_SECONDS: f64 = 30.0 * 86_400.0;

/// The list prices of AWS, for one byte or request.
const BYTE_PRICE: f64 = 0.02 / 1e9;
const PUT_PRICE: f64 = 0.005 / 1e3;
const GET_PRICE: f64 = 0.0004 / 1e3;

/// The counters at one moment.
struct Reading {
    time: Instant,
    bytes: f64,
    billed: Billed,
}

/// What they have counted between two moments, for a month.
#[derive(Debug)]
struct Monthly {
    bytes: f64,
    puts: f64,
    gets: f64,
}

impl Reading {
    fn take(site: &Site, network: &Network) -> Result<Self> {
        let bytes = network.counted_bytes()?;
        Ok(Self { time: Instant::now(), bytes, billed: site.bucket.billed() })
    }

    fn since(&self, start: &Self) -> Monthly {
        let factor = MONTH_SECONDS / (self.time - start.time).as_secs_f64();
        Monthly {
            bytes: (self.bytes - start.bytes) * factor,
            puts: f64::from(self.billed.puts - start.billed.puts) * factor,
            gets: f64::from(self.billed.gets - start.billed.gets) * factor,
        }
    }
}

impl Monthly {
    fn requests(&self) -> f64 {
        self.puts * PUT_PRICE + self.gets * GET_PRICE
    }

    fn cost(&self) -> f64 {
        self.bytes * BYTE_PRICE + self.requests()
    }
}

pub(super) fn check(dir: &Path, connections: &str) -> Result<()> {
    let mut site = Site::start_as_in_a_cloud(dir, connections)?;
    let network = Network::of(&site.cluster)?;
    // The restarts end the connections that are older than the firewall.
    site.cluster.spread_over_zones()?;
    network.count()?;
    let mut wire = Wire::connect(&site.cluster.address(NODES[0])?)?;
    wire.create_topic_at(TOPIC, &[NODES; PARTITIONS as usize], &[])?;
    let is_stopped = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let producer = scope.spawn(|| produce(wire, &is_stopped));
        let compared = compare(&site, &network);
        is_stopped.store(true, Ordering::Relaxed);
        producer.join().expect("the producer does not panic").and(compared)
    })?;
    site.cluster.stop()
}

fn compare(site: &Site, network: &Network) -> Result<()> {
    let measure = || {
        let start = Reading::take(site, network)?;
        std::thread::sleep(MEASURED);
        anyhow::Ok(Reading::take(site, network)?.since(&start))
    };
    let direct = measure()?;
    let estimate = site.cost_row("--zones --by-topic", "topic", TOPIC)?;
    set_path(&site.cluster, TOPIC, "store")?;
    let store = measure()?;
    let traffic = site.cost_row("--zones", "traffic", "replication")?;
    let requests = site.cost_row("--zones", "traffic", "replication_store")?;
    let job = site.cost_row("--by-job", "job", "replication_store")?;
    let total = site.cost_row("", "topic", "(replication-store)")?;
    ensure!(store.bytes < direct.bytes / 2.0, "the bucket is hardly used: {store:?}");
    let number = |row: &Value, column: &str| {
        row[column].as_f64().with_context(|| format!("{row} has no {column}"))
    };
    let reported = number(&traffic, "cost")? + number(&requests, "cost")?;
    for (what, shown, counted) in [
        ("estimated traffic", number(&estimate, "gb_per_month")? * 1e9, direct.bytes),
        ("estimated cost of direct", number(&estimate, "direct")?, direct.cost()),
        ("estimated cost of store", number(&estimate, "store")?, store.cost()),
        ("reported cost", reported, store.cost()),
        ("reported number of writes", number(&job, "puts_per_month")?, store.puts),
        ("reported number of reads", number(&job, "gets_per_month")?, store.gets),
        ("part of the total", number(&total, "total")?, store.requests()),
    ] {
        ensure!(
            (0.8..=1.2).contains(&(shown / counted)),
            "the {what} is {shown:.0} instead of {counted:.0}; counted {direct:?}, then {store:?}"
        );
    }
    Ok(())
}

/// Sends one record to each partition at every interval.
fn produce(mut wire: Wire, is_stopped: &AtomicBool) -> Result<()> {
    let began = Instant::now();
    let mut sent = 0_u32;
    while !is_stopped.load(Ordering::Relaxed) {
        let mut body = Body::new().i16(-1).i16(-1).i32(30_000).i32(1).string(TOPIC).i32(PARTITIONS);
        for partition in 0..PARTITIONS {
            let seed = u64::from(sent) * 100 + u64::from(partition.unsigned_abs());
            body = body.i32(partition).bytes(&batch_at(now(), 1, RECORD_BYTES, seed));
        }
        wire.send(api::PRODUCE, 7, &body)?;
        sent += 1;
        if sent > IN_FLIGHT {
            wire.receive()?;
        }
        std::thread::sleep((INTERVAL * sent).saturating_sub(began.elapsed()));
    }
    Ok(())
}
