//! Reads and changes configs of topics, groups and brokers.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use strandline_client::{Client, Connection};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use strandline_settings::Setting;
use strandline_settings::registry::{broker_setting, group_setting, topic_setting};
use strandline_settings::rules::unknown_topic_setting;

use super::answer::check;

/// Kafka's numbers of resource types.
pub const TOPIC: i8 = 2;
pub const BROKER: i8 = 4;
const GROUP: i8 = 32;

/// Kafka's number for the source of a value that is set for one broker.
const SET_ON_BROKER: i8 = 2;
/// The same for one group.
pub(crate) const SET_ON_GROUP: i8 = 8;

/// Kafka's numbers of operations.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// Whose configs are meant.
#[derive(Debug, Clone, Copy)]
pub enum Owner<'a> {
    Topic(&'a str),
    Group(&'a str),
    /// One broker, or the default of all.
    Broker(Option<i32>),
}

impl Owner<'_> {
    pub fn setting(self, name: &str) -> Option<&'static Setting> {
        match self {
            Self::Topic(_) => topic_setting(name),
            Self::Group(_) => group_setting(name),
            Self::Broker(_) => broker_setting(name),
        }
    }

    pub(crate) fn resource(self) -> (i8, String) {
        match self {
            Self::Topic(name) => (TOPIC, name.to_owned()),
            Self::Group(name) => (GROUP, name.to_owned()),
            Self::Broker(id) => (BROKER, id.map(|id| id.to_string()).unwrap_or_default()),
        }
    }
}

/// All configs, each with the values that it overrides. For all brokers, only those that are set.
pub async fn describe(
    client: &Client,
    owner: Owner<'_>,
) -> Result<Vec<DescribeConfigsResourceResult>> {
    let connection = match owner {
        Owner::Broker(Some(id)) => client.broker(id).await?,
        _ => client.any().await?,
    };
    describe_each(&connection, &[owner]).await?.remove(0)
}

/// The same for each of many owners, with one request.
pub(crate) async fn describe_each(
    connection: &Connection,
    owners: &[Owner<'_>],
) -> Result<Vec<Result<Vec<DescribeConfigsResourceResult>>>> {
    let resources = owners.iter().map(|owner| {
        let (resource_type, name) = owner.resource();
        DescribeConfigsResource {
            resource_type,
            resource_name: name.into(),
            configuration_keys: None,
        }
    });
    let request = DescribeConfigsRequest {
        resources: resources.collect(),
        include_synonyms: true,
        ..Default::default()
    };
    let results = connection.request(&request).await?.results;
    let result = |asked: &DescribeConfigsResource| {
        // Apache Kafka puts the refused ones last.
        let result = results.iter().find(|it| {
            (it.resource_type, &it.resource_name) == (asked.resource_type, &asked.resource_name)
        });
        let result = result.context("the broker did not describe the configs")?;
        check(result.error_code, result.error_message.as_deref(), "describe configs")?;
        Ok(result.configs.clone())
    };
    Ok(request.resources.iter().map(result).collect())
}

/// Sets configs to values that may have units, and resets those without a value.
pub async fn alter_humane(
    client: &Client,
    owner: Owner<'_>,
    configs: impl IntoIterator<Item = (String, Option<String>)>,
    validate_only: bool,
) -> Result<()> {
    let mut changes = Vec::new();
    for (name, value) in configs {
        // Brokers report success for the reset of any name, so a typo would go unnoticed. They may
        // know more names than this program.
        if value.is_none() && owner.setting(&name).is_none() {
            let is_known =
                describe(client, owner).await?.iter().any(|config| *config.name == *name);
            let unknown = match owner {
                Owner::Topic(_) => unknown_topic_setting(&name).to_string(),
                Owner::Group(_) => format!("Unknown group config name: {name}"),
                Owner::Broker(_) => format!("Unknown broker config name: {name}"),
            };
            ensure!(is_known, unknown);
        }
        changes.push(change(&name, value.map(|value| plain_value(owner.setting(&name), &value))));
    }
    let (resource_type, name) = owner.resource();
    let what = match owner {
        Owner::Topic(name) | Owner::Group(name) => format!("alter `{name}`"),
        Owner::Broker(_) => "alter the broker settings".to_owned(),
    };
    alter(client, resource_type, &name, changes, validate_only, &what).await
}

/// A sentence that names the brokers on which a change for all brokers has no effect, if there are any.
pub async fn overridden(client: &Client, names: &[String]) -> Result<Option<String>> {
    let mut brokers = BTreeSet::new();
    for broker in client.metadata(Some(&[])).await?.brokers {
        let described = describe(client, Owner::Broker(Some(broker.node_id))).await?;
        let mut own = described.iter().filter(|of| of.config_source == SET_ON_BROKER);
        brokers.extend(
            own.any(|of| names.iter().any(|name| **name == *of.name)).then_some(broker.node_id),
        );
    }
    let ids: Vec<_> = brokers.iter().map(i32::to_string).collect();
    Ok((!ids.is_empty()).then(|| {
        format!("These brokers keep a value of their own until you unset it: {}.", ids.join(", "))
    }))
}

/// The value of a config without its unit. An invalid one is left for the broker to refuse.
pub fn plain_value(setting: Option<&Setting>, value: &str) -> String {
    let parsed = setting.and_then(|setting| setting.parse_humane(value).ok());
    parsed.map_or_else(|| value.to_owned(), |value| value.to_string())
}

/// Where a value comes from, by Kafka's number.
pub fn source_name(source: i8) -> &'static str {
    match source {
        1 => "this topic",
        SET_ON_BROKER => "this broker",
        3 => "all brokers",
        4 => "the broker's settings",
        _ => "default",
    }
}

/// A new value of a config; `None` resets it to its default.
pub fn change(name: &str, value: Option<String>) -> AlterableConfig {
    AlterableConfig {
        name: name.into(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.map(Into::into),
    }
}

/// The value of one config of a topic; `None` if it has none, or the user may not read it.
pub async fn topic_value(client: &Client, topic: &str, name: &str) -> Result<Option<String>> {
    let resource = DescribeConfigsResource {
        resource_type: TOPIC,
        resource_name: topic.into(),
        configuration_keys: Some(vec![name.into()]),
    };
    let answer = client
        .request(&DescribeConfigsRequest { resources: vec![resource], ..Default::default() })
        .await?;
    let result = answer.results.first().context("the broker has described no topic")?;
    if result.error_code != ErrorCode::TopicAuthorizationFailed.code() {
        check(
            result.error_code,
            result.error_message.as_deref(),
            "cannot read the topic's configs",
        )?;
    }
    Ok(result.configs.first().and_then(|config| config.value.as_deref()).map(str::to_owned))
}

/// Changes configs of one resource, or only checks the changes. `what` says in an error what has
/// failed.
pub async fn alter(
    client: &Client,
    resource_type: i8,
    resource_name: &str,
    configs: Vec<AlterableConfig>,
    validate_only: bool,
    what: &str,
) -> Result<()> {
    let resource =
        AlterConfigsResource { resource_type, resource_name: resource_name.into(), configs };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![resource],
        validate_only,
        ..Default::default()
    };
    let answer = client.request(&request).await?;
    let result =
        answer.responses.first().context("the broker's response has no result for the configs")?;
    check(result.error_code, result.error_message.as_deref(), what)
}
