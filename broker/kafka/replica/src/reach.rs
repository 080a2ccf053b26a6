//! Which brokers reach each other.
//!
//! Heartbeats show only that each broker reaches the controller. A cut between two others costs
//! nothing until a partition is written or the controller stops, so every broker probes its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_metadata::NO_BROKER;
use strandline_supervisor::spawn_owned;
use strandline_transport::{Lane, LinkError, NodeId, Rpc, Service};

use super::records::{ReachAnswer, ReachRequest};
use super::replication::Replication;

const REACH: Rpc<ReachRequest, ReachAnswer> = Rpc::new(Service::Reach, Lane::Control);

/// How long a broker waits for a peer, and how long another one waits for the result of that.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);

/// The time between two rounds of probes, and between those after a failure.
const INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A peer is reported after this many failed rounds in a row. One that has died is fenced sooner.
const FAILURES_MIN: u32 = 3;

/// For each peer whose last probe has failed, how many have in a row.
pub(super) type Failures = BTreeMap<i32, u32>;

/// What keeps live brokers from carrying a cluster together.
#[derive(Debug, Default)]
pub struct Survey {
    /// The pairs that do not reach each other, in both orders.
    pub cuts: BTreeSet<(i32, i32)>,
    /// Those that have begun to shut down.
    pub stopping: BTreeSet<i32>,
}

fn on_both_ports(brokers: Vec<i32>) -> ReachRequest {
    ReachRequest { brokers, both_ports: true, forward_to: NO_BROKER }
}

impl Replication {
    pub(super) fn serve_reach_requests(self: Arc<Self>) -> impl Future<Output = ()> {
        REACH.serve(Some(Arc::clone(self.link())), self, Self::answer)
    }

    async fn answer(self: Arc<Self>, asked: ReachRequest) -> Result<ReachAnswer, LinkError> {
        if asked.forward_to == NO_BROKER {
            return Ok(self.probe(&asked).await);
        }
        let (broker, asked) = (asked.forward_to, ReachRequest { forward_to: NO_BROKER, ..asked });
        Ok(self.reached_by(broker, &asked).await.unwrap_or_default())
    }

    async fn probe(&self, asked: &ReachRequest) -> ReachAnswer {
        let answers = async |id, lane| {
            let probe = ReachRequest::default();
            REACH.on(lane).call(Some(self.link()), id, &probe, PROBE_TIMEOUT).await.is_ok()
        };
        let probes = asked.brokers.iter().copied().map(async |id| {
            let control = async { !asked.both_ports || answers(id, Lane::Control).await };
            let results = tokio::join!(control, answers(id, Lane::Bulk), self.connects_fully(id));
            (results == (true, true, true)).then_some(id)
        });
        let reached = join_all(probes).await.into_iter().flatten().collect();
        ReachAnswer { reached, is_stopping: self.is_stopping() }
    }

    /// Opens the further connections over which this broker would follow `broker`. A firewall or a
    /// wrong address can stop new connections while the first one keeps working.
    async fn connects_fully(&self, broker: i32) -> bool {
        let node = NodeId::from(broker.unsigned_abs());
        let opened = (1..self.connections()).map(|connection| {
            let (link, runtime) = (Arc::clone(self.link()), self.link().bulk_runtime(connection));
            // A connection stays on the thread that opens it.
            let _there = runtime.enter();
            spawn_owned(async move {
                let opening = link.open_bulk(node, connection, Service::Reach);
                matches!(tokio::time::timeout(PROBE_TIMEOUT, opening).await, Ok(Ok(_)))
            })
        });
        join_all(opened).await.iter().all(|opened| matches!(opened, Ok(true)))
    }

    /// The brokers that `broker` reaches now, `None` if it does not answer.
    async fn reached_by(&self, broker: i32, asked: &ReachRequest) -> Option<ReachAnswer> {
        if broker == self.node_id() {
            return Some(self.probe(asked).await);
        }
        REACH.call(Some(self.link()), broker, asked, ANSWER_TIMEOUT).await.ok()
    }

    /// The live brokers that `broker` can replicate with. If it does not answer, the controller asks it.
    pub(super) async fn replication_peers(&self, broker: i32) -> Option<Vec<i32>> {
        let topology = self.metadata().topology();
        let others = topology.live_brokers().map(|it| it.broker_id).filter(|id| *id != broker);
        let asked = ReachRequest { brokers: others.collect(), ..ReachRequest::default() };
        if let Some(answer) = self.reached_by(broker, &asked).await {
            return Some(answer.reached);
        }
        let controller = self.metadata().controller_id();
        if [NO_BROKER, broker, self.node_id()].contains(&controller) {
            return None;
        }
        let forwarded = ReachRequest { forward_to: broker, ..asked };
        Some(self.reached_by(controller, &forwarded).await?.reached)
    }

    /// Has `brokers` probe each other now. One that does not answer reaches none.
    pub async fn survey(&self, brokers: &BTreeSet<i32>) -> Survey {
        let others = |from: i32| brokers.iter().copied().filter(move |id| *id != from);
        let asked = brokers.iter().copied().map(async |from| {
            let request = on_both_ports(others(from).collect());
            (from, self.reached_by(from, &request).await.unwrap_or_default())
        });
        let mut survey = Survey::default();
        for (from, answer) in join_all(asked).await {
            let missed = others(from).filter(|id| !answer.reached.contains(id));
            survey.cuts.extend(missed.flat_map(|to| [(from, to), (to, from)]));
            survey.stopping.extend(answer.is_stopping.then_some(from));
        }
        survey
    }

    pub(super) async fn watch_peers(self: Arc<Self>) {
        loop {
            let is_failing = !self.peer_failures().is_empty();
            tokio::time::sleep(if is_failing { RETRY_INTERVAL } else { INTERVAL }).await;
            let topology = self.metadata().topology();
            let live = topology.live_brokers().map(|broker| broker.broker_id);
            let peers = live.filter(|id| *id != self.node_id()).collect();
            let request = on_both_ports(peers);
            let reached = self.probe(&request).await.reached;
            let mut failures = self.peer_failures();
            let missed = request.brokers.into_iter().filter(|id| !reached.contains(id));
            *failures = missed.map(|id| (id, failures.get(&id).unwrap_or(&0) + 1)).collect();
        }
    }

    /// The live brokers that this one has not reached for some seconds.
    pub fn unreachable_peers(&self) -> Vec<i32> {
        let (topology, failures) = (self.metadata().topology(), self.peer_failures());
        let lasting = failures.iter().filter(|(_, count)| **count >= FAILURES_MIN);
        lasting.map(|(id, _)| *id).filter(|id| topology.is_live(*id, None)).collect()
    }
}
