//! Refuses imported and replayed records that the retention of their topic is about to delete.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use strandline_admin::timestamp::looks_like_seconds;
use strandline_client::Client;

use super::arguments::{Input, Produce};
use super::configs::topic_value;
use super::output::note;

const AHEAD_MAX: &str = "message.timestamp.after.max.ms";

/// Finds the records whose timestamps are older than a topic's `retention.ms`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Expiry {
    /// `None` if the timestamps of records do not make the topic delete them.
    retention: Option<Duration>,
    /// Whether such records are written all the same.
    allows_expired: bool,
    pub(super) expired: u64,
    /// `message.timestamp.after.max.ms`, if it applies.
    ahead_max_ms: Option<i64>,
    /// Whether the input has timestamps, and the topic replaces them with the time of arrival.
    pub(super) replaces_times: bool,
}

impl Expiry {
    pub(super) async fn of(client: &Client, arguments: &Produce) -> Result<Self> {
        let Produce { topic, input, timestamp_field, allow_expired, .. } = arguments;
        let has_timestamps =
            matches!(input, Input::Json | Input::Kcat) || timestamp_field.is_some();
        if !has_timestamps {
            return Ok(Self::default());
        }
        Self::of_topic(client, topic, *allow_expired).await
    }

    pub(super) async fn of_topic(
        client: &Client,
        topic: &str,
        allows_expired: bool,
    ) -> Result<Self> {
        let value =
            async |name| topic_value(client, topic, name).await.map(Option::unwrap_or_default);
        let keeps_times = value("message.timestamp.type").await? != "LogAppendTime";
        let expires = keeps_times && value("cleanup.policy").await?.contains("delete");
        let ahead_max_ms = value(AHEAD_MAX).await?.parse().ok().filter(|_| keeps_times);
        let ms = value("retention.ms").await?.parse::<u64>().ok().filter(|_| expires);
        Ok(Self {
            retention: ms.map(Duration::from_millis),
            allows_expired,
            expired: 0,
            ahead_max_ms,
            replaces_times: !keeps_times,
        })
    }

    /// Fails for a record that the topic would refuse or delete. `alter` is the command that changes
    /// the topic's configs.
    pub(super) fn check(&mut self, timestamp: i64, now_ms: i64, alter: &str) -> Result<()> {
        // The broker would refuse the record's whole batch, and accept the later ones of other partitions.
        ensure!(
            self.ahead_max_ms.is_none_or(|max| timestamp.saturating_sub(now_ms) <= max),
            "the timestamp is further in the future than the topic's {AHEAD_MAX} allows"
        );
        // With a negative timestamp, a record ages from its arrival.
        let age = (0..now_ms).contains(&timestamp).then(|| now_ms.abs_diff(timestamp));
        let is_over = |retention: &Duration| age.map(Duration::from_millis) > Some(*retention);
        let Some(retention) = self.retention.filter(is_over) else { return Ok(()) };
        if self.allows_expired {
            self.expired += 1;
            return Ok(());
        }
        let cause = format!(
            "the record is older than the {} that the topic keeps, so retention would delete it",
            humantime::format_duration(retention)
        );
        if looks_like_seconds(timestamp) {
            bail!(
                "{cause}. Its timestamp {timestamp} looks like seconds, but counts as milliseconds \
                 since 1970; multiply the timestamps of the input by 1000"
            );
        }
        bail!(
            "{cause}. To keep it, first run `{alter} --set retention.ms=-1`; to write it all the \
             same, pass --allow-expired"
        )
    }

    pub(super) fn note_expired(&self, topic: &str) {
        if self.expired > 0 {
            note(format!("{} of them are older than the retention.ms of {topic}", self.expired));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = 1_798_070_400_000;

    #[test]
    fn a_record_beyond_the_retention_is_refused_unless_that_is_allowed() {
        let mut expiry = Expiry { retention: Some(Duration::from_secs(1)), ..Expiry::default() };
        let mut check =
            |timestamp| expiry.check(timestamp, NOW_MS, "").map_err(|it| it.to_string());
        for timestamp in [NOW_MS + 5_000, NOW_MS - 1_000, -1] {
            assert_eq!(check(timestamp), Ok(()), "{timestamp}");
        }
        assert!(check(NOW_MS - 1_001).unwrap_err().contains("--allow-expired"));
        assert!(check(NOW_MS / 1_000).unwrap_err().contains("looks like seconds"));
        expiry.allows_expired = true;
        expiry.check(0, NOW_MS, "").unwrap();
        assert_eq!(expiry.expired, 1);
    }
}
