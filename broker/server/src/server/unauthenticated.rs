//! Connections whose clients are not authenticated yet: limited in number and time.
//!
//! A client needs only milliseconds to authenticate. If too many connections are unauthenticated,
//! the oldest one is closed, so that idle connections cannot lock out other clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_settings::Settings;
use strandline_settings::security_settings::{
    AUTHENTICATION_TIMEOUT_MS, MAX_UNAUTHENTICATED_CONNECTIONS,
};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::connection::CloseReason;

#[derive(Debug, Default)]
pub(super) struct UnauthenticatedConnections {
    /// By connection id, and so by age.
    waiting: Mutex<BTreeMap<u64, CancellationToken>>,
}

/// Counted until dropped.
#[derive(Debug)]
pub(super) struct UnauthenticatedConnection {
    all: Arc<UnauthenticatedConnections>,
    connection_id: u64,
    evicted: CancellationToken,
    deadline: Instant,
}

impl UnauthenticatedConnections {
    /// Adds a connection, and closes the oldest one if there are too many.
    pub(super) fn admit(
        self: &Arc<Self>,
        connection_id: u64,
        settings: &Settings,
    ) -> UnauthenticatedConnection {
        let limit = usize::try_from(settings.get(&MAX_UNAUTHENTICATED_CONNECTIONS)).unwrap_or(1);
        let evicted = CancellationToken::new();
        let mut waiting = self.waiting.lock();
        waiting.insert(connection_id, evicted.clone());
        let oldest = (waiting.len() > limit).then(|| waiting.pop_first()).flatten();
        drop(waiting);
        if let Some((_, oldest)) = oldest {
            oldest.cancel();
        }
        UnauthenticatedConnection {
            all: Arc::clone(self),
            connection_id,
            evicted,
            deadline: Instant::now() + settings.get(&AUTHENTICATION_TIMEOUT_MS),
        }
    }
}

impl UnauthenticatedConnection {
    /// Runs a part of the authentication, until the time is over, a newer connection takes the place, or the broker stops.
    pub(super) async fn within<T>(
        &self,
        work: impl Future<Output = Result<T, CloseReason>>,
        shutdown: &CancellationToken,
    ) -> Result<T, CloseReason> {
        let failed = |reason: &str| Err(CloseReason::Authentication(reason.to_owned()));
        tokio::select! {
            biased;
            outcome = work => outcome,
            () = self.evicted.cancelled() => failed("too many unauthenticated connections"),
            () = tokio::time::sleep_until(self.deadline) => failed("timed out"),
            () = shutdown.cancelled() => Err(CloseReason::Shutdown),
        }
    }
}

impl Drop for UnauthenticatedConnection {
    fn drop(&mut self) {
        self.all.waiting.lock().remove(&self.connection_id);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    fn settings() -> Settings {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set("max.unauthenticated.connections=2").unwrap();
        loader.finish().unwrap()
    }

    async fn reason(unauthenticated: &UnauthenticatedConnection) -> String {
        let waiting = pending::<Result<(), CloseReason>>();
        unauthenticated.within(waiting, &CancellationToken::new()).await.unwrap_err().to_string()
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_makes_room() {
        let (unauthenticated, settings) =
            (Arc::new(UnauthenticatedConnections::default()), settings());
        let admit = |id| unauthenticated.admit(id, &settings);
        let (first, second, third) = (admit(1), admit(2), admit(3));
        assert!(reason(&first).await.contains("too many"));
        drop(second);
        let fourth = admit(4);
        for unauthenticated in [third, fourth] {
            unauthenticated.within(ready(Ok(())), &CancellationToken::new()).await.unwrap();
            assert!(reason(&unauthenticated).await.contains("timed out"));
        }
        drop(first);
        assert!(unauthenticated.waiting.lock().is_empty());
    }
}
