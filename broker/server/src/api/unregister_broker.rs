//! UnregisterBroker (key 64): removes a broker that is permanently gone. Its replicas move to other
//! brokers.

use std::sync::Arc;

use strandline_metadata::{ProposeError, Refusal};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: UnregisterBrokerRequest,
) -> UnregisterBrokerResponse {
    let answer = |code: ErrorCode, message: Option<String>| UnregisterBrokerResponse {
        error_code: code.code(),
        error_message: message.map(StrBytes::from),
        ..Default::default()
    };
    if let Err(code) = authorization::require(broker, context, Operation::Alter, Resource::CLUSTER)
    {
        return answer(code, None);
    }
    let id = request.broker_id;
    match broker.metadata.remove_broker(id).await {
        Ok(()) => {
            authorization::changed(broker, context, Resource::CLUSTER, &format!("broker {id}"));
            answer(ErrorCode::None, None)
        }
        Err(ProposeError::Refused(Refusal::BrokerInUse)) => {
            let text = format!(
                "Broker {id} is alive, or has the only in-sync replica of a partition. Stop it \
                 first. `strandline cluster replace {id}` moves the partitions that other \
                 brokers have, and lists those that only this broker has."
            );
            answer(ErrorCode::InvalidRequest, Some(text))
        }
        Err(ProposeError::Refused(Refusal::UnknownBroker)) => {
            let text = format!("Broker ID {id} is not currently registered");
            answer(ErrorCode::BrokerIdNotRegistered, Some(text))
        }
        Err(error) => answer(error.error_code(), Some(error.to_string())),
    }
}
