//! Administrative requests that several operations send. All of them can be repeated.

use anyhow::{Context, Result};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::delete_topics_request::DeleteTopicState;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{
    CreateTopicsRequest, DeleteTopicsRequest, IncrementalAlterConfigsRequest, OffsetCommitRequest,
};

use super::{Address, To, check};
use crate::suites::model::reference::{Configs, Topic};

/// The resource type of topics, in requests about configs and about ACLs.
pub(crate) const TOPIC: i8 = 2;

/// The timeout within requests.
pub(crate) const TIMEOUT_MS: i32 = 20_000;

/// The last version of OffsetCommit with topic names.
const COMMIT_BY_NAME: i16 = 9;

pub(crate) fn configs(pairs: &[(&str, &str)]) -> Configs {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

impl Address {
    pub(crate) fn create_topic(&self, name: &str, topic: &Topic) -> Result<()> {
        let (code, message) = self.try_to_create_topic(name, topic)?;
        let created = check(code, &[ErrorCode::TopicAlreadyExists]);
        created.with_context(|| format!("create {name}: {message}"))
    }

    /// Returns the error code and the message.
    pub(crate) fn try_to_create_topic(&self, name: &str, topic: &Topic) -> Result<(i16, String)> {
        let (session, name) = self.owner_of(name)?;
        let config = |(name, value): (&String, &String)| CreatableTopicConfig {
            name: name.as_str().into(),
            value: Some(value.as_str().into()),
        };
        let topics = vec![CreatableTopic {
            name: name.into(),
            num_partitions: i32::try_from(topic.logs.len())?,
            replication_factor: i16::try_from(topic.replicas)?,
            assignments: Vec::new(),
            configs: topic.configs.iter().map(config).collect(),
        }];
        let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
        let result = session.ask(&request)?.topics.pop().context("no answer")?;
        Ok((result.error_code, result.error_message.unwrap_or_default().to_string()))
    }

    /// Deletes a topic as its tenant, or as the operator.
    pub(crate) fn delete_topic(&self, name: &str, as_tenant: bool) -> Result<()> {
        let (session, name) =
            if as_tenant { self.owner_of(name)? } else { (self.open(None)?, name) };
        let topics = vec![DeleteTopicState { name: Some(name.into()), ..Default::default() }];
        let request = DeleteTopicsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
        let result = session.ask(&request)?.responses.pop().context("no answer")?;
        check(result.error_code, &[ErrorCode::UnknownTopicOrPartition])
            .with_context(|| format!("delete {name}: {:?}", result.error_message))
    }

    pub(crate) fn configure(&self, name: &str, changes: &Configs) -> Result<()> {
        let (session, name) = self.owner_of(name)?;
        let set = |(name, value): (&String, &String)| AlterableConfig {
            name: name.as_str().into(),
            config_operation: 0,
            value: Some(value.as_str().into()),
        };
        let resources = vec![AlterConfigsResource {
            resource_type: TOPIC,
            resource_name: name.into(),
            configs: changes.iter().map(set).collect(),
        }];
        let request = IncrementalAlterConfigsRequest {
            resources,
            validate_only: false,
            ..Default::default()
        };
        let result = session.ask(&request)?.responses.pop().context("no answer")?;
        check(result.error_code, &[])
            .with_context(|| format!("configure {name}: {:?}", result.error_message))
    }

    pub(crate) fn commit(
        &self,
        name: &str,
        (group, partition): &(String, i32),
        (offset, metadata): &(i64, String),
    ) -> Result<()> {
        let (session, name) = self.owner_of(name)?;
        let partitions = vec![OffsetCommitRequestPartition {
            partition_index: *partition,
            committed_offset: *offset,
            committed_leader_epoch: -1,
            committed_metadata: Some(metadata.as_str().into()),
        }];
        let topic =
            OffsetCommitRequestTopic { name: name.into(), partitions, ..Default::default() };
        let request = OffsetCommitRequest {
            group_id: group.as_str().into(),
            generation_id_or_member_epoch: -1,
            topics: vec![topic],
            ..Default::default()
        };
        let answer = session.send(To::Group(group), &request, COMMIT_BY_NAME)?;
        let result = answer.topics.iter().flat_map(|topic| &topic.partitions).next();
        check(result.context("no answer")?.error_code, &[]).context("commit an offset")
    }
}
