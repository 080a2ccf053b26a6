//! Deletes a key wherever it is. Clients hash keys differently, and added partitions move them, so
//! only reading the topic tells where the tombstones belong.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_admin::configs::topic_value;
use strandline_admin::reading::{BATCH_BYTES_MAX, Reading};
use strandline_client::{Client, EARLIEST, Isolation, LATEST};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatchBuilder, RecordView};
use strandline_registry::client::RemoteDecoder;
use strandline_schema::{Framed, Part, SchemaId};
use strandline_settings::topic_settings::CLEANUP_POLICY;

use super::keys::{EqualKeys, KeyEncoding, KeySearch, Match, StoredKey};
use crate::arguments::AdminTarget;
use crate::consume::partitions_to_read;
use crate::output::note;
use crate::schema::open_decoder;
use crate::slow_read;

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// Reads the whole topic, because any of its keys can raise doubt about the encoding.
pub(super) async fn find(
    client: &Client,
    target: &AdminTarget,
    topic: &str,
    key: &str,
    named: Option<KeyEncoding>,
    equal_keys: Option<EqualKeys>,
) -> Result<Vec<Match>> {
    let mut search = KeySearch::new(key, named)?;
    let partitions = partitions_to_read(client, topic, &target.bootstrap).await?;
    let policy = topic_value(client, topic, CLEANUP_POLICY.name).await?;
    ensure!(
        policy.is_some_and(|policy| policy.contains("compact")),
        "{topic} does not have cleanup.policy=compact, so a tombstone removes nothing from it"
    );
    let mut schemas = KeySchemas::default();
    if !matches!(named, Some(KeyEncoding::Plain(_))) {
        let opening = open_decoder(client, target.admin.clone(), &target.bootstrap, topic);
        schemas.decoder = Some(Box::pin(opening).await?);
    }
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
        Box::pin(read_keys(reading, &mut schemas, &mut search)).await?;
    }
    if let Some(failure) = schemas.failure {
        note(format!("warning: some keys seem to have a schema, but do not decode: {failure}"));
    }
    let (deleted, kept) = search.finish(topic, equal_keys)?;
    for key in kept {
        note(format!(
            "warning: this key is equal as JSON, and keeps its value: {}",
            key.describe()
        ));
    }
    Ok(deleted)
}

pub(super) async fn write(client: &Client, topic: &str, matches: &[Match]) -> Result<()> {
    for found in matches {
        for (partition, header) in &found.partitions {
            // Consumers cannot decode the key without it.
            let header = header.as_deref().map(|id| (Part::Key.header(), Some(id)));
            let mut tombstone = RecordBatchBuilder::new(Codec::None);
            let now_ms = SystemClock::default().unix_millis();
            tombstone.append(now_ms, Some(&found.bytes), None, header.as_slice())?;
            client.produce(topic, *partition, tombstone.build()?).await?;
            note(format!("Wrote a tombstone to {topic}-{partition} for {}.", found.describe()));
        }
    }
    Ok(())
}

#[derive(Default)]
struct KeySchemas {
    /// `None` if the user has named a plain encoding.
    decoder: Option<RemoteDecoder>,
    /// Why the first such key did not decode.
    failure: Option<String>,
}

impl KeySchemas {
    async fn json(&mut self, record: &RecordView<'_>) -> Result<Option<String>> {
        let framed = record.key.and_then(|key| Framed::read(Part::Key, key, record.headers()));
        // Every small 64-bit integer looks as if it had the id 0.
        let has_id = framed.is_some_and(|framed| framed.id != SchemaId::Number(0));
        let Some(decoder) = self.decoder.as_mut().filter(|_| has_id) else { return Ok(None) };
        let decoded = Box::pin(decoder.decode(record, Part::Key)).await?.transpose();
        Ok(decoded.unwrap_or_else(|error| {
            self.failure.get_or_insert_with(|| error.to_string());
            None
        }))
    }
}

async fn read_keys(
    reading: Reading<'_>,
    schemas: &mut KeySchemas,
    search: &mut KeySearch<'_>,
) -> Result<()> {
    let Reading { client, topic, partition, .. } = reading;
    let unknown = || format!("the broker returned no offsets for {topic}-{partition}");
    let mut next = client.offset_at(topic, partition, EARLIEST).await?.with_context(unknown)?;
    let end = client.offset_at(topic, partition, LATEST).await?.with_context(unknown)?;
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
                let Some(bytes) = record.key else { continue };
                let json = schemas.json(&record).await?;
                let header = record.headers().filter(|(name, _)| *name == Part::Key.header());
                let header = header.last().and_then(|(_, value)| value);
                search.add(partition, StoredKey { bytes, header, json: json.as_deref() });
            }
        }
    }
    Ok(())
}
