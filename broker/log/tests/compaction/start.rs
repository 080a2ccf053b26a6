//! The log starts within what the open file has as a whole.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_log::compaction::{
    Compaction, CompactionOptions, Progress, empty_batches, record_below,
};
use strandline_log::disk::sim::SimDisk;
use strandline_log::{AppendOrigin, Backfill, Journal, PartitionLog, PartitionLogOptions};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::consumer::consume_range;
use crate::support::{open, sim_options, tp};

pub(crate) const OPTIONS: CompactionOptions = CompactionOptions {
    uploaded_end: i64::MAX,
    end_offset: 20,
    high_watermark: 30,
    now_ms: 1,
    delete_retention_ms: 0,
    deletes_below: i64::MAX,
    key_bytes_max: 1 << 20,
    message_bytes_max: usize::MAX,
};

fn batch(records: usize) -> Bytes {
    let mut builder = RecordBatchBuilder::new(Codec::None);
    for key in 0..records {
        builder.append(1, Some(&key.to_be_bytes()), Some(b"value"), &[]).unwrap();
    }
    builder.build().unwrap()
}

pub(crate) fn append(journal: &Journal, log: &PartitionLog, batches: &[usize]) {
    for records in batches {
        let _ = log.append(batch(*records), 1, AppendOrigin::Client, None).unwrap();
    }
    while journal.step() {}
}

pub(crate) fn offsets(log: &PartitionLog, range: Range<i64>) -> Vec<i64> {
    let read = consume_range(log, range.start, range.end).unwrap();
    read.iter().map(|record| record.offset).collect()
}

fn log() -> (Arc<Journal>, Arc<PartitionLog>) {
    let (journal, _) = open(&SimDisk::new(1, 8 << 20), sim_options());
    let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
    (journal, log)
}

#[test]
fn a_pass_leaves_no_hole_behind_a_start_within_a_run() {
    let (journal, log) = log();
    append(&journal, &log, &[10]);
    append(&journal, &log, &[10]);
    log.roll();
    append(&journal, &log, &[10]);
    log.set_log_start_offset(5, 1).unwrap();
    let mut pass = Compaction::begin(&log, &OPTIONS).unwrap();
    while !matches!(pass.step().unwrap(), Progress::Done(done) if done.end_offset == 20) {}
    assert_eq!(offsets(&log, 5..30), (10..30).collect::<Vec<_>>());
}

#[test]
fn a_compacted_batch_loses_the_records_that_the_start_has_passed() {
    let (journal, log) = log();
    let finish = |mut pass: Compaction| while !matches!(pass.step().unwrap(), Progress::Done(_)) {};
    append(&journal, &log, &[20]);
    log.roll();
    append(&journal, &log, &[10]);
    log.set_log_start_offset(2, 1).unwrap();
    assert_eq!(record_below(&log, 2).unwrap(), Some(0));
    assert!(log.dirtiness(30, 0).dirty_bytes > 0);
    assert!(Compaction::of_first_batch(&log, &OPTIONS).unwrap().is_none());
    finish(Compaction::begin(&log, &OPTIONS).unwrap());
    assert_eq!(record_below(&log, 2).unwrap(), None);

    log.set_log_start_offset(5, 2).unwrap();
    assert_eq!(record_below(&log, 5).unwrap(), Some(2));
    finish(Compaction::of_first_batch(&log, &OPTIONS).unwrap().unwrap());
    assert_eq!(record_below(&log, 5).unwrap(), None);
    assert_eq!(log.clean_end_offset(), 20);
    assert_eq!(offsets(&log, 5..30), (5..30).collect::<Vec<_>>());
}

#[test]
fn a_log_is_cut_behind_what_came_back_to_it() {
    let (journal, log) = log();
    append(&journal, &log, &[8, 12]);
    log.drop_local_below(10, 1).unwrap();
    while journal.step() {}
    let mut front = Backfill::begin(&log, 1_000).unwrap().unwrap();
    // The other copy is compacted.
    for batch in empty_batches(0..10, &[(1, 0)], 0).unwrap() {
        assert!(front.push(batch).unwrap());
    }
    assert!(front.finish(0, 1).unwrap());
    assert_eq!(offsets(&log, 0..20), (10..20).collect::<Vec<_>>());
    let found = log.batch_for_timestamp(1, 0, 20).unwrap().unwrap();
    assert_eq!(found.header().base_offset, 8, "not what is below, where the other copy counts");
    log.truncate(12, 2).unwrap();
    assert_eq!(log.log_end_offset(), 10);
    assert_eq!(offsets(&log, 0..10), []);
    let _ = log.append(batch(10), 2, AppendOrigin::Client, None).unwrap();
    while journal.step() {}
    assert_eq!(offsets(&log, 0..20), (10..20).collect::<Vec<_>>());
}
