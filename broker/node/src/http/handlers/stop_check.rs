//! Whether a broker can stop without interrupting writes or the metadata.

use std::collections::BTreeSet;

use strandline_admin::availability::stop_impact;
use strandline_admin_api::types::HealthKind;
use strandline_admin_api::types::{CheckStop, StopCheck};
use strandline_admin_api::{Code, Result};
use strandline_health::{Viewer, about_partitions, unregistered};
use strandline_metadata::MemberStatus;
use strandline_metadata::Topology;
use strandline_protocol::TopicPartition;

use super::brokers::check_known;
use crate::http::session::Session;

/// A voter that lacks more entries would delay the metadata noticeably.
const VOTER_LAG_MAX: u64 = 1_000;

pub(super) async fn check(cx: &Session, CheckStop { broker }: CheckStop) -> Result<StopCheck> {
    let metadata = cx.metadata()?;
    // A broker that has just failed is not fenced yet, so each one is asked.
    let reachable = metadata.reachable_members().await;
    let members = metadata.members().await;
    if !metadata.try_catch_up().await {
        return Err(Code::Unavailable.because(
            "the metadata has no leader, or this broker cannot reach it; see: strandline cluster status",
        ));
    }
    check_known(cx, broker)?;
    let topology = metadata.topology();
    let mut check = StopCheck::default();
    let node = u64::from(broker.unsigned_abs());
    if topology.is_live(broker, None) || reachable.contains(&node) {
        let is_up =
            |id: i32| topology.is_live(id, None) && reachable.contains(&id.unsigned_abs().into());
        let impact = stop_impact(&topology, &cx.process.settings, broker, is_up);
        let text = "would refuse writes with acks=all until their other replicas are in sync";
        check.blockers.extend(describe(cx, &topology, &impact.behind, text));
        let text = "would refuse writes with acks=all, because they need all of their replicas";
        check.unreplicated.extend(describe(cx, &topology, &impact.unreplicated, text));
        check_votes(node, &members, &reachable, &mut check);
        if topology.brokers.get(&broker).is_some_and(|it| it.slot.is_some()) {
            let waiting = unregistered(&topology, &members).map(|member| member.node_id);
            check.blockers.extend(waiting.filter(|id| reachable.contains(id)).map(|id| {
                format!("node {id} is starting, and replaces this broker if it has the same slot")
            }));
        }
    }
    check.can_stop = check.blockers.is_empty() && check.unreplicated.is_empty();
    Ok(check)
}

/// "N partitions `predicate`: NAMES", with the names that the visitor may see; `None` for none.
fn describe(
    cx: &Session,
    topology: &Topology,
    partitions: &[TopicPartition],
    predicate: &str,
) -> Option<String> {
    let finding = about_partitions(
        HealthKind::RefusesWrites.finding(predicate, "", ""),
        topology,
        partitions,
    )?;
    let viewer = Viewer {
        tenant: "",
        sees: &|topic| cx.visitor.sees(topic),
        sees_all_topics: false,
        is_inspecting: false,
    };
    Some(viewer.show(&finding)?.description())
}

fn check_votes(
    node: u64,
    members: &[MemberStatus],
    reachable: &BTreeSet<u64>,
    check: &mut StopCheck,
) {
    let voters: Vec<_> = members.iter().filter(|member| member.votes).collect();
    let last = members.iter().filter_map(|member| member.last_index).max().unwrap_or(0);
    let is_current = |member: &MemberStatus| {
        reachable.contains(&member.node_id)
            && member.last_index.is_some_and(|index| index + VOTER_LAG_MAX >= last)
    };
    let left = voters.iter().filter(|it| it.node_id != node && is_current(it)).count();
    let (all, needed) = (voters.len(), voters.len() / 2 + 1);
    if left < needed && voters.iter().any(|member| member.node_id == node) {
        let text =
            format!("the metadata needs {needed} of its {all} voters, and {left} would be left");
        // With three members, the controller is about to add voters.
        match members.len() < 3 || (all < 3 && members.iter().all(is_current)) {
            true => check.unreplicated.push(text),
            false => check.blockers.push(text),
        }
    }
}
