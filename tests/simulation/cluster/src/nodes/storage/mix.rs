//! What a seed adds to the history of `nodes`, and the settings that give the tier much to do.

use std::time::Duration;

use crate::nodes::plan::{Plan, Topic, one_of, override_with};
use crate::simulator::random::{one_in, pick};

/// Each object is verified once in this time, and each file of a journal twice.
pub(super) const SCRUB_INTERVAL: Duration = Duration::from_secs(30);

/// Topics that keep their records have this retention in the ledger.
const FOREVER_MS: i64 = i64::MAX / 2;

#[derive(Debug, Clone, Copy)]
pub(super) struct Mix {
    pub(super) loses_uploads: bool,
    pub(super) damages_segments: bool,
    pub(super) damages_pages: bool,
    pub(super) damages_tails: bool,
    /// Whether segments are damaged on their way to the bucket, and on their way from it.
    pub(super) spoils_writes: bool,
    pub(super) garbles_reads: bool,
    pub(super) damages_blocks: bool,
    pub(super) fails_writes: bool,
    /// Whether records are replicated through a bucket.
    pub(super) has_carriers: bool,
    /// The number of restores while faults last.
    pub(super) restores: u32,
    pub(super) trash_retention: Duration,
}

impl Mix {
    pub(super) fn draw() -> Self {
        // A block is damaged only while no object is, which would be seldom.
        let damages_blocks = one_in(3);
        let sometimes = |times| one_in(if damages_blocks { 3 * times } else { times });
        Self {
            loses_uploads: sometimes(2),
            damages_segments: sometimes(2),
            damages_pages: sometimes(3),
            damages_tails: one_in(3),
            spoils_writes: one_in(3),
            garbles_reads: one_in(3),
            damages_blocks,
            fails_writes: one_in(3),
            has_carriers: one_in(4),
            restores: pick(&[0, 0, 1, 1, 2]),
            trash_retention: Duration::from_secs(pick(&[15, 15, 30, 86_400])),
        }
    }

    pub(super) fn damages_objects(self) -> bool {
        self.loses_uploads || self.damages_segments || self.damages_pages || self.damages_tails
    }

    /// Whether the trash is emptied within a history.
    pub(super) fn collects(self) -> bool {
        self.trash_retention < Duration::from_secs(60)
    }

    pub(super) fn plan(self) -> Plan {
        let mut plan = Plan::draw();
        (plan.has_restore, plan.has_dead_letters) = (true, false);
        (plan.balances_traffic, plan.awaits_balance) = (false, false);
        (plan.pause_ms_max, plan.journal_file_bytes) = (pick(&[1_000, 1_500]), 256 << 10);
        plan.topics.iter_mut().for_each(|topic| self.adapt(topic));
        let ms = |time: Duration| time.as_millis().to_string();
        let scrub =
            |is_needed, times| if is_needed { ms(SCRUB_INTERVAL / times) } else { "0".to_owned() };
        let mut settings = vec![
            one_of("log.retention.check.interval.ms", &["2000"]),
            one_of("transaction.abort.timed.out.transaction.cleanup.interval.ms", &["2000"]),
            one_of("log.cleaner.backoff.ms", &["2000", "8000"]),
            one_of("leader.imbalance.check.interval.seconds", &["5"]),
            one_of("journal.direct.io", &["true", "false"]),
            one_of("tier.compression", &["zstd", "none"]),
            one_of("tier.tail.interval", &["500ms", "1s", "3s"]),
            one_of("tier.restore.interval", &["3s", "6s", "15s"]),
            one_of("tier.merge.min.age", &["0", "3s"]),
            one_of("tier.orphan.retention", &["1s", "8s"]),
            ("tier.trash.retention", ms(self.trash_retention)),
            ("tier.scrub.interval", scrub(self.damages_objects(), 1)),
            ("journal.scrub.interval", scrub(self.damages_blocks, 2)),
        ];
        if self.has_carriers {
            (plan.has_zones, plan.lag_max) = (true, plan.lag_max.max(Duration::from_secs(5)));
            settings.extend([
                one_of("replication.store.url", &["memory"]),
                one_of("replication.store.min.bytes", &["0", "0", "1000"]),
                one_of("replication.store.linger.ms", &["20", "100"]),
                one_of("replication.store.sweep.ms", &["10000"]),
            ]);
        }
        override_with(&mut plan.settings, settings);
        plan
    }

    fn adapt(self, topic: &mut Topic) {
        // Many short histories find more than a few large ones.
        topic.partitions = if topic.name == "events" { pick(&[1, 1, 2]) } else { 1 };
        let mut configs = vec![
            one_of("remote.storage.enable", &["true"]),
            // A merge takes 24 segments. With longer ones, restores need more tails.
            one_of("segment.ms", &["200", "200", "1000", "4000", "15000"]),
            one_of("local.retention.ms", &["1", "1", "4000", "-2"]),
        ];
        // Only objects that stay for a month are merged.
        if topic.retention_ms > 3_600_000 {
            topic.retention_ms = FOREVER_MS;
            configs.push(one_of("retention.ms", &["-1"]));
        }
        if self.has_carriers {
            configs.push(one_of("replication.path", &["store", "store", "store", "direct"]));
        }
        override_with(&mut topic.configs, configs);
    }
}
