//! What has to hold at the end of a history, when all faults have healed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::GetHealth;
use strandline_metadata::Topology;
use strandline_reference::SeenLog;
use strandline_resources::PoolName;

use super::clients::readers::read_all;
use super::insight::Insight;
use super::ledger::Ledger;
use super::plan::Place;
use super::whole_nodes::is_whole;
use super::{Cluster, HEALING_TIMEOUT};
use crate::cluster::node_id;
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

    pub(super) fn await_whole_partitions(&mut self) {
        self.await_topology("all moves end, and all replicas are in sync", HEALING_TIMEOUT, |it| {
            it.partitions().all(|(_, partition)| is_whole(partition))
        });
    }

    pub(super) fn finish(mut self) {
        tracing::info!("all faults heal");
        self.faults().end_after(Duration::ZERO, |_| true);
        self.run_until(Duration::from_secs(3_600), |cluster| cluster.faults().all().is_empty());
        self.expect("all brokers serve", HEALING_TIMEOUT, Self::is_healthy);
        let (clients, healed) = (self.product.clients.clone(), now());
        clients.work.lock().has_healed = true;
        self.await_writes();
        self.await_none(HEALING_TIMEOUT, || {
            clients.stuck_client(healed).map(|name| format!("{name} never succeeds again"))
        });
        self.product.clients.is_ending.store(true, Ordering::Relaxed);
        self.end_drain();
        self.await_whole_partitions();
        self.await_deliveries();
        self.stop_clients();
        self.compare_logs(|_, _| {});
        self.await_cleaning(healed);
        self.await_none(HEALING_TIMEOUT, || reserved_memory(&clients.insight));
        self.compare_snapshots(HEALING_TIMEOUT);
        if !clients.plan.awaits_balance {
            return;
        }
        let balances_traffic = self.product.clients.plan.balances_traffic;
        self.await_topology("the brokers are balanced", BALANCING_TIMEOUT, |topology| {
            is_balanced(topology) || balances_traffic
        });
        self.await_green();
    }

    /// Runs until there is no `problem`, and otherwise fails with it.
    pub(super) fn await_none(&mut self, timeout: Duration, problem: impl Fn() -> Option<String>) {
        let deadline = now() + timeout;
        while let Some(problem) = problem().filter(|_| !has_failed()) {
            if now() > deadline {
                fail(problem);
            }
            self.run_for(Duration::from_millis(500));
        }
    }

    fn end_drain(&mut self) {
        let Some(broker) = self.product.drained.filter(|_| !has_failed()) else { return };
        self.await_topology("the drain ends", HEALING_TIMEOUT, |topology| {
            !topology.is_draining(broker)
                || topology.partitions().all(|(_, it)| !it.replicas.contains(&broker))
        });
        if self.machines.contains_key(&node_id(broker)) {
            self.drain_or_undo();
            self.product.drained.inspect(|_| fail("the drain cannot be undone"));
        }
    }

    /// The groups get and finish every record.
    fn await_deliveries(&mut self) {
        let clients = self.product.clients.clone();
        let undelivered = || {
            let ledger = clients.ledger.lock();
            let partition = &ledger.partitions[&clients.plan.places()[0]];
            let mut offsets = partition.log.entries(0..i64::MAX).map(|(offset, ..)| offset);
            let is_missing =
                |it: &i64| clients.has_share_group && !partition.delivered.contains(it);
            offsets.find(is_missing).or_else(|| {
                let group = clients.ordered_group?;
                ledger.partitions[&group.place].missing_in_order(group)
            })
        };
        self.await_none(2 * HEALING_TIMEOUT, || match undelivered() {
            Some(offset) => Some(format!("a share group never gets offset {offset}")),
            None => clients.backlog(),
        });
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

/// I25: without clients, no request or response holds memory.
fn reserved_memory(insight: &Insight) -> Option<String> {
    use PoolName::{Replication, Requests, Responses, SmallRequests, SmallResponses};
    insight.nodes().into_iter().find_map(|(id, node)| {
        // That cache takes its memory from the responses.
        node.broker().handlers.originals.clear();
        let names = [Requests, SmallRequests, Responses, SmallResponses, Replication];
        let pool = names
            .map(|name| node.broker().memory.pool(name))
            .into_iter()
            .find(|it| it.used() > 0)?;
        Some(format!("node {id} keeps {} bytes of the pool {:?}", pool.used(), pool.name()))
    })
}
