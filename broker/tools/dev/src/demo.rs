//! `dev --demo`: topics with a month of generated history in the object store, a live producer,
//! consumer groups, a compacted topic with a schema, and a table.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use strandline_admin::partitioner::by_key;
use strandline_admin::{offsets, topics};
use strandline_admin_api::types::OffloadTopic;
use strandline_client::{Client, GroupConsumer, LATEST};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_registry::Document;
use strandline_registry::client::Client as Registry;

const PARTITIONS: i32 = 3;
const DAYS: i64 = 30;
const DAY_MS: i64 = 86_400_000;

/// The group that reads the first topic.
const GROUP: &str = "demo-billing";

/// A group that has stopped two days before the end of the second topic.
const LAGGING_GROUP: &str = "demo-analytics";

const CUSTOMERS: &str = "demo-customers";

/// The topic that is also an Iceberg table.
const TABLE: &str = "demo-temperatures";

/// The time between two live records of a topic.
const INTERVAL: Duration = Duration::from_millis(200);

struct Topic {
    name: &'static str,
    /// In each partition.
    records_per_day: i64,
    /// The kind of its keys.
    entity: &'static str,
    value: fn(&mut SmallRng) -> Value,
}

const TOPICS: [Topic; 3] = [
    Topic { name: "demo-orders", records_per_day: 100, entity: "customer", value: order },
    Topic { name: "demo-page-views", records_per_day: 300, entity: "visitor", value: page_view },
    Topic { name: "demo-temperatures", records_per_day: 144, entity: "sensor", value: temperature },
];

/// What a user can try with the topics.
pub const SUGGESTIONS: [&str; 5] = [
    "consume demo-orders -n 5",
    "consume demo-customers --key customer-7 --current --decode",
    "tier ls",
    "replay demo-orders --from 7days --to 6days --out last-week.jsonl",
    "group describe demo-billing",
];

/// Creates what is missing of the demo, and moves the history to the object store. Partitions that
/// have records stay as they are.
///
/// # Errors
/// If the brokers refuse a request.
pub async fn create(kafka: &Client, admin: &strandline_admin_api::Client) -> Result<()> {
    let (known, mut random) = (kafka.metadata(None).await?.topics, SmallRng::seed_from_u64(0));
    for topic in &TOPICS {
        let (name, start_ms) = (topic.name, SystemClock::default().unix_millis() - DAYS * DAY_MS);
        if !known.iter().any(|known| known.name.as_deref() == Some(name)) {
            let mut configs = vec!["retention.ms=90days".to_owned()];
            configs
                .extend((name == TABLE && has_table_writer()).then(|| "table.mode=raw".to_owned()));
            topics::create(kafka, name, Some(PARTITIONS), None, &configs).await?;
        }
        let mut is_new = false;
        for partition in 0..PARTITIONS {
            if kafka.offset_at(name, partition, LATEST).await? > Some(0) {
                continue;
            }
            for day in 0..DAYS {
                let count = topic.records_per_day;
                let times = (0..count).map(|at| start_ms + day * DAY_MS + at * DAY_MS / count);
                topic.write(kafka, partition, times, &mut random).await?;
            }
            is_new = true;
        }
        if is_new {
            let offload = admin
                .call(OffloadTopic { name: name.to_owned(), broker: None, dry_run: None })
                .await;
            offload.with_context(|| format!("cannot offload {name}"))?;
        }
    }
    if !known.iter().any(|known| known.name.as_deref() == Some(CUSTOMERS)) {
        write_customers(kafka, admin, &mut random).await?;
        let behind: Vec<_> = (0..PARTITIONS)
            .map(|partition| (partition, TOPICS[1].records_per_day * (DAYS - 2)))
            .collect();
        offsets::reset(kafka, LAGGING_GROUP, TOPICS[1].name, &behind).await?;
    }
    Ok(())
}

fn has_table_writer() -> bool {
    std::env::current_exe().is_ok_and(|own| own.with_file_name("strandline-table-writer").exists())
}

/// A compacted topic with a schema, in which each customer has two versions.
async fn write_customers(
    kafka: &Client,
    admin: &strandline_admin_api::Client,
    random: &mut SmallRng,
) -> Result<()> {
    topics::create(
        kafka,
        CUSTOMERS,
        Some(PARTITIONS),
        None,
        &["cleanup.policy=compact".to_owned()],
    )
    .await?;
    let (registry, subject) = (Registry::new(admin, None), format!("{CUSTOMERS}-value"));
    let fields = json!([{ "name": "city", "type": "string" }, { "name": "points", "type": "int" }]);
    let schema = json!({ "type": "record", "name": "Customer", "fields": fields }).to_string();
    let document = Document { schema, ..Document::default() };
    let id = registry.register(&subject, &document, false).await?.id.unwrap_or_default();
    let (schema, now) =
        (registry.parse(&subject, &document).await?, SystemClock::default().unix_millis());
    for partition in 0..PARTITIONS {
        let (keys, mut builder) =
            (keys_of(TOPICS[0].entity, partition), RecordBatchBuilder::new(Codec::None));
        for key in keys.iter().chain(&keys) {
            let city = ["Lisbon", "Oslo", "Kyoto", "Nairobi"][random.random_range(0..4)];
            let value = json!({ "city": city, "points": random.random_range(0..900) }).to_string();
            builder.append(
                now,
                Some(key.as_bytes()),
                Some(&schema.encode(id, None, value.as_bytes())?),
                &[],
            )?;
        }
        kafka.produce(CUSTOMERS, partition, builder.build()?).await?;
    }
    Ok(())
}

/// The keys that Kafka's default partitioner sends to a partition.
fn keys_of(entity: &str, partition: i32) -> Vec<String> {
    let is_there = |key: &String| {
        Ok(by_key(key.as_bytes(), PARTITIONS as usize)) == usize::try_from(partition)
    };
    (0..300).map(|number| format!("{entity}-{number}")).filter(is_there).collect()
}

/// Produces to all topics and consumes the first one, until it is dropped. It continues after a
/// failure, because people kill brokers and delete topics to see what happens.
pub async fn keep_busy(kafka: Arc<Client>) {
    let consuming = async {
        loop {
            let result = consume(&kafka).await;
            tracing::debug!(?result, "the demo's consumer starts again");
            tokio::time::sleep(5 * INTERVAL).await;
        }
    };
    let producing = async {
        let (clock, mut random) = (SystemClock::default(), SmallRng::seed_from_u64(1));
        loop {
            for topic in &TOPICS {
                let (partition, now) = (random.random_range(0..PARTITIONS), [clock.unix_millis()]);
                if let Err(error) =
                    topic.write(&kafka, partition, now.into_iter(), &mut random).await
                {
                    tracing::debug!(%error, "the demo's producer skips a record");
                }
            }
            tokio::time::sleep(INTERVAL).await;
        }
    };
    tokio::select! {
        () = consuming => {}
        () = producing => {}
    }
}

async fn consume(kafka: &Arc<Client>) -> Result<()> {
    let topics = [TOPICS[0].name.to_owned()];
    let mut consumer = GroupConsumer::join(Arc::clone(kafka), GROUP, &topics).await?;
    loop {
        if consumer.poll(5 * INTERVAL).await?.is_some() {
            consumer.commit().await?;
        }
    }
}

impl Topic {
    /// Writes one batch with a record for each of `times`.
    async fn write(
        &self,
        kafka: &Client,
        partition: i32,
        times: impl Iterator<Item = i64>,
        random: &mut SmallRng,
    ) -> Result<()> {
        let keys = keys_of(self.entity, partition);
        let mut builder = RecordBatchBuilder::new(Codec::None);
        for time in times {
            let key = &keys[random.random_range(0..keys.len())];
            let value = (self.value)(random).to_string();
            builder.append(time, Some(key.as_bytes()), Some(value.as_bytes()), &[])?;
        }
        kafka.produce(self.name, partition, builder.build()?).await?;
        Ok(())
    }
}

fn order(random: &mut SmallRng) -> Value {
    let products = ["coffee", "tea", "cocoa", "grinder", "kettle"];
    json!({
        "product": products[random.random_range(0..products.len())],
        "quantity": random.random_range(1..6),
        "cents": random.random_range(300..12_000),
    })
}

fn page_view(random: &mut SmallRng) -> Value {
    let paths = ["/", "/search", "/products", "/cart", "/checkout"];
    json!({ "path": paths[random.random_range(0..paths.len())], "ms": random.random_range(20..900) })
}

fn temperature(random: &mut SmallRng) -> Value {
    json!({ "celsius": f64::from(random.random_range(150..260)) / 10.0 })
}
