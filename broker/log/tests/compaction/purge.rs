//! After a pass and a purge, the disk has exactly the values that the log still has.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_log::compaction::{Compaction, CompactionOptions, Progress};
use strandline_log::disk::sim::SimDisk;
use strandline_log::{AppendOrigin, Disk as _, Journal, PartitionLog, PartitionLogOptions};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::consumer::consume_range;
use crate::support::{DIR, Spec, batch, open, read_all, sim_options, tp};

/// Each value is this prefix and its offset.
const PREFIX: &[u8; 8] = b"personal";

fn offsets_on_disk(disk: &SimDisk) -> BTreeSet<i64> {
    let mut offsets = BTreeSet::new();
    for name in disk.list(Path::new(DIR)).unwrap() {
        let bytes = disk.contents(&Path::new(DIR).join(name)).unwrap();
        let values = bytes.windows(16).filter_map(|window| window.strip_prefix(PREFIX));
        offsets.extend(values.map(|offset| i64::from_be_bytes(offset.try_into().unwrap())));
    }
    offsets
}

fn compact(journal: &Journal, log: &Arc<PartitionLog>) {
    log.roll();
    while journal.step() {}
    let options = CompactionOptions {
        uploaded_end: i64::MAX,
        end_offset: log.log_end_offset(),
        high_watermark: log.log_end_offset(),
        now_ms: 1,
        delete_retention_ms: 0,
        deletes_below: i64::MAX,
        key_bytes_max: 1 << 20,
        message_bytes_max: usize::MAX,
    };
    let mut pass = Compaction::begin(log, &options).unwrap();
    while !matches!(pass.step().unwrap(), Progress::Done(_)) {}
}

#[test]
fn no_removed_value_stays_on_the_disk() {
    for seed in 0..20 {
        let mut random = SmallRng::seed_from_u64(seed);
        let disk = SimDisk::new(seed, 4 << 20);
        let mut newest = HashMap::new();
        let mut batches = 0;
        for round in 0..6 {
            let (journal, _) = open(&disk, sim_options());
            let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
            // Its records keep the files in use.
            let neighbour = journal.create_log(tp(1), PartitionLogOptions::default()).unwrap();
            for _ in 0..random.random_range(1..30) {
                let mut builder = RecordBatchBuilder::new(Codec::None);
                for offset in (log.log_end_offset()..).take(5) {
                    let key = [random.random_range(0..20_u8)];
                    let value = [*PREFIX, offset.to_be_bytes()].concat();
                    builder.append(1, Some(&key), Some(&value), &[]).unwrap();
                    let _ = newest.insert(key, offset);
                }
                let _ =
                    log.append(builder.build().unwrap(), 1, AppendOrigin::Client, None).unwrap();
                let other = batch(Spec { payload: 2000, ..Spec::default() });
                let _ = neighbour.append(other, 1, AppendOrigin::Client, None).unwrap();
                batches += 1;
                while journal.step() {}
            }
            if random.random_bool(0.3) {
                log.set_log_start_offset(log.log_end_offset() - 2, 1).unwrap();
                newest.retain(|_, offset| *offset >= log.log_start_offset());
            }
            // Without a pass, the purge moves records to a cold file in which they die later.
            let is_compacted = random.random_bool(0.7);
            if is_compacted {
                compact(&journal, &log);
            }
            let purge = journal.purge(&[tp(0).topic_id]);
            while journal.maintain() {}
            assert_eq!(purge.outcome(), Some(Ok(())), "seed {seed}, round {round}");
            assert_eq!(read_all(&neighbour, 0).unwrap().len(), batches);
            let read = consume_range(&log, log.log_start_offset(), log.log_end_offset()).unwrap();
            disk.crash();
            drop(journal);
            disk.crash();
            if is_compacted {
                let expected: BTreeSet<i64> = newest.values().copied().collect();
                assert_eq!(offsets_on_disk(&disk), expected, "seed {seed}, round {round}");
                assert!(read.iter().map(|record| record.offset).eq(expected), "seed {seed}");
            }
        }
    }
}
