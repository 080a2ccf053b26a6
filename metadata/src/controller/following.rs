//! Computes the changes that a read-only replica must apply to its own metadata to match the
//! original cluster. Groups are not copied: the replica has its own.

use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::codec::{StrBytes, Uuid};

use crate::command::Command;
use crate::image::{Limit, TenantEntry, TenantState, Topic, Topology};
use crate::protection;
use crate::records::{
    AclRecord, AddAcls, AlterScramCredentials, ConfigChange, CreatePartitions, CreateTopic,
    DeleteTopic, PartitionAssignment, PutCertificate, QuotaChange, RaiseLeaderEpoch, RemoveAcls,
    ScramCredentialRecord, SetConfigs, SetQuotas, config_values,
};
use crate::resource_type;

/// Clients refuse records of a later epoch than that of their leader, and the newest records are younger than the metadata of the
/// original that is known. So the replica stays this many elections ahead at least.
const EPOCHS_AHEAD: i32 = 25_000;

/// Rules or credentials in one command.
pub(super) const ITEMS_PER_COMMAND: usize = 100;

/// The limits of a tenant that apply on a replica too. The others would keep the replica from
/// following a tenant that is above a lowered limit.
const OWN_LIMITS: [Limit; 6] = [
    Limit::BytesIn,
    Limit::BytesOut,
    Limit::Requests,
    Limit::Connections,
    Limit::Groups,
    Limit::Offsets,
];

/// The settings of every topic on a replica: its records are in the store, and nothing goes there.
const FIXED: [&str; 2] = ["remote.storage.enable", "remote.log.copy.disable"];

/// The commands after which `own` has the tenants, users, ACLs and quotas of `original`, and those
/// of its topics that are `followed`, on one broker. Rules come first: no topic is there without
/// its protection.
pub fn follow(
    own: &Topology,
    original: &Topology,
    followed: &BTreeSet<Uuid>,
    broker_id: i32,
) -> Vec<Command> {
    let mut commands = Vec::new();
    tenants(own, original, &mut commands);
    acls(own, original, &mut commands);
    credentials(own, original, &mut commands);
    certificates(own, original, &mut commands);
    quotas(own, original, &mut commands);
    // Before others take their names.
    let gone = own.topics().filter(|topic| !followed.contains(&topic.id));
    commands.extend(
        gone.map(|topic| Command::from(DeleteTopic { topic_id: topic.id, is_forced: true })),
    );
    for wanted in original.topics().filter(|topic| followed.contains(&topic.id)) {
        topic(own.topic(&wanted.id).map(|own| &**own), wanted, broker_id, &mut commands);
    }
    commands
}

/// The commands after which a tenant has the quotas that it had in `former` and, if it `takes_old`
/// access, the users and ACLs too. Removals come first, so that the tenant stays within its limits.
pub fn restore_access(
    own: &Topology,
    former: &Topology,
    tenant: &str,
    takes_old: bool,
) -> Vec<Command> {
    let mut commands = Vec::new();
    if takes_old {
        acls(own, former, &mut commands);
        credentials(own, former, &mut commands);
    }
    quotas(own, former, &mut commands);
    commands.retain_mut(|command| match command {
        Command::AddAcls(AddAcls { tenant: of, .. })
        | Command::RemoveAcls(RemoveAcls { tenant: of, .. })
        | Command::SetQuotas(SetQuotas { tenant: of, .. }) => **of == *tenant,
        Command::AlterScramCredentials(AlterScramCredentials { credentials, .. }) => {
            credentials.retain(|of| of.user.split_once('/').is_some_and(|(of, _)| of == tenant));
            !credentials.is_empty()
        }
        _ => false,
    });
    let mut removals = Vec::new();
    for command in &mut commands {
        if let Command::AlterScramCredentials(altered) = command {
            let credentials = altered.credentials.extract_if(.., |of| of.iterations == 0).collect();
            removals
                .push(AlterScramCredentials { credentials, decoy_key: altered.decoy_key.clone() });
        }
    }
    commands.splice(..0, removals.into_iter().map(Command::from));
    commands
        .retain(|of| !matches!(of, Command::AlterScramCredentials(c) if c.credentials.is_empty()));
    commands.sort_by_key(|command| !matches!(command, Command::RemoveAcls(_)));
    commands
}

fn topic(own: Option<&Topic>, original: &Topic, broker_id: i32, commands: &mut Vec<Command>) {
    let (topic_id, count) = (original.id, original.partitions.len());
    let placed = |count| vec![PartitionAssignment { replicas: vec![broker_id] }; count];
    let (tenant, name) = (original.tenant.clone(), original.name.clone());
    let mut configs = BTreeMap::clone(&original.configs);
    configs.extend(FIXED.map(|name| (name.to_owned(), "true".to_owned())));
    // A restore to an earlier time can remove partitions.
    if own.is_some_and(|own| own.partitions.len() > count) {
        commands.push(DeleteTopic { topic_id, is_forced: true }.into());
    }
    let own = own.filter(|own| own.partitions.len() <= count);
    let has = own.map_or(0, |own| own.partitions.len());
    match own {
        None => {
            let (partitions, configs) = (placed(count), config_values(&configs));
            commands.push(CreateTopic { tenant, name, topic_id, partitions, configs }.into());
        }
        Some(own) if *own.configs != configs => {
            let names: BTreeSet<&String> = own.configs.keys().chain(configs.keys()).collect();
            let change = |name: &String| ConfigChange {
                name: name.as_str().into(),
                value: configs.get(name).map(|value| value.as_str().into()),
            };
            let changes = names.into_iter().map(change).collect();
            let resource_type = resource_type::TOPIC;
            let set = SetConfigs { resource_type, tenant, resource_name: name, changes };
            // The original has lifted the protection between two restore points.
            if protection::violation(&own.configs, &configs).is_some() {
                let lift = ConfigChange {
                    name: protection::PROTECTION.into(),
                    value: Some("false".into()),
                };
                commands.push(SetConfigs { changes: vec![lift], ..set.clone() }.into());
            }
            commands.push(set.into());
        }
        Some(_) => {}
    }
    if (1..count).contains(&has) {
        let current_total = i32::try_from(has).unwrap_or(i32::MAX);
        let partitions = placed(count - has);
        commands.push(CreatePartitions { topic_id, current_total, partitions }.into());
    }
    let newest = original.partitions.iter().map(|partition| partition.leader_epoch).max();
    let needed = newest.unwrap_or(0).saturating_add(EPOCHS_AHEAD);
    let is_behind = |own: &Topic| own.partitions.iter().any(|own| own.leader_epoch < needed);
    if has < count || own.is_some_and(is_behind) {
        let leader_epoch = needed.saturating_add(EPOCHS_AHEAD);
        commands.push(RaiseLeaderEpoch { topic_id, leader_epoch }.into());
    }
}

/// A replica has no plans: each tenant gets the limits that result from its plan. A deleted tenant
/// is suspended, which locks out its users as well, and needs no erasure before its name returns.
fn tenants(own: &Topology, original: &Topology, commands: &mut Vec<Command>) {
    let names = own.tenants().chain(original.tenants()).map(|tenant| tenant.name.as_str());
    for name in names.collect::<BTreeSet<_>>() {
        let limit = |limit| Some((limit, Some(original.limit(name, limit)?)));
        let has = own.tenant(name).map(|has| TenantEntry::clone(has));
        let administrators = original.tenant(name).map(|tenant| tenant.administrators.clone());
        let mut wants = TenantEntry {
            name: name.to_owned(),
            state: match original.tenant_state(name) {
                TenantState::Deleted => TenantState::Suspended,
                state => state,
            },
            administrators: administrators.unwrap_or_default(),
            limits: OWN_LIMITS.into_iter().filter_map(limit).collect(),
            ..has.clone().unwrap_or_default()
        };
        if has.as_ref() != Some(&wants) {
            wants.version += 1;
            commands.push(wants.record().into());
        }
    }
}

pub(super) fn acls(own: &Topology, original: &Topology, commands: &mut Vec<Command>) {
    let tenants: BTreeSet<&StrBytes> = own.acls.keys().chain(original.acls.keys()).collect();
    for tenant in tenants {
        let rules = |of: &Topology| -> BTreeMap<_, AclRecord> {
            let patterns = of.acls(tenant).into_iter().flat_map(|acls| acls.iter());
            let rules = patterns.flat_map(|(at, rules)| rules.iter().map(move |rule| (at, rule)));
            rules
                .map(|(at, rule)| {
                    let key = (at.resource_type, at.pattern_type, at.name.to_owned(), rule.clone());
                    (key, at.record(rule))
                })
                .collect()
        };
        let (has, wants) = (rules(own), rules(original));
        let only = |these: &BTreeMap<_, AclRecord>, others: &BTreeMap<_, AclRecord>| {
            let only = these.iter().filter(|(key, _)| !others.contains_key(*key));
            only.map(|(_, record)| record.clone()).collect::<Vec<_>>()
        };
        // New rules first: a resource that has none for a moment may be open to everybody.
        for acls in only(&wants, &has).chunks(ITEMS_PER_COMMAND) {
            commands.push(AddAcls { tenant: tenant.clone(), acls: acls.to_vec() }.into());
        }
        for acls in only(&has, &wants).chunks(ITEMS_PER_COMMAND) {
            commands.push(RemoveAcls { tenant: tenant.clone(), acls: acls.to_vec() }.into());
        }
    }
}

fn credentials(own: &Topology, original: &Topology, commands: &mut Vec<Command>) {
    let records = |of: &Topology| -> BTreeMap<_, _> {
        let records = of.credentials.records();
        records.map(|record| ((record.user.clone(), record.mechanism), record)).collect()
    };
    let (has, wants) = (records(own), records(original));
    let gone = has.keys().filter(|key| !wants.contains_key(*key)).map(|(user, mechanism)| {
        ScramCredentialRecord { user: user.clone(), mechanism: *mechanism, ..Default::default() }
    });
    let new = wants.iter().filter(|(key, record)| has.get(*key) != Some(*record));
    let changes: Vec<_> = gone.chain(new.map(|(_, record)| record.clone())).collect();
    let keys = [original, own].map(|of| of.credentials.decoy_key());
    let decoy_key = keys.into_iter().find(|key| !key.is_empty()).cloned().unwrap_or_default();
    for credentials in changes.chunks(ITEMS_PER_COMMAND) {
        let (decoy_key, credentials) = (decoy_key.clone(), credentials.to_vec());
        commands.push(AlterScramCredentials { decoy_key, credentials }.into());
    }
}

fn certificates(own: &Topology, original: &Topology, commands: &mut Vec<Command>) {
    let has = &own.certificates;
    let wants = &original.certificates;
    for id in has.ids().chain(wants.ids()).collect::<BTreeSet<_>>() {
        let wanted = wants.get(id);
        if wanted.is_some() && has.get(id) == wanted {
            continue;
        }
        // A certificate gets another user only after its registration has ended.
        if has.get(id).is_some() || (wanted.is_none() && !has.has_ended(id)) {
            commands.push(PutCertificate { id: id.clone(), ..PutCertificate::default() }.into());
        }
        commands.extend(wanted.map(|_| Command::from(wants.record(id))));
    }
}

fn quotas(own: &Topology, original: &Topology, commands: &mut Vec<Command>) {
    // What the original lacks goes, and what differs is set.
    for (these, others, remove) in [(own, original, true), (original, own, false)] {
        for (tenant, quotas) in &these.quotas {
            for (entity, limits) in quotas.iter() {
                let other = others.quotas(tenant).and_then(|quotas| quotas.get(entity));
                let change = |(name, value): (&StrBytes, &f64)| {
                    let other = other.and_then(|limits| limits.get(name));
                    let differs = other.is_none_or(|other| !remove && other != value);
                    differs.then(|| QuotaChange { name: name.clone(), value: *value, remove })
                };
                let changes: Vec<_> = limits.iter().filter_map(change).collect();
                if !changes.is_empty() {
                    let [user, client_id, ip] = entity.parts().map(|part| part.map(StrBytes::from));
                    let tenant = tenant.clone();
                    commands.push(SetQuotas { tenant, user, client_id, ip, changes }.into());
                }
            }
        }
    }
}
