//! One value that a client has pushed.

use std::collections::BTreeMap;

use crate::otlp::{KeyValue, Metric, MetricsData, NumberDataPoint, Numbers};

/// The longest name or value of a metric or an attribute, and the most attributes. Series beyond
/// them are dropped.
const TEXT_BYTES_MAX: usize = 256;
const ATTRIBUTES_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Series {
    pub(crate) name: String,
    /// Those of the client, such as its group, and those of the value, such as a topic.
    pub(crate) attributes: BTreeMap<String, String>,
    pub(crate) value: f64,
    /// When a counter began; `None` for a gauge.
    pub(crate) counted_since: Option<u64>,
}

/// Gauges and sums; `None` for one that exceeds a limit.
pub(crate) fn all_series(data: &MetricsData) -> impl Iterator<Item = Option<Series>> {
    data.resource_metrics.iter().flat_map(|of| {
        let shared = of.resource.as_ref().map_or(&[][..], |resource| &resource.attributes);
        of.scope_metrics.iter().flat_map(|scope| &scope.metrics).flat_map(move |metric| {
            metric.gauge.iter().chain(&metric.sum).flat_map(move |numbers| {
                numbers
                    .data_points
                    .iter()
                    .map(move |point| Series::new(metric, numbers, point, shared))
            })
        })
    })
}

impl Series {
    #[expect(clippy::cast_precision_loss, reason = "metrics are floats")]
    fn new(
        metric: &Metric,
        numbers: &Numbers,
        point: &NumberDataPoint,
        shared: &[KeyValue],
    ) -> Option<Self> {
        let pairs = || shared.iter().chain(&point.attributes);
        let is_short = |pair: &KeyValue| {
            let text = pair.value.as_ref().and_then(|value| value.string.as_ref());
            pair.key.len().max(text.map_or(0, String::len)) <= TEXT_BYTES_MAX
        };
        let fits = metric.name.len() <= TEXT_BYTES_MAX
            && shared.len() + point.attributes.len() <= ATTRIBUTES_MAX
            && pairs().all(is_short);
        fits.then(|| Self {
            name: metric.name.clone(),
            // Only the broker sets the labels that say who owns a client.
            attributes: pairs()
                .filter(|pair| pair.key != "tenant")
                .map(|pair| (pair.key.clone(), pair.text()))
                .collect(),
            value: point.as_double.unwrap_or_else(|| point.as_int.unwrap_or_default() as f64),
            counted_since: numbers.is_monotonic.then_some(point.start_time_unix_nano),
        })
    }

    pub(crate) fn to_metric(&self, time_unix_nano: u64) -> Metric {
        let data_points = vec![NumberDataPoint {
            start_time_unix_nano: self.counted_since.unwrap_or_default(),
            time_unix_nano,
            as_double: Some(self.value),
            as_int: None,
            attributes: self
                .attributes
                .iter()
                .map(|(key, value)| KeyValue::new(key, value))
                .collect(),
        }];
        let metric = Metric { name: self.name.clone(), ..Metric::default() };
        match self.counted_since {
            Some(_) => {
                Metric { sum: Some(Numbers { data_points, ..Numbers::counter() }), ..metric }
            }
            None => Metric { gauge: Some(Numbers { data_points, ..Numbers::default() }), ..metric },
        }
    }
}
