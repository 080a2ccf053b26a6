//! Whether a broker can stop without interrupting writes or the metadata.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::OptionFuture;
use strandline_admin::availability::stop_impact;
use strandline_admin_api::types::HealthKind;
use strandline_admin_api::types::{CheckStop, StopCheck};
use strandline_admin_api::{Code, Result};
use strandline_health::{Viewer, about_partitions, unregistered};
use strandline_metadata::{MemberStatus, Topology};
use strandline_protocol::TopicPartition;
use strandline_replica::Survey;

use super::brokers::check_known;
use crate::http::session::Session;

/// A voter that lacks more entries would delay the metadata noticeably.
const VOTER_LAG_MAX: u64 = 1_000;

/// A new leader epoch takes about twenty writes of the slowest voter that is needed.
const VOTER_WRITE_MAX: Duration = Duration::from_secs(1);

pub(super) async fn check(cx: &Session, CheckStop { broker }: CheckStop) -> Result<StopCheck> {
    let metadata = cx.metadata()?;
    let replication = cx.serving().ok().and_then(|serving| serving.replicas.replication.as_ref());
    let others = metadata
        .topology()
        .live_brokers()
        .map(|it| it.broker_id)
        .filter(|id| *id != broker)
        .collect();
    let survey = OptionFuture::from(replication.map(|replication| replication.survey(&others)));
    // A broker that has just failed is not fenced yet, so each one is asked.
    let (mut reachable, survey) = tokio::join!(metadata.reachable_members(), survey);
    let Survey { mut cuts, stopping } = survey.unwrap_or_default();
    reachable.retain(|node| !stopping.iter().any(|id| u64::from(id.unsigned_abs()) == *node));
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
        cuts.retain(|(from, to)| is_up(*from) && is_up(*to));
        let impact = stop_impact(&topology, &cx.process.settings, broker, is_up, &cuts);
        let text = "would refuse writes with acks=all until their other replicas are in sync";
        check.blockers.extend(describe(cx, &topology, &impact.behind, text));
        let text = "would refuse writes with acks=all, because they need all of their replicas";
        check.unreplicated.extend(describe(cx, &topology, &impact.unreplicated, text));
        let text = "would wait for replicas that do not reach each other";
        check.blockers.extend(describe(cx, &topology, &impact.cut, text));
        let voting = connected(&members, &reachable, &cuts);
        check_votes(node, &members, &voting, &mut check);
        if metadata.controller_id() == broker {
            check.blockers.extend(unfit_successor(&members, &cuts));
        }
        if let Some(slow) = topology.slow_broker().map(|it| it.id).filter(|id| *id != broker) {
            if is_too_slow(cx, slow).await? && needs_vote(slow, node, &members, voting) {
                check.blockers.push(format!(
                    "the metadata would need broker {slow}, whose disk takes over a second for a \
                     write: repair or replace that broker first"
                ));
            } else if let Some(replication) = replication {
                replication.prepare_stop_of(broker).await;
                let text = format!("broker {slow} is slow, and is catching up for this stop");
                check.blockers.extend(impact.behind.first().map(|_| text));
            }
        }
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

async fn is_too_slow(cx: &Session, broker: i32) -> Result<bool> {
    let loads = cx.serving()?.replicas.loads.read().await;
    Ok(loads.get(&broker).and_then(|load| load.write_time) > Some(VOTER_WRITE_MAX))
}

/// Whether the voters that are left after `node` has stopped are too few without `slow`.
fn needs_vote(slow: i32, node: u64, members: &[MemberStatus], mut voting: BTreeSet<u64>) -> bool {
    let mut without = StopCheck::default();
    voting.remove(&slow.unsigned_abs().into());
    check_votes(node, members, &voting, &mut without);
    !without.blockers.is_empty()
}

/// Any other voter may succeed the controller, and then fences the brokers that it does not reach.
fn unfit_successor(members: &[MemberStatus], cuts: &BTreeSet<(i32, i32)>) -> Option<String> {
    let votes =
        |id: i32| members.iter().any(|it| it.votes && it.node_id == u64::from(id.unsigned_abs()));
    let (voter, other) = cuts.iter().find(|(from, _)| votes(*from))?;
    Some(format!("broker {voter} may become the controller, and does not reach broker {other}"))
}

/// `reachable` without one voter of each pair that is cut, so that the rest reach each other.
fn connected(
    members: &[MemberStatus],
    reachable: &BTreeSet<u64>,
    cuts: &BTreeSet<(i32, i32)>,
) -> BTreeSet<u64> {
    let votes = |id: u64| members.iter().any(|member| member.votes && member.node_id == id);
    let mut pairs: Vec<[u64; 2]> =
        cuts.iter().map(|(from, to)| [from, to].map(|id| id.unsigned_abs().into())).collect();
    pairs.retain(|pair| pair.iter().copied().all(votes));
    let mut connected = reachable.clone();
    loop {
        let count = |id: &u64| pairs.iter().filter(|[from, _]| from == id).count();
        let Some(worst) = pairs.iter().map(|[from, _]| *from).max_by_key(count) else {
            return connected;
        };
        connected.remove(&worst);
        pairs.retain(|pair| !pair.contains(&worst));
    }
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
