//! Sockets and frames.
//!
//! **Overview.** An acceptor hands each connection to a task of its own. The task reads
//! [frames](frame), has [`api::dispatch`](crate::api::dispatch) begin their requests, and writes responses
//! strictly in the order of the requests. The append of a produce request is done when its turn comes; only
//! the wait for its durability overlaps with later produce requests. Every other request runs alone.

mod acceptor;
mod connection;
pub mod frame;
mod handshake;
mod lifecycle;
mod read_ahead;
mod send_buffer;
mod unauthenticated;

pub use acceptor::{Acceptor, BoundListener, bind_error_reason};
pub use lifecycle::Server;
