//! Quotas that are set over the protocol, and clients that pause because of them.
//!
//! Quotas are so small and requests so large that a pause is due however slow the machine is.

use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{Records, Request, Uuid};
use strandline_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use strandline_protocol::messages::create_topics_request::CreatableTopic;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::*;
use strandline_security::AllowAll;

use crate::fixture::{Node, one_record};

async fn node() -> Node {
    Node::start(Arc::new(AllowAll), &["tenant.users=true"]).await
}

/// Sets a quota of a user, as `setter`.
async fn limit(node: &Node, setter: &str, user: Option<&str>, key: &str, value: f64) {
    let entity = EntityData { entity_type: "user".into(), entity_name: user.map(Into::into) };
    let op = OpData { key: key.into(), value, remove: false };
    let entries = vec![EntryData { entity: vec![entity], ops: vec![op] }];
    let request = AlterClientQuotasRequest { entries, validate_only: false };
    let (altered, _) = node.ask_as(setter, 1, &request).await;
    assert_eq!(altered.entries[0].error_code, 0, "{altered:?}");
}

fn produce(topic_id: Uuid) -> ProduceRequest {
    let records = Some(Records::from(one_record()));
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data = vec![TopicProduceData { topic_id, partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() }
}

fn fetch(topic_id: Uuid) -> FetchRequest {
    let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
    FetchRequest { max_bytes: 1 << 20, topics, ..Default::default() }
}

/// How long a client pauses after a request, which its response tells it as well.
async fn pause<R: Request>(node: &Node, user: &str, version: i16, request: &R) -> Duration {
    let (mut response, mute) = node.ask_as(user, version, request).await;
    let told = *strandline_protocol::codec::Message::throttle_time_ms(&mut response).unwrap();
    assert_eq!(Duration::from_millis(told.try_into().unwrap()), mute);
    mute
}

#[tokio::test(flavor = "multi_thread")]
async fn users_pause_after_too_many_bytes() {
    let node = node().await;
    let id = node.create_topic("t", 1).await;
    assert_eq!(pause(&node, "alice", 13, &produce(id)).await, Duration::ZERO);
    limit(&node, "admin", Some("alice"), "producer_byte_rate", 1.0).await;
    assert!(pause(&node, "alice", 13, &produce(id)).await > Duration::ZERO);
    assert_eq!(pause(&node, "bob", 13, &produce(id)).await, Duration::ZERO);
    // The default counts for those who have no quota of their own.
    limit(&node, "admin", None, "consumer_byte_rate", 1.0).await;
    limit(&node, "admin", Some("bob"), "consumer_byte_rate", 1e9).await;
    assert!(pause(&node, "alice", 13, &fetch(id)).await > Duration::ZERO);
    assert_eq!(pause(&node, "bob", 13, &fetch(id)).await, Duration::ZERO);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_is_no_larger_than_its_quota_allows_at_once() {
    let node = node().await;
    let id = node.create_topic("t", 1).await;
    for _ in 0..10 {
        assert_eq!(node.produce_one(id, -1, 30_000).await, 0);
    }
    // Ten seconds' worth is less than two batches.
    limit(&node, "admin", Some("alice"), "consumer_byte_rate", (one_record().len() / 8) as f64)
        .await;
    let records = |fetched: &FetchResponse| {
        fetched.responses[0].partitions[0].records.as_ref().map_or(0, Records::len)
    };
    let (limited, _) = node.ask_as("alice", 13, &fetch(id)).await;
    let (unlimited, _) = node.ask_as("bob", 13, &fetch(id)).await;
    assert_eq!(records(&limited), one_record().len());
    assert_eq!(records(&unlimited), 10 * one_record().len());
    // The next connection of the user has to pause, too.
    limit(&node, "admin", Some("alice"), "consumer_byte_rate", 1.0).await;
    let (paused, mute) = node.ask_as("alice", 13, &fetch(id)).await;
    assert!(paused.responses.is_empty() && mute > Duration::ZERO, "{paused:?}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn computing_time_pauses_for_a_window_at_most() {
    let node = node().await;
    limit(&node, "admin", Some("alice"), "request_percentage", 1e-6).await;
    let mute = pause(&node, "alice", 4, &ListGroupsRequest::default()).await;
    assert_eq!(mute, Duration::from_secs(1));
    assert_eq!(pause(&node, "bob", 4, &ListGroupsRequest::default()).await, Duration::ZERO);
    node.stop().await;
}

/// Goal: KIP-599. Method: a budget for 11 partitions, which one request overdraws.
#[tokio::test(flavor = "multi_thread")]
async fn partitions_beyond_the_budget_are_refused_or_followed_by_a_pause() {
    let node = node().await;
    limit(&node, "admin", Some("alice"), "controller_mutation_rate", 0.001).await;
    let create = |name: &str, validate_only| {
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: 3,
            replication_factor: 1,
            ..Default::default()
        };
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only }
    };
    let code = |response: &CreateTopicsResponse| response.topics[0].error_code;
    let (first, mute) = node.ask_as("alice", 7, &create("a", false)).await;
    assert_eq!((code(&first), mute), (0, Duration::ZERO));
    let (second, mute) = node.ask_as("alice", 7, &create("b", false)).await;
    assert_eq!(code(&second), ErrorCode::ThrottlingQuotaExceeded.code());
    assert!(mute > Duration::ZERO);
    let (checked, _) = node.ask_as("alice", 7, &create("b", true)).await;
    assert_eq!(code(&checked), 0);
    // Older clients do not know the error.
    let (third, mute) = node.ask_as("alice", 5, &create("b", false)).await;
    assert_eq!(code(&third), 0);
    assert!(mute > Duration::ZERO);
    let (of_bob, mute) = node.ask_as("bob", 7, &create("c", false)).await;
    assert_eq!((code(&of_bob), mute), (0, Duration::ZERO));
    node.stop().await;
}

/// Goal: quotas of the operator count for users of tenants, by name and as a default, and no tenant pays for another.
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_limits_users_of_tenants() {
    let node = node().await;
    let list = ListGroupsRequest::default();
    limit(&node, "admin", Some("acme.com/bob"), "request_percentage", 1e-6).await;
    assert!(pause(&node, "acme.com/bob", 4, &list).await > Duration::ZERO);
    assert_eq!(pause(&node, "acme.com/alice", 4, &list).await, Duration::ZERO);
    limit(&node, "admin", None, "request_percentage", 1e-6).await;
    limit(&node, "acme.com/admin", Some("alice"), "request_percentage", 1e9).await;
    assert!(pause(&node, "acme.com/alice", 4, &list).await > Duration::ZERO);
    node.stop().await;
}

/// A quota that can have no effect is refused.
#[tokio::test(flavor = "multi_thread")]
async fn quotas_are_for_users_that_can_exist() {
    let node = node().await;
    for (setter, user, expected) in [
        ("admin", "a b/c", "`a b/c` belongs to no tenant"),
        ("acme/admin", "acme/bob", "the user `acme/bob` as `bob`"),
    ] {
        let entity = EntityData { entity_type: "user".into(), entity_name: Some(user.into()) };
        let op = OpData { key: "request_percentage".into(), value: 1.0, remove: false };
        let entries = vec![EntryData { entity: vec![entity], ops: vec![op] }];
        let request = AlterClientQuotasRequest { entries, validate_only: false };
        let altered = node.ask_as(setter, 1, &request).await.0.entries.remove(0);
        assert_eq!(altered.error_code, ErrorCode::InvalidRequest.code());
        assert!(altered.error_message.as_ref().unwrap().contains(expected), "{altered:?}");
    }
    node.stop().await;
}

/// Goal: the operator limits a tenant as a whole, and tenants limit their own users only.
#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_shares_its_quota() {
    let node = node().await;
    let list = ListGroupsRequest::default();
    limit(&node, "acme/admin", None, "request_percentage", 1e-6).await;
    assert!(pause(&node, "acme/alice", 4, &list).await > Duration::ZERO);
    assert_eq!(pause(&node, "zeta/alice", 4, &list).await, Duration::ZERO);
    assert_eq!(pause(&node, "alice", 4, &list).await, Duration::ZERO);
    limit(&node, "admin", Some("zeta/"), "request_percentage", 1e-6).await;
    assert!(pause(&node, "zeta/alice", 4, &list).await > Duration::ZERO);
    assert!(pause(&node, "zeta/bob", 4, &list).await > Duration::ZERO);
    assert_eq!(pause(&node, "alice", 4, &list).await, Duration::ZERO);
    node.stop().await;
}
