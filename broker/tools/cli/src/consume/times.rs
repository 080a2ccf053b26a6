//! Reads a range of time. Timestamps can be out of order, so a newer record does not end it.

use std::ops::Range;

use anyhow::Result;
use strandline_admin::time_range::TimeRange;
use strandline_client::Client;
use strandline_protocol::clock::{Clock as _, SystemClock};

use super::printer::Printed;
use crate::arguments::Consume;
use crate::output::note;

/// The time range of one command.
pub(super) struct Times<'a> {
    arguments: &'a Consume,
    range: Option<TimeRange<'a>>,
    /// Whether the command still waits for new records.
    pub(super) follows: bool,
}

impl<'a> Times<'a> {
    pub(super) fn new(client: &'a Client, arguments: &'a Consume) -> Self {
        let range =
            arguments.times().map(|times| TimeRange { client, topic: &arguments.topic, times });
        Self { arguments, range, follows: arguments.follow }
    }

    /// Stops following once the range is in the past. A round of reads must come after this, so that
    /// it finds all records that were written until then.
    pub(super) fn check_clock(&mut self) {
        let until = self.arguments.until_timestamp;
        self.follows &= until.is_none_or(|until| SystemClock::default().unix_millis() < until);
    }

    /// The offset at which a partition continues, which has offsets up to `end`; `None` if it is finished.
    pub(super) async fn after(
        &self,
        partition: i32,
        printed: &Printed,
        end: i64,
    ) -> Result<Option<i64>> {
        if printed.is_finished {
            return Ok(None);
        }
        let next = match self.range.as_ref().filter(|_| printed.has_missed && printed.next < end) {
            Some(range) => range.skip(partition, printed.next).await?.unwrap_or(end),
            None => printed.next,
        };
        // Otherwise the newer records of a busy topic would keep the command running.
        let is_bounded = self.arguments.until_timestamp.is_some() && !self.follows;
        Ok(Some(next).filter(|next| *next < end || !is_bounded))
    }

    /// Names the partitions that were read up to an open transaction, unless nothing wanted follows it.
    pub(super) async fn note_transactions(&self, held: Vec<(i32, Range<i64>)>) -> Result<()> {
        for (partition, offsets) in held {
            let offset = offsets.start;
            if let Some(range) = &self.range
                && !range.is_held_back(partition, offsets).await?
            {
                continue;
            }
            note(format!(
                "partition {partition} was read up to offset {offset}, where a transaction is open"
            ));
        }
        Ok(())
    }
}
