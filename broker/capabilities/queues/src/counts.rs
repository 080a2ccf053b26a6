//! Counts the unfinished records of a partition by their states. No I/O.

use strandline_admin_api::types::QueueCounts;
use strandline_metadata::records::SharePartitionRecord;

/// `end` is the high watermark, if the leader has responded. The age is left to the caller.
pub(crate) fn count(
    state: &SharePartitionRecord,
    log_start: i64,
    end: Option<i64>,
    now_ms: i64,
) -> QueueCounts {
    let (mut counts, mut others) = (QueueCounts::default(), 0);
    for (offsets, run) in state.spans() {
        let present = (offsets.end - offsets.start.max(log_start)).max(0);
        let is_waiting = run.deliveries >= 0 && run.failure == 0 && run.until_ms <= now_ms;
        others += if is_waiting { 0 } else { present };
        counts.redeliveries += present * i64::from((run.deliveries - 1).max(0));
        match (run.failure, run.holder) {
            _ if is_waiting || run.deliveries < 0 => {}
            // The dead-letter topic still learns of a record that the log no longer has.
            (1.., _) => counts.abandoned += i64::from(run.count),
            (_, 0) => counts.delayed += present,
            _ => counts.in_flight += present,
        }
    }
    let waiting = end.map(|end| (end - state.start_offset.max(log_start) - others).max(0));
    QueueCounts { waiting, ..counts }
}

pub(crate) fn is_empty(counts: &QueueCounts) -> bool {
    counts.waiting == Some(0) && counts.in_flight + counts.delayed + counts.abandoned == 0
}

/// The counts of several partitions together.
pub(crate) fn sum<'a>(all: impl Iterator<Item = &'a QueueCounts>) -> QueueCounts {
    let none = QueueCounts { waiting: Some(0), oldest_age_ms: Some(0), ..QueueCounts::default() };
    all.fold(none, |sum, it| QueueCounts {
        waiting: sum.waiting.zip(it.waiting).map(|(one, other)| one + other),
        in_flight: sum.in_flight + it.in_flight,
        delayed: sum.delayed + it.delayed,
        abandoned: sum.abandoned + it.abandoned,
        redeliveries: sum.redeliveries + it.redeliveries,
        oldest_age_ms: sum.oldest_age_ms.zip(it.oldest_age_ms).map(|(one, other)| one.max(other)),
    })
}

#[cfg(test)]
mod tests {
    use strandline_metadata::records::ShareRun;

    use super::*;

    #[test]
    fn every_unfinished_offset_is_in_one_state() {
        let run = |deliveries, failure, until_ms, holder| ShareRun {
            count: 0,
            deliveries,
            failure,
            until_ms,
            holder,
        };
        let runs = [
            (2, run(3, 0, 50, 0)),
            (3, run(-1, 0, 0, 0)),
            (4, run(1, 0, 90, 7)),
            (1, run(5, 2, 0, 0)),
        ];
        let state = SharePartitionRecord::of_runs(10, runs);
        let counted = |log_start, now_ms| {
            let it = count(&state, log_start, Some(30), now_ms);
            [it.waiting.unwrap(), it.in_flight, it.delayed, it.abandoned, it.redeliveries]
        };
        assert_eq!(counted(0, 0), [10, 4, 2, 1, 8]);
        assert_eq!(counted(0, 50), [12, 4, 0, 1, 8]);
        assert_eq!(counted(16, 100), [13, 0, 0, 1, 4]);
    }
}
