//! Gives restored metadata the logins, ACLs and suspensions of the newest restore point, so that
//! going back in time revives no stolen password and no right that was taken away.
//!
//! A tenant's name may belong to different customers in the two states. One customer's logins must
//! never open another one's topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::RestoredMetadata;
use crate::apply::Image;
use crate::controller::{OwnedAcl, returning_denials, tenant_of_principal};
use crate::image::tenant_counts::tenant_of_user;
use crate::image::{AclRule, Limit, ResourcePattern, TenantEntry, TenantState, Topology};

/// Where restored metadata departs from the newest logins and ACLs.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct AccessExceptions {
    /// The tenants that only the restore point has. They have their former logins, and are suspended.
    pub returning_tenants: BTreeSet<String>,
    /// The newer tenants whose logins are left out, because the restored cluster cannot have them yet.
    pub left_out_tenants: BTreeSet<String>,
    /// The denials of the topics that return.
    pub denials: Vec<OwnedAcl>,
}

impl RestoredMetadata {
    /// Takes the logins, ACLs and suspensions of `newest`, the newest state in the store. Both
    /// must be without what is erased.
    pub fn keep_access(&mut self, newest: &Self) -> AccessExceptions {
        let (former, newest) = (self.topology().clone(), newest.topology());
        let returning_tenants = returning_tenants(&former, newest);
        let left_out_tenants = left_out_tenants(&former, newest);
        let mut kept = Image { topology: newest.clone(), ..Image::default() };
        returning_tenants.union(&left_out_tenants).for_each(|name| kept.delete_tenant(name));
        let topology = &mut self.image.topology;
        (topology.credentials, topology.acls) = (kept.topology.credentials, kept.topology.acls);
        bring_back(topology, &former, &returning_tenants);
        let is_settled = |name| returning_tenants.contains(name) || left_out_tenants.contains(name);
        for tenant in newest.tenants().filter(|tenant| !is_settled(&tenant.name)) {
            self.take_tenant(&former, newest, tenant);
        }
        for name in &returning_tenants {
            let entry = TenantEntry { state: TenantState::Suspended, ..entry(&former, name) };
            self.image.set_tenant(entry);
        }
        let topology = &mut self.image.topology;
        let certificates = Arc::make_mut(&mut topology.certificates);
        for id in kept.topology.certificates.ids() {
            certificates.set(&kept.topology.certificates.record(id));
        }
        let active = certificates.active.iter();
        let orphans = active.filter(|(_, it)| topology.credentials.of_user(&it.user).is_none());
        let orphans: Vec<_> = orphans.map(|(id, _)| id.clone()).collect();
        orphans.iter().for_each(|id| certificates.end(id));

        let mut present = newest.clone();
        present.acls.clone_from(&topology.acls);
        let denials = returning_denials(&former, &present, former.topics().map(|topic| &**topic));
        for OwnedAcl { tenant, acl } in &denials {
            let acls = Arc::make_mut(topology.acls.entry(tenant.clone()).or_default());
            if let Some(pattern) = ResourcePattern::of(acl) {
                acls.insert(pattern, AclRule::of(acl));
            }
        }
        AccessExceptions { returning_tenants, left_out_tenants, denials }
    }

    /// A tenant of the point keeps its plan and limits. A newer one comes with its own, because it
    /// would otherwise have none.
    fn take_tenant(&mut self, former: &Topology, newest: &Topology, tenant: &TenantEntry) {
        let own = entry(former, &tenant.name);
        let has_users = former.count(&tenant.name, Limit::Users).is_some_and(|count| count > 0);
        let has_topics = former.count(&tenant.name, Limit::Topics).is_some_and(|count| count > 0);
        let taken = if tenant.state != TenantState::Deleted
            && (living(former, &tenant.name).is_some() || has_users || has_topics)
        {
            // A partly restored tenant must stay suspended.
            let state = if own.restore.is_some() { own.state } else { tenant.state };
            let administrators = tenant.administrators.clone();
            TenantEntry { state, administrators, created_ms: tenant.created_ms, ..own }
        } else {
            let plan = newest.plans.get(&tenant.plan);
            if let Some(plan) = plan.filter(|plan| former.plan(&plan.name).is_none()) {
                let plans = Arc::make_mut(&mut self.image.topology.plans);
                plans.insert(plan.name.clone(), Arc::clone(plan));
            }
            TenantEntry { version: own.version, restore: None, ..tenant.clone() }
        };
        self.image.set_tenant(taken);
    }
}

/// The next version of a tenant's entry, or its first one.
fn entry(topology: &Topology, name: &str) -> TenantEntry {
    let present = topology.tenant(name).map(|entry| TenantEntry::clone(entry)).unwrap_or_default();
    TenantEntry { name: name.to_owned(), version: present.version + 1, ..present }
}

fn living<'a>(topology: &'a Topology, name: &str) -> Option<&'a Arc<TenantEntry>> {
    topology.tenant(name).filter(|entry| entry.state != TenantState::Deleted)
}

/// The tenants of `former` that `newest` lacks, or whose names it has given to somebody else. Users
/// alone make no tenant here, because without `tenant.users` a slash in a name means nothing.
fn returning_tenants(former: &Topology, newest: &Topology) -> BTreeSet<String> {
    let owners = newest.owning_tenants();
    let erased =
        newest.erasures().filter(|it| it.topic.is_none() && former.erasure(&it.id).is_none());
    let erased: BTreeSet<&str> = erased.map(|erasure| erasure.tenant.as_str()).collect();
    let returns = |name: &&str| match (living(former, name), newest.tenant(name)) {
        _ if former.tenant_state(name) == TenantState::Deleted => false,
        _ if erased.contains(name) || newest.tenant_state(name) == TenantState::Deleted => true,
        (Some(then), Some(now)) => then.created_ms != now.created_ms,
        (None, Some(_)) => false,
        (_, None) => !owners.contains(name) && newest.count(name, Limit::Users) == Some(0),
    };
    let mut names = former.owning_tenants();
    names.extend(former.tenants().map(|tenant| tenant.name.as_str()));
    names.into_iter().filter(returns).map(str::to_owned).collect()
}

/// A name is not free until the erasure of its former tenant is complete.
fn left_out_tenants(former: &Topology, newest: &Topology) -> BTreeSet<String> {
    let erasing = former.erasures().filter(|it| it.topic.is_none() && it.completed_ms.is_none());
    let erasing: BTreeSet<&str> = erasing.map(|erasure| erasure.tenant.as_str()).collect();
    let is_left_out = |tenant: &&Arc<TenantEntry>| {
        tenant.state != TenantState::Deleted && erasing.contains(tenant.name.as_str())
    };
    newest.tenants().filter(is_left_out).map(|tenant| tenant.name.clone()).collect()
}

/// Copies the users and ACLs of `tenants`, and the operator's ACLs for those users.
fn bring_back(topology: &mut Topology, former: &Topology, tenants: &BTreeSet<String>) {
    topology.credentials.offer_decoy_key(former.credentials.decoy_key());
    let records = former.credentials.records();
    for record in records.filter(|record| tenants.contains(tenant_of_user(&record.user))) {
        topology.credentials.set(&record);
    }
    let own = former.acls.iter().filter(|(tenant, _)| tenants.contains(&***tenant));
    topology.acls.extend(own.map(|(tenant, acls)| (tenant.clone(), Arc::clone(acls))));
    for (pattern, rules) in former.acls("").into_iter().flat_map(|acls| acls.iter()) {
        for rule in rules.iter().filter(|rule| tenants.contains(tenant_of_principal(rule))) {
            Arc::make_mut(topology.acls.entry("".into()).or_default())
                .insert(pattern, rule.clone());
        }
    }
}
