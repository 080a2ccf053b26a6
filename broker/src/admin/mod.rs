//! The admin port: health, readiness, metrics and the pages of operators over HTTP or HTTPS.
//!
//! The entry point is [`AdminServer`].

mod clocks;
mod cluster;
mod console;
mod cost;
mod guard;
mod http;
mod level;
mod links;
mod listener;
mod moves;
mod restore_points;
mod status;
mod tenants;
mod tier_move;

pub use cost::Prices;
pub use guard::{Access, Guard};
pub use http::{AdminServer, AdminState, DiskWatch, Readiness};
