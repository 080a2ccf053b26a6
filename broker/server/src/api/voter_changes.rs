//! AddRaftVoter, RemoveRaftVoter and UnregisterController (keys 80, 81, 94): the cluster chooses its voters itself, and
//! every broker can be one.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

const REFUSAL: &str = "The cluster chooses its metadata voters itself. To remove a broker, \
     run `strandline cluster drain ID`, then `strandline cluster remove ID`. If the broker is \
     permanently lost, run `strandline cluster replace ID`.";

/// Code and message of every answer.
fn refusal(broker: &Broker, context: &RequestContext) -> (i16, Option<StrBytes>) {
    match authorization::require(broker, context, Operation::Alter, Resource::CLUSTER) {
        Err(code) => (code.code(), None),
        Ok(()) => (ErrorCode::InvalidRequest.code(), Some(StrBytes::from_static(REFUSAL))),
    }
}

macro_rules! refuse {
    ($($module:ident: $request:ident => $response:ident;)*) => {
        $(pub(super) mod $module {
            use strandline_protocol::messages::{$request, $response};

            use super::*;

            pub(in crate::api) async fn handle(
                broker: &Arc<Broker>,
                context: &RequestContext,
                _: $request,
            ) -> $response {
                let (error_code, error_message) = refusal(broker, context);
                $response { error_code, error_message, ..$response::default() }
            }
        })*
    };
}

refuse! {
    add_raft_voter: AddRaftVoterRequest => AddRaftVoterResponse;
    remove_raft_voter: RemoveRaftVoterRequest => RemoveRaftVoterResponse;
    unregister_controller: UnregisterControllerRequest => UnregisterControllerResponse;
}
