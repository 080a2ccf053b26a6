//! Measures what a partition would lose, at its leader.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_replica::Partition;
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::{
    RetainedSegment, RetentionScan, RetentionSettings, Tier, TierError, segments_to_expire,
    start_after_retention,
};

use crate::deletion::{Deletion, Retention};

/// What one partition would lose.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct PartitionLoss {
    pub(crate) offsets: i64,
    pub(crate) all_offsets: i64,
    pub(crate) bytes: u64,
    pub(crate) first_ms: Option<i64>,
    pub(crate) last_ms: Option<i64>,
    pub(crate) has_open_transaction: bool,
}

impl PartitionLoss {
    fn add(&mut self, earliest_ms: i64, segment: &RetainedSegment) {
        let times = [earliest_ms, segment.max_timestamp].into_iter().filter(|ms| *ms >= 0);
        self.bytes += segment.size_bytes;
        self.first_ms = times.clone().chain(self.first_ms).min();
        self.last_ms = times.chain(self.last_ms).max();
    }
}

/// Open transactions and tables only delay retention, so what they hold back counts as lost.
pub(crate) async fn measure(
    partition: &Arc<Partition>,
    tier: Option<&Tier>,
    deletion: Deletion,
    now_ms: i64,
) -> Result<PartitionLoss, TierError> {
    let (tp, log) = (partition.topic_partition(), partition.log());
    let (start, end) = (log.log_start_offset(), partition.high_watermark());
    let kept_from = match deletion {
        Deletion::Shortened(retention) if !retention.compacts => {
            start_after(partition, tier, retention, now_ms).await?
        }
        _ => end,
    };
    let lost = start..kept_from.max(start);
    let mut loss = PartitionLoss {
        offsets: lost.end - start,
        all_offsets: (end - start).max(0),
        has_open_transaction: partition.last_stable_offset() < lost.end,
        ..PartitionLoss::default()
    };
    let mut local = lost.clone();
    if let Some(tier) = tier {
        for (earliest_ms, part) in tier.parts_within(tp, lost).await? {
            loss.add(earliest_ms, &part);
            local.start = part.end_offset;
        }
    }
    if !local.is_empty() {
        let earliest_ms = first_timestamp(partition, local.clone()).await.unwrap_or(-1);
        let segments = log.segments().into_iter().map(RetainedSegment::from);
        for segment in
            segments.filter(|it| it.base_offset.max(local.start) < it.end_offset.min(local.end))
        {
            loss.add(earliest_ms, &segment.above(local.start));
        }
    }
    Ok(loss)
}

/// The log start once `retention` has been applied.
async fn start_after(
    partition: &Partition,
    tier: Option<&Tier>,
    retention: Retention,
    now_ms: i64,
) -> Result<i64, TierError> {
    let (tp, log, now_ms) = (partition.topic_partition(), partition.log(), Some(now_ms));
    let settings = RetentionSettings {
        retention_ms: retention.ms,
        retention_bytes: retention.bytes,
        ..RetentionSettings::default()
    };
    let start = match retention.leaves_store {
        true => log.local_log_start_offset(),
        false => log.log_start_offset(),
    };
    let tier = tier.filter(|_| partition.topic().config().tiered && !retention.leaves_store);
    let local_start = start.max(tier.map_or(0, |tier| tier.tiered_end_offset(tp)));
    let local = segments_to_expire(log, local_start, &settings, now_ms).await;
    let limit = partition.high_watermark();
    let expired = match tier {
        Some(tier) => tier.start_after_retention(tp, &settings, now_ms, limit, &local).await?,
        None => {
            let bytes = local.iter().map(|segment| segment.size_bytes).sum();
            start_after_retention(RetentionScan::total(&settings, bytes, now_ms, limit), local)
        }
    };
    Ok(expired.unwrap_or(start))
}

/// Local segments know only their latest timestamp.
async fn first_timestamp(partition: &Arc<Partition>, offsets: Range<i64>) -> Option<i64> {
    let partition = Arc::clone(partition);
    let read = move || partition.log().batch_for_timestamp(0, offsets.start, offsets.end);
    let batch = spawn_blocking(read).await.ok()?.ok()??;
    Some(batch.header().base_timestamp)
}
