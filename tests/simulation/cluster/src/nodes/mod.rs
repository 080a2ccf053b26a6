//! Goal: whatever happens to three to five whole brokers, clients lose nothing that was
//! acknowledged, writes continue wherever they can, and the brokers tell the truth about it.
//! Method: the product's nodes under random clients and random faults, with the checks of `ledger`,
//! `progress` and `truth`. Then all faults heal, and the cluster has to become whole again.

mod brief;
mod broker;
mod cleaning;
mod clients;
mod environment;
mod healing;
mod images;
mod insight;
mod key_order;
mod ledger;
mod lifecycle;
mod plan;
mod progress;
mod queue_repairs;
mod queues;
mod recent_copies;
mod recovery;
mod replicas;
mod restore;
mod scenarios;
mod single;
mod storage;
mod traffic;
mod truth;
mod whole_nodes;

use std::time::Duration;

use strandline_admin_api::types::{DrainBroker, UndoDrain};

use self::plan::Plan;
use self::progress::{SETTLED_TIMEOUT, write_timeout};
use self::recent_copies::{RECENT_COPY, RECENT_COPY_CUT_OFF};
use self::scenarios::{
    CUT_FOLLOWERS, CUT_LEADER, DEAD_WRITER, IDLE_HUNG_DISK, INVARIANT, LATE_DRILL, NO_NEW_LINKS,
    OUTGROWN_MOVE, RESTORED_MOVE, SECOND_STOP, SHUT_OUT, SLOW_CONTROLLER, SLOW_DISK, SLOW_LINK,
    STALE_LEADER, VOTER_CHANGE, WRONG_CLOCKS,
};
use self::truth::NOTICE_TIMEOUT;
use self::whole_nodes::WholeNodes;
use crate::cluster::Settings;
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::{self, millis, one_in, pick};
use crate::simulator::schedule::{NODE_KINDS, Schedule};
use crate::simulator::seeds::History;
use crate::simulator::trace::{self, has_failed};

type Cluster = crate::cluster::Cluster<WholeNodes>;

const RANDOM: History = History { name: "nodes", run: random_history };

/// The random histories, in the proportions that find bugs soonest.
pub(crate) const MIX: &[History] = {
    let (brief, storage, lifecycle) = (brief::RANDOM, storage::RANDOM, lifecycle::RANDOM);
    let (recovery, traffic, single) = (recovery::RANDOM, traffic::RANDOM, single::RANDOM);
    &[
        brief,
        storage,
        brief,
        lifecycle,
        brief,
        RANDOM,
        brief,
        storage,
        brief,
        traffic,
        recovery,
        single,
        queues::RANDOM,
        queue_repairs::RANDOM,
    ]
};

pub(crate) const HISTORIES: &[History] = &[
    RANDOM,
    brief::RANDOM,
    storage::RANDOM,
    lifecycle::RANDOM,
    recovery::RANDOM,
    traffic::RANDOM,
    single::RANDOM,
    queues::RANDOM,
    queue_repairs::RANDOM,
    WRONG_CLOCKS,
    VOTER_CHANGE,
    CUT_FOLLOWERS,
    CUT_LEADER,
    SLOW_DISK,
    OUTGROWN_MOVE,
    STALE_LEADER,
    RECENT_COPY,
    RECENT_COPY_CUT_OFF,
    SLOW_LINK,
    IDLE_HUNG_DISK,
    SECOND_STOP,
    SHUT_OUT,
    NO_NEW_LINKS,
    RESTORED_MOVE,
    LATE_DRILL,
    INVARIANT,
    DEAD_WRITER,
    SLOW_CONTROLLER,
];

/// How long faults are injected, without the times in which they are held.
const FAULTY_TIME: Duration = Duration::from_secs(180);

/// The time in which each step of the healing has to happen.
const HEALING_TIMEOUT: Duration = Duration::from_secs(90);

/// A cluster that serves, with its clients.
fn found(settings: Settings, plan: Plan) -> Cluster {
    found_with(settings, plan, |_| {})
}

/// The same, and calls `prepare` before the first broker starts.
fn found_with(settings: Settings, plan: Plan, prepare: impl FnOnce(&mut WholeNodes)) -> Cluster {
    tracing::info!("{plan:?}");
    let mut cluster = Cluster::found(settings, |simulator| WholeNodes::new(simulator, plan));
    prepare(&mut cluster.product);
    cluster.expect("all brokers serve", HEALING_TIMEOUT, Cluster::is_healthy);
    cluster.start_clients();
    cluster.await_writes();
    cluster
}

fn random_history() {
    let (mut cluster, schedule) =
        (found(Settings::draw(), Plan::draw()), Schedule::draw(NODE_KINDS));
    let mut end = now() + FAULTY_TIME;
    let has_restore = cluster.product.clients.plan.has_restore;
    let mut restore_at = has_restore.then(|| now() + millis(0..150_000));
    while now() < end && !has_failed() {
        let began = now();
        match random::range(0..200) {
            0 => cluster.jump(millis(0..30 * 86_400_000)),
            1..3 => cluster.hold_faults(),
            3..7 => cluster.suffer_alone(&schedule),
            7..15 => cluster.check_stop(),
            15..21 => cluster.drain_or_undo(),
            _ => {}
        }
        end += now() - began;
        if restore_at.is_some_and(|at| now() >= at)
            && let Some(owed) = cluster.create_restore_point()
        {
            (0..random::range(0..6)).for_each(|_| cluster.suffer(&schedule, end));
            cluster.restore(&owed);
            restore_at = None;
        }
        cluster.suffer(&schedule, end);
    }
    cluster.finish();
}

impl Cluster {
    /// All machines are off for a long time, after which retention and expiry apply.
    fn jump(&mut self, time: Duration) {
        self.stop_clients();
        self.switch_off_for(time);
        self.product.clients.ledger.lock().forget_commits();
        self.product.clients.has_share_group = false;
        self.product.clients.ordered_group = None;
        self.start_clients();
    }

    /// The faults that are in force last until everything must have settled, often without load.
    fn hold_faults(&mut self) {
        let settling = write_timeout(&self.product.clients.plan).max(NOTICE_TIMEOUT);
        let time = settling + SETTLED_TIMEOUT + Duration::from_secs(5);
        tracing::info!("the faults last for {time:?}");
        self.faults().end_after(time, |fault| fault != Fault::Idle);
        if one_in(2) {
            self.inject(Fault::Idle, settling);
        }
        self.run_for(time);
    }

    /// One draw of faults meets a whole cluster. Among many faults, health is seldom green and few
    /// brokers can stop.
    fn suffer_alone(&mut self, schedule: &Schedule) {
        self.faults().end_after(Duration::ZERO, |_| true);
        self.run_for(Duration::from_secs(10));
        if one_in(2) {
            self.inject(Fault::Idle, Duration::from_secs(10));
        }
        for fault in schedule.next(&self.nodes(), self.controller().filter(|_| one_in(3))).0 {
            self.inject(fault, Duration::from_secs(10));
        }
        self.run_for(millis(0..5_000));
        if one_in(2) { self.check_stop() } else { self.hold_faults() }
    }

    fn drain_or_undo(&mut self) {
        let Some(node) = self.any_node().filter(|_| self.machines.len() > 3) else { return };
        let dry_run = None;
        if let Some(broker) = self.product.drained {
            tracing::info!("undoing the drain of node {broker}");
            let is_undone = self.ask(node, UndoDrain { broker, dry_run }).is_some();
            self.product.drained.take_if(|_| is_undone);
        } else {
            let broker = *self.product.drained.insert(i32::try_from(pick(&self.nodes())).unwrap());
            tracing::info!("draining node {broker}");
            trace::count(
                "drains",
                self.ask(node, DrainBroker { broker, dry_run }).is_some().into(),
            );
        }
    }
}
