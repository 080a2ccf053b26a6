//! What the object store costs by topic and month.

use std::time::Duration;

use serde::Deserialize;

pub const GIGABYTE: f64 = 1e9;
const MONTH: Duration = Duration::from_secs(30 * 24 * 3_600);

/// Segments are uploaded in parts of this size, and read back the same way.
const PART_BYTES: f64 = (16 << 20) as f64;

/// Requests for the manifest of each segment, about.
const MANIFEST_PUTS: f64 = 0.2;

/// The answer of the admin port at `/tier/cost`.
#[derive(Debug, Deserialize)]
pub struct Page {
    pub prices: Prices,
    pub topics: Vec<Topic>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub struct Prices {
    pub storage: f64,
    pub put: f64,
    pub get: f64,
}

#[derive(Debug, Deserialize)]
pub struct Topic {
    pub topic: String,
    pub objects: f64,
    pub bytes: f64,
    pub objects_per_month: f64,
    pub bytes_per_month: f64,
}

/// What one topic costs in a month.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cost {
    pub storage: f64,
    pub requests: f64,
    /// Storage with another retention, when everything has reached that age.
    pub with_retention: Option<f64>,
}

impl Topic {
    pub fn cost(&self, prices: Prices, retention: Option<Duration>) -> Cost {
        let parts = self.objects_per_month + self.bytes_per_month / PART_BYTES;
        let puts = parts + self.objects_per_month * MANIFEST_PUTS;
        let kept = |retention: Duration| {
            self.bytes_per_month / GIGABYTE * (retention.as_secs_f64() / MONTH.as_secs_f64())
        };
        Cost {
            storage: self.bytes / GIGABYTE * prices.storage,
            requests: (puts * prices.put + parts * prices.get) / 1_000.0,
            with_retention: retention.map(|retention| kept(retention) * prices.storage),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terabyte_that_is_written_in_a_month_costs_what_s3_asks() {
        let prices = Prices { storage: 0.023, put: 0.005, get: 0.0004 };
        let topic = Topic {
            topic: "t".to_owned(),
            objects: 0.0,
            bytes: 500e9,
            objects_per_month: 8_000.0,
            bytes_per_month: 1_000e9,
        };
        let cost = topic.cost(prices, Some(3 * MONTH));
        assert!((cost.storage - 11.5).abs() < 1e-9);
        assert!((cost.requests - 0.37).abs() < 0.01, "{}", cost.requests);
        assert_eq!(cost.with_retention.map(f64::round), Some(69.0));
    }
}
