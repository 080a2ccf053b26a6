//! Sends every advertised API as one tenant, naming the resources of another. The broker responds
//! as if they did not exist, and leaves them unchanged.

use std::sync::Arc;

use strandline_broker::api;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use strandline_protocol::messages::create_topics_request::CreatableTopic;
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use strandline_protocol::messages::*;
use strandline_protocol::{ApiKey, ErrorCode, TopicPartition, Uuid};
use strandline_resources::random_id;
use strandline_security::AllowAll;

use crate::deny_all::{Target, answer, has_access};
use crate::fixture::Node;

/// Names of one length, so that responses have the same size.
const THEIRS: (&str, &str) = ("topic-theirs", "group-theirs");
const NOBODYS: (&str, &str) = ("topic-nobody", "group-nobody");

fn target((topic, group): (&str, &str), topic_id: Uuid) -> Target {
    Target { topic: topic.into(), topic_id, group: group.into() }
}

async fn create_topic(node: &Node, name: &str) -> Uuid {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    let created = node.ask(7, &request).await.topics.remove(0);
    assert_eq!(created.error_code, 0);
    created.topic_id
}

async fn commit(node: &Node, group: &str, topic: &str) {
    let partitions =
        vec![OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() }];
    let topics =
        vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
    let committed = node.ask(9, &request).await;
    assert_eq!(committed.topics[0].partitions[0].error_code, 0);
}

/// Names of all topics and groups that the client sees, and the offset of its group.
async fn seen(node: &Node, group: &str) -> (Vec<StrBytes>, Vec<StrBytes>, i64) {
    let request = MetadataRequest { topics: None, ..Default::default() };
    let topics = node.ask(12, &request).await.topics;
    let groups = node.ask(4, &ListGroupsRequest::default()).await.groups;
    let group =
        OffsetFetchRequestGroup { group_id: group.into(), topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let offsets = node.ask(9, &request).await.groups.remove(0).topics;
    let offset = offsets.first().map_or(-1, |topic| topic.partitions[0].committed_offset);
    let topics = topics.into_iter().filter_map(|topic| topic.name).collect();
    (topics, groups.into_iter().map(|group| group.group_id).collect(), offset)
}

/// APIs whose requests would wait for members that never come.
fn waits(api: ApiKey, version: i16) -> bool {
    api == ApiKey::JoinGroup && version < 4
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_sees_and_changes_nothing_of_others() {
    let settings = ["tenant.users=true", "auto.create.topics.enable=false"];
    let mut node = Node::start(Arc::new(AllowAll), &settings).await;
    node.log_in("theirs/user");
    let topic_id = create_topic(&node, THEIRS.0).await;
    assert_eq!(node.produce_one(topic_id, -1, 30_000).await, 0);
    commit(&node, THEIRS.1, THEIRS.0).await;
    let before = seen(&node, THEIRS.1).await;
    let all = |name: &str| vec![StrBytes::from(name)];
    assert_eq!(before, (all(THEIRS.0), all(THEIRS.1), 1));
    // Users without a tenant see no more than others.
    for asking in ["other/user", "user"] {
        node.log_in(asking);
        assert_eq!(seen(&node, THEIRS.1).await, (Vec::new(), Vec::new(), -1), "{asking}");
        for api in api::served().filter(has_access) {
            let versions = api.versions().filter(|version| api::accepts(api, *version));
            for version in versions.filter(|version| !waits(api, *version)) {
                let there = answer(&node, api, version, &target(THEIRS, topic_id)).await;
                let absent = answer(&node, api, version, &target(NOBODYS, random_id())).await;
                // Lists have what the client itself has made by earlier requests, with both names.
                assert_eq!(comparable(&there), comparable(&absent), "{api:?} version {version}");
            }
        }
    }
    node.log_in("theirs/user");
    assert_eq!(seen(&node, THEIRS.1).await, before);
    let tp = TopicPartition { topic_id, partition: 0 };
    let log = node.broker().journal.log(&tp).unwrap();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (0, 1));
    node.stop().await;
}

/// A response without the names that were asked about, and without ids and times, which differ between any two requests.
fn comparable(response: &str) -> String {
    let response = response.replace(THEIRS.0, NOBODYS.0).replace(THEIRS.1, NOBODYS.1);
    const DIFFER: [&str; 6] =
        ["topic_id: ", "member_id: ", "producer_id: ", "usable_bytes: ", "timestamp: ", "leader: "];
    let mut kept = String::new();
    let mut rest = &*response;
    while let Some((at, field)) =
        DIFFER.iter().filter_map(|field| Some((rest.find(field)?, field))).min()
    {
        let value = at + field.len();
        kept.push_str(&rest[..value]);
        let end = rest[value..].find([',', '}']).unwrap_or(rest.len() - value);
        rest = &rest[value + end..];
    }
    kept + rest
}

/// Goal: tenants can use the same names. Method: topic and group of one name in each.
#[tokio::test(flavor = "multi_thread")]
async fn tenants_use_the_same_names() {
    let mut node = Node::start(Arc::new(AllowAll), &["tenant.users=true"]).await;
    let mut ids = std::collections::HashSet::new();
    for user in ["a/user", "b.com/user", "user"] {
        node.log_in(user);
        assert!(ids.insert(create_topic(&node, "t").await));
        commit(&node, "g", "t").await;
        let only = |name: &str| vec![StrBytes::from(name)];
        assert_eq!(seen(&node, "g").await, (only("t"), only("g"), 1), "{user}");
    }
    node.stop().await;
}

/// Goal: `kafka-configs.sh --describe --entity-type users` works for a tenant, which sees its own users. A user that belongs to no
/// tenant, and would have the rights of the operator's, gets no password.
#[tokio::test(flavor = "multi_thread")]
async fn tenants_list_their_users() {
    let node = Node::start(Arc::new(AllowAll), &["tenant.users=true"]).await;
    let upsertion = |name: &str| ScramCredentialUpsertion {
        name: name.into(),
        mechanism: 2,
        iterations: 4_096,
        salt: vec![1].into(),
        salted_password: vec![1; 64].into(),
    };
    let upsertions = ["a.com/bob", "a/bob", "bob", "a b/bob"].map(upsertion).into();
    let request = AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions };
    let (altered, _) = node.ask_as("user", 0, &request).await;
    let codes: Vec<_> = altered.results.iter().map(|result| result.error_code).collect();
    assert_eq!(codes, [0, 0, 0, ErrorCode::UnacceptableCredential.code()]);
    let seen = async |user, users: Option<&str>| {
        let users = users.map(|name| {
            vec![describe_user_scram_credentials_request::UserName { name: name.into() }]
        });
        let request = DescribeUserScramCredentialsRequest { users };
        let (described, _) = node.ask_as(user, 0, &request).await;
        assert_eq!(described.error_code, 0);
        let found = described.results.into_iter().filter(|result| result.error_code == 0);
        found.map(|result| result.user.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(seen("a.com/admin", None).await, ["bob"]);
    assert_eq!(seen("a.com/admin", Some("bob")).await, ["bob"]);
    assert_eq!(seen("b/admin", Some("bob")).await, [""; 0]);
    assert_eq!(seen("user", None).await, ["a.com/bob", "a/bob", "bob"]);
    node.stop().await;
}

/// A tenant manages its part of the cluster, but not the brokers, which it shares.
#[tokio::test(flavor = "multi_thread")]
async fn tenants_do_not_manage_brokers() {
    let node = Node::start(Arc::new(AllowAll), &["tenant.users=true"]).await;
    let refused = ErrorCode::ClusterAuthorizationFailed.code();
    let settings_of_broker = || {
        let resource = DescribeConfigsResource {
            resource_type: 4,
            resource_name: "1".into(),
            ..Default::default()
        };
        DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
    };
    let (described, _) = node.ask_as("a/user", 4, &settings_of_broker()).await;
    assert_eq!(described.results[0].error_code, refused);
    let (described, _) = node.ask_as("user", 4, &settings_of_broker()).await;
    assert_eq!(described.results[0].error_code, 0);
    let (directories, _) = node.ask_as("a/user", 4, &DescribeLogDirsRequest::default()).await;
    assert_eq!(directories.error_code, refused);
    let (quotas, _) = node.ask_as("a/user", 1, &DescribeClientQuotasRequest::default()).await;
    assert_eq!(quotas.error_code, 0);
    node.stop().await;
}
