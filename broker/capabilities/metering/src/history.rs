//! Answers questions about usage, from the metadata and the object store together.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use strandline_admin_api::types::{ListUsage, Usage, UsageGrouping};
use strandline_admin_api::{Code, Page, Problem, Result};
use strandline_metadata::records::ReportUsage;
use strandline_metadata::{Metadata, MeteredUsage, UsageFigures, UsageHour};
use strandline_metrics::Measure;
use strandline_protocol::codec::decode_versioned;
use strandline_text::dates::{self, END_MS};
use strandline_tiering::{Tier, TierError, UsageStore};

use crate::{HOUR_MS, current_hour};

const DEFAULT_HOURS: i64 = 24;

/// The hours that a request has in memory.
const CONCURRENT_HOURS: usize = 4;

/// Selects rows by their tenant and topic.
type Filter<'a> = &'a (dyn Fn(&str, &str) -> bool + Sync);

#[derive(Debug)]
pub struct History {
    metadata: Metadata,
    tier: Option<Arc<Tier>>,
}

impl History {
    pub fn new(metadata: Metadata, tier: Option<Arc<Tier>>) -> Self {
        Self { metadata, tier }
    }

    /// One page of the rows that `is_wanted` selects, without the hours that began before
    /// `since_ms`.
    ///
    /// # Errors
    /// If the range is invalid, or the answer could be incomplete.
    pub async fn list(
        &self,
        request: &ListUsage,
        since_ms: i64,
        is_wanted: Filter<'_>,
    ) -> Result<Page<Usage>> {
        let now = current_hour(&self.metadata);
        let mut hours = hours(request.from_ms, request.to_ms, now)?;
        hours.start = hours.start.max(hour_after(since_ms));
        // Before the listing: an hour leaves the metadata only after it is in the store.
        let recent = self.recent(&hours).await?;
        let mut sums = Sums::new(request);
        hours.start = hours.start.max(sums.first_hour());
        // The current hour is not in the store, and can be read while the store is unavailable.
        let store = self.tier.as_ref().filter(|_| hours.start < now);
        let store = store.map(|tier| UsageStore::new(&tier.backup()));
        let mut keys = match &store {
            Some(store) => store.list(hours.clone()).await.map_err(unreadable)?,
            None => BTreeMap::new(),
        };
        for (hour, _) in recent.hours().filter(|(hour, _)| hours.contains(hour)) {
            keys.entry(hour).or_default();
        }
        let (store, recent) = (store.as_ref(), &recent);
        let read = |(hour, keys): (i64, Vec<String>)| async move {
            let rows = recent.hour(hour).cloned().unwrap_or_default();
            Ok::<_, Problem>((hour, with_stored(rows, store, keys).await?))
        };
        let mut merged = stream::iter(keys).map(read).buffered(CONCURRENT_HOURS).boxed();
        while !sums.is_complete()
            && let Some((hour, rows)) = merged.try_next().await?
        {
            for ((tenant, topic, _), figures) in rows.rows() {
                if is_wanted(tenant, topic) {
                    sums.add(hour, tenant, topic, figures);
                }
            }
        }
        Ok(sums.into_page())
    }

    async fn recent(&self, hours: &Range<i64>) -> Result<Arc<MeteredUsage>> {
        if self.metadata.catch_up_briefly().await.is_err() {
            return Err(Code::Unavailable.because(
                "this broker cannot reach a majority of the voters, so its figures may be \
                 outdated: try again, or ask another broker",
            ));
        }
        let recent = self.metadata.tables().metered();
        let discarded = recent.discarded();
        if discarded.start.max(hours.start) < discarded.end.min(hours.end) {
            return Err(Code::Conflict.because(format!(
                "the usage from {} to {} was discarded, because the metadata holds at most {} rows \
                 and no object store took them: choose a range without these hours",
                date(discarded.start),
                date(discarded.end),
                MeteredUsage::ROWS_MAX
            )));
        }
        Ok(recent)
    }
}

async fn with_stored(
    mut rows: Arc<UsageHour>,
    store: Option<&UsageStore>,
    keys: Vec<String>,
) -> Result<Arc<UsageHour>> {
    let Some(store) = store else { return Ok(rows) };
    for key in keys {
        let body = store.read(&key).await.map_err(unreadable)?;
        let stored: ReportUsage = decode_versioned(body).map_err(|error| {
            Code::Unavailable.because(format!("the usage object `{key}` is invalid: {error}"))
        })?;
        stored.rows.iter().for_each(|row| Arc::make_mut(&mut rows).merge(row));
    }
    Ok(rows)
}

fn unreadable(error: TierError) -> Problem {
    let reason = error.explain();
    Code::Unavailable.because(format!("cannot read past usage from the object store: {reason}"))
}

fn date(hour: i64) -> impl std::fmt::Display {
    dates::date(hour.saturating_mul(HOUR_MS))
}

/// The first hour that begins at this time or later.
fn hour_after(ms: i64) -> i64 {
    (ms.clamp(0, END_MS) + HOUR_MS - 1) / HOUR_MS
}

/// The hours that a range of time touches.
fn hours(from_ms: Option<i64>, to_ms: Option<i64>, now: i64) -> Result<Range<i64>> {
    let end = to_ms.map_or(now + 1, hour_after);
    let start = from_ms.map_or(end - DEFAULT_HOURS, |ms| ms.clamp(0, END_MS) / HOUR_MS);
    if from_ms.is_some_and(|from| from >= to_ms.unwrap_or(end * HOUR_MS)) {
        return Err(Code::Invalid.because("invalid range: its start must be before its end"));
    }
    Ok(start.max(0)..end)
}

/// The items of one page. It holds only one item more than the page, whatever the range is.
#[derive(Debug)]
struct Sums<'a> {
    by: UsageGrouping,
    after: Option<&'a str>,
    limit: usize,
    items: BTreeMap<String, Usage>,
}

impl<'a> Sums<'a> {
    fn new(request: &'a ListUsage) -> Self {
        let (after, limit) = (request.after.as_deref(), request.limit.0);
        Self { by: request.by, after, limit, items: BTreeMap::new() }
    }

    /// Earlier hours belong to earlier pages.
    fn first_hour(&self) -> i64 {
        self.after.and_then(|key| key.split_once(' ')?.0.parse().ok()).unwrap_or(0)
    }

    /// Whether later hours belong to later pages.
    fn is_complete(&self) -> bool {
        self.by.has_hours() && self.items.len() > self.limit
    }

    fn add(&mut self, hour: i64, tenant: &str, topic: &str, figures: &UsageFigures) {
        let hour = self.by.has_hours().then_some(hour);
        let topic = Some(topic).filter(|topic| self.by.has_topics() && !topic.is_empty());
        let key = format!("{:010} {tenant} {}", hour.unwrap_or(0), topic.unwrap_or_default());
        if self.after.is_some_and(|after| *key <= *after) {
            return;
        }
        let item = self.items.entry(key).or_insert_with(|| Usage {
            hour_ms: hour.map(|hour| hour * HOUR_MS),
            tenant: tenant.to_owned(),
            topic: topic.map(str::to_owned),
            ..Usage::default()
        });
        let of = |measure: Measure| figures[measure as usize];
        item.in_bytes += of(Measure::InBytes);
        item.out_bytes += of(Measure::OutBytes);
        item.requests += of(Measure::Requests);
        item.connections += of(Measure::Connections);
        item.store_requests += of(Measure::StoreRequests);
        item.local_byte_hours += of(Measure::LocalByteSeconds) as f64 / 3_600.0;
        item.tiered_byte_hours += of(Measure::TieredByteSeconds) as f64 / 3_600.0;
        item.partition_hours += of(Measure::PartitionMillis) as f64 / HOUR_MS as f64;
        item.connection_hours += of(Measure::ConnectionMillis) as f64 / HOUR_MS as f64;
        // The last key only decreases, so an item that was dropped once never stays.
        if self.items.len() > self.limit + 1 {
            self.items.pop_last();
        }
    }

    fn into_page(mut self) -> Page<Usage> {
        let has_more = self.items.len() > self.limit && self.items.pop_last().is_some();
        let next = self.items.last_key_value().filter(|_| has_more).map(|(key, _)| key.clone());
        let rounded = |item: Usage| Usage {
            local_byte_hours: round(item.local_byte_hours),
            tiered_byte_hours: round(item.tiered_byte_hours),
            partition_hours: round(item.partition_hours),
            connection_hours: round(item.connection_hours),
            ..item
        };
        Page { items: self.items.into_values().map(rounded).collect(), next }
    }
}

/// Keeps five decimals.
fn round(hours: f64) -> f64 {
    (hours * 1e5).round() / 1e5
}

#[cfg(test)]
mod tests {
    use strandline_admin_api::Limit;

    use super::*;

    #[test]
    fn adjacent_ranges_of_whole_hours_share_no_hour() {
        let of = |from, to| hours(from, to, 100).ok();
        assert_eq!(of(Some(5 * HOUR_MS), Some(7 * HOUR_MS)), Some(5..7));
        assert_eq!(of(Some(7 * HOUR_MS), Some(8 * HOUR_MS + 1)), Some(7..9));
        assert_eq!(of(None, None), Some(77..101));
        assert_eq!(of(Some(i64::MIN), Some(i64::MAX)), Some(0..END_MS / HOUR_MS));
        assert_eq!(of(Some(2), Some(1)), None);
    }

    #[test]
    fn pages_have_complete_sums() {
        let (mut after, mut found) = (None, Vec::new());
        loop {
            let request = ListUsage { after, limit: Limit(1), ..ListUsage::default() };
            let mut sums = Sums::new(&request);
            for (hour, tenant) in [(1, "d"), (1, "c"), (2, "a"), (2, "b"), (3, "d"), (3, "a")] {
                sums.add(hour, tenant, "t", &[1; 9]);
            }
            let page = sums.into_page();
            found.extend(page.items.iter().map(|of| format!("{}{}", of.tenant, of.in_bytes)));
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!(found, ["a2", "b1", "c1", "d2"]);
    }
}
