//! `strandline operation`.

use clap::{Args, Subcommand};

use super::{AdminTarget, Output};

#[derive(Debug, Args)]
pub(crate) struct Operation {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: OperationCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum OperationCommand {
    /// List the running and recent operations of all brokers
    #[command(visible_alias = "ls")]
    List,
    /// Show the progress of an operation until it ends, and then its result
    ///
    /// Exits with status 0 if the operation has done all of its work and found nothing wrong.
    Watch {
        /// The operation's id
        id: String,
    },
    /// Cancel an operation
    Cancel {
        /// The operation's id
        id: String,
    },
}
