//! `connect`: two workers of Kafka Connect copy a file and a table of PostgreSQL, each change exactly once, while one
//! worker and one broker are killed.

use std::fmt::Write as _;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::json;
use strandline_harness::connect::Worker;
use strandline_harness::lines;
use strandline_harness::postgres::{self, Postgres};
use strandline_harness::wire::Wire;

use crate::shared::server::Server;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "connect",
    about: "Kafka Connect: exactly-once sources, Debezium from PostgreSQL, JDBC sink",
    when: When::Full,
    class: Class::Cpu,
    budget_seconds: 300,
    needs: &[Need::Kafka, Need::Streams, Need::Connect],
    inputs: &[],
    run,
};

/// Longest wait until everything is copied, over a worker's and a broker's death.
const TIMEOUT: Duration = Duration::from_secs(120);

const TABLE: &str =
    "create table items (id int primary key, name text, amount bigint, price numeric(10, 2));";

/// The whole table, in one order.
const CONTENTS: &str = "select id, name, amount, price from items order by id";

/// A change is made in so many parts.
const PARTS: u32 = 10;

/// The database that gets the copy.
const COPY: &str = "copy";

fn run(run: &mut Run) -> Result<()> {
    let mut random = run.rng(1);
    Server::each(run, |run, server| {
        let name = format!("source-{}", run.checks());
        let shown = show(run, server, &run.dir().join(name), &mut random);
        run.check("both copies", shown);
        Ok(())
    })
}

fn show(run: &Run, server: &mut Server, source: &Path, random: &mut SmallRng) -> Result<()> {
    std::fs::create_dir(source)?;
    let bootstrap = server.bootstrap();
    let mut copied = Copied::start(source, &bootstrap)?;
    let mut workers =
        [Worker::start(source, "a", &bootstrap)?, Worker::start(source, "b", &bootstrap)?];
    workers.iter_mut().try_for_each(Worker::wait_ready)?;

    let changes = run.amount(300, 5_000);
    copied.change(changes, random)?;
    copied.configure(&mut workers[0])?;
    copied.wait()?;

    let victim = usize::from(!workers[0].runs("lines")?);
    copied.change(changes, random)?;
    workers[victim].kill()?;
    server.interrupt(|| copied.change(changes, random))?;
    workers[victim].start_again()?;
    copied.change(changes, random)?;
    copied.wait()?;
    copied.check_lines(&bootstrap)
}

/// A file and a table that change, and the table's copy.
struct Copied {
    postgres: Postgres,
    file: PathBuf,
    reader: strandline_harness::process::Process,
    lines: u32,
    ids: u32,
}

impl Copied {
    fn start(dir: &Path, bootstrap: &str) -> Result<Self> {
        let postgres = Postgres::start()?;
        postgres.sql(postgres::USER, &format!("{TABLE} create database {COPY};"))?;
        Wire::connect(bootstrap)?.create_topic("lines", 1, &[])?;
        let reader = lines::follow(bootstrap, &["lines"])?;
        let file = dir.join("lines.txt");
        std::fs::write(&file, "")?;
        Ok(Self { postgres, file, reader, lines: 0, ids: 0 })
    }

    /// Starts the connectors.
    fn configure(&self, worker: &mut Worker) -> Result<()> {
        let port = self.postgres.port();
        worker.configure(
            "lines",
            &json!({
                "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
                "exactly.once.support": "required",
                "file": self.file,
                "topic": "lines",
                // It keeps the lines beyond this for itself until the file grows again.
                "batch.size": "1000000",
                "value.converter": "org.apache.kafka.connect.storage.StringConverter",
            }),
        )?;
        worker.configure(
            "changes",
            &json!({
                "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
                "exactly.once.support": "required",
                "plugin.name": "pgoutput",
                "database.hostname": "127.0.0.1",
                "database.port": port.to_string(),
                "database.user": postgres::USER,
                "database.password": "any",
                "database.dbname": postgres::USER,
                "table.include.list": "public.items",
                "topic.prefix": "shop",
            }),
        )?;
        worker.configure(
            "copy",
            &json!({
                "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
                "topics": "shop.public.items",
                "connection.url": format!("jdbc:postgresql://127.0.0.1:{port}/{COPY}"),
                "connection.username": postgres::USER,
                "connection.password": "any",
                "collection.name.format": "items",
                "primary.key.mode": "record_key",
                "insert.mode": "upsert",
                "delete.enabled": "true",
                "schema.evolution": "basic",
                // Finds the topic soon after it was created.
                "consumer.override.metadata.max.age.ms": "1000",
            }),
        )
    }

    /// Appends lines; inserts, updates and deletes rows; bit by bit.
    fn change(&mut self, count: u32, random: &mut SmallRng) -> Result<()> {
        for _ in 0..PARTS {
            let mut text = String::new();
            let mut statements = String::new();
            for _ in 0..count / PARTS {
                writeln!(text, "line {}", self.lines)?;
                self.lines += 1;
                writeln!(statements, "{}", self.statement(random))?;
            }
            OpenOptions::new().append(true).open(&self.file)?.write_all(text.as_bytes())?;
            self.postgres.sql(postgres::USER, &statements)?;
        }
        Ok(())
    }

    fn statement(&mut self, random: &mut SmallRng) -> String {
        let (id, amount) = (random.random_range(0..=self.ids), random.random::<i64>());
        match random.random_range(0..4) {
            0 => format!("delete from items where id = {id};"),
            1 => format!("update items set amount = {amount} where id = {id};"),
            _ => {
                let (new, cents) = (self.ids, random.random_range(0..99_999));
                self.ids += 1;
                format!(
                    "insert into items values ({new}, 'item {new}', {amount}, {cents} / 100.0);"
                )
            }
        }
    }

    /// Waits until both copies are complete.
    fn wait(&self) -> Result<()> {
        let last = format!("line {}", self.lines - 1);
        self.reader.wait_for("all lines were copied", TIMEOUT, |line| {
            lines::Line::parse(line).is_some_and(|line| line.value == last).then_some(())
        })?;
        let deadline = Instant::now() + TIMEOUT;
        let wanted = self.postgres.sql(postgres::USER, CONTENTS)?;
        loop {
            // There is no table before the first row.
            let copy = self.postgres.sql(COPY, CONTENTS).unwrap_or_default();
            if copy == wanted {
                return Ok(());
            }
            let (rows, all) = (copy.lines().count(), wanted.lines().count());
            ensure!(
                Instant::now() < deadline,
                "the copy has other {rows} rows than the {all} of the table"
            );
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    /// Every line once, in order.
    fn check_lines(&self, bootstrap: &str) -> Result<()> {
        let copied = lines::read(bootstrap, &["lines"])?;
        for (number, line) in copied.iter().enumerate() {
            ensure!(line.value == format!("line {number}"), "`{}` at place {number}", line.value);
        }
        ensure!(copied.len() == self.lines as usize, "{} of {} lines", copied.len(), self.lines);
        Ok(())
    }
}
