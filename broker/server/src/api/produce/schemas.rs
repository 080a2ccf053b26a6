//! Checks a batch against the schema registry, for topics that ask for it.

use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::ErrorCode;
use strandline_protocol::compression::Codec;
use strandline_protocol::panics::contain;
use strandline_protocol::record_batch::RecordBatch;
use strandline_replica::Partition;
use strandline_replica::batch_validation::Rejected;

use crate::api::{Broker, RequestContext};

/// The largest batch, after decompression, that can be checked.
const DECOMPRESSED_BYTES_MAX: usize = 128 << 20;

/// # Errors
/// INVALID_RECORD with the reason for each invalid record.
pub(super) async fn check(
    broker: &Broker,
    context: &RequestContext,
    partition: &Partition,
    batch: &Bytes,
) -> Result<(), Rejected> {
    let batch = RecordBatch::parse(batch)?;
    let revision = broker.registry.revision(context.tenant.name());
    match check_once(broker, context, partition, batch.clone()).await {
        Err(rejected) if rejected.code == ErrorCode::InvalidRecord => {
            // The producer may have registered its schema through another broker a moment ago.
            if broker.metadata.catch_up_briefly().await.is_err() {
                let text = "the schema registry is unavailable";
                return Err(Rejected::new(ErrorCode::RequestTimedOut, text));
            }
            if broker.registry.revision(context.tenant.name()) == revision {
                return Err(rejected);
            }
            check_once(broker, context, partition, batch).await
        }
        checked => checked,
    }
}

async fn check_once(
    broker: &Broker,
    context: &RequestContext,
    partition: &Partition,
    batch: RecordBatch,
) -> Result<(), Rejected> {
    let (topic, registry) = (Arc::clone(partition.topic()), broker.registry.clone());
    let config = topic.config();
    let is_cheap =
        config.schemas.is_cheap() && matches!(batch.header().attributes.codec(), Ok(Codec::None));
    let check = move || {
        let records = batch.records(DECOMPRESSED_BYTES_MAX)?;
        let invalid = registry.check((&topic.tenant, &topic.name), &config.schemas, &records)?;
        let Some((index, reason)) = invalid.first() else { return Ok(()) };
        let message = format!("record {index} of the batch is invalid: {reason}");
        Err(Rejected { code: ErrorCode::InvalidRecord, message, records: invalid })
    };
    if is_cheap {
        return check();
    }
    let checked = broker.decompress(context, usize::MAX, move || contain(check)).await;
    let checked =
        checked.map_err(|error| Rejected::new(ErrorCode::KafkaStorageError, error.to_string()))?;
    let failed = || {
        Rejected::new(ErrorCode::InvalidRecord, "the batch cannot be checked against its schema")
    };
    checked.flatten().ok_or_else(failed)?
}
