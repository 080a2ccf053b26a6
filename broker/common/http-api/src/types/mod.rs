//! Requests and responses. Their doc comments are the text of the reference page.

mod access;
mod activity;
mod cluster;
mod cutover;
mod deletions;
mod erasures;
mod groups;
mod health;
mod links;
mod operations;
mod plans;
mod status;
mod tables;
mod tenant_restore;
mod tenants;
mod tier;
mod topics;
mod usage;

pub use access::*;
pub use activity::*;
pub use cluster::*;
pub use cutover::*;
pub use deletions::*;
pub use erasures::*;
pub use groups::*;
pub use health::*;
pub use links::*;
pub use operations::*;
pub use plans::*;
pub use status::*;
pub use tables::*;
pub use tenant_restore::*;
pub use tenants::*;
pub use tier::*;
pub use topics::*;
pub use usage::*;
