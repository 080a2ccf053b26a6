//! ACLs and quotas.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Image;
use super::limits::{LIMITS, Limits};
use crate::Limit;
use crate::image::{AclRule, Acls, QuotaEntity, Quotas, ResourcePattern};
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{AclRecord, AddAcls, RemoveAcls, SetQuotas};

impl Image {
    pub(super) fn add_acls(&mut self, command: &AddAcls) -> Outcome {
        let limits = &LIMITS;
        if command.acls.is_empty() || !command.acls.iter().all(|record| is_valid(record, limits)) {
            return Err(Refusal::Malformed);
        }
        let there = self.topology.acls(&command.tenant).map_or(0, |acls| acls.len());
        if there + command.acls.len() > limits.of_tenant(&command.tenant, limits.acls) {
            return Err(Refusal::LimitExceeded);
        }
        if !command.tenant.is_empty() {
            self.topology.check_room(&command.tenant, Limit::Acls, self.new_acls(command))?;
        }
        let acls = self.topology.acls.entry(command.tenant.detached()).or_default();
        let acls: &mut Acls = Arc::make_mut(acls);
        for record in &command.acls {
            let pattern = ResourcePattern::of(record).expect("it was just checked");
            acls.insert(pattern, AclRule::of(record));
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// How many different rules of a command do not exist yet.
    fn new_acls(&self, command: &AddAcls) -> usize {
        let rules = command.acls.iter();
        let rules =
            rules.filter_map(|record| Some((ResourcePattern::of(record)?, AclRule::of(record))));
        let existing = self.topology.acls(&command.tenant);
        let exists = |(pattern, rule): &(ResourcePattern<'_>, AclRule)| {
            existing.is_some_and(|acls| {
                let mut covering = acls.covering(pattern.resource_type, pattern.name);
                covering.any(|(of, rules)| of == *pattern && rules.binary_search(rule).is_ok())
            })
        };
        rules.filter(|rule| !exists(rule)).collect::<BTreeSet<_>>().len()
    }

    pub(super) fn remove_acls(&mut self, command: &RemoveAcls) -> Outcome {
        if let Some(acls) = self.topology.acls.get_mut(&command.tenant) {
            let changed: &mut Acls = Arc::make_mut(acls);
            for record in &command.acls {
                if let Some(pattern) = ResourcePattern::of(record) {
                    changed.remove(pattern, &AclRule::of(record));
                }
            }
            if changed.is_empty() {
                self.topology.acls.remove(&command.tenant);
            }
            self.topology_changed = true;
        }
        Ok(Reply::Done)
    }

    pub(super) fn set_quotas(&mut self, command: &SetQuotas) -> Outcome {
        let limits = &LIMITS;
        let entity = QuotaEntity::of(command).ok_or(Refusal::Malformed)?;
        let fits = |text: &str| text.len() <= limits.access_text;
        let is_valid = entity.parts().into_iter().flatten().all(fits)
            && command.changes.iter().all(|c| fits(&c.name) && c.value.is_finite());
        if !is_valid {
            return Err(Refusal::Malformed);
        }
        let former = self.topology.quotas(&command.tenant);
        let is_new = former.is_none_or(|quotas| quotas.get(entity).is_none())
            && command.changes.iter().any(|change| !change.remove);
        if is_new {
            self.topology.check_not_deleted(&command.tenant)?;
        }
        let there = former.map_or(0, |quotas| quotas.len());
        if is_new && there >= limits.of_tenant(&command.tenant, limits.quota_entities) {
            return Err(Refusal::LimitExceeded);
        }
        let quotas = self.topology.quotas.entry(command.tenant.detached()).or_default();
        let quotas: &mut Quotas = Arc::make_mut(quotas);
        quotas.change(entity, &command.changes);
        if quotas.is_empty() {
            self.topology.quotas.remove(&command.tenant);
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }
}

fn is_valid(record: &AclRecord, limits: &Limits) -> bool {
    let texts = [&record.resource_name, &record.principal, &record.host];
    ResourcePattern::of(record).is_some()
        && texts.iter().all(|text| !text.is_empty() && text.len() <= limits.access_text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{QuotaChange, RaftMembership};
    use crate::snapshot::{Capture, SnapshotStore, encode};

    fn acl(name: &str, operation: i8) -> AclRecord {
        AclRecord {
            resource_type: 2,
            pattern_type: 3,
            resource_name: name.into(),
            principal: "User:a".into(),
            host: "*".into(),
            operation,
            permission: 3,
        }
    }

    #[test]
    fn rules_are_limited_in_number_and_length() {
        let mut image = Image::default();
        let add = |acls| AddAcls { tenant: "".into(), acls };
        let long = "x".repeat(5_000);
        for bad in [acl("", 3), acl(&long, 3), AclRecord { pattern_type: 5, ..acl("t", 3) }] {
            assert_eq!(image.add_acls(&add(vec![acl("t", 3), bad])), Err(Refusal::Malformed));
        }
        assert!(image.topology.acls.is_empty());
        let many = vec![acl("t", 3); LIMITS.acls + 1];
        assert_eq!(image.add_acls(&add(many.clone())), Err(Refusal::LimitExceeded));
        let part = many[..many.len() / 10 + 1].to_vec();
        let of_tenant = AddAcls { tenant: "x".into(), acls: part };
        assert_eq!(image.add_acls(&of_tenant), Err(Refusal::LimitExceeded));
        for _ in 0..2 {
            image.add_acls(&add(vec![acl("t", 3), acl("t", 4)])).unwrap();
            assert_eq!(image.topology.acls("").unwrap().len(), 2);
        }
        let remove = RemoveAcls { tenant: "".into(), acls: vec![acl("t", 3), acl("t", 4)] };
        image.remove_acls(&remove).unwrap();
        image.remove_acls(&remove).unwrap();
        assert!(image.topology.acls("").is_none());
    }

    #[test]
    fn a_snapshot_holds_rules_and_quotas() {
        let mut image = Image::default();
        let acls = (0..2_500).map(|n| acl(&format!("t{n}"), 3)).collect();
        image.add_acls(&AddAcls { tenant: "x".into(), acls }).unwrap();
        let change =
            |value| QuotaChange { name: "consumer_byte_rate".into(), value, remove: false };
        let of_user = SetQuotas {
            user: Some("".into()),
            client_id: Some("c".into()),
            changes: vec![change(1.5)],
            ..SetQuotas::default()
        };
        let of_ip =
            SetQuotas { ip: Some("::1".into()), changes: vec![change(2.0)], ..of_user.clone() };
        assert_eq!(image.set_quotas(&of_ip), Err(Refusal::Malformed));
        let of_ip = SetQuotas { user: None, client_id: None, ..of_ip };
        image.set_quotas(&of_user).unwrap();
        image.set_quotas(&of_ip).unwrap();
        let bytes = encode(&Capture::take(&image, None, None, RaftMembership::default()));
        let dir = tempfile::tempdir().unwrap();
        let name = "snapshot-00000000000000000000.slms";
        std::fs::write(dir.path().join(name), bytes).unwrap();
        let (_, read) = SnapshotStore::open(dir.path(), Default::default()).unwrap();
        let read = read.unwrap().topology;
        assert_eq!(read.acls, image.topology.acls);
        assert_eq!(read.quotas, image.topology.quotas);
        assert_eq!(read.quotas("").unwrap().len(), 2);
    }
}
