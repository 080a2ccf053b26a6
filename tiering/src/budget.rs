//! A bounded pool of bytes. Any allocation whose size depends on a client or on the store takes a
//! reservation first (I25).

use std::sync::{Arc, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Granularity of reservations; keeps a pool of many GiB within the semaphore's counter.
const UNIT_BYTES: usize = 4096;

/// A pool of bytes. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Budget {
    units: Arc<Semaphore>,
    capacity_units: usize,
}

/// Bytes taken from a [`Budget`]; given back on drop.
#[derive(Debug)]
pub struct Reservation {
    _permit: OwnedSemaphorePermit,
    _share: Option<Box<Self>>,
}

/// Counts as one of those who divide a [`Budget`] among them, until it is dropped.
#[derive(Debug)]
pub(crate) struct Membership {
    _budget: Weak<Semaphore>,
}

impl Budget {
    /// A pool of `bytes`, at least one unit.
    pub fn new(bytes: usize) -> Self {
        let capacity_units = (bytes / UNIT_BYTES).clamp(1, u32::MAX as usize);
        Self { units: Arc::new(Semaphore::new(capacity_units)), capacity_units }
    }

    /// Waits until `bytes` are free. A request for more than the capacity takes the whole pool, so
    /// oversized requests run one at a time. Cancel-safe.
    pub async fn reserve(&self, bytes: usize) -> Reservation {
        let permit = Arc::clone(&self.units)
            .acquire_many_owned(self.units_of(bytes))
            .await
            .expect("the semaphore of a budget is never closed");
        Reservation { _permit: permit, _share: None }
    }

    /// Takes `bytes` if they are free now.
    pub fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let permit = Arc::clone(&self.units).try_acquire_many_owned(self.units_of(bytes)).ok()?;
        Some(Reservation { _permit: permit, _share: None })
    }

    /// Takes `bytes` if they are free now, both here and in the caller's `share`.
    pub(crate) fn try_reserve_in(&self, share: Option<&Self>, bytes: usize) -> Option<Reservation> {
        let share = match share {
            Some(share) => Some(Box::new(share.try_reserve(bytes)?)),
            None => None,
        };
        Some(Reservation { _share: share, ..self.try_reserve(bytes)? })
    }

    pub(crate) fn join(&self) -> Membership {
        Membership { _budget: Arc::downgrade(&self.units) }
    }

    /// The capacity divided by the number of members.
    pub(crate) fn bytes_per_member(&self) -> usize {
        self.capacity() / Arc::weak_count(&self.units).max(1)
    }

    /// Bytes in use.
    pub fn used(&self) -> usize {
        (self.capacity_units - self.units.available_permits()) * UNIT_BYTES
    }

    /// Size of the pool.
    pub fn capacity(&self) -> usize {
        self.capacity_units * UNIT_BYTES
    }

    fn units_of(&self, bytes: usize) -> u32 {
        let units = bytes.div_ceil(UNIT_BYTES).clamp(1, self.capacity_units);
        u32::try_from(units).expect("the capacity fits u32 by construction")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn reservations_bound_the_pool_and_return() {
        let budget = Budget::new(64 * 1024);
        let first = budget.reserve(60 * 1024).await;
        assert_eq!(budget.used(), 60 * 1024);
        assert!(budget.try_reserve(8 * 1024).is_none());
        drop(first);
        let oversized = budget.reserve(10 << 20).await;
        assert_eq!(budget.used(), budget.capacity());
        drop(oversized);
        assert_eq!(budget.used(), 0);
    }
}
