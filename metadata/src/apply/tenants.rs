//! Tenants and plans.

use std::sync::Arc;

use super::Image;
use crate::image::sharded::SHARDS;
use crate::image::{AclRule, Acls, Plan, Quotas, SUBJECT_PREFIX, TenantEntry, TenantState};
use crate::level;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{PutPlan, PutTenant, QuotaChange, ScramCredentialRecord};

/// Tenants, including deleted ones. These limits belong to level 4 (I12).
const TENANTS_MAX: usize = 100_000;
const PLANS_MAX: usize = 1_000;

/// Kafka's numbers of this resource type and this permission.
const TOPIC: i8 = 2;
const DENY: i8 = 2;

impl Image {
    /// A compare-and-set: the proposer has read the entry that it replaces.
    pub(super) fn put_tenant(&mut self, command: &PutTenant) -> Outcome {
        let mut next = TenantEntry::of(command).ok_or(Refusal::Malformed)?;
        if next.name.is_empty() || next.state == TenantState::Deleted {
            return Err(Refusal::Malformed);
        }
        let current = self.topology.tenant(&next.name);
        let has_plan = next.plan.is_empty() || self.topology.plan(&next.plan).is_some();
        if next.version - 1 != current.map_or(0, |tenant| tenant.version) || !has_plan {
            return Err(Refusal::TenantConflict);
        }
        if current.is_none() && self.topology.tenants.len() >= TENANTS_MAX {
            return Err(Refusal::LimitExceeded);
        }
        let living = current.filter(|tenant| tenant.state != TenantState::Deleted);
        let is_erasing = self.topology.erasures().any(|erasure| {
            erasure.tenant == next.name && erasure.topic.is_none() && erasure.completed_ms.is_none()
        });
        if living.is_none() && is_erasing {
            return Err(Refusal::TenantDeleted);
        }
        next.created_ms = living.map_or(self.timestamp, |tenant| tenant.created_ms);
        self.set_tenant(next);
        Ok(Reply::Done)
    }

    /// A compare-and-set too. Removing a built-in plan discards the changes to it.
    pub(super) fn put_plan(&mut self, command: &PutPlan) -> Outcome {
        let next = Plan::of(command).filter(|plan| !plan.name.is_empty());
        let next = next.ok_or(Refusal::Malformed)?;
        let current = self.topology.plans.get(&next.name);
        if next.version - 1 != current.map_or(0, |plan| plan.version) {
            return Err(Refusal::TenantConflict);
        }
        if command.remove {
            let is_used = self.topology.tenants().any(|tenant| tenant.plan == next.name);
            if is_used && !Plan::is_built_in(&next.name) {
                return Err(Refusal::TenantConflict);
            }
            Arc::make_mut(&mut self.topology.plans).remove(&next.name);
        } else if current.is_none() && self.topology.plans.len() >= PLANS_MAX {
            return Err(Refusal::LimitExceeded);
        } else {
            Arc::make_mut(&mut self.topology.plans).insert(next.name.clone(), Arc::new(next));
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// Removes all that a tenant has besides its topics, and the operator's ACLs and quotas that
    /// name it, so that the next tenant of this name inherits nothing.
    pub(crate) fn delete_tenant(&mut self, name: &str) {
        let prefix = format!("{name}/");
        self.tables.change_metered(|usage| usage.forget_totals(name));
        self.tables.change_registries(|registries| registries.remove(name));
        self.topology.retire_table_folder(name);
        self.delete_users(&prefix);
        self.end_certificates(|user| user.starts_with(&prefix));
        self.delete_operator_acls(&prefix);
        self.delete_operator_quotas(&prefix);
        self.topology.acls.remove(name);
        self.topology.quotas.remove(name);
        self.topology.configs.retain(|key, _| *key.tenant != *name);
        let keys = format!("\u{1}{name}\u{1}");
        for shard in 0..SHARDS {
            self.tables.change(shard, |shard| {
                shard.groups.retain(|key, _| !key.starts_with(&keys));
                shard.transactions.retain(|key, _| !key.starts_with(&keys));
            });
        }
        self.tables.recount();
        let current = self.topology.tenant(name);
        self.set_tenant(TenantEntry {
            name: name.to_owned(),
            version: current.map_or(0, |tenant| tenant.version) + 1,
            state: TenantState::Deleted,
            created_ms: current.map_or(self.timestamp, |tenant| tenant.created_ms),
            ..TenantEntry::default()
        });
    }

    fn delete_users(&mut self, prefix: &str) {
        let credentials = &mut self.topology.credentials;
        let users = credentials.iter().filter(|(user, _)| user.starts_with(prefix));
        let removals = users.flat_map(|(user, of_user)| {
            of_user.keys().map(|mechanism| ScramCredentialRecord {
                user: user.clone(),
                mechanism: *mechanism,
                ..ScramCredentialRecord::default()
            })
        });
        for removal in removals.collect::<Vec<_>>() {
            credentials.set(&removal);
        }
    }

    fn delete_operator_acls(&mut self, prefix: &str) {
        let Some(former) = self.topology.acls.remove("") else { return };
        let is_of_tenant = |principal: &str| {
            principal.split_once(':').is_some_and(|(_, user)| user.starts_with(prefix))
        };
        let mut kept = Acls::clone(&former);
        for (pattern, rules) in former.iter() {
            let name = pattern.name.strip_prefix(SUBJECT_PREFIX).unwrap_or(pattern.name);
            let is_its_resource =
                self.topology.level >= level::FULL_TENANT_ERASURE && name.starts_with(prefix);
            // The operator's own groups and subjects may have a slash in their names. Removing a
            // rule that denies one of them could open it.
            let is_topic = pattern.resource_type == TOPIC && name == pattern.name;
            let goes = |rule: &&AclRule| {
                is_of_tenant(&rule.principal)
                    || (is_its_resource && (is_topic || rule.permission != DENY))
            };
            for rule in rules.iter().filter(goes) {
                kept.remove(pattern, rule);
            }
        }
        if !kept.is_empty() {
            self.topology.acls.insert("".into(), Arc::new(kept));
        }
    }

    fn delete_operator_quotas(&mut self, prefix: &str) {
        let Some(former) = self.topology.quotas.remove("") else { return };
        let mut kept = Quotas::clone(&former);
        for (entity, limits) in former.iter() {
            let [user, ..] = entity.parts();
            if user.is_some_and(|user| user.starts_with(prefix)) {
                let names = limits.keys().cloned();
                let removals = names.map(|name| QuotaChange { name, value: 0.0, remove: true });
                kept.change(entity, &removals.collect::<Vec<_>>());
            }
        }
        if !kept.is_empty() {
            self.topology.quotas.insert("".into(), Arc::new(kept));
        }
    }

    pub(crate) fn set_tenant(&mut self, tenant: TenantEntry) {
        Arc::make_mut(&mut self.topology.tenants).insert(tenant.name.clone(), Arc::new(tenant));
        self.topology_changed = true;
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::codec::Uuid;

    use super::*;
    use crate::image::{Limit, NO_BROKER};
    use crate::records::{
        AclRecord, AddAcls, ConfigChange, Erase, NoteErasure, RaftMembership, SetConfigs,
    };
    use crate::snapshot::{Capture, encode, read_snapshot};

    fn tenant(version: i64, plan: &str) -> TenantEntry {
        TenantEntry { name: "acme".into(), version, plan: plan.into(), ..TenantEntry::default() }
    }

    fn plan(name: &str, topics: u64) -> Plan {
        let limits = [(Limit::Topics, topics)].into();
        Plan { name: name.into(), version: 1, limits, ..Plan::default() }
    }

    #[test]
    fn a_limit_comes_from_the_tenant_then_its_plan_then_the_default_plan() {
        let mut image = Image::default();
        let topics = |image: &Image, tenant| image.topology.limit(tenant, Limit::Topics);
        assert_eq!(topics(&image, "acme"), None);
        image.put_plan(&plan(Plan::DEFAULT, 3).record()).unwrap();
        assert_eq!((topics(&image, "acme"), topics(&image, "")), (Some(3), None));
        image.put_tenant(&tenant(1, "small").record()).unwrap();
        assert_eq!(topics(&image, "acme"), Some(50));
        image.put_plan(&plan("small", 7).record()).unwrap();
        assert_eq!(topics(&image, "acme"), Some(7));
        let lifted = TenantEntry { limits: [(Limit::Topics, None)].into(), ..tenant(2, "small") };
        image.put_tenant(&lifted.record()).unwrap();
        assert_eq!(topics(&image, "acme"), None);

        let bytes = encode(&Capture::take(&image, None, None, RaftMembership::default()));
        let (_, read) = read_snapshot(std::io::Cursor::new(bytes), "test".as_ref()).unwrap();
        assert_eq!(read.topology.tenants, image.topology.tenants);
        assert_eq!(read.topology.plans, image.topology.plans);
    }

    #[test]
    fn groups_that_have_only_configs_count_from_level_10() {
        let mut image = Image::default();
        let limits = [(Limit::Groups, 1)].into();
        image.put_plan(&Plan { limits, ..plan(Plan::DEFAULT, 1) }.record()).unwrap();
        let configure = |image: &mut Image, group: &str, value: Option<&str>| {
            let change =
                ConfigChange { name: "share.ordering".into(), value: value.map(Into::into) };
            let (resource_type, tenant) = (crate::resource_type::GROUP, "acme".into());
            image
                .set_configs(SetConfigs {
                    resource_type,
                    tenant,
                    resource_name: group.into(),
                    changes: vec![change],
                })
                .map(drop)
        };
        image.topology.level = 9;
        for group in ["a", "b"] {
            configure(&mut image, group, Some("key")).unwrap();
        }
        image.topology.level = 10;
        let (refused, key) =
            (Err(Refusal::TenantLimit(Limit::Groups)), |id| crate::group_key("acme", id));
        assert_eq!(configure(&mut image, "c", Some("key")), refused);
        assert_eq!([image.admit_group(&key("a")), image.admit_group(&key("c"))], [Ok(()), refused]);
        for (group, value) in [("a", Some("none")), ("a", None), ("b", None), ("c", Some("key"))] {
            configure(&mut image, group, value).unwrap();
        }
    }

    #[test]
    fn a_tenant_never_has_a_plan_that_does_not_exist() {
        let mut image = Image::default();
        assert_eq!(image.put_tenant(&tenant(1, "gold").record()), Err(Refusal::TenantConflict));
        image.put_plan(&plan("gold", 1).record()).unwrap();
        image.put_tenant(&tenant(1, "gold").record()).unwrap();
        assert_eq!(image.put_tenant(&tenant(1, "").record()), Err(Refusal::TenantConflict));
        let removal = PutPlan { version: 2, remove: true, ..plan("gold", 1).record() };
        assert_eq!(image.put_plan(&removal), Err(Refusal::TenantConflict));
    }

    #[test]
    fn a_name_is_free_and_empty_once_its_tenant_is_erased() {
        let mut image = Image::default();
        let acl = |principal: &str| AclRecord {
            resource_type: 2,
            pattern_type: 3,
            resource_name: "t".into(),
            principal: principal.into(),
            host: "*".into(),
            operation: 3,
            permission: 3,
        };
        let on = |resource_type, name: &str, permission| AclRecord {
            resource_type,
            resource_name: name.into(),
            permission,
            ..acl("User:support")
        };
        let (topic, group, allow) = (TOPIC, 3, 3);
        let removed = [
            acl("User:acme/bob"),
            on(topic, "acme/orders", DENY),
            on(topic, ":subject:acme/orders-value", allow),
            on(group, "acme/shop", allow),
        ];
        let kept =
            [acl("User:acme2/bob"), on(topic, "acme2/orders", allow), on(group, "acme/own", DENY)];
        let of_operator = [&removed[..], &kept].concat();
        image.topology.level = level::FULL_TENANT_ERASURE;
        image.add_acls(&AddAcls { tenant: "".into(), acls: of_operator }).unwrap();
        image.add_acls(&AddAcls { tenant: "acme".into(), acls: vec![acl("User:bob")] }).unwrap();
        let id = Uuid([1; 16]);
        image.erase(1, &Erase { id, tenant: "acme".into(), ..Erase::default() }).unwrap();
        assert!(image.topology.acls("acme").is_none());
        assert_eq!(image.topology.acls("").unwrap().len(), kept.len());
        assert_eq!(image.put_tenant(&tenant(2, "").record()), Err(Refusal::TenantDeleted));
        let erased = NoteErasure { id, broker_id: NO_BROKER, ..NoteErasure::default() };
        image.note_erasure(&erased).unwrap();
        image.put_tenant(&tenant(2, "").record()).unwrap();
    }
}
