//! DescribeAcls (key 29): the ACLs that a filter selects.

use std::sync::Arc;

use strandline_metadata::{AclRule, Acls};
use strandline_protocol::messages::describe_acls_request::DescribeAclsRequest;
use strandline_protocol::messages::describe_acls_response::{
    AclDescription, DescribeAclsResource, DescribeAclsResponse,
};
use strandline_resources::TimeSlice;
use strandline_security::Operation;

use super::acl_filter::{self, AclFilter};
use super::{Broker, RequestContext};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeAclsRequest,
) -> DescribeAclsResponse {
    let filter = AclFilter {
        resource_type: request.resource_type_filter,
        name: request.resource_name_filter,
        pattern_type: request.pattern_type_filter,
        principal: request.principal_filter,
        host: request.host_filter,
        operation: request.operation,
        permission: request.permission_type,
    };
    let allowed = acl_filter::require(broker, context, Operation::Describe);
    if let Err(refused) = allowed.and_then(|()| filter.check()) {
        return DescribeAclsResponse {
            error_code: refused.code.code(),
            error_message: Some(refused.message),
            ..Default::default()
        };
    }
    let topology = broker.metadata.topology();
    let resources = match topology.acls(context.tenant.name()) {
        Some(acls) => described(acls, &filter).await,
        None => Vec::new(),
    };
    DescribeAclsResponse { error_message: None, resources, ..Default::default() }
}

async fn described(acls: &Acls, filter: &AclFilter) -> Vec<DescribeAclsResource> {
    let describe = |rule: &AclRule| AclDescription {
        principal: rule.principal.clone(),
        host: rule.host.clone(),
        operation: rule.operation,
        permission_type: rule.permission,
    };
    let (mut resources, mut slice) = (Vec::new(), TimeSlice::begin());
    for (pattern, rules) in filter.select(acls) {
        let acls: Vec<_> = rules.map(describe).collect();
        if !acls.is_empty() {
            resources.push(DescribeAclsResource {
                resource_type: pattern.resource_type,
                resource_name: pattern.name.into(),
                pattern_type: pattern.pattern_type as i8,
                acls,
            });
        }
        slice.step().await;
    }
    resources
}
