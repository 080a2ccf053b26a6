//! Bytes that copy-forward writes for each byte that producers write, by how full the journal is.
//!
//! The worst mix for it: all logs are written at the same rate, and each keeps another part of what it
//! got, so that dead bytes are spread over all files. `cargo run --release -p strandline-log
//! --example write_amplification`
#![allow(missing_docs, clippy::unwrap_used, clippy::print_stdout)]

#[path = "../tests/journal/support.rs"]
#[allow(dead_code)]
mod support;

use std::collections::VecDeque;

use strandline_log::disk::sim::{SimDisk, SimRng};
use strandline_log::{AppendError, AppendOrigin, Journal, PartitionLogOptions};

use crate::support::{Spec, batch, open, sim_options, tp};

const FILE_BYTES: u64 = 512 << 10;
const DISK_BYTES: u64 = 128 * FILE_BYTES;
const LOGS: i32 = 24;
const BATCH_BYTES: u64 = 16 << 10;

/// Appends to every log, waiting for housekeeping where the disk is full, and moves the starts so that
/// `live` bytes stay.
fn round(journal: &Journal, logs: &mut [VecDeque<i64>], live: u64, index: &mut u64) -> bool {
    let weights: u64 = (1..=u64::from(LOGS.unsigned_abs())).sum();
    for (partition, ends) in (0..).zip(logs) {
        let log = journal.create_log(tp(partition), PartitionLogOptions::default()).unwrap();
        let payload = usize::try_from(BATCH_BYTES).unwrap() - 61;
        let bytes = batch(Spec { payload, ..Spec::default() });
        loop {
            match log.append(bytes.clone(), 1, AppendOrigin::Client, None) {
                Ok(appended) => {
                    ends.push_back(appended.end_offset);
                    break;
                }
                Err(AppendError::DiskFull) if journal.maintain() || journal.step() => {}
                Err(_) => return false,
            }
        }
        let kept = live * u64::from(partition.unsigned_abs() + 1) / weights / BATCH_BYTES;
        if ends.len() as u64 > kept + 8 {
            let gone = ends.len() - usize::try_from(kept).unwrap();
            let start = ends.drain(..gone).next_back().unwrap();
            *index += 1;
            while journal.step() {}
            log.set_log_start_offset(start, *index).unwrap();
        }
    }
    while journal.step() {}
    let _ = journal.maintain();
    true
}

fn main() {
    println!("| live bytes, % of the journal's space | copied per byte written |");
    println!("|---|---|");
    for percent in [30, 50, 60, 70, 75, 80, 85, 88, 90, 92, 94] {
        let mut options = sim_options();
        options.file_size_bytes = FILE_BYTES;
        options.first_file_size_bytes = FILE_BYTES;
        options.group_bytes = 128 << 10;
        options.batch_bytes_max = 64 << 10;
        options.run_bytes_max = 64 << 10;
        options.tail_cache_bytes = 1 << 20;
        options.footer_cache_bytes = 8 << 20;
        let disk = SimDisk::new(SimRng::new(percent).next_u64(), DISK_BYTES);
        let (journal, _) = open(&disk, options);
        let live = DISK_BYTES * percent / 100;
        let mut logs = vec![VecDeque::new(); usize::try_from(LOGS).unwrap()];
        let (mut index, mut before) = (0, journal.stats());
        let bytes = BATCH_BYTES * u64::from(LOGS.unsigned_abs());
        let rounds = 3 * DISK_BYTES / bytes;
        let mut went = true;
        for number in 0..2 * rounds {
            if number == rounds {
                before = journal.stats();
            }
            went = went && round(&journal, &mut logs, live, &mut index);
        }
        let after = journal.stats();
        let written = (after.bytes_acknowledged - before.bytes_acknowledged) as f64;
        let copied = (after.bytes_copied - before.bytes_copied) as f64;
        if went {
            println!("| {percent} | {:.2} |", copied / written);
        } else {
            println!("| {percent} | full: producers are refused |");
        }
    }
}
