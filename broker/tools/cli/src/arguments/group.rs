//! `strandline group`. The doc comments are the `--help` texts.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};

use super::{AdminTarget, Output, examples};

#[derive(Debug, Args)]
pub(crate) struct Group {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: GroupCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// List groups
    #[command(visible_alias = "ls")]
    List,
    /// Show members, committed offsets and lag of a group
    Describe {
        /// Group id
        group: String,
    },
    /// Find out why a group is slow or stuck, and show its latest rebalances
    Explain {
        /// Group id
        group: String,
    },
    /// Set the committed offsets of a group without members
    #[command(after_help = examples::GROUP_RESET)]
    Reset(Reset),
    /// Delete groups without members, and their committed offsets
    Delete {
        /// Groups; each is an id or a pattern such as 'test-*'
        #[arg(required = true)]
        groups: Vec<String>,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("target").required(true).args(["to", "shift_by", "from_file"]))]
pub(crate) struct Reset {
    /// Group id
    pub(crate) group: String,
    /// Topic whose offsets to set; TOPIC:0,2 names partitions, as in Kafka's tools
    #[arg(long, required_unless_present = "from_file", conflicts_with = "from_file")]
    pub(crate) topic: Option<String>,
    /// Only these partitions
    #[arg(long, short, value_delimiter = ',', conflicts_with = "from_file")]
    pub(crate) partition: Vec<i32>,
    /// earliest, latest, an offset, an age (1h), a date, or @ and Unix time in milliseconds
    #[arg(long)]
    pub(crate) to: Option<String>,
    /// Add this number to the committed offsets; 1 skips one record, except in a share group
    #[arg(long, value_name = "N", allow_hyphen_values = true)]
    pub(crate) shift_by: Option<i64>,
    /// Take the offsets from lines of TOPIC,PARTITION,OFFSET, as --export and Kafka's tools print
    #[arg(long, value_name = "FILE")]
    pub(crate) from_file: Option<PathBuf>,
    /// Print the new offsets as a file for --from-file
    #[arg(long)]
    pub(crate) export: bool,
    /// Apply the change; without this option it is only shown
    #[arg(long)]
    pub(crate) execute: bool,
    /// Only show what would be done, which is the default
    #[arg(long, conflicts_with = "execute")]
    pub(crate) dry_run: bool,
}
