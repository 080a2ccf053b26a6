//! The steps by which Testcontainers' Kafka modules start a container, as of Java 2.0, Go 0.40,
//! Python 4.15 and Node.js 12.2. Each starts a shell that waits for a script, copies the script in once
//! it knows the mapped port, and waits for a line of the log or for the port.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_harness::batch::batch;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::engine::{Engine, TIMEOUT};
use crate::suite::Run;

const COMMON: &str =
    "KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
    KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1
    KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0";

const KRAFT: &str = "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TC-0:PLAINTEXT
    KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094";

const ZOOKEEPER: &str =
    "KAFKA_BROKER_ID=1 KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT";

const FORMAT: &str = "sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
    echo 'kafka-storage format -t \"$(kafka-storage random-uuid)\"' >> /etc/confluent/docker/configure";

const RUNNING: &str = "Transitioning from RECOVERY to RUNNING";

struct Module {
    name: &'static str,
    /// `NAME=VALUE` words; `{host}` is the container's name.
    variables: &'static [&'static str],
    /// The script, what runs it, and its mode.
    file: (&'static str, &'static str, u32),
    /// What the script does after it has exported the advertised listeners, which end with `others`.
    others: &'static str,
    steps: &'static [&'static str],
    /// `None` if the module waits for the port.
    line: Option<&'static str>,
}

const JAVA: Module = Module {
    name: "java",
    variables: &[
        KRAFT,
        "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094,TC-0://{host}:19092",
    ],
    file: ("/tmp/testcontainers_start.sh", "", 0o777),
    others: "BROKER://{host}:9092,TC-0://{host}:19092",
    steps: &["/etc/kafka/docker/run"],
    line: Some(RUNNING),
};

const PYTHON: Module = Module {
    name: "python",
    variables: &[ZOOKEEPER],
    file: ("/tc-start.sh", "sh", 0o644),
    others: "BROKER://$(hostname -i | cut -d' ' -f1):9092",
    steps: &[
        "echo 'clientPort=2181' > zookeeper.properties",
        "zookeeper-server-start zookeeper.properties &",
        "export KAFKA_ZOOKEEPER_CONNECT='localhost:2181'",
        ". /etc/confluent/docker/bash-config",
        "/etc/confluent/docker/configure",
        "/etc/confluent/docker/launch",
    ],
    line: Some("[KafkaServer id=1] started"),
};

const MODULES: [Module; 6] = [
    JAVA,
    Module { name: "java-confluent", steps: &["/etc/confluent/docker/run"], ..JAVA },
    PYTHON,
    Module {
        name: "python-kraft",
        variables: &[ZOOKEEPER, KRAFT],
        steps: &[FORMAT, "/etc/confluent/docker/configure", "/etc/confluent/docker/launch"],
        line: Some("Kafka Server started"),
        ..PYTHON
    },
    Module {
        name: "go",
        variables: &[
            KRAFT,
            "KAFKA_BROKER_ID=1 KAFKA_REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093",
        ],
        file: ("/usr/sbin/testcontainers_start.sh", "bash", 0o755),
        others: "BROKER://{host}:9092",
        steps: &[
            "source /etc/confluent/docker/bash-config",
            FORMAT,
            "echo '' > /etc/confluent/docker/ensure",
            "/etc/confluent/docker/configure",
            "/etc/confluent/docker/launch",
        ],
        line: Some(RUNNING),
    },
    Module {
        name: "node",
        variables: &[
            KRAFT,
            "KAFKA_BROKER_ID=1 KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false KAFKA_ADVERTISED_LISTENERS=BROKER://localhost:9092",
        ],
        others: "BROKER://{host}:9092",
        steps: &["/etc/confluent/docker/run"],
        line: None,
        ..JAVA
    },
];

pub(super) fn check(run: &mut Run, engine: &Engine) {
    for module in &MODULES {
        run.check(format_args!("Testcontainers: {}", module.name), start(engine, module));
    }
}

fn start(engine: &Engine, module: &Module) -> Result<()> {
    let Module { name, variables, file: (path, shell, mode), others, steps, line } = module;
    let (image, address) =
        (engine.unpack("strandline-testcontainers", name)?, engine.next_address());
    let words = [COMMON, &variables.join(" ")].join(" ").replace("{host}", name);
    let env: BTreeMap<_, _> =
        words.split_whitespace().filter_map(|word| word.split_once('=')).collect();
    let args = ["sh", "-c", &format!("while [ ! -f {path} ]; do sleep 0.1; done; {shell} {path}")];
    let spec = json!({ "args": args, "env": env, "address": address, "hosts": { *name: address } });
    let container = engine.start(name, &image, spec)?;

    // The container's own address stands for the mapped port.
    let bootstrap = format!("{address}:9093");
    let advertised = format!("PLAINTEXT://{bootstrap},{}", others.replace("{host}", name));
    let script = format!(
        "#!/bin/bash\nset -e\nexport KAFKA_ADVERTISED_LISTENERS={advertised}\n{}\n",
        steps.join("\n")
    );
    let partial = image.join("rootfs/partial");
    std::fs::write(&partial, script)?;
    std::fs::set_permissions(&partial, std::fs::Permissions::from_mode(*mode))?;
    std::fs::rename(partial, image.join("rootfs").join(&path[1..]))?;
    match line {
        Some(line) => container.0.wait_for(line, TIMEOUT, |it| it.contains(line).then_some(()))?,
        None => wait_until("the port is open", TIMEOUT, || {
            let probe = engine.exec(name, "/bin/sh -c").arg("</dev/tcp/localhost/9093");
            Ok(probe.finish()?.is_success())
        })?,
    }

    let mut wire = Wire::connect(&bootstrap)?;
    wire.create_topic("orders", 1, &[])?;
    wire.produce_anywhere("orders", 0, &batch(1, 10, 1))?;
    let read = engine.exec(name, "strandline consume orders --format %o").output()?;
    ensure!(read == "0", "a client in the container reads the offsets {read:?}");
    Ok(())
}
