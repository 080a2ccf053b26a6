//! Days on which a cluster needs its operator. In each state it tells the truth and names a way out, and that way works.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::broker::{Broker, refuses};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::http;
use strandline_harness::ports::free_pair;
use strandline_harness::process::Process;
use strandline_harness::wire::Wire;

use crate::suite::Run;

/// Longest wait for a state.
const PATIENCE: Duration = Duration::from_secs(30);

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("bad-days"), &[])?;
    run.check("a lost majority is told", no_majority(&mut cluster));
    run.check("a broker that waits refuses clients", waiting(&mut cluster));
    run.check("all brokers come back with other addresses", addresses(&mut cluster));
    run.check("partitions without a leader are named", offline(&mut cluster));
    run.check("a majority is lost for ever", lost_for_ever(&mut cluster));
    run.check("clean stop", cluster.stop());
    Ok(())
}

/// Waits until a broker knows of no leader of the metadata.
fn wait_for_no_controller(cluster: &Cluster, node: i32) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let text = cluster.admin(node, "/metrics").unwrap_or_default();
        let name = "strandline_controller_id";
        if text.contains(name) && http::metric_sum(&text, name, &[]) < 0.0 {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "broker {node} still names a leader of the metadata");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn no_majority(cluster: &mut Cluster) -> Result<()> {
    let survivor = cluster.controller()?;
    for node in NODES.into_iter().filter(|node| *node != survivor) {
        cluster.kill(node)?;
    }
    wait_for_no_controller(cluster, survivor)?;
    let (status, text) = http::get(cluster.admin_address(survivor)?, "/readyz")?;
    ensure!(status == 503 && text.contains("no majority"), "/readyz answers {status}: {text}");
    let page = cluster.ask(survivor, "cluster status")?;
    let down = page.lines().filter(|line| line.split_whitespace().nth(2) == Some("down")).count();
    ensure!(down == 2 && page.contains("strandline cluster recover"), "{page}");
    cluster.kill(survivor)
}

/// Clients go on to the next broker only if the connection is refused.
fn waiting(cluster: &mut Cluster) -> Result<()> {
    let mut first = Process::start("a broker alone", cluster.start_command(NODES[0]))?;
    wait_for_no_controller(cluster, NODES[0])?;
    let connected = TcpStream::connect(cluster.address(NODES[0])?);
    first.kill()?;
    ensure!(connected.is_err(), "it accepts clients and cannot serve them");
    cluster.start_together(&NODES)?;
    cluster.wait_for_live(NODES.len())
}

fn addresses(cluster: &mut Cluster) -> Result<()> {
    for node in NODES {
        cluster.kill(node)?;
    }
    let mut join = Vec::new();
    for node in NODES {
        let address = format!("127.0.0.1:{}", free_pair()?);
        cluster.set(node, "cluster.listener", &address)?;
        join.push(address);
    }
    for node in NODES {
        cluster.set(node, "cluster.join", &join.join(","))?;
    }
    cluster.start_together(&NODES)?;
    cluster.wait_for_live(NODES.len())
}

/// The only broker that has a partition dies.
fn offline(cluster: &mut Cluster) -> Result<()> {
    let victim = NODES[1];
    Wire::connect(cluster.bootstrap())?.create_topic_on("alone", &[victim], &[])?;
    cluster.kill(victim)?;
    cluster.wait_for_live(NODES.len() - 1)?;
    for node in cluster.live() {
        let text = cluster.admin(node, "/metrics")?;
        let count = http::metric_sum(&text, "strandline_partitions_offline", &[]);
        ensure!(count == 1.0, "broker {node} counts {count} partitions without a leader");
        let page = cluster.ask(node, "cluster status")?;
        let is_named = |line: &str| line.contains("no leader") && line.contains("alone-0");
        ensure!(page.lines().any(is_named), "{page}");
    }
    cluster.start_again(victim)?;
    cluster.wait_for_live(NODES.len())?;
    let text = cluster.admin(victim, "/metrics")?;
    let count = http::metric_sum(&text, "strandline_partitions_offline", &[]);
    ensure!(count == 0.0, "{count} partitions have no leader");
    Ok(())
}

/// Two of three directories are gone, and with one of them the only copy of a partition.
fn lost_for_ever(cluster: &mut Cluster) -> Result<()> {
    let [survivor, lost, other] = NODES;
    let mut wire = Wire::connect(cluster.bootstrap())?;
    wire.create_topic("copied", 3, &[])?;
    wire.create_topic_on("single", &[lost], &[])?;
    cluster.wait_for_sync()?;
    cluster.kill(lost)?;
    cluster.kill(other)?;
    let settings = cluster.data().join(format!("node-{survivor}.toml"));
    let without = format!("{lost},{other}");
    let recover = ["cluster", "recover", "--yes", "--lost", &without, "--config"];
    let recover = || Ok::<_, anyhow::Error>(Broker::command_line()?.args(recover).arg(&settings));
    refuses(recover()?, "stop this broker first")?;
    cluster.kill(survivor)?;
    recover()?.output()?;
    cluster.start_again(survivor)?;
    let address = cluster.address(survivor)?;
    Wire::connect(&address)?.create_topic_on("after", &[survivor], &[])?;
    let returned = cluster.start_command(lost).finish()?;
    let said = returned.all();
    ensure!(!returned.is_success() && said.contains("was removed from its cluster"), "{said}");
    for new in [4, 5] {
        cluster.add(new)?;
    }
    let replace = |node: i32, more: &[&str]| {
        let node = node.to_string();
        let command = Broker::command_line()?.args(["cluster", "replace", &node, "-b", &address]);
        command.args(more).finish()
    };
    replace(other, &[])?.succeeded()?;
    let unfinished = replace(lost, &[])?;
    let said = unfinished.all();
    ensure!(!unfinished.is_success(), "it reports success although the broker remains: {said}");
    ensure!(said.contains("single-0") && said.contains("--unclean"), "{said}");
    let said = replace(lost, &["--unclean"])?.succeeded()?.all();
    ensure!(said.contains("moved to other brokers"), "{said}");
    cluster.wait_for_sync()
}
