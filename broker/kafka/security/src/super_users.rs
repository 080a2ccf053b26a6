//! The super users, and the networks to which they are confined.

use strandline_settings::Settings;
use strandline_settings::broker_settings::SUPER_USERS;
use strandline_settings::own_settings::{SUPER_USER_NETWORKS, TENANT_USERS};

use super::AddressRange;
use super::authorizer::Caller;
use super::principal::{InvalidTenant, Principal, Tenant};

#[derive(Debug)]
pub(crate) struct SuperUsers {
    users: Vec<(Tenant, Principal)>,
    /// Empty if they are not confined.
    networks: Vec<AddressRange>,
}

impl SuperUsers {
    /// Both settings were checked at the start.
    pub(crate) fn new(settings: &Settings) -> Self {
        let networks = settings.get(&SUPER_USER_NETWORKS);
        Self {
            users: super_users(settings).unwrap_or_default(),
            networks: networks.iter().filter_map(|text| AddressRange::parse(text)).collect(),
        }
    }

    pub(crate) fn contains(&self, caller: Caller<'_>) -> bool {
        let mut users = self.users.iter();
        users.any(|(tenant, user)| tenant == caller.tenant && user.is_same_user(caller.principal))
    }

    /// Whether the caller is a super user outside of the listed networks.
    pub(crate) fn is_outside(&self, caller: Caller<'_>) -> bool {
        !self.networks.is_empty()
            && self.contains(caller)
            && !self.networks.iter().any(|network| network.contains(caller.host))
    }
}

/// The super users, who are allowed every operation.
///
/// # Errors
/// If one of them belongs to no tenant and is not one of the operator's users.
pub fn super_users(settings: &Settings) -> Result<Vec<(Tenant, Principal)>, InvalidTenant> {
    let names = settings.get(&SUPER_USERS);
    let with_tenants = settings.get(&TENANT_USERS);
    let principals = names.split(';').filter_map(|name| Principal::parse(name.trim()));
    principals.map(|principal| principal.resolve_tenant(with_tenants)).collect()
}

/// Refuses super users who can never log in, and warns of those that are probably meant in another way.
///
/// # Errors
/// One line with setting and reason.
pub fn check_super_users(settings: &Settings) -> Result<(), String> {
    let super_users =
        super_users(settings).map_err(|error| format!("{}: {error}", SUPER_USERS.name))?;
    for (_, principal) in
        super_users.iter().filter(|(_, principal)| looks_like_several(principal.name()))
    {
        tracing::warn!(
            "{}: `{principal}` is read as one principal. Separate multiple principals with \
             semicolons",
            SUPER_USERS.name
        );
    }
    Ok(())
}

/// Whether a name looks like a list of several principals. Names in certificates contain commas,
/// too.
fn looks_like_several(name: &str) -> bool {
    name.split(',').skip(1).any(|part| part.trim_start().starts_with("User:"))
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    #[test]
    fn super_users_have_to_belong_somewhere() {
        let reviewed = |users: &str| {
            let mut loader = Loader::new(Profile::Server, Machine::default());
            loader.set(&format!("super.users={users}")).unwrap();
            loader.set("tenant.users=true").unwrap();
            check_super_users(&loader.finish().unwrap())
        };
        reviewed("User:admin;User:acme.com/admin;").unwrap();
        let error = reviewed("User:admin;User:a b/admin").unwrap_err();
        assert!(error.starts_with("super.users: the user `a b/admin`"), "{error}");
    }

    #[test]
    fn commas_are_suspicious_before_another_user() {
        assert!(looks_like_several("a,User:b") && looks_like_several("a, User:b"));
        assert!(!looks_like_several("CN=a,O=b") && !looks_like_several("a"));
    }
}
