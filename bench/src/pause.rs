//! Stops the brokers of a system while another one is measured. Kafka's idle brokers would take a
//! quarter of a core from it.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::Signal;
use strandline_harness::wait::wait_until;
use strandline_protocol::messages::{ElectLeadersRequest, MetadataRequest};

use crate::connection::Connection;
use crate::load::{place_topic, produce_one, remove_topic};
use crate::system::Broker;
use crate::warm::Running;

const TIMEOUT: Duration = Duration::from_secs(60);

const ELECT_LEADERS_VERSION: i16 = 2;
const METADATA_VERSION: i16 = 8;

/// Pauses all of `systems` but the one at `active`.
pub(crate) fn all_but(systems: &[&Running], active: usize) -> Result<()> {
    for other in systems.iter().filter(|other| !std::ptr::eq(**other, systems[active])) {
        other.is_paused.store(true, Relaxed);
        other.brokers.iter().try_for_each(|broker| broker.signal(Signal::STOP))?;
    }
    resume(systems[active])
}

/// Returns when the system has a controller, and each broker leads and replicates again.
pub(crate) fn resume(system: &Running) -> Result<()> {
    if !system.is_paused.swap(false, Relaxed) {
        return Ok(());
    }
    system.brokers.iter().try_for_each(|broker| broker.signal(Signal::CONT))?;
    // A broker refuses clients until it has heard from the controller.
    let mut probed = Ok(());
    let waited = wait_until("it works again", TIMEOUT, || {
        probed = probe(system);
        Ok(probed.is_ok())
    });
    probed.and(waited).with_context(|| format!("{} does not work after its pause", system.name))
}

fn probe(system: &Running) -> Result<()> {
    static PROBES: AtomicUsize = AtomicUsize::new(0);
    let (brokers, topic) = (&system.brokers, format!("probe-{}", PROBES.fetch_add(1, Relaxed)));
    let partitions = brokers.len().try_into()?;
    place_topic(brokers, &topic, partitions, &[])?;
    let is_led = |(partition, leader): (i32, &Broker)| {
        produce_one(&leader.bootstrap, &topic, partition).is_ok()
    };
    // A controller that continues first may fence the others.
    wait_until("the preferred replicas lead", TIMEOUT, || {
        Ok(elect_preferred(system.bootstrap())? && (0..).zip(brokers).all(is_led))
    })?;
    remove_topic(system.bootstrap(), &topic)
}

/// Returns whether all replicas were in sync already, and led by the first.
fn elect_preferred(bootstrap: &str) -> Result<bool> {
    let mut connection = Connection::open(bootstrap)?;
    let all = MetadataRequest { topics: None, ..Default::default() };
    let topics = connection.call(&all, METADATA_VERSION)?.topics;
    let is_settled = topics.iter().flat_map(|topic| &topic.partitions).all(|it| {
        it.replica_nodes.first() == Some(&it.leader_id)
            && it.isr_nodes.len() == it.replica_nodes.len()
    });
    if !is_settled {
        let all = ElectLeadersRequest { topic_partitions: None, ..Default::default() };
        connection.call(&all, ELECT_LEADERS_VERSION)?;
    }
    Ok(is_settled)
}
