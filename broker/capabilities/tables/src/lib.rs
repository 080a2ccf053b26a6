//! Topics as Iceberg tables: the broker's part (ADR 0023).
//!
//! ```text
//! metadata ──> assignments ──> strandline-table-writer ──> Parquet and Iceberg files in the store
//!    ▲ │                          │  (another process)                  ▲
//!    │ └──> catalog ──> engines ──┼─────────────────────────────────────┘
//!    └──────── commits ───────────┘
//! ```
//!
//! The entry point is [`Tables`]. The leader of a topic's first partition has the table written. A
//! commit is a compare-and-set in the metadata, so a second writer can only waste work.
//!
//! | module | job |
//! |---|---|
//! | `assignments` | decides what this broker's writer works on |
//! | `states` | changes the states in the metadata: names, commits, drops |
//! | `process`, `calls` | run the writer, and answer it |
//! | `schemas` | decides which schemas a table may read |
//! | `catalog`, `status`, `findings`, [`connect`] | what engines and people see |
//! | `leftovers` | deletes the files of dropped tables and of deleted topics |

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod assignments;
mod calls;
mod catalog;
pub mod connect;
mod findings;
mod leftovers;
mod location;
mod process;
mod schemas;
mod states;
mod status;
mod tables;

pub use catalog::{CatalogError, CatalogUser};
pub use tables::{Forwarders, Tables, TablesOptions};
