//! `strandline restore` and `strandline restore-point`.

use clap::{Args, Subcommand};

use super::{AdminTarget, Configured, Output, Tier, TierCommand};
use crate::timestamp::timestamp;

#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The object store: a directory, or a URL with s3://, gs:// or az:// [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL")]
    pub(crate) from: Option<String>,
    /// Create an independent copy of the cluster that has this store, without changing the store
    #[arg(long, value_name = "DIR-or-URL", conflicts_with = "from")]
    pub(crate) copy_of: Option<String>,
    /// With --copy-of, the empty store to which the objects are copied [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL", requires = "copy_of", conflicts_with = "from")]
    pub(crate) to: Option<String>,
    /// Restore the state at this time: an age such as 2h, or a date [default: the newest state]
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
    pub(crate) at: Option<i64>,
    /// Also take the logins, ACLs and suspensions of that time, if an intruder has changed them
    #[arg(long, requires = "at")]
    pub(crate) old_access: bool,
    /// Skip the confirmation
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) configured: Configured,
    #[command(flatten)]
    pub(crate) output: Output,
    /// Only show what would be done
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RestorePoint {
    #[command(flatten)]
    target: AdminTarget,
    #[command(flatten)]
    output: Output,
    #[command(subcommand)]
    command: RestorePointCommand,
}

#[derive(Debug, Subcommand)]
enum RestorePointCommand {
    /// Back up the cluster now; brokers also create restore points automatically
    Create,
    /// List the restore points that `restore` and `tenant restore` can use
    #[command(visible_alias = "ls")]
    List {
        /// List those in this store, without a broker
        #[arg(long, value_name = "URL", conflicts_with = "admin")]
        from: Option<String>,
    },
}

impl From<RestorePoint> for Tier {
    fn from(arguments: RestorePoint) -> Self {
        let AdminTarget { admin, bootstrap } = arguments.target;
        let command = match arguments.command {
            RestorePointCommand::Create => TierCommand::Snapshot { admin },
            RestorePointCommand::List { from } => TierCommand::Snapshots { from, admin },
        };
        Self { bootstrap, output: arguments.output, command }
    }
}
