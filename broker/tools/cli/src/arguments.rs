//! The command line. The doc comments are the `--help` texts.

use std::path::PathBuf;
use std::sync::LazyLock;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use strandline_client::{ACKS_ALL, ACKS_LEADER};
use strandline_protocol::compression::Codec;

mod access;
mod activity;
mod apply;
mod bench;
mod cluster;
mod consume;
mod dev;
mod erasure;
mod examples;
mod filter;
mod forget;
mod group;
mod kubernetes;
mod link;
mod operation;
mod produce;
mod queue;
mod replay;
mod restore;
mod schema;
mod table;
mod tenant;
mod tenant_restore;
mod tier;
mod usage;

pub(super) use self::access::*;
pub(super) use self::activity::{ClientCommand, Clients, Top};
pub(super) use self::apply::{Apply, Export};
pub(super) use self::bench::Bench;
pub(super) use self::cluster::{
    BrokerConfig, CanStop, Cluster, ClusterCommand, Configured, DepartureTarget,
};
pub(super) use self::consume::{Consume, Short};
pub(super) use self::dev::{Dev, DevCommand, Fault};
pub(super) use self::erasure::{Erase, Erasure, ErasureCommand};
pub(super) use self::forget::ForgetKey;
pub(super) use self::group::{Group, GroupCommand, Reset};
pub(super) use self::kubernetes::{KubernetesCommand, Pod, Upgrade};
pub(super) use self::link::{Failback, Import, Link, LinkCommand, LinkSource};
pub(super) use self::operation::{Operation, OperationCommand};
pub(super) use self::produce::{Input, Produce};
pub(super) use self::queue::{PutBack, Queue, QueueCommand, QueuedRecord, Receipts};
pub(super) use self::replay::{Bound, Position, Replay};
pub(super) use self::restore::{Restore, RestorePoint};
pub(super) use self::schema::{Encoding, Schema, SchemaCommand, SchemaFile, SchemaImport};
pub(super) use self::table::{Engine, Table, TableCommand};
pub(super) use self::tenant::{Plan, PlanCommand, Tenant, TenantCommand};
pub(super) use self::tenant_restore::TenantRestore;
pub(super) use self::tier::{Approval, Bucket, Tier, TierCommand, TierRecover, TierSetup};
pub(super) use self::usage::{TenantUsage, UsageFormat, UsageRows};
use super::timestamp::timestamp;

/// Releases can share a version, but each has a level of its own.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    format!("{} (metadata level {})", env!("CARGO_PKG_VERSION"), strandline_metadata::level::MAX)
});

/// An event-streaming broker that speaks the Kafka protocol.
#[derive(Debug, Parser)]
#[command(name = "strandline", version = VERSION.as_str(), about, propagate_version = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Start a broker for development, with data and object store in local directories
    #[command(after_help = examples::DEV)]
    Dev(Dev),
    /// Start a broker from a configuration file
    Server(Server),
    /// Show the settings that a broker would start with, or translate Kafka's server.properties
    Config(Config),
    /// Create, list, describe, alter, clone, empty, delete, undelete and repair topics; forget keys
    #[command(after_help = examples::TOPIC)]
    Topic(Topic),
    /// Send lines, CSV rows, JSON values or whole files as records
    #[command(after_help = examples::PRODUCE)]
    Produce(Produce),
    /// Print records
    #[command(after_help = examples::CONSUME)]
    Consume(Consume),
    /// List, register, check, compare, delete and import the schemas of the built-in registry
    #[command(after_help = examples::SCHEMA)]
    Schema(Schema),
    /// Replay part of a topic's history into another topic or a file, at any speed
    #[command(after_help = examples::REPLAY)]
    Replay(Replay),
    /// Measure the throughput and latency of this or any other Kafka-compatible cluster
    ///
    /// Creates a temporary topic, writes to it, reads every record back, and deletes the topic.
    /// Exits with status 0 only if records were acknowledged and none of them is missing.
    Bench(Bench),
    /// List, describe, reset and delete consumer groups; explain why one is slow or stuck
    #[command(after_help = examples::GROUP)]
    Group(Group),
    /// Create, watch, pause and repair queues, and work on their records
    #[command(after_help = examples::QUEUE)]
    Queue(Queue),
    /// List the connected clients with their software, user and rates
    Client(Clients),
    /// Show the busiest topics, the largest lags and the brokers' traffic, updated continuously
    Top(Top),
    /// Create, list and delete users, and change their passwords
    #[command(after_help = examples::USER)]
    User(User),
    /// List, create and delete ACLs
    Acl(Acl),
    /// Manage quotas for users, clients and IP addresses
    Quota(Quota),
    /// Create, limit, bill, suspend, restore and delete tenants: the customers of a shared cluster
    Tenant(Tenant),
    /// Manage plans: the limits and the topic policy of tenants
    Plan(Plan),
    /// Make topics, group configs, schemas, users, ACLs, quotas, plans, tenants and links match a YAML file
    ///
    /// Prints a plan, changes only what differs, and deletes only with --prune. Exits with status 0
    /// once the cluster matches the file.
    Apply(Apply),
    /// Print topics, group configs, schemas, users, ACLs, quotas, plans, tenants and links as a file for `apply`
    Export(Export),
    /// Create certificates for tests and small installations
    Security(Security),
    /// Replicate topics from another cluster with the same offsets, for migration or failover
    Link(Link),
    /// Copy topics and committed offsets from another cluster once, then make the topics writable
    Import(Import),
    /// Inspect and drop the Iceberg tables of topics, and connect query engines to them
    Table(Table),
    /// Create and list restore points, which are the backups of the cluster
    RestorePoint(RestorePoint),
    /// Restore a whole cluster from its object store, to the newest state or to an earlier time
    ///
    /// Restores topics, settings, records, group offsets, users, ACLs and quotas into a new data
    /// directory. This broker gets a replica of every partition; other brokers then join as usual.
    /// Stop the old brokers first, unless you use --copy-of. If you interrupt the command, run it
    /// again.
    ///
    /// To restore a part of a running cluster, use `tenant restore`, `topic clone --at` or
    /// `topic undelete`.
    Restore(Restore),
    /// Set up, inspect, verify and move the object store, estimate its cost, and rehearse a restore
    #[command(after_help = examples::TIER)]
    Tier(Tier),
    /// List, watch and cancel long-running work, such as a move or a verification
    Operation(Operation),
    /// Show how far the erasure of deleted tenants and topics is
    Erasure(Erasure),
    /// Show the cluster's health, and a broker's disk space, upload backlog and slow requests
    Status(Status),
    /// Create or recover a cluster; list, configure, add, drain, replace and upgrade its brokers
    Cluster(Cluster),
    /// The steps that the Helm chart runs in its pods
    #[command(hide = true)]
    Kubernetes {
        #[command(subcommand)]
        command: KubernetesCommand,
    },
    /// Inspect the journal of a stopped broker, or a copy of it
    Journal(Journal),
    /// Print a shell completion script
    Completion {
        /// The shell to generate the script for
        shell: Shell,
    },
    /// Save connection settings as named profiles, and select the default cluster
    Profile {
        #[command(flatten)]
        output: Output,
        #[command(subcommand)]
        command: ProfileCommand,
    },
}

#[derive(Debug, Subcommand)]
pub(super) enum ProfileCommand {
    /// Save the connection settings of a cluster as a profile
    Set {
        /// Profile name
        name: String,
        /// Bootstrap servers, HOST:PORT[,HOST:PORT]... [default: those of --command-config]
        #[arg(long, short = 'b', alias = "bootstrap-server", value_name = "HOST:PORT")]
        #[arg(required_unless_present = "command_config")]
        bootstrap: Option<String>,
        /// Kafka client properties file with TLS and SASL settings
        #[arg(long, value_name = "FILE")]
        command_config: Option<PathBuf>,
        /// Admin port of a broker
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Make a profile the default for commands that do not name a cluster
    Use {
        /// Profile name
        name: String,
    },
    /// Clear the default profile, so that commands use the broker on this machine
    Clear,
    /// List profiles
    #[command(visible_alias = "ls")]
    List,
    /// Delete a profile
    Delete {
        /// Profile name
        name: String,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
}

/// The default address of a broker, and that of its admin port.
pub(super) const BOOTSTRAP: &str = "127.0.0.1:9092";
pub(super) const ADMIN: &str = "127.0.0.1:9644";

/// Whether a change that can delete records is made.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct Consent {
    /// Only show what would be changed or deleted
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Do not ask before records are deleted
    #[arg(long)]
    pub(super) yes: bool,
}

/// The address of a broker.
#[derive(Debug, Clone, Args)]
pub(super) struct Bootstrap {
    /// Bootstrap servers, HOST:PORT[,HOST:PORT]... [default: those of --profile or
    /// --command-config, $BOOTSTRAP_SERVERS, those of the current profile, or 127.0.0.1:9092]
    #[arg(long, short = 'b', alias = "bootstrap-server", value_name = "HOST:PORT", global = true)]
    pub(super) bootstrap: Option<String>,
    #[command(flatten)]
    pub(super) config: CommandConfig,
}

/// The connection settings of a command.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct CommandConfig {
    /// Use this profile, as saved by `strandline profile set`
    #[arg(long, value_name = "NAME", global = true)]
    pub(super) profile: Option<String>,
    /// Kafka client properties file with TLS and SASL settings, such as security.protocol
    #[arg(long, value_name = "FILE", global = true)]
    pub(super) command_config: Option<PathBuf>,
    /// As the operator, run the command within this tenant, where most changes are refused;
    /// needs the admin port
    #[arg(long, value_name = "NAME", global = true, value_parser = tenant_name)]
    pub(super) tenant: Option<String>,
}

fn tenant_name(text: &str) -> Result<String, &'static str> {
    let is_valid = strandline_security::Tenant::is_valid(text);
    is_valid.then(|| text.to_owned()).ok_or("use ASCII letters, digits, `.`, `-` and `_`")
}

/// Where the subcommands of a command find the admin port, and how they log in.
#[derive(Debug, Args)]
pub(super) struct AdminTarget {
    /// Admin port of any broker [default: found through -b, or 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT", global = true)]
    pub(super) admin: Option<String>,
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
}

/// The format of results.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct Output {
    /// Output format of results; messages go to standard error
    #[arg(long, short, value_enum, default_value_t = DataFormat::Text, global = true)]
    pub(super) output: DataFormat,
}

#[derive(Debug, Default, Args)]
pub(super) struct Server {
    /// Configuration file in TOML
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Data directory; same as --set data.dir=DIR
    #[arg(long, value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// Override a setting by its Kafka or Strandline name, e.g. num.partitions=4
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(super) set: Vec<String>,
    /// Run as a read-only replica that serves consumers from another cluster's object store and
    /// never writes to it
    #[arg(long)]
    pub(super) read_only: bool,
    /// Object store for --read-only: a directory, or a URL with s3://, gs:// or az:// [default:
    /// tier.url]
    #[arg(long, value_name = "DIR-or-URL", requires = "read_only")]
    pub(super) from: Option<String>,
    /// Create the topics, users and schemas of this file for `strandline apply`, before the ready line
    #[arg(long, value_name = "FILE", env = strandline_settings::APPLY_VARIABLE)]
    pub(super) apply: Option<PathBuf>,
    /// Write the ready line to this file as well
    #[arg(long, value_name = "FILE")]
    pub(super) ready_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct Config {
    /// Configuration file in TOML whose settings to show
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Translate Kafka's server.properties to TOML, and list the settings that have no equivalent
    #[arg(long, value_name = "FILE", conflicts_with = "config")]
    pub(super) from: Option<PathBuf>,
    #[command(flatten)]
    pub(super) output: Output,
    /// Print docs/config.md
    #[arg(long, hide = true)]
    pub(super) docs: bool,
    /// Print docs/metrics.md
    #[arg(long, hide = true)]
    pub(super) metrics_docs: bool,
    /// Print docs/admin-api.md
    #[arg(long, hide = true)]
    pub(super) api_docs: bool,
    /// Write a manual page for each command to this directory
    #[arg(long, hide = true, value_name = "DIR")]
    pub(super) man: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct Topic {
    #[command(flatten)]
    pub(super) target: AdminTarget,
    #[command(flatten)]
    pub(super) output: Output,
    #[command(subcommand)]
    pub(super) command: TopicCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum TopicCommand {
    /// Create topics
    #[command(after_help = examples::TOPIC_CREATE)]
    Create {
        /// Topic names
        #[arg(required = true)]
        names: Vec<String>,
        /// Number of partitions [default: num.partitions of the broker]
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Replicas of each partition [default: default.replication.factor of the broker]
        #[arg(long, short, alias = "replicas")]
        replication_factor: Option<i16>,
        /// A topic config, e.g. retention.ms=1h
        #[arg(long = "set", short = 'c', visible_alias = "config", value_name = "NAME=VALUE")]
        set: Vec<String>,
        /// Leave a topic that exists as it is, instead of failing
        #[arg(long)]
        if_not_exists: bool,
    },
    /// List topics
    #[command(visible_alias = "ls")]
    List {
        /// List only these topics; each is a name or a pattern such as 'logs-*'
        names: Vec<String>,
    },
    /// Show the partitions of topics with their offsets and sizes, and their configs
    Describe {
        /// Topics; each is a name or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
    },
    /// Change configs of topics, or add partitions
    Alter {
        /// Topics; each is a name or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
        /// New number of partitions
        #[arg(long, short)]
        partitions: Option<i32>,
        /// Set a config, e.g. retention.ms=1h
        #[arg(long = "set", short = 'c', visible_alias = "config", value_name = "NAME=VALUE")]
        set: Vec<String>,
        /// Reset a config to its default
        #[arg(long = "unset", value_name = "NAME")]
        unset: Vec<String>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete all records of topics, and keep the topics, their configs and their offsets
    Empty {
        /// Topics; each is a name or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete topics with all their data
    Delete {
        /// Topics; each is a name or a pattern such as 'logs-*'
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        erase: Erase,
    },
    /// Create a topic with the records that another topic has now, or had at a given time
    ///
    /// Cloning is fast regardless of size, because data in the object store is shared instead of
    /// copied. Either topic can then be changed or deleted without affecting the other.
    Clone {
        /// The topic to clone
        source: String,
        /// Name of the new topic
        name: String,
        /// Clone the state at this time: an age such as 2h, or a date [default: now]
        #[arg(long, value_name = "TIME", value_parser = timestamp)]
        at: Option<i64>,
    },
    /// Restore a deleted topic with its records and configs
    ///
    /// A topic can be restored for tier.trash.retention after it was deleted, one day by default.
    Undelete {
        /// Topic name
        name: String,
        /// If several topics with this name were deleted, restore the one that existed at this time
        /// [default: the most recent one]
        #[arg(long, value_name = "TIME", value_parser = timestamp)]
        at: Option<i64>,
    },
    /// Physically remove the deleted and overwritten values of a compacted topic
    ///
    /// This compacts the topic, clears the disks and the bucket, and reports up to which time all
    /// replaced values are gone. It exits with status 1 while something still has them, such as a
    /// restore point.
    Forget {
        /// Topic name
        name: String,
        #[command(flatten)]
        key: ForgetKey,
        /// Only the values that were replaced before this time have to be gone [default: now]
        #[arg(long, value_name = "TIME", value_parser = timestamp)]
        before: Option<i64>,
        /// Continue until they are gone. Restore points keep them for tier.trash.retention
        #[arg(long)]
        wait: bool,
        /// Leave out the topic's clones, and the topic that it was cloned from
        #[arg(long)]
        except_clones: bool,
        /// Leave out the topic's Iceberg table
        #[arg(long)]
        except_table: bool,
    },
    /// Verify a partition, and discard the damaged offsets that have no other copy
    ///
    /// Damaged records that a replica or the object store still has are restored, even without
    /// --execute. All other records are kept.
    Repair {
        /// Topic name; the operator names a tenant's topic TENANT/NAME
        name: String,
        /// Partition number
        #[arg(long)]
        partition: i32,
        /// Discard the offsets; without this option they are only shown
        #[arg(long)]
        execute: bool,
        /// Discard them even if a replica or the object store cannot be asked for a copy
        #[arg(long)]
        force: bool,
        /// Keep the readable batches in the damaged part of an object, which may be another topic's
        #[arg(long, conflicts_with = "discard_unproven")]
        keep_unproven: bool,
        /// Discard those batches, which may be this topic's
        #[arg(long)]
        discard_unproven: bool,
        /// Only show what would be done, without verifying or restoring anything
        #[arg(long, conflicts_with = "execute")]
        dry_run: bool,
    },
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

impl Acks {
    /// The value in a Produce request.
    pub(super) fn code(self) -> i16 {
        match self {
            Self::All => ACKS_ALL,
            Self::Leader => ACKS_LEADER,
        }
    }
}

/// Human-readable or machine-readable format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum DataFormat {
    Text,
    /// All fields, machine-readable
    Json,
}

#[derive(Debug, Args)]
pub(super) struct Security {
    #[command(flatten)]
    pub(super) output: Output,
    #[command(subcommand)]
    pub(super) command: SecurityCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum SecurityCommand {
    /// Create a certificate authority (CA), and broker and client certificates signed by it
    ///
    /// If the directory already contains a CA, that CA signs the new certificates. Running brokers
    /// use them immediately.
    CreateCerts {
        /// Directory for the files
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        /// Host name or address by which clients reach a broker; may be repeated [default: this
        /// machine only]
        #[arg(long, value_name = "NAME")]
        host: Vec<String>,
        /// Name of a client that needs a certificate; may be repeated
        #[arg(long, value_name = "NAME")]
        client: Vec<String>,
        /// Validity in days; a negative value creates expired certificates for testing clients
        #[arg(long, default_value_t = 365, allow_hyphen_values = true, value_parser = clap::value_parser!(i64).range(-3650..=3650))]
        days: i64,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct Status {
    /// Exit with status 1 if the health report has a finding
    #[arg(long)]
    pub(super) check: bool,
    /// Connect from this machine to each broker's advertised address, and exit with status 1 if one
    /// does not lead to its broker
    #[arg(long)]
    pub(super) check_routes: bool,
    #[command(flatten)]
    pub(super) output: Output,
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// Admin port of the broker [default: found through -b, or 127.0.0.1:9644]
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) admin: Option<String>,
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
    #[command(visible_alias = "list")]
    Ls {
        /// Data directory of a stopped broker, or a copy of it
        data: PathBuf,
    },
    /// Print the group commits and entries of one file
    Dump {
        /// Data directory
        data: PathBuf,
        /// File number
        file: u64,
    },
    /// Verify every group commit, batch and footer; exits with status 0 if all are intact
    Verify {
        /// Data directory
        data: PathBuf,
    },
}
