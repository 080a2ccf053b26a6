//! A TCP proxy that makes a server on loopback answer as late as a distant one.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;

use crate::ports::free_port;

/// Listens until the process exits. It starts without a delay.
#[derive(Debug)]
pub struct LatencyProxy {
    address: SocketAddr,
    delay_ms: Arc<AtomicU64>,
}

impl LatencyProxy {
    /// Starts a proxy for `server` on a free port.
    ///
    /// # Errors
    /// When there is no free port.
    pub fn start(server: SocketAddr) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, free_port()?))?;
        let proxy = Self { address: listener.local_addr()?, delay_ms: Arc::default() };
        let delay_ms = Arc::clone(&proxy.delay_ms);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let delay_ms = Arc::clone(&delay_ms);
                std::thread::spawn(move || serve(&client, server, &delay_ms));
            }
        });
        Ok(proxy)
    }

    /// The address for clients.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Delays what clients send from now on: a small request once, and a large one for each read.
    pub fn set_delay_ms(&self, delay_ms: u64) {
        self.delay_ms.store(delay_ms, Ordering::Relaxed);
    }
}

fn serve(client: &TcpStream, server: SocketAddr, delay_ms: &AtomicU64) -> io::Result<()> {
    let server = TcpStream::connect(server)?;
    std::thread::scope(|scope| {
        scope.spawn(|| forward(&server, client, &AtomicU64::new(0)));
        forward(client, &server, delay_ms)
    })
}

fn forward(mut from: &TcpStream, mut to: &TcpStream, delay_ms: &AtomicU64) -> io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = vec![0; 1 << 20];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        std::thread::sleep(Duration::from_millis(delay_ms.load(Ordering::Relaxed)));
        to.write_all(&buffer[..length])?;
    }
    to.shutdown(Shutdown::Write)
}
