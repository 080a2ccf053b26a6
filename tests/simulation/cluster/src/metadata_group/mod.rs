//! Goal: whatever happens to three to five nodes, the metadata loses nothing that it has
//! acknowledged (I10 to I14), and continues wherever a majority can.
//! Method: the product's metadata group under a random load and random faults, with the checks of
//! `reference` and of the cluster. Then all faults heal, and the group has to become whole again.

mod broker;
mod load;
mod reference;
mod scenarios;
mod two_histories;

use std::time::Duration;

use strandline_metadata::{Metadata, level};
use strandline_seeds::{first_seed, seed_count};

use self::load::Load;
use self::scenarios::{ADMISSION, BRIDGE, FIRST_START, OUTAGE, RESIGNATION, STEP_DOWNS};
use self::two_histories::TWO_HISTORIES;
use crate::cluster::Settings;
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::{self, one_in};
use crate::simulator::schedule::Schedule;
use crate::simulator::seeds::{History, check_repeats};
use crate::simulator::trace::{fail, has_failed};

type Cluster = crate::cluster::Cluster<Load>;

pub(crate) const RANDOM: History = History { name: "metadata", run: random_history };

pub(crate) const HISTORIES: &[History] =
    &[RANDOM, RESIGNATION, FIRST_START, ADMISSION, OUTAGE, STEP_DOWNS, BRIDGE, TWO_HISTORIES];

/// How long faults are injected.
const FAULTY_TIME: Duration = Duration::from_secs(180);

/// The time in which a group without faults becomes whole.
const HEALING_TIMEOUT: Duration = Duration::from_secs(30);

fn found(settings: Settings) -> Cluster {
    Cluster::found(settings, |simulator| Load::draw(simulator.faults.clone(), 1))
}

fn random_history() {
    let mut settings = Settings::draw();
    if one_in(4) {
        settings.level = random::pick(&Vec::from_iter(level::MIN..level::RUNNABLE_MIN));
    }
    let (mut cluster, schedule) = (found(settings), Schedule::draw(&[]));
    if !one_in(4) {
        cluster.await_health();
    }
    let mut end = now() + FAULTY_TIME;
    // That node receives snapshots while it writes its own.
    if !one_in(3) {
        let slow = Fault::SlowDisk(random::pick(&cluster.nodes()), random::millis(100..1_000));
        cluster.inject(slow, FAULTY_TIME / 4);
    }
    while now() < end && !has_failed() {
        if one_in(200) {
            end += cluster.switch_off_for(random::millis(0..30 * 86_400_000));
        }
        cluster.suffer(&schedule, end);
    }
    cluster.finish();
}

impl Cluster {
    /// No fault may be in force.
    fn await_health(&mut self) {
        let since = now();
        self.expect("all brokers serve and write", HEALING_TIMEOUT, |cluster| {
            let reference = cluster.product.reference.lock();
            let has_written = |it: &Metadata| reference.last_write(Some(it.broker_id())) > since;
            cluster.is_healthy() && cluster.running().all(|(_, metadata)| has_written(metadata))
        });
    }

    /// When the faults have healed, all nodes have the same image, with all that was acknowledged.
    fn finish(mut self) {
        self.await_health();
        self.simulator.inject(Fault::Idle, 2 * HEALING_TIMEOUT);
        // Operations that were already scheduled begin meanwhile.
        self.run_for(Duration::from_secs(1));
        self.expect("all operations end, at the same index", HEALING_TIMEOUT, |cluster| {
            let (reference, first) = (cluster.product.reference.lock(), cluster.running().next());
            let index = first.map(|(_, metadata)| metadata.applied_index());
            cluster
                .running()
                .all(|(_, it)| !reference.is_busy(it) && Some(it.applied_index()) == index)
        });
        if has_failed() {
            return;
        }
        for (_, metadata) in self.running() {
            let reference = self.product.reference.lock();
            reference.check_read(metadata, &reference.expected(), "the end");
            check_balance(metadata);
        }
        self.compare_snapshots(HEALING_TIMEOUT);
    }
}

/// Every broker coordinates its share of the groups again.
fn check_balance(metadata: &Metadata) {
    let topology = metadata.topology();
    let owned = |id: &i32| topology.shards.iter().filter(|shard| shard.broker_id == *id).count();
    let counts: Vec<usize> = topology.brokers.keys().map(owned).collect();
    if counts.iter().any(|count| count.abs_diff(topology.shards.len() / counts.len()) > 1) {
        fail(format_args!("the brokers have {counts:?} coordinator shards"));
    }
}

#[test]
fn the_metadata_survives_random_faults() {
    RANDOM.check(first_seed(), seed_count(3, 20));
}

#[test]
fn a_seed_repeats_its_history_exactly() {
    check_repeats(&[RANDOM], first_seed(), seed_count(1, 5));
}
