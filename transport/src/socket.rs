//! The UDP socket of a lane.

use std::io;
use std::net::{SocketAddr, UdpSocket};

use socket2::{Domain, Protocol, Socket, Type};

use crate::link::Lane;

const BUFFER_BYTES: usize = 4 << 20;

/// Linux reports twice the size that it granted, to include its bookkeeping.
const REPORTED_FACTOR: usize = if cfg!(target_os = "linux") { 2 } else { 1 };

/// Binds a socket with buffers as large as the kernel allows.
pub(crate) fn bind(address: SocketAddr, lane: Lane) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    let granted = request_buffers(&socket, BUFFER_BYTES)?;
    socket.bind(&address.into())?;
    // A cluster on loopback is for development, where the warning would be noise.
    if granted < BUFFER_BYTES && lane == Lane::Bulk && !address.ip().is_loopback() {
        tracing::warn!(
            "the kernel limits UDP buffers to {granted} bytes, so fast replication will lose \
             packets: raise net.core.rmem_max and net.core.wmem_max to {BUFFER_BYTES}"
        );
    }
    Ok(socket.into())
}

/// Asks for buffers of `bytes` in both directions, and returns the size of the smaller one.
fn request_buffers(socket: &Socket, bytes: usize) -> io::Result<usize> {
    // Some kernels refuse a size above their limit, and others reduce it silently.
    let _ = socket.set_recv_buffer_size(bytes);
    let _ = socket.set_send_buffer_size(bytes);
    Ok(socket.recv_buffer_size()?.min(socket.send_buffer_size()?) / REPORTED_FACTOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_of_the_kernel_is_noticed() {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP)).unwrap();
        assert_eq!(request_buffers(&socket, 64 << 10).unwrap(), 64 << 10);
        assert!(request_buffers(&socket, 1 << 30).unwrap() < 1 << 30);
    }
}
