//! The list of services, and the dispatch of incoming streams to them.

use std::collections::HashMap;

use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::link::Incoming;

/// Every service between brokers. A number is never reused for another protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u16)]
#[allow(missing_docs, reason = "docs/formats/transport.md describes each one")]
pub enum Service {
    Hello = 0,
    Metadata = 1,
    Snapshots = 2,
    Replication = 3,
    Markers = 4,
    Ends = 5,
    Loads = 6,
    Store = 7,
    Reach = 8,
    Waits = 9,
    Compare = 12,
    Recovery = 13,
    Repair = 14,
    Forwarded = 20,
    Usage = 21,
    Tenants = 22,
    Previews = 23,
    Pages = 24,
    Forget = 25,
    Admin = 30,
    Health = 31,
}

/// Streams that wait for a busy service; further ones are refused.
const WAITING_MAX: usize = 256;

/// The services of this node.
#[derive(Debug, Default)]
pub(crate) struct Services {
    by_number: Mutex<HashMap<u16, mpsc::Sender<Incoming>>>,
}

impl Services {
    pub(crate) fn serve(&self, service: Service) -> mpsc::Receiver<Incoming> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let former = self.by_number.lock().insert(service as u16, sender);
        assert!(former.is_none_or(|it| it.is_closed()), "the service {service:?} is served twice");
        receiver
    }

    /// Hands a stream over; it is dropped, which the peer sees, if the service is not there or too
    /// busy.
    pub(crate) fn deliver(&self, service: u16, incoming: Incoming) {
        let sender = self.by_number.lock().get(&service).cloned();
        if let Some(sender) = sender
            && let Err(error) = sender.try_send(incoming)
        {
            tracing::debug!(service, %error, "refused a stream of another node");
        }
    }

    pub(crate) fn clear(&self) {
        self.by_number.lock().clear();
    }
}
