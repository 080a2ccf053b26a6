//! What clients may do with `__consumer_offsets`, and what the setting does to a topic of that name.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::types::GetHealth;
use strandline_metadata::{OFFSETS_TOPIC, Topic};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Uuid;
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::create_acls_request::AclCreation;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::metadata_request::MetadataRequestTopic;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::*;
use strandline_security::{AllowAll, Operation, ResourceType};

use crate::admin::{alter, create, topic};
use crate::fixture::Node;

const ON: &str = "offsets.topic.enable=true";

/// The partition of the group `g`.
const PARTITION: i32 = 3;

async fn until<T>(mut find: impl AsyncFnMut() -> Option<T>) -> T {
    let waiting = async {
        loop {
            if let Some(found) = find().await {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), waiting).await.unwrap()
}

/// Waits until the broker has created the topic, and serves it.
async fn derived(node: &Node) -> Arc<Topic> {
    let find = async || node.broker().metadata.topology().topic_by_name("", OFFSETS_TOPIC).cloned();
    let topic = until(find).await;
    node.broker().partitions.applied(topic.created_index).await;
    assert!(topic.is_derived());
    topic
}

async fn enable(node: &Node, value: &str) {
    let request = alter(&[(4, "", &[("offsets.topic.enable", 0, Some(value))])], false);
    assert_eq!(node.ask(1, &request).await.responses[0].error_code, 0);
}

/// Waits until the health report has exactly these subjects.
async fn expect_findings(node: &Node, subjects: &[&str]) {
    until(async || {
        let health = node.owner().call(GetHealth {}).await.unwrap();
        health.findings.iter().map(|finding| &finding.subject).eq(subjects).then_some(())
    })
    .await;
}

async fn commit(node: &Node, group: &str, topic: &str) {
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics =
        vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
    assert_eq!(node.ask(9, &request).await.topics[0].partitions[0].error_code, 0);
}

async fn delete(node: &Node) -> ErrorCode {
    let topic_names = vec![OFFSETS_TOPIC.into()];
    let request = DeleteTopicsRequest { topic_names, timeout_ms: 30_000, ..Default::default() };
    ErrorCode::from_code(node.ask(5, &request).await.responses[0].error_code)
}

async fn is_internal(node: &Node) -> bool {
    let asked = MetadataRequestTopic { name: Some(OFFSETS_TOPIC.into()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![asked]), ..Default::default() };
    let listed = node.ask(12, &request).await.topics.remove(0);
    let request =
        DescribeTopicPartitionsRequest { response_partition_limit: 2000, ..Default::default() };
    let described = node.ask(0, &request).await.topics;
    let described = described.iter().find(|topic| topic.name == listed.name).unwrap();
    assert_eq!((listed.error_code, listed.is_internal), (0, described.is_internal));
    listed.is_internal
}

/// The keys of [`PARTITION`] whose last record has a value.
async fn keys(node: &Node, topic_id: Uuid) -> Result<BTreeSet<Vec<u8>>, ErrorCode> {
    let (mut keys, mut fetch_offset) = (BTreeSet::new(), 0);
    loop {
        let asked = FetchPartition {
            partition: PARTITION,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let topics = vec![FetchTopic { topic_id, partitions: vec![asked], ..Default::default() }];
        let mut answer = node.ask(13, &FetchRequest { topics, ..Default::default() }).await;
        let fetched = answer.responses.remove(0).partitions.remove(0);
        ErrorCode::from_code(fetched.error_code).into_result()?;
        for batch in fetched.records.unwrap_or_default().batches().map(Result::unwrap) {
            for record in batch.records(usize::MAX).unwrap().iter().map(Result::unwrap) {
                let key = record.key.unwrap().to_vec();
                if record.value.is_some() {
                    keys.insert(key)
                } else {
                    keys.remove(&key)
                };
            }
            fetch_offset = batch.header().end_offset();
        }
        if fetch_offset >= fetched.high_watermark {
            return Ok(keys);
        }
    }
}

/// Waits until the group `g` has its state and an offset of this topic, and no other.
async fn expect_offset_of(node: &Node, topic_id: Uuid, topic: char) {
    let offset = format!("\0\x01\0\x01g\0\x01{topic}\0\0\0\0").into_bytes();
    let expected = Ok(BTreeSet::from([offset, b"\0\x02\0\x01g".to_vec()]));
    until(async || (keys(node, topic_id).await == expected).then_some(())).await;
}

fn records_in(node: &Node, topic_id: Uuid) -> i64 {
    let partitions = node.broker().partitions.of_topic(&topic_id);
    partitions.iter().map(|partition| partition.log().log_end_offset()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_cannot_change_what_it_holds() {
    let node = Node::start(Arc::new(AllowAll), &[ON]).await;
    let id = derived(&node).await.id;
    assert!(is_internal(&node).await);
    let (invalid, refused) = (ErrorCode::InvalidTopicException, ErrorCode::PolicyViolation);
    assert_eq!(node.produce_one(id, -1, 30_000).await, invalid.code());
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "id".into(),
        v3_and_below_topics: vec![AddPartitionsToTxnTopic {
            name: OFFSETS_TOPIC.into(),
            partitions: vec![0],
        }],
        ..Default::default()
    };
    let added = node.ask(3, &request).await.results_by_topic_v3_and_below.remove(0);
    assert_eq!(added.results_by_partition[0].partition_error_code, invalid.code());
    assert_eq!(delete(&node).await, refused);
    let grown = CreatePartitionsTopic { name: OFFSETS_TOPIC.into(), count: 51, assignments: None };
    let request = CreatePartitionsRequest { topics: vec![grown], ..Default::default() };
    assert_eq!(node.ask(3, &request).await.results[0].error_code, refused.code());
    let partitions = vec![DeleteRecordsPartition { offset: -1, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: OFFSETS_TOPIC.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 30_000 };
    assert_eq!(node.ask(2, &request).await.topics[0].partitions[0].error_code, refused.code());
    for (change, expected) in [
        (("cleanup.policy", 0, Some("compact,delete")), refused),
        (("cleanup.policy", 1, None), refused),
        (("delete.retention.ms", 0, Some("1000")), ErrorCode::None),
    ] {
        let altered = node.ask(1, &alter(&[(2, OFFSETS_TOPIC, &[change])], false)).await;
        assert_eq!(altered.responses[0].error_code, expected.code(), "{change:?}");
    }
    assert_eq!(records_in(&node, id), 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ordinary_topic_of_that_name_is_left_alone() {
    let node = Node::start(Arc::new(AllowAll), &[ON]).await;
    let configs = Arc::clone(&derived(&node).await.configs);
    enable(&node, "false").await;
    assert_eq!(delete(&node).await, ErrorCode::None);
    // It looks like the derived topic in everything that a client can choose.
    let configs: Vec<_> = configs.iter().map(|(name, value)| (&**name, &**value)).collect();
    let id =
        node.ask(7, &create(vec![topic(OFFSETS_TOPIC, 50, &configs)])).await.topics[0].topic_id;
    node.create_topic("t", 1).await;
    commit(&node, "g", "t").await;
    enable(&node, "true").await;
    expect_findings(&node, &["offsets_topic_taken"]).await;
    assert!(!is_internal(&node).await);
    assert_eq!(node.produce_one(id, -1, 30_000).await, 0);
    assert_eq!(records_in(&node, id), 1);
    assert_eq!(delete(&node).await, ErrorCode::None);
    expect_offset_of(&node, derived(&node).await.id, 't').await;
    expect_findings(&node, &[]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_catches_up_with_what_happened_while_it_was_off() {
    let node = Node::start(Arc::new(AllowAll), &[ON]).await;
    let id = derived(&node).await.id;
    node.create_topic("t", 1).await;
    commit(&node, "g", "t").await;
    expect_offset_of(&node, id, 't').await;
    let node = node.start_again().await;
    expect_findings(&node, &["offsets_topic_off"]).await;
    let request = DeleteGroupsRequest { groups_names: vec!["g".into()] };
    assert_eq!(node.ask(2, &request).await.results[0].error_code, 0);
    node.create_topic("u", 1).await;
    commit(&node, "g", "u").await;
    assert_eq!(node.produce_one(id, -1, 30_000).await, ErrorCode::InvalidTopicException.code());
    assert_eq!(records_in(&node, id), 2);
    enable(&node, "true").await;
    expect_offset_of(&node, id, 'u').await;
    // The new offset and the tombstone of the old one. The state is the same.
    assert_eq!(records_in(&node, id), 4);
    expect_findings(&node, &[]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_needs_read_and_has_nothing_of_tenants() {
    let rights = ["authorizer.class.name=acl", "super.users=User:admin;User:acme/admin"];
    let mut node = Node::configured(&[ON, "tenant.users=true", rights[0], rights[1]]).await;
    let id = derived(&node).await.id;
    node.log_in("acme/admin");
    assert_eq!(keys(&node, id).await, Err(ErrorCode::UnknownTopicId));
    let own = node.ask(7, &create(vec![topic(OFFSETS_TOPIC, 50, &[])])).await.topics[0].topic_id;
    assert!(!is_internal(&node).await);
    assert_eq!(node.produce_one(own, -1, 30_000).await, 0);
    commit(&node, "g", OFFSETS_TOPIC).await;
    node.log_in("admin");
    node.create_topic("t", 1).await;
    commit(&node, "g", "t").await;
    expect_offset_of(&node, id, 't').await;
    assert_eq!((records_in(&node, id), records_in(&node, own)), (2, 1));
    for (operation, expected) in
        [(Operation::Describe, Err(ErrorCode::TopicAuthorizationFailed)), (Operation::Read, Ok(2))]
    {
        let creations = vec![AclCreation {
            resource_type: ResourceType::Topic as i8,
            resource_name: OFFSETS_TOPIC.into(),
            resource_pattern_type: 3,
            principal: "User:burrow".into(),
            host: "*".into(),
            operation: operation.code(),
            permission_type: 3,
        }];
        let (created, _) = node.ask_as("admin", 3, &CreateAclsRequest { creations }).await;
        assert_eq!(created.results[0].error_code, 0);
        node.log_in("burrow");
        assert_eq!(keys(&node, id).await.map(|keys| keys.len()), expected);
    }
    node.stop().await;
}
