//! Which brokers reach each other.
//!
//! Heartbeats show only that each broker reaches the controller. A cut between two others costs
//! nothing until a partition is written or the controller stops, so every broker probes its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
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

/// The time between two rounds of probes, and between those while a peer is in doubt.
const INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A follower is in doubt if it has sent nothing for this long after a push, or after the start of a session.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// How long the probes of a peer fail before it leaves the ISRs, and before it is reported. One that
/// has died is fenced sooner.
const CUT_OFF_AFTER: Duration = Duration::from_millis(3_500);
const REPORTED_AFTER: Duration = Duration::from_secs(6);

/// The peers whose last probe has failed.
#[derive(Debug, Default)]
pub(super) struct Failures {
    /// When the first failed probe of each began, and when the last one ended.
    times: BTreeMap<i32, Range<Duration>>,
    /// Those that do not replicate either. A probe alone is not enough, because it opens connections
    /// in the other direction.
    pub(super) cut_off: Vec<i32>,
}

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
        let mut next_round = self.now() + INTERVAL;
        loop {
            tokio::time::sleep(RETRY_INTERVAL).await;
            let (topology, began) = (self.metadata().topology(), self.now());
            let live = topology.live_brokers().map(|broker| broker.broker_id);
            let request = on_both_ports(live.filter(|id| *id != self.node_id()).collect());
            // The last push of a session that has ended is never answered.
            let is_overdue = |id: &i32| {
                (SILENCE_MAX..INTERVAL).contains(&self.slow.meter(*id).lock().silence(began))
            };
            if began >= next_round || request.brokers.iter().any(is_overdue) {
                let reached = self.probe(&request).await.reached;
                let is_complete = reached.len() == request.brokers.len();
                next_round = if is_complete { self.now() + INTERVAL } else { began };
                let missed = request.brokers.into_iter().filter(|id| !reached.contains(id));
                self.note_failures(missed, began..self.now());
            }
        }
    }

    fn note_failures(&self, missed: impl Iterator<Item = i32>, round: Range<Duration>) {
        let mut failures = self.peer_failures();
        let since = |id| failures.times.get(&id).unwrap_or(&round).start;
        failures.times = missed.map(|id| (id, since(id)..round.end)).collect();
        let is_silent = |id: &i32| {
            let meter = self.slow.meter(*id);
            let meter = meter.lock();
            meter.streams == 0 || meter.silence(round.end) >= SILENCE_MAX
        };
        let cut_off: Vec<i32> = failures.lasting(CUT_OFF_AFTER).filter(is_silent).collect();
        if cut_off != failures.cut_off {
            tracing::info!(?cut_off, "the followers that this broker cannot reach have changed");
            failures.cut_off = cut_off;
            drop(failures);
            let topology = self.metadata().topology();
            let led = topology.partitions().filter(|(_, it)| it.leader == self.node_id());
            // The applier tells each leader.
            self.partitions().wakers().elected.extend(led.map(|(tp, _)| tp).collect());
        }
    }

    /// The live brokers that this one has not reached for some seconds.
    pub fn unreachable_peers(&self) -> Vec<i32> {
        let (topology, failures) = (self.metadata().topology(), self.peer_failures());
        failures.lasting(REPORTED_AFTER).filter(|id| topology.is_live(*id, None)).collect()
    }
}

impl Failures {
    fn lasting(&self, time: Duration) -> impl Iterator<Item = i32> {
        self.times.iter().filter(move |(_, it)| it.end >= it.start + time).map(|(id, _)| *id)
    }
}
