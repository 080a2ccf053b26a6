//! Goal: with more footers than their cache holds, partitions that are read one after another do
//! not each read all footers. Method: damages the footers after the first partition is read.

use std::sync::Arc;

use strandline_log::disk::sim::SimDisk;
use strandline_log::format::footer::{TRAILER_LEN, Trailer};
use strandline_log::{AppendOrigin, Journal, PartitionLogOptions};

use crate::damage::files;
use crate::support::*;

const PARTITIONS: i32 = 8;
const BATCHES: i64 = 1_200;

/// A restarted journal of several files, in which the batches of all partitions alternate.
fn journal(disk: &SimDisk) -> Arc<Journal> {
    let mut options = sim_options();
    options.file_size_bytes = 2 << 20;
    let (journal, _) = open(disk, options.clone());
    let create = |at| journal.create_log(tp(at), PartitionLogOptions::default()).unwrap();
    let logs: Vec<_> = (0..PARTITIONS).map(create).collect();
    for _ in 0..BATCHES {
        for (tag, log) in (0..).zip(&logs) {
            let batch = batch(Spec { payload: 200, tag, ..Spec::default() });
            log.append(batch, 1, AppendOrigin::Client, None).unwrap();
        }
        logs[logs.len() - 1].flush().unwrap();
    }
    journal.close().unwrap();
    open(disk, options).0
}

fn check_partition(journal: &Journal, partition: i32) {
    let tag = u64::try_from(partition).unwrap();
    let expected: Vec<_> = (0..BATCHES).map(|offset| (offset, offset + 1, tag)).collect();
    assert_eq!(read_all(&journal.log(&tp(partition)).unwrap(), 0).unwrap(), expected);
}

#[test]
fn a_footer_is_read_whole_only_once() {
    let disk = SimDisk::new(1, 64 << 20);
    let journal = journal(&disk);
    check_partition(&journal, 0);
    // A footer that is read whole is found by its trailer.
    for path in files(&disk) {
        let len = disk.contents(&path).unwrap().len();
        disk.refuse_reads(&path, len.saturating_sub(TRAILER_LEN)..len).unwrap();
    }
    (1..PARTITIONS).for_each(|partition| check_partition(&journal, partition));
}

#[test]
fn runs_that_are_read_alone_are_verified() {
    let disk = SimDisk::new(1, 64 << 20);
    let journal = journal(&disk);
    check_partition(&journal, 0);
    for path in files(&disk) {
        let mut bytes = disk.contents(&path).unwrap();
        let end = bytes.len().saturating_sub(TRAILER_LEN);
        let Some(trailer) = Trailer::decode(&bytes[end..]) else { continue };
        // Only a checksum reveals a changed timestamp, because reads do not use it.
        for at in usize::try_from(trailer.footer_position).unwrap()..end {
            if bytes[at..].starts_with(&Spec::default().timestamp.to_be_bytes()) {
                bytes[at] = 1;
            }
        }
        disk.replace(&path, bytes);
    }
    assert!(read_all(&journal.log(&tp(1)).unwrap(), 0).is_err());
}
