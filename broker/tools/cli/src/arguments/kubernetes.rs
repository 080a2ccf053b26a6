//! `strandline kubernetes`. Only the Helm chart uses these commands.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use crate::timestamp::timestamp;

#[derive(Debug, Subcommand)]
pub(crate) enum KubernetesCommand {
    /// Create the Secret with the passwords and the certificate of the admin port, unless it exists
    Credentials {
        /// Name of the Secret
        secret: String,
        /// A host name for the certificate; may be repeated
        #[arg(long, required = true, value_name = "NAME")]
        host: Vec<String>,
    },
    /// Start the broker of this pod
    Broker(Pod),
    /// Check that the pods can be restarted, and drain the brokers whose pods will be deleted
    Prepare(Upgrade),
    /// Wait for the pods, remove the brokers of deleted pods, and apply the resources
    Finish {
        #[command(flatten)]
        upgrade: Upgrade,
        /// A file for `strandline apply`
        #[arg(long, value_name = "FILE")]
        resources: Option<PathBuf>,
        /// Delete what its sections omit; an omitted tenant is an error
        #[arg(long)]
        prune: bool,
    },
    /// Write a record to a temporary topic, and read it back
    Test {
        /// The listener TOOLS of the brokers
        #[arg(long, value_name = "HOST:PORT,...")]
        bootstrap: String,
        /// Directory where the Secret of `credentials` is mounted
        #[arg(long, value_name = "DIR")]
        credentials: PathBuf,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Pod {
    /// Configuration file in TOML
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Directory where the Secret of `credentials` is mounted
    #[arg(long, value_name = "DIR")]
    pub(crate) credentials: PathBuf,
    /// The node that runs this pod
    #[arg(long, value_name = "NAME")]
    pub(crate) node: String,
    /// The label of the node that is the broker's rack
    #[arg(long, value_name = "LABEL")]
    pub(crate) rack_label: Option<String>,
    /// The host name of this pod's own service, which the listener CLIENT advertises if it can
    #[arg(long, value_name = "HOST")]
    pub(crate) client_host: Option<String>,
    /// The service whose address the listener EXTERNAL advertises
    #[arg(long, value_name = "NAME")]
    pub(crate) external_service: Option<String>,
    /// Advertise this host instead of that of the load balancer or the node
    #[arg(long, value_name = "HOST", requires = "external_service")]
    pub(crate) external_host: Option<String>,
    /// Restore the cluster from its bucket, unless a restore with this id is done
    #[arg(long, value_name = "ID", requires = "restoring_slot")]
    pub(crate) restore: Option<String>,
    /// The slot of the broker that restores; the others wait for it
    #[arg(long, value_name = "SLOT")]
    pub(crate) restoring_slot: Option<String>,
    /// Restore the state at this time [default: the newest state]
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
    pub(crate) restore_at: Option<i64>,
    /// Start even if objects are missing or damaged
    #[arg(long)]
    pub(crate) restore_incomplete: bool,
    /// Also take the logins, ACLs and suspensions of that time
    #[arg(long, requires = "restore_at")]
    pub(crate) restore_old_access: bool,
    /// The service of the admin port. A restore is refused while a broker responds there
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) admin: String,
}

#[derive(Debug, Args)]
pub(crate) struct Upgrade {
    /// Name of the StatefulSet
    pub(crate) stateful_set: String,
    /// The number of pods after the change
    #[arg(long, value_name = "N")]
    pub(crate) brokers: u32,
    /// The service of the admin port
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) admin: String,
    /// Directory where the Secret of `credentials` is mounted
    #[arg(long, value_name = "DIR")]
    pub(crate) credentials: PathBuf,
    /// How long to wait for anything other than replicas that are being copied
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub(crate) timeout: Duration,
}
