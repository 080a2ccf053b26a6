//! What Linux and its file systems do differently from what one might expect.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::batch::{TIMESTAMP, batch};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::command::Cmd;
use strandline_harness::http::get_ok;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_harness::{tools, workspace};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::suites::admin::Api;
use crate::suites::crash::image::Image;
use crate::suites::healing::Check;
use crate::suites::healing::site::{FOREVER, TIMEOUT, TOPIC};

pub(super) const CHECKS: &[(&str, Check)] = &[
    ("machine without descriptors", descriptors),
    ("machine with btrfs", btrfs),
    ("machine with a store in a directory", durable_deletions),
];

/// Attaches `strace` to all threads of a broker.
pub(super) fn trace(broker: &mut Broker, arguments: &[String]) -> Result<Process> {
    let attach = format!("--attach={}", broker.process().pid());
    let command = Cmd::new(tools::strace()?).args(["--follow-forks", &attach]).args(arguments);
    let tracer = Process::start("strace", command)?;
    tracer.wait_for("it was attached", TIMEOUT, |line| line.contains("attached").then_some(()))?;
    Ok(tracer)
}

/// Clients take all the connections that they get, and the journal still rolls and reads its files.
fn descriptors(dir: &Path) -> Result<()> {
    const LIMIT: usize = 512;
    const BATCHES: i64 = 200;
    let [kafka, admin] = [free_port()?, free_port()?].map(|port| format!("127.0.0.1:{port}"));
    let settings = format!(
        "listeners=PLAINTEXT://{kafka} admin.listener={admin} tier.url=file://{0}/tier \
         data.dir={0}/data journal.prealloc=16MiB journal.file.size=4MiB metadata.reserve=16MiB \
         memory=128MiB tier.cache.size=4GiB",
        dir.display()
    );
    let command = Broker::command_of(Path::new("prlimit"))
        .arg(format!("--nofile={LIMIT}:{LIMIT}"))
        .arg(workspace::broker_program()?)
        .arg("server")
        .args(settings.split(' ').flat_map(|setting| ["--set", setting]));
    let mut server = Process::start("the server", command)?;
    server.wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))?;
    let mut wire = Wire::connect(&kafka)?;
    wire.create_topic(TOPIC, 1, &[FOREVER])?;
    wire.produce_anywhere(TOPIC, 0, &batch(1, 10, 0))?;
    Api::new(&admin).command(&format!("tier offload {TOPIC}"))?.output()?;
    let read = |wire: &mut Wire, offset| {
        wait_until("a record is read", TIMEOUT, || {
            Ok(!wire.fetch(TOPIC, 0, offset, 1)?.records.is_empty())
        })
    };
    read(&mut wire, 0)?;

    let connect = || Wire::connect(&kafka).and_then(|mut wire| wire.brokers().map(|_| wire)).ok();
    let clients: Vec<_> = std::iter::from_fn(connect).take(LIMIT).collect();
    let browsers = (0..LIMIT / 4).map(|_| std::net::TcpStream::connect(&admin));
    let _browsers = browsers.collect::<Result<Vec<_>, _>>()?;
    ensure!(clients.len() >= LIMIT / 5, "only {} connections", clients.len());
    for seed in 0..BATCHES {
        let (error, _) = wire.produce(TOPIC, 0, &batch(1, 1_000_000, seed.unsigned_abs()))?;
        ensure!(error == 0, "Produce: error {error}");
    }
    (0..=BATCHES).try_for_each(|offset| read(&mut wire, offset))?;
    get_ok(&admin, "/readyz")?;
    ensure!(server.open_files()? < LIMIT - 64, "{} files are open", server.open_files()?);
    ensure!(server.stop(TIMEOUT)?.success(), "the broker has not stopped cleanly");
    Ok(())
}

fn btrfs(dir: &Path) -> Result<()> {
    std::fs::create_dir_all(dir)?;
    let image = Image::create_with(&tools::mkfs_btrfs()?, dir, "btrfs", 2 << 30)?;
    let mut broker = BrokerOptions::new(image.path().join("data")).allow_warnings().start()?;
    let is_warning = |line: &String| line.contains("is not supported: it is btrfs");
    ensure!(broker.lines().iter().any(is_warning), "no warning: {:?}", broker.lines());
    broker.stop()
}

/// The file system is flushed after the last deletion, and before `forget` reports success.
fn durable_deletions(dir: &Path) -> Result<()> {
    // Restore points keep replaced values for this long.
    let mut broker = BrokerOptions::new(dir).set("tier.trash.retention", "2s").start()?;
    let (mut wire, api) = (Wire::connect(broker.bootstrap())?, Api::new(broker.admin()));
    wire.create_topic(TOPIC, 1, &[FOREVER, ("cleanup.policy", "compact")])?;
    for value in ["secret", "replacement"] {
        let mut builder = RecordBatchBuilder::new(Codec::None);
        builder.append(TIMESTAMP, Some(b"key"), Some(value.as_bytes()), &[])?;
        wire.produce_anywhere(TOPIC, 0, &builder.build()?)?;
        api.command("tier snapshot")?.output()?;
    }
    let mut tracer = trace(&mut broker, &["--trace=unlink,unlinkat,syncfs".to_owned()])?;
    let forgotten = api.command(&format!("topic forget {TOPIC} --wait"))?.finish()?;
    tracer.stop(TIMEOUT)?;
    ensure!(forgotten.is_success(), "{}", forgotten.all());
    let calls = tracer.lines();
    let deletion = calls.iter().rposition(|call| call.contains(".tail\""));
    let flush = calls.iter().rposition(|call| call.contains("syncfs("));
    ensure!(deletion.is_some() && flush > deletion, "no flush after the deletions: {calls:#?}");
    broker.stop()
}
