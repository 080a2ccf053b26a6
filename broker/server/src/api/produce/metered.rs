//! Meters the batches of a tenant's request when their outcome is known.
//!
//! A batch that waits while its leader changes may be truncated, so it is not counted here. The
//! producer repeats it, and the next leader counts it, whether it has the batch already or not.

use std::sync::Arc;

use strandline_log::Appended;
use strandline_metrics::{Measure, Meter};
use strandline_protocol::ErrorCode;
use strandline_replica::{DelayedProduce, Partition};

/// Counts when it is dropped: before the response is sent, or when the client has left.
#[derive(Debug, Default)]
pub(super) struct MeteredBatches {
    wait: Option<Arc<DelayedProduce>>,
    /// The slot in the request, the meter and the bytes of each batch.
    batches: Vec<(usize, Arc<dyn Meter>, u64)>,
}

impl MeteredBatches {
    pub(super) fn add(
        &mut self,
        (partition, appended): (&Partition, &Appended),
        (wait, slot): (&Arc<DelayedProduce>, usize),
        bytes: u64,
    ) {
        if let Some(meter) = partition.topic().metrics.meter()
            && (!appended.duplicate || partition.is_from_former_epoch(appended.end_offset))
        {
            self.wait.get_or_insert_with(|| Arc::clone(wait));
            self.batches.push((slot, Arc::clone(meter), bytes));
        }
    }
}

impl Drop for MeteredBatches {
    fn drop(&mut self) {
        let Some(wait) = &self.wait else { return };
        for (slot, meter, bytes) in &self.batches {
            // After any other error the batch stays in this log, and a retry is a duplicate.
            if wait.result(*slot) != ErrorCode::NotLeaderOrFollower {
                meter.add(Measure::InBytes, *bytes);
            }
        }
    }
}
