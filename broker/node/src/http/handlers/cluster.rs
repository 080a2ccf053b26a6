//! The brokers, their part in the metadata, and its level.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::types::{
    Broker, BrokerState, Cluster, Fault, FaultKind, FinalizeLevel, GetCluster, GetLevel, Level,
    MetadataRole, TopicToTier,
};
use strandline_admin_api::types::{HealthFinding, HealthKind};
use strandline_admin_api::{Code, Result};
use strandline_backup::Effort;
use strandline_health::{Freshness, clock_problems};
use strandline_metadata::{MemberStatus, NO_BROKER, ProposeError, Topic, Topology, level};
use strandline_metrics::topic_label;
use strandline_previews::Deletion;
use strandline_replica::tier::{Occasion, topics_to_tier};

use super::health;
use crate::http::session::Session;

/// How long finalizing an upgrade waits for the first restore point of the new level.
const FIRST_POINT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn get(cx: &Session, _: GetCluster) -> Result<Cluster> {
    let metadata = cx.metadata().map_err(|problem| {
        // The last lines say what it waits for.
        let lines = [vec![problem.detail], cx.process.warnings.lines()].concat();
        problem.code.because(lines.join("\n"))
    })?;
    let (members, health) = tokio::join!(metadata.members(), health::read(cx, Freshness::Now));
    let topology = metadata.topology();
    let leader = Some(metadata.controller_id()).filter(|id| *id != NO_BROKER);
    // Without a leader nobody fences brokers: the metadata may still show dead ones as live.
    let reachable = match leader {
        Some(_) => None,
        None => Some(metadata.reachable_members().await),
    };
    let clocks = clock_problems(metadata).into_iter();
    let clocks = clocks.map(|message| Fault { kind: FaultKind::Clock, message });
    let faults = health.findings.iter().filter_map(fault).chain(clocks).collect();
    Ok(Cluster {
        broker: metadata.broker_id(),
        cluster_id: topology.cluster_id.to_string(),
        metadata_leader: leader,
        brokers: brokers(&topology, &members, reachable.as_ref()),
        faults,
        health,
        level: level_of(&topology),
    })
}

/// The findings that `faults` had before there was a health report.
fn fault(finding: &HealthFinding) -> Option<Fault> {
    let kind = match finding.kind {
        HealthKind::NoMajority => FaultKind::NoMajority,
        HealthKind::Offline => FaultKind::Offline,
        HealthKind::RefusesWrites => FaultKind::RefusesWrites,
        HealthKind::Replacement => FaultKind::Replacement,
        _ => return None,
    };
    Some(Fault { kind, message: finding.to_string() })
}

/// `reachable` is `None` while the metadata has a leader.
fn brokers(
    topology: &Topology,
    members: &[MemberStatus],
    reachable: Option<&BTreeSet<u64>>,
) -> Vec<Broker> {
    let last_index = members.iter().filter_map(|member| member.last_index).max();
    let answers = |id: i32| {
        let node = u64::try_from(id).ok();
        reachable.is_none_or(|all| node.is_some_and(|node| all.contains(&node)))
    };
    let mut led = BTreeMap::<i32, usize>::new();
    for partition in topology.topics().flat_map(|topic| &topic.partitions) {
        *led.entry(partition.leader).or_default() += 1;
    }
    let brokers = topology.brokers.iter().map(|(id, broker)| {
        let member = members.iter().find(|member| Ok(member.node_id) == u64::try_from(*id));
        let shards = topology.shards.iter().filter(|shard| shard.broker_id == *id).count();
        Broker {
            id: *id,
            address: broker.listeners.first().map(|at| format!("{}:{}", at.host, at.port)),
            state: match broker.is_fenced || !answers(*id) {
                true => BrokerState::Down,
                false if topology.is_draining(*id) => BrokerState::Draining,
                false => BrokerState::Up,
            },
            metadata: member.map(|member| match member.votes {
                _ if member.leads && reachable.is_none() => MetadataRole::Leads,
                true => MetadataRole::Votes,
                false => MetadataRole::Follows,
            }),
            votes: member.is_some_and(|member| member.votes),
            slot: broker.slot.as_deref().map(str::to_owned),
            rack: broker.rack.as_deref().map(str::to_owned),
            behind: member.and_then(|member| Some(last_index? - member.last_index?)),
            partitions: led.get(id).copied().unwrap_or(0),
            groups_percent: 100 * shards / topology.shards.len(),
            supported_level: broker.levels.1,
        }
    });
    brokers.collect()
}

pub(super) async fn level(cx: &Session, _: GetLevel) -> Result<Level> {
    let topology = cx.metadata()?.topology();
    Ok(Level { topics_to_tier: preview_tiering(cx, &topology).await?, ..level_of(&topology) })
}

async fn preview_tiering(cx: &Session, topology: &Topology) -> Result<Vec<TopicToTier>> {
    let settings = &cx.process.settings;
    let mut topics = match level::allows(topology.level, level::TIERED_OLDER_TOPICS) {
        true => Vec::new(),
        false => topics_to_tier(topology, settings, Occasion::First),
    };
    topics.retain(|topic| cx.visitor.tenant().is_none() && cx.visitor.sees_topic(topic));
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    topics.sort_by(|a, b| (&*a.tenant, &*a.name).cmp(&(&*b.tenant, &*b.name)));
    // What the deletion of a topic would lose is all that it has.
    let whole: Vec<(Arc<Topic>, _)> = topics.into_iter().map(|it| (it, Deletion::Topic)).collect();
    let sizes = Box::pin(cx.broker()?.previews.losses(&whole)).await;
    let listed = whole.iter().zip(sizes).map(|((topic, _), size)| TopicToTier {
        topic: topic_label(&topic.tenant, &topic.name).into_owned(),
        bytes: (size.unknown_partitions == 0).then_some(size.bytes),
        changes_bill: !topic.tenant.is_empty() && !settings.topic(&topic.configs).tiered,
    });
    Ok(listed.collect())
}

pub(super) async fn finalize(cx: &Session, _: FinalizeLevel) -> Result<Level> {
    let metadata = cx.metadata()?;
    let finalized = metadata.finalize_level().await;
    if let (Ok(()), Ok(store)) = (&finalized, cx.store())
        && level_of(&metadata.topology()).awaits_restore_point
    {
        // If this fails, the response says that the formats wait, and the controller tries again.
        let point = Box::pin(store.restore_points.take(Effort::Routine));
        drop(tokio::time::timeout(FIRST_POINT_TIMEOUT, point).await);
    }
    let level = level_of(&metadata.topology());
    match finalized {
        Ok(()) => Ok(level),
        Err(ProposeError::Refused(_)) => Err(Code::Conflict.because(level)),
        Err(error) => Err(Code::Unavailable.because(error)),
    }
}

fn level_of(topology: &Topology) -> Level {
    let outdated = topology.brokers.values().filter(|broker| broker.levels.1 < level::MAX);
    let outdated_brokers = outdated.map(|broker| broker.broker_id).collect();
    let awaits_restore_point = topology.stored_level() < topology.level;
    Level {
        current: topology.level,
        supported: level::MAX,
        outdated_brokers,
        awaits_restore_point,
        topics_to_tier: Vec::new(),
    }
}
