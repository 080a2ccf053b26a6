//! Writes topics to Iceberg tables (ADR 0023). A broker starts this program, and answers its calls
//! on the socket that is its standard input.
//!
//! ```text
//! reader ──> decoder ──> arrays ──> sink ──> Parquet files ──> table ──> catalog ──> broker
//!  fetch      rows        Arrow      or upsert                 manifests  metadata    commit
//! ```
//!
//! One task per table runs a [`session`]: a round every commit interval, and then maintenance. After
//! any failure the session is dropped, and a new one starts from what was committed.
//!
//! | modules | job |
//! |---|---|
//! | `task`, `session`, `opening`, `adoption`, `round` | the life of a table |
//! | `checkpoint`, `position`, `marks`, `divergence` | which records a table has, also after a restore |
//! | `layout`, `columns`, `partitioning` | the schema, its evolution, and the partition spec |
//! | `upsert`, `buckets` | one row per key, by rewriting buckets of keys |
//! | `row_key`, `key_index`, `key_changes`, `dead_rows`, `deleted_keys`, `key_merging` | the same with an index of the keys |
//! | `debezium`, `unchanged`, `differences` | change events, the values that they leave out, and what was lost |
//! | `maintenance`, `rewrite`, `sweep`, `foreign_files`, `probe` | merging, retention, unused files, and damage |

mod adoption;
mod arrays;
mod broker;
mod buckets;
mod catalog;
mod checkpoint;
mod columns;
mod dead_rows;
mod debezium;
mod decoder;
mod deleted_keys;
mod differences;
mod directory;
mod divergence;
mod foreign_files;
mod key_changes;
mod key_form;
mod key_history;
#[cfg(test)]
mod key_history_test;
mod key_index;
mod key_merging;
mod layout;
mod limits;
mod maintenance;
mod manifests;
mod marks;
mod opening;
mod partitioning;
mod point_state;
mod position;
mod probe;
mod reader;
mod renames;
mod repeated_keys;
mod rest_catalog;
mod rewind;
mod rewrite;
mod risks;
mod round;
mod row_key;
mod session;
mod sink;
mod sweep;
mod table;
mod task;
mod trash;
mod unchanged;
mod upsert;
mod version;

use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use strandline_table_protocol::{Call, PROTOCOL, Setup};

use crate::broker::Broker;

/// The broker's threads get nine times as much of a busy core.
const NICENESS: i32 = 10;

fn main() -> ExitCode {
    if let Err(error) = run() {
        eprintln!("strandline-table-writer: {error:#}");
    }
    ExitCode::FAILURE
}

fn run() -> Result<()> {
    let socket = UnixStream::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    socket.local_addr().ok().context(
        "a broker starts this program by itself when a topic has table.mode; see docs/operations/tables.md",
    )?;
    // Both only help the broker, so a system without them is no error. New threads inherit them.
    let _ = rustix::process::nice(NICENESS);
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
    // Calls have a thread of their own, so that they continue while all others encode.
    let calls = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    calls.block_on(async {
        let broker = Broker::connect(socket)?;
        let setup: Setup = broker.call(Call::Setup).await?;
        ensure!(setup.protocol == PROTOCOL, "the broker is of another version; restart it");
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let workers = builder.worker_threads(setup.threads + 1).enable_all().build()?;
        let result = workers.spawn(task::run_all(broker, setup)).await;
        workers.shutdown_background();
        result?
    })
}
