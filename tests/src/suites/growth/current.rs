//! What `consume --key --current` reads.

use std::sync::Arc;

use anyhow::{Result, ensure};
use bytes::BytesMut;
use strandline_client::{Client, ClientOptions, TransactionalProducer};
use strandline_harness::batch::batch_at;
use strandline_harness::wire::Wire;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::{TIMEOUT, broker, command, metric};
use crate::suite::Run;
use crate::suites::model::now;

const TOPIC: &str = "keyed";

fn record(key: &str, value: Option<&str>) -> Result<BytesMut> {
    let mut builder = RecordBatchBuilder::new(Codec::None);
    builder.append(now(), Some(key.as_bytes()), value.map(str::as_bytes), &[])?;
    Ok(BytesMut::from(&builder.build()?[..]))
}

/// The bytes for a key near the end, behind `thousands` of other records. Older keys, aborts and
/// tombstones are found too.
pub(super) fn fetched_bytes(run: &Run, thousands: i32) -> Result<f64> {
    let broker = broker(run, "current", thousands).start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, 1, &[])?;
    let mut write = |batch: &[u8]| wire.produce_anywhere(TOPIC, 0, batch).map(drop);
    for key in ["old", "deleted", "aborted", "recent"] {
        write(&record(key, Some("first"))?)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let client =
        Arc::new(runtime.block_on(Client::connect(broker.bootstrap(), ClientOptions::default()))?);
    let start =
        || runtime.block_on(TransactionalProducer::start(Arc::clone(&client), "one", TIMEOUT));
    let mut producer = start()?;
    let mut send = |value| {
        runtime
            .block_on(producer.send(TOPIC, 0, record("aborted", Some(value))?))
            .map_err(anyhow::Error::from)
    };
    // The transaction spans the borders of the ranges that are read.
    send("early")?;
    (0..thousands)
        .try_for_each(|seed| write(&batch_at(now(), 1_000, 20, seed.unsigned_abs().into())))?;
    send("late")?;
    // A new producer with the same id aborts it.
    start()?;
    write(&record("deleted", None)?)?;
    write(&record("recent", Some("second"))?)?;
    let current = |key: &str| command(&broker, &format!("consume {TOPIC} --current --key {key}"));
    strandline_harness::wait::wait_until("the abort is complete", TIMEOUT, || {
        Ok(current("recent")? == "second\n")
    })?;
    ensure!(current("old")? == "first\n" && current("aborted")? == "first\n");
    ensure!(current("deleted").is_err() && current("nobody").is_err());
    let sent = || metric(&broker, "topic_out_bytes_total", &[]);
    let before = sent()?;
    current("recent")?;
    Ok(sent()? - before)
}
