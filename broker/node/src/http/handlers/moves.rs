//! Replicas that move, and brokers that are drained or were removed.

use std::collections::{BTreeMap, BTreeSet};

use strandline_admin_api::types::{Departure, ListDepartures, ListMoves, Move, Obstacle};
use strandline_admin_api::{Page, Paged as _, Result};
use strandline_metadata::{NO_BROKER, PartitionRegistration, Topology};
use strandline_protocol::TopicPartition;
use strandline_replica::BrokerLoad;

use super::key;
use crate::http::session::Session;

pub(super) async fn list(cx: &Session, request: ListMoves) -> Result<Page<Move>> {
    let (topology, loads) = (cx.metadata()?.topology(), cx.serving()?.replicas.loads.read().await);
    let mut moves = Vec::new();
    for topic in topology.topics().filter(|topic| cx.visitor.sees_topic(topic)) {
        for (partition, registration) in (0..).zip(&topic.partitions) {
            let Some(change) = registration.reassignment.as_deref() else { continue };
            let tp = TopicPartition { topic_id: topic.id, partition };
            let bytes = |id: i32| loads.get(&id).and_then(|load| load.partitions.get(&tp)).copied();
            let outgrown = loads.get(&registration.leader).map(|load| &load.outgrown);
            let needed_rate =
                outgrown.filter(|it| it.partitions.contains(&tp)).map(|it| it.needed_rate);
            let obstacle = needed_rate
                .map(|rate| format!("; it falls behind, and needs a balancer.rate above {rate}"));
            moves.push(Move {
                tenant: Some(topic.tenant.to_string()).filter(|tenant| !tenant.is_empty()),
                topic: topic.name.to_string(),
                partition,
                from: change.former.to_vec(),
                to: change.target.to_vec(),
                copied_bytes: change.adding().map(|id| bytes(id).unwrap_or(0)).min(),
                total_bytes: bytes(registration.leader),
                reason: change.reason.text().to_owned() + &obstacle.unwrap_or_default(),
                needed_rate,
            });
        }
    }
    let tenant = |of: &Move| of.tenant.clone().unwrap_or_default();
    Ok(request.page(moves, |of| key(&of.topic, of.partition) + &tenant(of)))
}

pub(super) async fn departures(cx: &Session, request: ListDepartures) -> Result<Page<Departure>> {
    let topology = cx.metadata()?.topology();
    let leaving = leaving(&topology);
    let loads = match leaving.is_empty() {
        true => BTreeMap::new(),
        false => cx.serving()?.replicas.loads.read().await,
    };
    let departures = leaving.into_iter().map(|broker| departure(&topology, &loads, broker));
    Ok(request.page(departures, |of| key("", of.broker)))
}

/// Brokers that are drained, and removed ones that others do not replace everywhere yet.
fn leaving(topology: &Topology) -> BTreeSet<i32> {
    let draining = topology.brokers.keys().filter(|id| topology.is_draining(**id));
    let partitions = topology.topics().flat_map(|topic| &topic.partitions);
    let replicas = partitions.flat_map(|partition| partition.replicas.iter());
    let removed = replicas.filter(|id| !topology.brokers.contains_key(id));
    draining.chain(removed).copied().collect()
}

/// How far a broker is drained or replaced, and what is in the way.
fn departure(topology: &Topology, loads: &BTreeMap<i32, BrokerLoad>, broker: i32) -> Departure {
    let partitions = topology.topics().flat_map(|topic| &topic.partitions);
    let left: Vec<&PartitionRegistration> =
        partitions.filter(|partition| partition.replicas.contains(&broker)).collect();
    let takers = topology.live_brokers().filter(|b| !topology.is_draining(b.broker_id));
    let takers: Vec<i32> = takers.map(|taker| taker.broker_id).collect();
    let waiting = left.iter().filter(|partition| partition.reassignment.is_none());
    let brokers_needed = waiting.map(|partition| partition.replicas.len()).max().unwrap_or(0);
    let has_room = |id: &i32| loads.get(id).is_none_or(|load| load.disk().has_room(0));
    let obstacle = if left.is_empty() {
        None
    } else if brokers_needed > takers.len() {
        Some(Obstacle::Brokers)
    } else {
        (!takers.iter().any(has_room)).then_some(Obstacle::Disks)
    };
    Departure {
        broker,
        is_removed: !topology.brokers.contains_key(&broker),
        replicas: left.len(),
        leaderless: left.iter().filter(|partition| partition.leader == NO_BROKER).count(),
        brokers_needed,
        obstacle,
    }
}
