//! The web console, served on the admin port of every broker.
//!
//! **Overview.** [`routes`] are merged into the admin port. Each request is assigned a user
//! (`login`) and then handled by a page (`pages`). Pages read and change the cluster with Kafka
//! requests on behalf of that user, so ACLs, tenants, quotas and the audit log apply as for any
//! client. Data for which Kafka has no request comes from the admin API
//! (`admin_api`) and from the [`Usages`] of all brokers.
//!
//! **Invariants.** Nothing runs between requests: rates and charts are computed from earlier
//! requests (`history`), and a search keeps its state in its URL (`search`). Untrusted text reaches
//! a page only through maud, which escapes it, a URL only through `html::url`, and a command only
//! through `command`. A GET request never changes the cluster.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod admin_api;
mod attempts;
mod command;
mod console;
mod context;
mod done;
mod error;
mod forwarding;
mod history;
mod html;
mod inspection;
mod login;
mod navigation;
mod node;
mod pages;
mod port;
mod registry;
mod request;
mod search;
mod server;
mod sessions;
mod submissions;
mod usage;

pub use admin_api::AdminApi;
pub use console::{Console, ConsoleOptions, Login};
pub use node::{Node, User};
pub use port::{AdminPort, Peer};
pub use server::routes;
pub use usage::Usages;
