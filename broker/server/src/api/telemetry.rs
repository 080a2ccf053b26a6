//! Kafka APIs for the metrics of clients (KIP-714): GetTelemetrySubscriptions and PushTelemetry.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::messages;
use strandline_telemetry::{ClientIdentity, Subscriptions};

use super::describe_configs::ResourceType;
use super::{Broker, RequestContext};

/// The client, and the subscriptions of the operator, which are for the clients of all tenants.
fn subscriber(broker: &Broker, context: &RequestContext) -> (ClientIdentity, Subscriptions) {
    let client = ClientIdentity {
        tenant: context.tenant.name().to_owned(),
        client_id: context.client_id_str().to_owned(),
        software_name: context.software.name.to_string(),
        software_version: context.software.version.to_string(),
        address: context.peer,
    };
    let topology = broker.metadata.topology();
    let all = topology.configs_of_type(ResourceType::ClientMetrics.code(), "");
    (client, all.map(|(_, settings)| Arc::clone(settings)).collect())
}

pub(super) mod get_telemetry_subscriptions {
    use super::*;

    pub(crate) async fn handle(
        broker: &Arc<Broker>,
        context: &RequestContext,
        request: messages::GetTelemetrySubscriptionsRequest,
    ) -> messages::GetTelemetrySubscriptionsResponse {
        let (client, all) = subscriber(broker, context);
        broker.client_metrics.subscribe(&client, request.client_instance_id, &all)
    }
}

pub(super) mod push_telemetry {
    use super::*;

    pub(crate) async fn handle(
        broker: &Arc<Broker>,
        context: &RequestContext,
        request: messages::PushTelemetryRequest,
    ) -> messages::PushTelemetryResponse {
        let (client, all) = subscriber(broker, context);
        let metrics = Arc::clone(&broker.client_metrics);
        let push =
            move || strandline_protocol::panics::contain(|| metrics.push(&client, &request, &all));
        let pushed = broker.blocking.run(push).await;
        let error = pushed
            .flatten()
            .unwrap_or(Err(ErrorCode::InvalidRecord))
            .err()
            .unwrap_or(ErrorCode::None);
        messages::PushTelemetryResponse { error_code: error.code(), throttle_time_ms: 0 }
    }
}
