//! The scrub: periodically reads every object and page of the partitions that this broker leads, and
//! verifies its checksums. Damage is reported to the repair.
//!
//! Of an object in a cheaper storage class, only the length is checked. A read would be billed, and
//! Intelligent-Tiering or Autoclass would move the object back to the most expensive class.

use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_supervisor::{JobSpec, Supervisor};

use crate::driver::TierHost;
use crate::error::{ErrorKind, StoreFaultClass, TierError};
use crate::format::SegmentEntry;
use crate::object::Keys;
use crate::scrub_schedule::{Due, ScrubSchedule};
use crate::store::{CurrentBucket, StoreJob};
use crate::tier::Tier;

const JOB: JobSpec = JobSpec::new("scrub", "Damage to objects in the store is not noticed.");

/// Which objects a [`Scrubber`] reads.
#[derive(Debug)]
pub struct ScrubOptions {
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
    pub fn start(self, schedule: ScrubSchedule, supervisor: &Supervisor) {
        let this = Arc::new(self);
        schedule
            .start(JOB, supervisor, move |due| StoreJob::Scrub.run(Arc::clone(&this).step(due)));
    }

    async fn step(self: Arc<Self>, due: Due) -> Result<(), String> {
        for tp in self.host.partitions() {
            let is_led = self.host.partition(tp).is_some_and(|partition| partition.is_led());
            if is_led && let Err(error) = Box::pin(self.scrub(tp, due)).await {
                self.tier.report(Some(tp), &error);
                // Any other error would keep the scrub from ever reaching the next partitions.
                if error.store_class().is_some_and(StoreFaultClass::is_outage) {
                    return Err(error.explain());
                }
            }
        }
        Ok(())
    }

    async fn scrub(&self, tp: TopicPartition, due: Due) -> Result<(), TierError> {
        self.tier.verify_pages(tp, |id| due.has(id)).await?;
        let mut pages = self.tier.segment_pages(tp);
        while let Some(entries) = pages.next_readable().await? {
            for entry in entries.iter().filter(|entry| due.has(&entry.object_id)) {
                match self.check(tp, entry, due).await {
                    // `verify` has logged the damage, and reported it to the repair.
                    Err(error) if error.kind() == ErrorKind::Corrupt => {}
                    Err(error) if error.is_archived() => self.tier.report(Some(tp), &error),
                    checked => checked?,
                }
            }
        }
        Ok(())
    }

    async fn check(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
        due: Due,
    ) -> Result<(), TierError> {
        if self.is_cold(tp, entry).await {
            match self.tier.manifests().check_length(tp, entry).await {
                Err(error) if error.kind() == ErrorKind::Corrupt => {}
                checked => return checked,
            }
        }
        let verified = self.tier.verify(tp, entry).await;
        due.pace(entry.object_bytes.unsigned_abs()).await;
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
