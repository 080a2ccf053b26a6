//! The rate of uncompressed JSON through a tenant's topic, as a share of that through the operator's.

use std::path::Path;
use std::time::Instant;

use anyhow::Result;
use serde_json::json;

use super::site::{Site, create_topic};
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::Stream;
use crate::row::{Row, Target};
use crate::workloads::TOPIC;
use crate::workloads::replicated::LARGE;

const TENANT: &str = "busy";

/// The two topics take turns, and the first turn of each warms it up.
const TURNS: usize = 6;

pub(super) fn rows(run: &Run, dir: &Path) -> Result<Vec<Row>> {
    let site = Site::start(&run.strandline, dir, [TENANT].into_iter())?;
    let limits =
        json!({ "produce.rate": "100GiB", "consume.rate": "100GiB", "request.rate": "10000000" });
    site.create_tenant(TENANT, "large", &limits, LARGE.partitions)?;
    create_topic(&mut Connection::open(site.address("op"))?, TOPIC, LARGE.partitions)?;
    let (events, admin) = (LARGE.events()?, format!("{TENANT}/admin"));
    let bytes = if run.quick { 16 << 20 } else { 64 << 20 };
    let mut sides = [&*admin, "op"].map(|user| {
        let partitions = (0..LARGE.partitions).collect();
        (Stream { leader: site.address(user), topic: TOPIC, partitions, written: 0 }, Vec::new())
    });
    for _ in 0..TURNS {
        for (stream, rates) in &mut sides {
            let began = Instant::now();
            let bytes = stream.run(&events, events.batches_in(bytes))?;
            rates.push(bytes as f64 / 1e6 / began.elapsed().as_secs_f64());
        }
    }
    let [(_, tenant), (_, operator)] = &sides;
    let metric = "JSON through a tenant's topic, against the operator's";
    let turns = tenant.iter().zip(operator).skip(1);
    let shares: Vec<_> = turns.map(|(tenant, operator)| 100.0 * tenant / operator).collect();
    eprintln!("  MB/s of a tenant {tenant:.0?}, of the operator {operator:.0?}");
    Ok(vec![Row::new(metric, "%", &shares, &[], Target::AtLeast(90.0))])
}
