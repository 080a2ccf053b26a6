//! The order in which partitions are compacted.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use strandline_log::Dirtiness;
use strandline_settings::TopicConfig;

use super::compactor::LogCopy;

/// Logs that are being compacted, and those that have to wait.
#[derive(Debug, Default)]
pub(super) struct Queue {
    running: HashSet<LogCopy>,
    waiting: HashMap<LogCopy, Duration>,
}

impl Queue {
    /// The log with the highest dirty ratio of those that are due, and the highest ratio of all.
    pub(super) fn next(
        &mut self,
        candidates: impl Iterator<Item = (LogCopy, Dirtiness, bool)>,
        now: Duration,
    ) -> (Option<LogCopy>, f64) {
        self.waiting.retain(|_, until| *until > now);
        let (mut next, mut highest) = (None, 0.0_f64);
        for (log, dirt, is_due) in candidates {
            highest = highest.max(dirt.ratio());
            let is_free = !self.running.contains(&log) && !self.waiting.contains_key(&log);
            if is_due && is_free && next.is_none_or(|(_, ratio)| dirt.ratio() > ratio) {
                next = Some((log, dirt.ratio()));
            }
        }
        let next = next.map(|(log, _)| log);
        self.running.extend(next);
        (next, highest)
    }

    /// A pass is over. After a failure the log waits for some time.
    pub(super) fn done(&mut self, log: LogCopy, wait_until: Option<Duration>) {
        self.running.remove(&log);
        if let Some(until) = wait_until {
            self.waiting.insert(log, until);
        }
    }
}

/// Whether a partition is to be compacted: it is dirty enough, or has been for too long.
pub(super) fn is_due(config: &TopicConfig, dirt: &Dirtiness, now_ms: i64) -> bool {
    let age =
        |since: i64| Duration::from_millis(now_ms.saturating_sub(since).max(0).unsigned_abs());
    let is_late = |since: i64| config.compaction_lag_max.is_some_and(|max| age(since) > max);
    dirt.dirty_bytes > 0
        && (dirt.ratio() > config.dirty_ratio_min || dirt.dirty_since_ms.is_some_and(is_late))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strandline_protocol::{TopicPartition, Uuid};
    use strandline_settings::{Profile, Settings};

    use super::*;
    use crate::compaction::compactor::Place;

    fn dirt(clean_bytes: u64, dirty_bytes: u64) -> Dirtiness {
        Dirtiness { clean_bytes, dirty_bytes, dirty_since_ms: Some(1_000), ..Dirtiness::default() }
    }

    #[test]
    fn the_dirtiest_partition_is_first_and_failed_ones_wait() {
        let topic_id = Uuid([1; 16]);
        let tp = |partition| (TopicPartition { topic_id, partition }, Place::Journal);
        let all = || {
            let ratios = [(0, dirt(60, 40)), (1, dirt(10, 90)), (2, dirt(20, 80)), (3, dirt(0, 9))];
            ratios.into_iter().map(move |(p, dirt)| (tp(p), dirt, p != 3))
        };
        let mut queue = Queue::default();
        let now = Duration::from_secs(1);
        assert_eq!(queue.next(all(), now), (Some(tp(1)), 1.0));
        assert_eq!(queue.next(all(), now).0, Some(tp(2)));
        queue.done(tp(1), Some(now * 2));
        queue.done(tp(2), None);
        assert_eq!(queue.next(all(), now).0, Some(tp(2)));
        assert_eq!(queue.next(all(), now * 3).0, Some(tp(1)));
    }

    #[test]
    fn a_partition_is_due_by_ratio_or_by_age() {
        let settings = Settings::defaults(Profile::Server);
        let lag = [("max.compaction.lag.ms".to_owned(), "500".to_owned())];
        let (usual, late) = (settings.topic(&BTreeMap::new()), settings.topic(&lag.into()));
        assert!(!is_due(&usual, &dirt(50, 50), i64::MAX) && is_due(&usual, &dirt(49, 51), 0));
        assert!(is_due(&late, &dirt(99, 1), 1_501) && !is_due(&late, &dirt(99, 1), 1_500));
        assert!(!is_due(&late, &dirt(99, 0), i64::MAX));
    }
}
