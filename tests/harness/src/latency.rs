//! A TCP proxy that makes a server on loopback answer as late and as slowly as a distant one.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::ports::free_port;

/// Listens until the process exits. It starts without a delay.
#[derive(Debug)]
pub struct LatencyProxy {
    address: SocketAddr,
    delay: Arc<Delay>,
}

/// The bytes of one read from a client or from the server.
#[derive(Debug)]
pub struct Chunk {
    /// Identifies the connection.
    pub client_port: u16,
    /// Whether they come from the client.
    pub is_request: bool,
    /// What is forwarded.
    pub bytes: Vec<u8>,
}

type Filter = dyn Fn(&mut Chunk) -> io::Result<()> + Send + Sync;

#[derive(Debug, Default)]
struct Delay {
    ms: AtomicU64,
    /// The number of round trips in a row, and when the last one ends.
    round_trips: Mutex<(u64, Option<Instant>)>,
    /// The bytes per second of all connections together; 0 for no limit.
    rate: AtomicU64,
    /// When the bytes so far have passed at that rate.
    busy_until: Mutex<Option<Instant>>,
    /// The connections that are being delayed, and the most at once so far.
    waiting: AtomicU64,
    most_waiting: AtomicU64,
}

impl Delay {
    fn wait(&self, bytes: usize) {
        let (delay, now) = (Duration::from_millis(self.ms.load(Ordering::Relaxed)), Instant::now());
        let mut round_trips = self.round_trips.lock().unwrap_or_else(PoisonError::into_inner);
        if round_trips.1.is_none_or(|end| end <= now) {
            *round_trips = (round_trips.0 + 1, Some(now + delay));
        }
        drop(round_trips);
        self.most_waiting
            .fetch_max(self.waiting.fetch_add(1, Ordering::Relaxed) + 1, Ordering::Relaxed);
        std::thread::sleep(delay + self.transfer_time(bytes, now));
        self.waiting.fetch_sub(1, Ordering::Relaxed);
    }

    fn transfer_time(&self, bytes: usize, now: Instant) -> Duration {
        let rate @ 1.. = self.rate.load(Ordering::Relaxed) else { return Duration::ZERO };
        let mut busy_until = self.busy_until.lock().unwrap_or_else(PoisonError::into_inner);
        let start = busy_until.map_or(now, |until| until.max(now));
        *busy_until.insert(start + Duration::from_secs_f64(bytes as f64 / rate as f64)) - now
    }
}

impl LatencyProxy {
    /// Starts a proxy for `server` on a free port.
    ///
    /// # Errors
    /// When there is no free port.
    pub fn start(server: SocketAddr) -> Result<Self> {
        Self::with_filter(server, |_| Ok(()))
    }

    /// The same with a `filter` that may change each chunk. Its error closes the connection.
    ///
    /// # Errors
    /// When there is no free port.
    pub fn with_filter(
        server: SocketAddr,
        filter: impl Fn(&mut Chunk) -> io::Result<()> + Send + Sync + 'static,
    ) -> Result<Self> {
        let filter: Arc<Filter> = Arc::new(filter);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, free_port()?))?;
        let proxy = Self { address: listener.local_addr()?, delay: Arc::default() };
        let delay = Arc::clone(&proxy.delay);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let delay = Arc::clone(&delay);
                let filter = Arc::clone(&filter);
                std::thread::spawn(move || serve(&client, server, &delay, &*filter));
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
        self.delay.ms.store(delay_ms, Ordering::Relaxed);
    }

    /// Limits the bytes per second that all clients together send; 0 for no limit.
    pub fn set_rate(&self, rate: u64) {
        self.delay.rate.store(rate, Ordering::Relaxed);
    }

    /// The most requests that were delayed at once.
    #[must_use]
    pub fn most_in_flight(&self) -> u64 {
        self.delay.most_waiting.load(Ordering::Relaxed)
    }

    /// The round trips in a row so far. Requests that begin while another one is delayed count with it.
    #[must_use]
    pub fn round_trips(&self) -> u64 {
        self.delay.round_trips.lock().unwrap_or_else(PoisonError::into_inner).0
    }
}

fn serve(client: &TcpStream, server: SocketAddr, delay: &Delay, filter: &Filter) -> io::Result<()> {
    let server = TcpStream::connect(server)?;
    let client_port = client.peer_addr()?.port();
    let forward = |mut from: &TcpStream, mut to: &TcpStream, is_request: bool| {
        to.set_nodelay(true)?;
        let mut buffer = vec![0; 1 << 20];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            if is_request {
                delay.wait(length);
            }
            let mut chunk = Chunk { client_port, is_request, bytes: buffer[..length].to_vec() };
            if filter(&mut chunk).is_err() {
                break;
            }
            to.write_all(&chunk.bytes)?;
        }
        to.shutdown(Shutdown::Write)
    };
    std::thread::scope(|scope| {
        scope.spawn(|| forward(&server, client, false));
        forward(client, &server, true)
    })
}
