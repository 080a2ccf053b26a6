//! The command line of users, access rules and quotas. Doc comments are help texts.

use clap::{Args, Subcommand, ValueEnum};

use super::{Bootstrap, Output};

#[derive(Debug, Args)]
pub(crate) struct User {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: UserCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Create a user, or change its password. The password is read from standard input
    Create {
        /// Username
        name: String,
    },
    /// List users
    List,
    /// Delete a user
    Delete {
        /// Username
        name: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Acl {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: AclCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AclCommand {
    /// List rules
    List {
        /// Only rules for this user
        user: Option<String>,
        #[command(flatten)]
        resources: AclResources,
    },
    /// Allow a user operations on resources
    Allow(AclRule),
    /// Deny a user operations on resources, whatever else allows them
    Deny(AclRule),
    /// Delete rules: all that are selected
    #[command(group = clap::ArgGroup::new("selection").required(true).multiple(true).args(["user", "topic", "group", "transactional_id", "cluster"]))]
    Delete {
        /// Only rules for this user
        user: Option<String>,
        /// Only rules for these operations
        operations: Vec<AclOperation>,
        #[command(flatten)]
        resources: AclResources,
        /// Only rules for exactly this address or range, or for '*'
        #[arg(long, value_name = "ADDRESS")]
        host: Option<String>,
        /// Only rules that allow, or that deny
        #[arg(long)]
        permission: Option<AclPermission>,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("resources").required(true).multiple(true).args(["topic", "group", "transactional_id", "cluster"]))]
#[command(group = clap::ArgGroup::new("what").required(true).multiple(true).args(["operations", "producer", "consumer"]))]
pub(crate) struct AclRule {
    /// The user; '*' is everybody
    pub(crate) user: String,
    /// What to allow or deny
    pub(crate) operations: Vec<AclOperation>,
    /// What a producer needs: write, describe and create on topics, write and describe on transactional ids
    #[arg(long)]
    pub(crate) producer: bool,
    /// What a consumer needs: read and describe on topics, read on groups
    #[arg(long)]
    pub(crate) consumer: bool,
    #[command(flatten)]
    pub(crate) resources: AclResources,
    /// Only from this address or range, such as 10.0.0.0/8
    #[arg(long, default_value = "*", value_name = "ADDRESS")]
    pub(crate) host: String,
}

/// What rules are about. A name that ends with `*` stands for all names that begin so.
#[derive(Debug, Default, Args)]
pub(crate) struct AclResources {
    /// A topic; 'logs-*' stands for all whose names begin with logs-. May be repeated, as all of these
    #[arg(long, value_name = "NAME")]
    pub(crate) topic: Vec<String>,
    /// A group
    #[arg(long, value_name = "ID")]
    pub(crate) group: Vec<String>,
    /// A transactional id
    #[arg(long, value_name = "ID")]
    pub(crate) transactional_id: Vec<String>,
    /// The cluster itself
    #[arg(long)]
    pub(crate) cluster: bool,
}

/// What a rule does, by Kafka's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[repr(i8)]
pub(crate) enum AclPermission {
    Deny = 2,
    Allow = 3,
}

/// Operations, by Kafka's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[repr(i8)]
pub(crate) enum AclOperation {
    /// Everything
    All = 2,
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
    CreateTokens = 13,
    DescribeTokens = 14,
    TwoPhaseCommit = 15,
}

#[derive(Debug, Args)]
pub(crate) struct Quota {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: QuotaCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum QuotaCommand {
    /// List quotas
    List,
    /// Set quotas, such as producer_byte_rate=10MB
    Set {
        #[command(flatten)]
        entity: QuotaEntity,
        /// Limits for each broker: producer_byte_rate, consumer_byte_rate, request_percentage,
        /// controller_mutation_rate, and connection_creation_rate of addresses
        #[arg(required = true, value_name = "NAME=VALUE")]
        set: Vec<String>,
    },
    /// Delete quotas
    Delete {
        #[command(flatten)]
        entity: QuotaEntity,
        /// Only these [default: all of the user, client or address]
        names: Vec<String>,
    },
}

/// Whom a quota limits.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct QuotaEntity {
    /// A user; '*' is each one without a quota of its own
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// A client id, or '*'; with --user only for clients of this user
    #[arg(long, value_name = "ID")]
    pub(crate) client_id: Option<String>,
    /// An address, or '*'
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "client_id"])]
    pub(crate) ip: Option<String>,
}
