//! `telemetry`: the metrics of a Java and a librdkafka client are on `/metrics`, and reach a receiver of OTLP together with the
//! broker's own metrics and traces.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::apache_kafka::tool_at;
use strandline_harness::broker::BrokerOptions;
use strandline_harness::clients::{Client, Topic};
use strandline_harness::process::Process;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "telemetry",
    about: "metrics of clients on /metrics, and everything in an OpenTelemetry receiver",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 40,
    needs: &[Need::Java, Need::Python, Need::Kafka],
    inputs: &[],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Beginnings of lines on `/metrics`, each with a label.
const SHOWN: [(&str, &str); 3] = [
    ("kafka_client_producer_topic_record_send_total{", "topic=\"measured\""),
    ("kafka_client_consumer_coordinator_assigned_partitions{", "group_id=\"watchers\""),
    ("kafka_client_producer_connection_creation_total{", "client_id=\"confluent-kafka\""),
];

const RECEIVED: [&str; 9] = [
    "header event streaming application/x-protobuf",
    "metric strandline sum strandline_topic_in_bytes",
    "metric strandline histogram strandline_request_duration_seconds",
    "metric kafka-client sum org.apache.kafka.producer.topic.record.send.total",
    "metrics of confluent-kafka",
    "instance of confluent-kafka",
    "span Produce: check and append",
    "span Produce: wait for disk and replicas",
    "span Produce: write response",
];

fn run(run: &mut Run) -> Result<()> {
    let receiver = Process::start("the receiver", tools::python_client("otlp_receiver")?)?;
    let port = receiver
        .wait_for("it listened", TIMEOUT, |line| line.strip_prefix("port ").map(str::to_owned))?;
    let mut broker = BrokerOptions::new(run.dir().join("broker"))
        .set("otlp.endpoint", format!("http://127.0.0.1:{port}"))
        .set("otlp.headers", "x-team=event%20streaming")
        .set("otlp.interval", "500ms")
        .set("otlp.slow.request", 0)
        .start()?;
    let topic = Topic { bootstrap: broker.bootstrap().to_owned(), name: "measured".to_owned() };
    Wire::connect(&topic.bootstrap)?.create_topic(&topic.name, 1, &[])?;
    let tool = |arguments: &[&str]| {
        tool_at(&topic.bootstrap, "ClientMetricsCommand")?.args(arguments).timeout(TIMEOUT).output()
    };
    tool(&["--alter", "--name", "all", "--metrics", "org.apache.kafka.", "--interval", "1000"])?;
    let listed = tool(&["--list"])?;
    ensure!(listed.trim() == "all", "kafka-client-metrics lists `{listed}`");
    let _java = Client::Java.produce_with_defaults(&topic, "java", 20)?;
    let _librdkafka = Client::Confluent.produce_with_defaults(&topic, "librdkafka", 20)?;
    let _consumer = Client::Java.join_next(&topic, "watchers")?;
    for (start, label) in SHOWN {
        let is_there = || {
            Ok(broker
                .metrics()?
                .lines()
                .any(|line| line.starts_with(start) && line.contains(label)))
        };
        run.check(start, wait_until(label, TIMEOUT, is_there));
    }
    for expected in RECEIVED {
        let received =
            receiver.wait_for(expected, TIMEOUT, |line| (line == expected).then_some(()));
        run.check(expected, received);
    }
    let text = broker.metrics()?;
    run.check(
        "one end",
        (text.find("# EOF") == Some(text.len() - 6)).then_some(()).context("`# EOF` is not last"),
    );
    run.check("diagnostics", broker.check_diagnostics());
    run.check("clean stop", broker.stop());
    other_collectors(run, &receiver, &format!("http://127.0.0.1:{port}"))
}

/// Collectors that accept only a part or nothing, and one that the environment names.
fn other_collectors(run: &mut Run, receiver: &Process, url: &str) -> Result<()> {
    let options = BrokerOptions::new(run.dir().join("other")).set("otlp.interval", "200ms");
    let at = |path| options.clone().set("otlp.endpoint", format!("{url}/{path}"));
    let by_variables = options.clone().env("OTEL_EXPORTER_OTLP_ENDPOINT", url);
    for (options, warning) in [
        (at("redirect"), "302 Found"),
        (at("partial"), "rejected 3 items: too old"),
        (by_variables.clone().env("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"), "grpc is not supported"),
    ] {
        let broker = options.start()?;
        let has_warned = || Ok(broker.unexpected().iter().any(|line| line.contains(warning)));
        run.check(warning, wait_until("it has warned", TIMEOUT, has_warned));
    }
    let _broker = by_variables
        .env("OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", &format!("{url}/own/v1/metrics"))
        .env("OTEL_EXPORTER_OTLP_HEADERS", "x-team=a%2Cb")
        .env("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")
        .start()?;
    for expected in ["header a,b application/x-protobuf", "gzip /own/v1/metrics"] {
        let received =
            receiver.wait_for(expected, TIMEOUT, |line| (line == expected).then_some(()));
        run.check(expected, received);
    }
    Ok(())
}
