//! Joins concurrent requests for the same thing into one.
//!
//! The request runs in its own task, so it is not cancelled when a fetch times out, and the next
//! fetch finds the result.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use strandline_supervisor::spawn_owned;

use crate::error::TierError;
use crate::store::StoreJob;

/// A request that several callers can wait for.
pub(crate) type Flight<V> = Shared<BoxFuture<'static, Result<V, TierError>>>;

/// Requests in flight, by key.
pub(crate) struct SingleFlight<K, V> {
    flights: Arc<Mutex<HashMap<K, Flight<V>>>>,
}

struct FlightGuard<K: Eq + Hash, V> {
    key: K,
    flights: Arc<Mutex<HashMap<K, Flight<V>>>>,
}

impl<K: Eq + Hash, V> Drop for FlightGuard<K, V> {
    fn drop(&mut self) {
        self.flights.lock().remove(&self.key);
    }
}

impl<K, V> SingleFlight<K, V>
where
    K: Eq + Hash + Clone + Send + 'static,
    V: Clone + Send + Sync + 'static,
{
    pub(crate) fn new() -> Self {
        Self { flights: Arc::default() }
    }

    /// Waits for the requests that are in flight now.
    pub(crate) async fn settle(&self) {
        let flights: Vec<_> = self.flights.lock().values().cloned().collect();
        futures::future::join_all(flights).await;
    }

    /// Joins the request for `key` or starts it. `request` must put its result where the next
    /// caller looks first.
    pub(crate) fn join<F>(&self, key: K, request: impl FnOnce() -> F) -> Flight<V>
    where
        F: Future<Output = Result<V, TierError>> + Send + 'static,
    {
        let mut flights = self.flights.lock();
        if let Some(flight) = flights.get(&key) {
            return flight.clone();
        }
        let guard = FlightGuard { key: key.clone(), flights: Arc::clone(&self.flights) };
        let request = request();
        // The task takes the lock when it ends, so it cannot end before the flight is in the map.
        let task = spawn_owned(StoreJob::current().run(async move {
            let _guard = guard;
            request.await
        }));
        let flight: Flight<V> =
            async move { task.await.unwrap_or(Err(TierError::Closed)) }.boxed().shared();
        flights.insert(key, flight.clone());
        flight
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    #[tokio::test]
    async fn a_hundred_callers_make_one_request_even_if_the_first_gives_up() {
        let flights = SingleFlight::<u32, u32>::new();
        let calls = Arc::new(AtomicU32::new(0));
        let (open, gate) = tokio::sync::watch::channel(false);
        let start = || {
            let (calls, mut gate) = (Arc::clone(&calls), gate.clone());
            flights.join(1, move || async move {
                calls.fetch_add(1, Ordering::SeqCst);
                gate.wait_for(|open| *open).await.map_err(|_| TierError::Closed)?;
                Ok(42)
            })
        };
        drop(start());
        let waiting: Vec<_> = (0..100).map(|_| start()).collect();
        open.send(true).unwrap();
        for flight in waiting {
            assert_eq!(flight.await.unwrap(), 42);
        }
        assert_eq!(calls.load(Ordering::SeqCst), 1);
        assert_eq!(start().await.unwrap(), 42);
        assert_eq!(calls.load(Ordering::SeqCst), 2, "a landed flight is not joined");
    }
}
