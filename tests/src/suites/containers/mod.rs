//! `containers`: the images, with the compose files and Testcontainers.

mod compose;
mod dockerfile;
pub(super) mod engine;
mod testcontainers;
mod volumes;

use anyhow::Result;
use serde_json::json;

use self::engine::Engine;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "containers",
    about: "the compose files and Testcontainers' start sequences, with the real images",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 150,
    needs: &[Need::Root, Need::Git, Need::Minio, Need::Containers],
    inputs: &["Dockerfile", "compose.yaml", "packaging", "tests/containers"],
    run,
};

fn run(run: &mut Run) -> Result<()> {
    run.check("Dockerfile", dockerfile::check(&run.dir().join("dockerfile")));
    let engine = Engine::open(run.dir())?;
    testcontainers::check(run, &engine);
    for (name, target, env) in [
        ("log-dirs", "/kafka", json!({ "KAFKA_LOG_DIRS": "/kafka/logs" })),
        ("usual-path", "/var/lib/kafka/data", json!({})),
        ("own-path", "/var/lib/strandline", json!({ "KAFKA_LOG_DIRS": "/tmp/kafka-logs" })),
    ] {
        run.check(format!("a volume at {target}"), volumes::recreated(&engine, name, target, &env));
    }
    run.check("a second broker with ZooKeeper is refused", volumes::zookeeper(&engine));
    run.check("compose.yaml", compose::check(&engine, "compose.yaml"));
    run.check("cluster.yaml", compose::check(&engine, "cluster.yaml"));
    Ok(())
}
