//! What tenants have used in recent hours.
//!
//! Every figure belongs to one hour and one broker, and only grows. Two versions of it are merged
//! by taking the larger one, so no report, restart or restore can count anything twice.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use strandline_protocol::codec::StrBytes;

use crate::records::UsageRow;

/// The figures of a row, in the order of [`UsageRow::figures`].
pub type UsageFigures = [u64; 9];

/// The tenant, the topic and the broker of a row.
pub type UsageKey = (StrBytes, StrBytes, i32);

/// The rows of one hour.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UsageHour(BTreeMap<UsageKey, UsageFigures>);

impl UsageHour {
    /// Raises the figures of a row.
    pub fn merge(&mut self, row: &UsageRow) {
        let key = (row.tenant.detached(), row.topic.detached(), row.broker_id);
        let figures = self.0.entry(key).or_default();
        for (figure, reported) in figures.iter_mut().zip(&row.figures) {
            *figure = u64::try_from(*reported).unwrap_or(0).max(*figure);
        }
    }

    /// All rows, by tenant, topic and broker.
    pub fn rows(&self) -> impl Iterator<Item = (&UsageKey, &UsageFigures)> {
        self.0.iter()
    }

    /// All rows as those of `hour`.
    pub fn records(&self, hour: i64) -> impl Iterator<Item = UsageRow> {
        self.rows().map(move |(key, figures)| UsageRow::of(hour, key.clone(), figures))
    }

    /// The sum of all figures, which changes whenever one of them does.
    pub fn sum(&self) -> i64 {
        self.0.values().flatten().fold(0_u64, |sum, figure| sum.wrapping_add(*figure)).cast_signed()
    }
}

impl UsageRow {
    /// The record of a row.
    #[must_use]
    pub fn of(hour: i64, (tenant, topic, broker_id): UsageKey, figures: &UsageFigures) -> Self {
        let figures = figures.map(|figure| i64::try_from(figure).unwrap_or(i64::MAX)).to_vec();
        Self { hour, broker_id, tenant, topic, figures }
    }
}

/// The hours that are not in the object store yet, and the totals of each tenant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MeteredUsage {
    hours: BTreeMap<i64, Arc<UsageHour>>,
    pub(crate) discarded: Range<i64>,
}

impl MeteredUsage {
    /// Stands for an hour in the rows that hold the totals of tenants.
    pub const TOTALS: i64 = 0;

    /// Maximum number of rows. Beyond it the oldest hours are discarded, but never the last two.
    pub const ROWS_MAX: usize = 200_000;

    /// The hours from the oldest to the newest, as hours since 1970.
    pub fn hours(&self) -> impl Iterator<Item = (i64, &Arc<UsageHour>)> {
        self.hours.range(Self::TOTALS + 1..).map(|(hour, rows)| (*hour, rows))
    }

    /// The rows of an hour, or the totals.
    pub fn hour(&self, hour: i64) -> Option<&Arc<UsageHour>> {
        self.hours.get(&hour)
    }

    /// The figures of a row; zero if it was never reported.
    pub fn figures(&self, hour: i64, key: &UsageKey) -> UsageFigures {
        self.hour(hour).and_then(|rows| rows.0.get(key)).copied().unwrap_or_default()
    }

    /// The hours of which rows were discarded because of [`Self::ROWS_MAX`].
    pub fn discarded(&self) -> Range<i64> {
        self.discarded.clone()
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = UsageRow> {
        self.hours.iter().flat_map(|(hour, rows)| rows.records(*hour))
    }

    pub(crate) fn merge(&mut self, row: &UsageRow) {
        Arc::make_mut(self.hours.entry(row.hour).or_default()).merge(row);
    }

    pub(crate) fn forget(&mut self, hour: i64, sum: i64) {
        if self.hour(hour).is_some_and(|rows| rows.sum() == sum) {
            self.hours.remove(&hour);
        }
    }

    pub(crate) fn forget_totals(&mut self, tenant: &str) {
        if let Some(totals) = self.hours.get_mut(&Self::TOTALS) {
            Arc::make_mut(totals).0.retain(|key, _| *key.0 != *tenant);
            if totals.0.is_empty() {
                self.hours.remove(&Self::TOTALS);
            }
        }
    }

    /// Discards the oldest hours until at most `rows_max` rows are left.
    pub(crate) fn trim(&mut self, rows_max: usize) {
        let mut rows: usize = self.hours().map(|(_, rows)| rows.0.len()).sum();
        while rows > rows_max && self.hours().nth(2).is_some() {
            let Some((hour, oldest)) = self.hours().next() else { break };
            rows -= oldest.0.len();
            self.hours.remove(&hour);
            let Range { start, end } = self.discarded;
            let start = if self.discarded.is_empty() { hour } else { start.min(hour) };
            self.discarded = start..end.max(hour.saturating_add(1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(hour: i64, broker_id: i32, bytes: i64) -> UsageRow {
        UsageRow { hour, broker_id, tenant: "acme".into(), topic: "t".into(), figures: vec![bytes] }
    }

    #[test]
    fn repeated_and_outdated_reports_count_once() {
        let mut usage = MeteredUsage::default();
        for row in [row(5, 1, 10), row(5, 1, 30), row(5, 1, 30), row(5, 1, 20), row(5, 2, 4)] {
            usage.merge(&row);
        }
        assert_eq!(usage.hour(5).unwrap().sum(), 34);
        usage.forget(5, 30);
        assert!(usage.hour(5).is_some(), "the store lacks the report of broker 2");
        usage.forget(5, 34);
        assert_eq!(usage, MeteredUsage::default());
    }

    #[test]
    fn the_oldest_hours_are_discarded_and_remembered() {
        let mut usage = MeteredUsage::default();
        [MeteredUsage::TOTALS, 5, 6, 8, 9]
            .into_iter()
            .for_each(|hour| usage.merge(&row(hour, 1, 1)));
        usage.trim(1);
        assert_eq!(usage.hours().map(|(hour, _)| hour).collect::<Vec<_>>(), [8, 9]);
        assert_eq!(usage.discarded(), 5..7);
        assert!(usage.hour(MeteredUsage::TOTALS).is_some());
    }
}
