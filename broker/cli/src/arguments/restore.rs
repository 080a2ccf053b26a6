//! `strandline cluster restore`.

use clap::Args;

use super::{Configured, Output};
use crate::timestamp::timestamp;

#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The object store: a directory, or s3://bucket/prefix?endpoint=URL [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL")]
    pub(crate) from: Option<String>,
    /// Make a second cluster of the one that writes to this store, which is only read
    #[arg(long, value_name = "DIR-or-URL", conflicts_with = "from")]
    pub(crate) copy_of: Option<String>,
    /// The empty store of the second cluster; the objects are copied there [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL", requires = "copy_of", conflicts_with = "from")]
    pub(crate) to: Option<String>,
    /// As it was at this time: an age such as 2h, or a date in UTC [default: the newest state]
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
    pub(crate) at: Option<i64>,
    /// Do not ask
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) configured: Configured,
    #[command(flatten)]
    pub(crate) output: Output,
}
