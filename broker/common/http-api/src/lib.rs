//! The admin API: everything that can be asked of a cluster over HTTP, declared once.
//!
//! [`ROUTES`] is the table of all requests. Each line has a request's method and path, its response
//! and errors, the rights that it needs, and the fields of its audit line. From it follow the
//! broker's routing, authorization and audit log, the [`openapi`] document and the [`reference()`]
//! page. The requests and responses are in [`types`].
//!
//! A [`Client`] sends requests through a [`Transport`]: [`Http`] for the command line, and calls
//! within a broker for the console.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod client;
mod http;
mod openapi;
mod page;
mod plural;
mod problem;
mod reference;
mod reporter;
mod route;
mod routes;
mod shape;
pub mod types;
mod wire;

pub use client::{Client, REGISTRY_PATH, RegistryRequest, Transport};
pub use http::{Http, KAFKA_PATH, TENANT_HEADER, TOKEN_FILE, TOKEN_FILE_HEADER};
pub use openapi::openapi;
pub use page::{Limit, Page, Paged};
pub use plural::counted;
pub use problem::{Code, ExceededLimit, Problem, Result};
pub use reference::reference;
pub use reporter::Reporter;
pub use route::{Endpoint, Method, Permission, Right, Route, Scope};
pub use routes::{Name, ROUTES};
pub use shape::Secret;
