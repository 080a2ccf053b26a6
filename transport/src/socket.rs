//! Sockets that accept both IPv4 and IPv6, as those of Java do.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;

use crate::link::Lane;

const BUFFER_BYTES: usize = 4 << 20;

/// Linux reports twice the size that it granted, to include its bookkeeping.
const REPORTED_FACTOR: usize = if cfg!(target_os = "linux") { 2 } else { 1 };

/// A socket, and the address to bind it to. `0.0.0.0` includes IPv6 on a machine that has it.
fn open(address: SocketAddr, kind: Type) -> io::Result<(Socket, SocketAddr)> {
    let dual_stack = || {
        let socket = Socket::new(Domain::IPV6, kind, None)?;
        socket.set_only_v6(false)?;
        Ok((socket, (Ipv6Addr::UNSPECIFIED, address.port()).into()))
    };
    match address.ip().is_unspecified().then(dual_stack) {
        Some(opened) if opened.is_ok() || address.ip() != Ipv4Addr::UNSPECIFIED => opened,
        _ => Ok((Socket::new(Domain::for_address(address), kind, None)?, address)),
    }
}

/// Listens on a TCP port. `0.0.0.0` includes IPv6 on a machine that has it.
///
/// # Errors
/// If the port is in use, or the address is not one of this machine.
pub fn listen(address: SocketAddr, backlog: i32) -> io::Result<TcpListener> {
    let (socket, address) = open(address, Type::STREAM)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(backlog)?;
    TcpListener::from_std(socket.into())
}

/// Binds the UDP socket of a lane, with buffers as large as the kernel allows.
pub(crate) fn bind(address: SocketAddr, lane: Lane) -> io::Result<UdpSocket> {
    let (socket, address) = open(address, Type::DGRAM)?;
    let granted = request_buffers(&socket, BUFFER_BYTES)?;
    socket.bind(&address.into())?;
    // A cluster on loopback is for development, where the warning would be noise.
    if granted < BUFFER_BYTES
        && lane == Lane::Bulk
        && address.port() != 0
        && !address.ip().is_loopback()
    {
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

    #[tokio::test]
    async fn the_unspecified_address_includes_every_family_of_this_machine() {
        let any = (Ipv4Addr::UNSPECIFIED, 0).into();
        let (tcp, udp) = (listen(any, 8).unwrap(), bind(any, Lane::Control).unwrap());
        for host in ["127.0.0.1", "::1"] {
            let Ok(sender) = UdpSocket::bind((host, 0)) else { continue };
            std::net::TcpStream::connect((host, tcp.local_addr().unwrap().port())).unwrap();
            sender.send_to(b"x", (host, udp.local_addr().unwrap().port())).unwrap();
            udp.set_read_timeout(Some(std::time::Duration::from_secs(30))).unwrap();
            assert_eq!(udp.recv(&mut [0; 2]).unwrap(), 1);
        }
    }

    #[test]
    fn the_limit_of_the_kernel_is_noticed() {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
        assert_eq!(request_buffers(&socket, 64 << 10).unwrap(), 64 << 10);
        assert!(request_buffers(&socket, 1 << 30).unwrap() < 1 << 30);
    }
}
