//! The operation that each API needs on each resource, and the form of a refusal.
//!
//! A handler calls [`require`] and puts the error into the response where the row says. Rows follow Kafka.
//! ApiVersions, SASL, client metrics and the broker addresses in Metadata and DescribeCluster need no operation.

use strandline_protocol::{ApiKey, ErrorCode};
use strandline_security::{Operation, Resource, ResourceType};

use super::{Broker, RequestContext};

/// Why a read-only replica answers POLICY_VIOLATION.
pub const READ_ONLY: &str =
    "this broker is a read-only replica: send changes to the original cluster";

/// Where a refusal shows in the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The response as a whole carries the error.
    Whole,
    /// The entry of the resource carries it, or every entry where one resource covers all.
    Entry,
    /// Unnamed resources are left out; named ones carry the error.
    Hidden,
    /// A grant is sufficient; without it the other rows of the API decide.
    Sufficient,
    /// A part of the response is left empty.
    Partial,
}

/// One row: an access of an API.
#[derive(Debug, Clone, Copy)]
pub struct Access {
    pub api: ApiKey,
    pub operation: Operation,
    pub kind: ResourceType,
    /// The error that a refusal gives.
    pub error: ErrorCode,
    /// Where the error shows.
    pub refusal: Refusal,
    /// Whether tenants have such a resource of their own. They never get access to the brokers, which they share.
    pub is_of_tenant: bool,
}

const fn row(api: ApiKey, operation: Operation, kind: ResourceType, refusal: Refusal) -> Access {
    let error = match kind {
        ResourceType::Topic | ResourceType::Subject => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
    };
    let is_of_tenant = !matches!(kind, ResourceType::Cluster);
    Access { api, operation, kind, error, refusal, is_of_tenant }
}

impl Access {
    /// Whether an administrator changes something by it, which the audit log has to show.
    fn is_change(&self) -> bool {
        let is_change = matches!(
            self.operation,
            Operation::Create | Operation::Delete | Operation::Alter | Operation::AlterConfigs
        );
        (is_change && !NEVER_CHANGING.contains(&self.api)) || self.api == ApiKey::WriteTxnMarkers
    }
}

/// Administrative APIs that only tell what to do instead.
const NEVER_CHANGING: &[ApiKey] = &[
    ApiKey::AddRaftVoter,
    ApiKey::AlterReplicaLogDirs,
    ApiKey::RemoveRaftVoter,
    ApiKey::UnregisterController,
    ApiKey::UpdateFeatures,
];

/// APIs whose handlers call [`changed`] for what they have changed, which says more than the access. A test asks each of them. For
/// any other change the access itself goes to the audit log, so that no handler can forget it.
pub const AUDITED_BY_HANDLER: &[ApiKey] = &[
    ApiKey::AlterClientQuotas,
    ApiKey::AlterConfigs,
    ApiKey::AlterPartitionReassignments,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::AlterUserScramCredentials,
    ApiKey::CreateAcls,
    ApiKey::CreatePartitions,
    ApiKey::CreateTopics,
    ApiKey::DeleteAcls,
    ApiKey::DeleteGroups,
    ApiKey::DeleteRecords,
    ApiKey::DeleteShareGroupOffsets,
    ApiKey::DeleteTopics,
    ApiKey::ElectLeaders,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::Metadata,
    ApiKey::OffsetDelete,
    ApiKey::UnregisterBroker,
];

/// An access to the part of the cluster that belongs to the client's tenant.
const fn own(access: Access) -> Access {
    Access { is_of_tenant: true, ..access }
}

/// Every access of every advertised API.
pub static TABLE: &[Access] = {
    use ApiKey as A;
    use Operation as O;
    use Refusal::{Entry, Hidden, Partial, Sufficient, Whole};
    use ResourceType as R;
    &[
        row(A::Produce, O::Write, R::Topic, Entry),
        row(A::Produce, O::Write, R::TransactionalId, Entry),
        row(A::Fetch, O::Read, R::Topic, Entry),
        row(A::Fetch, O::ClusterAction, R::Cluster, Entry),
        row(A::ListOffsets, O::Describe, R::Topic, Entry),
        row(A::Metadata, O::Describe, R::Topic, Hidden),
        own(row(A::Metadata, O::Create, R::Cluster, Sufficient)),
        row(A::Metadata, O::Create, R::Topic, Entry),
        own(row(A::Metadata, O::Describe, R::Cluster, Partial)),
        row(A::OffsetCommit, O::Read, R::Group, Entry),
        row(A::OffsetCommit, O::Read, R::Topic, Entry),
        row(A::OffsetFetch, O::Describe, R::Group, Entry),
        row(A::OffsetFetch, O::Describe, R::Topic, Hidden),
        row(A::FindCoordinator, O::Describe, R::Group, Entry),
        row(A::FindCoordinator, O::Describe, R::TransactionalId, Entry),
        row(A::FindCoordinator, O::ClusterAction, R::Cluster, Entry),
        row(A::JoinGroup, O::Read, R::Group, Whole),
        row(A::Heartbeat, O::Read, R::Group, Whole),
        row(A::LeaveGroup, O::Read, R::Group, Whole),
        row(A::SyncGroup, O::Read, R::Group, Whole),
        row(A::DescribeGroups, O::Describe, R::Group, Entry),
        own(row(A::ListGroups, O::Describe, R::Cluster, Sufficient)),
        row(A::ListGroups, O::Describe, R::Group, Hidden),
        own(row(A::CreateTopics, O::Create, R::Cluster, Sufficient)),
        row(A::CreateTopics, O::Create, R::Topic, Entry),
        row(A::CreateTopics, O::DescribeConfigs, R::Topic, Partial),
        own(row(A::DeleteTopics, O::Delete, R::Cluster, Sufficient)),
        row(A::DeleteTopics, O::Delete, R::Topic, Entry),
        row(A::DeleteTopics, O::Describe, R::Topic, Entry),
        row(A::DeleteRecords, O::Delete, R::Topic, Entry),
        // The check of `strandline topic repair`, which deletes nothing.
        row(A::DeleteRecords, O::Read, R::Topic, Entry),
        own(row(A::InitProducerId, O::IdempotentWrite, R::Cluster, Sufficient)),
        // A principal that may write to any topic may do so idempotently.
        Access {
            error: ErrorCode::ClusterAuthorizationFailed,
            ..row(A::InitProducerId, O::Write, R::Topic, Whole)
        },
        row(A::InitProducerId, O::Write, R::TransactionalId, Whole),
        row(A::OffsetForLeaderEpoch, O::ClusterAction, R::Cluster, Sufficient),
        row(A::OffsetForLeaderEpoch, O::Describe, R::Topic, Entry),
        row(A::AddPartitionsToTxn, O::ClusterAction, R::Cluster, Whole),
        row(A::AddPartitionsToTxn, O::Write, R::TransactionalId, Entry),
        row(A::AddPartitionsToTxn, O::Write, R::Topic, Entry),
        row(A::AddOffsetsToTxn, O::Write, R::TransactionalId, Whole),
        row(A::AddOffsetsToTxn, O::Read, R::Group, Whole),
        row(A::EndTxn, O::Write, R::TransactionalId, Whole),
        row(A::WriteTxnMarkers, O::Alter, R::Cluster, Sufficient),
        row(A::WriteTxnMarkers, O::ClusterAction, R::Cluster, Entry),
        row(A::TxnOffsetCommit, O::Write, R::TransactionalId, Entry),
        row(A::TxnOffsetCommit, O::Read, R::Group, Entry),
        row(A::TxnOffsetCommit, O::Read, R::Topic, Entry),
        own(row(A::DescribeAcls, O::Describe, R::Cluster, Whole)),
        own(row(A::CreateAcls, O::Alter, R::Cluster, Entry)),
        own(row(A::DeleteAcls, O::Alter, R::Cluster, Entry)),
        row(A::DescribeConfigs, O::DescribeConfigs, R::Topic, Entry),
        row(A::DescribeConfigs, O::DescribeConfigs, R::Group, Entry),
        row(A::DescribeConfigs, O::DescribeConfigs, R::Cluster, Entry),
        row(A::AlterConfigs, O::AlterConfigs, R::Topic, Entry),
        row(A::AlterConfigs, O::AlterConfigs, R::Group, Entry),
        row(A::AlterConfigs, O::AlterConfigs, R::Cluster, Entry),
        row(A::DescribeLogDirs, O::Describe, R::Cluster, Whole),
        row(A::CreatePartitions, O::Alter, R::Topic, Entry),
        row(A::DeleteGroups, O::Delete, R::Group, Entry),
        row(A::ElectLeaders, O::Alter, R::Cluster, Entry),
        row(A::IncrementalAlterConfigs, O::AlterConfigs, R::Topic, Entry),
        row(A::IncrementalAlterConfigs, O::AlterConfigs, R::Group, Entry),
        row(A::IncrementalAlterConfigs, O::AlterConfigs, R::Cluster, Entry),
        // For the previews of deletions.
        own(row(A::IncrementalAlterConfigs, O::Delete, R::Cluster, Sufficient)),
        row(A::IncrementalAlterConfigs, O::Delete, R::Topic, Entry),
        row(A::IncrementalAlterConfigs, O::Describe, R::Topic, Partial),
        own(row(A::DescribeClientQuotas, O::DescribeConfigs, R::Cluster, Whole)),
        own(row(A::AlterClientQuotas, O::AlterConfigs, R::Cluster, Entry)),
        own(row(A::DescribeUserScramCredentials, O::Describe, R::Cluster, Whole)),
        own(row(A::AlterUserScramCredentials, O::Alter, R::Cluster, Entry)),
        row(A::AlterPartitionReassignments, O::Alter, R::Cluster, Entry),
        row(A::ListPartitionReassignments, O::Describe, R::Cluster, Whole),
        row(A::ConsumerGroupHeartbeat, O::Read, R::Group, Whole),
        row(A::ConsumerGroupHeartbeat, O::Describe, R::Topic, Whole),
        row(A::ConsumerGroupDescribe, O::Describe, R::Group, Entry),
        row(A::ConsumerGroupDescribe, O::Describe, R::Topic, Entry),
        row(A::ShareGroupHeartbeat, O::Read, R::Group, Whole),
        row(A::ShareGroupHeartbeat, O::Describe, R::Topic, Whole),
        row(A::ShareGroupDescribe, O::Describe, R::Group, Entry),
        row(A::ShareGroupDescribe, O::Describe, R::Topic, Entry),
        row(A::StreamsGroupHeartbeat, O::Read, R::Group, Whole),
        row(A::StreamsGroupHeartbeat, O::Describe, R::Topic, Whole),
        row(A::StreamsGroupDescribe, O::Describe, R::Group, Entry),
        row(A::StreamsGroupDescribe, O::Describe, R::Topic, Entry),
        row(A::StreamsGroupTopologyDescriptionUpdate, O::Read, R::Group, Whole),
        row(A::ShareFetch, O::Read, R::Group, Whole),
        row(A::ShareFetch, O::Read, R::Topic, Entry),
        row(A::ShareAcknowledge, O::Read, R::Group, Whole),
        row(A::ShareAcknowledge, O::Read, R::Topic, Entry),
        row(A::DescribeShareGroupOffsets, O::Describe, R::Group, Entry),
        row(A::DescribeShareGroupOffsets, O::Describe, R::Topic, Entry),
        row(A::AlterShareGroupOffsets, O::Read, R::Group, Whole),
        row(A::AlterShareGroupOffsets, O::Read, R::Topic, Entry),
        row(A::DeleteShareGroupOffsets, O::Delete, R::Group, Whole),
        row(A::DeleteShareGroupOffsets, O::Read, R::Topic, Entry),
        row(A::OffsetDelete, O::Delete, R::Group, Whole),
        row(A::OffsetDelete, O::Read, R::Topic, Entry),
        row(A::DescribeQuorum, O::Describe, R::Cluster, Whole),
        own(row(A::DescribeCluster, O::Describe, R::Cluster, Partial)),
        row(A::DescribeProducers, O::Read, R::Topic, Entry),
        row(A::UnregisterBroker, O::Alter, R::Cluster, Whole),
        row(A::DescribeTransactions, O::Describe, R::TransactionalId, Entry),
        row(A::DescribeTransactions, O::Describe, R::Topic, Hidden),
        row(A::ListTransactions, O::Describe, R::TransactionalId, Hidden),
        row(A::DescribeTopicPartitions, O::Describe, R::Topic, Hidden),
        row(A::AlterReplicaLogDirs, O::Alter, R::Cluster, Entry),
        row(A::UpdateFeatures, O::Alter, R::Cluster, Whole),
        row(A::ListConfigResources, O::DescribeConfigs, R::Cluster, Whole),
        row(A::AddRaftVoter, O::Alter, R::Cluster, Whole),
        row(A::RemoveRaftVoter, O::Alter, R::Cluster, Whole),
        row(A::UnregisterController, O::Alter, R::Cluster, Whole),
    ]
};

/// Checks an access of the request's API.
///
/// # Errors
/// The error of the row.
///
/// # Panics
/// In builds with debug assertions, if the table has no such row for the API.
pub fn require(
    broker: &Broker,
    context: &RequestContext,
    operation: Operation,
    resource: Resource<'_>,
) -> Result<(), ErrorCode> {
    let is_allowed = is_allowed(broker, context, operation, resource);
    if is_allowed { Ok(()) } else { Err(refused(broker, context, operation, resource)) }
}

/// Like [`require`], for accesses whose refusal is not an error.
pub fn is_allowed(
    broker: &Broker,
    context: &RequestContext,
    operation: Operation,
    resource: Resource<'_>,
) -> bool {
    let row = row_of(context, operation, resource.kind);
    let is_own = context.tenant.is_none() || row.is_some_and(|row| row.is_of_tenant);
    let is_allowed = is_own
        && !context.lacks_current_metadata()
        && !is_refused_by_replica(broker, operation, resource.kind)
        && (context.is_broker || broker.authorizer.check(context.caller(), operation, resource));
    if is_allowed
        && row.is_some_and(Access::is_change)
        && !AUDITED_BY_HANDLER.contains(&context.api_key)
    {
        changed(broker, context, resource, "");
    }
    is_allowed
}

/// Checks that the request's client may do `operation` to any resource of a kind.
///
/// # Errors
/// As [`require`].
///
/// # Panics
/// As [`require`].
pub fn require_any(
    broker: &Broker,
    context: &RequestContext,
    operation: Operation,
    kind: ResourceType,
) -> Result<(), ErrorCode> {
    if broker.authorizer.check_any(context.caller(), operation, kind) {
        return Ok(());
    }
    Err(refused(broker, context, operation, Resource { kind, name: "*" }))
}

/// A read-only replica has groups of its own. Everything else is the original's.
fn is_refused_by_replica(broker: &Broker, operation: Operation, kind: ResourceType) -> bool {
    use Operation::{Alter, AlterConfigs, Create, Delete, Write};
    let is_change = matches!(operation, Write | Create | Delete | Alter | AlterConfigs);
    broker.is_read_only && is_change && kind != ResourceType::Group
}

/// The error of a refusal, which goes to the audit log.
fn refused(
    broker: &Broker,
    context: &RequestContext,
    operation: Operation,
    resource: Resource<'_>,
) -> ErrorCode {
    if is_refused_by_replica(broker, operation, resource.kind) {
        return ErrorCode::PolicyViolation;
    }
    if !context.lacks_current_metadata() && context.freshness.misses() {
        broker.audit.denied(context.caller(), context.api_key, operation, resource);
    }
    let row = row_of(context, operation, resource.kind);
    context.missing(row.map_or(ErrorCode::ClusterAuthorizationFailed, |row| row.error))
}

fn row_of(
    context: &RequestContext,
    operation: Operation,
    kind: ResourceType,
) -> Option<&'static Access> {
    let api = context.api_key;
    let is_wanted =
        |row: &&Access| row.api == api && row.operation == operation && row.kind == kind;
    let row = TABLE.iter().find(is_wanted);
    debug_assert!(row.is_some(), "{api:?}: no row for {operation:?} of a {kind:?}");
    row
}

/// Records an administrative change in the audit log. `detail` names what else was changed, and may be empty.
pub fn changed(broker: &Broker, context: &RequestContext, resource: Resource<'_>, detail: &str) {
    broker.audit.changed(context.caller(), context.api_key, resource, detail);
}

/// The bit field of the operations that the request's principal may do to `resource`, as
/// Metadata, DescribeCluster, DescribeGroups and DescribeTopicPartitions report it.
pub fn authorized_operations(
    broker: &Broker,
    context: &RequestContext,
    resource: Resource<'_>,
) -> i32 {
    let allowed =
        |operation: &&Operation| broker.authorizer.check(context.caller(), **operation, resource);
    let operations = resource.kind.operations().iter().filter(allowed);
    operations.fold(0, |bits, operation| bits | 1 << operation.code())
}

/// The principal's operations on the cluster; none if it may not describe it.
pub fn cluster_operations(broker: &Broker, context: &RequestContext) -> i32 {
    match is_allowed(broker, context, Operation::Describe, Resource::CLUSTER) {
        true => authorized_operations(broker, context, Resource::CLUSTER),
        false => 0,
    }
}

/// Value of the field of authorized operations in a response that does not include them.
pub const OPERATIONS_OMITTED: i32 = i32::MIN;

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn no_access_is_declared_twice() {
        let mut seen = HashSet::new();
        for row in TABLE {
            assert!(seen.insert((row.api.code(), row.operation, row.kind)), "{row:?}");
            // Only a rule for all operations gives the right to delete in the cluster.
            let is_known = row.kind.operations().contains(&row.operation);
            assert!(is_known || row.operation == Operation::Delete, "{row:?}");
        }
    }
}
