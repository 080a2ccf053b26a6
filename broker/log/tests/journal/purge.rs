//! A purge leaves no byte of a deleted log and every record of the others, whenever the power fails.

use std::path::Path;

use strandline_log::disk::sim::SimDisk;
use strandline_log::{
    AppendOrigin, Disk as _, FatalHook, Journal, JournalOptions, PartitionLogOptions, PurgeError,
};

use crate::support::{DIR, Spec, batch, open, read_all, sim_options, tp};

/// The tag of every batch of the log that is deleted.
const SECRET: &[u8; 8] = b"personal";
const FILE_BYTES: u64 = 64 << 10;

fn options() -> JournalOptions {
    JournalOptions { fatal: FatalHook::new(|_| {}), ..sim_options() }
}

/// Appends to log 0, which stays, or to log 1. False if the disk is full.
fn append(journal: &Journal, partition: i32) -> bool {
    let log = journal.create_log(tp(partition), PartitionLogOptions::default()).unwrap();
    let tag = if partition == 1 { u64::from_be_bytes(*SECRET) } else { 7 };
    let records = batch(Spec { payload: 2000, tag, ..Spec::default() });
    let appended = log.append(records, 1, AppendOrigin::Client, None);
    while journal.step() {}
    appended.is_ok()
}

/// A journal with the deleted log in recycled files, in files of the other log, and in the open file.
fn used_disk(seed: u64, files: u64) -> SimDisk {
    let disk = SimDisk::new(seed, files * FILE_BYTES);
    let (journal, _) = open(&disk, options());
    assert!((0..60).all(|_| append(&journal, 1)));
    journal.log(&tp(1)).unwrap().set_log_start_offset(60, 1).unwrap();
    while journal.maintain() {}
    assert!((0..40).all(|n| append(&journal, i32::from(n % 3 == 0))));
    journal.delete_log(tp(1), 2).unwrap();
    disk.crash();
    drop(journal);
    disk.crash();
    disk
}

fn has_secret(disk: &SimDisk) -> bool {
    let names = disk.list(Path::new(DIR)).unwrap();
    let mut files = names.iter().map(|name| disk.contents(&Path::new(DIR).join(name)).unwrap());
    files.any(|bytes| bytes.windows(SECRET.len()).any(|window| window == SECRET))
}

fn purge(journal: &Journal) -> Option<Result<(), PurgeError>> {
    let purge = journal.purge(&[]);
    while journal.maintain() {}
    purge.outcome()
}

fn kept(journal: &Journal) -> usize {
    read_all(&journal.log(&tp(0)).unwrap(), 0).unwrap().len()
}

#[test]
fn a_purge_survives_a_crash_at_every_step() {
    for step in 0.. {
        let disk = used_disk(step, 40);
        assert!(has_secret(&disk));
        let (journal, _) = open(&disk, options());
        disk.crash_at(disk.steps() + step);
        let is_done = purge(&journal) == Some(Ok(()));
        let was_interrupted = disk.is_down();
        disk.crash();
        drop(journal);
        disk.crash();
        assert!(!(is_done && has_secret(&disk)), "step {step}: the success was not durable");

        let (journal, report) = open(&disk, options());
        assert!(!report.is_damaged(), "step {step}: {report:?}");
        assert_eq!(purge(&journal), Some(Ok(())), "step {step}");
        assert!(!has_secret(&disk), "step {step}");
        assert_eq!((kept(&journal), journal.logs().len()), (26, 1), "step {step}");
        if !was_interrupted {
            assert!(is_done);
            break;
        }
    }
}

#[test]
fn a_second_purge_copies_nothing() {
    let disk = used_disk(1, 40);
    let (journal, _) = open(&disk, options());
    assert_eq!(purge(&journal), Some(Ok(())));
    let copied = journal.stats().bytes_copied;
    assert_eq!(purge(&journal), Some(Ok(())));
    assert_eq!(journal.stats().bytes_copied, copied);
}

#[test]
fn a_full_disk_is_purged_or_says_so() {
    let disk = used_disk(1, 16);
    let (journal, _) = open(&disk, options());
    while append(&journal, 0) {}
    let before = kept(&journal);
    let mut outcome = purge(&journal);
    if outcome == Some(Err(PurgeError::NoSpace)) {
        disk.set_capacity(40 * FILE_BYTES);
        drop(journal);
        let (journal, _) = open(&disk, options());
        outcome = purge(&journal);
        assert_eq!(kept(&journal), before);
    } else {
        assert_eq!(kept(&journal), before);
    }
    assert_eq!(outcome, Some(Ok(())));
    assert!(!has_secret(&disk));
}
