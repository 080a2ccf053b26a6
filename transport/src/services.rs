//! Dispatches incoming streams to services.

use std::collections::HashMap;

use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::link::{Incoming, Service};

/// Streams that wait for a busy service; further ones are refused.
const WAITING_MAX: usize = 256;

/// The services of this node.
#[derive(Debug, Default)]
pub(crate) struct Services {
    by_number: Mutex<HashMap<Service, mpsc::Sender<Incoming>>>,
}

impl Services {
    pub(crate) fn serve(&self, service: Service) -> mpsc::Receiver<Incoming> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.by_number.lock().insert(service, sender);
        receiver
    }

    /// Hands a stream over; it is dropped, which the peer sees, if the service is not there or too
    /// busy.
    pub(crate) fn deliver(&self, service: Service, incoming: Incoming) {
        let sender = self.by_number.lock().get(&service).cloned();
        if let Some(sender) = sender
            && let Err(error) = sender.try_send(incoming)
        {
            tracing::debug!(service = service.0, %error, "refused a stream of another node");
        }
    }

    pub(crate) fn clear(&self) {
        self.by_number.lock().clear();
    }
}
