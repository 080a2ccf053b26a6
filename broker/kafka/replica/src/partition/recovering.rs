//! Lends the log of a partition without a leader to its recovery.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::Partition;

/// No session has this number.
const NO_SESSION: i32 = -1;

/// While it exists, the replica neither leads nor replicates, so that its holder may change the log.
#[derive(Debug)]
pub struct RecoveringLog(Arc<Partition>);

impl Partition {
    /// `None` if this broker leads or follows the partition, or its log is already being changed.
    pub fn begin_recovery(self: &Arc<Self>) -> Option<RecoveringLog> {
        self.state.lock().replica.begin_recovery().then(|| RecoveringLog(Arc::clone(self)))
    }
}

impl RecoveringLog {
    /// Whether the partition has got a leader, so that the replica waits for its log.
    pub fn is_superseded(&self) -> bool {
        !self.0.state.lock().replica.is_idle()
    }
}

impl Drop for RecoveringLog {
    fn drop(&mut self) {
        let partition = &self.0;
        let end = partition.log.log_end_offset();
        let start = partition.log.log_start_offset().min(end);
        let mut state = partition.state.lock();
        state.replica.end_truncation(NO_SESSION, start..=end);
        partition.high_watermark.store(state.replica.high_watermark(), Ordering::Release);
        if state.replica.take_elected() {
            partition.wakers.elected.push(partition.topic_partition);
        }
    }
}
