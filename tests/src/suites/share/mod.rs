//! `share`: many consumers share a topic while some of them and brokers die. Every record is finished, and none is
//! delivered more often than the limit.

mod dead_letters;
mod http_workers;
mod key_order;
mod manual;
mod memory;
mod queue;
mod tools;

use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::clients::Client;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::http::metric_sum;
use strandline_harness::wire::Wire;

use self::queue::Queue;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "share",
    about: "share groups: many consumers, killed consumers and brokers, kafka-share-groups as with Apache Kafka",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 300,
    needs: &[Need::Java, Need::Python, Need::Kcat, Need::Go, Need::Kafka],
    inputs: &[],
    run,
};

/// Longest wait for consumers or tools.
const TIMEOUT: Duration = Duration::from_secs(120);

fn run(run: &mut Run) -> Result<()> {
    Client::Java.install()?;
    Client::FranzGo.install()?;
    let count = run.amount(4_000, 100_000);
    let mut broker = BrokerOptions::new(run.dir().join("one")).start()?;
    let queue = Queue::create(broker.bootstrap(), "queue", count, &[])?;
    let outcome = queue.finish_with_deaths(|| {
        broker.kill()?;
        broker.start_again()
    });
    run.check("consumers and the broker die", outcome.map(drop));
    run.check("records that are given up are counted", archived(&broker, count));
    run.check("their bytes count as traffic between zones", zone_traffic(&broker, count));
    let ours = run.attempt("kafka-share-groups", tools::outputs(broker.bootstrap()));
    run.check("clean stop", broker.stop());
    if run.is_full()
        && let Some(ours) = ours
    {
        run.check("kafka-share-groups prints the same with Apache Kafka", same(run, &ours));
    }
    let mut cluster = Cluster::start(&run.dir().join("three"), dead_letters::BROKER_SETTINGS)?;
    let queue = Queue::create(cluster.bootstrap(), "queue", count, dead_letters::GROUP_SETTINGS)?;
    let outcome = queue.finish_with_deaths(|| {
        let victim = Wire::connect(cluster.bootstrap())?.coordinator(&queue.group())?;
        cluster.kill(victim)?;
        cluster.wait_for_live(NODES.len() - 1)
    });
    if let Some(deliveries) = run.attempt("consumers and one of three brokers die", outcome) {
        let checked = dead_letters::check(cluster.bootstrap(), "queue", &deliveries);
        run.check("the dead-letter queue has what was rejected", checked);
    }
    key_order::check(run, count)?;
    run.check("1,000 ordered queues stay within the memory", memory::check(run));
    Ok(())
}

/// Consumers reject some records, and give back others until the limit is reached.
fn archived(broker: &Broker, count: u64) -> Result<()> {
    let counted = || -> Result<f64> {
        Ok(metric_sum(&broker.metrics()?, "strandline_share_archived_records_total", &[]))
    };
    let before = counted()?;
    let limit = ("share.delivery.count.limit", "2");
    let queue = Queue::create(broker.bootstrap(), "given-up", count, &[limit])?;
    let deliveries = queue.finish()?;
    let returned = deliveries.iter().filter(|delivery| !delivery.is_final && delivery.count == 2);
    let rejected = deliveries.iter().filter(|delivery| delivery.offset % 101 == 3);
    let expected = returned.count() + rejected.count();
    ensure!(expected > 0, "no record was given up");
    let counted = counted()? - before;
    ensure!(counted == expected as f64, "{counted} of {expected} are counted");
    Ok(())
}

/// Consumers have received at least `count` records since the broker's start.
fn zone_traffic(broker: &Broker, count: u64) -> Result<()> {
    let kind = ["kind=\"share_consumers\""];
    let bytes = metric_sum(&broker.metrics()?, "strandline_zone_traffic_bytes_total", &kind);
    ensure!(bytes > count as f64, "{bytes} bytes are counted for {count} records");
    Ok(())
}

/// Compares the outputs with those for Apache Kafka.
fn same(run: &Run, ours: &[tools::Output]) -> Result<()> {
    let settings = [
        ("offsets.topic.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
    ];
    let mut kafka = ApacheKafka::start(&run.dir().join("kafka"), "512m", &settings)?;
    let theirs = tools::outputs(&kafka.bootstrap())?;
    kafka.stop()?;
    for (ours, theirs) in ours.iter().zip(&theirs) {
        ensure!(ours == theirs, "ours:\n{ours:#?}\nwith Apache Kafka:\n{theirs:#?}");
    }
    Ok(())
}
