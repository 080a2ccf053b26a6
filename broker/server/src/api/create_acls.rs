//! CreateAcls (key 30). Each ACL has its own result; creating one that already exists has no
//! effect.

use std::sync::Arc;

use strandline_metadata::records::{AclRecord, AddAcls};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use strandline_protocol::messages::create_acls_response::{AclCreationResult, CreateAclsResponse};
use strandline_resources::TimeSlice;
use strandline_security::{ANY_HOST, AddressRange, Operation, Principal, Resource, ResourceType};
use strandline_settings::own_settings::TENANT_USERS;

use super::acl_filter::{self, OPERATION_MAX, RESOURCE_TYPE_MAX};
use super::api_error::{ApiError, proposed_for};
use super::{Broker, RequestContext, acl_warning, authorization, named_user};

/// Rules that are stored with one command, which must fit into an entry of the metadata log.
pub(super) const RULES_PER_COMMAND: usize = 300;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: CreateAclsRequest,
) -> CreateAclsResponse {
    let allowed = acl_filter::require(broker, context, Operation::Alter);
    let mut results = Vec::with_capacity(request.creations.len());
    let mut slice = TimeSlice::begin();
    let tenant = broker.settings.get(&TENANT_USERS).then(|| context.tenant.name());
    for creations in request.creations.chunks(RULES_PER_COMMAND) {
        let mut outcomes = Vec::with_capacity(creations.len());
        for creation in creations {
            let outcome = allowed.clone().and_then(|()| checked(creation));
            outcomes.push(outcome.and_then(|acl| {
                let user = Principal::parse(&acl.principal).filter(|p| p.kind() == Principal::USER);
                user.map_or(Ok(()), |user| named_user::check(broker, context, user.name()))?;
                Ok(acl)
            }));
            slice.step().await;
        }
        let acls: Vec<_> = outcomes.iter().flatten().cloned().collect();
        let stored = store(broker, context, acls).await;
        results.extend(outcomes.into_iter().map(|outcome| result(outcome, &stored, tenant)));
    }
    CreateAclsResponse { results, ..Default::default() }
}

/// The rule of a request, if Kafka would take it.
fn checked(creation: &AclCreation) -> Result<AclRecord, ApiError> {
    let invalid = |text: String| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    let name = &*creation.resource_name;
    if creation.resource_type == ResourceType::Cluster as i8 && name != Resource::CLUSTER.name {
        let text = "The only valid name for the CLUSTER resource is ";
        return invalid(format!("{text}{}", Resource::CLUSTER.name));
    }
    if name.is_empty() {
        return invalid("Invalid empty resource name".to_owned());
    }
    // 0 is unknown, 1 is for filters.
    let numbers = [
        ("resourceType", creation.resource_type, 2..=RESOURCE_TYPE_MAX),
        ("patternType", creation.resource_pattern_type, 3..=4),
        ("operation", creation.operation, 2..=OPERATION_MAX),
        ("permissionType", creation.permission_type, 2..=3),
    ];
    for (what, number, valid) in numbers {
        if !valid.contains(&number) {
            return invalid(format!("Invalid {what} {number}"));
        }
    }
    if Principal::parse(&creation.principal).is_none() {
        return invalid(format!(
            "Could not parse principal from `{}` (no colon is present separating the principal type from the \
             principal name)",
            creation.principal
        ));
    }
    let host = &*creation.host;
    if host.is_empty() {
        return invalid("Host pattern cannot be null or empty".to_owned());
    }
    if host.contains('/') && AddressRange::parse(host).is_none() {
        return invalid(format!("Invalid CIDR notation '{host}'"));
    }
    Ok(AclRecord {
        resource_type: creation.resource_type,
        pattern_type: creation.resource_pattern_type,
        resource_name: creation.resource_name.clone(),
        principal: creation.principal.clone(),
        host: creation.host.clone(),
        operation: creation.operation,
        permission: creation.permission_type,
    })
}

async fn store(
    broker: &Broker,
    context: &RequestContext,
    acls: Vec<AclRecord>,
) -> Result<(), ApiError> {
    if acls.is_empty() {
        return Ok(());
    }
    let details: Vec<_> = acls.iter().map(acl_filter::detail).collect();
    let names_host =
        |acl: &&AclRecord| &*acl.host != ANY_HOST && AddressRange::parse(&acl.host).is_none();
    let with_host_name = acls.iter().filter(names_host).map(acl_filter::detail).collect::<Vec<_>>();
    let command = AddAcls { tenant: StrBytes::from(context.tenant.name()), acls };
    proposed_for(broker, context.tenant.name(), broker.metadata.propose(command).await)?;
    for rule in with_host_name {
        tracing::warn!(
            %rule,
            "this ACL has no effect: its host must be an IP address or a CIDR range"
        );
    }
    for detail in details {
        authorization::changed(broker, context, Resource::CLUSTER, &detail);
    }
    Ok(())
}

fn result(
    outcome: Result<AclRecord, ApiError>,
    stored: &Result<(), ApiError>,
    tenant: Option<&str>,
) -> AclCreationResult {
    // Kafka's clients ignore a message without an error code.
    let warning = outcome.as_ref().ok().and_then(|acl| acl_warning::find(acl, tenant));
    let refused = outcome.and_then(|_| stored.clone()).err();
    AclCreationResult {
        error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
        error_message: refused
            .map(|refused| refused.message)
            .or_else(|| warning.map(StrBytes::from)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_checked_as_in_kafka() {
        let valid = AclCreation {
            resource_type: 2,
            resource_name: "t".into(),
            resource_pattern_type: 3,
            principal: "User:a".into(),
            host: "*".into(),
            operation: 3,
            permission_type: 3,
        };
        checked(&valid).unwrap();
        checked(&AclCreation { host: "10.0.0.0/8".into(), ..valid.clone() }).unwrap();
        let cases = [
            (AclCreation { resource_type: 4, ..valid.clone() }, "is kafka-cluster"),
            (AclCreation { resource_name: "".into(), ..valid.clone() }, "empty resource name"),
            (AclCreation { resource_type: 1, ..valid.clone() }, "Invalid resourceType"),
            (AclCreation { resource_pattern_type: 2, ..valid.clone() }, "Invalid patternType"),
            (AclCreation { operation: 16, ..valid.clone() }, "Invalid operation"),
            (AclCreation { permission_type: 1, ..valid.clone() }, "Invalid permissionType"),
            (AclCreation { principal: "a".into(), ..valid.clone() }, "no colon"),
            (AclCreation { host: "".into(), ..valid.clone() }, "Host pattern cannot be"),
            (AclCreation { host: "10.0.0.0/33".into(), ..valid }, "Invalid CIDR notation"),
        ];
        for (creation, expected) in cases {
            let refused = checked(&creation).unwrap_err();
            assert_eq!(refused.code, ErrorCode::InvalidRequest);
            assert!(refused.message.contains(expected), "{}", refused.message);
        }
    }
}
