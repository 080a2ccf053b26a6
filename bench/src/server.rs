//! A TCP server on loopback with a thread for each connection, for the parts that the benchmark plays itself.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;

/// Accepts connections until it is dropped. A connection is served until its client closes it.
#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    is_stopped: Arc<AtomicBool>,
}

impl Server {
    /// Listens on `port`, or on a free one if that is 0.
    pub(crate) fn start(
        port: u16,
        serve: impl Fn(TcpStream) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", port))?;
        let server = Self { address: listener.local_addr()?, is_stopped: Arc::default() };
        let (is_stopped, serve) = (Arc::clone(&server.is_stopped), Arc::new(serve));
        std::thread::spawn(move || {
            let incoming = listener.incoming().take_while(|_| !is_stopped.load(Ordering::SeqCst));
            for stream in incoming.flatten() {
                let serve = Arc::clone(&serve);
                // An error closes the connection, and the client reports that.
                std::thread::spawn(move || {
                    stream.set_nodelay(true)?;
                    serve(stream)
                });
            }
        });
        Ok(server)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        // The connection wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}
