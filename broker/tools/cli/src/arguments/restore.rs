//! `strandline cluster restore`.

use clap::Args;

use super::{Configured, Output};
use crate::timestamp::timestamp;

#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The object store: a directory, or a URL with s3://, gs:// or az:// [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL")]
    pub(crate) from: Option<String>,
    /// Create an independent copy of the cluster that writes to this store; the store is only read
    #[arg(long, value_name = "DIR-or-URL", conflicts_with = "from")]
    pub(crate) copy_of: Option<String>,
    /// Empty object store for the new cluster, to which the objects are copied [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL", requires = "copy_of", conflicts_with = "from")]
    pub(crate) to: Option<String>,
    /// Restore the state at this time: an age such as 2h, or a date [default: the newest state]
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
    pub(crate) at: Option<i64>,
    /// Skip the confirmation
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) configured: Configured,
    #[command(flatten)]
    pub(crate) output: Output,
}
