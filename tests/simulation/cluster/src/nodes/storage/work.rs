//! The work of the tier and the repair, which has to succeed once all faults have healed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object_store::path::Path;
use strandline_admin_api::types::{StartDrill, VerifyTier};

use super::mix::{Mix, SCRUB_INTERVAL};
use super::points::Point;
use crate::cluster::disk::Disk;
use crate::nodes::plan::Place;
use crate::nodes::{Cluster, HEALING_TIMEOUT};
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::{self, one_in};
use crate::simulator::store::Harm;
use crate::simulator::trace::{self, fail, has_failed};

/// A job that has failed pauses for a while, and a broker that may be a clone deletes nothing for
/// three minutes. Only a history that fails waits this long.
const WORK_TIMEOUT: Duration = Duration::from_secs(300);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A merge takes 24 segments, and is tried after every fourth. A segment whose read was damaged stays
/// for a day, with up to three before it, and there may be several of those in a row.
const UNMERGED_MAX: usize = 44;

/// The process of a restore from a copy of the bucket.
const BYSTANDER: u64 = 900;

impl Cluster {
    /// Stops the clients.
    pub(super) fn finish_storage(&mut self, mix: Mix) {
        tracing::info!("the storage heals");
        self.faults().end_after(Duration::ZERO, |_| true);
        self.run_until(Duration::from_secs(3_600), |cluster| cluster.faults().all().is_empty());
        self.expect("all brokers serve", HEALING_TIMEOUT, Self::is_healthy);
        self.await_writes();
        self.inject(Fault::Idle, 10 * WORK_TIMEOUT);
        self.await_whole_partitions();
        self.await_work(HEALING_TIMEOUT + 3 * SCRUB_INTERVAL, Self::unrepaired);
        self.await_uploads();
        self.stop_clients();
        self.await_intact_point();
        let mut storage = std::mem::take(&mut self.product.storage);
        storage.objects.recover_all(self);
        self.product.storage = storage;
        if mix.collects() && !self.has_future_times() && one_in(2) {
            self.await_collection();
        }
        self.await_sweep_of_carriers();
        if let Some(point) = self.await_created_point() {
            self.check_damage_is_reported(&point);
        }
        self.check_verification_and_drill();
        self.faults().end_after(Duration::ZERO, |_| true);
        self.compare_logs(|_, _| {});
        if one_in(2)
            && let Some(point) = self.await_created_point()
        {
            self.restore_finally(&point);
        }
    }

    /// Waits until `problem` finds none.
    fn await_work(&mut self, timeout: Duration, problem: impl Fn(&Self) -> Option<String>) {
        let deadline = now() + timeout;
        while let Some(problem) = problem(self).filter(|_| !has_failed()) {
            if now() > deadline {
                fail(format_args!("after {timeout:?} without faults, {problem}"));
            }
            self.run_for(POLL_INTERVAL);
        }
    }

    /// Points, trash and segments that a fast clock has dated do not age within a history.
    fn has_future_times(&self) -> bool {
        self.product.clients.ledger.lock().clock_errors.ahead_ms >= 60_000
    }

    fn unrepaired(&self) -> Option<String> {
        let (objects, blocks) = (&self.product.storage.objects, &self.product.storage.blocks);
        (!objects.is_repaired() || !blocks.is_repaired())
            .then(|| format!("damage remains: {:?} {:?}", objects.unrepaired, blocks.unrepaired))
    }

    fn await_uploads(&mut self) {
        tracing::info!("the uploads have to catch up");
        let ledger = self.product.clients.ledger.lock();
        let ends: BTreeMap<_, _> =
            ledger.partitions.iter().map(|(at, it)| (*at, it.log.end())).collect();
        drop(ledger);
        self.await_work(WORK_TIMEOUT, |cluster| {
            ends.iter().find_map(|(place, end)| {
                Some(format!("{place:?} {}", cluster.undone(*place, *end)?))
            })
        });
    }

    /// What is left to do for the records before `end`.
    fn undone(&self, place: Place, end: i64) -> Option<String> {
        let Some((state, manifest)) = self.manifest(place) else {
            return Some("is unknown".to_owned());
        };
        if state.tiered_end_offset.max(state.log_start_offset) < end {
            return Some(format!("is uploaded up to {} of {end}", state.tiered_end_offset));
        }
        if self.has_future_times() {
            return None;
        }
        let topic = self.product.clients.plan.topics.iter().find(|it| it.name == place.0)?;
        let (tp, _) = self.tier_state(place)?;
        let keeps = |node: &u64| {
            self.local_log(*node, tp).is_some_and(|it| it.local_log_start_offset() < end)
        };
        if topic.millis("local.retention.ms") != Some(-2)
            && let Some(node) = self.nodes().into_iter().find(keeps)
        {
            return Some(format!("is not evicted up to {end} on node {node}"));
        }
        let runs = manifest.segments.split(|(_, entry)| !entry.merged.is_empty());
        let unmerged = runs.map(<[_]>::len).max().unwrap_or(0);
        let is_merged = topic.millis("retention.ms") == Some(-1) && !topic.is_compacted;
        (is_merged && unmerged > UNMERGED_MAX)
            .then(|| format!("has {unmerged} small segments in a row"))
    }

    /// Without any command, the backup is complete again and needs nothing that is damaged.
    fn await_intact_point(&mut self) {
        self.await_work(WORK_TIMEOUT, |cluster| {
            let Some(point) = cluster.product.storage.points.kept.last() else {
                return Some("there is no restore point".to_owned());
            };
            let mut damaged = cluster.product.store.objects.damaged();
            damaged.retain(|key| point.needs.contains(key));
            let is_current = point.offsets.iter().all(|(place, offsets)| {
                offsets.end >= cluster.product.clients.ledger.lock().partition(*place).log.end()
            });
            let is_complete = point.is_complete() && is_current && damaged.is_empty();
            (!is_complete)
                .then(|| format!("{} is incomplete: {:?} {damaged:?}", point.key, point.offsets))
        });
    }

    /// Whatever the bucket has now is either deleted, or needed by the newest state.
    fn await_collection(&mut self) {
        tracing::info!("the collector has to empty the trash");
        let former = self.product.store.objects.keys();
        self.await_created_point();
        self.await_work(WORK_TIMEOUT, |it| it.garbage(&former, &["trash", "tail", "point"]));
        // A leader sweeps only after its election and after a failed upload. What a failed merge or
        // compaction has left, and the pages that a repair has replaced, stay until then.
        let swept = ["segment", "page"];
        if self.garbage(&former, &swept).is_some() {
            trace::count("restarts to sweep orphans", 1);
            self.nodes()
                .into_iter()
                .for_each(|node| self.inject(Fault::Kill(node), Duration::ZERO));
            self.expect("all brokers serve", HEALING_TIMEOUT, Self::is_healthy);
            self.await_work(WORK_TIMEOUT, |it| it.garbage(&former, &swept));
        }
        trace::count("collections of all garbage", 1);
    }

    /// Those of the `former` objects of some kinds that remain, although no point needs them.
    fn garbage(&self, former: &[Path], kinds: &[&str]) -> Option<String> {
        let (kept, objects) = (&self.product.storage.points.kept, &self.product.store.objects);
        let needed: BTreeSet<_> = kept.iter().flat_map(|point| &point.needs).collect();
        let is_garbage = |key: &&Path| {
            let is_meant = key.extension().is_some_and(|kind| kinds.contains(&kind));
            is_meant && objects.has(key) && !needed.contains(key)
        };
        let garbage: Vec<_> = former.iter().filter(is_garbage).map(Path::as_ref).collect();
        (!garbage.is_empty()).then(|| format!("the bucket keeps {garbage:?}"))
    }

    fn await_sweep_of_carriers(&mut self) {
        let Some(store) = self.product.storage.carriers.clone() else { return };
        trace::count("writes and deletions of carriers", store.objects.take_changes().len() as u64);
        let former = store.objects.keys();
        // No listing finds a lost one.
        former.iter().for_each(|key| store.objects.recover(key));
        self.await_work(WORK_TIMEOUT, |_| {
            former.iter().find(|key| store.objects.has(key)).map(|key| format!("{key} remains"))
        });
    }

    /// Has a broker create a point. Returns `None` after a failure.
    fn await_created_point(&mut self) -> Option<Point> {
        let (began, deadline) = (now(), now() + HEALING_TIMEOUT);
        while !has_failed() {
            self.create_restore_point();
            self.run_for(POLL_INTERVAL);
            let points = &self.product.storage.points;
            if let Some(point) =
                points.kept.last().filter(|it| it.written > began && it.is_reliable())
            {
                return Some(point.clone());
            } else if now() > deadline {
                fail("no complete restore point can be created");
            }
        }
        None
    }

    /// A restore, a drill and a verification all notice that a segment is damaged.
    fn check_damage_is_reported(&mut self, point: &Point) {
        let place = self.product.clients.plan.places()[0];
        let Some((_, manifest)) = self.manifest(place) else { return };
        let mut segments: Vec<_> = manifest.segments.into_iter().map(|(key, _)| key).collect();
        segments.retain(|key| point.needs.contains(key));
        if segments.is_empty() || !self.product.storage.points.has_own_time(point) {
            return;
        }
        let (key, harm) = (&segments[random::range(0..segments.len())], Harm::draw());
        self.check_restore_reports_loss(point);
        self.product.store.objects.damage(key, harm);
        if one_in(2) {
            let light = harm == Harm::Lost && one_in(2);
            let drill = self.run_operation(StartDrill { at_ms: Some(point.label_ms), light });
            if drill.and_then(|it| it.drill).is_none_or(|report| report.passed) {
                fail(format_args!("a drill does not report that {key} is {harm:?}"));
            }
        } else {
            let found =
                self.run_operation(VerifyTier { topic: None }).and_then(|it| it.verification);
            if found.is_none_or(|found| found.damaged == 0) && self.is_in_manifest(place, key) {
                fail(format_args!("a verification does not report that {key} is {harm:?}"));
            }
        }
        trace::count("damage reported", 1);
        self.product.store.objects.recover(key);
    }

    /// Restores a copy of the bucket that lacks an object of `point`.
    fn check_restore_reports_loss(&mut self, point: &Point) {
        let needs: Vec<_> = point.needs.iter().collect();
        let (lost, disk) = (random::pick(&needs), Disk::empty());
        let copy = self.product.store.with(self.product.store.objects.copy());
        copy.objects.damage(lost, Harm::Lost);
        let result = self.start_restore((BYSTANDER, &disk), &copy, Some(point.label_ms));
        self.expect("the restore ends", HEALING_TIMEOUT, |it| !it.simulator.has_process(BYSTANDER));
        match result.lock().take() {
            Some(Ok(restored)) if !restored.damaged.is_empty() => {}
            result => {
                fail(format_args!("a restore does not report that {lost} is lost: {result:?}"))
            }
        }
        disk.discard();
    }

    fn check_verification_and_drill(&mut self) {
        let verified = self.run_operation(VerifyTier { topic: None });
        let found = verified
            .as_ref()
            .filter(|it| it.error.is_none())
            .and_then(|it| it.verification.as_ref());
        if found.is_none_or(|found| found.damaged > 0) {
            fail(format_args!("the verification has failed: {verified:?}"));
        }
        self.await_created_point();
        let drilled = self.run_operation(StartDrill { at_ms: None, light: false });
        if drilled.as_ref().and_then(|it| it.drill.as_ref()).is_none_or(|report| !report.passed) {
            fail(format_args!("the drill has failed: {drilled:?}"));
        }
    }

    /// The bucket alone has everything. Sometimes an older point is restored instead.
    fn restore_finally(&mut self, point: &Point) {
        self.destroy_completely();
        let points = &self.product.storage.points;
        match points.any_reliable().cloned().filter(|_| one_in(2)) {
            Some(any) => self.restore_at(&any),
            None => {
                let newest = points.kept.last().unwrap().clone();
                self.restore_newest(&newest, point, None);
            }
        }
    }
}
