//! Deletes a key wherever it is. Clients hash keys differently, and added partitions move them, so
//! only reading the topic tells where the tombstones belong.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_admin::configs::topic_value;
use strandline_admin::reading::{BATCH_BYTES_MAX, Reading};
use strandline_admin::record_filter::{Criteria, RecordFilter};
use strandline_client::{EARLIEST, Isolation, LATEST};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_settings::topic_settings::CLEANUP_POLICY;

use crate::consume::partitions_to_read;
use crate::output::note;
use crate::selector::{SchemaSource, Selector};
use crate::slow_read;

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// `key` is matched as by `consume --key`.
pub(super) async fn delete_key(source: SchemaSource, key: &str) -> Result<()> {
    let client = &Arc::clone(&source.client);
    let topic = &source.topic.clone();
    let partitions = partitions_to_read(client, topic, &source.bootstrap).await?;
    let policy = topic_value(client, topic, CLEANUP_POLICY.name).await?;
    ensure!(
        policy.is_some_and(|policy| policy.contains("compact")),
        "{topic} does not have cleanup.policy=compact, so a tombstone removes nothing from it"
    );
    let filter = RecordFilter::new(Criteria { key: Some(key), ..Criteria::default() })?;
    ensure!(!key.is_empty() && !filter.selects_all(), "the key is empty");
    let mut selector = Selector::new(filter, false);
    selector.use_schemas(source).await?;
    let mut is_found = false;
    for partition in partitions {
        let reading = Reading {
            client,
            topic,
            partition,
            // An open transaction may have a value too.
            isolation: Isolation::ReadUncommitted,
            bytes_max: FETCH_BYTES_MAX,
            wait: Duration::ZERO,
        };
        for stored in Box::pin(stored_forms(reading, &mut selector)).await? {
            let mut tombstone = RecordBatchBuilder::new(Codec::None);
            tombstone.append(SystemClock::default().unix_millis(), Some(&stored), None, &[])?;
            client.produce(topic, partition, tombstone.build()?).await?;
            note(format!("Wrote a tombstone to {topic}-{partition}."));
            is_found = true;
        }
    }
    ensure!(is_found, "no record of {topic} has this key. If it was deleted earlier, omit --key");
    Ok(())
}

/// The bytes of the selected keys in a partition. With a schema, each version gives other bytes.
async fn stored_forms(reading: Reading<'_>, selector: &mut Selector) -> Result<BTreeSet<Vec<u8>>> {
    let Reading { client, topic, partition, .. } = reading;
    let unknown = || format!("the broker returned no offsets for {topic}-{partition}");
    let mut next = client.offset_at(topic, partition, EARLIEST).await?.with_context(unknown)?;
    let end = client.offset_at(topic, partition, LATEST).await?.with_context(unknown)?;
    let mut forms = BTreeSet::new();
    while next < end {
        let fetched = slow_read::fetch(&reading, next).await?;
        ensure!(!fetched.records.is_empty(), "{topic}-{partition} has become shorter; try again");
        for batch in fetched.records.batches() {
            let batch = batch?;
            next = batch.header().end_offset();
            if batch.header().attributes.is_control() {
                continue;
            }
            for record in &batch.records(BATCH_BYTES_MAX)? {
                let record = record?;
                if selector.select(partition, &record).await?.is_some() {
                    forms.extend(record.key.map(<[u8]>::to_vec));
                }
            }
        }
    }
    Ok(forms)
}
