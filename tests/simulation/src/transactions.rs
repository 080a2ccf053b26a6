//! A transactional producer, and what a consumer with `read_committed` gets from each replica.
//!
//! Each record belongs to the open transaction, or is its marker. The producer commits if its leader has acknowledged all
//! records, and aborts if that leader is gone.

use std::collections::HashMap;

use crate::log::length;
use crate::node::Node;

#[derive(Debug, Default)]
pub(crate) struct Transactions {
    /// The values of the open transaction.
    open: Vec<u64>,
    /// The leader epoch in which they were written, and the offset after the last one.
    epoch: i32,
    end: i64,
    is_acknowledged: bool,
    /// The values of each committed transaction, by the value of its marker.
    commits: HashMap<u64, Vec<u64>>,
    /// The high watermark of each broker at its last check.
    checked: HashMap<i32, i64>,
}

impl Transactions {
    /// A leader has appended `value`, and its log now ends at `end`.
    pub(crate) fn written(&mut self, value: u64, epoch: i32, end: i64) {
        // The coordinator sends no marker to a former leader.
        if epoch < self.epoch {
            return;
        }
        if std::mem::take(&mut self.is_acknowledged) {
            self.commits.insert(value, std::mem::take(&mut self.open));
        } else if epoch > self.epoch {
            self.open.clear();
        } else {
            self.open.push(value);
        }
        self.epoch = epoch;
        self.end = end;
    }

    pub(crate) fn commit_count(&self) -> usize {
        self.commits.len()
    }

    /// Takes a leader's acknowledgements, and checks that a replica shows no commit without its records.
    pub(crate) fn check(&mut self, node: &Node) -> Result<(), String> {
        let high_watermark = node.replica.high_watermark();
        let leads = node.replica.leader().is_some_and(|it| it.leader_epoch() == self.epoch);
        self.is_acknowledged |= leads && high_watermark >= self.end && !self.open.is_empty();
        if self.checked.insert(node.id, high_watermark) == Some(high_watermark) {
            return Ok(());
        }
        let shown = node.log.records.iter().take(length(high_watermark));
        let shown: Vec<u64> = shown.map(|(_, value)| *value).collect();
        for (at, marker) in shown.iter().enumerate() {
            let mut values = self.commits.get(marker).into_iter().flatten();
            if !values.all(|value| shown[..at].contains(value)) {
                return Err(format!("broker {} shows a partial transaction before {at}", node.id));
            }
        }
        Ok(())
    }
}
