//! Which records of a range of time may be gone.

use std::collections::BTreeMap;

use anyhow::Result;
use strandline_client::{Client, EARLIEST, OffsetQuery};
use strandline_settings::topic_settings::CLEANUP_POLICY;
use strandline_text::dates::date;

use crate::configs::topic_value;
use crate::ends::{Asked, lookup};

/// Returns warnings if records from the time `from_ms` on may have been deleted. `firsts` has the offset at which
/// each partition is read.
pub async fn missing_records(
    client: &Client,
    topic: &str,
    from_ms: i64,
    firsts: &BTreeMap<i32, i64>,
) -> Result<Vec<String>> {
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
    let mut warnings = Vec::new();
    if let Some((oldest_ms, partition, start)) = shortened.iter().max() {
        let date = oldest_ms.map(|ms| format!(", dated {}", date(ms))).unwrap_or_default();
        warnings.push(format!(
            "warning: records may be missing, because the oldest ones were deleted in {} of {} \
             partitions: {topic}-{partition} now begins at offset {start}{date}",
            shortened.len(),
            partitions.len()
        ));
    }
    // Reading a topic needs no right on its configs.
    let policy = topic_value(client, topic, CLEANUP_POLICY.name).await.ok().flatten();
    if policy.is_some_and(|policy| policy.contains("compact")) {
        warnings.push(format!("{topic} is compacted, so earlier records of a key may be missing"));
    }
    Ok(warnings)
}
