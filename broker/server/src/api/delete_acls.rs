//! DeleteAcls (key 31): deletes the ACLs that filters select, and lists them.

use std::sync::Arc;

use strandline_metadata::Acls;
use strandline_metadata::records::{AclRecord, RemoveAcls};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use strandline_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsResponse,
};
use strandline_resources::TimeSlice;
use strandline_security::{Operation, Resource};

use super::acl_filter::{self, AclFilter};
use super::api_error::{ApiError, proposed};
use super::create_acls::RULES_PER_COMMAND;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DeleteAclsRequest,
) -> DeleteAclsResponse {
    let allowed = acl_filter::require(broker, context, Operation::Alter);
    let mut filter_results = Vec::with_capacity(request.filters.len());
    for filter in request.filters {
        let deleted = match &allowed {
            Ok(()) => delete(broker, context, filter).await,
            Err(refused) => Err(refused.clone()),
        };
        filter_results.push(match deleted {
            Ok(acls) => DeleteAclsFilterResult {
                error_message: None,
                matching_acls: acls.into_iter().map(deleted_acl).collect(),
                ..Default::default()
            },
            Err(refused) => DeleteAclsFilterResult {
                error_code: refused.code.code(),
                error_message: Some(refused.message),
                ..Default::default()
            },
        });
    }
    DeleteAclsResponse { filter_results, ..Default::default() }
}

/// Deletes the rules that a filter selects.
async fn delete(
    broker: &Broker,
    context: &RequestContext,
    filter: DeleteAclsFilter,
) -> Result<Vec<AclRecord>, ApiError> {
    let filter = AclFilter {
        resource_type: filter.resource_type_filter,
        name: filter.resource_name_filter,
        pattern_type: filter.pattern_type_filter,
        principal: filter.principal_filter,
        host: filter.host_filter,
        operation: filter.operation,
        permission: filter.permission_type,
    };
    filter.check()?;
    let tenant = context.tenant.name();
    let selected = match broker.metadata.topology().acls(tenant) {
        Some(acls) => select(acls, &filter).await,
        None => Vec::new(),
    };
    for acls in selected.chunks(RULES_PER_COMMAND) {
        let command = RemoveAcls { tenant: StrBytes::from(tenant), acls: acls.to_vec() };
        proposed(broker.metadata.propose(command).await)?;
        for acl in acls {
            authorization::changed(broker, context, Resource::CLUSTER, &acl_filter::detail(acl));
        }
    }
    Ok(selected)
}

async fn select(acls: &Acls, filter: &AclFilter) -> Vec<AclRecord> {
    let (mut selected, mut slice) = (Vec::new(), TimeSlice::begin());
    for (pattern, rules) in filter.select(acls) {
        selected.extend(rules.map(|rule| pattern.record(rule)));
        slice.step().await;
    }
    selected
}

fn deleted_acl(acl: AclRecord) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: 0,
        error_message: None,
        resource_type: acl.resource_type,
        resource_name: acl.resource_name,
        pattern_type: acl.pattern_type,
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation,
        permission_type: acl.permission,
    }
}
