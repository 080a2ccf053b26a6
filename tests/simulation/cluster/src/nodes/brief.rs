//! Short histories with busy clients and dense faults, which find most bugs soonest. Some faults
//! begin while the cluster forms.

use std::time::Duration;

use super::plan::{Plan, Topic, one_of, override_with};
use super::whole_nodes::WholeNodes;
use super::{Cluster, HEALING_TIMEOUT};
use crate::cluster::Settings;
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::{millis, one_in, pick};
use crate::simulator::schedule::{NODE_KINDS, Schedule};
use crate::simulator::seeds::History;
use crate::simulator::trace::has_failed;

pub(super) const RANDOM: History = History { name: "brief", run };

const FAULTY_TIME: Duration = Duration::from_secs(40);

const CRASHING_TIME: Duration = Duration::from_secs(5);

/// Of the store. Retention runs several times meanwhile.
const OUTAGE_TIME: Duration = Duration::from_secs(8);

/// These histories neither restore nor skip time, and so can have topics that others cannot.
fn draw_plan() -> Plan {
    let mut plan =
        Plan { awaits_balance: false, pause_ms_max: pick(&[300, 700, 1_500]), ..Plan::draw() };
    (plan.has_operator, plan.has_growing_topic) = (!one_in(4), one_in(4));
    if one_in(3) {
        plan.topics.push(Topic::limited_by_size());
    }
    if !one_in(3) {
        plan.topics.retain(|topic| !topic.is_compacted);
        plan.topics.push(Topic::compacted_at_once());
    }
    override_with(
        &mut plan.settings,
        vec![
            one_of("log.retention.check.interval.ms", &["1000", "2000"]),
            one_of("log.cleaner.backoff.ms", &["1000", "2000"]),
        ],
    );
    plan
}

fn run() {
    let plan = draw_plan();
    tracing::info!("{plan:?}");
    let mut cluster =
        Cluster::found(Settings::draw(), |simulator| WholeNodes::new(simulator, plan));
    if one_in(2) {
        cluster.run_for(millis(0..300));
        cluster.suffer_for(&Schedule::of_restarts(), Duration::from_secs(6));
    }
    cluster.expect("all brokers serve", HEALING_TIMEOUT, Cluster::is_healthy);
    cluster.start_clients();
    cluster.await_writes();
    let schedule =
        if one_in(5) { Schedule::of_restarts() } else { Schedule::draw(NODE_KINDS).denser() };
    // Groups and transactions need calm moments to get anywhere.
    for _ in 0..2 {
        cluster.run_for(millis(0..8_000));
        if one_in(3) {
            for node in cluster.nodes() {
                cluster.inject(Fault::FailingStore(node, 100), OUTAGE_TIME);
            }
        }
        if one_in(3) {
            cluster.crash_repeatedly();
        }
        // One broker misses so much that the others compact and delete what it lacks.
        if one_in(3) {
            cluster.inject(Fault::Kill(pick(&cluster.nodes())), FAULTY_TIME / 2);
            cluster.run_for(FAULTY_TIME / 2);
        } else {
            cluster.suffer_for(&schedule, FAULTY_TIME / 2);
        }
    }
    cluster.finish();
}

impl Cluster {
    /// A slow controller applies what a process has proposed when the next one runs already.
    fn crash_repeatedly(&mut self) {
        let Some(controller) = self.controller() else { return };
        let mut others = self.nodes();
        others.retain(|node| *node != controller);
        let (victim, end) = (pick(&others), now() + CRASHING_TIME);
        self.inject(Fault::SlowDisk(controller, millis(100..400)), CRASHING_TIME);
        while now() < end && self.machines.contains_key(&victim) && !has_failed() {
            self.inject(Fault::Kill(victim), millis(0..50));
            self.run_for(millis(100..1_000));
        }
    }

    fn suffer_for(&mut self, schedule: &Schedule, time: Duration) {
        let end = now() + time;
        while now() < end && !has_failed() {
            self.suffer(schedule, end);
        }
    }
}
