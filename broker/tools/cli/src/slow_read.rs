//! Tells the user when records do not arrive, and gives up eventually.

use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_admin::reading::{RETRY_PAUSE, Reading};
use strandline_client::Fetched;

use super::output::note;

const NOTE_AFTER: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(60);

/// A wait for records that exist.
#[derive(Debug)]
pub(super) struct SlowRead {
    /// When the wait began, and whether the user was told.
    wait: Option<(Instant, bool)>,
    is_endless: bool,
}

impl SlowRead {
    pub(super) fn new(is_endless: bool) -> Self {
        Self { wait: None, is_endless }
    }

    /// Records have arrived, or none are missing.
    pub(super) fn reset(&mut self) {
        self.wait = None;
    }

    /// The records at `offset` have not arrived. Returns when it is time for another attempt.
    pub(super) async fn check(&mut self, reading: &Reading<'_>, offset: i64) -> Result<()> {
        let (since, is_told) = self.wait.get_or_insert_with(|| (Instant::now(), false));
        if since.elapsed() >= TIMEOUT && !self.is_endless {
            return Err(reading.undelivered(offset).await.into());
        }
        if since.elapsed() >= NOTE_AFTER && !std::mem::replace(is_told, true) {
            note(format!("waiting: {}", reading.undelivered(offset).await));
        }
        tokio::time::sleep(RETRY_PAUSE).await;
        Ok(())
    }
}

/// The batches from `offset` on. There are none only at the end of the partition.
pub(super) async fn fetch(reading: &Reading<'_>, offset: i64) -> Result<Fetched> {
    let mut slow = SlowRead::new(false);
    loop {
        match reading.attempt(offset).await? {
            Some(fetched) => return Ok(fetched),
            None => slow.check(reading, offset).await?,
        }
    }
}
