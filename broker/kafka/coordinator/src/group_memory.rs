//! The memory of groups with members or of share partitions, and each tenant's share of it.
//!
//! A share is no fixed fraction: a tenant may have as much as remains free. Alone it gets half of
//! the pool, and however many tenants are greedy, each leaves as much to the others as it takes.
//! Members that a group has already may take twice that, so that they can still rebalance.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use strandline_metadata::tenant_of_key;
use strandline_resources::{Pool, Reservation};

/// Whom memory is for. The number is how many times the free memory its tenant may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Claimant {
    NewMember = 1,
    KnownMember = 2,
}

/// The pool `coordinators` or `queues`, with the bytes of each tenant that has groups in memory.
#[derive(Debug)]
pub(super) struct GroupMemory {
    pool: Arc<Pool>,
    tenants: Mutex<HashMap<String, Weak<AtomicUsize>>>,
}

impl GroupMemory {
    pub(super) fn new(pool: Arc<Pool>) -> Self {
        Self { pool, tenants: Mutex::default() }
    }

    /// An empty reservation for the group with this key.
    pub(super) fn reservation(&self, key: &str) -> GroupReservation {
        let tenant = Some(tenant_of_key(key)).filter(|tenant| !tenant.is_empty());
        let tenant_bytes = tenant.map(|tenant| self.bytes_of(tenant));
        GroupReservation { reservation: self.pool.reservation(), tenant_bytes }
    }

    /// Whether a tenant may have reached its share.
    pub(super) fn is_short(&self) -> bool {
        self.pool.used() >= self.pool.limit() / 3
    }

    fn bytes_of(&self, tenant: &str) -> Arc<AtomicUsize> {
        let mut tenants = self.tenants.lock();
        if let Some(bytes) = tenants.get(tenant).and_then(Weak::upgrade) {
            return bytes;
        }
        if tenants.len() == tenants.capacity() {
            tenants.retain(|_, bytes| bytes.strong_count() > 0);
        }
        let bytes = Arc::default();
        tenants.insert(tenant.to_owned(), Arc::downgrade(&bytes));
        bytes
    }
}

/// The memory of one group; released when dropped.
#[derive(Debug)]
pub(super) struct GroupReservation {
    reservation: Reservation,
    /// The bytes of all groups of its tenant, if it has one.
    tenant_bytes: Option<Arc<AtomicUsize>>,
}

impl GroupReservation {
    pub(super) fn bytes(&self) -> usize {
        self.reservation.bytes()
    }

    /// The size to which it could grow now for a [`Claimant::NewMember`].
    pub(super) fn bytes_max(&self) -> usize {
        let free = self.reservation.pool().available();
        let of_tenant =
            |own: &Arc<AtomicUsize>| free.saturating_sub(own.load(Ordering::Relaxed)) / 2;
        self.bytes() + self.tenant_bytes.as_ref().map_or(free, of_tenant)
    }

    /// Takes `more` bytes if the pool and the tenant's share have them now.
    pub(super) fn try_grow(&mut self, more: usize, claimant: Claimant) -> bool {
        let Some(tenant_bytes) = self.tenant_bytes.as_ref().filter(|_| more > 0) else {
            return self.reservation.try_grow(more);
        };
        let wanted = tenant_bytes.fetch_add(more, Ordering::Relaxed) + more;
        let free = self.reservation.pool().available().saturating_sub(more);
        let is_granted = wanted <= free * claimant as usize && self.reservation.try_grow(more);
        if !is_granted {
            tenant_bytes.fetch_sub(more, Ordering::Relaxed);
        }
        is_granted
    }

    /// Releases everything above `bytes`.
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        if let Some(tenant_bytes) = &self.tenant_bytes {
            tenant_bytes.fetch_sub(self.bytes().saturating_sub(bytes), Ordering::Relaxed);
        }
        self.reservation.shrink_to(bytes);
    }
}

impl Drop for GroupReservation {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use strandline_resources::{MemoryBudget, PoolName};

    use super::*;

    #[test]
    fn a_tenant_leaves_as_much_as_it_takes() {
        let pool = MemoryBudget::new(24_000).pool(PoolName::Coordinators).clone();
        let memory = GroupMemory::new(pool.clone());
        let fill = |key: &str, claimant| {
            let mut group = memory.reservation(key);
            while group.try_grow(10, claimant) {}
            group
        };
        let first = fill("\u{1}a\u{1}g", Claimant::NewMember);
        assert_eq!(first.bytes(), 600);
        assert_eq!(fill("\u{1}a\u{1}h", Claimant::NewMember).bytes(), 0);
        assert_eq!(fill("\u{1}a\u{1}h", Claimant::KnownMember).bytes(), 200);
        assert_eq!(fill("\u{1}b\u{1}g", Claimant::NewMember).bytes(), 300);
        assert_eq!(fill("g", Claimant::NewMember).bytes(), 600);
        drop(first);
        assert_eq!(pool.used(), 0);
        assert_eq!(fill("\u{1}a\u{1}h", Claimant::NewMember).bytes(), 600);
    }
}
