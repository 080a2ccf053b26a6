//! `strandline link` and `strandline import`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::Output;

#[derive(Debug, Args)]
pub(crate) struct Link {
    /// Admin port of any broker of this cluster [default: 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT", global = true)]
    pub(crate) admin: Option<String>,
    /// This cluster: the one that `strandline profile set` has given this name
    #[arg(long, value_name = "NAME", global = true)]
    pub(crate) profile: Option<String>,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: LinkCommand,
}

/// The other cluster.
#[derive(Debug, Args)]
pub(crate) struct LinkSource {
    /// Brokers of the other cluster, HOST:PORT[,HOST:PORT]...
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) from: String,
    /// File with Kafka's client properties for the other cluster: TLS and SASL
    #[arg(long, value_name = "FILE")]
    pub(crate) command_config: Option<PathBuf>,
    /// Text in front of the names of topics here
    #[arg(long, default_value = "")]
    pub(crate) prefix: String,
}

#[derive(Debug, Args)]
pub(crate) struct Import {
    /// Admin port of any broker of this cluster [default: 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) admin: Option<String>,
    /// This cluster: the one that `strandline profile set` has given this name
    #[arg(long, value_name = "NAME")]
    pub(crate) profile: Option<String>,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(flatten)]
    pub(crate) source: LinkSource,
    /// Topics; a name, or a pattern such as 'orders.*'
    #[arg(long, default_value = "*", value_delimiter = ',', value_name = "TOPIC")]
    pub(crate) topics: Vec<String>,
    /// Groups whose committed offsets come along
    #[arg(long, default_value = "*", value_delimiter = ',', value_name = "GROUP")]
    pub(crate) groups: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Failback {
    /// A name for the link; an existing one is changed
    pub(crate) name: String,
    /// Brokers of this cluster [default: those of the profile, or 127.0.0.1:9092]
    #[arg(long, short = 'b', value_name = "HOST:PORT")]
    pub(crate) bootstrap: Option<String>,
    /// Brokers of the other cluster, HOST:PORT[,HOST:PORT]...
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) from: String,
    /// File with Kafka's client properties for the other cluster: TLS and SASL
    #[arg(long, value_name = "FILE")]
    pub(crate) command_config: Option<PathBuf>,
    /// Topics, with the same names in both clusters; a name, or a pattern
    #[arg(long, required = true, value_delimiter = ',', value_name = "TOPIC")]
    pub(crate) topics: Vec<String>,
    /// Groups whose committed offsets come along
    #[arg(long, default_value = "*", value_delimiter = ',', value_name = "GROUP")]
    pub(crate) groups: Vec<String>,
    /// Folder for the records that only this cluster has, a file for each topic
    #[arg(long, value_name = "DIR", requires = "execute")]
    pub(crate) save: Option<PathBuf>,
    /// Do it; without this nothing changes
    #[arg(long, requires = "save")]
    pub(crate) execute: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LinkCommand {
    /// Copy topics of another cluster, batch by batch at the same offsets, from now on
    ///
    /// Consumers can read them here at once; producers are refused until `cutover` or `promote`.
    Create {
        /// A name for the link; an existing one is changed
        name: String,
        #[command(flatten)]
        source: LinkSource,
        /// Topics; a name, or a pattern such as 'orders.*'. New ones that fit are linked as well
        #[arg(long, required = true, value_delimiter = ',', value_name = "TOPIC")]
        topics: Vec<String>,
        /// Groups whose committed offsets come along while they have no members here
        #[arg(long, value_delimiter = ',', value_name = "GROUP")]
        groups: Vec<String>,
        /// Also copy all access rules for topics, groups and transactional ids
        #[arg(long)]
        acls: bool,
    },
    /// Show links, their topics, how far these are behind, and how fast they catch up
    Status,
    /// Open topics for producers when they are equal to the source
    ///
    /// The command waits until nothing is missing and nobody writes there any more. Meanwhile producers that come here wait too.
    Cutover {
        /// Topics as they are named here; a name, or a pattern
        #[arg(required = true)]
        topics: Vec<String>,
    },
    /// Open topics for producers as they are, because the source is dead
    Promote {
        /// Topics as they are named here; a name, or a pattern
        #[arg(required = true)]
        topics: Vec<String>,
    },
    /// Let topics of this cluster follow the Strandline cluster that has taken over from it
    ///
    /// Lists the records that never arrived there. With --execute they are saved, and then removed here.
    Failback(Failback),
    /// Delete a link. Its topics stay closed for producers until they are promoted
    Delete {
        /// Its name
        name: String,
    },
}
