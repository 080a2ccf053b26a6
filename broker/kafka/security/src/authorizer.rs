//! Authorization.

use std::fmt;
use std::net::IpAddr;

use super::principal::{Principal, Tenant};

/// Operations on a resource, with Kafka's numbers (`AclOperation`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(i8)]
pub enum Operation {
    /// Reading records or committed offsets.
    Read = 3,
    /// Writing records.
    Write = 4,
    /// Creating topics.
    Create = 5,
    Delete = 6,
    /// Changing anything but settings, such as the number of partitions.
    Alter = 7,
    /// Reading name and properties.
    Describe = 8,
    /// Acting as a broker.
    ClusterAction = 9,
    /// Reading settings.
    DescribeConfigs = 10,
    /// Changing settings.
    AlterConfigs = 11,
    /// Producing idempotently without writing to any topic yet.
    IdempotentWrite = 12,
}

impl Operation {
    /// Every operation.
    pub const ALL: [Self; 10] = [
        Self::Read,
        Self::Write,
        Self::Create,
        Self::Delete,
        Self::Alter,
        Self::Describe,
        Self::ClusterAction,
        Self::DescribeConfigs,
        Self::AlterConfigs,
        Self::IdempotentWrite,
    ];

    /// Kafka's number.
    pub fn code(self) -> i8 {
        self as i8
    }
}

/// A kind of resource, with Kafka's numbers (`ResourceType` of ACLs).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(i8)]
pub enum ResourceType {
    Topic = 2,
    /// A group, by id.
    Group = 3,
    Cluster = 4,
    TransactionalId = 5,
    /// A subject of the schema registry. Kafka has no such type: see [`SUBJECT_PREFIX`].
    Subject = 8,
}

pub use strandline_metadata::SUBJECT_PREFIX;

impl ResourceType {
    /// The operations that apply to such a resource, as Kafka reports them.
    pub fn operations(self) -> &'static [Operation] {
        use Operation as O;
        match self {
            Self::Topic => &[
                O::Read,
                O::Write,
                O::Create,
                O::Delete,
                O::Alter,
                O::Describe,
                O::DescribeConfigs,
                O::AlterConfigs,
            ],
            Self::Group => &[O::Read, O::Delete, O::Describe, O::DescribeConfigs, O::AlterConfigs],
            Self::Cluster => &[
                O::Create,
                O::Alter,
                O::Describe,
                O::ClusterAction,
                O::DescribeConfigs,
                O::AlterConfigs,
                O::IdempotentWrite,
            ],
            Self::TransactionalId => &[O::Write, O::Describe],
            Self::Subject => &[O::Describe, O::Write, O::Delete, O::AlterConfigs],
        }
    }
}

/// A resource that is accessed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Resource<'a> {
    pub kind: ResourceType,
    pub name: &'a str,
}

impl<'a> Resource<'a> {
    /// The one resource of this kind.
    pub const CLUSTER: Resource<'static> =
        Resource { kind: ResourceType::Cluster, name: "kafka-cluster" };

    pub fn topic(name: &'a str) -> Self {
        Self { kind: ResourceType::Topic, name }
    }

    pub fn group(name: &'a str) -> Self {
        Self { kind: ResourceType::Group, name }
    }

    pub fn subject(name: &'a str) -> Self {
        Self { kind: ResourceType::Subject, name }
    }

    pub fn transactional_id(name: &'a str) -> Self {
        Self { kind: ResourceType::TransactionalId, name }
    }
}

/// The client that makes a request.
#[derive(Debug, Clone, Copy)]
pub struct Caller<'a> {
    pub principal: &'a Principal,
    pub tenant: &'a Tenant,
    pub host: IpAddr,
}

/// Decides about every access. Called on the request path: implementations must not block.
pub trait Authorizer: Send + Sync + fmt::Debug {
    /// Whether `caller` may do `operation` to `resource`, which need not exist.
    fn check(&self, caller: Caller<'_>, operation: Operation, resource: Resource<'_>) -> bool;

    /// Whether `caller` may do `operation` to any resource of a kind.
    fn check_any(&self, caller: Caller<'_>, operation: Operation, kind: ResourceType) -> bool;

    /// Whether a rule expressly denies an access, which otherwise may only lack a permission.
    fn denies(&self, _: Caller<'_>, _: Operation, _: Resource<'_>) -> bool {
        false
    }

    /// Whether ACLs are enforced, so that clients can list and change them.
    fn has_rules(&self) -> bool {
        false
    }
}

/// Allows everything: the authorizer unless `authorizer.class.name` is set.
#[derive(Debug, Clone, Copy, Default)]
pub struct AllowAll;

impl Authorizer for AllowAll {
    fn check(&self, _: Caller<'_>, _: Operation, _: Resource<'_>) -> bool {
        true
    }

    fn check_any(&self, _: Caller<'_>, _: Operation, _: ResourceType) -> bool {
        true
    }
}

/// Denies everything. Tests prove with it that every API checks access.
#[derive(Debug, Clone, Copy, Default)]
pub struct DenyAll;

impl Authorizer for DenyAll {
    fn check(&self, _: Caller<'_>, _: Operation, _: Resource<'_>) -> bool {
        false
    }

    fn check_any(&self, _: Caller<'_>, _: Operation, _: ResourceType) -> bool {
        false
    }
}
