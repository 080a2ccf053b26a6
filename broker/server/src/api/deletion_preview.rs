//! Our own field `Preview` of IncrementalAlterConfigs: what a change would delete. Nothing is changed.
//!
//! | `Preview` | the change of each resource |
//! |---|---|
//! | 1 | its configs, as in the request |
//! | 2 | the topic is emptied |
//! | 3 | the topic is deleted |
//!
//! A resource gets the error that the change would. The response's `Preview` is the admin API's
//! `DeletionPreview`, as JSON. Clients also set `ValidateOnly`, for brokers that ignore the field.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_admin::previews::{DELETE, EMPTY};
use strandline_deletion::Deletion;
use strandline_metadata::Topic;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::incremental_alter_configs_response::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
};
use strandline_security::{Operation, Resource, refusal_of_protected};

use super::api_error::ApiError;
use super::authorization::{self, is_allowed};
use super::config_alteration::{self, Alteration};
use super::describe_configs::configured_topic;
use super::{Broker, RequestContext};

pub(super) async fn handle(
    broker: &Broker,
    context: &RequestContext,
    preview: i8,
    alterations: Vec<Alteration<'_>>,
) -> IncrementalAlterConfigsResponse {
    // A preview that misses the last change of a config would be wrong.
    broker.metadata.catch_up().await;
    let (mut responses, mut changes) = (Vec::new(), BTreeMap::new());
    for alteration in alterations {
        let name = &alteration.resource_name;
        let found = match preview {
            EMPTY => of_topic(broker, context, name, Deletion::Records),
            DELETE => of_topic(broker, context, name, Deletion::Topic),
            _ => config_alteration::deletions(broker, context, &alteration).await,
        };
        let refused =
            found.map(|found| changes.extend(found.into_iter().map(|it| (it.0.id, it)))).err();
        responses.push(AlterConfigsResourceResponse {
            error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
            error_message: refused.map(|refused| refused.message),
            resource_type: alteration.resource_type,
            resource_name: alteration.resource_name,
        });
        tokio::task::yield_now().await;
    }
    let mut losses = broker
        .previews
        .preview(context.tenant.name(), &Vec::from_iter(changes.into_values()))
        .await;
    // The defaults of the brokers reach topics that the request has not named.
    for loss in &mut losses {
        let is_named = responses.iter().any(|it| *it.resource_name == *loss.topic);
        if !is_named
            && !is_allowed(broker, context, Operation::Describe, Resource::topic(&loss.topic))
        {
            (loss.topic, loss.undo) = Default::default();
        }
    }
    losses.sort_by(|one, other| one.topic.cmp(&other.topic));
    let preview = strandline_admin::previews::encode(losses);
    IncrementalAlterConfigsResponse { responses, preview, ..Default::default() }
}

fn of_topic(
    broker: &Broker,
    context: &RequestContext,
    name: &str,
    deletion: Deletion,
) -> Result<Vec<(Arc<Topic>, Deletion)>, ApiError> {
    let deletes_topic = deletion == Deletion::Topic;

    if !(deletes_topic && is_allowed(broker, context, Operation::Delete, Resource::CLUSTER)) {
        authorization::require(broker, context, Operation::Delete, Resource::topic(name))
            .map_err(ApiError::plain)?;
    }
    let topology = broker.metadata.topology();
    let topic = configured_topic(&topology, &context.tenant, name)?;
    if topic.is_protected() {
        let consequence =
            if deletes_topic { "it cannot be deleted" } else { "its records cannot be deleted" };
        return Err(refusal_of_protected(name, consequence).into());
    }
    if !deletes_topic && !broker.settings.topic(&topic.configs).cleanup_delete {
        let text = format!(
            "{name} is compacted, so it cannot be emptied: set cleanup.policy=compact,delete first"
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, text));
    }
    Ok(vec![(Arc::clone(topic), deletion)])
}
