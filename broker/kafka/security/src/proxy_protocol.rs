//! The PROXY protocol, with which a load balancer names the client of a connection.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use ppp::{v1, v2};
use strandline_settings::own_settings::PROXY_PROTOCOL_NETWORKS;
use strandline_settings::{AddressRange, ListenerSettings};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// A balancer sends its header at once.
const HEADER_TIMEOUT: Duration = Duration::from_secs(3);

const V1_BYTES_MAX: usize = 107;

/// What precedes the addresses in version 2, and the most that may follow.
const V2_START_BYTES: usize = 16;
const V2_BYTES_MAX: usize = 4_096;

/// Stands for a client whose address is unknown or says nothing here.
const UNKNOWN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// The load balancers of a listener.
#[derive(Debug, Clone, Default)]
pub struct Proxies(Vec<AddressRange>);

impl Proxies {
    pub fn new(settings: ListenerSettings<'_>) -> Self {
        let ranges = settings.get(&PROXY_PROTOCOL_NETWORKS);
        Self(ranges.iter().filter_map(|range| AddressRange::parse(range)).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether connections from `peer` must begin with a header.
    pub fn contains(&self, peer: IpAddr) -> bool {
        self.0.iter().any(|range| range.contains(peer))
    }

    /// Reads the header and nothing after it, and returns the client's address. That is never one of
    /// this machine, so the client cannot pass for a local caller. `local` is that of the socket.
    ///
    /// # Errors
    /// `InvalidData` with the reason, or the error of the socket.
    pub async fn client(
        stream: &mut (impl AsyncRead + Unpin),
        local: IpAddr,
    ) -> io::Result<SocketAddr> {
        let read = tokio::time::timeout(HEADER_TIMEOUT, read_header(stream)).await;
        let client = read.map_err(|_| invalid("it is late"))??;
        let host = client.ip().to_canonical();
        let is_local = host.is_loopback() || host.is_unspecified() || host == local.to_canonical();
        Ok(if is_local { UNKNOWN } else { (host, client.port()).into() })
    }
}

async fn read_header(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<SocketAddr> {
    let mut header = vec![0; v1::PROTOCOL_PREFIX.len()];
    stream.read_exact(&mut header).await?;
    if header == v1::PROTOCOL_PREFIX.as_bytes() {
        while !header.ends_with(b"\n") && header.len() < V1_BYTES_MAX {
            header.push(stream.read_u8().await?);
        }
        return Ok(match v1::Header::try_from(&header[..]).map_err(invalid)?.addresses {
            v1::Addresses::Tcp4(both) => (both.source_address, both.source_port).into(),
            v1::Addresses::Tcp6(both) => (both.source_address, both.source_port).into(),
            v1::Addresses::Unknown => UNKNOWN,
        });
    }
    if !v2::PROTOCOL_PREFIX.starts_with(&header) {
        return Err(invalid("it is missing"));
    }
    read_up_to(stream, &mut header, V2_START_BYTES).await?;
    let rest =
        usize::from(u16::from_be_bytes([header[V2_START_BYTES - 2], header[V2_START_BYTES - 1]]));
    if rest > V2_BYTES_MAX {
        return Err(invalid(format!("it has more than {V2_BYTES_MAX} bytes")));
    }
    read_up_to(stream, &mut header, V2_START_BYTES + rest).await?;
    let header = v2::Header::try_from(&header[..]).map_err(invalid)?;
    Ok(match (header.command, header.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(both)) => {
            (both.source_address, both.source_port).into()
        }
        (v2::Command::Proxy, v2::Addresses::IPv6(both)) => {
            (both.source_address, both.source_port).into()
        }
        _ => UNKNOWN,
    })
}

async fn read_up_to(
    stream: &mut (impl AsyncRead + Unpin),
    bytes: &mut Vec<u8>,
    len: usize,
) -> io::Result<usize> {
    let start = bytes.len();
    bytes.resize(len, 0);
    stream.read_exact(&mut bytes[start..]).await
}

fn invalid(reason: impl std::fmt::Display) -> io::Error {
    let text = format!(
        "{} expects a PROXY header from this address: {reason}",
        PROXY_PROTOCOL_NETWORKS.name
    );
    io::Error::new(io::ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

    fn second(command: u8, rest: &[u8]) -> Vec<u8> {
        let len = u16::try_from(rest.len()).unwrap().to_be_bytes();
        [v2::PROTOCOL_PREFIX, &[0x20 | command, 0x11], &len, rest].concat()
    }

    #[tokio::test]
    async fn a_header_names_the_client_and_never_this_machine() {
        let addresses = [203, 0, 113, 7, 10, 0, 0, 1, 0, 80, 1, 187, 4, 0, 1, 0];
        for (header, client) in [
            (b"PROXY TCP4 203.0.113.7 10.0.0.1 80 443\r\n".to_vec(), "203.0.113.7:80"),
            (b"PROXY TCP6 2001:db8::7 ::1 80 443\r\n".to_vec(), "[2001:db8::7]:80"),
            (b"PROXY TCP6 ::ffff:127.0.0.1 ::1 80 443\r\n".to_vec(), "0.0.0.0:0"),
            (b"PROXY TCP4 10.0.0.1 10.0.0.1 80 443\r\n".to_vec(), "0.0.0.0:0"),
            (b"PROXY UNKNOWN\r\n".to_vec(), "0.0.0.0:0"),
            (second(1, &addresses), "203.0.113.7:80"),
            (second(0, &addresses), "0.0.0.0:0"),
        ] {
            let bytes = [&header[..], b"rest"].concat();
            let mut stream = &bytes[..];
            assert_eq!(Proxies::client(&mut stream, LOCAL).await.unwrap().to_string(), client);
            assert_eq!(stream, b"rest");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn missing_oversized_and_slow_headers_are_refused() {
        let long = [&b"PROXY "[..], &[b'x'; 200]].concat();
        for header in
            [b"GET / HTTP/1.1\r\n".to_vec(), long, second(1, &[0; 5_000]), b"PROXY TC".to_vec()]
        {
            let (mut stream, mut balancer) = tokio::io::duplex(8_192);
            tokio::io::AsyncWriteExt::write_all(&mut balancer, &header).await.unwrap();
            let error = Proxies::client(&mut stream, LOCAL).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
        }
    }
}
