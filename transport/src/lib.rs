//! Links between the nodes of a cluster: identity, connections, streams and frames. It knows no
//! partitions and no metadata.
//!
//! The entry point is the trait [`Link`]: a node opens a [`Stream`] of frames to a [`Service`] of
//! another node. There are two implementations: [`QuicLink`], and [`MemoryNetwork`] for tests in
//! real time. The simulation of clusters has a third.
//! A service with one response to each request is declared, called and served as an [`Rpc`].
//!
//! Each [`Lane`] has its own connections and its own UDP socket: what a lane carries never waits
//! for the other one. Each lane has its own threads, too. The bulk lane can have several
//! connections to a node ([`Link::open_bulk`]), because one connection stays on one thread.
//!
//! An additional idle TCP connection detects immediately when the other process exits
//! (`process_watch`).
//!
//! Both ends authenticate with a certificate of the cluster's [`Authority`]. The wire format is
//! described in `docs/formats/transport.md`.

mod addresses;
mod authority;
mod certificates;
mod connection;
mod error;
mod frame;
mod handshake;
mod link;
mod memory;
mod numbered;
mod process_watch;
mod quic;
mod records;
mod rpc;
mod services;
mod socket;
mod threads;

pub use authority::{AUTHORITY_FILE, Authority, NODE_FILE};
pub use certificates::Certificates;
pub use error::LinkError;
pub use frame::{FRAME_BYTES_MAX, MemoryReceiver, MemorySender, Receiver, Sender, Stream};
pub use handshake::Identity;
pub use link::{Incoming, Lane, LaneStatistics, Link, NodeId, Peer, ProcessEvent, call};
pub use memory::{MemoryLink, MemoryNetwork};
pub use quic::{QuicLink, QuicOptions};
pub use rpc::{Encoding, Json, Raw, Rpc};
pub use services::Service;
pub use socket::listen;
