//! Findings about the brokers, the metadata group and the clocks.

use std::collections::{BTreeMap, BTreeSet};

use strandline_admin_api::types::{HealthFinding, HealthKind};
use strandline_metadata::controller::{Replacement, replacements};
use strandline_metadata::{
    BrokerRegistration, ClockProblem, MemberStatus, Metadata, Topology, describe_clock_difference,
};

use crate::partitions::about_partitions;

/// `is_live` if its heartbeats arrive all the same.
pub(crate) fn broker_down(id: i32, is_live: bool) -> HealthFinding {
    let remedy = match is_live {
        true => "It sends heartbeats. Check that both UDP ports of its cluster.listener are open."
            .to_owned(),
        false => {
            format!("Start it, or if it is permanently lost, run: strandline cluster replace {id}")
        }
    };
    let finding = HealthKind::BrokerDown.finding(
        format!("Broker {id} does not respond"),
        "The cluster survives fewer failures, and this report lacks what only that broker knows.",
        remedy,
    );
    HealthFinding { brokers: vec![id], ..finding.about(id) }
}

/// For metadata without a leader. `answering` are the members that can be reached.
pub(crate) fn no_majority(members: &[MemberStatus], answering: &BTreeSet<u64>) -> HealthFinding {
    let voters: Vec<u64> =
        members.iter().filter(|member| member.votes).map(|member| member.node_id).collect();
    let silent: Vec<String> =
        voters.iter().filter(|id| !answering.contains(id)).map(ToString::to_string).collect();
    let needed = voters.len() / 2 + 1;
    let affects = "Offset commits and transactions fail, and no partition gets another leader.";
    if voters.len() - silent.len() >= needed {
        let problem = "enough voters are reachable: they are electing a leader";
        let mut remedy = "Wait a few seconds.".to_owned();
        if !silent.is_empty() {
            remedy += &format!(
                " If that does not help, start these voters too: {}. A broker with an older data \
                 directory votes only when all others are present.",
                silent.join(", ")
            );
        }
        return HealthKind::NoMajority.finding(problem, affects, remedy);
    }
    HealthKind::NoMajority.finding(
        format!(
            "Topics, groups and offsets cannot change: {needed} of {} voters must be reachable, and \
             these are not: {}",
            voters.len(),
            silent.join(", ")
        ),
        affects,
        "Restart them with their data directories.",
    )
    .or_at_a_loss("If they are permanently lost, see: strandline cluster recover --help")
}

/// The dead brokers in whose place a new one has started, and nodes that are not brokers yet.
pub(crate) fn replacement(topology: &Topology, members: &[MemberStatus]) -> Vec<HealthFinding> {
    let finding = |id: &dyn std::fmt::Display, problem: String, remedy: String| {
        let affects = "The cluster has fewer working brokers than it should.";
        HealthKind::Replacement.finding(problem, affects, remedy).about(id)
    };
    let automatic = replacements(topology);
    let in_slot = |Replacement { lost, successor, stranded }: &Replacement| {
        let start = format!("broker {successor} has taken the slot of broker {lost}, and");
        let remedy = "Start the brokers that have them.".to_owned();
        let blocked = finding(lost, "have no other live in-sync replica".to_owned(), remedy);
        let blocked = blocked.or_at_a_loss(format!(
            "If the disk of broker {lost} is lost, continue with the best other copies: strandline \
             cluster replace {lost} --unclean"
        ));
        match about_partitions(blocked, topology, stranded) {
            Some(it) => HealthFinding {
                problem: format!("{start} cannot replace it: {}", it.problem),
                ..it
            },
            None => {
                let problem = format!("{start} replaces it once no other broker is being replaced");
                finding(lost, problem, "Wait for that.".to_owned())
            }
        }
    };
    let at_address = |lost: &BrokerRegistration| {
        let (id, address) = (lost.broker_id, lost.listeners.first()?);
        let new = topology.live_brokers().find(|it| it.listeners.first() == Some(address))?;
        let problem = format!("broker {id} is down, and broker {} has its address", new.broker_id);
        let remedy = format!(
            "Broker {id} keeps its vote and its replicas; if its disk is lost, run: strandline \
             cluster replace {id}"
        );
        Some(finding(&id, problem, remedy))
    };
    let not_started = |MemberStatus { node_id, address, .. }: &MemberStatus| {
        let problem = format!(
            "node {node_id} at {address} has joined, but is not a broker yet: it is starting, or has \
             the cluster.slot of a live broker"
        );
        finding(
            node_id,
            problem,
            format!("If it is gone, run: strandline cluster remove {node_id}"),
        )
    };
    let is_manual = |id: i32| automatic.iter().all(|it| it.lost != id);
    let others = topology.brokers.values().filter(|it| it.is_fenced && is_manual(it.broker_id));
    let lost = automatic.iter().map(in_slot).chain(others.filter_map(|it| at_address(it)));
    lost.chain(unregistered(topology, members).map(not_started)).collect()
}

/// The addresses that several live brokers advertise.
pub(crate) fn shared_addresses(topology: &Topology) -> Vec<HealthFinding> {
    let mut brokers = BTreeMap::<_, Vec<i32>>::new();
    for broker in topology.live_brokers() {
        // A loopback address is meant for commands on each broker's own machine.
        let is_own =
            |at: usize, host: &str| at > 0 && matches!(host, "localhost" | "127.0.0.1" | "::1");
        for (_, it) in broker.listeners.iter().enumerate().filter(|(at, it)| !is_own(*at, &it.host))
        {
            brokers
                .entry((&*it.name, it.host.to_ascii_lowercase(), it.port))
                .or_default()
                .push(broker.broker_id);
        }
    }
    let finding = |((name, host, port), brokers): ((&str, String, _), Vec<i32>)| {
        let finding = HealthKind::SharedAddress.finding(
            format!("{} brokers have {name}://{host}:{port} in advertised.listeners", brokers.len()),
            "Clients cannot reach the leader of a partition, so their requests time out.",
            "Give each its own name, as in b{id}.example.com, and route by the TLS server name: see \
             docs/operations/endpoint.md.",
        );
        HealthFinding { brokers, ..finding.about(name) }
    };
    brokers.into_iter().filter(|(_, brokers)| brokers.len() > 1).map(finding).collect()
}

/// The members of the metadata group that have never registered as brokers.
pub fn unregistered<'a>(
    topology: &'a Topology,
    members: &'a [MemberStatus],
) -> impl Iterator<Item = &'a MemberStatus> {
    let is_known = |id: i32| topology.brokers.contains_key(&id) || topology.retired(id).is_some();
    members.iter().filter(move |member| !i32::try_from(member.node_id).is_ok_and(is_known))
}

/// One line for each other broker whose clock is wrong, and why nothing is deleted by time here.
#[must_use]
pub fn clock_problems(metadata: &Metadata) -> Vec<String> {
    let wrong = metadata.wrong_clocks().into_iter();
    let wrong = wrong.filter(|(broker_id, _)| *broker_id != metadata.broker_id());
    let others = wrong.map(|(broker_id, ahead_ms)| {
        let difference = describe_clock_difference(ahead_ms);
        format!(
            "the clock of broker {broker_id} is {difference} most others. Synchronize it with NTP"
        )
    });
    others.chain(metadata.clock_problem().map(|problem| problem.to_string())).collect()
}

/// What keeps this broker from trusting its clock.
pub(crate) fn own_clock(metadata: &Metadata) -> Option<HealthFinding> {
    // The findings about the brokers that are down say what to do.
    let problem = metadata.clock_problem().filter(|it| *it != ClockProblem::TooFewBrokers)?;
    let id = metadata.broker_id();
    let problem = format!("on broker {id}, {problem}");
    let affects = "Nothing is deleted by time there, so disks and the bucket grow.";
    Some(HealthKind::Clock.finding(problem, affects, "Check the clocks of all brokers.").about(id))
}
