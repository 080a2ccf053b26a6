//! `consume --key --current`: searches each partition from its end.

use std::collections::BTreeMap;
use std::io;

use anyhow::{Context as _, Result};
use strandline_client::{Client, EARLIEST, Isolation, LATEST, OffsetQuery};

use super::{Printer, print_partitions};
use crate::arguments::Consume;

/// The offsets of the first range that is read. Each further range is four times as long.
const FIRST_OFFSETS: i64 = 1_000;

/// Reads ever earlier ranges of each partition down to its offset in `starts`, until one has the key.
/// A read_committed fetch names the aborted transactions wherever it begins.
pub(super) async fn search(
    client: &Client,
    arguments: &Consume,
    starts: BTreeMap<i32, i64>,
    printer: &mut Printer<impl io::Write>,
) -> Result<()> {
    let (topic, partitions) = (&arguments.topic, Vec::from_iter(starts.keys().copied()));
    let query = OffsetQuery { isolation: Isolation::ReadCommitted, ..OffsetQuery::at(LATEST) };
    let ends = client.offsets(topic, &partitions, query).await?;
    // The key is probably where common clients put it. Elsewhere, only newer records then matter.
    let likely = printer.selector.filter.partitions_of_key(starts.len()).unwrap_or_default();
    let mut starts = Vec::from_iter(starts);
    starts.sort_by_key(|(partition, _)| !likely.contains(partition));
    for (partition, mut start) in starts {
        if let Some(time @ 0..) = printer.newest_timestamp() {
            let Some(newer) = client.offset_at(topic, partition, time).await? else { continue };
            start = start.max(newer);
        }
        let end = ends.get(&partition);
        let end = end.with_context(|| {
            format!("the broker returned no end offset for {topic}-{partition}")
        })?;
        let mut from = arguments.until_offset.map_or(*end, |until| until.min(*end));
        let (mut until, mut length) = (arguments.until_offset, FIRST_OFFSETS);
        loop {
            from = from.saturating_sub(length).max(start);
            printer.stop_at(until);
            print_partitions(client, arguments, [(partition, from)].into(), printer).await?;
            if printer.has_newest(partition) {
                break;
            }
            // Retention deletes records during a long search.
            start = start.max(client.offset_at(topic, partition, EARLIEST).await?.unwrap_or(start));
            if from <= start {
                break;
            }
            (until, length) = (Some(from), length.saturating_mul(4));
        }
    }
    Ok(())
}
