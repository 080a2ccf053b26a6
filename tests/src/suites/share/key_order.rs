//! `share.ordering=key` with real clients.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use strandline_harness::clients::{Client, Delivery, From};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::wire::Wire;

use super::dead_letters;
use super::queue::Queue;
use crate::suite::Run;

pub(super) fn check(run: &mut Run, count: u64) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("ordered"), dead_letters::BROKER_SETTINGS)?;
    run.check(
        "the manual leads from nothing to a returned dead letter",
        super::manual::check(run, &cluster),
    );
    let configs = [dead_letters::GROUP_SETTINGS, &[("share.ordering", "key")]].concat();
    for (client, topic) in [(Client::Java, "java"), (Client::Confluent, "python")] {
        let mut queue = Queue::create(cluster.bootstrap(), topic, count, &configs)?;
        queue.client = client;
        let victim = Wire::connect(cluster.bootstrap())?.placements(topic)?[0].leader;
        let outcome = queue.finish_with_deaths(|| {
            cluster.kill(victim)?;
            cluster.wait_for_live(NODES.len() - 1)?;
            cluster.start_again(victim)
        });
        let name =
            format!("{} keeps the order of keys while consumers and a leader die", client.name());
        run.check(&name, outcome.and_then(|deliveries| in_order(&queue, deliveries)));
        cluster.wait_for_sync()?;
    }
    let outcome = super::http_workers::check(&mut cluster, count);
    run.check("HTTP workers keep the order of keys while they and brokers die", outcome);
    Ok(())
}

/// No record was delivered before the last consumer of its predecessor had decided to finish that.
fn in_order(queue: &Queue, mut deliveries: Vec<Delivery>) -> Result<()> {
    deliveries.sort_by_key(|delivery| delivery.at);
    let (mut first, mut finished) = (BTreeMap::new(), BTreeMap::new());
    for Delivery { partition, offset, is_final, at, .. } in deliveries {
        first.entry((partition, offset)).or_insert(at);
        if is_final {
            finished.entry((partition, offset)).or_insert(at);
        }
    }
    let (mut previous, mut pairs) = (BTreeMap::new(), 0);
    for record in Client::FranzGo.read(&queue.topic, From::Earliest)? {
        let (Some(key), place) = (record.key, (record.partition, record.offset)) else { continue };
        if let Some(earlier) = previous.insert((record.partition, key), place) {
            ensure!(finished[&earlier] < first[&place], "{place:?} has overtaken {earlier:?}");
            pairs += 1;
        }
    }
    ensure!(pairs > first.len() / 2, "only {pairs} records follow another of their key");
    Ok(())
}
