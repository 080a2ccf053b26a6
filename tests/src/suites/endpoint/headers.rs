//! The PROXY protocol on the Kafka and the admin port, and a mistake in the advertised addresses.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::cluster::Cluster;
use strandline_harness::wait::wait_until;

use super::TIMEOUT;

/// ApiVersions in version 0.
const KAFKA: &[u8] = b"\0\0\0\x0b\0\x12\0\0\0\0\0\x01\0\x01x";
const FIRST: &[u8] = b"PROXY TCP4 203.0.113.7 10.0.0.1 4711 443\r\n";
const SECOND: &[u8] =
    b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xcb\0\x71\x08\x0a\0\0\x01\x12\x67\x01\xbb";
const LOCAL: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0";

/// The connection, and the beginning of the answer; nothing if the broker closes it.
fn ask(address: &str, header: &[u8], request: &[u8]) -> Result<(TcpStream, String)> {
    let (mut stream, mut answer) = (TcpStream::connect(address)?, vec![0; 4_096]);
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(&[header, request].concat())?;
    let len = match stream.read(&mut answer) {
        Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => 0,
        read => read?,
    };
    Ok((stream, String::from_utf8_lossy(&answer[..len]).into_owned()))
}

fn is_served(address: &str, header: &[u8], request: &[u8]) -> Result<bool> {
    let answer = ask(address, header, request)?.1;
    Ok(!answer.is_empty() && !answer.starts_with("HTTP/1.1 4"))
}

pub(super) fn run(dir: &Path) -> Result<()> {
    let get = |path: &str| format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").into_bytes();
    let start = |name: &str, setting: &str, networks: &str| {
        BrokerOptions::new(dir.join(name)).set(setting, networks).allow_warnings().start()
    };
    let mut listed = start("listed", "proxy.protocol.networks", "127.0.0.1")?;
    let mut unlisted = start("unlisted", "proxy.protocol.networks", "192.0.2.0/24")?;
    let oversized = [&SECOND[..14], b"\xff\xff"].concat();
    for (own, other, request) in [
        (listed.bootstrap(), unlisted.bootstrap(), KAFKA),
        (listed.admin(), unlisted.admin(), &get("/readyz")),
    ] {
        for header in [FIRST, SECOND, LOCAL] {
            ensure!(is_served(own, header, request)?, "{own} refuses {header:?}");
            ensure!(
                !is_served(other, header, request)?,
                "{other} accepts {header:?} from an unlisted address"
            );
        }
        ensure!(is_served(other, b"", request)?, "{other} refuses a direct connection");
        for (header, request) in [(&b""[..], request), (&oversized, request), (&FIRST[..10], b"")] {
            ensure!(!is_served(own, header, request)?, "{own} accepts {header:?}");
        }
    }
    // Without a login, only this machine may use the admin API.
    ensure!(is_served(unlisted.admin(), b"", &get("/v1/topics"))?, "a local caller is refused");
    for header in [&b"PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\n"[..], b"PROXY UNKNOWN\r\n", LOCAL] {
        ensure!(
            !is_served(listed.admin(), header, &get("/console/topics"))?,
            "{header:?} passes for a local caller"
        );
    }
    listed.stop()?;
    unlisted.stop()?;

    let mut broker =
        start("kafka-only", "listener.name.plaintext.proxy.protocol.networks", "127.0.0.1")?;
    let _open = [ask(broker.bootstrap(), FIRST, KAFKA)?, ask(broker.bootstrap(), SECOND, KAFKA)?];
    wait_until("the clients are listed with their own addresses", TIMEOUT, || {
        let clients = strandline_harness::http::get(broker.admin(), "/v1/clients")?.1;
        Ok(clients.contains("203.0.113.7") && clients.contains("203.0.113.8"))
    })?;
    broker.stop()
}

pub(super) fn shared_address(dir: &Path) -> Result<()> {
    let mut cluster = Cluster::start(dir, &[])?;
    for node in [2, 3] {
        cluster.stop_one(node)?;
        cluster.set(node, "advertised.listeners", "PLAINTEXT://kafka.example.test:443")?;
        cluster.start_again(node)?;
    }
    wait_until("the finding appears", TIMEOUT, || {
        Ok(cluster.admin(1, "/v1/health")?.contains("shared_address"))
    })?;
    cluster.stop()
}
