//! `reads`: what the test of equivalence in `strandline-replica` cannot see, because it needs whole
//! brokers: the way between a leader and a follower, and the memory of a process.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use strandline_harness::batch::batch;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::cluster::NODES;
use strandline_harness::http::metric_sum;
use strandline_harness::reads::{CLIENT_RACK, NEARBY, Reads};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Body, Wire, api, batches};

use super::admin::Api;
use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "reads",
    about: "followers refuse deleted records; small batches are read once and within the memory",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 60,
    needs: &[],
    inputs: &[],
    run,
};

const TOPIC: &str = "reads";
const FOREVER: [(&str, &str); 1] = [("retention.ms", "-1")];
const TIMEOUT: Duration = Duration::from_secs(120);

const OFFSET_OUT_OF_RANGE: i16 = 1;

const PARTITIONS: i32 = 16;
const MEMORY_BYTES: u64 = 256 << 20;

/// What `docs/operations/sizing.md` allows for uploads beside `memory`.
const UPLOAD_BYTES: u64 = 128 << 20;

fn run(run: &mut Run) -> Result<()> {
    run.check("deleted records", deleted_records(run));
    let small = small_batches(run, run.amount(3_500, 35_000));
    run.check("small batches", small);
    Ok(())
}

/// A client in the follower's rack must learn from the leader that its offset is gone.
fn deleted_records(run: &Run) -> Result<()> {
    let mut cluster = Reads::Followers.start(&run.dir().join("cluster"), &[])?;
    let mut leader = Wire::connect(&cluster.address(NODES[0])?)?;
    let mut follower = Wire::connect(&cluster.address(NEARBY)?)?;
    leader.create_topic_at(TOPIC, &[[NODES[0], NEARBY]], &FOREVER)?;
    for seed in 0..2 {
        leader.produce_anywhere(TOPIC, 0, &batch(10, 10, seed))?;
    }
    let fetch = |wire: &mut Wire| wire.fetch_in_rack(TOPIC, 0, CLIENT_RACK);
    wait_until("the follower serves the client", TIMEOUT, || {
        Ok(fetch(&mut leader)?.1 == NEARBY && fetch(&mut follower)?.2 > 0)
    })?;
    leader.delete_records(TOPIC, 0, 10)?;
    let answer = fetch(&mut leader)?;
    ensure!(answer == (OFFSET_OUT_OF_RANGE, -1, 0), "the leader answers {answer:?}");
    // Well before the follower's next check of retention.
    wait_until("the follower refuses", Duration::from_secs(30), || {
        Ok(fetch(&mut follower)?.0 == OFFSET_OUT_OF_RANGE)
    })?;
    // The follower must not wait for an upload of the deleted records.
    let admin = Api::new(cluster.admin_address(NODES[0])?);
    let answer = admin.send(&format!("POST /v1/topics/{TOPIC}/offload"), "")?;
    ensure!(answer.status == 200, "the offload answers {answer:?}");
    cluster.stop()
}

/// Each request writes one small batch to every partition, so that their batches alternate in the journal.
fn small_batches(run: &Run, requests: i64) -> Result<()> {
    let options = BrokerOptions::new(run.dir().join("small")).set("memory", MEMORY_BYTES);
    let mut broker = options.set("tier.tail.interval", "2s").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, PARTITIONS, &FOREVER)?;
    let head = Body::new().i16(-1).i16(-1).i32(30_000).i32(1).string(TOPIC).i32(PARTITIONS);
    let request = (0..PARTITIONS).fold(head, |body, at| body.i32(at).bytes(&batch(1, 200, 1)));
    for _ in 0..requests {
        wire.call(api::PRODUCE, 3, &request)?;
    }
    broker.stop()?;
    broker.start_again()?;
    let metric = |broker: &Broker, name| anyhow::Ok(metric_sum(&broker.metrics()?, name, &[]));
    wait_until("the records are uploaded again", TIMEOUT, || {
        Ok(metric(&broker, "strandline_tier_recovery_point_seconds")? == 0.0)
    })?;
    let before = bytes_read(&mut broker)?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    // The partitions one after another, which is the worst order.
    for partition in 0..PARTITIONS {
        let mut next = 0;
        while next < requests {
            let fetched = wire.fetch(TOPIC, partition, next, 1 << 20)?;
            next = batches(&fetched.records).last().context("no records")?.end_offset();
        }
    }
    let held = metric(&broker, "strandline_journal_live_bytes")?;
    let ratio = (bytes_read(&mut broker)? - before) as f64 / held;
    let process = broker.process();
    let peak = process.status_bytes("VmHWM")? - process.status_bytes("RssFile")?;
    run.note(format_args!("{ratio:.2} bytes read per live byte, peak of {} MiB", peak >> 20));
    ensure!(ratio <= 2.0, "{ratio:.2} bytes were read per live byte of the journal");
    ensure!(peak <= MEMORY_BYTES + UPLOAD_BYTES, "a peak of {} MiB", peak >> 20);
    broker.stop()
}

fn bytes_read(broker: &mut Broker) -> Result<u64> {
    let io = std::fs::read_to_string(format!("/proc/{}/io", broker.process().pid()))?;
    Ok(io.lines().find_map(|line| line.strip_prefix("rchar: ")).context("no rchar")?.parse()?)
}
