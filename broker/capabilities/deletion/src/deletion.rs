//! What a change does to the records of a topic. No I/O.

use serde::{Deserialize, Serialize};
use strandline_settings::TopicConfig;

/// How a topic loses records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deletion {
    /// Its configs change.
    Shortened(Retention),
    /// It is emptied.
    Records,
    /// It is deleted.
    Topic,
}

/// What a topic keeps after a change of its configs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    pub(crate) ms: Option<i64>,
    pub(crate) bytes: Option<u64>,
    /// Whether compaction is turned on.
    pub(crate) compacts: bool,
    /// Whether it loses the records that only the object store has.
    pub(crate) leaves_store: bool,
}

impl Deletion {
    /// `None` if a topic with the configuration `after` keeps all that it kept `before`.
    pub fn of_change(before: &TopicConfig, after: &TopicConfig) -> Option<Self> {
        let ms = |config: &TopicConfig| {
            config.retention.map(|age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX))
        };
        let discards = |config: &TopicConfig| {
            config.tier_discarded && !config.tier_local_copy && !config.cleanup_compact
        };
        let retention = Retention {
            ms: ms(after),
            bytes: after.retention_bytes,
            compacts: after.cleanup_compact && !before.cleanup_compact,
            leaves_store: discards(after) && !discards(before),
        };
        let is_shorter =
            is_lower(retention.ms, ms(before)) || is_lower(retention.bytes, before.retention_bytes);
        (is_shorter || retention.compacts || retention.leaves_store)
            .then_some(Self::Shortened(retention))
    }

    pub(crate) fn compacts(self) -> bool {
        matches!(self, Self::Shortened(retention) if retention.compacts)
    }

    /// Whether the topic may keep some of the records that are counted.
    pub(crate) fn is_upper_bound(self) -> bool {
        matches!(self, Self::Shortened(retention) if retention.compacts || retention.leaves_store)
    }
}

/// `None` is no limit.
fn is_lower<T: Ord>(limit: Option<T>, other: Option<T>) -> bool {
    limit.is_some_and(|limit| other.is_none_or(|other| limit < other))
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Profile, Settings};

    use super::*;

    #[test]
    fn only_a_change_that_keeps_less_is_a_deletion() {
        let settings = Settings::defaults(Profile::Dev);
        let config = |text: &str| {
            let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
            settings
                .topic(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
        };
        for (before, after, deletes) in [
            ("retention.ms=-1", "", true),
            ("", "retention.ms=-1", false),
            ("retention.ms=5", "retention.ms=5 segment.ms=1", false),
            ("retention.ms=5", "retention.ms=6 retention.bytes=100", true),
            ("", "cleanup.policy=compact", true),
            ("cleanup.policy=compact", "cleanup.policy=compact retention.ms=1", false),
            ("cleanup.policy=compact", "cleanup.policy=compact,delete", true),
            ("", "remote.storage.enable=false remote.log.delete.on.disable=true", true),
            (
                "",
                "remote.storage.enable=false remote.log.delete.on.disable=true tier.local.copy=true",
                false,
            ),
        ] {
            let deletion = Deletion::of_change(&config(before), &config(after));
            assert_eq!(deletion.is_some(), deletes, "{before} -> {after}");
        }
    }
}
