//! Containers with the volumes and variables of Kafka's images.

use std::os::unix::fs::chown;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::engine::{Engine, Script, TIMEOUT};

fn start(engine: &Engine, name: &str, mut env: Value, mounts: &Value) -> Result<Script> {
    env["STRANDLINE_JOURNAL_PREALLOC"] = json!("16MiB");
    env["STRANDLINE_METADATA_RESERVE"] = json!("16MiB");
    let address = engine.next_address();
    let spec =
        json!({ "env": env, "mounts": mounts, "address": address, "hosts": { name: address } });
    engine.start(name, &engine.unpack("strandline", name)?, spec)
}

/// A record survives when its container is recreated with only the volume at `target`.
pub(super) fn recreated(engine: &Engine, name: &str, target: &str, env: &Value) -> Result<()> {
    let volume = engine.dir.join(format!("{name}-volume"));
    std::fs::create_dir(&volume)?;
    chown(&volume, Some(10_001), None)?;
    let kafkas = volume.join("meta.properties");
    std::fs::write(&kafkas, "version=1\n")?;
    for life in ["first", "second"] {
        let name = format!("{name}-{life}");
        let container = start(engine, &name, env.clone(), &json!([[volume, target, false]]))?;
        container.0.wait_for("ready", TIMEOUT, |line| line.starts_with("ready").then_some(()))?;
        if life == "first" {
            engine.exec(&name, "strandline topic create orders").output()?;
            engine.exec(&name, "strandline produce orders").input("hello\n").output()?;
        }
        let read = engine.exec(&name, "strandline consume orders").output()?;
        ensure!(read == "hello\n", "the {life} container reads {read:?}");
    }
    ensure!(std::fs::read_to_string(kafkas)? == "version=1\n", "Kafka's file has changed");
    Ok(())
}

pub(super) fn zookeeper(engine: &Engine) -> Result<()> {
    let env = json!({ "KAFKA_BROKER_ID": "2", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181" });
    let mut container = start(engine, "with-zookeeper", env, &json!([]))?;
    let is_advice = |line: &str| line.contains("STRANDLINE_CLUSTER_JOIN").then_some(());
    container.0.wait_for("the refusal", TIMEOUT, is_advice)?;
    ensure!(!container.0.wait_end(TIMEOUT)?.success(), "the refusal has status 0");
    Ok(())
}
