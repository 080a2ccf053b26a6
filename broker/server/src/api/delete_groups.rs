//! Kafka API: DeleteGroups. Removes empty groups with their offsets.

use std::collections::HashSet;
use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::delete_groups_response::DeletableGroupResult;
use strandline_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

/// Deletes each group once and concurrently, so that they share entries of the metadata log.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DeleteGroupsRequest,
) -> DeleteGroupsResponse {
    let mut seen = HashSet::new();
    let mut groups = request.groups_names;
    groups.retain(|group_id| seen.insert(group_id.clone()));
    let groups = groups.into_iter();
    let deletions = groups.map(|group_id| delete(broker, context, group_id));
    DeleteGroupsResponse {
        results: futures::future::join_all(deletions).await,
        ..DeleteGroupsResponse::default()
    }
}

async fn delete(
    broker: &Arc<Broker>,
    context: &RequestContext,
    group_id: StrBytes,
) -> DeletableGroupResult {
    let resource = Resource::group(&group_id);
    let result = match authorization::require(broker, context, Operation::Delete, resource) {
        Ok(()) => {
            let key = broker.namespace.group_key(&context.tenant, &group_id);
            let deleted = broker.groups.delete_group(&key).await;
            deleted.inspect(|_| authorization::changed(broker, context, resource, ""))
        }
        Err(error) => Err(error),
    };
    let error = result.err().unwrap_or(ErrorCode::None);
    DeletableGroupResult {
        group_id,
        error_code: error.code(),
        error_message: (!error.is_none()).then(|| error.message().into()),
    }
}
