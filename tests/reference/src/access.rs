//! The users, ACLs and suspension that a restore ends with: the newest ones.

use super::{DENIED_GROUP, Reference, Seen, TENANT, is_tenants, qualified, split};

/// The ACL that denies a topic to [`DENIED_GROUP`].
pub fn denial_of(topic: &str) -> (String, String) {
    (qualified(split(topic).0, &format!("Group:{DENIED_GROUP}")), topic.to_owned())
}

impl Reference {
    /// What a restore of this state can give if `newest` is the newest one in the store. After a
    /// deletion of the tenant, the two may have different customers under its name.
    pub(super) fn with_access_of(
        &self,
        newest: &Self,
        seen: &Seen,
        was_deleted: bool,
    ) -> Vec<Self> {
        let mut kept =
            Self { users: newest.users.clone(), acls: newest.acls.clone(), ..self.clone() };
        kept.terms = if self.has_tenant() { self.terms } else { newest.terms };
        kept.terms.is_suspended = newest.terms.is_suspended;
        // The reference cannot tell a topic that has stayed from one that was recreated.
        let returns = |topic: &String| {
            !newest.topics.contains_key(topic) || seen.acls.contains(&denial_of(topic))
        };
        let denials = self.topics.keys().filter(|topic| returns(topic)).map(|it| denial_of(it));
        kept.acls.extend(denials.filter(|denial| self.acls.contains(denial)));

        // A tenant that returns is suspended. One whose name is still being erased is left out.
        let mut former = kept.clone();
        former.take_tenants_access(self);
        former.terms = self.terms;
        former.terms.is_suspended = self.has_tenant();
        match (self.has_tenant(), newest.has_tenant()) {
            (true, false) => vec![former],
            (_, true) if was_deleted => vec![former, kept],
            _ => vec![kept],
        }
    }

    /// Gives the tenant the users and ACLs that it has in `other`.
    pub fn take_tenants_access(&mut self, other: &Self) {
        self.users.retain(|user| !is_tenants(user));
        self.acls.retain(|(user, _)| !is_tenants(user));
        self.users.extend(other.users.iter().filter(|user| is_tenants(user)).cloned());
        self.acls.extend(other.acls.iter().filter(|(user, _)| is_tenants(user)).cloned());
    }

    fn has_tenant(&self) -> bool {
        self.users.contains(&qualified(TENANT, "admin"))
    }
}
