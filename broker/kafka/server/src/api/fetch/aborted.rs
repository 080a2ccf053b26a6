//! The aborted transactions among fetched records, which consumers with `read_committed` skip.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::{AbortedTransaction, PartitionData};
use strandline_replica::Partition;

use super::linked;
use super::read::{Entry, failed, offsets};
use crate::api::Broker;

/// Names the aborted transactions of each partition. Where they cannot be found, there are no records either.
pub(in crate::api) async fn add(
    broker: &Arc<Broker>,
    entries: &[Entry],
    data: &mut [PartitionData],
) {
    for (entry, data) in entries.iter().zip(data) {
        let (Ok(partition), Some(records)) = (&entry.partition, &data.records) else {
            continue;
        };
        let Some(offsets) = offsets(records) else {
            continue;
        };
        // The first batch may begin before the log does.
        let start = offsets.start.max(partition.log().log_start_offset());
        match within(broker, partition, records, (start, offsets.end)).await {
            Ok(aborted) => data.aborted_transactions = Some(aborted),
            Err(error) => {
                let index = data.partition_index;
                *data = failed(error);
                data.partition_index = index;
            }
        }
    }
}

/// The transactions that wrote in `[start, end)`, where `records` are, by first offset.
async fn within(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    records: &Records,
    (start, end): (i64, i64),
) -> Result<Vec<AbortedTransaction>, ErrorCode> {
    let in_memory = partition.log().view().aborted_transactions(start, end);
    let mut found = match in_memory {
        Some(aborted) => aborted,
        None => in_files(broker, partition, (start, end)).await?,
    };
    found.extend(linked::aborted_among(broker, partition, records).await?);
    // One entry for each marker: librdkafka would apply a second one to the next transaction.
    found.sort_unstable_by_key(|aborted| (aborted.last_offset, aborted.first_offset));
    found.dedup_by_key(|aborted| aborted.last_offset);
    found.sort_unstable_by_key(|aborted| aborted.first_offset);
    let listed = found.iter().map(|aborted| AbortedTransaction {
        producer_id: aborted.producer_id,
        first_offset: aborted.first_offset,
    });
    Ok(listed.collect())
}

/// The same from footers, here and in the object store.
async fn in_files(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    (start, end): (i64, i64),
) -> Result<Vec<strandline_log::AbortedTransaction>, ErrorCode> {
    let log = Arc::clone(partition.log());
    let here = broker.blocking.run(move || log.aborted_transactions(start, end)).await;
    let (mut found, searched_from) =
        here.and_then(Result::ok).ok_or(ErrorCode::KafkaStorageError)?;
    // The local start moves both ways: records are evicted, and copied back from the store.
    if start < searched_from.max(partition.log().local_log_start_offset()) {
        let tier = broker.tier.as_ref().ok_or(ErrorCode::OffsetOutOfRange)?;
        let tp = partition.topic_partition();
        let there = tier.aborted_transactions(tp, start, end).await.map_err(|error| {
            tier.report(Some(tp), &error);
            ErrorCode::KafkaStorageError
        })?;
        found.extend(there);
    }
    Ok(found)
}
