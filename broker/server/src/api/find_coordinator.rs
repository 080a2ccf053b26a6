//! Kafka API: FindCoordinator. The broker that coordinates a group or a transactional id.
//!
//! Both hash into the coordinator shards, whose owners are in the image.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_protocol::messages::find_coordinator_response::Coordinator;
use strandline_protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use strandline_security::{Operation, Resource};

use super::metadata::address;
use super::{Broker, RequestContext, authorization};

const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
/// The progress of a share group in a partition, named `group:topic id:partition`. It is with its group.
const SHARE: i8 = 2;

/// First version with a list of keys.
const BATCHED: i16 = 4;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    if context.api_version >= BATCHED {
        let keys = request.coordinator_keys.into_iter();
        return FindCoordinatorResponse {
            coordinators: keys.map(|key| find(broker, context, request.key_type, key)).collect(),
            ..FindCoordinatorResponse::default()
        };
    }
    let found = find(broker, context, request.key_type, request.key);
    FindCoordinatorResponse {
        error_code: found.error_code,
        error_message: found.error_message,
        node_id: found.node_id,
        host: found.host,
        port: found.port,
        ..FindCoordinatorResponse::default()
    }
}

fn find(broker: &Broker, context: &RequestContext, key_type: i8, key: StrBytes) -> Coordinator {
    let resource = match key_type {
        GROUP => Resource::group(&key),
        TRANSACTION => Resource::transactional_id(&key),
        SHARE => return find_share(broker, context, key),
        _ => return refused(key, ErrorCode::InvalidRequest),
    };
    if let Err(error) = authorization::require(broker, context, Operation::Describe, resource) {
        return refused(key, error);
    }
    let group_key = broker.namespace.group_key(&context.tenant, &key).into_owned();
    owner(broker, context, key, &group_key)
}

fn find_share(broker: &Broker, context: &RequestContext, key: StrBytes) -> Coordinator {
    if let Err(error) =
        authorization::require(broker, context, Operation::ClusterAction, Resource::CLUSTER)
    {
        return refused(key, error);
    }
    let mut parts = key.rsplitn(3, ':');
    let partition = parts.next().and_then(|part| part.parse::<i32>().ok());
    let topic_id = parts.next().and_then(|part| part.parse::<Uuid>().ok());
    let (Some(_), Some(_), Some(group)) = (partition, topic_id, parts.next()) else {
        return refused(key, ErrorCode::InvalidRequest);
    };
    let group_key = broker.namespace.group_key(&context.tenant, group).into_owned();
    owner(broker, context, key, &group_key)
}

fn owner(broker: &Broker, context: &RequestContext, key: StrBytes, group_key: &str) -> Coordinator {
    let topology = broker.metadata.topology();
    let (_, owner) = topology.coordinator(group_key);
    let registration = topology.live_broker(owner.broker_id);
    let Some(address) = registration.and_then(|found| address(broker, context, found)) else {
        return refused(key, ErrorCode::CoordinatorNotAvailable);
    };
    Coordinator {
        key,
        node_id: owner.broker_id,
        host: address.host.into(),
        port: address.port.into(),
        ..Coordinator::default()
    }
}

fn refused(key: StrBytes, error: ErrorCode) -> Coordinator {
    Coordinator {
        key,
        node_id: -1,
        port: -1,
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..Coordinator::default()
    }
}
