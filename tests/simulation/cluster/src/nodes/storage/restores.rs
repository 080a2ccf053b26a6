//! Destroys the cluster, and restores its newest state or any kept point of any life.

use std::time::Duration;

use strandline_admin_api::types::GetHealth;
use strandline_backup::Restored;

use super::Storage;
use super::points::{Ledgers, Point};
use crate::nodes::Cluster;
use crate::nodes::ledger::{Ledger, Transaction};
use crate::nodes::plan::Place;
use crate::simulator::process::now;
use crate::simulator::random::{one_in, pick};
use crate::simulator::trace::{self, fail, has_failed};

/// Enough to read the objects of the last point.
const SETTLING_TIME: Duration = Duration::from_secs(1);

impl Cluster {
    /// Does nothing without a point that has to be complete. Returns false if the last such point
    /// has expired while the cluster was destroyed, which ends the history.
    pub(super) fn restore_any_point(&mut self) -> bool {
        let uploaded = one_in(3).then(|| self.claimed_uploads()).flatten();
        let points = &self.product.storage.points;
        let last = points.kept.last().filter(|point| point.life == points.life);
        if last.is_none() || points.any_reliable().is_none() || has_failed() {
            return true;
        }
        self.destroy_completely();
        let points = &self.product.storage.points;
        let newest = points.kept.last().filter(|it| it.has_gap.get() == Some(&false)).cloned();
        let owed =
            points.kept.iter().rfind(|it| it.is_reliable() && it.life + 1 == points.life).cloned();
        let any = points.any_reliable().cloned();
        match (newest.zip(owed), any) {
            (Some((newest, owed)), any) if any.is_none() || uploaded.is_some() || one_in(4) => {
                self.restore_newest(&newest, &owed, uploaded);
            }
            (_, Some(point)) => self.restore_at(&point),
            _ => return false,
        }
        self.start_clients();
        true
    }

    /// A record that the bucket has, if the recovery point in a health report is true.
    fn claimed_uploads(&mut self) -> Option<(Place, i64)> {
        let asked = now();
        let health = self.ask(self.any_node()?, GetHealth {})?;
        let age_seconds =
            health.recovery_point_seconds.filter(|_| !health.is_recovery_point_unknown)?;
        let clients = &self.product.clients;
        let place = pick(&clients.plan.topics[0].places().collect::<Vec<_>>());
        let end = self
            .product
            .storage
            .points
            .end_at(place, asked.saturating_sub(Duration::from_secs(age_seconds)))?;
        (!clients.ledger.lock().clock_errors.exist()).then_some((place, end))
    }

    /// Also waits for the last requests to the bucket, and undoes the damage to it.
    pub(super) fn destroy_completely(&mut self) {
        self.destroy();
        let mut end = now() + SETTLING_TIME;
        while now() < end && !has_failed() {
            self.simulator.step();
            Storage::check(self);
            if self.product.store.objects.has_requests() {
                end = now() + SETTLING_TIME;
            }
        }
        let mut storage = std::mem::take(&mut self.product.storage);
        storage.objects.recover_all(self);
        storage.points.begin_life();
        storage.operator = Default::default();
        for (place, partition) in &self.product.clients.ledger.lock().partitions {
            let end = storage.used_ends.entry(*place).or_default();
            *end = partition.log.end().max(*end);
        }
        self.product.storage = storage;
    }

    /// The metadata is that of the `newest` point, and the records are all that the bucket has.
    pub(super) fn restore_newest(
        &mut self,
        newest: &Point,
        owed: &Point,
        uploaded: Option<(Place, i64)>,
    ) {
        let Some(restored) = self.run_restore(None) else { return };
        if let Some(Ledgers { latest, .. }) = &newest.ledgers {
            forget_later_decisions(&mut self.product.clients.ledger.lock(), latest);
        }
        self.resume_from(newest, &owed.ledgers.as_ref().unwrap().owed, &restored);
        trace::count("restores of the newest state", 1);
        if let Some((place, end)) = uploaded {
            trace::count("recovery points checked", 1);
            let found = self.product.clients.ledger.lock().partition(place).log.end();
            if found < end {
                fail(format_args!(
                    "{place:?} is restored up to {found}, but was uploaded up to {end}"
                ));
            }
        }
    }

    /// The ledger goes back too, so that whatever happened after the point is unknown to it.
    pub(super) fn restore_at(&mut self, point: &Point) {
        let Some(restored) = self.run_restore(Some(point.label_ms)) else { return };
        let Ledgers { owed, latest } = point.ledgers.as_ref().unwrap();
        let mut ledger = self.product.clients.ledger.lock();
        let present = std::mem::replace(&mut *ledger, Ledger::clone(latest));
        (ledger.clock_errors, ledger.producer_ids) = (present.clock_errors, present.producer_ids);
        ledger.end_clients();
        drop(ledger);
        self.resume_from(point, owed, &restored);
        trace::count("restores of a kept point", 1);
        let is_earlier_life = point.life + 1 < self.product.storage.points.life;
        trace::count("restores of an earlier life", is_earlier_life.into());
        // Retention may empty a log at once, which then ends after the skipped offsets.
        for (place, offsets) in point.offsets.iter().filter(|(place, _)| place.0 != "short") {
            let found = self.product.clients.ledger.lock().partition(*place).log.end();
            if found > offsets.end {
                fail(format_args!(
                    "{place:?} is restored up to {found}, after its point's {offsets:?}"
                ));
            }
        }
    }

    fn resume_from(&mut self, point: &Point, owed: &Ledger, restored: &Restored) {
        if restored.created_ms != Some(point.label_ms) {
            fail(format_args!(
                "the restore has used {:?} instead of {}",
                restored.created_ms, point.key
            ));
        }
        if point.is_complete() != restored.outcome.gaps.is_empty() && point.ledgers.is_some() {
            fail(format_args!("the restore of {:?} reports {:?}", point.offsets, restored.outcome));
        }
        self.resume(owed, restored, |_| {});
        self.check_offsets_are_new();
        self.product.storage.points.is_restoring = false;
    }

    /// I2: no life has used the offsets of new records, even if the restore has gone back further.
    fn check_offsets_are_new(&self) {
        for (place, used) in &self.product.storage.used_ends {
            let Some((tp, _)) = self.tier_state(*place) else { continue };
            let logs = self.nodes().into_iter().filter_map(|node| self.local_log(node, tp));
            if let Some(end) = logs.map(|log| log.log_end_offset()).max().filter(|end| end < used) {
                fail(format_args!("{place:?} uses offsets {end} to {used} again after a restore"));
            }
        }
    }
}

/// Offsets and commits that were not even sent when the point was written do not come back.
fn forget_later_decisions(ledger: &mut Ledger, latest: &Ledger) {
    for (key, commits) in &mut ledger.commits {
        commits.sent = latest.commits.get(key).map(|it| it.sent.clone()).unwrap_or_default();
    }
    for (number, state) in ledger.transactions.iter_mut().enumerate() {
        if latest.transactions.get(number).is_none_or(|then| *then == Transaction::Open) {
            *state = Transaction::Aborted;
        }
    }
}
