//! From the bytes of a request to those of its response: decoding, dispatch, and one file per Kafka API.
//!
//! **Overview.** [`dispatch`] decodes a [request](request), calls the handler of its API and encodes the
//! response. [`served`] lists the APIs; ApiVersions advertises from it, and nothing else is accepted. A handler
//! takes a decoded request and returns a response in which errors stand where Kafka puts them; it never fails
//! as a whole. It reaches everything through [`Broker`], and [`RequestContext`] describes the client.
//!
//! To add an API: write its file with a `handle`, and give it a line in [`serve!`]; what else it needs
//! is in the table of `docs/ARCHITECTURE.md`. Produce and Fetch, which wait, are called by the dispatcher.

use std::ops::RangeInclusive;
use std::sync::Arc;

use strandline_protocol::ApiKey;
use strandline_protocol::messages;

mod acl_filter;
mod acl_warning;
pub mod add_offsets_to_txn;
pub mod add_partitions_to_txn;
pub mod alter_client_quotas;
pub mod alter_configs;
pub mod alter_partition_reassignments;
pub mod alter_replica_log_dirs;
pub mod alter_share_group_offsets;
pub mod alter_user_scram_credentials;
mod api_error;
pub mod api_versions;
pub mod authorization;
mod broker;
mod config_alteration;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
mod context;
pub mod create_acls;
pub mod create_delegation_token;
pub mod create_partitions;
pub mod create_topics;
mod delegation_token;
pub mod delete_acls;
pub mod delete_groups;
pub mod delete_records;
pub mod delete_share_group_offsets;
pub mod delete_topics;
mod deletion_preview;
pub mod describe_acls;
pub mod describe_client_quotas;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_delegation_token;
pub mod describe_groups;
pub mod describe_log_dirs;
pub mod describe_producers;
pub mod describe_quorum;
pub mod describe_share_group_offsets;
pub mod describe_topic_partitions;
pub mod describe_transactions;
pub mod describe_user_scram_credentials;
pub mod dispatch;
mod duplicates;
pub mod elect_leaders;
pub mod end_txn;
pub mod expire_delegation_token;
pub mod fetch;
pub mod find_coordinator;
mod forwarding;
pub mod heartbeat;
pub mod incremental_alter_configs;
pub mod init_producer_id;
pub mod join_group;
mod leader_change;
mod leader_hints;
mod leader_zones;
pub mod leave_group;
pub mod list_config_resources;
pub mod list_groups;
pub mod list_offsets;
pub mod list_partition_reassignments;
pub mod list_transactions;
mod listener;
mod manual_moves;
pub mod metadata;
mod metadata_freshness;
mod named_user;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod offset_for_leader_epoch;
mod partition_budget;
pub mod produce;
mod quota_entity;
pub(crate) mod reconnect;
pub mod renew_delegation_token;
pub mod request;
pub mod sasl_authenticate;
pub mod sasl_handshake;
pub mod share_acknowledge;
mod share_consumer;
pub mod share_fetch;
pub mod share_group_describe;
pub mod share_group_heartbeat;
mod share_repairs;
mod streams_groups;
pub mod sync_group;
mod telemetry;
mod topic_ref;
mod transactional_id;
pub mod txn_offset_commit;
pub mod unregister_broker;
pub mod update_features;
mod voter_changes;
pub mod write_txn_markers;

pub use authorization::READ_ONLY;
pub use broker::{Broker, BrokerParts};
pub use context::{RequestContext, Software};
use dispatch::{Reply, ResponseTo};
pub use forwarding::{Forwarding, Identity};
pub use listener::{AdvertisedAddress, Listener, SecurityProtocol};
pub use listener::{machine_name, secured, security_protocol};
use request::{Incoming, RequestError};
use streams_groups::{
    streams_group_describe, streams_group_heartbeat, streams_group_topology_description_update,
};
use telemetry::{get_telemetry_subscriptions, push_telemetry};
use voter_changes::{add_raft_voter, remove_raft_voter, unregister_controller};

/// Lists the APIs that are served, each with its module and request.
macro_rules! serve {
    ($($api:ident => $module:ident, $request:ident;)*) => {
        const SERVED: &[ApiKey] = &[ApiKey::Produce, ApiKey::Fetch, $(ApiKey::$api,)*];

        /// Decodes a request, lets its handler answer, and encodes the response.
        ///
        /// # Errors
        /// If the bytes are not a request of that API and version.
        pub(crate) async fn answer(
            broker: &Arc<Broker>,
            context: &RequestContext,
            incoming: &mut Incoming,
            to: &ResponseTo,
        ) -> Result<Reply, RequestError> {
            match incoming.api {
                $(ApiKey::$api => {
                    let request = incoming.decode::<messages::$request>().await?;
                    Ok(to.run(Box::pin($module::handle(broker, context, request))).await)
                })*
                other => Err(RequestError::UnknownApi { key: other.code() }),
            }
        }
    };
}

// The dispatcher calls Produce and Fetch itself.
serve! {
    AddRaftVoter => add_raft_voter, AddRaftVoterRequest;
    RemoveRaftVoter => remove_raft_voter, RemoveRaftVoterRequest;
    UnregisterController => unregister_controller, UnregisterControllerRequest;
    AlterReplicaLogDirs => alter_replica_log_dirs, AlterReplicaLogDirsRequest;
    ListConfigResources => list_config_resources, ListConfigResourcesRequest;
    UpdateFeatures => update_features, UpdateFeaturesRequest;
    AlterClientQuotas => alter_client_quotas, AlterClientQuotasRequest;
    AlterConfigs => alter_configs, AlterConfigsRequest;
    AlterShareGroupOffsets => alter_share_group_offsets, AlterShareGroupOffsetsRequest;
    AlterUserScramCredentials => alter_user_scram_credentials, AlterUserScramCredentialsRequest;
    AlterPartitionReassignments => alter_partition_reassignments, AlterPartitionReassignmentsRequest;
    ConsumerGroupDescribe => consumer_group_describe, ConsumerGroupDescribeRequest;
    ConsumerGroupHeartbeat => consumer_group_heartbeat, ConsumerGroupHeartbeatRequest;
    CreateAcls => create_acls, CreateAclsRequest;
    CreateDelegationToken => create_delegation_token, CreateDelegationTokenRequest;
    CreatePartitions => create_partitions, CreatePartitionsRequest;
    CreateTopics => create_topics, CreateTopicsRequest;
    DeleteAcls => delete_acls, DeleteAclsRequest;
    DeleteShareGroupOffsets => delete_share_group_offsets, DeleteShareGroupOffsetsRequest;
    DeleteTopics => delete_topics, DeleteTopicsRequest;
    DescribeAcls => describe_acls, DescribeAclsRequest;
    DescribeClientQuotas => describe_client_quotas, DescribeClientQuotasRequest;
    DescribeCluster => describe_cluster, DescribeClusterRequest;
    DescribeConfigs => describe_configs, DescribeConfigsRequest;
    DescribeDelegationToken => describe_delegation_token, DescribeDelegationTokenRequest;
    DescribeLogDirs => describe_log_dirs, DescribeLogDirsRequest;
    DescribeShareGroupOffsets => describe_share_group_offsets, DescribeShareGroupOffsetsRequest;
    DescribeTopicPartitions => describe_topic_partitions, DescribeTopicPartitionsRequest;
    ExpireDelegationToken => expire_delegation_token, ExpireDelegationTokenRequest;
    RenewDelegationToken => renew_delegation_token, RenewDelegationTokenRequest;
    DescribeUserScramCredentials =>
        describe_user_scram_credentials, DescribeUserScramCredentialsRequest;
    SaslHandshake => sasl_handshake, SaslHandshakeRequest;
    SaslAuthenticate => sasl_authenticate, SaslAuthenticateRequest;
    DescribeQuorum => describe_quorum, DescribeQuorumRequest;
    ElectLeaders => elect_leaders, ElectLeadersRequest;
    IncrementalAlterConfigs => incremental_alter_configs, IncrementalAlterConfigsRequest;
    ListPartitionReassignments => list_partition_reassignments, ListPartitionReassignmentsRequest;
    ListOffsets => list_offsets, ListOffsetsRequest;
    Metadata => metadata, MetadataRequest;
    OffsetCommit => offset_commit, OffsetCommitRequest;
    OffsetFetch => offset_fetch, OffsetFetchRequest;
    FindCoordinator => find_coordinator, FindCoordinatorRequest;
    JoinGroup => join_group, JoinGroupRequest;
    Heartbeat => heartbeat, HeartbeatRequest;
    LeaveGroup => leave_group, LeaveGroupRequest;
    SyncGroup => sync_group, SyncGroupRequest;
    DescribeGroups => describe_groups, DescribeGroupsRequest;
    ListGroups => list_groups, ListGroupsRequest;
    ShareAcknowledge => share_acknowledge, ShareAcknowledgeRequest;
    ShareFetch => share_fetch, ShareFetchRequest;
    ShareGroupDescribe => share_group_describe, ShareGroupDescribeRequest;
    ShareGroupHeartbeat => share_group_heartbeat, ShareGroupHeartbeatRequest;
    StreamsGroupDescribe => streams_group_describe, StreamsGroupDescribeRequest;
    StreamsGroupHeartbeat => streams_group_heartbeat, StreamsGroupHeartbeatRequest;
    StreamsGroupTopologyDescriptionUpdate =>
        streams_group_topology_description_update, StreamsGroupTopologyDescriptionUpdateRequest;
    GetTelemetrySubscriptions => get_telemetry_subscriptions, GetTelemetrySubscriptionsRequest;
    PushTelemetry => push_telemetry, PushTelemetryRequest;
    ApiVersions => api_versions, ApiVersionsRequest;
    DeleteRecords => delete_records, DeleteRecordsRequest;
    DeleteGroups => delete_groups, DeleteGroupsRequest;
    OffsetDelete => offset_delete, OffsetDeleteRequest;
    InitProducerId => init_producer_id, InitProducerIdRequest;
    AddPartitionsToTxn => add_partitions_to_txn, AddPartitionsToTxnRequest;
    AddOffsetsToTxn => add_offsets_to_txn, AddOffsetsToTxnRequest;
    EndTxn => end_txn, EndTxnRequest;
    TxnOffsetCommit => txn_offset_commit, TxnOffsetCommitRequest;
    WriteTxnMarkers => write_txn_markers, WriteTxnMarkersRequest;
    DescribeProducers => describe_producers, DescribeProducersRequest;
    DescribeTransactions => describe_transactions, DescribeTransactionsRequest;
    ListTransactions => list_transactions, ListTransactionsRequest;
    UnregisterBroker => unregister_broker, UnregisterBrokerRequest;
    OffsetForLeaderEpoch => offset_for_leader_epoch, OffsetForLeaderEpochRequest;
}

/// The APIs that this broker serves, in the order of their keys.
pub fn served() -> impl Iterator<Item = ApiKey> {
    let mut keys = SERVED.to_vec();
    keys.sort_unstable_by_key(|api| api.code());
    keys.into_iter()
}

pub fn is_served(api: ApiKey) -> bool {
    SERVED.contains(&api)
}

/// The advertised versions of `api`.
pub fn advertised(api: ApiKey) -> RangeInclusive<i16> {
    match api {
        // KAFKA-18659: clients send uncompressed batches to a broker without version 0.
        ApiKey::Produce => 0..=*api.versions().end(),
        // Version 6 is not stable in Kafka (KIP-939).
        ApiKey::InitProducerId => 0..=5,
        _ => api.versions(),
    }
}

/// Whether `version` of `api` is advertised and can be decoded.
pub fn accepts(api: ApiKey, version: i16) -> bool {
    advertised(api).contains(&version) && api.versions().contains(&version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_those_of_kafka() {
        assert_eq!(advertised(ApiKey::Produce), 0..=13);
        assert!(!accepts(ApiKey::Produce, 2) && accepts(ApiKey::Produce, 3));
        assert_eq!(advertised(ApiKey::Fetch), 4..=18);
        assert_eq!(advertised(ApiKey::ListOffsets), 1..=11);
        assert_eq!(advertised(ApiKey::ApiVersions), 0..=5);
        assert!(!accepts(ApiKey::InitProducerId, 6));
        assert!(served().is_sorted_by_key(ApiKey::code));
    }
}
