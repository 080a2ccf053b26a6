//! Which user a client means when it changes a password.

use strandline_settings::Settings;
use strandline_settings::own_settings::TENANT_USERS;

use super::authorizer::Caller;
use super::principal::{InvalidTenant, Principal};

/// Why a client cannot change a user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUser {
    #[error(transparent)]
    Tenant(#[from] InvalidTenant),
    #[error(
        "within a tenant, a user name must not be empty or `*`, and has no `/`: omit the tenant"
    )]
    Name,
}

/// The name with which the user that `caller` calls `name` logs in: `TENANT/NAME` for the client of
/// a tenant, which therefore cannot name anybody else's user.
///
/// # Errors
/// See [`InvalidUser`].
pub fn login_name(
    settings: &Settings,
    caller: Caller<'_>,
    name: &str,
) -> Result<String, InvalidUser> {
    let user = Principal::user(name);
    if caller.tenant.is_none() {
        user.resolve_tenant(settings.get(&TENANT_USERS))?;
        return Ok(name.to_owned());
    }
    if matches!(name, "" | "*") || name.contains('/') {
        return Err(InvalidUser::Name);
    }
    Ok(format!("{}/{name}", caller.tenant))
}
