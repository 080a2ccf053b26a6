//! Histories in which the leader of a queue moves, stops or is killed while a worker holds a record or
//! a record waits for its retry. No response is lost, so every count and time is exact.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::clients::queues::work;
use super::found;
use super::plan::Plan;
use super::scenarios::steady_plan;
use crate::cluster::Settings;
use crate::simulator::CLIENTS;
use crate::simulator::random::millis;
use crate::simulator::seeds::History;
use crate::simulator::trace::has_failed;

pub(super) const RANDOM: History = History { name: "queues", run };

fn run() {
    let mut plan =
        Plan { is_quiet: true, awaits_balance: false, pause_ms_max: 2_000, ..steady_plan() };
    plan.topics.truncate(1);
    let mut cluster = found(Settings::new(3, 3), plan);
    let (clients, wanted) = (cluster.product.clients.clone(), Arc::new(Mutex::new(None)));
    let shared = Arc::clone(&wanted);
    // The worker drops its reference when it has finished.
    cluster.simulator.spawn(CLIENTS, async move { work(&clients, &shared).await });
    while Arc::strong_count(&wanted) > 1 && !has_failed() {
        cluster.expect("the queue makes progress", Duration::from_secs(90), |_| {
            wanted.lock().is_some() || Arc::strong_count(&wanted) == 1
        });
        let fault = *wanted.lock();
        if let Some(fault) = fault {
            cluster.await_whole_partitions();
            cluster.inject(fault, millis(2_000..6_000));
            cluster.run_for(millis(500..3_000));
            *wanted.lock() = None;
        }
    }
    cluster.finish();
}
