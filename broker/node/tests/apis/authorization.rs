//! ACLs that a super user creates, and their effect on the requests of other users.

use strandline_protocol::codec::{Records, StrBytes, Uuid};
use strandline_protocol::messages::create_acls_request::AclCreation;
use strandline_protocol::messages::create_topics_request::CreatableTopic;
use strandline_protocol::messages::delete_acls_request::DeleteAclsFilter;
use strandline_protocol::messages::metadata_request::MetadataRequestTopic;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::*;
use strandline_protocol::{ApiKey, ErrorCode};
use strandline_security::{Operation, ResourceType};

use crate::fixture::{Node, one_record};

const ADMIN: &str = "admin";
const ALLOW: i8 = 3;
const DENY: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;

async fn node() -> Node {
    let settings = ["authorizer.class.name=acl", "super.users=User:admin;User:acme/admin"];
    Node::configured(&settings).await
}

fn rule(user: &str, permission: i8, operation: Operation, topic: &str) -> AclCreation {
    let prefix = topic.strip_suffix("...");
    AclCreation {
        resource_type: ResourceType::Topic as i8,
        resource_name: prefix.unwrap_or(topic).into(),
        resource_pattern_type: if prefix.is_some() { PREFIXED } else { LITERAL },
        principal: format!("User:{user}").into(),
        host: "*".into(),
        operation: operation.code(),
        permission_type: permission,
    }
}

async fn create(node: &Node, creations: Vec<AclCreation>) {
    let (created, _) = node.ask_as(ADMIN, 3, &CreateAclsRequest { creations }).await;
    assert!(created.results.iter().all(|result| result.error_code == 0), "{created:?}");
}

async fn produce(node: &Node, user: &str, topic: &str) -> i16 {
    let records = Some(Records::from(one_record()));
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data =
        vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
    let (produced, _) = node.ask_as(user, 9, &request).await;
    produced.responses[0].partition_responses[0].error_code
}

async fn init_producer(node: &Node, user: &str) -> i16 {
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: 1000,
        ..Default::default()
    };
    node.ask_as(user, 4, &request).await.0.error_code
}

/// Error and id of a topic in Metadata.
async fn described(node: &Node, user: &str, topic: &str) -> (i16, Uuid) {
    let asked = MetadataRequestTopic { name: Some(topic.into()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![asked]), ..Default::default() };
    let topic = node.ask_as(user, 12, &request).await.0.topics.remove(0);
    (topic.error_code, topic.topic_id)
}

async fn listed(node: &Node, user: &str) -> Vec<StrBytes> {
    let request = MetadataRequest { topics: None, ..Default::default() };
    let topics = node.ask_as(user, 12, &request).await.0.topics;
    topics.into_iter().filter_map(|topic| topic.name).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_decide_what_users_may_do() {
    let node = node().await;
    for topic in ["orders", "logs-app", "logs-secret"] {
        node.create_topic(topic, 1).await;
    }
    let refused = ErrorCode::TopicAuthorizationFailed.code();
    let no_producer = ErrorCode::ClusterAuthorizationFailed.code();
    assert_eq!(produce(&node, "alice", "orders").await, refused);
    assert_eq!(init_producer(&node, "alice").await, no_producer);
    let rules = vec![
        rule("alice", ALLOW, Operation::Write, "orders"),
        rule("alice", ALLOW, Operation::Write, "logs-..."),
        rule("*", DENY, Operation::Write, "logs-secret"),
        rule("bob", ALLOW, Operation::Read, "orders"),
    ];
    create(&node, rules.clone()).await;
    assert_eq!(produce(&node, "alice", "orders").await, 0);
    assert_eq!(produce(&node, "alice", "logs-app").await, 0);
    assert_eq!(produce(&node, "alice", "logs-secret").await, refused);
    assert_eq!(produce(&node, "bob", "orders").await, refused);
    assert_eq!(produce(&node, ADMIN, "logs-secret").await, 0);
    // A principal that may write somewhere may do so idempotently.
    assert_eq!(
        (init_producer(&node, "alice").await, init_producer(&node, "bob").await),
        (0, no_producer)
    );
    // A missing topic looks like one that the user may not see.
    assert_eq!(described(&node, "bob", "orders").await.0, 0);
    assert_eq!(described(&node, "bob", "logs-app").await, (refused, Uuid::ZERO));
    assert_eq!(described(&node, "bob", "missing").await, (refused, Uuid::ZERO));
    assert_eq!(listed(&node, "bob").await, ["orders"]);
    assert_eq!(listed(&node, "carol").await, [""; 0]);
    let filter = DeleteAclsFilter {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: Some("User:alice".into()),
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    let request = DeleteAclsRequest { filters: vec![filter] };
    let (deleted, _) = node.ask_as(ADMIN, 3, &request).await;
    assert_eq!(deleted.filter_results[0].matching_acls.len(), 2);
    assert_eq!(produce(&node, "alice", "orders").await, refused);
    node.stop().await;
}

/// Goal: the operator's rules decide about users of tenants, whatever the tenant's own administrator allows.
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_has_rules_for_users_of_tenants() {
    let super_users = "super.users=User:admin;User:acme.com/admin";
    let settings = ["authorizer.class.name=acl", super_users, "tenant.users=true"];
    let node = Node::configured(&settings).await;
    let topic = CreatableTopic {
        name: "orders".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    let (created, _) = node.ask_as("acme.com/admin", 7, &request).await;
    assert_eq!(created.topics[0].error_code, 0);
    let allow =
        |user| CreateAclsRequest { creations: vec![rule(user, ALLOW, Operation::Write, "orders")] };
    for user in ["alice", "bob"] {
        let (created, _) = node.ask_as("acme.com/admin", 3, &allow(user)).await;
        assert_eq!(created.results[0].error_code, 0);
    }
    create(&node, vec![rule("acme.com/bob", DENY, Operation::Write, "*")]).await;
    let refused = ErrorCode::TopicAuthorizationFailed.code();
    assert_eq!(produce(&node, "acme.com/alice", "orders").await, 0);
    assert_eq!(produce(&node, "acme.com/bob", "orders").await, refused);
    // A rule that could have no effect is refused.
    for (setter, user) in [(ADMIN, "a b/c"), ("acme.com/admin", "acme.com/bob")] {
        let (refused, _) = node.ask_as(setter, 3, &allow(user)).await;
        let code = refused.results[0].error_code;
        assert_eq!(code, ErrorCode::InvalidRequest.code(), "{refused:?}");
    }
    node.stop().await;
}

/// Goal: KIP-848. A pattern finds the topics that the member may know of, and a new rule shows it more.
#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_matches_visible_topics_only() {
    let node = node().await;
    let visible = node.create_topic("logs-app", 1).await;
    let hidden = node.create_topic("logs-secret", 1).await;
    let group = AclCreation {
        resource_type: ResourceType::Group as i8,
        ..rule("alice", ALLOW, Operation::Read, "g")
    };
    create(&node, vec![group, rule("alice", ALLOW, Operation::Read, "logs-app")]).await;
    let heartbeat = |member_epoch| ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        member_epoch,
        rebalance_timeout_ms: 1_000,
        subscribed_topic_regex: Some("logs-.*".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let assigned = async |epoch| {
        let (answer, _) = node.ask_as("alice", 1, &heartbeat(epoch)).await;
        assert_eq!(answer.error_code, 0, "{answer:?}");
        let topics = answer.assignment.map(|assignment| assignment.topic_partitions);
        let ids = topics.into_iter().flatten().map(|topic| topic.topic_id).collect::<Vec<_>>();
        (answer.member_epoch, ids)
    };
    let (mut epoch, ids) = assigned(0).await;
    assert_eq!(ids, [visible]);
    create(&node, vec![rule("alice", ALLOW, Operation::Read, "logs-secret")]).await;
    loop {
        let (next, ids) = assigned(epoch).await;
        if ids.contains(&hidden) {
            break;
        }
        epoch = next;
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    node.stop().await;
}

/// Goal: rules and who may change them. Method: a user without and with `Alter` on the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn rules_are_changed_by_those_who_may() {
    let node = node().await;
    let request = CreateAclsRequest { creations: vec![rule("bob", ALLOW, Operation::Read, "t")] };
    let (refused, _) = node.ask_as("bob", 3, &request).await;
    assert_eq!(refused.results[0].error_code, ErrorCode::ClusterAuthorizationFailed.code());
    let cluster = AclCreation {
        resource_type: ResourceType::Cluster as i8,
        ..rule("bob", ALLOW, Operation::Alter, "kafka-cluster")
    };
    create(&node, vec![cluster]).await;
    let (created, _) = node.ask_as("bob", 3, &request).await;
    assert_eq!(created.results[0].error_code, 0);
    // `Alter` includes seeing them.
    let all = DescribeAclsRequest {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    let (described, _) = node.ask_as("bob", 3, &all).await;
    let found: Vec<_> =
        described.resources.iter().map(|r| (&*r.resource_name, r.acls.len())).collect();
    assert_eq!(found, [("t", 1), ("kafka-cluster", 1)]);
    node.stop().await;
}

/// Goal: refusals and changes are in the audit log, listing topics is not.
#[tokio::test(flavor = "multi_thread")]
async fn the_audit_log_names_refusals_and_changes() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.log");
    let audit = format!("audit.file={}", path.display());
    let settings = ["authorizer.class.name=acl", "super.users=User:admin", &audit];
    let node = Node::configured(&settings).await;
    node.create_topic("orders", 1).await;
    listed(&node, "bob").await;
    described(&node, "bob", "orders").await;
    create(&node, vec![rule("bob", ALLOW, Operation::Read, "orders")]).await;
    node.stop().await;
    let text = std::fs::read_to_string(path).unwrap();
    let events: Vec<serde_json::Value> =
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let [denied, change] = &events[..] else { panic!("{text}") };
    let fields = |event: &serde_json::Value| {
        ["event", "principal", "api", "resource"]
            .map(|name| event[name].as_str().unwrap().to_owned())
    };
    assert_eq!(fields(denied), ["denied", "User:bob", ApiKey::Metadata.name(), "orders"]);
    assert_eq!(
        fields(change),
        ["change", "User:admin", ApiKey::CreateAcls.name(), "kafka-cluster"]
    );
    assert_eq!(change["detail"], "allow User:bob to Read Topic orders from *");
}

/// Goal: a topic is deleted by the rights that Kafka asks for.
#[tokio::test(flavor = "multi_thread")]
async fn topics_are_deleted_by_rights_to_them_or_to_the_cluster() {
    let node = node().await;
    let rule = |user: &str, kind, name: &str, operation, permission_type| AclCreation {
        resource_type: kind,
        resource_name: name.into(),
        resource_pattern_type: 3,
        principal: format!("User:{user}").into(),
        host: "*".into(),
        operation,
        permission_type,
    };
    let (all, delete, describe, deny, allow) = (2, 6, 8, 2, 3);
    let creations = vec![
        rule("ops", 4, "kafka-cluster", all, allow),
        rule("owner", 2, "*", delete, allow),
        rule("blind", 2, "*", delete, allow),
        rule("blind", 2, "*", describe, deny),
        rule("reader", 2, "*", describe, allow),
    ];
    create(&node, creations).await;
    let refused = ErrorCode::TopicAuthorizationFailed;
    for (user, expected) in [
        ("ops", ErrorCode::None),
        ("owner", ErrorCode::None),
        ("blind", refused),
        ("reader", refused),
        ("nobody", refused),
    ] {
        node.create_topic(user, 1).await;
        let request = DeleteTopicsRequest { topic_names: vec![user.into()], ..Default::default() };
        let (deleted, _) = node.ask_as(user, 5, &request).await;
        assert_eq!(deleted.responses[0].error_code, expected.code(), "{user}");
    }
    node.stop().await;
}
