//! Reads a restored log through the broker's read path, as a client with `read_committed` does.

use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use strandline_log::PartitionLog;
use strandline_metrics::Counter;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::record_batch::ControlRecord;
use strandline_replica::Isolation;
use strandline_replica::read::{
    Limits, MarkersAhead, Originals, Position, Readable, Reader, Round,
};
use strandline_resources::{Blocking, MemoryBudget};
use strandline_tiering::Tier;
use tokio::time::Instant;

use super::reference::Record;

struct Replica(Arc<PartitionLog>);

/// Reads from the log start to the end.
pub(super) async fn consume(
    log: &Arc<PartitionLog>,
    tier: &Arc<Tier>,
) -> Result<Vec<Record>, String> {
    let memory = MemoryBudget::new(128 << 20);
    let reader = Reader {
        tier: Some(tier),
        markers: &MarkersAhead::default(),
        originals: &Originals::new(&memory, Counter::default()),
        tenant: "",
        memory: &memory,
        blocking: &Blocking::new(1),
        read_ahead: None,
    };
    let limits = Limits {
        isolation: Isolation::ReadCommitted,
        max_bytes: 1 << 20,
        min_bytes: 1,
        keeps_empty_batches: false,
    };
    let replica = Replica(Arc::clone(log));
    let mut delivered = Vec::new();
    let mut offset = log.log_start_offset();
    while offset < log.log_end_offset() {
        let position = Position {
            partition: 0,
            offset,
            max_bytes: 1 << 20,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            committed_log_start: log.log_start_offset(),
            nearby: None,
            keeps_packed: false,
        };
        let wanted = std::iter::once((Ok(&replica as &dyn Readable), position));
        let deadline = Instant::now() + Duration::from_secs(60);
        let response = Round::start(reader, limits, wanted).complete(deadline).await.0;
        offset = deliver(&response[0], offset, &mut delivered);
        if offset == position.offset {
            return Err(format!("a consumer is stuck at offset {offset}: {response:?}"));
        }
    }
    Ok(delivered)
}

/// Filters one response as Kafka's `CompletedFetch` does, and returns the next offset.
fn deliver(data: &PartitionData, mut next: i64, delivered: &mut Vec<Record>) -> i64 {
    let mut coming: Vec<_> = data.aborted_transactions.iter().flatten().collect();
    let mut aborting = HashSet::new();
    for batch in data.records.iter().flat_map(|records| records.batches()) {
        let batch = batch.unwrap();
        assert!(!batch.is_packed(), "a consumer got {:?}", batch.header());
        let header = batch.header();
        let begun = coming.extract_if(.., |it| it.first_offset <= header.last_offset());
        aborting.extend(begun.map(|transaction| transaction.producer_id));
        if header.attributes.is_control() {
            let marker = ControlRecord::of_batch(batch.bytes());
            if matches!(marker, Some(ControlRecord::EndTransaction(end)) if !end.committed) {
                aborting.remove(&header.producer_id);
            }
        } else if !(header.attributes.is_transactional() && aborting.contains(&header.producer_id))
        {
            let records = batch.records(usize::MAX).unwrap();
            let wanted = records.iter().map(Result::unwrap).filter(|it| it.offset >= next);
            delivered.extend(wanted.map(|record| Record {
                offset: record.offset,
                key: record.key.unwrap()[0],
                value: u32::from_be_bytes(record.value.unwrap().try_into().unwrap()),
            }));
        }
        next = header.end_offset();
    }
    next
}

impl Readable for Replica {
    fn log(&self) -> &Arc<PartitionLog> {
        &self.0
    }

    fn high_watermark(&self) -> i64 {
        self.0.durable_end_offset()
    }

    fn leader_epoch(&self) -> Option<i32> {
        Some(crate::EPOCHS_PER_LIFE)
    }

    fn check_read_epoch(&self, _: i32) -> Result<bool, ErrorCode> {
        Ok(true)
    }

    fn batch_bytes_max(&self) -> usize {
        8 << 10
    }

    fn is_linked(&self) -> bool {
        false
    }

    fn has_lost_records(&self) -> bool {
        false
    }

    fn topic_label(&self) -> Cow<'_, str> {
        "topic".into()
    }
}
