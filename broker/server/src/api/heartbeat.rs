//! Kafka API: Heartbeat. Extends a member's session and reports a rebalance.

use std::sync::Arc;

use strandline_coordinator::MemberIdentity;
use strandline_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: HeartbeatRequest,
) -> HeartbeatResponse {
    let resource = Resource::group(&request.group_id);
    let result =
        authorization::require(broker, context, Operation::Read, resource).and_then(|()| {
            let key = broker.namespace.group_key(&context.tenant, &request.group_id);
            let member = MemberIdentity {
                member_id: &request.member_id,
                group_instance_id: request.group_instance_id.as_deref(),
                generation: request.generation_id,
            };
            broker.groups.heartbeat(&key, member)
        });
    HeartbeatResponse {
        error_code: result.err().map_or(0, |error| error.code()),
        ..HeartbeatResponse::default()
    }
}
