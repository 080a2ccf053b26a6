//! The one tenant: what it may have, and what an erasure or its restore makes of a state.

use super::{Reference, Topic, split};

pub const TENANT: &str = "acme";

/// What the operator has decided about the tenant. Without a tenant, nothing is limited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Terms {
    pub topics_max: Option<usize>,
    pub partitions_max: Option<usize>,
    pub is_suspended: bool,
}

/// What an erasure removes.
#[derive(Debug, Clone, Copy)]
pub enum Erased {
    /// A topic and all copies of it.
    Family(u64),
    Tenant,
}

/// Whether a topic or a user belongs to the tenant.
pub fn is_tenants(name: &str) -> bool {
    split(name).0 == TENANT
}

impl Erased {
    pub fn covers(self, name: &str, topic: &Topic) -> bool {
        match self {
            Self::Family(family) => topic.family == family,
            Self::Tenant => is_tenants(name),
        }
    }
}

impl Reference {
    /// The numbers of the tenant's topics and partitions.
    pub fn used(&self) -> (usize, usize) {
        let own = self.topics.iter().filter(|(name, _)| is_tenants(name));
        (own.clone().count(), own.map(|(_, topic)| topic.logs.len()).sum())
    }

    /// Whether the owner of the topic `name` may add so many topics and partitions.
    pub fn has_room(&self, name: &str, topics: usize, partitions: usize) -> bool {
        let fits =
            |used, more, max: Option<usize>| more == 0 || max.is_none_or(|it| used + more <= it);
        let used = self.used();
        !is_tenants(name)
            || (fits(used.0, topics, self.terms.topics_max)
                && fits(used.1, partitions, self.terms.partitions_max))
    }

    pub fn erase(&mut self, erased: Erased) {
        self.topics.retain(|name, topic| !erased.covers(name, topic));
        self.deleted.retain(|name, (topic, _)| !erased.covers(name, topic));
        if matches!(erased, Erased::Tenant) {
            self.users.retain(|user| !is_tenants(user));
            self.acls.retain(|(user, _)| !is_tenants(user));
            self.subjects.retain(|subject, _| !is_tenants(subject));
            self.terms = Terms::default();
        }
    }

    /// Gives the tenant what it had in the `former` state, but for its terms, users and ACLs. A topic
    /// that returns gets back its denial.
    pub fn restore_tenant(&mut self, former: &Self, mut next_history: impl FnMut() -> u64) {
        let present = self.clone();
        self.erase(Erased::Tenant);
        self.terms = present.terms;
        self.take_tenants_access(&present);
        for (name, topic) in former.topics.iter().filter(|(name, _)| is_tenants(name)) {
            let topic = Topic { offsets: topic.offsets.clone(), ..topic.copy(next_history()) };
            self.topics.insert(name.clone(), topic);
            let denial = former.acls.get(&super::denial_of(name));
            self.acls.extend(denial.filter(|_| !present.topics.contains_key(name)).cloned());
        }
        self.subjects
            .extend(former.subjects.clone().into_iter().filter(|(name, _)| is_tenants(name)));
    }
}
