//! Idle connections on the admin port.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::Site;

const CONNECTIONS: usize = 600;

pub(super) fn idle_connections(site: &Site) -> Result<()> {
    let address = site.broker.admin();
    let ask = |mut stream: TcpStream| {
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        write!(stream, "GET /healthz HTTP/1.1\r\nHost: {address}\r\n\r\n")?;
        let mut status = String::new();
        BufReader::new(&stream).read_line(&mut status)?;
        ensure!(status.contains(" 200 "), "the answer is {status:?}");
        Ok(stream)
    };
    let open = |number| ask(TcpStream::connect(address)?).context(format!("connection {number}"));
    let _held = (0..CONNECTIONS).map(open).collect::<Result<Vec<_>>>()?;
    site.user("admin").get("/v1/topics").map(drop)
}
