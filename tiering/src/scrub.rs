//! The scrub: periodically reads every object of the partitions that this broker leads, and
//! verifies its checksums.
//!
//! Each object has a fixed time within the interval, derived from its id. The scrub therefore needs
//! no state, its load is even, and a restart does not reset it. A damaged object is uploaded again
//! from the local log if its records are still there.
//!
//! Of an object in a cheaper storage class, only the length is checked. A read would be billed, and
//! Intelligent-Tiering or Autoclass would move the object back to the most expensive class.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_supervisor::{JobSpec, Supervisor};

use crate::driver::TierHost;
use crate::error::{ErrorKind, TierError};
use crate::format::SegmentEntry;
use crate::object::Keys;
use crate::store::CurrentBucket;
use crate::store::StoreJob;
use crate::tier::Tier;

const JOB: JobSpec = JobSpec::new("scrub", "Damage to objects in the store is not noticed.");

/// The interval has this many steps, each between [`STEP_MIN`] and [`STEP_MAX`].
const STEPS_PER_INTERVAL: u32 = 100;
const STEP_MIN: Duration = Duration::from_millis(100);
const STEP_MAX: Duration = Duration::from_secs(3_600);

/// Bytes per second that are read at most.
const BYTES_PER_SECOND_MAX: u64 = 32 << 20;

/// How often, and which objects, a [`Scrubber`] reads.
#[derive(Debug)]
pub struct ScrubOptions {
    /// Each object is checked once in this time; never if it is zero.
    pub interval: Duration,
    /// The age from which objects are in a cheaper class, or are left unread to get there.
    pub cold_age: Option<Duration>,
    /// Knows the class that an object has now.
    pub bucket: Arc<CurrentBucket>,
}

/// Checks the objects of the partitions that a broker leads.
pub struct Scrubber {
    tier: Arc<Tier>,
    host: Arc<dyn TierHost>,
    clock: Arc<dyn Clock>,
    options: ScrubOptions,
}

impl std::fmt::Debug for Scrubber {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Scrubber").field("options", &self.options).finish_non_exhaustive()
    }
}

impl Scrubber {
    /// For the partitions of `host`.
    pub fn new(
        tier: Arc<Tier>,
        host: Arc<dyn TierHost>,
        clock: Arc<dyn Clock>,
        options: ScrubOptions,
    ) -> Self {
        Self { tier, host, clock, options }
    }

    /// Runs until the supervisor stops it.
    pub fn start(self, supervisor: &Supervisor) {
        if self.options.interval.is_zero() {
            return;
        }
        let step = (self.options.interval / STEPS_PER_INTERVAL).clamp(STEP_MIN, STEP_MAX);
        let mut done_ms = self.clock.unix_millis();
        supervisor.spawn_job(JOB, |job| async move {
            loop {
                job.pause(step).await;
                let now_ms = self.clock.unix_millis();
                match job.attempt(StoreJob::Scrub.run(self.pass(done_ms, now_ms))).await {
                    Ok(()) => done_ms = now_ms,
                    // The next step retries the same objects.
                    Err(error) => self.tier.report(None, &error),
                }
            }
        });
    }

    /// Checks the objects whose time is after `from_ms` and not after `to_ms`.
    async fn pass(&self, from_ms: i64, to_ms: i64) -> Result<(), TierError> {
        let period = i64::try_from(self.options.interval.as_millis()).unwrap_or(i64::MAX);
        for tp in self.host.partitions() {
            if self.host.partition(tp).is_some_and(|partition| partition.is_led()) {
                self.scrub(tp, |id| is_due(id, period, from_ms, to_ms)).await?;
            }
        }
        Ok(())
    }

    async fn scrub(
        &self,
        tp: TopicPartition,
        is_due: impl Fn(&Uuid) -> bool,
    ) -> Result<(), TierError> {
        let (mut pages, mut referenced) = (self.tier.segment_pages(tp), HashSet::new());
        while let Some(entries) = pages.next().await? {
            referenced.extend(entries.iter().map(|entry| entry.object_id));
            for entry in entries.iter().filter(|entry| is_due(&entry.object_id)) {
                match self.check(tp, entry).await {
                    // `verify` has recorded and logged the damage, which triggers a re-upload.
                    Err(error) if error.kind() == ErrorKind::Corrupt => {}
                    Err(error) if error.is_archived() => self.tier.report(Some(tp), &error),
                    checked => checked?,
                }
            }
        }
        self.tier.forget_replaced_damage(tp, &referenced);
        Ok(())
    }

    async fn check(&self, tp: TopicPartition, entry: &SegmentEntry) -> Result<(), TierError> {
        if self.is_cold(tp, entry).await {
            match self.tier.check_length(tp, entry).await {
                Err(error) if error.kind() == ErrorKind::Corrupt => {}
                checked => return checked,
            }
        }
        let verified = self.tier.verify(tp, entry).await;
        let bytes = u64::try_from(entry.object_bytes).unwrap_or(0);
        tokio::time::sleep(Duration::from_millis(bytes * 1_000 / BYTES_PER_SECOND_MAX)).await;
        verified
    }

    async fn is_cold(&self, tp: TopicPartition, entry: &SegmentEntry) -> bool {
        let key = Keys::new(self.tier.options().cluster_id).object(tp, entry);
        let age = self.clock.unix_millis().saturating_sub(entry.created_at_ms);
        let age = Duration::from_millis(u64::try_from(age).unwrap_or(0));
        match self.options.bucket.current(&key).await {
            // The read of an archived object fails at no cost, and tells the operator.
            Some(version) if version.class.is_some() => !version.is_archived,
            _ => self.options.cold_age.is_some_and(|cold| age >= cold),
        }
    }
}

/// Whether the time of an object lies after `from_ms` and not after `to_ms`.
fn is_due(id: &Uuid, period: i64, from_ms: i64, to_ms: i64) -> bool {
    let [.., a, b, c, d, e, f] = id.0;
    let phase = i64::from_be_bytes([0, 0, a, b, c, d, e, f]) % period;
    let rounds = |time_ms: i64| (time_ms - phase).div_euclid(period);
    rounds(from_ms) < rounds(to_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_object_has_one_time_in_the_interval() {
        const PERIOD: i64 = 10_000;
        for seed in 0..200_u8 {
            let id = Uuid([seed, 1, 2, 3, 4, 5, 6, 7, 8, 9, seed, 11, 12, seed, 14, seed]);
            let steps = (1_700_000_000_123..1_700_000_020_123).step_by(100);
            let due: Vec<i64> = steps.filter(|at| is_due(&id, PERIOD, *at, at + 100)).collect();
            assert_eq!(due.len(), 2, "{id}");
            assert_eq!(due[1] - due[0], PERIOD, "{id}");
        }
    }
}
