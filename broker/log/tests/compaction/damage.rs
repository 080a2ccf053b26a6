//! A file that compaction has written loses its footer.

use std::path::Path;

use strandline_log::PartitionLogOptions;
use strandline_log::compaction::{Compaction, CompactionOptions, Progress};
use strandline_log::disk::Disk as _;
use strandline_log::disk::sim::SimDisk;
use strandline_log::format::footer::TRAILER_LEN;

use crate::start::{OPTIONS, append, offsets};
use crate::support::{DIR, open, sim_options, tp};

#[test]
fn compacted_records_do_not_come_back_with_a_damaged_footer() {
    let disk = SimDisk::new(1, 8 << 20);
    let (journal, _) = open(&disk, sim_options());
    let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
    append(&journal, &log, &[10, 10]);
    log.roll();
    append(&journal, &log, &[10]);
    let mut pass = Compaction::begin(&log, &OPTIONS).unwrap();
    while !matches!(pass.step().unwrap(), Progress::Done(_)) {}

    let disk = disk.fork();
    let paths = disk.list(Path::new(DIR)).unwrap().into_iter().map(|it| Path::new(DIR).join(it));
    let files = paths.map(|path| (disk.contents(&path).unwrap(), path));
    let sealed = files.filter(|(bytes, _)| {
        bytes.len() > TRAILER_LEN && bytes[bytes.len() - TRAILER_LEN..].starts_with(b"STRLFOOT")
    });
    let (mut bytes, path) = sealed.min_by_key(|(bytes, _)| bytes.len()).unwrap();
    let last_block = bytes.len() - 4096;
    bytes[last_block] ^= 1;
    disk.replace(&path, bytes);

    for start in 0..2 {
        disk.crash();
        let (journal, report) = open(&disk, sim_options());
        assert!(!report.is_damaged() && (start == 0 || report.repaired.is_empty()), "{report:?}");
        let log = journal.log(&tp(0)).unwrap();
        assert_eq!(offsets(&log, 0..30), Vec::from_iter(10..30));
        if start == 1 {
            log.roll();
            let options = CompactionOptions { end_offset: 30, ..OPTIONS };
            let mut pass = Compaction::begin(&log, &options).unwrap();
            while !matches!(pass.step().unwrap(), Progress::Done(_)) {}
            assert_eq!(offsets(&log, 0..30), Vec::from_iter(20..30));
        }
    }
}
