//! Makes the store slow or unavailable on request, so that people can test their applications.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// What happens to each request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectedFault {
    /// It is sent this much later.
    Slow(Duration),
    /// It fails, as if nothing listened at the store's address.
    Unavailable,
}

/// The current fault, and when it ends.
#[derive(Debug, Default)]
pub(super) struct Faults(Mutex<Option<(InjectedFault, Instant)>>);

impl Faults {
    pub(super) fn set(&self, fault: InjectedFault, duration: Duration) {
        *self.0.lock() = Some((fault, Instant::now() + duration));
    }

    /// Delays or fails one request.
    pub(super) async fn apply(&self) -> object_store::Result<()> {
        let current = self.0.lock().filter(|(_, end)| Instant::now() < *end);
        match current {
            None => {}
            Some((InjectedFault::Slow(delay), end)) => {
                tokio::time::sleep_until(end.min(Instant::now() + delay)).await;
            }
            Some((InjectedFault::Unavailable, _)) => {
                let source = "Connection refused by `strandline dev fault`".into();
                return Err(object_store::Error::Generic { store: "fault", source });
            }
        }
        Ok(())
    }
}
