//! Goal: what an upload reads for the producers of a segment does not grow with the journal's age.
//! Method: counts the operations of the simulated disk, with a cache that holds a single footer.

use strandline_log::disk::sim::SimDisk;
use strandline_log::{AppendOrigin, PartitionLog, PartitionLogOptions};

use crate::support::*;

/// About as many fill a file.
const BATCHES_PER_FILE: i32 = 9;

fn write(log: &PartitionLog, batches: i32) {
    for _ in 0..batches {
        let producer = (7, 0, i32::try_from(log.log_end_offset()).unwrap());
        let batch = batch(Spec { payload: 7_000, producer, ..Spec::default() });
        log.append(batch, 1, AppendOrigin::Client, None).unwrap();
        log.flush().unwrap();
    }
}

/// The disk operations for the first uploads after a restart, of segments that wait.
fn operations(files: i32) -> u64 {
    let (disk, mut options) = (SimDisk::new(1, 64 << 20), sim_options());
    options.footer_cache_bytes = 0;
    let (journal, _) = open(&disk, options.clone());
    write(
        &journal.create_log(tp(0), PartitionLogOptions::default()).unwrap(),
        files * BATCHES_PER_FILE,
    );
    journal.close().unwrap();
    let (journal, _) = open(&disk, options);
    let log = journal.log(&tp(0)).unwrap();
    for _ in 0..3 {
        write(&log, BATCHES_PER_FILE);
        log.roll();
    }
    log.flush().unwrap();
    let (before, segments) = (disk.steps(), log.sealed_segments());
    // The first append has closed the old segment too.
    assert_eq!(segments.len(), 4);
    for segment in segments {
        assert_eq!(
            i64::from(segment.producers().unwrap()[0].last_sequence()),
            segment.end_offset() - 1
        );
    }
    disk.steps() - before
}

#[test]
fn an_upload_reads_only_the_files_of_its_segment() {
    let (young, old) = (operations(10), operations(200));
    assert!(
        old <= young && young < 40,
        "{young} operations on a young journal, {old} on an old one"
    );
}
