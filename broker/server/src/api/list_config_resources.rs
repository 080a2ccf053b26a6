//! ListConfigResources (key 74): the resources that have their own configuration.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::list_config_resources_response::ConfigResource;
use strandline_protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use strandline_security::{Namespace, Operation, Resource};

use super::describe_configs::ResourceType;
use super::{Broker, RequestContext, authorization};

/// Version 0 lists only these.
const CLIENT_METRICS: i8 = 16;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    let failed = |code: ErrorCode| ListConfigResourcesResponse {
        error_code: code.code(),
        ..ListConfigResourcesResponse::default()
    };
    let operation = Operation::DescribeConfigs;
    if let Err(code) = authorization::require(broker, context, operation, Resource::CLUSTER) {
        return failed(code);
    }
    let types = match (context.api_version, request.resource_types) {
        (0, _) => vec![CLIENT_METRICS],
        (_, types) if types.is_empty() => ResourceType::ALL.map(ResourceType::code).to_vec(),
        (_, types) => types,
    };
    let mut config_resources = Vec::new();
    for resource_type in types {
        let Some(kind) = ResourceType::from_code(resource_type) else {
            return failed(ErrorCode::UnsupportedVersion);
        };
        let names = names(broker, context, kind).into_iter();
        config_resources
            .extend(names.map(|resource_name| ConfigResource { resource_name, resource_type }));
    }
    ListConfigResourcesResponse { config_resources, ..failed(ErrorCode::None) }
}

fn names(broker: &Broker, context: &RequestContext, kind: ResourceType) -> Vec<StrBytes> {
    let topology = broker.metadata.topology();
    match kind {
        ResourceType::Topic => {
            Namespace.topics(&topology, &context.tenant).map(|topic| topic.name.clone()).collect()
        }
        ResourceType::Broker | ResourceType::BrokerLogger => {
            topology.brokers.keys().map(|id| StrBytes::from(id.to_string())).collect()
        }
        ResourceType::ClientMetrics | ResourceType::Group => {
            let all = topology.configs_of_type(kind.code(), context.tenant.name());
            let with_configs = all.filter(|(_, configs)| !configs.is_empty());
            with_configs.map(|(name, _)| name.clone()).collect()
        }
    }
}
