//! Plans: named sets of limits and of rules for topics.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use strandline_protocol::codec::StrBytes;

use super::topology::Topology;
use crate::records::{LimitRecord, PutPlan, TopicRuleRecord};

/// What a plan limits, for the whole cluster. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Limit {
    /// Bytes per second from producers.
    BytesIn = 0,
    /// Bytes per second to consumers.
    BytesOut = 1,
    /// Requests per second.
    Requests = 2,
    /// Open connections.
    Connections = 3,
    /// Topics.
    Topics = 4,
    /// Partitions of all topics, without their replicas.
    Partitions = 5,
    /// Bytes of all topics, wherever they are stored.
    StoredBytes = 6,
    /// Bytes on the brokers' disks.
    LocalBytes = 7,
    /// The highest `retention.ms` of a topic.
    RetentionMs = 8,
    /// Groups of all kinds.
    Groups = 9,
    /// Committed offsets of all groups.
    Offsets = 10,
    /// Transactional ids.
    TransactionalIds = 11,
    /// Users with a password.
    Users = 12,
    /// ACLs.
    Acls = 13,
    /// Schemas in the registry.
    Schemas = 14,
}

/// Limits and rules that all tenants of a plan have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// Its name.
    pub name: String,
    /// The number of changes so far; 0 for a built-in plan that was never changed.
    pub version: i64,
    /// What is missing here is not limited.
    pub limits: BTreeMap<Limit, u64>,
    /// Rules by topic config, and for `replication.factor`, `partitions` and `replica.assignment`.
    pub policy: BTreeMap<String, TopicRule>,
}

/// The values that a topic config may have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicRule {
    /// The value of a new topic that does not set one.
    pub default: Option<String>,
    /// The lowest value.
    pub min: Option<i64>,
    /// The highest value.
    pub max: Option<i64>,
    /// The only values, unless it is empty.
    pub allowed: Vec<String>,
    /// Whether the default, this one or else the broker's, is the only value.
    pub is_forbidden: bool,
}

impl Limit {
    /// All limits, in the order of their numbers.
    pub const ALL: [Self; 15] = [
        Self::BytesIn,
        Self::BytesOut,
        Self::Requests,
        Self::Connections,
        Self::Topics,
        Self::Partitions,
        Self::StoredBytes,
        Self::LocalBytes,
        Self::RetentionMs,
        Self::Groups,
        Self::Offsets,
        Self::TransactionalIds,
        Self::Users,
        Self::Acls,
        Self::Schemas,
    ];

    /// The name by which users know it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::BytesIn => "produce.rate",
            Self::BytesOut => "consume.rate",
            Self::Requests => "request.rate",
            Self::Connections => "connections",
            Self::Topics => "topics",
            Self::Partitions => "partitions",
            Self::StoredBytes => "stored.bytes",
            Self::LocalBytes => "local.bytes",
            Self::RetentionMs => "retention.ms",
            Self::Groups => "groups",
            Self::Offsets => "offsets",
            Self::TransactionalIds => "transactional.ids",
            Self::Users => "users",
            Self::Acls => "acls",
            Self::Schemas => "schemas",
        }
    }

    pub(crate) fn record(self, value: Option<u64>) -> LimitRecord {
        let value = value.map_or(-1, |value| i64::try_from(value).unwrap_or(i64::MAX));
        LimitRecord { kind: self as i8, value }
    }

    /// Returns `None` for an unknown number.
    pub(crate) fn of(record: &LimitRecord) -> Option<(Self, Option<u64>)> {
        let limit = Self::ALL.get(usize::try_from(record.kind).ok()?)?;
        Some((*limit, u64::try_from(record.value).ok()))
    }
}

impl std::fmt::Display for Limit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl Plan {
    /// The plan of tenants that have no other, if the operator has created it.
    pub const DEFAULT: &str = "default";

    /// The plan whose policy is for the topics that belong to no tenant.
    pub const CLUSTER: &str = "cluster";

    /// Whether a plan of this name exists without being created.
    #[must_use]
    pub fn is_built_in(name: &str) -> bool {
        BUILT_IN.iter().any(|plan| plan.name == name)
    }

    /// The plan as it is stored.
    #[must_use]
    pub fn record(&self) -> PutPlan {
        let rule = |(config, rule): (&String, &TopicRule)| TopicRuleRecord {
            config: config.as_str().into(),
            default_value: rule.default.as_deref().map(StrBytes::from),
            min: rule.min.unwrap_or(i64::MIN),
            max: rule.max.unwrap_or(i64::MAX),
            allowed: rule.allowed.iter().map(|value| value.as_str().into()).collect(),
            forbidden: rule.is_forbidden,
        };
        PutPlan {
            name: self.name.as_str().into(),
            version: self.version,
            remove: false,
            limits: self.limits.iter().map(|(limit, value)| limit.record(Some(*value))).collect(),
            policy: self.policy.iter().map(rule).collect(),
        }
    }

    /// Returns `None` for a record with an unknown or negative limit.
    pub(crate) fn of(record: &PutPlan) -> Option<Self> {
        let limit = |record| Limit::of(record).and_then(|(limit, value)| Some((limit, value?)));
        let rule = |record: &TopicRuleRecord| {
            let rule = TopicRule {
                default: record.default_value.as_ref().map(ToString::to_string),
                min: (record.min != i64::MIN).then_some(record.min),
                max: (record.max != i64::MAX).then_some(record.max),
                allowed: record.allowed.iter().map(ToString::to_string).collect(),
                is_forbidden: record.forbidden,
            };
            (record.config.to_string(), rule)
        };
        Some(Self {
            name: record.name.to_string(),
            version: record.version,
            limits: record.limits.iter().map(limit).collect::<Option<_>>()?,
            policy: record.policy.iter().map(rule).collect(),
        })
    }
}

impl Topology {
    /// The plan with this name.
    pub fn plan(&self, name: &str) -> Option<&Arc<Plan>> {
        self.plans.get(name).or_else(|| BUILT_IN.iter().find(|plan| plan.name == name))
    }

    /// All plans, the built-in ones last.
    pub fn plans(&self) -> impl Iterator<Item = &Arc<Plan>> {
        let unchanged = BUILT_IN.iter().filter(|plan| !self.plans.contains_key(&plan.name));
        self.plans.values().chain(unchanged)
    }
}

/// `apply` enforces these, so they can change only with a level (I12).
static BUILT_IN: LazyLock<[Arc<Plan>; 3]> =
    LazyLock::new(|| [built_in("small", 1), built_in("medium", 5), built_in("large", 25)]);

fn built_in(name: &str, size: u64) -> Arc<Plan> {
    // Retention is not limited: Kafka Streams creates topics with infinite retention.
    let small = [
        (Limit::BytesIn, 5 << 20),
        (Limit::BytesOut, 15 << 20),
        (Limit::Requests, 1_000),
        (Limit::Connections, 200),
        (Limit::Topics, 50),
        (Limit::Partitions, 200),
        (Limit::StoredBytes, 100 << 30),
        (Limit::LocalBytes, 10 << 30),
        (Limit::Groups, 100),
        (Limit::Offsets, 10_000),
        (Limit::TransactionalIds, 200),
        (Limit::Users, 20),
        (Limit::Acls, 400),
        (Limit::Schemas, 500),
    ];
    let forbidden = [
        "replica.assignment",
        "unclean.leader.election.enable",
        "remote.storage.enable",
        "remote.log.copy.disable",
        "remote.copy.lag.bytes",
        "remote.copy.lag.ms",
        "local.retention.bytes",
        "local.retention.ms",
        "tier.local.copy",
        "tier.seal.max.age",
        // Former snapshots are not metered, and each of such a table can be a whole copy.
        "table.upsert",
        "table.envelope",
    ];
    let at_least = |min| TopicRule { min: Some(min), ..TopicRule::default() };
    let at_most = |max| TopicRule { max: Some(max), ..TopicRule::default() };
    let ranges = [
        ("segment.ms", at_least(600_000)),
        ("segment.bytes", at_least(16 << 20)),
        ("max.compaction.lag.ms", at_least(600_000)),
        ("max.message.bytes", at_most(8 << 20)),
        ("min.insync.replicas", at_most(2)),
        ("table.commit.interval", at_least(60_000)),
        ("table.snapshot.retention.ms", at_most(3_600_000)),
    ];
    let forbid = |config| (config, TopicRule { is_forbidden: true, ..TopicRule::default() });
    // In a cluster with fewer brokers, a topic has a replica on each.
    let three = TopicRule { default: Some("3".into()), is_forbidden: true, ..TopicRule::default() };
    let policy = forbidden.into_iter().map(forbid).chain(ranges);
    let policy = policy.chain([("replication.factor", three)]);
    Arc::new(Plan {
        name: name.to_owned(),
        version: 0,
        limits: small.into_iter().map(|(limit, value)| (limit, value * size)).collect(),
        policy: policy.map(|(config, rule)| (config.to_owned(), rule)).collect(),
    })
}
