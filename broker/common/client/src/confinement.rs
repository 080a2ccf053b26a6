//! Limits for a client whose properties come from somebody who must not use this machine's network
//! position, files or identity.

use std::net::SocketAddr;
use std::sync::Arc;
use std::{fmt, io};

use bytes::{Bytes, BytesMut};
use tokio::net::lookup_host;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::ClientError;

/// Maximum size of one response.
pub(crate) const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// Maximum size of all responses that are in memory at a time.
const MEMORY_BYTES_MAX: usize = 4 * RESPONSE_BYTES_MAX;

/// Maximum number of open connections.
const CONNECTIONS_MAX: usize = 256;

/// The addresses that clients may connect to. Clones share the limits of memory and connections.
#[derive(Clone)]
pub struct Confinement {
    is_allowed: Arc<dyn Fn(SocketAddr) -> bool + Send + Sync>,
    memory: Arc<Semaphore>,
    connections: Arc<Semaphore>,
}

impl fmt::Debug for Confinement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Confinement").finish_non_exhaustive()
    }
}

impl Confinement {
    /// `is_allowed` is asked before every connection. It gets IPv4-mapped addresses as IPv4.
    pub fn new(is_allowed: impl Fn(SocketAddr) -> bool + Send + Sync + 'static) -> Self {
        let memory = Arc::new(Semaphore::new(MEMORY_BYTES_MAX));
        let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        Self { is_allowed: Arc::new(is_allowed), memory, connections }
    }

    /// The allowed addresses of `HOST:PORT`. The caller connects to exactly these, because a name
    /// can have another address the next time. The error is the same for a name that does not
    /// exist, so that it reveals nothing about the network.
    ///
    /// # Errors
    /// If no address is allowed.
    pub async fn resolve(&self, address: &str) -> Result<Vec<SocketAddr>, ClientError> {
        let found = lookup_host(address).await.into_iter().flatten();
        let found = found.map(|of| SocketAddr::new(of.ip().to_canonical(), of.port()));
        // The kernel takes the unspecified address for this machine.
        let allowed: Vec<_> =
            found.filter(|of| !of.ip().is_unspecified() && (self.is_allowed)(*of)).collect();
        if allowed.is_empty() {
            return Err(ClientError::NotAllowed(address.to_owned()));
        }
        Ok(allowed)
    }

    /// Counts a connection until the result is dropped.
    pub(crate) fn count_connection(&self) -> io::Result<OwnedSemaphorePermit> {
        Arc::clone(&self.connections).try_acquire_owned().map_err(|_| {
            io::Error::other(format!("the limit of {CONNECTIONS_MAX} connections is reached"))
        })
    }

    /// Waits until there is memory for a response of at most [`RESPONSE_BYTES_MAX`].
    pub(crate) async fn reserve(&self, length: usize) -> Option<Reservation> {
        let permit = Arc::clone(&self.memory).acquire_many_owned(length.try_into().ok()?);
        permit.await.ok().map(Reservation)
    }
}

/// Memory for one response.
pub(crate) struct Reservation(OwnedSemaphorePermit);

impl Reservation {
    /// The memory is free again when the last part of `body` is dropped.
    pub(crate) fn hold(self, body: BytesMut) -> Bytes {
        Bytes::from_owner(Held { body, _permit: self.0 })
    }
}

struct Held {
    body: BytesMut,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn addresses_are_checked_as_the_kernel_understands_them() {
        let confinement = Confinement::new(|address| address.is_ipv4() && address.port() == 1);
        let mapped = confinement.resolve("[::ffff:127.0.0.1]:1").await.unwrap();
        assert_eq!(mapped, [SocketAddr::from(([127, 0, 0, 1], 1))]);
        for address in ["127.0.0.1:2", "[::1]:1", "0.0.0.0:1", "[::ffff:0.0.0.0]:1"] {
            let refused = confinement.resolve(address).await;
            assert!(matches!(refused, Err(ClientError::NotAllowed(_))), "{address}");
        }
    }
}
