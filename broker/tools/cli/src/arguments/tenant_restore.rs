//! Arguments of `tenant restore`. The doc comments are the `--help` texts.

use clap::Args;

use super::Output;
use crate::timestamp::timestamp;

#[derive(Debug, Args)]
pub(crate) struct TenantRestore {
    /// The tenant
    pub(crate) name: String,
    /// Use the newest restore point at or before this time: an age such as 2h, or a date in UTC
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
    pub(crate) at: i64,
    /// Leave this topic and its offsets as they are now; can be repeated
    #[arg(long, value_name = "TOPIC")]
    pub(crate) keep: Vec<String>,
    /// Also take the users and ACLs of that time, if an intruder has changed them
    #[arg(long)]
    pub(crate) old_access: bool,
    /// Only show what would be done
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) output: Output,
}
