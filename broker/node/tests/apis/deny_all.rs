//! Every advertised API in every version under an authorizer that denies everything: Kafka's authorization
//! error, no effect, and no hint whether the resource exists.
//!
//! Each API gets a request about existing and one about missing resources; the responses must differ in the
//! names only. Topic ids are exempt: nobody guesses 122 random bits.

use std::sync::Arc;

use strandline_broker::api;
use strandline_protocol::codec::{Records, Request, StrBytes};
use strandline_protocol::messages::*;
use strandline_protocol::{ApiKey, ErrorCode, Uuid};
use strandline_resources::random_id;
use strandline_security::DenyAll;

use crate::fixture::{Node, one_record};

/// Errors of a refusal.
const REFUSALS: [ErrorCode; 5] = [
    ErrorCode::TopicAuthorizationFailed,
    ErrorCode::GroupAuthorizationFailed,
    ErrorCode::ClusterAuthorizationFailed,
    ErrorCode::TransactionalIdAuthorizationFailed,
    ErrorCode::DelegationTokenRequestNotAllowed,
];

/// APIs that respond without an error: their content is public, or the refused part is left out.
fn is_open(api: ApiKey, version: i16) -> bool {
    // Versions before 3 can only leave the directories out.
    if api == ApiKey::DescribeLogDirs {
        return version < 3;
    }
    matches!(
        api,
        ApiKey::ApiVersions
            | ApiKey::DescribeCluster
            | ApiKey::ListGroups
            | ApiKey::ListTransactions
    )
}

/// The resources of a request.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) topic: StrBytes,
    pub(super) topic_id: Uuid,
    pub(super) group: StrBytes,
}

/// Names of one length, so that responses have the same size.
const EXISTING: (&str, &str) = ("topic-that-is", "group-that-is");
const MISSING: (&str, &str) = ("topic-that-no", "group-that-no");

#[tokio::test(flavor = "multi_thread")]
async fn every_api_refuses_without_a_hint() {
    refuses_everything(Node::start(Arc::new(DenyAll), &[]).await).await;
}

/// With authorization on and no rule, nobody may do anything.
#[tokio::test(flavor = "multi_thread")]
async fn every_api_refuses_without_a_rule() {
    refuses_everything(Node::configured(&["authorizer.class.name=acl"]).await).await;
}

async fn refuses_everything(node: Node) {
    let topic_id = node.create_topic(EXISTING.0, 1).await;
    let broker = node.broker();
    let target = |(topic, group): (&str, &str), topic_id| Target {
        topic: StrBytes::from(topic),
        topic_id,
        group: StrBytes::from(group),
    };
    let existing = target(EXISTING, topic_id);
    let missing = target(MISSING, random_id());
    let before = broker.metadata.applied_index();
    for api in api::served().filter(has_access) {
        for version in api.versions().filter(|version| api::accepts(api, *version)) {
            let there = answer(&node, api, version, &existing).await;
            let absent = answer(&node, api, version, &missing).await;
            let what = format!("{api:?} version {version}: {there}");
            let codes = codes(&there);
            let unknown_id = ErrorCode::UnknownTopicId.code();
            let refused = |code: &i16| {
                REFUSALS.iter().any(|refusal| refusal.code() == *code) || *code == unknown_id
            };
            let errors: Vec<_> = codes.iter().copied().filter(|code| *code != 0).collect();
            assert!(errors.iter().all(refused), "{what}");
            assert_eq!(errors.is_empty(), is_open(api, version), "{what}");
            if api == ApiKey::DescribeCluster {
                assert!(there.contains("cluster_authorized_operations: 0"), "{what}");
            }
            if !by_id(api, version) {
                let renamed = there.replace(EXISTING.0, MISSING.0).replace(EXISTING.1, MISSING.1);
                assert_eq!(renamed, absent, "{api:?} version {version} tells them apart");
            }
        }
    }
    assert_eq!(broker.metadata.applied_index(), before, "something had an effect");
    let tp = strandline_protocol::TopicPartition { topic_id, partition: 0 };
    let log = broker.journal.log(&tp).unwrap();
    assert_eq!(log.log_end_offset(), 0, "something was written");
    node.stop().await;
}

/// Transactional ids are refused, too.
#[tokio::test(flavor = "multi_thread")]
async fn transactional_ids_are_refused() {
    let node = Node::start(Arc::new(DenyAll), &[]).await;
    let id = StrBytes::from("transactional");
    let refusal = ErrorCode::TransactionalIdAuthorizationFailed.code();
    for version in 0..=5 {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.clone()),
            transaction_timeout_ms: 1000,
            ..Default::default()
        };
        assert_eq!(node.ask(version, &request).await.error_code, refusal);
    }
    let find = FindCoordinatorRequest { key: id.clone(), key_type: 1, ..Default::default() };
    assert_eq!(node.ask(1, &find).await.error_code, refusal);
    let find =
        FindCoordinatorRequest { coordinator_keys: vec![id], key_type: 1, ..Default::default() };
    assert_eq!(node.ask(6, &find).await.coordinators[0].error_code, refusal);
    node.stop().await;
}

/// Whether an API is about something that the client may or may not use. Before SASL there is no client yet, and every client
/// may push its own metrics.
pub(super) fn has_access(api: &ApiKey) -> bool {
    !matches!(
        api,
        ApiKey::SaslHandshake
            | ApiKey::SaslAuthenticate
            | ApiKey::GetTelemetrySubscriptions
            | ApiKey::PushTelemetry
    )
}

fn by_id(api: ApiKey, version: i16) -> bool {
    match api {
        ApiKey::Produce | ApiKey::Fetch => version >= 13,
        ApiKey::OffsetCommit | ApiKey::OffsetFetch => version >= 10,
        ApiKey::TxnOffsetCommit => version >= 6,
        _ => false,
    }
}

/// The numbers after every `error_code` of a response.
pub(super) fn codes(response: &str) -> Vec<i16> {
    let number = |rest: &str| {
        let end = rest.find(|c: char| c != '-' && !c.is_ascii_digit()).unwrap_or(rest.len());
        rest[..end].parse().unwrap()
    };
    response.split("error_code: ").skip(1).map(number).collect()
}

async fn ask<R>(node: &Node, version: i16, request: R) -> String
where
    R: Request,
    R::Response: std::fmt::Debug,
{
    let response = node.ask(version, &request).await;
    format!("{response:?}")
}

#[expect(clippy::too_many_lines, reason = "one request for each API")]
pub(super) async fn answer(node: &Node, api: ApiKey, v: i16, target: &Target) -> String {
    let Target { topic, topic_id, group } = target.clone();
    let name = topic;
    match api {
        ApiKey::Produce => {
            use produce_request::{PartitionProduceData, TopicProduceData};
            let records = Some(Records::from(one_record()));
            let partition_data = vec![PartitionProduceData { index: 0, records }];
            let topic_data = vec![TopicProduceData { name, topic_id, partition_data }];
            ask(
                node,
                v,
                ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() },
            )
            .await
        }
        ApiKey::Fetch => {
            use fetch_request::{FetchPartition, FetchTopic};
            let partitions =
                vec![FetchPartition { partition_max_bytes: 1000, ..Default::default() }];
            let topics = vec![FetchTopic { topic: name, topic_id, partitions }];
            ask(
                node,
                v,
                FetchRequest { max_wait_ms: 10_000, min_bytes: 1, topics, ..Default::default() },
            )
            .await
        }
        ApiKey::ListOffsets => {
            use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
            let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
            let topics = vec![ListOffsetsTopic { name, partitions }];
            ask(node, v, ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }).await
        }
        ApiKey::Metadata => {
            use metadata_request::MetadataRequestTopic;
            let topics =
                Some(vec![MetadataRequestTopic { name: Some(name), ..Default::default() }]);
            ask(node, v, MetadataRequest { topics, ..Default::default() }).await
        }
        ApiKey::OffsetCommit => {
            use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
            let partitions =
                vec![OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() }];
            let topics = vec![OffsetCommitRequestTopic { name, topic_id, partitions }];
            ask(node, v, OffsetCommitRequest { group_id: group, topics, ..Default::default() })
                .await
        }
        ApiKey::OffsetFetch => {
            use offset_fetch_request::{
                OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
            };
            let request = if v < 8 {
                let topics =
                    Some(vec![OffsetFetchRequestTopic { name, partition_indexes: vec![0] }]);
                OffsetFetchRequest { group_id: group, topics, ..Default::default() }
            } else {
                let topics = Some(vec![OffsetFetchRequestTopics {
                    name,
                    topic_id,
                    partition_indexes: vec![0],
                }]);
                let groups =
                    vec![OffsetFetchRequestGroup { group_id: group, topics, ..Default::default() }];
                OffsetFetchRequest { groups, ..Default::default() }
            };
            ask(node, v, request).await
        }
        ApiKey::FindCoordinator => {
            let request = if v < 4 {
                FindCoordinatorRequest { key: group, ..Default::default() }
            } else {
                FindCoordinatorRequest { coordinator_keys: vec![group], ..Default::default() }
            };
            ask(node, v, request).await
        }
        ApiKey::JoinGroup => {
            use join_group_request::JoinGroupRequestProtocol;
            let protocols =
                vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }];
            let request = JoinGroupRequest {
                group_id: group,
                session_timeout_ms: 10_000,
                protocol_type: "consumer".into(),
                protocols,
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::Heartbeat => {
            ask(node, v, HeartbeatRequest { group_id: group, ..Default::default() }).await
        }
        ApiKey::LeaveGroup => {
            use leave_group_request::MemberIdentity;
            let member_id = StrBytes::from("m");
            let request = if v < 3 {
                LeaveGroupRequest { group_id: group, member_id, ..Default::default() }
            } else {
                let members = vec![MemberIdentity { member_id, ..Default::default() }];
                LeaveGroupRequest { group_id: group, members, ..Default::default() }
            };
            ask(node, v, request).await
        }
        ApiKey::SyncGroup => {
            ask(node, v, SyncGroupRequest { group_id: group, ..Default::default() }).await
        }
        ApiKey::ConsumerGroupHeartbeat => {
            let request = ConsumerGroupHeartbeatRequest {
                group_id: group,
                member_id: "m".into(),
                rebalance_timeout_ms: 1000,
                subscribed_topic_names: Some(vec![name]),
                topic_partitions: Some(Vec::new()),
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::ShareGroupHeartbeat => {
            let request = ShareGroupHeartbeatRequest {
                group_id: group,
                member_id: "m".into(),
                subscribed_topic_names: Some(vec![name]),
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::ShareGroupDescribe => {
            let request =
                ShareGroupDescribeRequest { group_ids: vec![group], ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::ShareFetch => {
            let member_id = Some("m".into());
            let request =
                ShareFetchRequest { group_id: Some(group), member_id, ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::ShareAcknowledge => {
            let member_id = Some("m".into());
            let request =
                ShareAcknowledgeRequest { group_id: Some(group), member_id, ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::DescribeShareGroupOffsets => {
            use describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
            let groups =
                vec![DescribeShareGroupOffsetsRequestGroup { group_id: group, topics: None }];
            ask(node, v, DescribeShareGroupOffsetsRequest { groups }).await
        }
        ApiKey::AlterShareGroupOffsets => {
            ask(node, v, AlterShareGroupOffsetsRequest { group_id: group, ..Default::default() })
                .await
        }
        ApiKey::DeleteShareGroupOffsets => {
            ask(node, v, DeleteShareGroupOffsetsRequest { group_id: group, ..Default::default() })
                .await
        }
        ApiKey::StreamsGroupHeartbeat => {
            let request = StreamsGroupHeartbeatRequest {
                group_id: group,
                member_id: "m".into(),
                member_epoch: 1,
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::StreamsGroupDescribe => {
            ask(
                node,
                v,
                StreamsGroupDescribeRequest { group_ids: vec![group], ..Default::default() },
            )
            .await
        }
        ApiKey::StreamsGroupTopologyDescriptionUpdate => {
            let request = StreamsGroupTopologyDescriptionUpdateRequest {
                group_id: group,
                member_id: "m".into(),
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::ConsumerGroupDescribe => {
            let request =
                ConsumerGroupDescribeRequest { group_ids: vec![group], ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::DescribeGroups => {
            ask(node, v, DescribeGroupsRequest { groups: vec![group], ..Default::default() }).await
        }
        ApiKey::ListGroups => ask(node, v, ListGroupsRequest::default()).await,
        ApiKey::ApiVersions => {
            let request = ApiVersionsRequest {
                client_software_name: "test".into(),
                client_software_version: "1".into(),
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::CreateTopics => {
            use create_topics_request::CreatableTopic;
            let topic = CreatableTopic {
                name,
                num_partitions: 1,
                replication_factor: 1,
                ..Default::default()
            };
            ask(node, v, CreateTopicsRequest { topics: vec![topic], ..Default::default() }).await
        }
        ApiKey::DeleteTopics => {
            use delete_topics_request::DeleteTopicState;
            let request = if v < 6 {
                DeleteTopicsRequest { topic_names: vec![name], ..Default::default() }
            } else {
                let topic = DeleteTopicState { name: Some(name), ..Default::default() };
                DeleteTopicsRequest { topics: vec![topic], ..Default::default() }
            };
            ask(node, v, DeleteTopicsRequest { timeout_ms: 30_000, ..request }).await
        }
        ApiKey::DeleteRecords => {
            use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
            let partitions = vec![DeleteRecordsPartition { offset: -1, ..Default::default() }];
            let topics = vec![DeleteRecordsTopic { name, partitions }];
            ask(node, v, DeleteRecordsRequest { topics, timeout_ms: 30_000 }).await
        }
        ApiKey::InitProducerId => {
            ask(
                node,
                v,
                InitProducerIdRequest {
                    transactional_id: None,
                    transaction_timeout_ms: 1000,
                    ..Default::default()
                },
            )
            .await
        }
        ApiKey::AddPartitionsToTxn => {
            use add_partitions_to_txn_request::{
                AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
            };
            let topics = vec![AddPartitionsToTxnTopic { name, partitions: vec![0] }];
            let request = if v < 4 {
                AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: group,
                    v3_and_below_topics: topics,
                    ..Default::default()
                }
            } else {
                let transaction = AddPartitionsToTxnTransaction {
                    transactional_id: group,
                    topics,
                    ..Default::default()
                };
                AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() }
            };
            ask(node, v, request).await
        }
        ApiKey::AddOffsetsToTxn => {
            let (transactional_id, group_id) = (group.clone(), group);
            let request =
                AddOffsetsToTxnRequest { transactional_id, group_id, ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::EndTxn => {
            ask(node, v, EndTxnRequest { transactional_id: group, ..Default::default() }).await
        }
        ApiKey::TxnOffsetCommit => {
            use txn_offset_commit_request::{
                TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
            };
            let partitions = vec![TxnOffsetCommitRequestPartition::default()];
            let topics = vec![TxnOffsetCommitRequestTopic { name, topic_id, partitions }];
            let (transactional_id, group_id) = (group.clone(), group);
            let request =
                TxnOffsetCommitRequest { transactional_id, group_id, topics, ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::WriteTxnMarkers => {
            use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
            let topics = vec![WritableTxnMarkerTopic { name, partition_indexes: vec![0] }];
            let markers = vec![WritableTxnMarker { topics, ..Default::default() }];
            ask(node, v, WriteTxnMarkersRequest { markers }).await
        }
        ApiKey::DescribeProducers => {
            use describe_producers_request::TopicRequest;
            let topics = vec![TopicRequest { name, partition_indexes: vec![0] }];
            ask(node, v, DescribeProducersRequest { topics }).await
        }
        ApiKey::DescribeTransactions => {
            ask(node, v, DescribeTransactionsRequest { transactional_ids: vec![group] }).await
        }
        ApiKey::ListTransactions => ask(node, v, ListTransactionsRequest::default()).await,
        ApiKey::OffsetForLeaderEpoch => {
            use offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
            let partitions = vec![OffsetForLeaderPartition::default()];
            let topics = vec![OffsetForLeaderTopic { topic: name, partitions }];
            ask(node, v, OffsetForLeaderEpochRequest { topics, ..Default::default() }).await
        }
        ApiKey::UnregisterBroker => ask(node, v, UnregisterBrokerRequest::default()).await,
        ApiKey::DescribeAcls => ask(node, v, DescribeAclsRequest::default()).await,
        ApiKey::CreateAcls => {
            let creation =
                create_acls_request::AclCreation { resource_name: name, ..Default::default() };
            ask(node, v, CreateAclsRequest { creations: vec![creation] }).await
        }
        ApiKey::DeleteAcls => {
            let filter = delete_acls_request::DeleteAclsFilter::default();
            ask(node, v, DeleteAclsRequest { filters: vec![filter] }).await
        }
        ApiKey::DescribeClientQuotas => ask(node, v, DescribeClientQuotasRequest::default()).await,
        ApiKey::AlterClientQuotas => {
            let entry = alter_client_quotas_request::EntryData::default();
            ask(node, v, AlterClientQuotasRequest { entries: vec![entry], validate_only: false })
                .await
        }
        ApiKey::CreateDelegationToken => {
            ask(node, v, CreateDelegationTokenRequest::default()).await
        }
        ApiKey::RenewDelegationToken => ask(node, v, RenewDelegationTokenRequest::default()).await,
        ApiKey::ExpireDelegationToken => {
            ask(node, v, ExpireDelegationTokenRequest::default()).await
        }
        ApiKey::DescribeDelegationToken => {
            ask(node, v, DescribeDelegationTokenRequest::default()).await
        }
        ApiKey::DescribeConfigs => {
            use describe_configs_request::DescribeConfigsResource;
            let resource = |resource_type, resource_name| DescribeConfigsResource {
                resource_type,
                resource_name,
                ..Default::default()
            };
            let own = StrBytes::from("1");
            let resources = vec![
                resource(2, name),
                resource(4, own.clone()),
                resource(8, own),
                resource(32, group),
            ];
            ask(node, v, DescribeConfigsRequest { resources, ..Default::default() }).await
        }
        ApiKey::IncrementalAlterConfigs => {
            use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
            let resource =
                |resource_type, resource_name, config: &str, value: &str| AlterConfigsResource {
                    resource_type,
                    resource_name,
                    configs: vec![AlterableConfig {
                        name: config.into(),
                        value: Some(value.into()),
                        ..Default::default()
                    }],
                };
            let resources = vec![
                resource(2, name, "retention.ms", "7"),
                resource(4, StrBytes::from(""), "message.max.bytes", "7"),
                resource(32, group, "share.session.timeout.ms", "50000"),
            ];
            ask(node, v, IncrementalAlterConfigsRequest { resources, ..Default::default() }).await
        }
        ApiKey::AlterConfigs => {
            use alter_configs_request::{AlterConfigsResource, AlterableConfig};
            let resource = |resource_type, resource_name, config: &str| AlterConfigsResource {
                resource_type,
                resource_name,
                configs: vec![AlterableConfig { name: config.into(), value: Some("7".into()) }],
            };
            let resources = vec![
                resource(2, name, "retention.ms"),
                resource(4, StrBytes::from(""), "message.max.bytes"),
                resource(32, group, "share.session.timeout.ms"),
            ];
            let request = AlterConfigsRequest { resources, ..Default::default() };
            ask(node, v, request).await
        }
        ApiKey::DescribeUserScramCredentials => {
            let users = Some(vec![describe_user_scram_credentials_request::UserName { name }]);
            ask(node, v, DescribeUserScramCredentialsRequest { users }).await
        }
        ApiKey::AlterUserScramCredentials => {
            let deletion = alter_user_scram_credentials_request::ScramCredentialDeletion {
                name,
                mechanism: 1,
            };
            let deletions = vec![deletion];
            ask(node, v, AlterUserScramCredentialsRequest { deletions, upsertions: vec![] }).await
        }
        ApiKey::DescribeLogDirs => ask(node, v, DescribeLogDirsRequest::default()).await,
        ApiKey::DescribeQuorum => ask(node, v, DescribeQuorumRequest::default()).await,
        ApiKey::CreatePartitions => {
            use create_partitions_request::CreatePartitionsTopic;
            let topics = vec![CreatePartitionsTopic { name, count: 5, ..Default::default() }];
            ask(
                node,
                v,
                CreatePartitionsRequest { topics, timeout_ms: 30_000, ..Default::default() },
            )
            .await
        }
        ApiKey::DeleteGroups => {
            ask(node, v, DeleteGroupsRequest { groups_names: vec![group] }).await
        }
        ApiKey::AlterPartitionReassignments => {
            use alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
            let partitions = vec![ReassignablePartition::default()];
            let topics = vec![ReassignableTopic { name, partitions }];
            ask(node, v, AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await
        }
        ApiKey::ElectLeaders => {
            use elect_leaders_request::TopicPartitions;
            let topic_partitions = Some(vec![TopicPartitions { topic: name, partitions: vec![0] }]);
            ask(node, v, ElectLeadersRequest { topic_partitions, ..Default::default() }).await
        }
        ApiKey::ListPartitionReassignments => {
            ask(node, v, ListPartitionReassignmentsRequest::default()).await
        }
        ApiKey::OffsetDelete => {
            use offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
            let partitions = vec![OffsetDeleteRequestPartition::default()];
            let topics = vec![OffsetDeleteRequestTopic { name, partitions }];
            ask(node, v, OffsetDeleteRequest { group_id: group, topics }).await
        }
        ApiKey::DescribeCluster => {
            let request = DescribeClusterRequest {
                include_cluster_authorized_operations: true,
                ..Default::default()
            };
            ask(node, v, request).await
        }
        ApiKey::DescribeTopicPartitions => {
            use describe_topic_partitions_request::TopicRequest;
            let topics = vec![TopicRequest { name }];
            ask(node, v, DescribeTopicPartitionsRequest { topics, ..Default::default() }).await
        }
        ApiKey::AlterReplicaLogDirs => {
            use alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
            let topics = vec![AlterReplicaLogDirTopic { name, partitions: vec![0] }];
            let dirs = vec![AlterReplicaLogDir { path: "/".into(), topics }];
            ask(node, v, AlterReplicaLogDirsRequest { dirs }).await
        }
        ApiKey::UpdateFeatures => ask(node, v, UpdateFeaturesRequest::default()).await,
        ApiKey::ListConfigResources => ask(node, v, ListConfigResourcesRequest::default()).await,
        ApiKey::AddRaftVoter => ask(node, v, AddRaftVoterRequest::default()).await,
        ApiKey::RemoveRaftVoter => ask(node, v, RemoveRaftVoterRequest::default()).await,
        ApiKey::UnregisterController => ask(node, v, UnregisterControllerRequest::default()).await,
        other => panic!("{other:?} is served: ask it about {topic_id:?} here"),
    }
}
