//! Distance between brokers: relays on loopback that hold everything back for half a round trip in each direction.
//!
//! A broker advertises the relay in front of it to the other brokers. Clients connect directly.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream, UdpSocket};
use std::num::NonZeroU64;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_harness::ports::{free_pair, free_port};

use crate::raw::median_millis;
use crate::server::Server;

/// The largest datagram, and the most that is read from a connection at once.
const PACKET_BYTES_MAX: usize = 64 << 10;

/// Packets under way in one direction. With more, the relay stops reading.
const PACKETS_MAX: usize = 1024;

/// How often a relay of datagrams checks whether its network was dropped.
const STOP_CHECK: Duration = Duration::from_secs(1);

/// The relays of one cluster. They stop when it is dropped.
#[derive(Debug, Default)]
pub(crate) struct Network {
    servers: Vec<Server>,
    alive: Arc<()>,
}

impl Network {
    /// What a relay adds to a request and its response together.
    pub(crate) const ROUND_TRIP: Duration = Duration::from_micros(500);

    /// Returns a port that leads to the TCP port `target`.
    pub(crate) fn relay_tcp(&mut self, target: u16) -> Result<u16> {
        let port = free_port()?;
        self.relay_connections(port, target)?;
        Ok(port)
    }

    /// Returns the first of two ports that lead to Strandline's `cluster.listener` at `target`: UDP on both, and TCP on
    /// the first.
    pub(crate) fn relay_lanes(&mut self, target: u16) -> Result<u16> {
        let port = free_pair()?;
        self.relay_connections(port, target)?;
        self.relay_datagrams(port, target)?;
        self.relay_datagrams(port + 1, target + 1)?;
        Ok(port)
    }

    /// The median milliseconds in which a datagram of `bytes` passes a relay and comes back.
    pub(crate) fn measure_round_trip(bytes: usize) -> Result<f64> {
        let (network, port) = (Self::default(), free_port()?);
        let (near, far) = (bind(0)?, bind(0)?);
        network.relay_datagrams(port, far.local_addr()?.port())?;
        near.connect(("127.0.0.1", port))?;
        let mut packet = vec![0; bytes];
        median_millis(|_| {
            near.send(&packet)?;
            let (_, relay) = far.recv_from(&mut packet)?;
            far.send_to(&packet, relay)?;
            near.recv(&mut packet).map(drop)
        })
    }

    fn relay_connections(&mut self, port: u16, target: u16) -> Result<()> {
        self.servers.push(Server::start(port, move |client| {
            let broker = TcpStream::connect(("127.0.0.1", target))?;
            broker.set_nodelay(true)?;
            let (from, to) = (broker.try_clone()?, client.try_clone()?);
            std::thread::spawn(move || copy_stream(from, to));
            copy_stream(client, broker);
            Ok(())
        })?);
        Ok(())
    }

    /// Each sender gets a socket of its own towards the target, by which the responses find their way back.
    fn relay_datagrams(&self, port: u16, target: u16) -> Result<()> {
        let (front, alive) = (Arc::new(bind(port)?), Arc::downgrade(&self.alive));
        let target = SocketAddr::from(([127, 0, 0, 1], target));
        std::thread::spawn(move || {
            let mut senders = HashMap::new();
            receive_datagrams(&front, &alive, |sender, packet| {
                let line = match senders.entry(sender) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => new.insert(open_path(&front, sender, target, &alive)?),
                };
                line.push(packet)
            })
        });
        Ok(())
    }
}

/// Starts to relay what `target` sends to `sender`, and returns the line in the other direction.
fn open_path(
    front: &Arc<UdpSocket>,
    sender: SocketAddr,
    target: SocketAddr,
    alive: &Weak<()>,
) -> io::Result<DelayLine> {
    let (back, front, alive) = (Arc::new(bind(0)?), Arc::clone(front), Weak::clone(alive));
    let responses = DelayLine::new(move |packet| front.send_to(packet, sender).map(drop));
    let socket = Arc::clone(&back);
    std::thread::spawn(move || {
        receive_datagrams(&socket, &alive, |_, packet| responses.push(packet))
    });
    Ok(DelayLine::new(move |packet| back.send_to(packet, target).map(drop)))
}

fn bind(port: u16) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind(("127.0.0.1", port))?;
    socket.set_read_timeout(Some(STOP_CHECK))?;
    Ok(socket)
}

fn receive_datagrams(
    socket: &UdpSocket,
    alive: &Weak<()>,
    mut forward: impl FnMut(SocketAddr, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    while alive.strong_count() > 0 {
        match socket.recv_from(&mut buffer) {
            Ok((length, sender)) => forward(sender, &buffer[..length])?,
            Err(error)
                if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Copies until the stream ends or fails. An empty packet carries the end, so that it arrives after the data.
fn copy_stream(mut from: TcpStream, mut to: TcpStream) {
    let line = DelayLine::new(move |packet| match packet {
        [] => to.shutdown(Shutdown::Write),
        _ => to.write_all(packet),
    });
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    loop {
        let length = from.read(&mut buffer).unwrap_or(0);
        if line.push(&buffer[..length]).is_err() || length == 0 {
            return;
        }
    }
}

/// Delivers packets in order, each half a round trip after it was pushed. It has its own thread, so that the wait of
/// one packet does not add to that of the next.
struct DelayLine(SyncSender<(Instant, Vec<u8>)>);

impl DelayLine {
    fn new(mut deliver: impl FnMut(&[u8]) -> io::Result<()> + Send + 'static) -> Self {
        let (sender, packets) = sync_channel::<(Instant, Vec<u8>)>(PACKETS_MAX);
        std::thread::spawn(move || {
            // The default slack of 50 microseconds would be a fifth of the delay.
            rustix::thread::set_current_timer_slack(Some(NonZeroU64::MIN))?;
            packets.iter().try_for_each(|(due, packet)| {
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
                deliver(&packet)
            })
        });
        Self(sender)
    }

    fn push(&self, packet: &[u8]) -> io::Result<()> {
        let due = Instant::now() + Network::ROUND_TRIP / 2;
        self.0.send((due, packet.to_vec())).map_err(|_| ErrorKind::BrokenPipe.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relayed_connection_carries_all_bytes_and_then_its_end() {
        let echo = Server::start(0, |stream| Ok(io::copy(&mut &stream, &mut &stream).map(drop)?));
        let (echo, mut network) = (echo.unwrap(), Network::default());
        let port = network.relay_tcp(echo.address.port()).unwrap();
        let sent: Vec<u8> = (0..=250).cycle().take(3 * PACKET_BYTES_MAX).collect();
        let mut client = TcpStream::connect(("127.0.0.1", port)).unwrap();
        client.write_all(&sent).unwrap();
        client.shutdown(Shutdown::Write).unwrap();
        let mut received = Vec::new();
        client.read_to_end(&mut received).unwrap();
        assert!(received == sent);
    }
}
