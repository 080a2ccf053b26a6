//! Kafka API: AlterConfigs. Replaces all configs of a resource; those that are not named go back to
//! their defaults. Newer clients use IncrementalAlterConfigs.

use std::sync::Arc;

use strandline_protocol::messages::alter_configs_request::{
    AlterConfigsRequest, AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::alter_configs_response::{
    AlterConfigsResourceResponse, AlterConfigsResponse,
};
use strandline_settings::change::{Change, Operation};

use super::config_alteration::{Alteration, Altered, alter};
use super::{Broker, RequestContext};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AlterConfigsRequest,
) -> AlterConfigsResponse {
    let alterations = request.resources.iter().map(alteration).collect();
    let altered = alter(broker, context, alterations, request.validate_only).await;
    let response = |altered: Altered| AlterConfigsResourceResponse {
        error_code: altered.error_code,
        error_message: altered.error_message,
        resource_type: altered.resource_type,
        resource_name: altered.resource_name,
    };
    AlterConfigsResponse {
        responses: altered.into_iter().map(response).collect(),
        ..Default::default()
    }
}

fn alteration(asked: &AlterConfigsResource) -> Alteration<'_> {
    fn change(config: &AlterableConfig) -> Change<'_> {
        Change { name: &config.name, operation: Operation::Set, value: config.value.as_deref() }
    }
    Alteration {
        resource_type: asked.resource_type,
        resource_name: asked.resource_name.clone(),
        changes: Ok(asked.configs.iter().map(change).collect()),
        replaces: true,
    }
}
