//! `compaction`: updates and deletions of keys by a real client equal a map, while brokers are killed, most of the topic is
//! in the object store, and both parts are compacted; and Kafka's settings act, also on a topic that has data.

mod retention;
mod settings;
mod table;

use anyhow::{Result, ensure};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::clients::Client;
use strandline_harness::cluster::Cluster;
use strandline_harness::http::metric_sum;
use strandline_harness::minio::Minio;

use self::table::Table;
use crate::shared::brokers::Brokers;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "compaction",
    about: "updates and deletions of keys equal a map, here and in the store, on brokers that are killed",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 110,
    needs: &[Need::Java, Need::Kcat, Need::Python, Need::Node, Need::Go, Need::Kafka],
    inputs: &[],
    run,
};

/// What makes a broker look often, and lets nothing replaced stay for long.
const EAGER_BROKER: [(&str, &str); 5] = [
    ("log.cleaner.threads", "1"),
    ("log.cleaner.backoff.ms", "50"),
    ("log.retention.check.interval.ms", "500"),
    ("tier.trash.retention", "1000"),
    ("tier.orphan.retention", "0"),
];

/// Segments that end soon, most of them only in the store. Tombstones stay longer than any reader takes.
const EAGER_TOPIC: [(&str, &str); 6] = [
    ("cleanup.policy", "compact"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("segment.ms", "300"),
    ("local.retention.bytes", "50000"),
    ("delete.retention.ms", "600000"),
    ("max.message.bytes", "100000"),
];

const KEYS: usize = 1_000;

fn run(run: &mut Run) -> Result<()> {
    let outcome = retention::run(&run.dir().join("retention"));
    run.check("retention in the store", outcome);
    for client in Client::ALL {
        client.install()?;
    }
    let outcome = settings::run(run);
    run.check("settings", outcome);
    let options = BrokerOptions::new(run.dir().join("one")).allow_warnings();
    let options =
        EAGER_BROKER.iter().fold(options, |options, (name, value)| options.set(name, value));
    let broker = Brokers::One(Box::new(options.start()?));
    let outcome = update(run, "one broker", broker, run.amount((6, 5_000), (50, 20_000)));
    run.check("one broker", outcome);

    let minio = run.is_full().then(|| Minio::start(&run.dir().join("minio"))).transpose()?;
    let tier = minio.as_ref().map(|minio| minio.tier("compaction", "cluster"));
    let mut settings = EAGER_BROKER.to_vec();
    settings.extend(tier.as_deref().map(|tier| ("tier.url", tier)));
    settings.extend(tier.as_deref().map(|_| ("tier.create.bucket", "true")));
    let cluster = Cluster::start(&run.dir().join("three"), &settings)?;
    let cluster = Brokers::Three(Box::new(cluster));
    let outcome = update(run, "three brokers", cluster, run.amount((4, 5_000), (50, 20_000)));
    run.check("three brokers", outcome);
    Ok(())
}

/// Kills a broker in the middle of each round of updates.
fn update(
    run: &mut Run,
    name: &str,
    mut brokers: Brokers,
    (rounds, each): (usize, usize),
) -> Result<()> {
    let mut random = run.rng(1);
    let (bootstrap, keys) = (brokers.bootstrap().to_owned(), (KEYS, run.rng(2)));
    let mut table = Table::create(&bootstrap, "table", &EAGER_TOPIC, keys)?;
    for round in 0..rounds {
        let failed = std::thread::scope(|scope| {
            let writer = scope.spawn(|| table.write(each));
            let failed = brokers.fail(&mut random);
            let written = writer.join().map_err(|_| anyhow::anyhow!("the writer panicked"));
            written?.and(failed)
        });
        failed?;
        brokers.settle()?;
        let outcome = table.read(Client::Kcat);
        run.check(format_args!("{name}: after {} updates", (round + 1) * each), outcome.map(drop));
    }
    // Also the last records of keys that were deleted.
    run.check(format_args!("{name}: compacted"), table.wait_until_compacted(2 * KEYS));
    for client in Client::ALL {
        let outcome = table.read(client).map(drop);
        run.check(format_args!("{name}: {} reads the table", client.name()), outcome);
    }
    run.check(format_args!("{name}: the store"), check_store(&brokers));
    run.note(format_args!("{name}: {} updates of {KEYS} keys", table.written()));
    brokers.stop()
}

/// A part of the topic was only there, and nothing is left in it that nobody knows.
fn check_store(brokers: &Brokers) -> Result<()> {
    let metrics = brokers.metrics()?;
    let sum = |name: &str| metrics.iter().map(|text| metric_sum(text, name, &[])).sum::<f64>();
    ensure!(sum("strandline_cache_misses_total") > 0.0, "nobody has read from the store");
    let unknown = sum("strandline_tier_unknown_segments");
    ensure!(unknown == 0.0, "{unknown} segments in the store are unknown");
    Ok(())
}
