//! Each library writes all three formats, before and after a broker is killed, and reads what all
//! libraries have written.

use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use strandline_harness::broker::Broker;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::parallel;
use strandline_harness::tools::{SERIALIZERS, serializer};

use super::site::{Registry, record_schema};
use crate::suite::Run;
use crate::suites::admin::Api;

const FORMATS: [&str; 3] = ["avro", "protobuf", "json"];

/// A topic with one record.
struct Written {
    format: &'static str,
    topic: String,
    value: Value,
}

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("three"), &[])?.allow("");
    cluster.wait_for_live(NODES.len())?;
    run.check("a schema is visible on all brokers at once", check_visibility(&cluster));
    // Clients try the first address first. It is that of the broker that leads the metadata.
    let mut nodes = NODES;
    let controller = cluster.controller()?;
    nodes.sort_by_key(|node| *node != controller);
    let urls =
        nodes.iter().map(|node| Ok(format!("http://{}/registry", cluster.admin_address(*node)?)));
    let urls = urls.collect::<Result<Vec<_>>>()?.join(",");
    let rounds = ["before", "after"].map(|round| SERIALIZERS.map(|library| topics(library, round)));
    for Written { topic, .. } in rounds.iter().flatten().flatten() {
        command(
            &cluster,
            &format!("topic create {topic} --partitions 1 --config schema.validation=full"),
        )?
        .output()?;
    }
    for (round, topics) in ["with all brokers", "without one"].iter().zip(&rounds) {
        let work: Vec<_> = SERIALIZERS.iter().zip(topics).collect();
        let written = parallel::map(&work, 2, |(library, topics)| {
            write(&cluster, serializer(library, &urls)?, topics)
        });
        for (library, outcome) in SERIALIZERS.iter().zip(written) {
            run.check(format!("{library} writes {round}"), outcome);
        }
        if cluster.live().count() == NODES.len() {
            cluster.kill(controller)?;
        }
    }
    let all: Vec<&Written> = rounds.iter().flatten().flatten().collect();
    let stored = all
        .iter()
        .map(|of| stored(&cluster, of, cluster.admin_address(nodes[1])?))
        .collect::<Result<String>>()?;
    let read = parallel::map(&SERIALIZERS, 2, |library| {
        let lines = serializer(library, &urls)?.input(stored.as_str()).output()?;
        let values = lines.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
        ensure!(values.iter().eq(all.iter().map(|of| &of.value)), "it has read {lines}");
        Ok(())
    });
    for (library, outcome) in SERIALIZERS.iter().zip(read) {
        run.check(format!("{library} reads the records of all"), outcome);
    }
    cluster.stop()
}

/// Registers through each broker in turn, and asks the others without a pause.
fn check_visibility(cluster: &Cluster) -> Result<()> {
    let registry = |node: i32| anyhow::Ok(Registry(Api::new(cluster.admin_address(node)?)));
    for (number, node) in (0..30).zip(NODES.into_iter().cycle()) {
        let schema = record_schema([number]);
        let id = registry(node)?.register("seen-value", &schema)?;
        registry(node % 3 + 1)?.has(&format!("/schemas/ids/{id}/schema"), &schema)?;
        registry((node + 1) % 3 + 1)?
            .has("/subjects/seen-value/versions/latest/schema", &schema)?;
    }
    let racing: Vec<(u64, i32)> = (100..124).zip(NODES.into_iter().cycle()).collect();
    let ids = parallel::map(&racing, 6, |(number, node)| {
        registry(*node)?.register("raced", &record_schema([*number]))
    });
    for ((number, node), id) in racing.into_iter().zip(ids) {
        registry(node)?.has(&format!("/schemas/ids/{}/schema", id?), &record_schema([number]))?;
    }
    registry(1)?.has("/subjects/raced/versions", &json!(Vec::from_iter(1..=24)))
}

fn topics(library: &str, round: &str) -> [Written; 3] {
    FORMATS.map(|format| {
        let topic = format!("{library}-{format}-{round}");
        Written { format, value: json!({ "name": format!("{topic} ä"), "count": -7 }), topic }
    })
}

fn command(cluster: &Cluster, words: &str) -> Result<Cmd> {
    Ok(Broker::command_line()?.args(words.split(' ')).args(["--bootstrap", cluster.bootstrap()]))
}

fn write(cluster: &Cluster, serializer: Cmd, topics: &[Written; 3]) -> Result<()> {
    let line =
        |Written { format, topic, value }: &Written| format!("encode {format} {topic} {value}\n");
    let encoded = serializer.input(topics.iter().map(line).collect::<String>()).output()?;
    ensure!(encoded.lines().count() == topics.len(), "it has printed {encoded}");
    for (Written { topic, .. }, base64) in topics.iter().zip(encoded.lines()) {
        let record = json!({ "value": { "base64": base64 } }).to_string();
        command(cluster, &format!("produce {topic} --input json"))?.input(record).output()?;
    }
    Ok(())
}

/// Checks that `consume` decodes a record, and returns the line with which a library does.
fn stored(
    cluster: &Cluster,
    Written { format, topic, value }: &Written,
    admin: &str,
) -> Result<String> {
    let read = |options: &str| -> Result<Value> {
        let printed = command(cluster, &format!("consume {topic} {options}"))?.output()?;
        serde_json::from_str(&printed).with_context(|| format!("{topic} has {printed:?}"))
    };
    let decoded = read(&format!("--decode --admin {admin}"))?;
    ensure!(decoded == *value, "{topic} has {decoded}");
    let base64 = match read("--output json")?["value"].take() {
        Value::String(text) => BASE64_STANDARD.encode(text),
        binary => binary["base64"].as_str().context("no value")?.to_owned(),
    };
    Ok(format!("decode {format} {topic} {base64}\n"))
}
