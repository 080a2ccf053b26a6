//! Findings about partitions that follow from the metadata.

use std::collections::{BTreeMap, BTreeSet};

use strandline_admin::availability::below_min_isr;
use strandline_admin_api::types::{HealthFinding, HealthKind};
use strandline_metadata::{NO_BROKER, PartitionRegistration, Topology};
use strandline_metrics::topic_label;
use strandline_protocol::TopicPartition;
use strandline_settings::Settings;

/// Partitions that a finding names. A report keeps this many for each tenant.
pub(crate) const NAMES_MAX: usize = 10;

const START_BROKERS: &str = "Start the brokers that are down, and wait until they have caught up.";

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
    for (tp, partition) in topology.partitions() {
        if partition.leader == NO_BROKER {
            leaderless.entry(remedy(topology, partition)).or_default().push(tp);
        } else if partition.isr.len() < partition.replication_factor() {
            behind.push(tp);
        }
    }
    let offline = leaderless.into_iter().map(|((subject, remedy), partitions)| {
        let affects = "They can be neither written nor read.";
        (HealthKind::Offline.finding("have no leader", affects, remedy).about(subject), partitions)
    });
    let refusing = HealthKind::RefusesWrites.finding(
        "refuse writes with acks=all, because they have fewer in-sync replicas than \
         min.insync.replicas",
        "Their producers fail.",
        START_BROKERS,
    );
    let degraded = HealthKind::UnderReplicated.finding(
        "have replicas that are not in sync",
        "They survive fewer failures than they should.",
        START_BROKERS,
    );
    let others =
        [(refusing.about("min_isr"), below_min_isr(topology, settings)), (degraded, behind)];
    let all = offline.chain(others);
    all.filter_map(|(finding, partitions)| about_partitions(finding, topology, &partitions))
        .collect()
}

/// What a partition without a leader waits for, and how it gets one.
fn remedy(topology: &Topology, partition: &PartitionRegistration) -> (String, String) {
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
            let remedy = format!(
                "They wait for broker {names}: first start each one that is not lost. For one that \
                 is, continue with the best other copy: {}",
                commands.collect::<Vec<_>>().join("; ")
            );
            (format!("broker {names}"), remedy)
        }
        (true, true) => (
            "no complete replica".to_owned(),
            format!(
                "No replica is known to have all their records. Start all brokers, and then continue \
                 with the best copy: {unclean}"
            ),
        ),
        (true, false) => (
            "recovery".to_owned(),
            format!(
                "They are being recovered, which needs the object store; the brokers' logs show any \
                 obstacle. To continue without the store's newest records: {unclean}"
            ),
        ),
    }
}
