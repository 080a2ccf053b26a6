//! The fields of DeleteRecords for `strandline topic repair`. The log start never changes.
//!
//! | request | what the leader does |
//! |---|---|
//! | `CheckFrom` | verifies the partition from there, up to `CheckedTo`. At the end, which is `i64::MAX`, it repairs what it can, and lists the rest as `Unreadable`. Without an error, `ErrorMessage` has a line for each copy that was skipped. |
//! | `LostFrom`, `LostTo` | repairs, and discards the offsets in that range that have no copy |
//! | `KeepsUnproven`, `DiscardsUnproven` | decides about the offsets that the check has listed as `Unproven`. Without one of them, their objects stay damaged. |

use std::sync::Arc;

use strandline_protocol::codec::Uuid;
use strandline_protocol::messages::delete_records_request::DeleteRecordsPartition;
use strandline_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, UnprovenRange, UnreadableRange,
};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_repair::{Discard, Gap, Outcome, Verified};

use crate::api::Broker;

pub(super) async fn handle(
    broker: &Arc<Broker>,
    topic_id: Uuid,
    asked: &DeleteRecordsPartition,
) -> Result<DeleteRecordsPartitionResult, ErrorCode> {
    let tp = TopicPartition { topic_id, partition: asked.partition_index };
    let partition = broker.leading(&tp)?;
    let low_watermark = partition.log().log_start_offset();
    let mut result = DeleteRecordsPartitionResult { low_watermark, ..Default::default() };
    let failed = |code: ErrorCode, reason: String| DeleteRecordsPartitionResult {
        low_watermark,
        error_code: code.code(),
        error_message: reason.into(),
        ..Default::default()
    };
    let offsets = asked.lost_from..asked.lost_to;
    if asked.check_from < 0 && asked.is_forced && super::is_protected(broker, topic_id) {
        let refusal = strandline_security::refusal_of_protected(
            &partition.topic().name,
            "offsets that may have a copy cannot be discarded",
        );
        return Ok(failed(ErrorCode::PolicyViolation, refusal.0));
    }
    let keeps_unproven =
        (asked.keeps_unproven != asked.discards_unproven).then_some(asked.keeps_unproven);
    let discard = (asked.check_from < 0).then(|| Discard {
        offsets: offsets.clone(),
        is_forced: asked.is_forced,
        keeps_unproven,
    });
    if discard.is_none() {
        let Verified { next, skipped } =
            match broker.repairer.check(&partition, asked.check_from, asked.is_forced).await {
                Ok(verified) => verified,
                Err(reason) => return Ok(failed(ErrorCode::KafkaStorageError, reason)),
            };
        result.error_message = skipped.join("\n").into();
        if let Some(checked_to) = next {
            return Ok(DeleteRecordsPartitionResult { checked_to, ..result });
        }
    } else if offsets.end > partition.log().durable_end_offset() {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let outcome = broker.repairer.repair(tp, discard.clone()).await;
    // A follower leaves the store alone, and would report no damage there.
    broker.leading(&tp)?;
    let is_asked = |gap: &&Gap| {
        discard.is_some() && gap.offsets.start < offsets.end && offsets.start < gap.offsets.end
    };
    if let Some(kept) = outcome.gaps.iter().find(is_asked) {
        let cause = match keeps_unproven.is_none() && !outcome.unproven.is_empty() {
            true => {
                "some batches may be another topic's; add --keep-unproven or --discard-unproven"
            }
            false => "their object has other damage; check again",
        };
        let reason = kept.obstacle.clone().unwrap_or_else(|| cause.to_owned());
        return Ok(failed(ErrorCode::PolicyViolation, reason));
    }
    // Without the store, offsets that are lost on the disk can still be listed, and discarded by force.
    let has_result = outcome.has_replaced || discard.is_none() && !outcome.gaps.is_empty();
    if let Some(reason) = outcome.failure.clone().filter(|_| !(asked.is_forced && has_result)) {
        return Ok(failed(ErrorCode::KafkaStorageError, reason));
    }
    if discard.is_some() {
        // They would find the empty batches by themselves, but only after a long pause.
        broker.repairer.check_followers(tp, offsets).await;
    }
    Ok(with_outcome(result, outcome))
}

fn with_outcome(
    result: DeleteRecordsPartitionResult,
    outcome: Outcome,
) -> DeleteRecordsPartitionResult {
    let unproven = outcome
        .unproven
        .iter()
        .map(|it| UnprovenRange { start_offset: it.start, end_offset: it.end });
    let unreadable = outcome.gaps.into_iter().map(|gap| UnreadableRange {
        start_offset: gap.offsets.start,
        end_offset: gap.offsets.end,
        obstacle: gap.obstacle.unwrap_or_default().into(),
        has_copy: gap.has_copy,
    });
    DeleteRecordsPartitionResult {
        checked_to: i64::MAX,
        repaired_offsets: i64::try_from(outcome.repaired_offsets).unwrap_or(i64::MAX),
        unreadable: unreadable.collect(),
        unproven: unproven.collect(),
        ..result
    }
}
