//! One tenant uses HTTP and another Kafka's protocol, for the same records.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::{BROKERS, create_topic};
use crate::suites::model::now;
use crate::suites::tenants::{OPERATOR, Site, eventually};

const TENANTS: [&str; 2] = ["kafka", "web"];
const TOPIC: &str = "billed";
const BATCH_RECORDS: usize = 10;

/// Each broker serves the topic as a read and as a stream.
const READS: usize = 2 * BROKERS.len();

/// Uses every broker, so that two of them pass the requests to the leader. Returns the bytes that
/// each tenant has written.
pub(super) fn cause(site: &Site) -> Result<usize> {
    for tenant in TENANTS {
        site.create_tenant(tenant, None)?;
        create_topic(site, &format!("{tenant}/admin"), TOPIC, 1)?;
    }
    let timestamp = now();
    let value = "x".repeat(1_000);
    let mut builder = RecordBatchBuilder::new(Codec::None);
    for _ in 0..BATCH_RECORDS {
        builder.append(timestamp, Some(b"key"), Some(value.as_bytes()), &[])?;
    }
    let batch = builder.build()?;
    let lines =
        vec![json!({ "key": "key", "value": value, "timestamp": timestamp }); BATCH_RECORDS];
    let kafka = site.kafka("kafka/admin")?;
    let brokers = BROKERS.map(|id| site.http_at(id, "web/admin"));
    for http in &brokers {
        kafka.produce(TOPIC, 0, batch.clone())?;
        http.write(TOPIC, &lines)?;
    }
    let count = BATCH_RECORDS * brokers.len();
    for _ in 0..READS {
        ensure!(kafka.values(TOPIC, 0)?.len() == count);
    }
    for http in &brokers {
        ensure!(http.read_all(TOPIC, "", None)?.records.len() == count);
        let mut events = http.events(&format!("/v1/topics/{TOPIC}/events"))?;
        for offset in 0..count {
            ensure!(events.receive()?.context("the stream has ended")?.data["offset"] == offset);
        }
    }
    Ok(batch.len() * brokers.len())
}

pub(super) fn check(site: &Site, bytes: usize) -> Result<()> {
    eventually(|| {
        for tenant in TENANTS {
            let usage =
                &site.api(OPERATOR).get(&format!("/v1/tenants/{tenant}/usage"))?["items"][0];
            ensure!(
                usage["in_bytes"] == bytes && usage["out_bytes"] == READS * bytes,
                "{bytes} bytes were written and read {READS} times, but the usage is {usage}"
            );
        }
        Ok(())
    })
}

pub(super) fn limit(site: &Site) -> Result<()> {
    site.create_tenant("full", None)?;
    create_topic(site, "full/admin", TOPIC, 1)?;
    site.api(OPERATOR).expect(
        204,
        "PATCH /v1/tenants/full",
        &json!({ "limits": { "stored.bytes": "100" } }),
    )?;
    let line = format!("POST /v1/topics/{TOPIC}/records");
    for id in BROKERS {
        eventually(|| site.http_at(id, "full/admin").expect(403, &line, &json!("more")))?;
    }
    Ok(())
}
