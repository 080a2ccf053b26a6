//! The quota of a client for creating and deleting partitions (KIP-599).

use std::time::Duration;

use super::quotas::{Charge, Quotas};

/// The quota in one request.
#[derive(Debug)]
pub struct ControllerMutationQuota<'a> {
    quotas: &'a Quotas,
    charge: Option<Charge>,
    is_strict: bool,
    pause: Duration,
}

impl<'a> ControllerMutationQuota<'a> {
    pub(super) fn new(quotas: &'a Quotas, charge: Option<Charge>, is_strict: bool) -> Self {
        Self { quotas, charge, is_strict, pause: Duration::ZERO }
    }

    /// Takes `partitions` from the budget. Answers whether they may be changed.
    #[must_use]
    pub fn take(&mut self, partitions: usize) -> bool {
        let Some(charge) = self.charge else {
            return true;
        };
        let taken = self.quotas.take(charge, partitions, self.is_strict);
        let (Ok(pause) | Err(pause)) = taken;
        self.pause = self.pause.max(pause);
        taken.is_ok()
    }

    /// The partitions that a full budget holds; `None` without a quota.
    pub fn burst(&self) -> Option<usize> {
        self.charge.map(|charge| self.quotas.mutation_burst(charge))
    }

    /// How long the client has to pause, for the response.
    pub fn throttle_time_ms(&self) -> i32 {
        i32::try_from(self.pause.as_millis()).unwrap_or(i32::MAX)
    }
}
