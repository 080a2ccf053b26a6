//! One row of the results: a metric for both systems, their ratio and the target.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

/// The factor by which Strandline must be better than Kafka with `flush.messages=1`.
const FLUSHED_ADVANTAGE_MIN: f64 = 1.5;

/// Ratios that differ from 1 by less are ties, even if a few rounds agree.
const NOISE: f64 = 0.1;

/// What a ratio or value must be for the row to be met.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target<'a> {
    /// Strandline's value divided by Kafka's is at least this.
    RatioAtLeast(f64),
    /// Strandline's value divided by Kafka's is at most this.
    RatioAtMost(f64),
    /// Strandline's value is at most this, whatever Kafka's is.
    AtMost(f64),
    /// Strandline's value is at least this.
    AtLeast(f64),
    /// The ratio is at least this in every round.
    EveryRatioAtLeast(f64),
    /// The ratio is at least this in some round.
    BestRatioAtLeast(f64),
    /// The ratio is at most this in some round.
    BestRatioAtMost(f64),
    /// Strandline's value divided by the limit of the same round is at least this.
    OfLimitAtLeast(f64, &'a [f64]),
    /// Strandline's value divided by the limit of the same round is at most this.
    OfLimitAtMost(f64, &'a [f64]),
}

impl<'a> Target<'a> {
    /// What takes its place beside another build: not to be worse beyond the range of the rounds.
    pub(crate) fn for_other_build(self) -> Self {
        if self.is_more_better() { Self::BestRatioAtLeast(1.0) } else { Self::BestRatioAtMost(1.0) }
    }

    fn is_more_better(self) -> bool {
        !matches!(
            self,
            Self::RatioAtMost(_)
                | Self::AtMost(_)
                | Self::BestRatioAtMost(_)
                | Self::OfLimitAtMost(..)
        )
    }

    fn limits(self) -> &'a [f64] {
        match self {
            Self::OfLimitAtLeast(_, limits) | Self::OfLimitAtMost(_, limits) => limits,
            _ => &[],
        }
    }

    fn is_met(self, row: &Row) -> bool {
        let (lowest, highest) = row.ratio_range.unzip();
        let (figure, bound) = match self {
            Self::RatioAtLeast(bound) | Self::RatioAtMost(bound) => (row.ratio, bound),
            Self::AtMost(bound) | Self::AtLeast(bound) => (Some(row.strandline), bound),
            Self::EveryRatioAtLeast(bound) | Self::BestRatioAtMost(bound) => (lowest, bound),
            Self::BestRatioAtLeast(bound) => (highest, bound),
            Self::OfLimitAtLeast(bound, _) | Self::OfLimitAtMost(bound, _) => {
                (row.limit_ratio, bound)
            }
        };
        figure.is_some_and(
            |figure| if self.is_more_better() { figure >= bound } else { figure <= bound },
        )
    }

    fn text(self) -> String {
        match self {
            Self::RatioAtLeast(bound) => format!("ratio >= {}", number(bound)),
            Self::RatioAtMost(bound) => format!("ratio <= {}", number(bound)),
            Self::AtMost(bound) => format!("<= {}", number(bound)),
            Self::AtLeast(bound) => format!(">= {}", number(bound)),
            Self::EveryRatioAtLeast(bound) => format!("every ratio >= {}", number(bound)),
            Self::BestRatioAtLeast(bound) => format!("best ratio >= {}", number(bound)),
            Self::BestRatioAtMost(bound) => format!("best ratio <= {}", number(bound)),
            Self::OfLimitAtLeast(bound, _) => format!("ratio to limit >= {}", number(bound)),
            Self::OfLimitAtMost(bound, _) => format!("ratio to limit <= {}", number(bound)),
        }
    }
}

/// One metric of one run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) metric: String,
    pub(crate) unit: String,
    /// Median over the pairs.
    pub(crate) strandline: f64,
    /// Median over the pairs; absent where the metric has no counterpart.
    pub(crate) kafka: Option<f64>,
    /// Median of the ratios pair by pair.
    pub(crate) ratio: Option<f64>,
    /// Smallest and largest ratio.
    pub(crate) ratio_range: Option<(f64, f64)>,
    /// The physical limit measured in the same run, in the same unit.
    pub(crate) raw_limit: Option<f64>,
    /// Median of the ratios to that limit, where the target refers to it.
    pub(crate) limit_ratio: Option<f64>,
    pub(crate) target: String,
    pub(crate) met: bool,
    pub(crate) is_more_better: bool,
    /// The chart that it is a point of, and its place on the horizontal axis.
    pub(crate) curve: Option<(String, usize)>,
    /// Absent where Kafka with `flush.messages=1` was not measured.
    pub(crate) flushed: Option<Flushed>,
    /// Kafka was shown to be warm for this workload.
    #[serde(default)]
    pub(crate) is_warm: bool,
    /// Why Kafka's figure is absent although it was measured.
    withheld: Option<String>,
}

/// The comparison with Kafka with `flush.messages=1`, which has a target of its own.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Flushed {
    /// Median over the rounds.
    pub(crate) kafka: f64,
    /// The factor by which Strandline is better, as the median over the rounds.
    advantage: f64,
    advantage_range: (f64, f64),
    met: bool,
}

impl Row {
    /// A row from what was measured in alternating pairs; `kafka` is empty where there is no
    /// counterpart.
    pub(crate) fn new(
        metric: impl Into<String>,
        unit: &'static str,
        strandline: &[f64],
        kafka: &[f64],
        target: Target<'_>,
    ) -> Self {
        let (ratio, ratio_range) = ratios(strandline, kafka).unzip();
        let limits = target.limits();
        let row = Self {
            metric: metric.into(),
            unit: unit.to_owned(),
            strandline: median(strandline),
            kafka: (!kafka.is_empty()).then(|| median(kafka)),
            ratio,
            ratio_range,
            raw_limit: (!limits.is_empty()).then(|| median(limits)),
            limit_ratio: ratios(strandline, limits).map(|(ratio, _)| ratio),
            target: target.text(),
            met: false,
            is_more_better: target.is_more_better(),
            curve: None,
            flushed: None,
            is_warm: false,
            withheld: None,
        };
        Self { met: target.is_met(&row), ..row }
    }

    /// The row of one `figure` of what alternating pairs measured, ours first.
    pub(crate) fn of<T>(
        metric: impl Into<String>,
        unit: &'static str,
        (ours, theirs): &(Vec<T>, Vec<T>),
        figure: impl Fn(&T) -> f64,
        target: Target<'_>,
    ) -> Self {
        let column = |all: &[T]| all.iter().map(&figure).collect::<Vec<_>>();
        Self::new(metric, unit, &column(ours), &column(theirs), target)
    }

    /// The same row without Kafka's figures, unless it was warm.
    pub(crate) fn without_cold_kafka(self) -> Self {
        if self.is_warm || self.kafka.is_none() {
            return self;
        }
        let withheld = Some("not warm".to_owned());
        Self {
            kafka: None,
            ratio: None,
            ratio_range: None,
            flushed: None,
            met: false,
            withheld,
            ..self
        }
    }

    /// Whether each system was better in some round, or the difference is too small to trust.
    pub(crate) fn is_tie(&self) -> bool {
        self.ratio.zip(self.ratio_range).is_some_and(|(ratio, (lowest, highest))| {
            (lowest..=highest).contains(&1.0) || (ratio - 1.0).abs() < NOISE
        })
    }

    /// The same row as a point of a curve.
    pub(crate) fn on_curve(mut self, name: impl Into<String>, x: usize) -> Self {
        self.curve = Some((name.into(), x));
        self
    }

    /// The same row with the physical limit beside it.
    pub(crate) fn with_raw_limit(mut self, raw_limit: f64) -> Self {
        self.raw_limit = Some(raw_limit);
        self
    }

    /// The same row with what Kafka with `flush.messages=1` measured in the same rounds, if anything.
    pub(crate) fn with_flushed(mut self, strandline: &[f64], kafka: &[f64]) -> Self {
        let advantages =
            if self.is_more_better { ratios(strandline, kafka) } else { ratios(kafka, strandline) };
        self.flushed = advantages.map(|(advantage, advantage_range)| Flushed {
            kafka: median(kafka),
            advantage,
            advantage_range,
            met: advantage >= FLUSHED_ADVANTAGE_MIN,
        });
        self
    }
}

/// The median and the range of the ratios round by round, if there are any.
fn ratios(dividends: &[f64], divisors: &[f64]) -> Option<(f64, (f64, f64))> {
    let ratios: Vec<f64> =
        dividends.iter().zip(divisors).map(|(above, below)| above / below).collect();
    let lowest = ratios.iter().copied().reduce(f64::min)?;
    let highest = ratios.iter().copied().reduce(f64::max)?;
    Some((median(&ratios), (lowest, highest)))
}

/// Middle value; the mean of the two middle ones for an even count, NaN for none.
pub(crate) fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    match sorted.len() {
        0 => f64::NAN,
        odd if odd % 2 == 1 => sorted[odd / 2],
        even => f64::midpoint(sorted[even / 2 - 1], sorted[even / 2]),
    }
}

/// The rows as a Markdown table, readable on a terminal too.
pub(crate) fn table(rows: &[Row], other: &str) -> String {
    let mut head =
        vec!["metric", "unit", "Strandline", other, "ratio (range)", "raw limit", "target", "met"];
    let met = format!("advantage >= {FLUSHED_ADVANTAGE_MIN}");
    if rows.iter().any(|row| row.flushed.is_some()) {
        head.extend(["Kafka, flush.messages=1", "advantage (range)", &met]);
    }
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(head.len()));
    for row in rows {
        let cells = cells(row).map(|cell| cell.unwrap_or_else(|| "-".to_owned()));
        let _ = writeln!(text, "| {} |", cells[..head.len()].join(" | "));
    }
    text
}

fn cells(row: &Row) -> [Option<String>; 11] {
    let ranged =
        |(ratio, (low, high))| format!("{} ({}-{})", number(ratio), number(low), number(high));
    let verdict = |met| if met { "yes" } else { "**no**" }.to_owned();
    let limit = |limit| match row.limit_ratio {
        Some(ratio) => format!("{} (ratio {})", number(limit), number(ratio)),
        None => number(limit),
    };
    let flushed = row.flushed.as_ref();
    let tie = if row.is_tie() { ", a tie" } else { "" };
    [
        Some(row.metric.clone()),
        Some(row.unit.clone()),
        Some(number(row.strandline)),
        row.kafka.map(number).or_else(|| row.withheld.clone()),
        row.ratio.zip(row.ratio_range).map(|ratio| ranged(ratio) + tie),
        row.raw_limit.map(limit),
        Some(row.target.clone()),
        row.withheld.is_none().then(|| verdict(row.met)),
        flushed.map(|flushed| number(flushed.kafka)),
        flushed.map(|flushed| ranged((flushed.advantage, flushed.advantage_range))),
        flushed.map(|flushed| verdict(flushed.met)),
    ]
}

pub(crate) fn number(value: f64) -> String {
    match value.abs() {
        large if large >= 100.0 => format!("{value:.0}"),
        middle if middle >= 10.0 => format!("{value:.1}"),
        small if small >= 0.1 => format!("{value:.2}"),
        _ => format!("{value:.4}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_is_the_median_of_the_pairs_and_decides() {
        let row = Row::new(
            "produce",
            "MB/s",
            &[300.0, 200.0, 100.0],
            &[100.0, 100.0, 100.0],
            Target::RatioAtLeast(2.0),
        );
        assert!(row.met);
        assert!((row.ratio.expect("pairs") - 2.0).abs() < 1e-9);
        assert_eq!(row.ratio_range, Some((1.0, 3.0)));
        let missed = Row::new("produce", "MB/s", &[100.0], &[100.0], Target::RatioAtMost(0.9));
        assert!(!missed.met);
        assert!(table(&[row, missed], "Apache Kafka").contains("**no**"));
    }

    #[test]
    fn targets_look_at_every_round_the_best_round_or_the_limit() {
        let is_met = |target| Row::new("m", "1/s", &[3.0, 2.0, 1.0], &[2.0; 3], target).met;
        assert!(is_met(Target::EveryRatioAtLeast(0.5)) && !is_met(Target::EveryRatioAtLeast(1.0)));
        assert!(is_met(Target::BestRatioAtLeast(1.5)) && !is_met(Target::BestRatioAtLeast(1.6)));
        assert!(is_met(Target::BestRatioAtMost(0.5)) && !is_met(Target::BestRatioAtMost(0.4)));
        assert!(is_met(Target::OfLimitAtLeast(0.5, &[4.0; 3])));
        assert!(!is_met(Target::OfLimitAtLeast(0.6, &[4.0; 3])));
        assert!(!is_met(Target::OfLimitAtMost(1.1, &[1.0; 3])));
    }

    #[test]
    fn advantage_over_flushing_kafka_follows_the_direction_of_the_row() {
        let row = |target| Row::new("m", "u", &[1.0], &[1.0], target).with_flushed(&[1.0], &[2.0]);
        let text = table(&[row(Target::AtMost(1.0)), row(Target::AtLeast(1.0))], "Apache Kafka");
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[2].ends_with("| 2.00 | 2.00 (2.00-2.00) | yes |"), "{text}");
        assert!(lines[3].ends_with("| 2.00 | 0.50 (0.50-0.50) | **no** |"), "{text}");
    }

    #[test]
    fn a_cold_kafka_has_no_ratio_and_noise_is_a_tie() {
        let cold = Row::new("m", "u", &[1.0, 3.0, 3.0], &[2.0; 3], Target::RatioAtLeast(1.0));
        let warm = Row { is_warm: true, ..cold.clone() };
        let text = table(&[cold, warm].map(Row::without_cold_kafka), "Apache Kafka");
        assert!(text.contains("| 3.00 | not warm | - | - | ratio >= 1.00 | - |"), "{text}");
        assert!(text.contains("| 2.00 | 1.50 (0.50-1.50), a tie |"), "{text}");
    }

    #[test]
    fn row_saved_without_the_newer_fields_is_read() {
        let json = r#"{"metric":"m","unit":"ms","strandline":1.0,"kafka":2.0,"ratio":0.5,
            "ratio_range":[0.5,0.5],"raw_limit":null,"target":"<= 100","met":true,
            "is_more_better":false,"curve":null}"#;
        let text = table(&[serde_json::from_str(json).unwrap()], "Apache Kafka");
        assert!(text.ends_with("| m | ms | 1.00 | 2.00 | 0.50 (0.50-0.50) | - | <= 100 | yes |\n"));
    }

    #[test]
    fn row_without_counterpart_cannot_meet_a_ratio() {
        assert!(!Row::new("start", "ms", &[50.0], &[], Target::RatioAtMost(1.0)).met);
        assert!(Row::new("start", "ms", &[50.0], &[], Target::AtMost(100.0)).met);
    }
}
