//! Serves Kafka's protocol: sockets and frames in [`server`], and one handler for each API in [`api`].

// Proving that a future is `Send` descends into the deeply nested ones of the AWS libraries.
#![recursion_limit = "256"]
#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::too_many_lines,
        clippy::type_complexity,
        reason = "a test panics, and tells one story"
    )
)]

pub mod api;
pub mod server;
