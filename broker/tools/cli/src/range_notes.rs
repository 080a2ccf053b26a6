//! Says how `consume` and `replay` have understood a range, and which of its records may be gone.

use std::collections::BTreeMap;

use anyhow::Result;
use strandline_admin::configs::topic_value;
use strandline_admin::ends::{Asked, lookup};
use strandline_admin::previews::time;
use strandline_client::{Client, EARLIEST, OffsetQuery};
use strandline_settings::topic_settings::CLEANUP_POLICY;

use super::arguments::Position;
use super::output::note;

/// A number up to this that is read as milliseconds was probably meant as a year or a date.
const DATE_MAX: i64 = 99_991_231;

/// Names the ends of a range, if it has any.
pub(super) fn note_range(from: Option<Position>, to: Option<Position>) {
    if from.or(to).is_some() {
        note(describe(from, to));
    }
}

fn describe(from: Option<Position>, to: Option<Position>) -> String {
    let name = |position: Option<Position>, default: &str| match position {
        Some(Position::Offset(offset)) => format!("offset {offset}"),
        Some(Position::Time(ms @ 0..)) => time(ms).to_string(),
        Some(Position::Time(ms)) => format!("timestamp {ms}"),
        None => default.to_owned(),
    };
    let is_like_date = |position| matches!(position, Position::Time(1..=DATE_MAX) | Position::Offset(1970..=2100 | 19_700_101..=21_001_231));
    let hint = match [from, to].into_iter().flatten().any(is_like_date) {
        true => "; if you meant a date, write it as YYYY-MM-DD",
        false => "",
    };
    format!(
        "reading each partition from {} up to {}{hint}",
        name(from, "its start"),
        name(to, "its end")
    )
}

/// Warns if records from the time `from_ms` on may have been deleted. `firsts` has the offset at which
/// each partition is read.
pub(super) async fn note_deleted(
    client: &Client,
    topic: &str,
    from_ms: i64,
    firsts: &BTreeMap<i32, i64>,
) -> Result<()> {
    let partitions = Vec::from_iter(firsts.keys().copied());
    let mut starts = client.offsets(topic, &partitions, OffsetQuery::at(EARLIEST)).await?;
    starts.retain(|_, start| *start > 0);
    // This gives up quickly, so that a read of recent records does not depend on the object store.
    let asked = starts.iter().map(|(partition, start)| (topic, *partition, Asked::TimeAt(*start)));
    let times = lookup(client, asked).await?;
    let mut shortened = Vec::new();
    for (partition, start) in starts {
        let oldest_ms = times.get(&(topic.to_owned(), partition)).copied().filter(|ms| *ms >= 0);
        if firsts.get(&partition) <= Some(&start) || oldest_ms >= Some(from_ms) {
            shortened.push((oldest_ms, partition, start));
        }
    }
    if let Some((oldest_ms, partition, start)) = shortened.iter().max() {
        let date = oldest_ms.map(|ms| format!(", dated {}", time(ms))).unwrap_or_default();
        note(format!(
            "warning: records may be missing, because the oldest ones were deleted in {} of {} \
             partitions: {topic}-{partition} now begins at offset {start}{date}",
            shortened.len(),
            partitions.len()
        ));
    }
    // Reading a topic needs no right on its configs.
    let policy = topic_value(client, topic, CLEANUP_POLICY.name).await.ok().flatten();
    if policy.is_some_and(|policy| policy.contains("compact")) {
        note(format!("{topic} is compacted, so earlier records of a key may be missing"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_numbers_that_look_like_dates_get_a_hint() {
        for (to, named, has_hint) in [
            (Position::Offset(2026), "offset 2026", true),
            (Position::Offset(500), "offset 500", false),
            (Position::Time(20_991_231), "1970-01-01T05:49:51Z", true),
            (Position::Time(1_798_070_400_000), "2026-12-24T00:00:00Z", false),
        ] {
            let text = describe(None, Some(to));
            assert!(text.contains(named) && text.contains("YYYY") == has_hint, "{text}");
        }
    }
}
