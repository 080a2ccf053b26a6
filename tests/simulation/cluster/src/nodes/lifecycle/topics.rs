//! Creates, changes and deletes topics, and checks what the brokers say about them.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::delete_topics_request::DeleteTopicState;
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
    IncrementalAlterConfigsRequest, MetadataRequest,
};
use strandline_reference::Log;
use strandline_transport::NodeId;

use super::owner::Owner;
use super::reference::{Configs, Deleted, LOCAL_COPY, POLICY, RETENTION, TIERED, Topic};
use super::session::TIMEOUT_MS;
use crate::nodes::clients::check;
use crate::simulator::process::now;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace::{self, fail};

const TOPIC_RESOURCE: i8 = 2;
const PARTITIONS_MAX: usize = 3;

/// Configs whose values can follow each other in any order.
const CHOICES: [(&str, &[&str]); 5] = [
    (TIERED, &["true", "true", "false"]),
    (POLICY, &["delete", "delete", "compact", "compact,delete"]),
    (RETENTION, &["-1", "-1", "-1", "3000"]),
    ("local.retention.ms", &["1", "1", "-2"]),
    ("segment.ms", &["1000", "3000", "60000"]),
];

/// `done` is the error that a request gets if an earlier attempt has made the change.
fn check_once(code: i16, done: ErrorCode, is_repeated: bool) -> Result<()> {
    if code == done.code() && !is_repeated {
        fail(format_args!("the first attempt at a change gets {}", done.name()));
    }
    if code == done.code() { Ok(()) } else { check(code) }
}

impl Owner {
    /// A tenant with a topic that is not tiered cannot be restored.
    fn draw_config(&self, (name, values): (&'static str, &[&'static str])) -> Configs {
        let value = if name == TIERED && !self.tenant.is_empty() { "true" } else { pick(values) };
        Configs::from([(name, value)])
    }

    pub(super) async fn create(&mut self, name: &str) {
        let mut configs: Configs =
            CHOICES.into_iter().flat_map(|it| self.draw_config(it)).collect();
        configs.insert("remote.log.delete.on.disable", "true");
        configs.insert("min.cleanable.dirty.ratio", "0.01");
        let config = |(name, value): (&&str, &&str)| CreatableTopicConfig {
            name: (*name).into(),
            value: Some((*value).into()),
        };
        let partitions = random::range(1..=2_u8);
        let topics = vec![CreatableTopic {
            name: name.into(),
            num_partitions: partitions.into(),
            replication_factor: 3,
            configs: configs.iter().map(config).collect(),
            ..Default::default()
        }];
        let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
        let what = format!("create {name} with {configs:?}");
        let created = self.session.change(&what, (&request, 7), |response, is_repeated| {
            check_once(response.topics[0].error_code, ErrorCode::TopicAlreadyExists, is_repeated)
        });
        let mut topic = Topic::default();
        topic.id = created.await.topic_by_name(self.tenant, name).expect("it was created").id;
        (topic.name, topic.logs) = (name.to_owned(), vec![Log::default(); partitions.into()]);
        topic.configure(&configs);
        self.reference.live.insert(name.to_owned(), topic);
    }

    pub(super) async fn delete(&mut self, name: &str) {
        let (began, is_healed) = (now(), self.world.healed.get().is_some());
        let late = if one_in(3) { Some(self.late_batch(name).await) } else { None };
        let mut topic = self.reference.live.remove(name).unwrap();
        let topics = vec![DeleteTopicState { name: None, topic_id: topic.id }];
        let request = DeleteTopicsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
        let what = format!("delete {name} ({})", topic.id);
        let deleted = self.session.change(&what, (&request, 6), |response, is_repeated| {
            check_once(response.responses[0].error_code, ErrorCode::UnknownTopicId, is_repeated)
        });
        // The marker of a transaction may be written after the last upload.
        let is_stored = is_healed && late.is_none() && self.read(&topic).await.is_ok();
        futures::join!(deleted, self.write_late(&mut topic, late));
        topic.logs.iter_mut().for_each(Log::abort_open);
        let since = topic.is_tiered().then_some(began);
        self.reference.deleted.push(Deleted { topic, since, is_stored });
        trace::count("topics deleted", 1);
    }

    /// The new topic must have nothing of the former one.
    pub(super) async fn recreate(&mut self, name: &str) {
        self.delete(name).await;
        self.create(name).await;
        if one_in(2) {
            self.write(name).await;
        }
        self.compare(name).await;
    }

    pub(super) async fn extend(&mut self, name: &str) {
        let count = self.topic(name).logs.len() + 1;
        if count > PARTITIONS_MAX {
            return;
        }
        let (count, assignments) = (i32::try_from(count).unwrap(), None);
        let topics = vec![CreatePartitionsTopic { name: name.into(), count, assignments }];
        let request =
            CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
        let what = format!("give {name} {count} partitions");
        let extended = self.session.change(&what, (&request, 3), |response, is_repeated| {
            check_once(response.results[0].error_code, ErrorCode::InvalidPartitions, is_repeated)
        });
        extended.await;
        self.topic(name).logs.push(Log::default());
        self.write(name).await;
    }

    pub(super) async fn reconfigure(&mut self, name: &str) {
        let mut changes = self.draw_config(pick(&CHOICES));
        if self.tenant.is_empty() && one_in(3) {
            changes.insert(TIERED, if self.topic(name).is_tiered() { "false" } else { "true" });
        }
        if changes.get(TIERED) == Some(&"false") && one_in(2) {
            changes.insert(LOCAL_COPY, "true");
        }
        self.configure(name, changes).await;
    }

    pub(super) async fn configure(&mut self, name: &str, mut changes: Configs) {
        let present = &self.topic(name).configs;
        changes.retain(|name, value| present.get(name) != Some(value));
        if changes.is_empty() {
            return;
        }
        let config = |(name, value): (&&str, &&str)| AlterableConfig {
            name: (*name).into(),
            value: Some((*value).into()),
            ..Default::default()
        };
        let resources = vec![AlterConfigsResource {
            resource_type: TOPIC_RESOURCE,
            resource_name: name.into(),
            configs: changes.iter().map(config).collect(),
        }];
        let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
        let what = format!("configure {name} with {changes:?}");
        let configured = self.session.change(&what, (&request, 1), |response, _| {
            let found = &response.responses[0];
            check(found.error_code).map_err(|it| it.context(format!("{:?}", found.error_message)))
        });
        configured.await;
        changes.iter().for_each(|(name, value)| trace::count(&format!("set {name}={value}"), 1));
        self.topic(name).configure(&changes);
    }

    /// Checks the topics that a broker lists, with their partitions and configs.
    pub(super) async fn compare_listing(&self, node: NodeId) -> Result<()> {
        let request = MetadataRequest { topics: None, ..Default::default() };
        let listed = self.session.send(node, &request, 12).await?.topics.into_iter();
        let listed =
            listed.map(|it| (it.name.unwrap().to_string(), (it.topic_id, it.partitions.len())));
        let is_own = |name: &str| !self.tenant.is_empty() || name.starts_with(self.prefix);
        let listed: BTreeMap<_, _> = listed.filter(|(name, _)| is_own(name)).collect();
        let live = self.reference.live.values();
        let expected = live.map(|it| (it.name.clone(), (it.id, it.logs.len()))).collect();
        ensure!(listed == expected, "node {node} lists {listed:?} instead of {expected:?}");
        for Topic { name, configs, .. } in self.reference.live.values() {
            let resources = vec![DescribeConfigsResource {
                resource_type: TOPIC_RESOURCE,
                resource_name: name.as_str().into(),
                configuration_keys: Some(configs.keys().map(|key| (*key).into()).collect()),
            }];
            let request = DescribeConfigsRequest { resources, ..Default::default() };
            let found = self.session.send(node, &request, 4).await?.results.remove(0);
            check(found.error_code)?;
            let found = found.configs.iter().map(|it| (&*it.name, it.value.as_deref().unwrap()));
            let found: BTreeMap<&str, &str> = found.collect();
            ensure!(found == *configs, "node {node} has {found:?} for {name}, not {configs:?}");
        }
        Ok(())
    }
}
