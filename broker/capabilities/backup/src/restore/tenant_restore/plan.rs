//! What the restore of a tenant changes, and what prevents it. No I/O.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use strandline_admin_api::types::{
    AccessSince, RestoreTenant, TenantRestore, TopicAction, TopicRestore,
};
use strandline_metadata::controller::{
    AccessDifferences, OwnedAcl, restore_access, returning_denials,
};
use strandline_metadata::{Command, Limit, Tables, Topic, Topology, tenant_of_key};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_settings::topic_settings::REMOTE_STORAGE_ENABLE;

use crate::points::point_reader::{Point, point_date};
use crate::restore::stored_topics::is_erased;

/// The changes that make the present state of a tenant equal to that of a point.
#[derive(Debug)]
pub(super) struct Plan {
    /// The topics of the point that come back.
    pub(super) restored: Vec<Arc<Topic>>,
    /// The present topics that go to the trash.
    pub(super) deleted: Vec<Arc<Topic>>,
    /// The keys of the point's groups that have offsets in the restored topics.
    pub(super) groups: Vec<StrBytes>,
    /// The ACLs that the topics which return get back.
    pub(super) denials: Vec<OwnedAcl>,
    pub(super) report: TenantRestore,
}

/// The cluster as it is now.
#[derive(Debug, Clone, Copy)]
pub(super) struct Present<'a> {
    pub(super) topology: &'a Topology,
    pub(super) tables: &'a Tables,
    /// The newest point, which knows whether partitions are tiered.
    pub(super) backup: &'a Point,
    /// The partitions that it does not cover, with the reason.
    pub(super) incomplete: &'a [(TopicPartition, String)],
}

impl Plan {
    pub(super) fn new(request: &RestoreTenant, point: &Point, present: Present<'_>) -> Self {
        let (tenant, former) = (&*request.tenant, point.metadata.topology());
        let is_kept = |topic: &Arc<Topic>| request.keep.iter().any(|name| **name == *topic.name);
        let (kept, deleted): (Vec<_>, Vec<_>) =
            topics_of(present.topology, tenant).into_iter().partition(is_kept);
        let mut restored = topics_of(former, tenant);
        restored.retain(|topic| !is_kept(topic) && !is_erased(present.topology, topic));
        let ids: BTreeSet<Uuid> = restored.iter().map(|topic| topic.id).collect();
        let mut groups = groups_of(point.metadata.tables(), tenant);
        groups.retain(|group| offset_count(point.metadata.tables(), group, &ids) > 0);
        let mut denials =
            returning_denials(former, present.topology, restored.iter().map(|it| &**it));
        // The tenant's own come with all its former ACLs then, but the operator's do not.
        denials.retain(|denial| request.old_access != Some(true) || denial.tenant.is_empty());
        let report = TenantRestore {
            time: point_date(point.object.created_ms).to_string(),
            dry_run: request.dry_run,
            topics: actions(&restored, &deleted, &request.keep),
            groups: groups.len(),
            ..access_changes(request, present.topology, former, denials.len())
        };
        let mut plan = Self { restored, deleted, groups, denials, report };
        let is_unknown = |name: &&String| {
            [present.topology, former].iter().all(|of| of.topic_by_name(tenant, name).is_none())
        };
        let unknown = request.keep.iter().filter(is_unknown);
        let unknown = unknown.map(|name| format!("there is no topic {name} to keep"));
        let mut obstacles: Vec<String> = unknown.collect();
        plan.check_topics(point, present, &kept, &mut obstacles);
        plan.check_groups(point, present, &mut obstacles);
        plan.check_limits(tenant, point, present, &kept, &mut obstacles);
        plan.report.obstacles = obstacles;
        plan
    }

    fn check_topics(
        &self,
        point: &Point,
        present: Present<'_>,
        kept: &[Arc<Topic>],
        obstacles: &mut Vec<String>,
    ) {
        let mut add = |topic: &Topic, reason: &str| obstacles.push(obstacle(topic, reason));
        for topic in &self.restored {
            let rival = present.topology.colliding_topic(&topic.tenant, &topic.name);
            if !is_tiered(point, topic) {
                add(
                    topic,
                    "was not tiered at that time, or its uploads were paused, so its records cannot be restored",
                );
            } else if let Some(rival) = rival.filter(|rival| kept.contains(rival)) {
                add(topic, &format!("collides with the kept topic {}", label(rival)));
            }
        }
        let incomplete = present.incomplete.iter();
        let incomplete: HashMap<_, _> = incomplete.map(|(tp, why)| (tp.topic_id, why)).collect();
        for topic in &self.deleted {
            if topic.active_link().is_some() {
                add(topic, "is written by a link");
            } else if topic.is_protected() && self.restored.iter().all(|it| it.name != topic.name) {
                add(topic, "is protected, and did not exist at that time");
            } else if !is_tiered(present.backup, topic) {
                add(
                    topic,
                    "is not tiered, or its uploads are paused, so its present records would be lost",
                );
            } else if let Some(reason) = incomplete.get(&topic.id) {
                add(topic, &format!("has records that are not in the object store ({reason})"));
            }
        }
    }

    fn check_groups(&self, point: &Point, present: Present<'_>, obstacles: &mut Vec<String>) {
        for group in self.groups.iter().filter(|group| present.tables.has_group(group)) {
            if point.metadata.tables().is_share_group(group) != present.tables.is_share_group(group)
            {
                obstacles.push(format!(
                    "the group {} has changed between a share group and a consumer group; delete it",
                    group_name(group)
                ));
            }
        }
    }

    /// `apply` enforces the limits, and must not refuse a topic after the present one is deleted.
    fn check_limits(
        &self,
        tenant: &str,
        point: &Point,
        present: Present<'_>,
        kept: &[Arc<Topic>],
        obstacles: &mut Vec<String>,
    ) {
        let (former, tables) = (point.metadata.topology(), point.metadata.tables());
        let ids = |topics: &[Arc<Topic>]| topics.iter().map(|of| of.id).collect::<BTreeSet<_>>();
        let (restored_ids, kept_ids) = (ids(&self.restored), ids(kept));
        let groups = groups_of(present.tables, tenant);
        let offsets = self.groups.iter().map(|group| offset_count(tables, group, &restored_ids));
        let offsets = offsets
            .chain(groups.iter().map(|group| offset_count(present.tables, group, &kept_ids)));
        let topics = || self.restored.iter().chain(kept);
        let needed = [
            (Limit::Topics, topics().count()),
            (Limit::Partitions, topics().map(|topic| topic.partitions.len()).sum()),
            (Limit::Groups, groups.iter().chain(&self.groups).collect::<BTreeSet<_>>().len()),
            (Limit::Offsets, offsets.sum()),
        ];
        let needed = needed.map(|(limit, count)| (limit, count as u64)).into_iter();
        let as_before = |limit| (limit, former.count(tenant, limit).unwrap_or(0));
        let added = self.denials.iter().filter(|denial| !denial.tenant.is_empty()).count() as u64;
        let acls = present.topology.count(tenant, Limit::Acls).unwrap_or(0) + added;
        let access = match self.report.access.is_undone {
            true => vec![as_before(Limit::Users), as_before(Limit::Acls)],
            false => Vec::from_iter((added > 0).then_some((Limit::Acls, acls))),
        };
        for (limit, count) in needed.chain(access) {
            if let Some(most) = present.topology.limit(tenant, limit).filter(|most| count > *most) {
                let name = limit.name();
                obstacles.push(format!(
                    "the restored state needs a limit `{name}` of {count}, but the tenant has \
                     {most}; raise it with `strandline tenant alter {tenant} --limit {name}={count}`"
                ));
            }
        }
    }
}

/// Why a topic prevents the restore, and the way around it.
pub(super) fn obstacle(topic: &Topic, reason: &str) -> String {
    let (label, name) = (label(topic), &topic.name);
    format!("the topic {label} {reason}; to leave it as it is now, pass --keep {name}")
}

/// Only the operator restores a tenant, and may have a topic of the same name.
pub(super) fn label(topic: &Topic) -> String {
    strandline_metrics::topic_label(&topic.tenant, &topic.name).into_owned()
}

/// The topics of a tenant, by name.
pub(super) fn topics_of(topology: &Topology, tenant: &str) -> Vec<Arc<Topic>> {
    let topics = topology.topics().filter(|topic| *topic.tenant == *tenant);
    let mut topics: Vec<_> = topics.cloned().collect();
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    topics
}

/// The keys of a tenant's groups.
pub(super) fn groups_of(tables: &Tables, tenant: &str) -> Vec<StrBytes> {
    let mut groups = tables.groups();
    groups.retain(|key| tenant_of_key(key) == tenant);
    groups
}

/// The name of a group within its tenant.
pub(super) fn group_name(key: &str) -> &str {
    key.splitn(3, '\u{1}').last().unwrap_or(key)
}

fn is_tiered(point: &Point, topic: &Topic) -> bool {
    let mut partitions = (0..).take(topic.partitions.len());
    topic.configs.get(REMOTE_STORAGE_ENABLE.name).is_none_or(|value| value != "false")
        && partitions.all(|partition| {
            point.is_tiered(&TopicPartition { topic_id: topic.id, partition }) != Some(false)
        })
}

fn offset_count(tables: &Tables, group: &str, topics: &BTreeSet<Uuid>) -> usize {
    let committed = tables.offsets(group).into_iter().map(|(tp, _)| tp);
    let shared = tables.share_partitions(group).into_iter().map(|(tp, _)| tp);
    committed.chain(shared).filter(|tp| topics.contains(&tp.topic_id)).count()
}

pub(super) fn actions(
    restored: &[Arc<Topic>],
    deleted: &[Arc<Topic>],
    kept: &[String],
) -> Vec<TopicRestore> {
    let mut actions = std::collections::BTreeMap::new();
    actions.extend(deleted.iter().map(|topic| (topic.name.to_string(), TopicAction::Delete)));
    for topic in restored {
        let action = actions.entry(topic.name.to_string());
        action.and_modify(|action| *action = TopicAction::Replace).or_insert(TopicAction::Create);
    }
    actions.extend(kept.iter().map(|name| (name.clone(), TopicAction::Keep)));
    actions.into_iter().map(|(name, action)| TopicRestore { name, action, offsets: None }).collect()
}

fn access_changes(
    request: &RestoreTenant,
    present: &Topology,
    former: &Topology,
    denials: usize,
) -> TenantRestore {
    let (tenant, is_undone) = (&*request.tenant, request.old_access == Some(true));
    let (since, prefix) = (AccessDifferences::between(former, present), format!("{tenant}/"));
    let own = |users: &BTreeSet<String>| {
        users.iter().filter_map(|user| user.strip_prefix(&prefix)).map(str::to_owned).collect()
    };
    let count = |acls: &[OwnedAcl]| acls.iter().filter(|acl| *acl.tenant == *tenant).count();
    let access = AccessSince {
        users_added: own(&since.users_added),
        users_deleted: own(&since.users_deleted),
        users_changed: own(&since.users_changed),
        acls_added: count(&since.acls_added),
        acls_deleted: count(&since.acls_deleted),
        is_undone,
    };
    let mut report = TenantRestore { access, acls: denials, ..TenantRestore::default() };
    let mut users = BTreeSet::new();
    for command in restore_access(present, former, tenant, is_undone) {
        match command {
            Command::AddAcls(added) => report.acls += added.acls.len(),
            Command::RemoveAcls(removed) => report.acls += removed.acls.len(),
            Command::SetQuotas(set) => report.quotas += set.changes.len(),
            Command::AlterScramCredentials(altered) => {
                let names = altered.credentials.iter().filter_map(|of| of.user.split_once('/'));
                users.extend(names.map(|(_, name)| name.to_owned()));
            }
            _ => {}
        }
    }
    TenantRestore { users: users.into_iter().collect(), ..report }
}
