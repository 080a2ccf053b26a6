//! Writing a topic to an Iceberg table, beside Apache's Iceberg sink connector. Both read the same
//! JSON records from one Strandline broker, and write Parquet with zstd to a directory.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Map, Value, json};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::{http, tools};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::TOPIC;
use super::produce::{PARTITIONS, load};
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{check, create_topic, frame, produce, set_topic_config};
use crate::process::{cpu_time, only_child, usage};
use crate::row::{Row, Target};
use crate::system::{Broker, admin_address, free_port};

const SOURCE: &str = "events";
const SOURCE_PARTITIONS: i32 = 4;
const TIMEOUT: Duration = Duration::from_secs(1_800);

/// A record has so many numbers and so many texts, which makes about 600 bytes.
const FIELDS: usize = 8;

/// The batches are repeated after so many, which is far more than a compressor can remember.
const DISTINCT_BATCHES: usize = 512;
const RECORDS_PER_BATCH: usize = 400;

/// What a writer has needed for the whole topic.
#[derive(Debug, Clone, Copy)]
struct Cost {
    megabytes_per_second: f64,
    /// With that of the broker.
    cpu_seconds_per_gigabyte: f64,
    resident_megabytes: f64,
}

/// A broker with a store, and a topic of JSON records.
struct Site<'a> {
    dir: &'a Path,
    broker: Broker,
    records: u64,
    bytes: f64,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let (compared, backfilled) = (if run.quick { 1 << 30 } else { 2 << 30 }, 10 << 30);
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for round in 0..run.rounds() {
        run.on_empty_directory(&run.strandline, &mut |_, dir| {
            let site = Site::start(run, dir, compared, &["table.writer.rate=10GiB"])?;
            for is_ours in [round % 2 == 0, round % 2 == 1] {
                if is_ours { ours.push(site.own_writer()?) } else { theirs.push(site.sink()?) }
            }
            Ok(())
        })?;
    }
    let (alone, beside) = run.on_empty_directory(&run.strandline, &mut |_, dir| {
        Site::start(run, dir, backfilled, &[])?.producer_rates(run.rounds(), backfilled / 5)
    })?;
    let row = |metric, unit, value: fn(&Cost) -> f64, target| {
        let values = |costs: &[Cost]| costs.iter().map(value).collect::<Vec<_>>();
        Row::new(metric, unit, &values(&ours), &values(&theirs), target)
    };
    Ok(vec![
        row(
            "JSON to Iceberg, beside Apache's sink",
            "MB/s",
            |of| of.megabytes_per_second,
            Target::RatioAtLeast(3.0),
        ),
        row(
            "JSON to Iceberg: CPU time, with the broker's",
            "s/GB",
            |of| of.cpu_seconds_per_gigabyte,
            Target::RatioAtMost(0.25),
        ),
        row(
            "JSON to Iceberg: the writer's highest memory",
            "MB",
            |of| of.resident_megabytes,
            Target::AtMost(420.0),
        ),
        Row::new(
            "produce during the backfill of a table",
            "MB/s",
            &beside,
            &[],
            Target::OfLimitAtLeast(0.85, &alone),
        ),
    ])
}

impl<'a> Site<'a> {
    fn start(run: &Run, dir: &'a Path, bytes: u64, more: &[&str]) -> Result<Self> {
        let (bootstrap, mut settings) = crate::system::single_settings(dir, None)?;
        settings.push(format!("tier.url={}", dir.join("store").display()));
        settings.extend(
            ["log.retention.check.interval.ms=1000"].iter().chain(more).map(ToString::to_string),
        );
        let mut site = Self {
            dir,
            broker: run.strandline.spawn_with(dir, bootstrap, &settings)?,
            records: 0,
            bytes: 0.0,
        };
        site.broker.wait_until_listening()?;
        create_topic(&site.broker.bootstrap, SOURCE, SOURCE_PARTITIONS)?;
        let of_kind = |prefix: &'static str, kind: &'static str| {
            (0..FIELDS).map(move |at| (format!("{prefix}{at}"), json!({ "type": kind })))
        };
        let properties: Map<_, _> =
            of_kind("number", "integer").chain(of_kind("text", "string")).collect();
        let schema = json!({"schemaType": "JSON", "schema": json!({ "properties": properties }).to_string()});
        site.call(
            &format!("POST /registry/subjects/{SOURCE}-value/versions"),
            &schema.to_string(),
        )?;
        site.set(SOURCE, &[("tier.seal.max.age", "2000"), ("local.retention.ms", "1")])?;
        site.fill(bytes)?;
        wait_until("the records are only in the store", TIMEOUT, || {
            let partitions = site.call(&format!("GET /v1/topics/{SOURCE}/partitions"), "")?;
            Ok(partitions["items"]
                .as_array()
                .into_iter()
                .flatten()
                .all(|of| of["offsets"]["local_start"] == of["offsets"]["end"]))
        })?;
        Ok(site)
    }

    fn fill(&mut self, bytes: u64) -> Result<()> {
        let (mut random, now) = (SmallRng::seed_from_u64(1), SystemClock::default().unix_millis());
        let mut batches = Vec::new();
        for _ in 0..DISTINCT_BATCHES {
            let mut batch = RecordBatchBuilder::new(Codec::None);
            for _ in 0..RECORDS_PER_BATCH {
                batch.append(now, None, Some(record(&mut random).as_bytes()), &[])?;
            }
            batches.push(batch.build()?);
        }
        let mut connection = Connection::open(&self.broker.bootstrap)?;
        for (batch, partition) in batches.iter().cycle().zip((0..SOURCE_PARTITIONS).cycle()) {
            if self.bytes >= bytes as f64 {
                break;
            }
            let mut request = frame(SOURCE, partition, batch)?;
            let id = connection.send(&mut request)?;
            check(&mut connection, id, &request)?;
            (self.records, self.bytes) =
                (self.records + RECORDS_PER_BATCH as u64, self.bytes + batch.len() as f64);
        }
        Ok(())
    }

    fn call(&self, line: &str, body: &str) -> Result<Value> {
        let answer = http::send(&admin_address(self.dir)?, line, &[], body, TIMEOUT)?;
        ensure!(answer.status == 200, "{line}: {}", answer.body);
        Ok(serde_json::from_str(&answer.body)?)
    }

    fn set(&self, topic: &str, configs: &[(&str, &str)]) -> Result<()> {
        let mut connection = Connection::open(&self.broker.bootstrap)?;
        configs
            .iter()
            .try_for_each(|(name, value)| set_topic_config(&mut connection, topic, name, value))
    }

    fn table_rows(&self) -> Result<u64> {
        Ok(self.call("GET /v1/tables", "")?["items"][0]["rows"].as_u64().unwrap_or(0))
    }

    fn own_writer(&self) -> Result<Cost> {
        let before = (Instant::now(), cpu_time(self.broker.pid())?);
        self.set(SOURCE, &[("table.mode", "latest")])?;
        wait_until(
            "the table has all records",
            TIMEOUT,
            || Ok(self.table_rows()? == self.records),
        )?;
        self.cost(only_child(self.broker.pid())?, before)
    }

    /// The time that the worker takes to start is left out.
    fn sink(&self) -> Result<Cost> {
        create_topic(&self.broker.bootstrap, "control-iceberg", 1)?;
        let (rest, warehouse) = (format!("127.0.0.1:{}", free_port()?), self.dir.join("warehouse"));
        let (properties, converter) =
            (self.dir.join("worker.properties"), "org.apache.kafka.connect.json.JsonConverter");
        std::fs::write(
            &properties,
            format!(
                "bootstrap.servers={}\nlisteners=http://{rest}\noffset.storage.file.filename={}\nplugin.discovery=service_load\n\
                 key.converter={converter}\nvalue.converter={converter}\nvalue.converter.schemas.enable=false\nconsumer.max.poll.records=5000\n",
                self.broker.bootstrap,
                self.dir.join("worker.offsets").display()
            ),
        )?;
        let worker =
            Process::start("the Connect worker", tools::iceberg_sink_worker()?.arg(&properties))?;
        wait_until("the worker has started", TIMEOUT, || {
            Ok(http::get_ok(&rest, "/connectors").is_ok())
        })?;
        let config = json!({
            "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector",
            "topics": SOURCE,
            "tasks.max": 2,
            "iceberg.tables": "lake.events",
            "iceberg.tables.auto-create-enabled": true,
            "iceberg.control.commit.interval-ms": 5_000,
            "iceberg.catalog.type": "hadoop",
            "iceberg.catalog.warehouse": warehouse,
        });
        let before = (Instant::now(), cpu_time(self.broker.pid())? + cpu_time(worker.pid())?);
        let (status, body) = http::put(&rest, "/connectors/iceberg/config", &config.to_string())?;
        ensure!(status == 201, "{body}");
        wait_until("the sink's table has all records", TIMEOUT, || {
            ensure!(
                !worker.lines().iter().any(|line| line.contains("ERROR")),
                "{}",
                worker.lines().join("\n")
            );
            Ok(sink_rows(&warehouse.join("lake/events/metadata")) >= Some(self.records))
        })?;
        self.cost(worker.pid(), before)
    }

    fn cost(&self, writer: u32, (began, cpu_before): (Instant, Duration)) -> Result<Cost> {
        let cpu = cpu_time(self.broker.pid())? + cpu_time(writer)? - cpu_before;
        Ok(Cost {
            megabytes_per_second: self.bytes / 1e6 / began.elapsed().as_secs_f64(),
            cpu_seconds_per_gigabyte: cpu.as_secs_f64() / (self.bytes / 1e9),
            resident_megabytes: usage(writer)?.highest_resident_bytes as f64 / 1e6,
        })
    }

    /// The rates of producers to another topic, in turns without and with a backfill.
    fn producer_rates(&self, rounds: usize, bytes: u64) -> Result<(Vec<f64>, Vec<f64>)> {
        create_topic(&self.broker.bootstrap, TOPIC, PARTITIONS)?;
        self.set(
            TOPIC,
            &[("remote.log.delete.on.disable", "true"), ("remote.storage.enable", "false")],
        )?;
        let rate =
            || anyhow::Ok(produce(&self.broker.bootstrap, &load(bytes))?.megabytes_per_second());
        // The first pass pays for files that are not recycled yet.
        rate()?;
        let (mut alone, mut beside) = (Vec::new(), Vec::new());
        for _ in 0..rounds {
            alone.push(rate()?);
            self.set(SOURCE, &[("table.mode", "latest")])?;
            beside.push(rate()?);
            ensure!(
                self.table_rows()? < self.records,
                "the backfill has ended before the producers"
            );
            self.set(SOURCE, &[("table.mode", "none")])?;
        }
        Ok((alone, beside))
    }
}

/// Numbers of all sizes, and texts of which half repeat.
fn record(random: &mut SmallRng) -> String {
    let mut fields = Map::new();
    for at in 0..FIELDS {
        fields.insert(
            format!("number{at}"),
            json!(random.random_range(0..10_i64.pow(at as u32 + 2))),
        );
        let text = match at % 2 {
            0 => format!(
                "/catalog/category-{}/product-details/overview",
                random.random_range(0..500)
            ),
            _ => format!("session-{:032x}", random.random::<u128>()),
        };
        fields.insert(format!("text{at}"), json!(text));
    }
    Value::Object(fields).to_string()
}

/// The rows of a table in Hadoop's catalog.
fn sink_rows(metadata: &Path) -> Option<u64> {
    let version = std::fs::read_to_string(metadata.join("version-hint.text")).ok()?;
    let table: Value = serde_json::from_slice(
        &std::fs::read(metadata.join(format!("v{version}.metadata.json"))).ok()?,
    )
    .ok()?;
    table["snapshots"].as_array()?.last()?["summary"]["total-records"].as_str()?.parse().ok()
}
