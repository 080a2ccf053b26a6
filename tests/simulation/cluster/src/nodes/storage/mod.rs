//! Goal: the tier, the backup and the repair do their work, and lose nothing while storage fails.
//! Method: the clients and faults of `nodes` with short segments and retentions. Each seed adds some
//! damage to `objects` and `blocks`, `restores`, and replication through a bucket. Every restore
//! point is checked (`points`), and after the healing all `work` has to succeed.

mod blocks;
mod contents;
mod manifest;
mod mix;
mod objects;
mod operations;
mod points;
mod restores;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use object_store::ObjectStore;
use strandline_transport::NodeId;

use self::blocks::Blocks;
use self::mix::Mix;
use self::objects::DamagedObjects;
use self::operations::Operator;
use self::points::Points;
use super::plan::Place;
use super::{Cluster, found_with};
use crate::cluster::{Loss, Settings};
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::{self, millis, one_in};
use crate::simulator::schedule::{Kind, NODE_KINDS, Schedule};
use crate::simulator::seeds::History;
use crate::simulator::store::{Noise, Objects, Store};
use crate::simulator::trace::has_failed;

pub(super) const RANDOM: History = History { name: "storage", run: random_history };

/// How long faults are injected, without the time of restores.
const FAULTY_TIME: Duration = Duration::from_secs(90);

/// Faults may last this much longer, so that the cluster is destroyed while they act.
const OVERTIME: Duration = Duration::from_secs(3);

/// The faults and checks of this history. In other histories they do nothing.
#[derive(Default)]
pub(super) struct Storage {
    mix: Option<Mix>,
    /// Whether new damage is done.
    is_failing: bool,
    /// The bucket of `replication.store.url`.
    carriers: Option<Store>,
    points: Points,
    objects: DamagedObjects,
    blocks: Blocks,
    operator: Operator,
    /// The highest end that each partition had in any former life.
    used_ends: BTreeMap<Place, i64>,
}

impl Storage {
    pub(super) fn replication_store(&self, node: NodeId) -> Option<Arc<dyn ObjectStore>> {
        self.carriers.as_ref().map(|store| store.for_node(node))
    }

    pub(super) fn survives_loss(&self, node: NodeId, loss: Loss) -> bool {
        self.blocks.survives_loss(node, loss)
    }

    pub(super) fn check(cluster: &mut Cluster) {
        let Some(mix) = cluster.product.storage.mix else { return };
        let mut this = std::mem::take(&mut cluster.product.storage);
        let changes = cluster.product.store.objects.take_changes();
        this.points.check(cluster, mix, &changes);
        this.objects.check(cluster, &changes);
        this.blocks.check(cluster);
        this.operator.check(cluster, &this.points);
        if this.is_failing {
            this.operator.act(cluster, &this.points);
            if this.blocks.is_repaired() {
                this.objects.damage(cluster, mix);
            }
            if mix.damages_blocks && this.objects.is_repaired() {
                this.blocks.damage(cluster);
            }
        }
        cluster.product.storage = this;
    }
}

fn random_history() {
    let mix = Mix::draw();
    tracing::info!("{mix:?}");
    // The size of the cluster matters little to the storage, and much to the time.
    let settings =
        [Settings::draw(), Settings::draw()].into_iter().min_by_key(|it| it.nodes).unwrap();
    let mut cluster = found_with(settings, mix.plan(), |product| {
        let carriers = mix.has_carriers.then(|| product.store.with(Objects::default()));
        product.storage = Storage { mix: Some(mix), carriers, ..Storage::default() };
    });
    // The tier works only while most of the cluster does, so some seeds fail only the storage.
    let schedule = (!one_in(5)).then(|| Schedule::draw(&[NODE_KINDS, FAILING_DISKS].concat()));
    let schedule = schedule.map(|schedule| if one_in(2) { schedule.denser() } else { schedule });
    let mut left = FAULTY_TIME;
    for _ in 0..mix.restores {
        let time = millis(20_000..45_000);
        cluster.fail_storage(mix, schedule.as_ref(), time);
        if !cluster.restore_any_point() {
            return;
        }
        left -= time;
    }
    cluster.fail_storage(mix, schedule.as_ref(), left);
    cluster.finish_storage(mix);
    // Compaction pauses for five minutes after it has met a damaged object.
    let is_compacted = cluster.product.clients.plan.topics.iter().any(|it| it.is_compacted);
    let may_pause =
        is_compacted && (mix.damages_objects() || mix.spoils_writes || mix.garbles_reads);
    if one_in(3) && !may_pause {
        cluster.start_clients();
        cluster.finish();
    }
}

const FAILING_DISKS: &[Kind] = &[|node, _| vec![Fault::FailingDisk(node)]];

impl Cluster {
    /// Injects all kinds of faults for some time.
    fn fail_storage(&mut self, mix: Mix, schedule: Option<&Schedule>, time: Duration) {
        let end = now() + time;
        self.set_failing(mix, true);
        while now() < end && !has_failed() {
            if mix.fails_writes && one_in(3) {
                self.inject(Fault::FailingDisk(random::pick(&self.nodes())), millis(0..5_000));
            }
            match schedule {
                Some(schedule) => self.suffer(schedule, end + OVERTIME),
                None => self.run_for(millis(0..8_000)),
            }
        }
        self.set_failing(mix, false);
    }

    fn set_failing(&mut self, mix: Mix, is_failing: bool) {
        let storage = &mut self.product.storage;
        storage.is_failing = is_failing;
        let writes = (is_failing && mix.spoils_writes).then_some(15);
        let reads = (is_failing && mix.garbles_reads).then_some(8);
        self.product.store.objects.set_noise(Noise { suffix: ".segment", writes, reads });
        // Followers have to get their records whatever that bucket does.
        let noise = Noise { suffix: "", writes, reads: None };
        storage.carriers.iter().for_each(|store| store.objects.set_noise(noise));
    }
}
