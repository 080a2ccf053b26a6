//! Produce and consume over TLS 1.3, with the same certificate and client for both systems.

use std::path::Path;

use anyhow::Result;
use strandline_harness::stream::trusting;

use super::TOPIC;
use super::consume::read_tail;
use super::produce::{PARTITIONS, load};
use crate::address::Address;
use crate::compare::Run;
use crate::load::{ProduceLoad, create_topic, produce};
use crate::machine::prefault;
use crate::row::{Row, Target};
use crate::system::{System, TlsListener, free_port};

/// Bytes that are read: both systems have them in memory, so that encryption is what is measured.
const TAIL_BYTES: u64 = 48 << 20;

struct Measured {
    produce: f64,
    consume: f64,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let total = if run.quick { 1 << 30 } else { 2 << 30 };
    let certificates = tempfile::tempdir_in(&run.dir)?;
    run.strandline.create_certificates(certificates.path())?;
    let measured = run.alternate(|system, dir| measure(system, dir, certificates.path(), total))?;
    let row = |metric: &str, of: fn(&Measured) -> f64| {
        Row::of(metric, "MB/s", &measured, of, Target::RatioAtLeast(2.0))
    };
    Ok(vec![
        row("produce over TLS", |measured| measured.produce),
        row("consume over TLS, just written", |measured| measured.consume),
    ])
}

fn measure(system: &dyn System, dir: &Path, certificates: &Path, total: u64) -> Result<Measured> {
    prefault(dir)?;
    let listener = TlsListener {
        address: format!("127.0.0.1:{}", free_port()?),
        certificate: certificates.join("broker.pem").canonicalize()?,
    };
    let config = trusting(&certificates.join("ca.pem"))?;
    let address = Address { address: &listener.address, tls: Some(&config), login: None };
    let mut broker = system.spawn(dir, Some(&listener))?;
    broker.wait_until_listening()?;
    create_topic(&broker.bootstrap, TOPIC, PARTITIONS)?;
    // The first pass pays for Kafka's JIT compilation and for files that are not recycled yet.
    produce(address, &load(total))?;
    let produced = produce(address, &load(total))?;
    let tail = "tail";
    create_topic(&broker.bootstrap, tail, PARTITIONS)?;
    let written = produce(address, &ProduceLoad { topic: tail, ..load(TAIL_BYTES) })?;
    let (consume, _) = read_tail(address, tail, written.records)?;
    Ok(Measured { produce: produced.megabytes_per_second(), consume })
}
