//! What is wrong in the cluster, in sentences that say what to do.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use strandline_admin::availability::below_min_isr;
use strandline_admin_api::types::{Fault, FaultKind};
use strandline_metadata::controller::{Replacement, replacements};
use strandline_metadata::{
    BrokerRegistration, MemberStatus, NO_BROKER, PartitionRegistration, Topology,
};
use strandline_protocol::TopicPartition;
use strandline_replica::BrokerLoad;

use crate::admin::session::Session;

/// Partitions that are named; of further ones only the number is told.
const NAMES_MAX: usize = 10;

type Loads = BTreeMap<i32, BrokerLoad>;

/// The faults of partitions and brokers.
pub(super) async fn find(
    cx: &Session,
    topology: &Topology,
    members: &[MemberStatus],
) -> Vec<Fault> {
    let loads = match cx.state.loads.get() {
        Some(loads) => loads.read().await,
        None => Loads::new(),
    };
    let found = [
        (FaultKind::Offline, offline(cx, topology, &loads)),
        (FaultKind::RefusesWrites, refusing_writes(cx, topology, &loads)),
        (FaultKind::Replacement, lost_brokers(cx, topology)),
        (FaultKind::Replacement, unregistered(topology, members).map(not_started).collect()),
    ];
    let faults = found.into_iter().flat_map(|(kind, messages)| {
        messages.into_iter().map(move |message| Fault { kind, message })
    });
    faults.collect()
}

/// Names the partitions that nobody serves.
fn offline(cx: &Session, topology: &Topology, loads: &Loads) -> Vec<String> {
    let mut by_remedy = BTreeMap::<_, Vec<_>>::new();
    for (tp, partition) in topology.partitions().filter(|(_, it)| it.leader == NO_BROKER) {
        by_remedy.entry(remedy(topology, partition)).or_default().push(tp);
    }
    let leaderless = by_remedy.iter().filter_map(|(remedy, partitions)| {
        Some(format!("{}. {remedy}", describe(cx, topology, partitions, "have no leader")?))
    });
    let refused = loads.iter().filter_map(|(id, load)| {
        let text = format!(
            "lack records on broker {id}, which does not serve them; see that broker's log for \
             what to do"
        );
        describe(cx, topology, &load.refused, &text)
    });
    leaderless.chain(refused).collect()
}

/// How a partition without a leader gets one.
fn remedy(topology: &Topology, partition: &PartitionRegistration) -> String {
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
            format!(
                "They wait for broker {names}: first start each one that is not lost. For one that \
                 is, continue with the best other copy: {}",
                commands.collect::<Vec<_>>().join("; ")
            )
        }
        (true, true) => format!(
            "No replica is known to have all their records. Start all brokers, and then continue \
             with the best copy: {unclean}"
        ),
        (true, false) => format!(
            "They are being recovered, which needs the object store; the brokers' logs show any \
             obstacle. To continue without the store's newest records: {unclean}"
        ),
    }
}

fn refusing_writes(cx: &Session, topology: &Topology, loads: &Loads) -> Vec<String> {
    let text = "refuse writes with acks=all, because they have fewer in-sync replicas than \
                min.insync.replicas";
    let below = describe(cx, topology, &below_min_isr(topology, &cx.state.settings), text);
    let full = loads.iter().filter(|(_, load)| load.is_full).map(|(id, _)| {
        let led = topology.partitions().filter(|(_, partition)| partition.leader == *id);
        let led: Vec<_> = led.map(|(tp, _)| tp).collect();
        let text = format!("refuse writes, because the disk of their leader, broker {id}, is full");
        describe(cx, topology, &led, &text).unwrap_or_else(|| {
            format!("the disk of broker {id} is full, so its replicas fall behind")
        })
    });
    below.into_iter().chain(full).collect()
}

/// Names the dead brokers in whose place a new one has started.
fn lost_brokers(cx: &Session, topology: &Topology) -> Vec<String> {
    let automatic = replacements(topology);
    let in_slot = |Replacement { lost, successor, stranded }: &Replacement| {
        let start = format!("broker {successor} has taken the slot of broker {lost}, and");
        match describe(cx, topology, stranded, "have no other live in-sync replica") {
            None => format!("{start} replaces it once no other broker is being replaced"),
            Some(text) => format!(
                "{start} cannot replace it: {text}. Start the brokers that have them. If the disk \
                 of broker {lost} is lost, continue with the best other copies: strandline cluster \
                 replace {lost} --unclean"
            ),
        }
    };
    let at_address = |lost: &BrokerRegistration| {
        let (id, address) = (lost.broker_id, lost.listeners.first()?);
        let new = topology.live_brokers().find(|it| it.listeners.first() == Some(address))?;
        Some(format!(
            "broker {id} is down, and broker {} has its address. Broker {id} keeps its vote and \
             its replicas; if its disk is lost, run: strandline cluster replace {id}",
            new.broker_id
        ))
    };
    let is_manual = |id: i32| automatic.iter().all(|it| it.lost != id);
    let others = topology.brokers.values().filter(|it| it.is_fenced && is_manual(it.broker_id));
    automatic.iter().map(in_slot).chain(others.filter_map(|it| at_address(it))).collect()
}

/// The members of the metadata group that have never registered as brokers.
pub(super) fn unregistered<'a>(
    topology: &'a Topology,
    members: &'a [MemberStatus],
) -> impl Iterator<Item = &'a MemberStatus> {
    let is_known = |id: i32| topology.brokers.contains_key(&id) || topology.retired(id).is_some();
    members.iter().filter(move |member| !i32::try_from(member.node_id).is_ok_and(is_known))
}

fn not_started(MemberStatus { node_id, address, .. }: &MemberStatus) -> String {
    format!(
        "node {node_id} at {address} has joined, but is not a broker yet: it is starting, or has \
         the cluster.slot of a live broker. If it is gone, run: strandline cluster remove {node_id}"
    )
}

/// "N partitions `predicate`: NAMES", with the names that the visitor may see; `None` for none.
pub(super) fn describe(
    cx: &Session,
    topology: &Topology,
    partitions: &[TopicPartition],
    predicate: &str,
) -> Option<String> {
    let count = Some(partitions.len()).filter(|count| *count > 0)?;
    let name = |tp: &TopicPartition| {
        let topic = topology.topic(&tp.topic_id).filter(|topic| cx.visitor.sees_topic(topic))?;
        Some((&*topic.tenant, &*topic.name, tp.partition))
    };
    let mut names: Vec<(&str, &str, i32)> = partitions.iter().filter_map(name).collect();
    names.sort_unstable();
    let more = count - names.len().min(NAMES_MAX);
    let names = names.iter().take(NAMES_MAX).map(|(tenant, topic, number)| {
        format!("{}-{number}", strandline_metrics::topic_label(tenant, topic))
    });
    let mut text =
        format!("{count} partitions {predicate}: {}", names.collect::<Vec<_>>().join(", "));
    if more > 0 {
        let _ = write!(text, " and {more} more");
    }
    Some(text)
}

/// What to do without a majority.
pub(super) fn way_out(members: &[MemberStatus], answering: &BTreeSet<u64>) -> String {
    let voters: Vec<u64> =
        members.iter().filter(|member| member.votes).map(|member| member.node_id).collect();
    let silent: Vec<String> =
        voters.iter().filter(|id| !answering.contains(id)).map(ToString::to_string).collect();
    let needed = voters.len() / 2 + 1;
    if voters.len() - silent.len() >= needed {
        return "enough voters are reachable: they are electing a leader".to_owned();
    }
    format!(
        "Topics, groups and offsets cannot change: {needed} of {} voters must be reachable, and \
         these are not: {}. Restart them with their data directories. If they are permanently \
         lost, see: strandline cluster recover --help",
        voters.len(),
        silent.join(", ")
    )
}
