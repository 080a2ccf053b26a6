//! Findings about partitions that follow from the metadata.

use std::collections::{BTreeMap, BTreeSet};

use strandline_admin::availability::below_min_isr;
use strandline_admin_api::types::{HealthFinding, HealthKind};
use strandline_metadata::controller::{LeaderZones, crowded_partitions};
use strandline_metadata::{NO_BROKER, PartitionRegistration, Topology, resource_type};
use strandline_metrics::topic_label;
use strandline_protocol::TopicPartition;
use strandline_settings::Settings;
use strandline_settings::broker_settings::{
    FOLLOWER_REPLICATION_THROTTLED_RATE, LEADER_REPLICATION_THROTTLED_RATE,
};
use strandline_settings::own_settings::{DEFAULT_LEADER_ZONES, TIER_READ_ONLY};
use strandline_settings::topic_settings::REMOTE_STORAGE_ENABLE;

/// Partitions that a finding names. A report keeps this many for each tenant.
pub(crate) const NAMES_MAX: usize = 10;

const START_BROKERS: &str = "Start the brokers that are down, and wait until they have caught up.";
const WAIT_FOR_BALANCER: &str = "The balancer moves them once all brokers are running, if \
    balancer.enable is set and the other disks have room; see: strandline cluster moves";
const WAIT_FOR_REPLICAS: &str = "All brokers are running. Wait until they have caught up. If they do not, \
    check their disks, and that both UDP ports of cluster.listener are open.";

/// Completes a finding whose problem continues "N partitions". `None` if there are none.
#[must_use]
pub fn about_partitions(
    finding: HealthFinding,
    topology: &Topology,
    partitions: &[TopicPartition],
) -> Option<HealthFinding> {
    let partition_count = Some(partitions.len()).filter(|count| *count > 0)?;
    let name = |tp: &TopicPartition| {
        let topic = topology.topic(&tp.topic_id)?;
        Some((&*topic.tenant, &*topic.name, tp.partition))
    };
    let mut names: Vec<(&str, &str, i32)> = partitions.iter().filter_map(name).collect();
    names.sort_unstable();
    let by_tenant = names.chunk_by(|one, other| one.0 == other.0);
    let names = by_tenant.flat_map(|names| names.iter().take(NAMES_MAX));
    let names =
        names.map(|(tenant, topic, number)| format!("{}-{number}", topic_label(tenant, topic)));
    let problem = format!("{partition_count} partitions {}", finding.problem);
    Some(HealthFinding { problem, partition_count, partitions: names.collect(), ..finding })
}

pub(crate) fn findings(topology: &Topology, settings: &Settings) -> Vec<HealthFinding> {
    let (mut leaderless, mut behind) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    // The controller reports it, with the cause.
    let slow = topology.slow_broker().map(|slow| slow.id).filter(|id| topology.is_live(*id, None));
    let is_left_out = |it: &PartitionRegistration| {
        it.isr.len() > 1
            && slow.is_some_and(|id| it.replicas.contains(&id) && !it.isr.contains(&id))
    };
    for (tp, partition) in topology.partitions() {
        if partition.leader == NO_BROKER {
            leaderless.entry(remedy(topology, partition)).or_default().push(tp);
        } else if partition.isr.len() + usize::from(is_left_out(partition))
            < partition.replication_factor()
        {
            behind.push(tp);
        }
    }
    let offline = leaderless.into_iter().map(|((subject, remedy, lossy), partitions)| {
        let affects = "They can be neither written nor read.";
        let finding = HealthKind::Offline.finding("have no leader", affects, remedy);
        (finding.or_at_a_loss(lossy).about(subject), partitions)
    });
    let are_all_live = topology.live_brokers().count() == topology.brokers.len();
    let catch_up = if are_all_live { WAIT_FOR_REPLICAS } else { START_BROKERS };
    let refusing = HealthKind::RefusesWrites.finding(
        "refuse writes with acks=all, because they have fewer in-sync replicas than \
         min.insync.replicas",
        "Their producers fail.",
        catch_up,
    );
    let degraded = HealthKind::UnderReplicated.finding(
        "have replicas that are not in sync",
        "They survive fewer failures than they should.",
        catch_up,
    );
    let is_throttled = |tp: &mut TopicPartition| is_throttled(topology, settings, *tp);
    let slowed = behind.extract_if(.., is_throttled).collect();
    let throttled = HealthKind::UnderReplicated.finding(
        "have replicas that are not in sync, and a replication throttle limits how fast they catch up",
        "They survive fewer failures than they should.",
        "If no reassignment is running, remove leader.replication.throttled.replicas and \
         follower.replication.throttled.replicas with: strandline topic alter TOPIC --unset CONFIG. \
         Otherwise wait, or raise the throttle of that reassignment.",
    );
    let crowded = HealthKind::UnderReplicated.finding(
        "have several replicas in one rack, although other racks have none",
        "The loss of that rack can stop their writes.",
        WAIT_FOR_BALANCER,
    );
    let others = [
        (refusing.about("min_isr"), below_min_isr(topology, settings)),
        (degraded, behind),
        (throttled.about("throttle"), slowed),
        (crowded.about("racks"), crowded_partitions(topology)),
    ];
    let all = offline.chain(others).chain(undecided_tiering(topology, settings));
    let all = all.chain(outside_zones(topology, settings));
    all.filter_map(|(finding, partitions)| about_partitions(finding, topology, &partitions))
        .chain(single_replicas(topology))
        .collect()
}

/// Whether one of Kafka's replication throttles applies to a live replica outside the ISR.
fn is_throttled(topology: &Topology, settings: &Settings, tp: TopicPartition) -> bool {
    let Some(topic) = topology.topic(&tp.topic_id) else { return false };
    let Some(partition) = topic.partition(tp.partition) else { return false };
    let has_rate = |broker: i32, name: &str| {
        let configs = |of: &str| topology.configs(resource_type::BROKER, "", of);
        [&broker.to_string(), ""].into_iter().filter_map(configs).any(|it| it.contains_key(name))
    };
    let is_behind = |id: &i32| !partition.isr.contains(id) && topology.is_live(*id, None);
    partition.replicas.iter().copied().filter(is_behind).any(|follower| {
        let config = || settings.topic(&topic.configs);
        (has_rate(partition.leader, LEADER_REPLICATION_THROTTLED_RATE.name)
            && config().leader_throttled.contains(tp.partition, partition.leader))
            || (has_rate(follower, FOLLOWER_REPLICATION_THROTTLED_RATE.name)
                && config().follower_throttled.contains(tp.partition, follower))
    })
}

/// The topics with one replica in a cluster that could hold more. It is a notice, because somebody
/// may have chosen that.
fn single_replicas(topology: &Topology) -> Option<HealthFinding> {
    if topology.brokers.keys().filter(|id| !topology.is_draining(**id)).count() < 2 {
        return None;
    }
    let single = topology.partitions().filter(|(_, it)| it.replication_factor() == 1);
    let mut single: Vec<TopicPartition> = single.map(|(tp, _)| tp).collect();
    let partition_count = single.len();
    // One partition stands for its topic, so that a large topic does not hide the others.
    single.dedup_by_key(|tp| tp.topic_id);
    let finding = HealthKind::UnderReplicated.finding(
        "",
        "They are unavailable while their broker is down, and lose records with its disk.",
        "Add replicas with kafka-reassign-partitions.sh, unless the topics can lose their records.",
    );
    let finding = finding.about("single_replica").into_notice();
    let problem = format!(
        "{partition_count} partitions of {} topics have only one replica, although the cluster has \
         several brokers",
        single.len()
    );
    Some(HealthFinding {
        problem,
        partition_count,
        ..about_partitions(finding, topology, &single)?
    })
}

/// The topics that are not tiered although they do not say so. From level 10, the next restore point
/// tiers nearly all of them.
fn undecided_tiering(
    topology: &Topology,
    settings: &Settings,
) -> [(HealthFinding, Vec<TopicPartition>); 2] {
    let finding = HealthKind::Bucket.finding(
        "are not backed up, because their topics do not set remote.storage.enable",
        "A restore would recreate them empty.",
        "Finalize the upgrade if one is open, and set tier.url on all brokers. For a topic that \
         remains, run: strandline topic alter TOPIC --set remote.storage.enable=true. If it needs \
         no backup, set that config to false.",
    );
    let expects_backup = settings.tiers_by_default() && !settings.get(&TIER_READ_ONLY);
    let (mut own, mut of_tenants) = (Vec::new(), Vec::new());
    for topic in topology.topics() {
        if expects_backup && !topic.configs.contains_key(REMOTE_STORAGE_ENABLE.name) {
            let numbers = (0..).take(topic.partitions.len());
            let list = if topic.tenant.is_empty() { &mut own } else { &mut of_tenants };
            list.extend(numbers.map(|partition| TopicPartition { topic_id: topic.id, partition }));
        }
    }
    // A tenant must not be able to make the operator's cluster unhealthy by removing a config.
    let notice = finding.clone().about("not_tiered of tenants").into_notice();
    [(finding.about("not_tiered"), own), (notice, of_tenants)]
}

/// Notices about `leader.zones` that cannot be followed.
fn outside_zones(
    topology: &Topology,
    settings: &Settings,
) -> [(HealthFinding, Vec<TopicPartition>); 2] {
    let default = settings.get(&DEFAULT_LEADER_ZONES);
    let mut names = BTreeSet::new();
    let mut without_broker = Vec::new();
    let mut without_replica = Vec::new();
    for topic in topology.topics() {
        let zones = LeaderZones::new(&topic.configs, &default);
        let unknown = zones.unknown(topology);
        for (partition, registration) in (0..).zip(&topic.partitions) {
            let tp = TopicPartition { topic_id: topic.id, partition };
            if !unknown.is_empty() {
                without_broker.push(tp);
            } else if zones.are_missed_by(topology, &registration.replicas) {
                without_replica.push(tp);
            }
        }
        names.extend(unknown);
    }
    let affects = "Their leaders may be in another zone than their producers.";
    let names = Vec::from_iter(names).join(", ");
    let unknown = HealthKind::UnderReplicated.finding(
        format!("prefer leaders in a zone that has no broker: {names}"),
        affects,
        "Correct leader.zones or default.leader.zones, or start a broker with that broker.rack.",
    );
    let missed = HealthKind::UnderReplicated.finding(
        "have no replica in the zone that they prefer for leaders",
        affects,
        WAIT_FOR_BALANCER,
    );
    [
        (unknown.about("unknown_zone").into_notice(), without_broker),
        (missed.about("leader_zones").into_notice(), without_replica),
    ]
}

/// What a partition without a leader waits for, how it gets one, and how it does at a loss.
fn remedy(topology: &Topology, partition: &PartitionRegistration) -> (String, String, String) {
    let known = partition.complete_replicas().chain(partition.last_known.iter().copied());
    let has_replica = partition.replicas.iter().any(|id| topology.is_live(*id, None));
    let all = partition.replicas.iter().copied().filter(|_| !has_replica);
    let down = known.chain(all.filter(|_| partition.isr.is_empty()));
    let unclean = "strandline topic alter TOPIC --set unclean.leader.election.enable=true";
    let down: BTreeSet<i32> = down.filter(|id| !topology.is_live(*id, None)).collect();
    let names = down.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match (down.is_empty(), partition.last_known.is_empty()) {
        (false, _) => {
            let commands =
                down.iter().map(|id| format!("strandline cluster replace {id} --unclean"));
            (
                format!("broker {names}"),
                format!("They wait for broker {names}: first start each one that is not lost."),
                format!(
                    "For one that is, continue with the best other copy: {}",
                    commands.collect::<Vec<_>>().join("; ")
                ),
            )
        }
        (true, true) => (
            "no complete replica".to_owned(),
            "No replica is known to have all their records. Start all brokers.".to_owned(),
            format!("Then continue with the best copy: {unclean}"),
        ),
        (true, false) => (
            "recovery".to_owned(),
            "They are being recovered, which needs the object store; the brokers' logs show any obstacle."
                .to_owned(),
            format!("To continue without the store's newest records: {unclean}"),
        ),
    }
}
