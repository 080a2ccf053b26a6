//! Between OpenMetrics, which `/metrics` speaks, and OTLP.

use crate::otlp::{
    CUMULATIVE, Histogram, HistogramDataPoint, KeyValue, Metric, NumberDataPoint, Numbers,
};

/// A name of a metric or label that is made of any text.
pub(crate) fn identifier(text: &str) -> String {
    let name: String =
        text.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
    if name.starts_with(|c: char| c.is_ascii_alphabetic()) { name } else { format!("x{name}") }
}

/// Text as the value of a label.
pub(crate) fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// The broker's own metrics, read from their text: the registry has no other way out. Times are those of the start and of now.
pub(crate) fn parse(text: &str, times: (u64, u64)) -> Vec<Metric> {
    let (mut metrics, mut description) = (Vec::new(), "");
    for line in text.lines() {
        let comment = |word| line.strip_prefix(word).and_then(|rest: &str| rest.split_once(' '));
        if let Some((_, help)) = comment("# HELP ") {
            description = help;
        } else if let Some((name, kind)) = comment("# TYPE ") {
            metrics.push(Metric {
                name: name.to_owned(),
                description: description.to_owned(),
                gauge: (kind == "gauge").then(Numbers::default),
                sum: (kind == "counter").then(Numbers::counter),
                histogram: (kind == "histogram").then(|| Histogram {
                    data_points: Vec::new(),
                    aggregation_temporality: CUMULATIVE,
                }),
            });
        } else if let Some(metric) = metrics.last_mut() {
            add_sample(metric, line, times);
        }
    }
    metrics
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "counts")]
fn add_sample(
    metric: &mut Metric,
    line: &str,
    (start_time_unix_nano, time_unix_nano): (u64, u64),
) -> Option<()> {
    let (series, value) = line.strip_prefix(&metric.name)?.rsplit_once(' ')?;
    let value: f64 = value.parse().ok()?;
    let (suffix, labels) = series.split_once('{').unwrap_or((series, ""));
    let labels =
        labels.trim_end_matches("\"}").split("\",").filter_map(|label| label.split_once("=\""));
    let (bounds, labels): (Vec<_>, Vec<_>) = labels.partition(|(key, _)| *key == "le");
    let attributes = labels.into_iter().map(|(key, value)| KeyValue::new(key, value)).collect();
    if let Some(numbers) = metric.gauge.as_mut().or(metric.sum.as_mut()) {
        let as_double = Some(value);
        numbers.data_points.push(NumberDataPoint {
            start_time_unix_nano,
            time_unix_nano,
            as_double,
            as_int: None,
            attributes,
        });
        return Some(());
    }
    let points = &mut metric.histogram.as_mut()?.data_points;
    // Sum, count and buckets follow each other.
    if suffix == "_sum" {
        let sum = Some(value);
        points.push(HistogramDataPoint {
            start_time_unix_nano,
            time_unix_nano,
            sum,
            attributes,
            ..Default::default()
        });
    } else if let Some((_, bound)) = bounds.first() {
        let point = points.last_mut()?;
        point.bucket_counts.push((value as u64).saturating_sub(point.count));
        point.count = value as u64;
        point.explicit_bounds.extend(bound.parse().ok().filter(|bound: &f64| bound.is_finite()));
    }
    Some(())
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
        let metrics = parse(&own.encode_own(), (1, 2));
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
