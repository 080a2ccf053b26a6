//! Names of a tenant.

use std::borrow::Cow;
use std::sync::Arc;

use strandline_metadata::{Topic, Topology};
use strandline_protocol::Uuid;
use strandline_protocol::codec::StrBytes;

use super::principal::Tenant;

/// The only way from a client's name or id to an entry of the image.
#[derive(Debug, Clone, Copy, Default)]
pub struct Namespace;

impl Namespace {
    pub fn topic<'a>(
        &self,
        topology: &'a Topology,
        tenant: &Tenant,
        name: &str,
    ) -> Option<&'a Arc<Topic>> {
        topology.topic_by_name(tenant.name(), name)
    }

    /// As [`Self::topic`], for requests that administer a topic and do not reach its records: a
    /// client without a tenant names the topic of a tenant as `TENANT/NAME`.
    pub fn administered_topic<'a>(
        &self,
        topology: &'a Topology,
        tenant: &Tenant,
        name: &str,
    ) -> Option<&'a Arc<Topic>> {
        match name.split_once('/') {
            Some((owner, name)) if tenant.is_none() && !owner.is_empty() => {
                topology.topic_by_name(owner, name)
            }
            _ => self.topic(topology, tenant, name),
        }
    }

    /// The topics that `tenant` can administer, with their names for [`Self::administered_topic`].
    pub fn administered_topics<'a>(
        &self,
        topology: &'a Topology,
        tenant: &'a Tenant,
    ) -> impl Iterator<Item = (StrBytes, &'a Arc<Topic>)> {
        topology.topics().filter_map(|topic| {
            if *topic.tenant == *tenant.name() {
                return Some((topic.name.clone(), topic));
            }
            tenant.is_none().then(|| (format!("{}/{}", topic.tenant, topic.name).into(), topic))
        })
    }

    pub fn topic_by_id<'a>(
        &self,
        topology: &'a Topology,
        tenant: &Tenant,
        id: &Uuid,
    ) -> Option<&'a Arc<Topic>> {
        topology.topic(id).filter(|topic| *topic.tenant == *tenant.name())
    }

    /// The topic of `tenant` whose name equals `name` if `.` and `_` are treated as equal.
    pub fn colliding_topic<'a>(
        &self,
        topology: &'a Topology,
        tenant: &Tenant,
        name: &str,
    ) -> Option<&'a Arc<Topic>> {
        topology.colliding_topic(tenant.name(), name)
    }

    pub fn topics<'a>(
        &self,
        topology: &'a Topology,
        tenant: &'a Tenant,
    ) -> impl Iterator<Item = &'a Arc<Topic>> {
        topology.topics().filter(|topic| *topic.tenant == *tenant.name())
    }

    /// The key of a group or transactional id of `tenant`. No two tenants have a key in common.
    pub fn group_key<'a>(&self, tenant: &Tenant, group_id: &'a str) -> Cow<'a, str> {
        strandline_metadata::group_key(tenant.name(), group_id)
    }

    /// Tenant and name of the group or transactional id with this key.
    pub fn split_key<'a>(&self, key: &'a str) -> (&'a str, &'a str) {
        strandline_metadata::split_key(key)
    }

    /// The name of the group or transactional id with this key, if it belongs to `tenant`.
    pub fn name_of_key<'a>(&self, tenant: &Tenant, key: &'a str) -> Option<&'a str> {
        let (owner, name) = self.split_key(key);
        (owner == tenant.name()).then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_belong_to_one_tenant() {
        let names = ["g", "", "a/g", "\u{1}a\u{1}g", "\u{1}\u{1}g", "\u{1}", "a\u{1}g"];
        let tenants = ["", "a", "b"].map(Tenant::new);
        let mut seen = std::collections::HashSet::new();
        for tenant in &tenants {
            for name in names {
                let key = Namespace.group_key(tenant, name);
                assert_eq!(Namespace.split_key(&key), (tenant.name(), name));
                assert_eq!(strandline_metadata::tenant_of_key(&key), tenant.name());
                for other in &tenants {
                    let shown = Namespace.name_of_key(other, &key);
                    assert_eq!(shown, (other == tenant).then_some(name));
                }
                assert!(seen.insert(key.into_owned()));
            }
        }
        assert_eq!(Namespace.group_key(&tenants[0], "g"), "g");
    }
}
