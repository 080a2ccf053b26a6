//! Requests that concern many partitions or producers at once.

use anyhow::{Context as _, Result};
use bytes::Bytes;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::wire::{Body, Wire};

const PRODUCE: i16 = 0;
const OFFSET_COMMIT: i16 = 8;

/// The first batch of an idempotent producer, with one small record.
///
/// # Errors
/// If the batch cannot be built.
pub fn first_batch(producer_id: i64, timestamp: i64) -> Result<Bytes> {
    let mut builder = RecordBatchBuilder::new(Codec::None).producer(producer_id, 0, 0);
    builder.append(timestamp, None, Some(b"0123456789"), &[])?;
    Ok(builder.build()?)
}

/// Writes `batch` to the first `partitions` of a topic, and returns in how many it was stored.
///
/// # Errors
/// When there is no answer.
pub fn produce_to_all(wire: &mut Wire, topic: &str, partitions: i32, batch: &[u8]) -> Result<i32> {
    let head = Body::new().i16(-1).i16(-1).i32(10_000).i32(1).string(topic).i32(partitions);
    let body = (0..partitions).fold(head, |body, partition| body.i32(partition).bytes(batch));
    let mut answer = wire.call(PRODUCE, 3, &body)?;
    let (_topics, _name, mut stored) = (answer.i32()?, answer.string()?, 0);
    for _ in 0..answer.i32()? {
        let (_partition, error) = (answer.i32()?, answer.i16()?);
        let (_offset, _time) = (answer.i64()?, answer.i64()?);
        stored += i32::from(error == 0);
    }
    Ok(stored)
}

/// Writes each of `batches` to partition 0 without waiting in between, and returns the error codes.
///
/// # Errors
/// When there is no answer.
pub fn produce_each(wire: &mut Wire, topic: &str, batches: &[Bytes]) -> Result<Vec<i16>> {
    let mut errors = Vec::new();
    // The responses to more could fill the socket while we still send.
    for batches in batches.chunks(500) {
        for batch in batches {
            let head = Body::new().i16(-1).i16(-1).i32(10_000).i32(1).string(topic).i32(1);
            wire.send(PRODUCE, 3, &head.i32(0).bytes(batch))?;
        }
        for _ in batches {
            let response = wire.receive_frame()?;
            // The offset, the time and the throttle time follow the error code.
            let code = response.last_chunk::<22>().context("the response is too short")?;
            errors.push(i16::from_be_bytes([code[0], code[1]]));
        }
    }
    Ok(errors)
}

/// Commits `offset` for the first `partitions` of a topic, in a group without members. Returns whether
/// all were accepted.
///
/// # Errors
/// When there is no answer.
pub fn commit_all(
    wire: &mut Wire,
    group: &str,
    (topic, partitions): (&str, i32),
    offset: i64,
) -> Result<bool> {
    let head = Body::new().string(group).i32(-1).string("").i64(-1).i32(1).string(topic);
    let add = |body: Body, partition| body.i32(partition).i64(offset).string("");
    let mut answer =
        wire.call(OFFSET_COMMIT, 2, &(0..partitions).fold(head.i32(partitions), add))?;
    let (_topics, _name, mut is_accepted) = (answer.i32()?, answer.string()?, true);
    for _ in 0..answer.i32()? {
        let (_partition, error) = (answer.i32()?, answer.i16()?);
        is_accepted &= error == 0;
    }
    Ok(is_accepted)
}
