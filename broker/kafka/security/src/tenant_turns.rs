//! Lets each tenant do one piece of expensive work at a time.
//!
//! The queue of a shared resource then holds at most one request per tenant, so a tenant that sends
//! many requests delays only itself.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use super::principal::Tenant;

/// The turns of all tenants for one kind of work.
#[derive(Debug)]
pub struct TenantTurns {
    requests_max: usize,
    queues: Mutex<HashMap<Tenant, Weak<tokio::sync::Mutex<()>>>>,
}

/// A tenant has too many requests waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the tenant already has {0} such requests in progress on this broker; try again later")]
pub struct TooManyRequests(usize);

impl TenantTurns {
    /// A tenant may have `requests_max` requests running or waiting.
    pub fn new(requests_max: usize) -> Self {
        Self { requests_max, queues: Mutex::default() }
    }

    /// Waits for the tenant's turn, which ends when the guard is dropped. Clients without a tenant
    /// do not wait.
    ///
    /// # Errors
    /// If the tenant's queue is full.
    pub async fn take(
        &self,
        tenant: &Tenant,
    ) -> Result<Option<OwnedMutexGuard<()>>, TooManyRequests> {
        if tenant.is_none() {
            return Ok(None);
        }
        let queue = {
            let mut queues = self.queues.lock();
            queues.retain(|_, queue| queue.strong_count() > 0);
            let known = queues.entry(tenant.clone()).or_default();
            if known.strong_count() >= self.requests_max {
                return Err(TooManyRequests(self.requests_max));
            }
            let queue = known.upgrade().unwrap_or_default();
            *known = Arc::downgrade(&queue);
            queue
        };
        Ok(Some(queue.lock_owned().await))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn a_tenant_delays_only_itself() {
        let (turns, a, b) = (TenantTurns::new(2), Tenant::new("a"), Tenant::new("b"));
        let first = turns.take(&a).now_or_never().unwrap().unwrap();
        let mut second = turns.take(&a).boxed();
        assert!((&mut second).now_or_never().is_none());
        assert!(turns.take(&a).now_or_never().unwrap().is_err());
        assert!(turns.take(&b).now_or_never().unwrap().is_ok());
        drop(first);
        assert!(second.now_or_never().unwrap().is_ok());
    }
}
