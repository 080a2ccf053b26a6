//! The settings of transactions.

use std::time::Duration;

use strandline_settings::Settings;
use strandline_settings::broker_settings::{
    TRANSACTION_ABORT_INTERVAL_MS, TRANSACTION_MAX_TIMEOUT_MS, TRANSACTION_REMOVE_INTERVAL_MS,
    TRANSACTIONAL_ID_EXPIRATION_MS,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionOptions {
    /// The longest timeout that a producer may have, in milliseconds (`transaction.max.timeout.ms`).
    pub timeout_ms_max: i32,
    /// Interval of the search for transactions to abort
    /// (`transaction.abort.timed.out.transaction.cleanup.interval.ms`).
    pub abort_interval: Duration,
    /// How long an unused transactional id is kept (`transactional.id.expiration.ms`).
    pub id_retention: Duration,
    /// Interval of the search for unused ids
    /// (`transaction.remove.expired.transaction.cleanup.interval.ms`).
    pub remove_interval: Duration,
}

impl TransactionOptions {
    pub fn from_settings(settings: &Settings) -> Self {
        let millis = |millis: i32| Duration::from_millis(u64::try_from(millis).unwrap_or_default());
        Self {
            timeout_ms_max: settings.get(&TRANSACTION_MAX_TIMEOUT_MS),
            abort_interval: millis(settings.get(&TRANSACTION_ABORT_INTERVAL_MS)),
            id_retention: millis(settings.get(&TRANSACTIONAL_ID_EXPIRATION_MS)),
            remove_interval: millis(settings.get(&TRANSACTION_REMOVE_INTERVAL_MS)),
        }
    }
}
