//! Divides a rate between brokers.

/// The part of a rate that is divided evenly whatever the demand is, so that the first requests on
/// a broker need not wait for the next exchange.
const RESERVED: f64 = 0.05;

/// The share of a broker with the demand `own`. No broker gets more than it asks for while another
/// gets less than that; what nobody asks for is divided evenly. All shares add up to `limit`.
pub(crate) fn share(limit: f64, own: f64, others: &[f64]) -> f64 {
    let brokers = (others.len() + 1) as f64;
    let at_least = |demand: f64| demand.max(limit * RESERVED / brokers);
    let mut demands: Vec<f64> = others.iter().copied().chain([own]).map(at_least).collect();
    demands.sort_by(f64::total_cmp);
    let mut left = limit;
    for (served, demand) in demands.into_iter().enumerate() {
        let even = left / (brokers - served as f64);
        if demand >= even {
            return at_least(own).min(even);
        }
        left -= demand;
    }
    at_least(own) + left / brokers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shares([a, b, c]: [f64; 3]) -> [f64; 3] {
        [share(600.0, a, &[b, c]), share(600.0, b, &[a, c]), share(600.0, c, &[a, b])]
            .map(f64::round)
    }

    #[test]
    fn shares_follow_the_demand_and_add_up() {
        assert_eq!(shares([0.0, 0.0, 0.0]), [200.0, 200.0, 200.0]);
        assert_eq!(shares([600.0, 0.0, 0.0]), [580.0, 10.0, 10.0]);
        assert_eq!(shares([600.0, 600.0, 100.0]), [250.0, 250.0, 100.0]);
        assert_eq!(shares([280.0, 0.0, 0.0]), [380.0, 110.0, 110.0]);
        assert_eq!(share(600.0, 5.0, &[]).round(), 600.0);
    }
}
