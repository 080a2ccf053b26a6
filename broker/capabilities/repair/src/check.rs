//! Looks for damage before a reader meets it: the scrub of the journal, and the check of one
//! partition for `topic repair`.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_log::Checked;
use strandline_replica::Partition;
use strandline_replica::tier::{NO_STORE, lacks_store};
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{JobSpec, Supervisor};
use strandline_tiering::{Due, ErrorKind, ScrubSchedule, Tier, TierError};
use tokio::time::Instant;

use crate::repairer::Repairer;

const SCRUB: JobSpec = JobSpec::new("journal_scrub", "Damage on the disk is not noticed.");

/// A check returns after the object or file at which this time has passed.
const CHECK_TIME: Duration = Duration::from_secs(5);

/// The result of [`Repairer::check`].
#[derive(Debug)]
pub struct Verified {
    /// Where to continue; `None` at the end.
    pub next: Option<i64>,
    /// Why some copies were not verified.
    pub skipped: Vec<String>,
}

impl Repairer {
    pub(crate) fn start_scrub(self: &Arc<Self>, schedule: ScrubSchedule, supervisor: &Supervisor) {
        let this = Arc::clone(self);
        schedule.start(SCRUB, supervisor, move |due| Arc::clone(&this).scrub(due));
    }

    async fn scrub(self: Arc<Self>, due: Due) -> Result<(), String> {
        for file in
            self.options.journal.sealed_files().into_iter().filter(|file| due.has_number(*file))
        {
            let journal = Arc::clone(&self.options.journal);
            let scrubbed = spawn_blocking(move || journal.scrub(file)).await;
            let scrubbed =
                scrubbed.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
            if scrubbed.has_rewritten_footer {
                tracing::warn!(file, "repaired the damaged footer of a journal file");
                self.repaired.lock().insert(None, Instant::now());
            }
            self.scrubbed_bytes.fetch_add(scrubbed.bytes, Ordering::Relaxed);
            due.pace(scrubbed.bytes).await;
        }
        Ok(())
    }

    /// Verifies the objects and all replicas of a partition from `offset` on, for some seconds. The
    /// next [`Self::repair`] knows of all damage here, and followers repair their own.
    ///
    /// # Errors
    /// If the store fails, unless the check `is_forced`.
    pub async fn check(
        &self,
        partition: &Partition,
        offset: i64,
        is_forced: bool,
    ) -> Result<Verified, String> {
        let (tp, deadline, end) =
            (partition.topic_partition(), Instant::now() + CHECK_TIME, partition.high_watermark());
        let mut skipped = Vec::new();
        let checked = match &self.options.tier {
            Some(tier) => Box::pin(check_store(tier, partition, offset, deadline))
                .await
                .map_err(|error| error.explain()),
            None if lacks_store(&self.options.metadata, partition) => Err(NO_STORE.to_owned()),
            None => Ok(offset),
        };
        let stored_end = match checked {
            Ok(stored_end) => stored_end,
            Err(cause) if is_forced => {
                skipped.push(cause);
                offset
            }
            Err(cause) => {
                return Err(format!(
                    "{cause}; to check only the disks, force the repair (--force)"
                ));
            }
        };
        // All copies are checked up to the same offset.
        let continues =
            |next| next < stored_end || next < end && (next == offset || Instant::now() < deadline);
        let next = self.check_log(partition, offset, continues).await?;
        let is_store_left =
            self.options.tier.as_ref().is_some_and(|it| it.tiered_end_offset(tp) > stored_end);
        let next = if is_store_left && stored_end > offset {
            Some(stored_end)
        } else {
            Some(next).filter(|next| *next < end)
        };
        skipped.extend(self.check_followers(tp, offset..next.unwrap_or(end)).await);
        Ok(Verified { next, skipped })
    }

    /// Verifies the local log from `next` on while it `continues`, and returns where it has stopped.
    pub(crate) async fn check_log(
        &self,
        partition: &Partition,
        mut next: i64,
        continues: impl Fn(i64) -> bool,
    ) -> Result<i64, String> {
        while continues(next) {
            let log = Arc::clone(partition.log());
            let checked = spawn_blocking(move || log.check(next)).await;
            let checked_end = match checked.map_err(|error| error.to_string())? {
                Checked::Intact(end) => end,
                Checked::Damaged(damage) => {
                    self.suspect_log(partition.topic_partition(), damage.offsets.start);
                    damage.offsets.end
                }
            };
            next = checked_end.max(next + 1);
        }
        Ok(next)
    }
}

/// Returns the end of the last object that was verified.
async fn check_store(
    tier: &Tier,
    partition: &Partition,
    offset: i64,
    deadline: Instant,
) -> Result<i64, TierError> {
    let (tp, log_start) = (partition.topic_partition(), partition.log().log_start_offset());
    if offset <= log_start {
        tier.verify_pages(tp, |_| true).await?;
    }
    let (mut pages, mut end) = (tier.segment_pages(tp).starting_at(offset.max(log_start)), offset);
    while let Some(entries) = pages.next_readable().await? {
        for entry in entries {
            match tier.verify(tp, &entry).await {
                Err(error) if error.kind() == ErrorKind::Corrupt => {}
                verified => verified?,
            }
            end = entry.end_offset;
            if Instant::now() >= deadline {
                return Ok(end);
            }
        }
    }
    Ok(end)
}
