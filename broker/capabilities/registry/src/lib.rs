//! The schema registry: the REST API of Confluent's, over schemas that are in the metadata.
//!
//! ```text
//! request ──> Registry (service) ──> rest: a function of the state ──> response
//!                  └──── proposes its changes, with the revision that it has read ────┘
//! ```
//!
//! The entry point is [`Registry`]. Any broker decides about a change, and the metadata accepts it
//! only if the tenant's registry is unchanged since. Otherwise the broker decides again.
//!
//! | module | job |
//! |---|---|
//! | `rest` | the API, without I/O |
//! | `catalog`, `config`, `associations` | read the state; parse schemas, with a cache |
//! | `records` | checks and decodes records within the broker |
//! | `sources` | gives the table writer the texts of schemas |
//! | [`copy`] | reads another registry, for imports and links |
//! | [`client`] | the API for the command line, `apply` and the console |

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod associations;
mod catalog;
pub mod client;
mod config;
mod contracts;
pub mod copy;
mod document;
mod error;
mod records;
mod references;
mod rest;
mod service;
mod sources;
mod subject;

pub use document::{Document, Reference};
pub use error::{Code, Error, Result};
pub use records::{Decoder, InvalidRecords};
pub use rest::{Access, Caller};
pub use service::{Answer, Registry};
pub use sources::{Sources, Wanted};

#[cfg(test)]
mod rest_test;
