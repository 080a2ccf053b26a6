//! `strandline erasure`, and the options of `topic delete` that start one.

use clap::{Args, Subcommand};

use super::{AdminTarget, Output};

#[derive(Debug, Args)]
pub(crate) struct Erasure {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: ErasureCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ErasureCommand {
    /// List the running and completed erasures
    #[command(visible_alias = "ls")]
    List,
    /// Show the state of an erasure, and what it waits for
    Describe {
        /// The erasure's id
        id: String,
        /// Wait until it is completed (exit status 0) or blocked (exit status 1)
        #[arg(long)]
        wait: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Erase {
    /// Also delete the topic's clones, and erase the records from every disk, cache and object. The
    /// topic may be deleted already. It cannot be undeleted or restored afterwards
    #[arg(long)]
    pub(crate) erase: bool,
    /// Wait until the erasure is completed (exit status 0) or blocked (exit status 1)
    #[arg(long, requires = "erase")]
    pub(crate) wait: bool,
}
