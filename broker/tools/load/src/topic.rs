//! Creates and deletes the temporary topic.

use anyhow::{Context as _, Error, Result, anyhow};
use strandline_client::{Client, Connection};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::delete_topics_request::DeleteTopicState;
use strandline_protocol::messages::{CreateTopicsRequest, DeleteTopicsRequest};

use crate::failure::{check, code, explained, retriable, retry};
use crate::plan::NewTopic;

/// Shorter than the client's timeout, so that the broker's answer arrives.
pub(crate) const TIMEOUT_MS: i32 = 25_000;

/// The first version of DeleteTopics that takes names and ids in one list.
const DELETE_WITH_IDS: i16 = 6;

const NO_RESULT: &str = "the broker's response has no result for the topic";

/// Does not retry, because TOPIC_ALREADY_EXISTS would then not say whose topic it is.
pub(crate) async fn create(client: &Client, name: &str, topic: &NewTopic) -> Result<()> {
    let config = |(name, value): &(String, String)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.into(),
            num_partitions: topic.partitions,
            replication_factor: topic.replication_factor.unwrap_or(-1),
            configs: topic.configs.iter().map(config).collect(),
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    let created = at_controller(client, async |connection| {
        let result = connection.request(&request).await?.topics.pop().context(NO_RESULT)?;
        check(result.error_code, result.error_message.as_deref())
    });
    let if_denied = "the user needs Create, Write, Read and Delete on topics with the prefix \
                     `strandline-bench-`, or name an existing topic with --topic";
    created.await.map_err(|error| explained(error, "create a temporary topic", if_denied))
}

/// Whether an error of [`create`] leaves the outcome open.
pub(crate) fn may_have_been_created(error: &Error) -> bool {
    retriable(error).is_some() && code(error) != Some(ErrorCode::ThrottlingQuotaExceeded)
}

pub(crate) async fn delete(client: &Client, name: &str) -> Result<()> {
    let attempt = async || at_controller(client, async |at| delete_at(at, name).await).await;
    retry(attempt).await.map_err(|error| {
        anyhow!(
            "cannot delete the temporary topic: {error:#}; delete it with: \
             strandline topic delete {name}"
        )
    })
}

async fn delete_at(connection: &Connection, name: &str) -> Result<()> {
    let mut request = DeleteTopicsRequest { timeout_ms: TIMEOUT_MS, ..Default::default() };
    if connection.version::<DeleteTopicsRequest>()? >= DELETE_WITH_IDS {
        request.topics.push(DeleteTopicState { name: Some(name.into()), ..Default::default() });
    } else {
        request.topic_names.push(name.into());
    }
    let result = connection.request(&request).await?.responses.pop().context(NO_RESULT)?;
    match ErrorCode::from_code(result.error_code) {
        // An earlier attempt has succeeded without an answer.
        ErrorCode::UnknownTopicOrPartition => Ok(()),
        _ => check(result.error_code, result.error_message.as_deref()),
    }
}

/// Any broker will do, except in a Kafka cluster with ZooKeeper.
async fn at_controller(
    client: &Client,
    call: impl AsyncFn(&Connection) -> Result<()>,
) -> Result<()> {
    match call(&*client.any().await?).await {
        Err(error) if code(&error) == Some(ErrorCode::NotController) => {
            let controller = client.metadata(Some(&[])).await?.controller_id;
            call(&*client.broker(controller).await.map_err(|_| error)?).await
        }
        result => result,
    }
}
