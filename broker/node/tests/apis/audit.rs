//! Every API by which an administrator changes something leaves a line in the audit log.

use std::collections::BTreeSet;
use std::path::Path;

use strandline_broker::api::authorization::AUDITED_BY_HANDLER;
use strandline_protocol::ApiKey;
use strandline_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use strandline_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use strandline_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use strandline_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use strandline_protocol::messages::create_acls_request::AclCreation;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::delete_acls_request::DeleteAclsFilter;
use strandline_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::*;

use crate::deny_all::{Target, answer};
use crate::fixture::Node;

const ADMIN: &str = "admin";

/// A single broker has nobody else to elect or forget.
const NEED_OTHERS: [ApiKey; 2] = [ApiKey::ElectLeaders, ApiKey::UnregisterBroker];

/// APIs and details of all changes in an audit log.
fn changes(path: &Path) -> Vec<(String, String)> {
    let text = std::fs::read_to_string(path).unwrap();
    let events = text.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let changes = events.filter(|event| event["event"] == "change");
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    changes.map(|event| (text(&event["api"]), text(&event["detail"]))).collect()
}

/// Makes a change that the general requests of [`answer`] do not make. Answers whether there is one.
async fn change(node: &Node, api: ApiKey, topic: &str) -> bool {
    match api {
        ApiKey::AlterClientQuotas => {
            let entity = vec![EntityData { entity_type: "user".into(), entity_name: None }];
            let op = OpData { key: "producer_byte_rate".into(), value: 9e9, remove: false };
            let entries = vec![EntryData { entity, ops: vec![op] }];
            node.ask(1, &AlterClientQuotasRequest { entries, validate_only: false }).await;
        }
        ApiKey::AlterPartitionReassignments => {
            let partition = ReassignablePartition { partition_index: 0, replicas: Some(vec![1]) };
            let topics =
                vec![ReassignableTopic { name: topic.into(), partitions: vec![partition] }];
            let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
            node.ask(0, &request).await;
        }
        ApiKey::AlterShareGroupOffsets | ApiKey::DeleteShareGroupOffsets => {
            let partition =
                AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset: 0 };
            let topics = vec![AlterShareGroupOffsetsRequestTopic {
                topic_name: topic.into(),
                partitions: vec![partition],
            }];
            let request = AlterShareGroupOffsetsRequest { group_id: "share".into(), topics };
            let altered = node.ask(0, &request).await;
            assert_eq!(altered.error_code, 0, "{altered:?}");
            if api == ApiKey::DeleteShareGroupOffsets {
                let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: topic.into() }];
                let request = DeleteShareGroupOffsetsRequest { group_id: "share".into(), topics };
                let deleted = node.ask(0, &request).await;
                assert_eq!(deleted.error_code, 0, "{deleted:?}");
            }
        }
        ApiKey::AlterUserScramCredentials => {
            let upsertion = ScramCredentialUpsertion {
                name: "bob".into(),
                mechanism: 1,
                iterations: 4_096,
                salt: vec![1].into(),
                salted_password: vec![1; 32].into(),
            };
            let upsertions = vec![upsertion];
            node.ask(0, &AlterUserScramCredentialsRequest { deletions: vec![], upsertions }).await;
        }
        ApiKey::CreatePartitions => {
            let topic = CreatePartitionsTopic { name: topic.into(), count: 5, assignments: None };
            let request = CreatePartitionsRequest { topics: vec![topic], ..Default::default() };
            node.ask(3, &request).await;
        }
        ApiKey::CreateAcls => {
            let creation = AclCreation {
                resource_type: 2,
                resource_name: topic.into(),
                resource_pattern_type: 3,
                principal: "User:bob".into(),
                host: "*".into(),
                operation: 3,
                permission_type: 3,
            };
            node.ask(3, &CreateAclsRequest { creations: vec![creation] }).await;
        }
        ApiKey::DeleteAcls => {
            let filter = DeleteAclsFilter {
                resource_type_filter: 1,
                resource_name_filter: None,
                pattern_type_filter: 1,
                principal_filter: None,
                host_filter: None,
                operation: 1,
                permission_type: 1,
            };
            node.ask(3, &DeleteAclsRequest { filters: vec![filter] }).await;
        }
        _ => return false,
    }
    true
}

async fn commit(node: &Node, group: &str, topic: &str) {
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics =
        vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
    let committed = node.ask(9, &request).await;
    assert_eq!(committed.topics[0].partitions[0].error_code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_change_is_in_the_audit_log() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let audit = format!("audit.file={}", path.display());
    let settings = ["authorizer.class.name=acl", "super.users=User:admin", &audit];
    let mut node = Node::configured(&settings).await;
    node.log_in(ADMIN);
    let asked = AUDITED_BY_HANDLER.iter().copied().filter(|api| !NEED_OTHERS.contains(api));
    for (number, api) in asked.clone().enumerate() {
        let (topic, group) = (format!("topic-{number}"), format!("group-{number}"));
        let creates = matches!(api, ApiKey::CreateTopics | ApiKey::Metadata);
        let topic_id = match creates {
            true => Default::default(),
            false => node.create_topic(&topic, 1).await,
        };
        if matches!(api, ApiKey::DeleteGroups | ApiKey::OffsetDelete) {
            commit(&node, &group, &topic).await;
        }
        if !change(&node, api, &topic).await {
            let version = *api.versions().end();
            let target = Target { topic: topic.into(), topic_id, group: group.into() };
            answer(&node, api, version, &target).await;
        }
    }
    node.stop().await;
    let changes = changes(&path);
    let found: BTreeSet<_> = changes.iter().map(|(api, _)| api.as_str()).collect();
    let missing: Vec<_> = asked.map(ApiKey::name).filter(|name| !found.contains(name)).collect();
    assert!(missing.is_empty(), "no line for {missing:?}: {changes:?}");
    let moved = changes.iter().find(|(api, _)| api == "AlterPartitionReassignments").unwrap();
    assert_eq!(moved.1, "partition 0 to brokers 1");
}

/// Goal: events for a topic that does not exist are counted, and written as soon as it does.
#[tokio::test(flavor = "multi_thread")]
async fn events_wait_for_the_topic() {
    let node = Node::configured(&["audit.topic=audit"]).await;
    let metric = |name: &str| {
        let text = node.broker().metrics.encode();
        let line = text.lines().find(|line| line.starts_with(name)).unwrap().to_owned();
        line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()
    };
    let waiting = "strandline_audit_events_waiting{destination=\"topic\"}";
    let written = "strandline_audit_events_total{destination=\"topic\"}";
    let target = Target { topic: "t".into(), topic_id: Default::default(), group: "g".into() };
    answer(&node, ApiKey::CreateTopics, 7, &target).await;
    assert_eq!((metric(waiting), metric(written)), (1.0, 0.0));
    node.create_topic("audit", 1).await;
    while metric(waiting) > 0.0 {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    assert_eq!(metric(written), 1.0);
    node.stop().await;
}
