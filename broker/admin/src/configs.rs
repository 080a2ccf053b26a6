//! Reads and changes configs of topics and brokers.

use anyhow::{Context as _, Result};
use strandline_client::Client;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use super::answer::check;

/// Kafka's numbers of resource types.
pub const TOPIC: i8 = 2;
pub const BROKER: i8 = 4;

/// Kafka's numbers of operations.
const SET: i8 = 0;
const DELETE: i8 = 1;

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
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only };
    let answer = client.request(&request).await?;
    let result =
        answer.responses.first().context("the broker's response has no result for the configs")?;
    check(result.error_code, result.error_message.as_deref(), what)
}
