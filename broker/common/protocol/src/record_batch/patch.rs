//! Changes fields of a batch in place.

use super::header::{
    ATTRIBUTES_AT, Attributes, CRC_AT, LEADER_EPOCH_AT, MAX_TIMESTAMP_AT, PRODUCER_ID_AT,
};
use super::{HEADER_LEN, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, TimestampType};

/// Sets the base offset. The CRC does not cover it.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_base_offset(batch: &mut [u8], base_offset: i64) {
    assert!(batch.len() >= HEADER_LEN, "a batch has a header");
    batch[..8].copy_from_slice(&base_offset.to_be_bytes());
}

/// Sets the leader epoch. The CRC does not cover it.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_leader_epoch(batch: &mut [u8], leader_epoch: i32) {
    assert!(batch.len() >= HEADER_LEN, "a batch has a header");
    batch[LEADER_EPOCH_AT..LEADER_EPOCH_AT + 4].copy_from_slice(&leader_epoch.to_be_bytes());
}

/// Makes `timestamp` the time of every record of the batch (log append time) and computes the CRC
/// again. `batch` is exactly one batch.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_log_append_time(batch: &mut [u8], timestamp: i64) {
    patch_time(batch, timestamp, TimestampType::LogAppendTime);
}

/// Sets the max timestamp of a batch with create times and computes the CRC again. `batch` is
/// exactly one batch.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_max_timestamp(batch: &mut [u8], timestamp: i64) {
    patch_time(batch, timestamp, TimestampType::CreateTime);
}

/// Takes a batch out of its committed transaction, and forgets its producer unless `keep_producer`;
/// computes the CRC again. `batch` is exactly one batch.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_committed(batch: &mut [u8], keep_producer: bool) {
    assert!(batch.len() >= HEADER_LEN, "a batch has a header");
    let attributes = i16::from_be_bytes([batch[ATTRIBUTES_AT], batch[ATTRIBUTES_AT + 1]]);
    let attributes = Attributes(attributes).without_transaction();
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
    if !keep_producer {
        patch_producer(batch, NO_PRODUCER_ID, NO_PRODUCER_EPOCH, NO_SEQUENCE);
    }
    patch_crc(batch);
}

/// Makes a batch part of a producer's transaction, with `base_sequence` for its first record; computes the CRC again.
/// `batch` is exactly one batch.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_transactional(batch: &mut [u8], producer_id: i64, epoch: i16, base_sequence: i32) {
    assert!(batch.len() >= HEADER_LEN, "a batch has a header");
    let attributes = i16::from_be_bytes([batch[ATTRIBUTES_AT], batch[ATTRIBUTES_AT + 1]]);
    let attributes = Attributes(attributes).with_transactional();
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
    patch_producer(batch, producer_id, epoch, base_sequence);
    patch_crc(batch);
}

/// Gives a batch to another producer, with the same epoch and sequences; computes the CRC again. `batch` is exactly one
/// batch.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn patch_producer_id(batch: &mut [u8], producer_id: i64) {
    assert!(batch.len() >= HEADER_LEN, "a batch has a header");
    batch[PRODUCER_ID_AT..PRODUCER_ID_AT + 8].copy_from_slice(&producer_id.to_be_bytes());
    patch_crc(batch);
}

fn patch_producer(batch: &mut [u8], producer_id: i64, epoch: i16, base_sequence: i32) {
    batch[PRODUCER_ID_AT..PRODUCER_ID_AT + 8].copy_from_slice(&producer_id.to_be_bytes());
    batch[PRODUCER_ID_AT + 8..PRODUCER_ID_AT + 10].copy_from_slice(&epoch.to_be_bytes());
    batch[PRODUCER_ID_AT + 10..PRODUCER_ID_AT + 14].copy_from_slice(&base_sequence.to_be_bytes());
}

fn patch_time(batch: &mut [u8], timestamp: i64, timestamp_type: TimestampType) {
    assert!(batch.len() >= HEADER_LEN, "a batch has a header");
    let attributes = i16::from_be_bytes([batch[ATTRIBUTES_AT], batch[ATTRIBUTES_AT + 1]]);
    let attributes = Attributes(attributes).with_timestamp_type(timestamp_type);
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
    batch[MAX_TIMESTAMP_AT..MAX_TIMESTAMP_AT + 8].copy_from_slice(&timestamp.to_be_bytes());
    patch_crc(batch);
}

pub(super) fn patch_crc(batch: &mut [u8]) {
    let crc = strandline_checksum::crc32c(&batch[ATTRIBUTES_AT..]);
    batch[CRC_AT..CRC_AT + 4].copy_from_slice(&crc.to_be_bytes());
}
