//! Users that ACLs and quotas name.

use strandline_protocol::ErrorCode;
use strandline_security::Principal;
use strandline_settings::own_settings::TENANT_USERS;

use super::api_error::ApiError;
use super::{Broker, RequestContext};

/// Checks that a client can be the `user` that a rule or quota of this request is for: it would have no effect otherwise.
///
/// # Errors
/// INVALID_REQUEST with the name that the user has.
pub(super) fn check(broker: &Broker, context: &RequestContext, user: &str) -> Result<(), ApiError> {
    let invalid = |text: String| ApiError::new(ErrorCode::InvalidRequest, text);
    if context.tenant.is_none() {
        let placed = Principal::user(user).resolve_tenant(broker.settings.get(&TENANT_USERS));
        return placed.map(drop).map_err(|error| invalid(error.to_string()));
    }
    let tenant = &context.tenant;
    match user.strip_prefix(tenant.name()).and_then(|rest| rest.strip_prefix('/')) {
        Some(name) => Err(invalid(format!(
            "within the tenant {tenant}, refer to the user `{user}` as `{name}`"
        ))),
        None => Ok(()),
    }
}
