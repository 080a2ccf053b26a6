//! A lane of a producer: sends one batch at a time, and repeats it until it is acknowledged.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use bytes::Bytes;
use strandline_client::PRODUCE_BY_NAME;
use strandline_protocol::ErrorCode;
use strandline_protocol::clock::Clock as _;
use strandline_protocol::codec::Records;
use strandline_protocol::messages::ProduceRequest;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

use crate::batch::{Stamp, random};
use crate::failure::{Retries, check, code, explained};
use crate::leaders::Connections;
use crate::load::Load;
use crate::schedule::Due;
use crate::tally::Tally;
use crate::topic::TIMEOUT_MS;

pub(crate) async fn run(load: Arc<Load>, connections: Arc<Connections>, lane: usize) -> Result<()> {
    let mut random = random();
    for stream in (lane..load.streams).step_by(load.plan.lanes()).cycle() {
        let Some(Some(due)) = load.stop_sending.run_until_cancelled(load.schedule.next()).await
        else {
            break;
        };
        let stamp = Stamp {
            run_id: load.run_id,
            stream: stream as u64,
            sequence: load.tally.lock().ledger.sequence(stream),
            planned_ns: due.planned_ns,
        };
        let timestamp = load.clock.unix_millis();
        let batch = load.values.batch(stamp, due.records as usize, timestamp, &mut random)?;
        let sent = send(&load, &connections, (stream % load.partitions) as i32, batch).await;
        let throttle = sent.map_err(|error| {
            let what = format!("write to `{}`", load.leaders.topic);
            if code(&error) == Some(ErrorCode::InvalidRecord) {
                return anyhow!("cannot {what}: {error:#}; the records have no keys, so the topic must not be compacted");
            }
            explained(error, &what, "the user needs Write on the topic")
        })?;
        acknowledge(&load, stream, due);
        if let Some(throttle) = throttle {
            load.stop_sending.run_until_cancelled(tokio::time::sleep(throttle)).await;
        }
    }
    Ok(())
}

fn acknowledge(load: &Load, stream: usize, due: Due) {
    let now_ns = load.schedule.now_ns();
    let Tally { ledger, acknowledged, .. } = &mut *load.tally.lock();
    ledger.acknowledge(stream, due.records);
    load.schedule.latencies(due, now_ns, |ns, records| acknowledged.recent.record(ns, records));
}

/// Returns the throttle time of the acknowledgement.
async fn send(
    load: &Load,
    connections: &Connections,
    partition: i32,
    batch: Bytes,
) -> Result<Option<Duration>> {
    let data = PartitionProduceData { index: partition, records: Some(Records::from(batch)) };
    let request = ProduceRequest {
        acks: load.plan.acks,
        timeout_ms: TIMEOUT_MS,
        topic_data: vec![TopicProduceData {
            name: load.leaders.topic.as_str().into(),
            partition_data: vec![data],
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut retries = Retries::default();
    loop {
        match attempt(load, connections, partition, &request).await {
            Ok(throttle) => return Ok(throttle),
            Err(error) => load.recover(error, &mut retries).await?,
        }
    }
}

async fn attempt(
    load: &Load,
    connections: &Connections,
    partition: i32,
    request: &ProduceRequest,
) -> Result<Option<Duration>> {
    let leader = connections.leader(&load.leaders, partition).await?;
    let version = leader.version::<ProduceRequest>()?.min(PRODUCE_BY_NAME);
    let response = leader.request_at(request, version).await?;
    let throttle = load.throttled(response.throttle_time_ms);
    let result = response.responses.first().and_then(|topic| topic.partition_responses.first());
    let result = result.context("the broker's response has no result for the partition")?;
    check(result.error_code, result.error_message.as_deref())?;
    Ok(throttle)
}
