//! Starts the brokers of a compose file as `docker compose config` resolves it. MinIO is the one of
//! the tests, and Prometheus and Grafana are not started.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::command::Cmd;
use strandline_harness::machine::HUB;
use strandline_harness::minio::Minio;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_harness::{http, tools, workspace};

use super::engine::{Engine, TIMEOUT};

const IMAGE: &str = "under-test";

pub(super) fn check(engine: &Engine, file: &str) -> Result<()> {
    let path = workspace::root().join("packaging/compose").join(file);
    let resolve =
        Cmd::new(tools::compose()?).env("STRANDLINE_IMAGE", IMAGE).arg("--file").arg(path);
    let project: Value =
        serde_json::from_str(&resolve.args(["config", "--format", "json"]).output()?)?;
    for config in project["configs"].as_object().into_iter().flat_map(|all| all.values()) {
        let file = config["file"].as_str();
        ensure!(
            file.is_none_or(|file| std::path::Path::new(file).is_file()),
            "{file:?} is missing"
        );
    }
    let services = project["services"].as_object().context("no services")?;
    let brokers: Vec<_> = services.iter().filter(|(_, it)| it["image"] == IMAGE).collect();
    let mut hosts: BTreeMap<&str, _> =
        brokers.iter().map(|(name, _)| (name.as_str(), engine.next_address())).collect();
    hosts.insert("minio", HUB.to_owned());
    let store =
        services.get("minio").map(|_| Minio::start_in(&engine.dir.join("store"), &engine.network));
    let store = store.transpose()?;
    let start = |(name, service): &(&String, &Value)| {
        let spec = json!({ "env": service["environment"], "address": hosts[name.as_str()], "hosts": hosts });
        engine.start(name, &engine.unpack("strandline", name)?, spec)
    };
    let _containers = brokers.iter().map(start).collect::<Result<Vec<_>>>()?;
    for (name, service) in &brokers {
        let test: Vec<String> = serde_json::from_value(service["healthcheck"]["test"].clone())?;
        let is_healthy = || Ok(engine.exec(name, &test[1..].join(" ")).finish()?.is_success());
        wait_until(&format!("{name} is healthy"), TIMEOUT, is_healthy)?;
        check_ports(&hosts[name.as_str()], service)
            .with_context(|| format!("the ports of {name}"))?;
    }

    let (first, last) = (brokers[0].0, brokers[brokers.len() - 1].0);
    engine.exec(first, "strandline topic create orders").output()?;
    engine.exec(first, "strandline produce orders").input("hello\n").output()?;
    let read = engine.exec(last, "strandline consume orders").output()?;
    ensure!(read == "hello\n", "{last} reads {read:?}");
    if let Some(store) = store {
        engine.exec(first, "strandline tier snapshot").output()?;
        ensure!(
            store.objects("strandline")?.iter().any(|key| key.ends_with(".point")),
            "no restore point"
        );
        let scraped = project["configs"]["prometheus"]["content"].as_str().unwrap_or_default();
        ensure!(
            brokers.iter().all(|(name, _)| scraped.contains(&format!("{name}:9644"))),
            "{scraped}"
        );
    }
    Ok(())
}

/// The first published port is what its listener advertises, and the second has the metrics.
fn check_ports(address: &str, service: &Value) -> Result<()> {
    let [clients, admin] = [0, 1].map(|at| &service["ports"][at]);
    let advertised = Wire::connect(&format!("{address}:{}", clients["target"]))?.brokers()?;
    let published = format!("localhost:{}", clients["published"].as_str().unwrap_or_default());
    ensure!(advertised.values().any(|it| *it == published), "{published} is not in {advertised:?}");
    http::get_ok(&format!("{address}:{}", admin["target"]), "/metrics").map(drop)
}
