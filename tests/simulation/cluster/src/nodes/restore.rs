//! Destroys all machines, and restores the cluster from the store alone.

use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::types::CreateRestorePoint;
use strandline_backup::{Restore, Retention};
use strandline_log::JournalOptions;

use super::environment::{JOURNAL_DIR, small_journal};
use super::ledger::Ledger;
use super::{Cluster, HEALING_TIMEOUT};
use crate::cluster::Machine;
use crate::simulator::faults::Fault;
use crate::simulator::process::End;
use crate::simulator::trace::{self, fail, has_failed};

impl Cluster {
    /// Returns what a restore owes from now on, if the point is complete.
    pub(super) fn create_restore_point(&mut self) -> Option<Ledger> {
        let owed = self.product.clients.ledger.lock().clone();
        let point = self.ask(self.any_node()?, CreateRestorePoint {})?;
        tracing::info!("restore point: {point:?}");
        (point.outcome.gaps.is_empty() && point.not_tiered.is_empty()).then_some(owed)
    }

    pub(super) fn restore(&mut self, owed: &Ledger) {
        self.restore_then(owed, |_| {});
    }

    /// Calls `then` as soon as the restored brokers serve, before the logs are compared.
    pub(super) fn restore_then(&mut self, owed: &Ledger, then: impl FnOnce(&mut Self)) {
        self.stop_clients();
        for node in self.nodes() {
            self.inject(Fault::PowerCut(node), Duration::ZERO);
        }
        self.faults().end_after(Duration::ZERO, |_| true);
        let first = self.nodes().last().unwrap() + 1;
        let former = std::mem::take(&mut self.machines).into_values();
        self.machines = (first..).zip(former.map(|machine| Machine::new(machine.slot))).collect();
        (self.voters, self.product.drained) = (None, None);
        self.run_restore(first);
        if has_failed() {
            return;
        }
        self.expect("the restored brokers serve", HEALING_TIMEOUT, Self::is_healthy);
        then(self);
        self.product.clients.ledger.lock().restore_commits(owed);
        let mut owed = Some(owed);
        self.compare_logs(|ledger, seen| {
            // The coordinators abort what was open.
            if seen.values().all(|log| log.committed.end >= log.uncommitted.end) {
                owed.take().into_iter().for_each(|owed| ledger.restore(owed, seen));
            }
        });
        trace::count("restores", 1);
        self.start_clients();
    }

    /// `strandline cluster restore`.
    fn run_restore(&mut self, node: u64) {
        let (disk, settings) = (self.machines[&node].disk.clone(), self.node_settings(node));
        let (store, file_bytes) =
            (self.product.store.for_node(node), self.product.clients.plan.journal_file_bytes);
        let (data_dir, simulated_log) = (disk.dir.clone(), Some(disk.log.clone()));
        self.simulator.start(node, move |clock| async move {
            let restore = Restore {
                is_copy: false,
                store,
                at_ms: None,
                journal: small_journal(JournalOptions::new(&data_dir), file_bytes),
                data_dir,
                broker_id: i32::try_from(node).unwrap(),
                simulated_log,
                takes_old_access: false,
                retention: Retention::of(&settings),
                clock: clock as Arc<_>,
            };
            let restored =
                Box::pin(restore.run(|_| {})).await.map_err(|error| error.to_string())?;
            tracing::info!("restored: {:?} {:?}", restored.topics, restored.outcome);
            match restored.damaged.is_empty() && restored.topics.values().all(|it| it.missing == 0)
            {
                true => Ok(()),
                false => Err(format!("the store lacks records: {restored:?}")),
            }
        });
        while self.simulator.has_process(node) && !has_failed() {
            self.simulator.step();
        }
        match &self.simulator.take_ended()[..] {
            [(_, End::Exited(Ok(())))] => {}
            ended => return fail(format_args!("the restore has failed: {ended:?}")),
        }
        // The lock holds the real process id, whose length would change the free space.
        std::fs::remove_file(disk.dir.join("journal/journal.lock")).unwrap();
        // It has written its journal to the directory, as it does in production.
        for file in std::fs::read_dir(disk.dir.join("journal")).unwrap().map(Result::unwrap) {
            let path = std::path::Path::new(JOURNAL_DIR).join(file.file_name());
            disk.journal.replace(&path, std::fs::read(file.path()).unwrap());
            std::fs::remove_file(file.path()).unwrap();
        }
        disk.log.crash(|written| written);
    }
}
