//! One file per group of metrics.

pub(crate) mod backlog;
pub(crate) mod cloud;
pub(crate) mod cluster;
pub(crate) mod connections;
pub(crate) mod consume;
pub(crate) mod counts;
pub(crate) mod crowd;
pub(crate) mod failover;
pub(crate) mod files;
pub(crate) mod frozen;
pub(crate) mod growth;
pub(crate) mod headline;
pub(crate) mod history;
pub(crate) mod idle;
pub(crate) mod key_order;
pub(crate) mod latency;
pub(crate) mod link;
pub(crate) mod many_partitions;
pub(crate) mod neighbour;
pub(crate) mod packet_loss;
pub(crate) mod partitions;
pub(crate) mod perf_test;
pub(crate) mod produce;
pub(crate) mod production;
pub(crate) mod rebalance;
pub(crate) mod recovery;
pub(crate) mod recovery_point;
pub(crate) mod replay;
pub(crate) mod replicated;
pub(crate) mod replication;
pub(crate) mod schemas;
pub(crate) mod small;
pub(crate) mod soak;
pub(crate) mod start;
pub(crate) mod tables;
pub(crate) mod tails;
pub(crate) mod tenants;
pub(crate) mod tls;
pub(crate) mod transactions;
pub(crate) mod upsert;
pub(crate) mod zones;

/// The topic that most metrics use.
pub(crate) const TOPIC: &str = "bench";

/// A number with commas between thousands.
pub(crate) fn grouped(count: usize) -> String {
    match count {
        ..1_000 => count.to_string(),
        _ => format!("{},{:03}", grouped(count / 1_000), count % 1_000),
    }
}

/// The value that `share` of all do not exceed.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a share of a count")]
pub(crate) fn share_of(values: &[f64], share: f64) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let at = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(at.saturating_sub(1)).copied().unwrap_or(f64::NAN)
}
