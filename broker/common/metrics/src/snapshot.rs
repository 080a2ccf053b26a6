//! The values of all metrics at one moment, for exporters.

use std::collections::BTreeMap;

use super::declared::{DECLARED, Declared};
use super::histogram::Distribution;

/// The value of one series.
#[derive(Debug, Clone, PartialEq)]
pub enum Reading {
    /// The value of a counter or gauge.
    Number(f64),
    Histogram(Distribution),
}

/// Readings by metric name and label value. The label value is empty if the metric has no label.
#[derive(Debug, Default)]
pub struct Snapshot(BTreeMap<&'static str, BTreeMap<String, Reading>>);

impl Snapshot {
    pub(super) fn add(&mut self, name: &'static str, label: &str, reading: Reading) {
        self.0.entry(name).or_default().insert(label.to_owned(), reading);
    }

    /// The metrics that have at least one series, in the order of their declaration.
    pub fn iter(&self) -> impl Iterator<Item = (&'static Declared, &BTreeMap<String, Reading>)> {
        DECLARED.iter().filter_map(|declared| Some((declared, self.0.get(declared.name)?)))
    }
}
