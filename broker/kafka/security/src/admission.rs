//! What a client must satisfy besides proving its name. Kafka listeners check it at each login,
//! and HTTP ports and the console for each request.

use strandline_metadata::Topology;
use strandline_settings::Settings;
use strandline_settings::own_settings::SUPER_USER_NETWORKS;

use super::authorizer::Caller;
use super::super_users::SuperUsers;
use super::suspension::refusal_of_tenant;

/// A principal with its groups is sent to other brokers, and stored with members of consumer groups.
const PRINCIPAL_BYTES_MAX: usize = 16 << 10;

#[derive(Debug)]
pub(crate) struct Admission {
    super_users: SuperUsers,
}

impl Admission {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self { super_users: SuperUsers::new(settings) }
    }

    pub(crate) fn refusal(&self, topology: &Topology, caller: Caller<'_>) -> Option<String> {
        refusal_of_tenant(topology, caller.tenant.name())
            .or_else(|| self.refusal_of_address(caller))
            .or_else(|| refusal_of_groups(caller))
    }

    /// This is also checked before a password is, so that the answer does not confirm a guess.
    pub(crate) fn refusal_of_address(&self, caller: Caller<'_>) -> Option<String> {
        self.super_users.is_outside(caller).then(|| {
            let host = caller.host.to_canonical();
            format!(
                "this user cannot log in from {host}, which is not in {}",
                SUPER_USER_NETWORKS.name
            )
        })
    }
}

fn refusal_of_groups(caller: Caller<'_>) -> Option<String> {
    (caller.principal.has_groups() && caller.principal.encode().len() > PRINCIPAL_BYTES_MAX)
        .then(|| format!("the groups in the token have more than {PRINCIPAL_BYTES_MAX} bytes"))
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;
    use crate::{Principal, Tenant};

    fn refusal(principal: &Principal, host: &str) -> Option<String> {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set("super.users=User:op").unwrap();
        loader.set("super.user.networks=10.0.0.0/8").unwrap();
        let caller = Caller { principal, tenant: &Tenant::default(), host: host.parse().unwrap() };
        Admission::new(&loader.finish().unwrap()).refusal(&Topology::default(), caller)
    }

    #[test]
    fn only_super_users_are_confined() {
        for op in [Principal::user("op"), Principal::user("op").with_groups(vec!["eng".into()])] {
            assert_eq!(refusal(&op, "::ffff:10.1.2.3"), None);
            assert!(refusal(&op, "192.0.2.1").unwrap().contains("super.user.networks"));
        }
        assert_eq!(refusal(&Principal::user("alice"), "192.0.2.1"), None);
    }

    #[test]
    fn groups_are_refused_if_they_are_too_large() {
        let member = |group: &str| Principal::user("alice").with_groups(vec![group.to_owned()]);
        assert_eq!(refusal(&member("eng"), "::1"), None);
        assert!(refusal(&member(&"x".repeat(PRINCIPAL_BYTES_MAX)), "::1").is_some());
    }
}
