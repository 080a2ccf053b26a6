//! Kafka API: IncrementalAlterConfigs. Sets, deletes and edits single configs.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, IncrementalAlterConfigsRequest,
};
use strandline_protocol::messages::incremental_alter_configs_response::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
};
use strandline_settings::change::{Change, Operation};

use super::api_error::ApiError;
use super::config_alteration::{Alteration, Altered, alter};
use super::{Broker, RequestContext, deletion_preview};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let alterations = request.resources.iter().map(alteration).collect();
    if request.preview != 0 {
        let (preview, is_dry_run) = (request.preview, request.preview_is_dry_run);
        return Box::pin(deletion_preview::handle(
            broker,
            context,
            preview,
            is_dry_run,
            alterations,
        ))
        .await;
    }
    let altered = alter(broker, context, alterations, request.validate_only).await;
    let response = |altered: Altered| AlterConfigsResourceResponse {
        error_code: altered.error_code,
        error_message: altered.error_message,
        resource_type: altered.resource_type,
        resource_name: altered.resource_name,
    };
    IncrementalAlterConfigsResponse {
        responses: altered.into_iter().map(response).collect(),
        ..Default::default()
    }
}

fn alteration(asked: &AlterConfigsResource) -> Alteration<'_> {
    Alteration {
        resource_type: asked.resource_type,
        resource_name: asked.resource_name.clone(),
        changes: changes(asked),
        replaces: false,
    }
}

fn changes(asked: &AlterConfigsResource) -> Result<Vec<Change<'_>>, ApiError> {
    let mut changes = Vec::with_capacity(asked.configs.len());
    for config in &asked.configs {
        let operation = Operation::from_code(config.config_operation).ok_or_else(|| {
            let text = format!(
                "Unknown operation {} for configuration {}",
                config.config_operation, config.name
            );
            ApiError::new(ErrorCode::InvalidRequest, text)
        })?;
        changes.push(Change { name: &config.name, operation, value: config.value.as_deref() });
    }
    Ok(changes)
}
