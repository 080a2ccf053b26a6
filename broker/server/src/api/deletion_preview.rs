//! Our own field `Preview` of IncrementalAlterConfigs: what a change would delete.
//!
//! | `Preview` | the change of each resource |
//! |---|---|
//! | 1 | its configs, as in the request |
//! | 2 | the topic is emptied |
//! | 3 | the topic is deleted |
//!
//! A resource gets the error that the change would. The response's `Preview` is the admin API's
//! `DeletionPreview`, as JSON. Clients also set `ValidateOnly`, for brokers that ignore the field.
//!
//! The change is not made, but a restore point for its undo is, unless `PreviewIsDryRun` is set.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_admin::previews::{ALTER, DELETE, EMPTY, describe_records};
use strandline_metadata::Topic;
use strandline_metrics::topic_label;
use strandline_previews::{Consequences, Deletion};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::incremental_alter_configs_response::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
};
use strandline_security::{Operation, Resource, refusal_of_protected};

use super::api_error::ApiError;
use super::authorization::{self, is_allowed};
use super::config_alteration::{self, Alteration};
use super::describe_configs::configured_topic;
use super::{Broker, RequestContext, delete_topics};

/// The warnings that one preview spells out.
const WARNINGS_MAX: usize = 50;

pub(super) async fn handle(
    broker: &Broker,
    context: &RequestContext,
    preview: i8,
    is_dry_run: bool,
    alterations: Vec<Alteration<'_>>,
) -> IncrementalAlterConfigsResponse {
    let (mut responses, mut changes) = (Vec::new(), BTreeMap::new());
    let mut warnings = BTreeMap::new();
    // Each count waits for the leaders, so a request gets at most one for a refusal.
    let counts_refused = preview == ALTER && alterations.len() == 1;
    for alteration in alterations {
        let name = &alteration.resource_name;
        let found = match preview {
            EMPTY => of_topic(broker, context, name, Deletion::Records),
            DELETE => of_topic(broker, context, name, Deletion::Topic),
            _ => config_alteration::consequences(broker, context, &alteration),
        };
        let mut refused = found.as_ref().err().cloned();
        for (topic, found) in found.unwrap_or_default() {
            if !found.warnings.is_empty() {
                let tenant =
                    if *topic.tenant == *context.tenant.name() { "" } else { &topic.tenant };
                warnings.insert(topic_label(tenant, &topic.name).into_owned(), found.warnings);
            }
            changes.extend(found.deletion.map(|deletion| (topic.id, (topic, deletion))));
        }
        if let Some(refused) =
            refused.as_mut().filter(|it| counts_refused && it.code == ErrorCode::PolicyViolation)
        {
            Box::pin(add_loss(broker, context, &alteration, refused)).await;
        }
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
        .preview(context.tenant.name(), &Vec::from_iter(changes.into_values()), is_dry_run)
        .await;
    // The defaults of the brokers reach topics that the request has not named.
    let sees = |topic: &str| {
        responses.iter().any(|it| *it.resource_name == *topic)
            || is_allowed(broker, context, Operation::Describe, Resource::topic(topic))
    };
    for loss in losses.iter_mut().filter(|loss| !sees(&loss.topic)) {
        (loss.topic, loss.undo) = Default::default();
    }
    warnings.retain(|topic, _| sees(topic));
    losses.sort_by(|one, other| one.topic.cmp(&other.topic));
    let preview = strandline_admin::previews::encode(losses, sentences(&warnings));
    IncrementalAlterConfigsResponse { responses, preview, ..Default::default() }
}

/// A refusal advises lifting the protection first, so it also says what the change would then delete.
async fn add_loss(
    broker: &Broker,
    context: &RequestContext,
    alteration: &Alteration<'_>,
    refusal: &mut ApiError,
) {
    // A read-only replica refuses with the same error code, whatever the user's rights are.
    if !is_allowed(
        broker,
        context,
        Operation::AlterConfigs,
        Resource::topic(&alteration.resource_name),
    ) {
        return;
    }
    let Some(deletion) = config_alteration::deletion_after_lifting(broker, context, alteration)
    else {
        return;
    };
    for mut loss in broker.previews.losses(&[deletion]).await {
        loss.topic = alteration.resource_name.to_string();
        let text = format!(
            "{}. Preview without the protection: {}",
            refusal.message,
            describe_records(&loss)
        );
        refusal.message = text.into();
    }
}

fn sentences(warnings: &BTreeMap<String, Vec<String>>) -> Vec<String> {
    let mut all = warnings
        .iter()
        .flat_map(|(topic, texts)| texts.iter().map(move |text| format!("{topic} {text}")));
    let mut shown: Vec<_> = all.by_ref().take(WARNINGS_MAX).collect();
    if let rest @ 1.. = all.count() {
        shown.push(format!("There are {rest} more such warnings."));
    }
    shown
}

fn of_topic(
    broker: &Broker,
    context: &RequestContext,
    name: &str,
    deletion: Deletion,
) -> Result<Vec<(Arc<Topic>, Consequences)>, ApiError> {
    let deletes_topic = deletion == Deletion::Topic;
    if deletes_topic {
        delete_topics::check_enabled(broker, context)?;
    }
    if !(deletes_topic && is_allowed(broker, context, Operation::Delete, Resource::CLUSTER)) {
        authorization::require(broker, context, Operation::Delete, Resource::topic(name))
            .map_err(ApiError::plain)?;
    }
    let topology = broker.metadata.topology();
    let topic = configured_topic(&topology, &context.tenant, name)?;
    if deletes_topic {
        delete_topics::check_not_written(broker, topic)?;
    }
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
    Ok(vec![(Arc::clone(topic), Consequences { deletion: Some(deletion), warnings: Vec::new() })])
}
