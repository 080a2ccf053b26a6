//! Converts the broker's own metrics to OTLP.

use std::ops::Range;

use strandline_metrics::{Declared, Kind, Reading, Snapshot};

use crate::otlp::{
    CUMULATIVE, Histogram, HistogramDataPoint, KeyValue, Metric, NumberDataPoint, Numbers,
};

/// `period` lasts from the start of the export until now, in nanoseconds since the Unix epoch.
pub(crate) fn to_otlp(snapshot: &Snapshot, period: &Range<u64>) -> Vec<Metric> {
    let mut metrics = Vec::new();
    for (declared, series) in snapshot.iter() {
        let mut metric = empty_metric(declared);
        for (label, reading) in series {
            let attribute =
                (!declared.label.is_empty()).then(|| KeyValue::new(declared.label, label));
            add_point(&mut metric, reading, attribute.into_iter().collect(), period);
        }
        metrics.push(metric);
    }
    metrics
}

fn empty_metric(declared: &Declared) -> Metric {
    Metric {
        name: format!("strandline_{}", declared.name),
        description: declared.help.to_owned(),
        gauge: (declared.kind == Kind::Gauge).then(Numbers::default),
        sum: (declared.kind == Kind::Counter).then(Numbers::counter),
        histogram: (declared.kind == Kind::Histogram)
            .then(|| Histogram { data_points: Vec::new(), aggregation_temporality: CUMULATIVE }),
    }
}

fn add_point(
    metric: &mut Metric,
    reading: &Reading,
    attributes: Vec<KeyValue>,
    period: &Range<u64>,
) {
    match reading {
        Reading::Number(value) => {
            let Some(numbers) = metric.gauge.as_mut().or(metric.sum.as_mut()) else { return };
            numbers.data_points.push(NumberDataPoint {
                start_time_unix_nano: period.start,
                time_unix_nano: period.end,
                as_double: Some(*value),
                as_int: None,
                attributes,
            });
        }
        Reading::Histogram(distribution) => {
            let Some(histogram) = &mut metric.histogram else { return };
            let bounds = distribution.buckets.iter().map(|(bound, _)| *bound);
            histogram.data_points.push(HistogramDataPoint {
                start_time_unix_nano: period.start,
                time_unix_nano: period.end,
                count: distribution.count,
                sum: Some(distribution.sum),
                bucket_counts: distribution.buckets.iter().map(|(_, count)| *count).collect(),
                // OTLP leaves out the infinite bound of the last bucket.
                explicit_bounds: bounds.filter(|bound| bound.is_finite()).collect(),
                attributes,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use strandline_metrics::Metrics;

    use super::*;

    #[test]
    fn counters_and_histograms_keep_their_values() {
        let own = Metrics::new(1000);
        own.topic("", "t").appended(10, 2);
        for millis in [2, 2, 60_000] {
            own.api(0, "Produce").observe(Duration::from_millis(millis));
        }
        let metrics = to_otlp(&own.snapshot(), &(1..2));
        let find = |name| metrics.iter().find(|metric| metric.name == name).unwrap();
        let bytes = &find("strandline_topic_in_bytes").sum.as_ref().unwrap().data_points[0];
        assert_eq!(
            (bytes.as_double, &bytes.attributes[..]),
            (Some(10.0), &[KeyValue::new("topic", "t")][..])
        );
        let times =
            &find("strandline_request_duration_seconds").histogram.as_ref().unwrap().data_points[0];
        assert_eq!(times.bucket_counts, [0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1]);
        assert_eq!((times.count, times.explicit_bounds.len()), (3, 10));
        assert_eq!(times.attributes, [KeyValue::new("api", "Produce")]);
    }
}
