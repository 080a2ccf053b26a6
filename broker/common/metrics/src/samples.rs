//! Values that are read at every scrape, from each part of the broker that is a [`MetricsSource`].

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, MetricEncoder};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use super::declared::{Kind, find};

/// The current value of a metric.
#[derive(Debug, Clone, PartialEq)]
pub struct Sample {
    /// The declared name, without prefix.
    pub name: &'static str,
    /// Value of the declared label; empty for metrics without a label.
    pub label: String,
    /// The value, in the unit of the name.
    pub value: f64,
}

impl Sample {
    /// A value of a metric without a label.
    #[must_use]
    pub fn plain(name: &'static str, value: f64) -> Self {
        Self { name, label: String::new(), value }
    }

    /// A value of a metric with a label.
    #[must_use]
    pub fn labelled(name: &'static str, label: impl Into<String>, value: f64) -> Self {
        Self { name, label: label.into(), value }
    }
}

/// A part of the broker with metrics that are read at every scrape.
pub trait MetricsSource: fmt::Debug + Send + Sync + 'static {
    /// Adds the current values. Must not block.
    fn read(&self, samples: &mut Vec<Sample>);

    /// Appends metrics of others, whose names are not declared, in the OpenMetrics format.
    fn write_foreign(&self, _text: &mut String) {}
}

impl<S: MetricsSource> MetricsSource for Arc<S> {
    fn read(&self, samples: &mut Vec<Sample>) {
        (**self).read(samples);
    }

    fn write_foreign(&self, text: &mut String) {
        (**self).write_foreign(text);
    }
}

/// Values by metric and label.
pub(super) type Values = BTreeMap<&'static str, BTreeMap<String, f64>>;

/// All sources.
#[derive(Debug, Default)]
pub(super) struct Sources {
    sources: RwLock<Vec<Box<dyn MetricsSource>>>,
}

impl Sources {
    pub(super) fn add(&self, source: Box<dyn MetricsSource>) {
        self.sources.write().push(source);
    }

    pub(super) fn write_foreign(&self, text: &mut String) {
        self.sources.read().iter().for_each(|source| source.write_foreign(text));
    }

    /// The values of all sources by metric; values with the same metric and label are added.
    pub(super) fn read(&self) -> Values {
        let mut samples = Vec::new();
        for source in self.sources.read().iter() {
            source.read(&mut samples);
        }
        let mut by_name = Values::new();
        for sample in samples {
            *by_name.entry(sample.name).or_default().entry(sample.label).or_default() +=
                sample.value;
        }
        by_name
    }
}

/// The values of one scrape.
#[derive(Debug)]
pub(super) struct Scraped(pub(super) Values);

impl Collector for Scraped {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        for (name, values) in &self.0 {
            let declared = find(name);
            debug_assert!(declared.is_some(), "metric `{name}` is not declared");
            let Some(declared) = declared else { continue };
            let counter = declared.kind == Kind::Counter;
            let mut family = encoder.encode_descriptor(
                name,
                declared.help,
                None,
                if counter {
                    ConstCounter::new(0.0).metric_type()
                } else {
                    ConstGauge::new(0.0).metric_type()
                },
            )?;
            let put = |metric: MetricEncoder<'_>, value: f64| {
                if counter {
                    ConstCounter::new(value).encode(metric)
                } else {
                    ConstGauge::new(value).encode(metric)
                }
            };
            if declared.label.is_empty() {
                put(family, values.values().sum())?;
                continue;
            }
            for (label, value) in values {
                put(family.encode_family(&[(declared.label, label.as_str())])?, *value)?;
            }
        }
        Ok(())
    }
}
