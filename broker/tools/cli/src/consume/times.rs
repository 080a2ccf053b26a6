//! What `consume` does about timestamps that are out of order.

use std::ops::Range;

use anyhow::Result;
use strandline_admin::time_range::{Presence, TimeRange};
use strandline_client::Client;

use super::printer::Printed;
use crate::arguments::Consume;
use crate::output::note;

/// How much is read behind `--until-timestamp`, in all partitions, to tell whether records were left out.
const CHECK_BYTES: usize = 32 << 20;

/// The time range of one command.
pub(super) struct Times<'a> {
    arguments: &'a Consume,
    range: Option<TimeRange<'a>>,
    /// `None` once the user has been told.
    check_bytes: Option<usize>,
}

impl<'a> Times<'a> {
    pub(super) fn new(client: &'a Client, arguments: &'a Consume) -> Self {
        let range =
            arguments.times().map(|times| TimeRange { client, topic: &arguments.topic, times });
        let may_omit = arguments.until_timestamp.is_some() && !arguments.all_in_range;
        Self { arguments, range, check_bytes: may_omit.then_some(CHECK_BYTES) }
    }

    /// The offset at which a partition continues, which has offsets up to `end`; `None` if it is finished.
    pub(super) async fn after(
        &mut self,
        partition: i32,
        printed: &Printed,
        end: i64,
    ) -> Result<Option<i64>> {
        if printed.is_finished {
            let end = self.arguments.until_offset.map_or(end, |until| until.min(end));
            self.check_rest(partition, printed.next..end).await;
            return Ok(None);
        }
        let Some(range) = self.range.as_ref().filter(|_| printed.has_missed && printed.next < end)
        else {
            return Ok(Some(printed.next));
        };
        Ok(Some(range.skip(partition, printed.next).await?.unwrap_or(end)))
    }

    async fn check_rest(&mut self, partition: i32, offsets: Range<i64>) {
        let (Some(range), Some(bytes), false) =
            (&self.range, &mut self.check_bytes, offsets.is_empty())
        else {
            return;
        };
        let stop = offsets.start;
        let has = match range.search(partition, offsets, bytes).await {
            Ok(Presence::Absent) => return,
            Ok(Presence::Present) => "has",
            Ok(Presence::Unknown) | Err(_) => "may have",
        };
        note(format!(
            "--until-timestamp has stopped at offset {stop} of partition {partition}, which {has} \
             more records of that time further on. To read them all, add --all-in-range"
        ));
        self.check_bytes = None;
    }

    /// Names the partitions that were read up to an open transaction, unless nothing wanted follows it.
    pub(super) async fn note_transactions(&self, held: Vec<(i32, Range<i64>)>) -> Result<()> {
        let range = self.range.as_ref().filter(|_| self.arguments.all_in_range);
        for (partition, offsets) in held {
            let offset = offsets.start;
            if let Some(range) = range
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
