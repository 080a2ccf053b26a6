//! What has to hold at the end of a history, when all faults have healed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::GetHealth;
use strandline_metadata::Topology;
use strandline_reference::SeenLog;

use super::clients::readers::read_all;
use super::ledger::Ledger;
use super::plan::Place;
use super::whole_nodes::is_whole;
use super::{Cluster, HEALING_TIMEOUT};
use crate::simulator::CLIENTS;
use crate::simulator::process::now;
use crate::simulator::trace::{fail, has_failed};

/// The default of `leader.imbalance.check.interval.seconds` and a little more.
const BALANCING_TIMEOUT: Duration = Duration::from_secs(420);

/// The longest pause of a job that has failed, and a little more.
const GREEN_TIMEOUT: Duration = Duration::from_secs(420);

impl Cluster {
    pub(super) fn await_writes(&mut self) {
        let (since, ledger) = (now(), Arc::clone(&self.product.clients.ledger));
        self.expect("all partitions accept writes", HEALING_TIMEOUT, |_| {
            ledger.lock().partitions.values().all(|partition| partition.last_write > since)
        });
    }

    pub(super) fn await_topology(
        &mut self,
        what: &str,
        timeout: Duration,
        holds: impl Fn(&Topology) -> bool,
    ) {
        if !self.run_until(timeout, |it| it.newest().is_some_and(|it| holds(&it.topology()))) {
            let topology = self.newest().map(|newest| newest.topology());
            let partitions = topology.iter().flat_map(|it| it.partitions());
            let partitions: String = partitions.map(|(_, it)| format!("\n  {it:?}")).collect();
            fail(format_args!("not within {timeout:?}: {what}{partitions}"));
        }
    }

    pub(super) fn finish(mut self) {
        tracing::info!("all faults heal");
        self.faults().end_after(Duration::ZERO, |_| true);
        self.run_until(Duration::from_secs(3_600), |cluster| cluster.faults().all().is_empty());
        self.expect("all brokers serve", HEALING_TIMEOUT, Self::is_healthy);
        self.await_writes();
        self.product.clients.is_ending.store(true, Ordering::Relaxed);
        self.end_drain();
        self.await_topology("all moves end, and all replicas are in sync", HEALING_TIMEOUT, |it| {
            it.partitions().all(|(_, partition)| is_whole(partition))
        });
        self.await_deliveries();
        self.stop_clients();
        self.compare_logs(|_, _| {});
        let balances_traffic = self.product.clients.plan.balances_traffic;
        self.await_topology("the brokers are balanced", BALANCING_TIMEOUT, |topology| {
            is_balanced(topology) || balances_traffic
        });
        self.await_green();
    }

    fn end_drain(&mut self) {
        let Some(broker) = self.product.drained.filter(|_| !has_failed()) else { return };
        self.await_topology("the drain ends", HEALING_TIMEOUT, |topology| {
            !topology.is_draining(broker)
                || topology.partitions().all(|(_, it)| !it.replicas.contains(&broker))
        });
        if self.machines.contains_key(&broker.unsigned_abs().into()) {
            self.drain_or_undo();
            self.product.drained.inspect(|_| fail("the drain cannot be undone"));
        }
    }

    /// The share groups get every record.
    fn await_deliveries(&mut self) {
        let clients = self.product.clients.clone();
        let missing = || {
            let mut ledger = clients.ledger.lock();
            let partition = ledger.partition(clients.plan.places()[0]);
            let mut offsets = partition.log.entries(0..i64::MAX).map(|(offset, ..)| offset);
            offsets.find(|offset| clients.has_share_group && !partition.delivered.contains(offset))
        };
        if !self.run_until(2 * HEALING_TIMEOUT, |_| missing().is_none()) {
            fail(format_args!("the share group never gets offset {:?}", missing()));
        }
        let missing = || {
            let group = clients.ordered_group?;
            clients.ledger.lock().partition(group.place).missing_in_order(group)
        };
        if !self.run_until(2 * HEALING_TIMEOUT, |_| missing().is_none()) {
            fail(format_args!("the ordered group never gets offset {:?}", missing()));
        }
    }

    /// Reads all logs until they equal the reference, which `prepare` may change first.
    pub(super) fn compare_logs(
        &mut self,
        mut prepare: impl FnMut(&mut Ledger, &BTreeMap<Place, SeenLog>),
    ) {
        let deadline = now() + HEALING_TIMEOUT;
        while !has_failed() {
            let result = Arc::new(Mutex::new(None));
            let shared = Arc::clone(&result);
            self.start_in_clients(async move |clients| {
                let seen = read_all(&clients).await;
                *shared.lock() = Some(seen);
                Ok(())
            });
            self.expect("all logs are read", HEALING_TIMEOUT, |it| {
                !it.simulator.has_process(CLIENTS)
            });
            let problem = match result.lock().take() {
                None => return,
                Some(Err(error)) => format!("{error:#}"),
                Some(Ok(seen)) => {
                    let mut ledger = self.product.clients.ledger.lock();
                    prepare(&mut ledger, &seen);
                    match ledger.compare(&seen) {
                        Ok(()) => return,
                        Err(mismatch) if mismatch.is_final => return fail(mismatch),
                        Err(mismatch) => mismatch.to_string(),
                    }
                }
            };
            if now() > deadline {
                fail(problem);
            }
            self.run_for(Duration::from_secs(3));
        }
    }

    fn await_green(&mut self) {
        let deadline = now() + GREEN_TIMEOUT;
        while let Some(node) = self.any_node().filter(|_| !has_failed()) {
            match self.ask(node, GetHealth {}) {
                Some(health) if health.is_healthy => return,
                health if now() > deadline => fail(format_args!("health stays at {health:?}")),
                _ => self.run_for(Duration::from_secs(5)),
            }
        }
    }
}

/// As after its start: each broker has its share of the replicas, and the preferred replicas lead.
fn is_balanced(topology: &Topology) -> bool {
    let replicas =
        |id: &i32| topology.partitions().filter(|(_, it)| it.replicas.contains(id)).count();
    let counts: Vec<usize> = topology.brokers.keys().map(replicas).collect();
    counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1
        && topology.partitions().all(|(_, it)| is_whole(it) && it.leader == it.replicas[0])
}
