//! A limit on concurrent work, of which each tenant has a share.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::principal::Tenant;

/// A tenant gets a quarter of the places, and the last quarter is kept for the operator.
#[derive(Debug)]
pub struct TenantPool {
    all: Arc<Semaphore>,
    of_tenants: Arc<Semaphore>,
    share: usize,
    shares: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl TenantPool {
    /// `places` is at least 4.
    pub fn new(places: usize) -> Self {
        let (share, semaphore) = (places / 4, |permits| Arc::new(Semaphore::new(permits)));
        let (all, of_tenants) = (semaphore(places), semaphore(places - share));
        Self { all, of_tenants, share, shares: Mutex::default() }
    }

    /// Waits for a place, which is free again when the result is dropped.
    pub async fn enter(&self, tenant: &Tenant) -> Vec<OwnedSemaphorePermit> {
        let mut permits = Vec::new();
        if !tenant.is_none() {
            permits.extend(self.share_of(tenant).acquire_owned().await);
            permits.extend(Arc::clone(&self.of_tenants).acquire_owned().await);
        }
        permits.extend(Arc::clone(&self.all).acquire_owned().await);
        permits
    }

    fn share_of(&self, tenant: &Tenant) -> Arc<Semaphore> {
        let mut shares = self.shares.lock();
        shares.get(tenant.name()).and_then(Weak::upgrade).unwrap_or_else(|| {
            let share = Arc::new(Semaphore::new(self.share));
            shares.retain(|_, other| other.strong_count() > 0);
            shares.insert(tenant.name().to_owned(), Arc::downgrade(&share));
            share
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn busy_tenants_leave_room_for_the_others() {
        let pool = TenantPool::new(4);
        let enter = |name: &str| pool.enter(&Tenant::new(name)).now_or_never();
        let first = enter("a").unwrap();
        assert!(enter("a").is_none());
        let _others = [enter("b").unwrap(), enter("c").unwrap()];
        assert!(enter("d").is_none() && enter("").is_some());
        drop(first);
        assert!(enter("a").is_some() && enter("d").is_some());
    }
}
