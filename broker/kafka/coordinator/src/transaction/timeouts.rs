//! Transactions that are open longer than their producer allows.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::records::TransactionRecord;
use strandline_protocol::codec::StrBytes;

/// The ongoing transactions of this coordinator, and since when.
///
/// Time is that of the monotonic clock. For a transaction that is new here, the metadata has the timestamps that tell its age.
#[derive(Debug, Default)]
pub(super) struct Timeouts {
    /// By transactional id: the timestamp at which the transaction began, and when its time is over.
    deadlines: HashMap<StrBytes, (i64, Duration)>,
}

impl Timeouts {
    /// Checks all `ongoing` transactions, and returns those that have timed out. `cluster_time` is
    /// the current cluster time.
    pub(super) fn due(
        &mut self,
        ongoing: Vec<Arc<TransactionRecord>>,
        now: Duration,
        cluster_time: i64,
    ) -> Vec<Arc<TransactionRecord>> {
        let known = std::mem::take(&mut self.deadlines);
        let mut due = Vec::new();
        for record in ongoing {
            let began = record.start_timestamp;
            let same = known.get(&record.transactional_id).filter(|(at, _)| *at == began);
            let deadline = same.map_or_else(
                || {
                    let age = cluster_time.saturating_sub(began).max(0);
                    let left = i64::from(record.timeout_ms).saturating_sub(age);
                    now + Duration::from_millis(u64::try_from(left).unwrap_or(0))
                },
                |(_, deadline)| *deadline,
            );
            self.deadlines.insert(record.transactional_id.clone(), (began, deadline));
            if deadline <= now {
                due.push(record);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_runs_from_the_beginning_of_each_transaction() {
        let ongoing = |start_timestamp| {
            vec![Arc::new(TransactionRecord {
                transactional_id: "t".into(),
                start_timestamp,
                timeout_ms: 100,
                ..TransactionRecord::default()
            })]
        };
        let at = Duration::from_millis;
        let mut timeouts = Timeouts::default();
        // It began 40 ms before this broker saw it.
        assert!(timeouts.due(ongoing(1000), at(0), 1040).is_empty());
        assert!(timeouts.due(ongoing(1000), at(59), 1099).is_empty());
        // A jump of cluster time changes nothing.
        assert!(timeouts.due(ongoing(1000), at(59), 9999).is_empty());
        assert_eq!(timeouts.due(ongoing(1000), at(60), 1100).len(), 1);
        // The next transaction.
        assert!(timeouts.due(ongoing(1060), at(60), 1060).is_empty());
        assert!(timeouts.due(Vec::new(), at(500), 1060).is_empty());
        assert!(timeouts.deadlines.is_empty());
    }
}
