//! `evidence`: the brokers' logs alone say why an offset is gone, and who led then.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::batch::batch_at;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::model::persist;
use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "evidence",
    about: "elections and deletions are logged, and those of many partitions share lines",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 20,
    needs: &[],
    inputs: &[],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(120);
const MANY: usize = 500;

fn run(run: &mut Run) -> Result<()> {
    let settings = [("log.retention.check.interval.ms", "200"), ("balancer.enable", "false")];
    let mut cluster = Cluster::start(&run.dir().join("cluster"), &settings)?;
    let mut wire = Wire::connect(cluster.bootstrap())?;
    for (topic, retention, is_tiered) in
        [("kept", "-1", "true"), ("tiered", "1000", "true"), ("local", "1000", "false")]
    {
        let configs = [("retention.ms", retention), ("remote.storage.enable", is_tiered)];
        wire.create_topic_at(topic, &[NODES], &configs)?;
        wire.produce_anywhere(topic, 0, &batch_at(1, 5, 10, 1))?;
    }
    wire.delete_records("kept", 0, 3)?;
    let requested = json!({ "reason": "DeleteRecords by User:ANONYMOUS from 127.0.0.1" });
    run.check("DeleteRecords", expect(&cluster, "kept-0", "0..3", &requested));
    for partition in ["tiered-0", "local-0"] {
        let expired =
            expect(&cluster, partition, "0..5", &json!({ "reason": "retention.ms=1000" }));
        run.check(format_args!("retention of {partition}"), expired);
    }
    run.check("many partitions", many_partitions(&cluster, &mut wire));
    run.check("failover", failover(&mut cluster));
    cluster.stop()
}

fn many_partitions(cluster: &Cluster, wire: &mut Wire) -> Result<()> {
    wire.create_topic_at("many", &vec![[NODES[2]]; MANY], &[])?;
    let mut counts = Vec::new();
    wait_until("each partition is named", TIMEOUT, || {
        let lines = lines(cluster)?.into_iter().filter(|line| line["leader"] == NODES[2]);
        counts = lines.map(|line| line.to_string().matches("many-").count()).collect();
        Ok(counts.iter().sum::<usize>() >= MANY)
    })?;
    ensure!(counts.len() < MANY / 2, "{} lines for {MANY} partitions", counts.len());
    Ok(())
}

fn failover(cluster: &mut Cluster) -> Result<()> {
    cluster.kill(NODES[0])?;
    let leader = persist(|| {
        let leader = Wire::connect(cluster.bootstrap())?.placements("kept")?[0].leader;
        Some(leader).filter(|id| NODES[1..].contains(id)).context("no new leader")
    })?;
    expect(cluster, "kept-0", "..5", &json!({ "leader": leader }))?;
    let controller = persist(|| cluster.controller())?;
    wait_until("the controller is logged", TIMEOUT, || {
        Ok(lines(cluster)?.iter().any(|line| line["controller"] == controller))
    })
}

/// Waits for a line with these fields, which may be about other partitions too.
fn expect(cluster: &Cluster, partition: &str, offsets: &str, fields: &Value) -> Result<()> {
    let fields = fields.as_object().context("an object")?;
    let matches = |line: &Value| {
        let text = line.to_string();
        text.contains(partition)
            && text.contains(offsets)
            && fields.iter().all(|(name, value)| line[name] == *value)
    };
    wait_until("it is logged", TIMEOUT, || Ok(lines(cluster)?.iter().any(matches)))
}

/// The fields of all lines of all brokers.
fn lines(cluster: &Cluster) -> Result<Vec<Value>> {
    let text = std::fs::read_to_string(cluster.data().join("brokers.log"))?;
    let parse = |line: &str| serde_json::from_str::<Value>(&line[line.find('{')?..]).ok();
    Ok(text.lines().filter_map(parse).map(|mut line| line["fields"].take()).collect())
}
