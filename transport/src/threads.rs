//! The threads of the lanes, each with a runtime of its own.
//!
//! A packet passes through the tasks of its socket, its connection and its stream. On a pool, each
//! step would wake another thread.

use std::cell::Cell;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use quinn::{AsyncTimer, AsyncUdpSocket, TokioRuntime};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::link::Lane;

thread_local! {
    /// The lane that this thread belongs to.
    static LANE: Cell<Option<Lane>> = const { Cell::new(None) };
}

/// A thread that runs until this is dropped.
#[derive(Debug)]
pub(crate) struct LaneThread {
    pub(crate) handle: Handle,
    _stop: oneshot::Sender<()>,
}

impl LaneThread {
    #[expect(clippy::disallowed_methods, reason = "a simulation replaces the link")]
    pub(crate) fn start(lane: Lane) -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (handle, (stop, stopped)) = (runtime.handle().clone(), oneshot::channel());
        let name = if lane == Lane::Control { "control" } else { "bulk" };
        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            LANE.set(Some(lane));
            // It ends with an error, because the sender is only dropped.
            let _ = runtime.block_on(stopped);
            runtime.shutdown_background();
        })?;
        Ok(Self { handle, _stop: stop })
    }
}

/// Runs quinn's tasks on the calling thread if that belongs to the lane, and else on `home`.
#[derive(Debug)]
pub(crate) struct LaneRuntime {
    pub(crate) lane: Lane,
    pub(crate) home: Handle,
}

impl LaneRuntime {
    fn handle(&self) -> Handle {
        if LANE.get() == Some(self.lane) { Handle::current() } else { self.home.clone() }
    }
}

impl quinn::Runtime for LaneRuntime {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        let handle = self.handle();
        let _entered = handle.enter();
        TokioRuntime.new_timer(at)
    }

    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        self.handle().spawn(future);
    }

    fn wrap_udp_socket(&self, socket: std::net::UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        let _entered = self.home.enter();
        TokioRuntime.wrap_udp_socket(socket)
    }
}
