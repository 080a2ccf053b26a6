//! Remembers the partitions whose records clients could not read from the store.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::TopicPartition;

/// How long reads have to fail before that is reported.
const LASTING: Duration = Duration::from_secs(10);

/// How long a failure is remembered if no client tries again.
const MEMORY: Duration = Duration::from_secs(60);

/// Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct FailedReads(Mutex<HashMap<TopicPartition, Failure>>);

#[derive(Debug)]
struct Failure {
    first: Duration,
    last: Duration,
    error: String,
}

impl FailedReads {
    pub(crate) fn failed(&self, tp: TopicPartition, error: String, now: Duration) {
        let mut all = self.0.lock();
        let earlier = all.get(&tp).filter(|failure| now < failure.last + MEMORY);
        let first = earlier.map_or(now, |failure| failure.first);
        all.insert(tp, Failure { first, last: now, error });
    }

    pub(crate) fn succeeded(&self, tp: &TopicPartition) {
        self.0.lock().remove(tp);
    }

    /// The partitions whose reads keep failing, each with its last error.
    pub(crate) fn lasting(&self, now: Duration) -> Vec<(TopicPartition, String)> {
        let mut all = self.0.lock();
        all.retain(|_, failure| now < failure.last + MEMORY);
        let lasting = all.iter().filter(|(_, failure)| now >= failure.first + LASTING);
        lasting.map(|(tp, failure)| (*tp, failure.error.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    #[test]
    fn a_failure_is_reported_once_it_lasts_until_a_success_or_its_expiry() {
        let (reads, tp) =
            (FailedReads::default(), TopicPartition { topic_id: Uuid::ZERO, partition: 0 });
        reads.failed(tp, "first".to_owned(), Duration::ZERO);
        assert_eq!(reads.lasting(LASTING / 2), []);
        reads.failed(tp, "second".to_owned(), LASTING);
        assert_eq!(reads.lasting(LASTING), [(tp, "second".to_owned())]);
        assert_eq!(reads.lasting(LASTING + MEMORY), []);
        reads.failed(tp, "third".to_owned(), MEMORY * 2);
        reads.succeeded(&tp);
        assert_eq!(reads.lasting(MEMORY * 2 + LASTING), []);
    }
}
