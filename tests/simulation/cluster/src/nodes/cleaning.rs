//! The check that retention and compaction do their work, once the faults have healed.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_reference::{Log, Read};

use super::plan::Topic;
use super::{Cluster, HEALING_TIMEOUT};
use crate::simulator::process::{now, true_unix_millis};
use crate::simulator::trace::{self, fail, has_failed};

/// No history lasts this long, unless all machines are off for a while.
const HOUR_MS: i64 = 3_600_000;

impl Cluster {
    /// What had expired or was superseded a segment before the faults `healed` has to go.
    pub(super) fn await_cleaning(&mut self, healed: Duration) {
        let plan = std::sync::Arc::clone(&self.product.clients.plan);
        // By default, retention runs every five minutes.
        if plan.settings.iter().all(|(name, _)| *name != "log.retention.check.interval.ms") {
            return;
        }
        let healed_ms = true_unix_millis() - i64::try_from((now() - healed).as_millis()).unwrap();
        let deadline = now() + HEALING_TIMEOUT;
        while !has_failed() {
            let mut left = None;
            self.compare_logs(|ledger, seen| {
                left = plan.topics.iter().find_map(|topic| {
                    let sealed_ms = healed_ms - topic.millis("segment.ms")?;
                    topic.places().find_map(|place| {
                        let (log, read) =
                            (&ledger.partitions[&place].log, &seen[&place].uncommitted);
                        Some((place, overdue(topic, log, read, sealed_ms)?))
                    })
                });
            });
            match left {
                None => return trace::count("cleaned clusters", 1),
                Some((place, offset)) if now() > deadline => {
                    fail(format_args!(
                        "{place:?} keeps offset {offset}, which has expired or is superseded"
                    ));
                }
                Some(_) => self.run_for(Duration::from_secs(5)),
            }
        }
    }
}

/// The offset of a record that should be gone, if all records up to `sealed_ms` are in sealed segments.
fn overdue(topic: &Topic, log: &Log, read: &Read, sealed_ms: i64) -> Option<i64> {
    if !topic.is_compacted {
        topic.millis("retention.bytes").is_none().then_some(())?;
        // A new replica rolls segments by its clock, so one segment may span days without power.
        let mut expired = read.records.iter().filter(|_| topic.retention_ms < HOUR_MS);
        return expired
            .find(|(_, it)| it.timestamp < sealed_ms - topic.retention_ms)
            .map(|it| it.0);
    }
    // With a higher ratio, any amount may wait for the next pass.
    topic.configs.contains(&("min.cleanable.dirty.ratio", "0.01".to_owned())).then_some(())?;
    let sealed = log.entries(0..i64::MAX).take_while(|(_, it, _)| it.timestamp < sealed_ms);
    let visible = sealed.filter(|(.., outcome)| outcome.is_visible());
    let last: BTreeMap<_, _> = visible.map(|(offset, record, _)| (&record.key, offset)).collect();
    let mut superseded =
        read.records.iter().filter(|(offset, it)| last.get(&it.key) > Some(offset));
    superseded.next().map(|(offset, _)| *offset)
}
