//! Reads a log as a consumer with read_committed does.

use std::collections::{BTreeMap, HashMap, HashSet};

use strandline_log::{LocalRead, PartitionLog};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::ControlRecord;

/// A record as it is delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Delivered {
    pub(crate) offset: i64,
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
    pub(crate) timestamp: i64,
}

fn read(log: &PartitionLog, offset: i64, end: i64) -> Result<Records, String> {
    match log.read(offset, 10_000, end, true).map_err(|e| e.to_string())? {
        LocalRead::Ready(records) => Ok(records),
        LocalRead::Disk(plan) => plan.run().map_err(|e| e.to_string()),
    }
}

/// First offset and producer of every aborted transaction whose marker is at or above `from`, the last one first.
fn aborted(log: &PartitionLog, from: i64) -> Result<Vec<(i64, i64)>, String> {
    let start = log.local_log_start_offset();
    let (mut open, mut aborted) = (HashMap::new(), Vec::new());
    let mut next = start;
    while next < log.durable_end_offset() {
        let records = read(log, next, i64::MAX)?;
        if records.is_empty() {
            return Err(format!("nothing at {next}"));
        }
        for batch in records.batches() {
            let batch = batch.map_err(|e| e.to_string())?;
            let header = batch.header();
            next = header.end_offset();
            match ControlRecord::of_batch(batch.bytes()) {
                Some(ControlRecord::EndTransaction(marker)) if header.attributes.is_control() => {
                    let first = open.remove(&header.producer_id);
                    let first = first.filter(|_| !marker.committed && next > from);
                    aborted.extend(first.map(|at| (at, header.producer_id)));
                }
                _ if header.attributes.is_transactional() => {
                    let _ = open.entry(header.producer_id).or_insert(header.base_offset);
                }
                _ => {}
            }
        }
    }
    aborted.sort_unstable_by_key(|(first, _)| std::cmp::Reverse(*first));
    Ok(aborted)
}

/// Everything from the local start to the last stable offset.
pub(crate) fn consume(log: &PartitionLog) -> Result<Vec<Delivered>, String> {
    consume_range(log, log.local_log_start_offset(), log.last_stable_offset())
}

/// Everything from one offset to another.
pub(crate) fn consume_range(
    log: &PartitionLog,
    start: i64,
    end: i64,
) -> Result<Vec<Delivered>, String> {
    let mut aborted = aborted(log, start)?;
    let (mut skipped, mut next) = (HashSet::new(), start);
    let mut delivered = Vec::new();
    while next < end {
        // A compacted batch may go over the end.
        let records = read(log, next, log.last_stable_offset())?;
        if records.is_empty() {
            return Err(format!("nothing at {next} of {end}"));
        }
        for batch in records.batches() {
            let batch = batch.map_err(|e| e.to_string())?;
            let header = *batch.header();
            if header.base_offset > next || header.end_offset() <= next {
                return Err(format!("{header:?} at {next}"));
            }
            let from = next;
            next = header.end_offset();
            while aborted.last().is_some_and(|a| a.0 <= header.last_offset()) {
                skipped.extend(aborted.pop().map(|a| a.1));
            }
            if header.attributes.is_control() {
                let marker = ControlRecord::of_batch(batch.bytes());
                if matches!(marker, Some(ControlRecord::EndTransaction(end)) if !end.committed) {
                    let _ = skipped.remove(&header.producer_id);
                }
                continue;
            }
            if header.attributes.is_transactional() && skipped.contains(&header.producer_id) {
                continue;
            }
            for record in &batch.records(1 << 20).map_err(|e| e.to_string())? {
                let record = record.map_err(|e| e.to_string())?;
                if (from..end).contains(&record.offset) {
                    delivered.push(Delivered {
                        offset: record.offset,
                        key: record.key.map(<[u8]>::to_vec),
                        value: record.value.map(<[u8]>::to_vec),
                        timestamp: record.timestamp,
                    });
                }
            }
        }
    }
    Ok(delivered)
}

/// What is left of the records when each replaces the one before with its key.
fn table(delivered: &[Delivered]) -> BTreeMap<&[u8], &Delivered> {
    let mut table = BTreeMap::new();
    for record in delivered {
        let Some(key) = record.key.as_deref() else {
            continue;
        };
        let _ = match &record.value {
            Some(_) => table.insert(key, record),
            None => table.remove(key),
        };
    }
    table
}

/// Whether the same is left of both; else the first key that differs.
pub(crate) fn same_table(ours: &[Delivered], twins: &[Delivered]) -> Result<(), String> {
    let (ours, twins) = (table(ours), table(twins));
    let mut keys = ours.keys().chain(twins.keys());
    match keys.find(|key| ours.get(*key) != twins.get(*key)) {
        Some(key) => Err(format!("{:?}, the twin {:?}", ours.get(key), twins.get(key))),
        None => Ok(()),
    }
}
