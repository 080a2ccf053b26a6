//! Arguments for users, ACLs and quotas. The doc comments are the `--help` texts.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand, ValueEnum};
use strandline_admin_api::types::AclOperation;

use super::{AdminTarget, Output};

#[derive(Debug, Args)]
pub(crate) struct User {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: UserCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Create a user, or change its password. The password is read from standard input
    ///
    /// Clients log in with the SASL mechanism SCRAM-SHA-512 or SCRAM-SHA-256.
    Create {
        /// Username
        name: String,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Give a user a new password, while the former one stays valid for some time
    ///
    /// The new password is read from standard input. Running the command again with the same
    /// password can only shorten the overlap.
    Rotate {
        /// Username
        name: String,
        /// How long the former password and its connections stay valid, at most 30 days
        #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
        overlap: Duration,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// List users
    #[command(visible_alias = "ls")]
    List,
    /// Delete a user
    Delete {
        /// Username
        name: String,
        /// Also delete the ACLs that name the user, which otherwise apply to a new user of that name
        #[arg(long)]
        acls: bool,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Acl {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: AclCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AclCommand {
    /// List ACLs
    #[command(visible_alias = "ls")]
    List {
        /// Only ACLs for this user
        user: Option<String>,
        #[command(flatten)]
        resources: AclResources,
    },
    /// Allow a user to perform operations on resources
    #[command(override_usage = "strandline acl allow [OPTIONS] <USER> [OPERATIONS]...")]
    Allow(AclRule),
    /// Deny a user operations on resources; this overrides any ACL that allows them
    #[command(override_usage = "strandline acl deny [OPTIONS] <USER> [OPERATIONS]...")]
    Deny(AclRule),
    /// Delete all ACLs that match the filters
    #[command(group = clap::ArgGroup::new("selection").required(true).multiple(true).args(["user", "topic", "group", "transactional_id", "subject", "cluster"]))]
    Delete {
        /// Only ACLs for this user
        user: Option<String>,
        /// Only ACLs for these operations
        #[arg(value_parser = operation())]
        operations: Vec<AclOperation>,
        #[command(flatten)]
        resources: AclResources,
        /// Only ACLs for exactly this address or range, or for '*'
        #[arg(long, value_name = "ADDRESS")]
        host: Option<String>,
        /// Only ACLs with this permission type
        #[arg(long)]
        permission: Option<AclPermission>,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("resources").required(true).multiple(true).args(["topic", "group", "transactional_id", "subject", "cluster"]))]
#[command(group = clap::ArgGroup::new("what").required(true).multiple(true).args(["operations", "producer", "consumer"]))]
pub(crate) struct AclRule {
    /// User name; '*' means all users, and Group:NAME those whose token lists that group
    pub(crate) user: String,
    /// Operations to allow or deny
    #[arg(value_parser = operation())]
    pub(crate) operations: Vec<AclOperation>,
    /// The operations that a producer needs: write, describe and create on topics, write and
    /// describe on transactional ids
    #[arg(long)]
    pub(crate) producer: bool,
    /// The operations that a consumer needs: read and describe on topics, read on groups
    #[arg(long)]
    pub(crate) consumer: bool,
    #[command(flatten)]
    pub(crate) resources: AclResources,
    /// Only from this address or range, such as 10.0.0.0/8
    #[arg(long, default_value = "*", value_name = "ADDRESS")]
    pub(crate) host: String,
}

/// The resources of an ACL. A name that ends with `*` is a prefix pattern.
#[derive(Debug, Default, Args)]
pub(crate) struct AclResources {
    /// A topic; 'logs-*' matches all topics with the prefix logs-. Topics, groups and transactional
    /// ids may be repeated
    #[arg(long, value_name = "NAME")]
    pub(crate) topic: Vec<String>,
    /// A group
    #[arg(long, value_name = "ID")]
    pub(crate) group: Vec<String>,
    /// A transactional id
    #[arg(long, value_name = "ID")]
    pub(crate) transactional_id: Vec<String>,
    /// A subject of the schema registry. The ACLs of a topic also apply to TOPIC-key and TOPIC-value
    #[arg(long, value_name = "NAME")]
    pub(crate) subject: Vec<String>,
    /// The cluster itself
    #[arg(long)]
    pub(crate) cluster: bool,
}

/// ACL permission types, with Kafka's codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[repr(i8)]
pub(crate) enum AclPermission {
    Deny = 2,
    Allow = 3,
}

fn operation() -> impl TypedValueParser<Value = AclOperation> {
    let words = AclOperation::VALUES.iter().map(|operation| operation.word());
    PossibleValuesParser::new(words)
        .try_map(|word| AclOperation::from_word(&word).ok_or("unknown operation"))
}

#[derive(Debug, Args)]
pub(crate) struct Quota {
    #[command(flatten)]
    pub(crate) target: AdminTarget,
    #[command(flatten)]
    pub(crate) output: Output,
    #[command(subcommand)]
    pub(crate) command: QuotaCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum QuotaCommand {
    /// List quotas
    #[command(visible_alias = "ls")]
    List,
    /// Set quotas, such as producer_byte_rate=10MB
    Set {
        #[command(flatten)]
        entity: QuotaEntity,
        /// Limits per broker: producer_byte_rate, consumer_byte_rate, request_percentage,
        /// controller_mutation_rate, and connection_creation_rate for IP addresses
        #[arg(required = true, value_name = "NAME=VALUE")]
        set: Vec<String>,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete quotas
    Delete {
        #[command(flatten)]
        entity: QuotaEntity,
        /// Delete only these quotas [default: all quotas of the user, client or address]
        names: Vec<String>,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
}

/// The entity that a quota applies to.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct QuotaEntity {
    /// A user; '*' is the default for each user that has no specific quota
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// A client id, or '*' for the default; with --user, it applies only to that user's clients
    #[arg(long, value_name = "ID")]
    pub(crate) client_id: Option<String>,
    /// An IP address, or '*' for the default
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "client_id"])]
    pub(crate) ip: Option<String>,
}
