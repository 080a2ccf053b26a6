//! Compares the logins, ACLs and suspensions of a restore point with newer ones. A restore keeps
//! the newer ones, and uses this to report that, and to protect the topics that it brings back.

use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::codec::StrBytes;

use super::following;
use crate::command::Command;
use crate::enforcement::Coverage;
use crate::image::{AclRule, PatternType, ResourcePattern, TenantState, Topic, Topology, WILDCARD};
use crate::records::{AclRecord, AddAcls};

/// Kafka's numbers of this resource type, operation and permission.
const TOPIC: i8 = 2;
const ALL: i8 = 2;
const DENY: i8 = 2;

/// An ACL with the tenant that owns it, which is empty for the operator's.
#[derive(Debug, Clone, PartialEq)]
pub struct OwnedAcl {
    /// Its owner.
    pub tenant: StrBytes,
    /// The rule.
    pub acl: AclRecord,
}

/// What has happened to logins, ACLs and suspensions since a restore point.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct AccessDifferences {
    /// The users that were created.
    pub users_added: BTreeSet<String>,
    /// The users that were deleted.
    pub users_deleted: BTreeSet<String>,
    /// The users whose passwords were set.
    pub users_changed: BTreeSet<String>,
    /// The ACLs that were created.
    pub acls_added: Vec<OwnedAcl>,
    /// The ACLs that were deleted.
    pub acls_deleted: Vec<OwnedAcl>,
    /// The tenants that were suspended.
    pub suspended: BTreeSet<String>,
    /// The tenants that were resumed.
    pub resumed: BTreeSet<String>,
    /// The tenants that got other administrators.
    pub administered: BTreeSet<String>,
}

impl AccessDifferences {
    /// The changes that lead from `former` to `newest`.
    #[must_use]
    pub fn between(former: &Topology, newest: &Topology) -> Self {
        let mut found = Self::default();
        for (user, _) in former.credentials.iter().chain(newest.credentials.iter()) {
            match [former, newest].map(|it| it.credentials.of_user(user)) {
                [None, _] => found.users_added.insert(user.to_string()),
                [_, None] => found.users_deleted.insert(user.to_string()),
                [then, now] => then != now && found.users_changed.insert(user.to_string()),
            };
        }
        let mut commands = Vec::new();
        following::acls(former, newest, &mut commands);
        for command in commands {
            let (list, tenant, acls) = match command {
                Command::AddAcls(it) => (&mut found.acls_added, it.tenant, it.acls),
                Command::RemoveAcls(it) => (&mut found.acls_deleted, it.tenant, it.acls),
                _ => continue,
            };
            list.extend(acls.into_iter().map(|acl| OwnedAcl { tenant: tenant.clone(), acl }));
        }
        for now in newest.tenants().filter(|tenant| tenant.state != TenantState::Deleted) {
            let (name, then) = (|| now.name.clone(), former.tenant(&now.name));
            match (former.tenant_state(&now.name), now.state) {
                (TenantState::Active, TenantState::Suspended) => found.suspended.insert(name()),
                (TenantState::Suspended, TenantState::Active) => found.resumed.insert(name()),
                _ => false,
            };
            if then.is_some_and(|then| then.administrators != now.administrators) {
                found.administered.insert(name());
            }
        }
        found
    }
}

/// The ACLs to add to `present`, so that whoever was denied one of the `topics` of `former` stays
/// out when it returns. They were probably deleted only because the topic was gone, so a topic that
/// `present` still has gets none.
///
/// Each names only its topic: a prefix that was lifted may be meant to stay so for other topics.
pub fn returning_denials<'a>(
    former: &Topology,
    present: &Topology,
    topics: impl IntoIterator<Item = &'a Topic>,
) -> Vec<OwnedAcl> {
    let is_open = [former, present]
        .iter()
        .any(|it| it.enforcement.is_some_and(|enforced| enforced.acls == Coverage::Partial));
    let (tenants, mut denials) = (former.owning_tenants(), Vec::new());
    for topic in topics.into_iter().filter(|topic| !still_exists(former, present, topic)) {
        let mut add = |tenant: &StrBytes, name: &str, rule: &AclRule| {
            let pattern_type = PatternType::Literal;
            let acl = ResourcePattern { resource_type: TOPIC, pattern_type, name }.record(rule);
            denials.push(OwnedAcl { tenant: tenant.clone(), acl });
        };
        let [then, now] = [former, present].map(|it| rules(it, &topic.tenant, &topic.name));
        // The operator's rules for the users of a tenant are about that tenant's topics.
        let is_about_it = |rule: &&&AclRule| {
            !topic.tenant.is_empty() || !tenants.contains(tenant_of_principal(rule))
        };
        for rule in then.difference(&now).filter(|it| it.permission == DENY).filter(is_about_it) {
            add(&topic.tenant, &topic.name, rule);
        }
        // Everybody may use a topic that has no ACL there, and any ACL closes it.
        if is_open && now.is_empty() && then.iter().all(|rule| rule.permission != DENY) {
            let (principal, host) = ("User:ANONYMOUS".into(), WILDCARD.into());
            let closing = AclRule { principal, host, operation: ALL, permission: DENY };
            then.first().inspect(|_| add(&topic.tenant, &topic.name, &closing));
        }
        if !topic.tenant.is_empty() {
            let name = format!("{}/{}", topic.tenant, topic.name);
            let [then, now] = [former, present].map(|it| operators_denials(it, topic, &name));
            then.difference(&now).for_each(|rule| add(&StrBytes::default(), &name, rule));
        }
    }
    denials
}

/// The commands that add `acls`.
#[must_use]
pub fn add_acls(acls: &[OwnedAcl]) -> Vec<Command> {
    let mut by_tenant: BTreeMap<&StrBytes, Vec<AclRecord>> = BTreeMap::new();
    for OwnedAcl { tenant, acl } in acls {
        by_tenant.entry(tenant).or_default().push(acl.clone());
    }
    let mut commands = Vec::new();
    for (tenant, acls) in by_tenant {
        for acls in acls.chunks(following::ITEMS_PER_COMMAND) {
            commands.push(AddAcls { tenant: tenant.clone(), acls: acls.to_vec() }.into());
        }
    }
    commands
}

/// The restore of a tenant gives a topic a new id, but a topic that was recreated is another one.
fn still_exists(former: &Topology, present: &Topology, topic: &Topic) -> bool {
    let ids: BTreeSet<_> = former.predecessors(&topic.id).chain([topic.id]).collect();
    present.topic_by_name(&topic.tenant, &topic.name).is_some_and(|now| {
        present.predecessors(&now.id).chain([now.id]).any(|id| ids.contains(&id))
    })
}

fn rules<'a>(topology: &'a Topology, tenant: &str, name: &'a str) -> BTreeSet<&'a AclRule> {
    let covering = topology.acls(tenant).into_iter().flat_map(|acls| acls.covering(TOPIC, name));
    covering.flat_map(|(_, rules)| rules).collect()
}

/// The operator can name a tenant's topic as the tenant does, or by its `full_name`.
fn operators_denials<'a>(
    topology: &'a Topology,
    topic: &'a Topic,
    full_name: &'a str,
) -> BTreeSet<&'a AclRule> {
    let by_full_name = topology.acls("").into_iter().flat_map(|it| it.covering(TOPIC, full_name));
    let by_full_name = by_full_name.filter(|(pattern, _)| pattern.name.contains('/'));
    let all = by_full_name.flat_map(|(_, rules)| rules).chain(rules(topology, "", &topic.name));
    all.filter(|rule| rule.permission == DENY && *tenant_of_principal(rule) == *topic.tenant)
        .collect()
}

/// The tenant whose users or groups one of the operator's rules names; empty for none.
pub(crate) fn tenant_of_principal(rule: &AclRule) -> &str {
    let name = rule.principal.split_once(':').map_or("", |(_, name)| name);
    crate::image::tenant_counts::tenant_of_user(name)
}
