//! The command line. Doc comments are help texts.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use strandline_protocol::compression::Codec;

mod access;
mod filter;
mod link;
mod replay;
mod restore;
mod tier;

pub(super) use self::access::*;
pub(super) use self::link::{Failback, Import, Link, LinkCommand, LinkSource};
pub(super) use self::replay::{Position, Replay};
pub(super) use self::restore::Restore;
pub(super) use self::tier::{Tier, TierCommand};
use super::record_format::RecordFormat;
use super::timestamp::timestamp;

/// An event-streaming broker that speaks the Kafka protocol.
#[derive(Debug, Parser)]
#[command(name = "strandline", version, about, propagate_version = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Start a broker for development, with data and object store in local directories
    Dev(Dev),
    /// Start a broker from a configuration file
    Server(Server),
    /// Show the current settings, or translate Kafka's server.properties
    Config(Config),
    /// Create, list, describe, alter, delete and repair topics
    Topic(Topic),
    /// Send lines of standard input as records
    Produce(Produce),
    /// Print records
    Consume(Consume),
    /// Write a part of a topic's history to another topic or a file, at any speed
    Replay(Replay),
    /// List, describe, reset and delete consumer groups
    Group(Group),
    /// Create, list and delete users
    User(User),
    /// Allow and deny users what they may do
    Acl(Acl),
    /// Limit what users, clients and addresses use
    Quota(Quota),
    /// Make certificates for tests and small installations
    Security(Security),
    /// Copy topics of another cluster, with the same offsets, and move there or here
    Link(Link),
    /// Copy topics and committed offsets of another cluster once, and open them here
    Import(Import),
    /// Show the content of the object store
    Tier(Tier),
    /// Show space, upload debt and slow requests of a running broker
    Status(Status),
    /// Create a cluster; add, drain, replace and upgrade its brokers
    Cluster(Cluster),
    /// Inspect the journal of a stopped broker, or a copy of it
    Journal(Journal),
    /// Print the script that completes commands and options in a shell
    Completion {
        /// The shell
        shell: Shell,
    },
    /// Remember clusters by name, and choose the one that commands are for
    Profile {
        #[command(subcommand)]
        command: ProfileCommand,
    },
}

#[derive(Debug, Subcommand)]
pub(super) enum ProfileCommand {
    /// Remember how to reach a cluster
    Set {
        /// A name for it
        name: String,
        /// Its brokers, HOST:PORT[,HOST:PORT]...
        #[arg(long, short = 'b', alias = "bootstrap-server", value_name = "HOST:PORT")]
        bootstrap: String,
        /// File with Kafka's client properties for TLS and SASL
        #[arg(long, value_name = "FILE")]
        command_config: Option<PathBuf>,
        /// Admin port of a broker
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Use a cluster from now on, unless a command names another one
    Use {
        /// Its name
        name: String,
    },
    /// Use the broker on this machine again
    Clear,
    /// List the clusters
    List,
    /// Forget a cluster
    Delete {
        /// Its name
        name: String,
    },
}

/// The default address of a broker, and that of its admin port.
pub(super) const BOOTSTRAP: &str = "127.0.0.1:9092";
pub(super) const ADMIN: &str = "127.0.0.1:9644";

/// The address of a broker.
#[derive(Debug, Clone, Args)]
pub(super) struct Bootstrap {
    /// Brokers to connect to first, HOST:PORT[,HOST:PORT]... [default: 127.0.0.1:9092]
    #[arg(
        long,
        short = 'b',
        alias = "bootstrap-server",
        env = "BOOTSTRAP_SERVERS",
        value_name = "HOST:PORT",
        global = true
    )]
    pub(super) bootstrap: Option<String>,
    #[command(flatten)]
    pub(super) config: CommandConfig,
}

/// How a command reaches a cluster.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct CommandConfig {
    /// The cluster that `strandline profile set` has given this name
    #[arg(long, value_name = "NAME", global = true)]
    pub(super) profile: Option<String>,
    /// File with Kafka's client properties for TLS and SASL, such as security.protocol
    #[arg(long, value_name = "FILE", global = true)]
    pub(super) command_config: Option<PathBuf>,
}

/// The format of results.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct Output {
    /// How to print results; messages go to standard error
    #[arg(long, value_enum, default_value_t = DataFormat::Text, global = true)]
    pub(super) output: DataFormat,
}

#[derive(Debug, Args)]
pub(super) struct Dev {
    /// Address for clients; port 0 picks a free one [default: 127.0.0.1:9092]
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) listen: Option<String>,
    /// Address that clients are told to connect to [default: the one they have connected to]
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(super) advertise: Option<String>,
    /// Data directory [default: strandline-data]
    #[arg(long, value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// Delete what Strandline has written to the data directory first, after confirmation
    #[arg(long)]
    pub(super) reset: bool,
    /// Do not ask for confirmation of --reset
    #[arg(long, requires = "reset")]
    pub(super) yes: bool,
    /// Keep all data in a temporary directory that is deleted when the broker stops
    #[arg(long, conflicts_with_all = ["data", "reset"])]
    pub(super) ephemeral: bool,
    /// Object store: a directory, or s3://bucket/prefix?endpoint=URL [default: DATA/tier]
    #[arg(long, value_name = "DIR-or-URL")]
    pub(super) tier: Option<String>,
    /// Any setting, by Kafka's name or ours, e.g. num.partitions=4
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(super) set: Vec<String>,
    /// Write the ready line to this file as well
    #[arg(long, value_name = "FILE")]
    pub(super) ready_file: Option<PathBuf>,
    /// Start a cluster of this many brokers, each in a process of its own. The data directory remembers them
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=99), conflicts_with_all = ["advertise", "node"])]
    pub(super) nodes: Option<u32>,
    /// Start only this broker of a cluster that --nodes has made, for example after it was killed
    #[arg(long, value_name = "ID", conflicts_with_all = ["listen", "advertise", "tier", "set", "ephemeral", "reset"])]
    pub(super) node: Option<u32>,
    /// Stop when standard input is closed
    #[arg(long, hide = true)]
    pub(super) with_parent: bool,
    /// Run a command with BOOTSTRAP_SERVERS set; stop the broker when it ends, and exit with its status
    #[arg(long, num_args = 1.., trailing_var_arg = true, allow_hyphen_values = true, value_name = "CMD")]
    pub(super) exec: Vec<String>,
}

#[derive(Debug, Args)]
pub(super) struct Server {
    /// Configuration file in TOML
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Data directory; same as --set data.dir=DIR
    #[arg(long, value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// Any setting, by Kafka's name or ours, e.g. num.partitions=4
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(super) set: Vec<String>,
    /// Serve consumers from the object store of another cluster, and never write there
    #[arg(long)]
    pub(super) read_only: bool,
    /// That store: a directory, or s3://bucket/prefix?endpoint=URL [default: tier.url]
    #[arg(long, value_name = "DIR-or-URL", requires = "read_only")]
    pub(super) from: Option<String>,
    /// Write the ready line to this file as well
    #[arg(long, value_name = "FILE")]
    pub(super) ready_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct Config {
    /// Configuration file in TOML whose settings to show
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Translate Kafka's server.properties to TOML, and list settings without a counterpart
    #[arg(long, value_name = "FILE", conflicts_with = "config")]
    pub(super) from: Option<PathBuf>,
    /// Print docs/config.md
    #[arg(long, hide = true)]
    pub(super) docs: bool,
    /// Print docs/metrics.md
    #[arg(long, hide = true)]
    pub(super) metrics_docs: bool,
    /// Write a manual page for each command to this directory
    #[arg(long, hide = true, value_name = "DIR")]
    pub(super) man: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct Topic {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(super) output: Output,
    #[command(subcommand)]
    pub(super) command: TopicCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum TopicCommand {
    /// Create a topic
    Create {
        /// Topic name
        name: String,
        /// Number of partitions [default: num.partitions of the broker]
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Replicas of each partition [default: default.replication.factor of the broker]
        #[arg(long)]
        replication_factor: Option<i16>,
        /// A topic config, e.g. retention.ms=1h
        #[arg(long = "set", visible_alias = "config", value_name = "NAME=VALUE")]
        set: Vec<String>,
    },
    /// List topics
    List {
        /// Only these; a name, or a pattern such as 'logs-*'
        names: Vec<String>,
    },
    /// Show partitions and configs of topics
    Describe {
        /// Topics; a name, or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
    },
    /// Change configs of topics, or add partitions
    Alter {
        /// Topics; a name, or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
        /// New number of partitions
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Set a config, e.g. retention.ms=1h
        #[arg(long = "set", visible_alias = "config", value_name = "NAME=VALUE")]
        set: Vec<String>,
        /// Reset a config to its default
        #[arg(long = "unset", value_name = "NAME")]
        unset: Vec<String>,
        /// Only show what would be changed
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete topics with all their data
    Delete {
        /// Topics; a name, or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
    /// Make a new topic with the records that another one has, or had at a time
    ///
    /// It takes a moment, whatever the size: what is in the object store is shared, not copied. Both can be changed and deleted
    /// without the other one noticing.
    Clone {
        /// The topic to clone
        source: String,
        /// Name of the new one
        name: String,
        /// As it was at this time: an age such as 2h, or a date in UTC [default: as it is now]
        #[arg(long, value_name = "TIME", value_parser = timestamp)]
        at: Option<i64>,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Bring a deleted topic back, with its records and configs
    ///
    /// Possible for tier.trash.retention after the deletion, a day by default.
    Undelete {
        /// Its name
        name: String,
        /// The topic that had the name at this time, if several were deleted [default: the last one]
        #[arg(long, value_name = "TIME", value_parser = timestamp)]
        at: Option<i64>,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Find damaged offsets of a partition and give them up, so that consumers can continue behind them
    ///
    /// All other records stay.
    Repair {
        /// Topic name
        name: String,
        /// Partition number
        #[arg(long)]
        partition: i32,
        /// Apply the change; without this option it is only shown
        #[arg(long)]
        execute: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct Produce {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// Topic to write to
    pub(super) topic: String,
    /// Partition to write to [default: by key, otherwise round robin]
    #[arg(long)]
    pub(super) partition: Option<i32>,
    /// Separator of key and value in a line; \t is a tab [default: lines are values without a key]
    #[arg(long, value_name = "TEXT")]
    pub(super) key_separator: Option<String>,
    /// What a line is: text, or JSON as `consume --output json` prints it
    #[arg(long, value_enum, default_value_t = DataFormat::Text, conflicts_with = "key_separator")]
    pub(super) input: DataFormat,
    /// Read this file instead of standard input
    #[arg(long, value_name = "FILE")]
    pub(super) file: Option<PathBuf>,
    /// A header of every record; may be repeated
    #[arg(long = "header", value_name = "NAME=VALUE")]
    pub(super) headers: Vec<String>,
    /// Send records without a value for lines with an empty one: on a compacted topic they delete their key
    #[arg(long)]
    pub(super) tombstones: bool,
    /// Compression
    #[arg(long, default_value = "none", value_parser = codec(), alias = "compression-codec")]
    pub(super) compression: Codec,
    /// Who must have a record before it counts as written: all replicas in sync, or the leader
    #[arg(long, value_enum, default_value_t = Acks::All)]
    pub(super) acks: Acks,
    /// Records per second, at most
    #[arg(long, value_name = "RECORDS", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) rate: Option<u32>,
}

fn codec() -> impl TypedValueParser<Value = Codec> {
    PossibleValuesParser::new(Codec::ALL.map(Codec::name))
        .try_map(|name| Codec::from_name(&name).ok_or("unknown codec"))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Acks {
    #[value(alias = "-1")]
    All,
    #[value(name = "1", alias = "leader")]
    Leader,
}

/// For people, or for programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum DataFormat {
    Text,
    /// Everything there is, for programs
    Json,
}

#[derive(Debug, Args)]
pub(super) struct Consume {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// Topic to read
    pub(super) topic: String,
    /// Only this partition
    #[arg(long)]
    pub(super) partition: Option<i32>,
    /// Start at this offset; negative counts from the end
    #[arg(long, allow_hyphen_values = true, conflicts_with_all = ["from_timestamp", "group"])]
    pub(super) from_offset: Option<i64>,
    /// Start at the first record of this time or later: an age (1h), a date in UTC, or ms since 1970
    #[arg(long, value_name = "TIME", value_parser = timestamp, conflicts_with = "group")]
    pub(super) from_timestamp: Option<i64>,
    /// Stop in front of this offset of each partition
    #[arg(long, value_name = "OFFSET", conflicts_with = "group")]
    pub(super) until_offset: Option<i64>,
    /// Stop at the first record of this time or later: an age, a date in UTC, or ms since 1970
    #[arg(long, value_name = "TIME", value_parser = timestamp, conflicts_with = "group")]
    pub(super) until_timestamp: Option<i64>,
    /// Read as a member of this group, and commit the offsets of printed records
    #[arg(long, conflicts_with = "partition")]
    pub(super) group: Option<String>,
    #[command(flatten)]
    pub(super) filter: filter::Filter,
    /// Kafka's name of the default
    #[arg(long, hide = true, conflicts_with_all = ["from_offset", "from_timestamp"])]
    pub(super) from_beginning: bool,
    /// Wait for more records at the end
    #[arg(long, short)]
    pub(super) follow: bool,
    /// Stop after this many records
    #[arg(long, short = 'n')]
    pub(super) max_records: Option<u64>,
    /// Also print partition, offset, timestamp, key and headers
    #[arg(long, short)]
    pub(super) verbose: bool,
    /// What a line is: the value, or JSON that `produce --input json` makes the same records of
    #[arg(long, value_enum, default_value_t = DataFormat::Text, conflicts_with = "verbose")]
    pub(super) output: DataFormat,
    /// Print each record so, as kcat does: %t topic, %p partition, %o offset, %T timestamp, %k key, %K its length, %s value,
    /// %S its length, %h headers, and \n, \t
    #[arg(long, value_name = "TEXT", value_parser = RecordFormat::parse, conflicts_with_all = ["verbose", "output"])]
    pub(super) format: Option<RecordFormat>,
}

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(super) output: Output,
    #[command(subcommand)]
    pub(super) command: GroupCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum GroupCommand {
    /// List groups
    List,
    /// Show members, committed offsets and lag of a group
    Describe {
        /// Group id
        group: String,
    },
    /// Set the committed offsets of a group without members
    Reset {
        /// Group id
        group: String,
        /// Topic whose offsets to set
        #[arg(long)]
        topic: String,
        /// earliest, latest, an offset, or @ and a time: an age (@1h), a date in UTC, or ms since 1970
        #[arg(long)]
        to: String,
        /// Apply the change; without this option it is only shown
        #[arg(long)]
        execute: bool,
    },
    /// Delete groups without members, and their committed offsets
    Delete {
        /// Groups; an id, or a pattern such as 'test-*'
        #[arg(required = true)]
        groups: Vec<String>,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct Security {
    #[command(subcommand)]
    pub(super) command: SecurityCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum SecurityCommand {
    /// Make an authority, and certificates of brokers and clients that it signs
    ///
    /// If the directory has an authority already, it signs the new certificates. Running brokers use them at once.
    CreateCerts {
        /// Directory for the files
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        /// Host name or address by which clients reach a broker; may be repeated [default: this machine only]
        #[arg(long, value_name = "NAME")]
        host: Vec<String>,
        /// Name of a client that needs a certificate; may be repeated
        #[arg(long, value_name = "NAME")]
        client: Vec<String>,
        /// Days for which they are valid; negative for certificates that have expired, to test clients with
        #[arg(long, default_value_t = 365, allow_hyphen_values = true, value_parser = clap::value_parser!(i64).range(-3650..=3650))]
        days: i64,
    },
}

#[derive(Debug, Args)]
pub(super) struct Status {
    #[command(flatten)]
    pub(super) output: Output,
    #[command(flatten)]
    pub(super) config: CommandConfig,
    /// Admin port of the broker [default: 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) admin: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct Cluster {
    #[command(subcommand)]
    pub(super) command: ClusterCommand,
}

/// The settings of a broker that does not run.
#[derive(Debug, Args)]
pub(super) struct Configured {
    /// Configuration file of the broker, in TOML
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Any setting, by Kafka's name or ours
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(super) set: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub(super) enum ClusterCommand {
    /// Make a cluster of the broker on this machine, before its first start or while it is stopped
    Init {
        #[command(flatten)]
        configured: Configured,
        /// A first user, who can create others, as for kafka-storage: SCRAM-SHA-256=[name=NAME,password=PASSWORD]
        #[arg(long, value_name = "MECHANISM=[...]")]
        add_scram: Vec<String>,
    },
    /// Make the certificate of another broker, where the cluster was created
    Certificate {
        /// Its node.id, never used before
        node: u64,
        /// Directory for the files to copy to it
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        #[command(flatten)]
        configured: Configured,
    },
    /// Show the brokers and who leads the metadata
    Status {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        config: CommandConfig,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Show the replicas that move between brokers, why, and how far they are
    Moves {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        config: CommandConfig,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
    /// Show how a new broker joins and gets its share of the replicas
    ///
    /// Returns when nothing more moves to it. The brokers do it by themselves, with or without this command.
    Add {
        /// Its node.id
        node: i32,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Move everything from a broker to others, for example before it is removed
    ///
    /// Returns when nothing is left on it. If you interrupt the command, the brokers go on; repeat it to see how far they are.
    Drain {
        /// Its node.id
        node: i32,
        /// Let it have partitions again
        #[arg(long)]
        undo: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Remove a drained broker from the cluster. It must be stopped
    Remove {
        /// Its node.id
        node: i32,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Remove a broker that never comes back, and copy its replicas to others, for example to a new one
    ///
    /// Returns when every partition has all of its replicas again. If you interrupt the command, the brokers go on; repeat it
    /// to see how far they are. Partitions of which only this broker has records stay until it comes back.
    Replace {
        /// Its node.id
        node: i32,
        /// Give up records that only this broker has
        #[arg(long)]
        unclean: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Let this broker go on without others that are lost for ever, when no majority of the metadata voters is left
    ///
    /// It must be stopped. The command says what may be lost, and asks before it changes anything.
    Recover {
        /// Ids of the brokers whose data directories are gone
        #[arg(long, required = true, value_delimiter = ',', value_name = "NODE,...")]
        lost: Vec<u64>,
        /// Do not ask
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        configured: Configured,
    },
    /// Make a working cluster from nothing but its object store
    ///
    /// Topics, settings, records, offsets of groups, users, access rules and quotas come back. This broker gets a replica of
    /// every partition; others join it as usual. If you interrupt the command, run it again.
    Restore(Restore),
    /// Show whether the upgrade of all brokers is complete, so that it can be finalized
    Upgrade {
        /// Allow what only the new version can do. After that no broker can go back to the former version
        #[arg(long)]
        finalize: bool,
        #[command(flatten)]
        config: CommandConfig,
        /// Admin port of any broker [default: 127.0.0.1:9644]
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
    },
}

#[derive(Debug, Args)]
pub(super) struct Journal {
    #[command(flatten)]
    pub(super) output: Output,
    #[command(subcommand)]
    pub(super) command: JournalCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum JournalCommand {
    /// List the files with their state
    Ls {
        /// Data directory of a stopped broker, or a copy of it
        data: PathBuf,
    },
    /// Print groups and entries of one file
    Dump {
        /// Data directory
        data: PathBuf,
        /// File number
        file: u64,
    },
    /// Check every group, batch and footer; exit code 0 means that all are intact
    Verify {
        /// Data directory
        data: PathBuf,
    },
}
