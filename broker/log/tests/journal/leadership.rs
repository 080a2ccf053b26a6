//! Which appends are allowed, and logs that begin above offset 0.

use std::sync::Arc;

use strandline_log::disk::sim::SimDisk;
use strandline_log::{
    AppendError, AppendOrigin, Checkpoint, FatalHook, Journal, PartitionLog, PartitionLogOptions,
};

use crate::support::*;

fn log(journal: &Journal) -> Arc<PartitionLog> {
    let log = journal.create_log(tp(0), PartitionLogOptions::default());
    log.unwrap()
}

/// A batch of producer 9 with the sequence number `sequence`, or of a leader at `placed`.
fn append(log: &PartitionLog, epoch: i32, sequence: i32) -> Result<i64, AppendError> {
    let spec =
        Spec { producer: (9, 0, sequence), tag: sequence.unsigned_abs().into(), ..Spec::default() };
    let appended = log.append(batch(spec), epoch, AppendOrigin::Client, None)?;
    Ok(appended.base_offset)
}

#[test]
fn only_appends_of_the_current_leader_epoch_enter_the_log() {
    let (journal, _) = open(&SimDisk::new(1, 2 << 20), sim_options());
    let log = log(&journal);
    log.lead(5);
    assert_eq!(append(&log, 5, 0), Ok(0));
    let fenced = |epoch| Err(AppendError::Fenced { epoch, current: 7 });
    log.lead(7);
    // A batch that was checked in epoch 5 and comes late, and one that comes early.
    assert_eq!(append(&log, 5, 1), fenced(5));
    assert_eq!(append(&log, 8, 1), fenced(8));
    // One of the leader that this broker followed.
    let replicated = log.append(batch(Spec::default()), 0, AppendOrigin::Replica, None);
    assert!(matches!(replicated, Err(AppendError::Fenced { .. })));
    log.follow();
    assert_eq!(append(&log, 7, 1), Err(AppendError::NotLeader));
    log.lead(8);
    assert_eq!(append(&log, 8, 1), Ok(1));
}

/// Makes a log with records in a sealed and in the open file begin at 500. `None` if the disk fails.
fn reset(journal: &Journal) -> Option<Arc<PartitionLog>> {
    let log = journal.create_log(tp(0), PartitionLogOptions::default()).ok()?;
    for sequence in 0..40 {
        let _ = append(&log, 1, sequence).ok()?;
        let _ = journal.step();
    }
    let mut producers = log.producers();
    producers.iter_mut().for_each(|p| p.batches.truncate(1));
    let checkpoint = Checkpoint { offset: 500, epochs: vec![(3, 200), (4, 480)], producers };
    let reset = log.reset(500, &checkpoint);
    reset.ok().map(|()| log)
}

fn check(log: &PartitionLog, when: &str) {
    let ends = (log.log_start_offset(), log.local_log_start_offset());
    assert_eq!((ends, log.log_end_offset()), ((500, 500), 500), "{when}");
    assert_eq!(log.latest_leader_epoch(), 4, "{when}");
    assert_eq!(log.producers()[0].batches.len(), 1, "{when}");
    assert!(read_all(log, 500).unwrap().is_empty(), "{when}");
    assert_eq!(log.size_bytes(), 0, "{when}");
}

#[test]
fn a_log_that_was_reset_begins_there_and_continues() {
    let disk = SimDisk::new(1, 2 << 20);
    let (journal, _) = open(&disk, sim_options());
    check(&reset(&journal).unwrap(), "after the reset");
    disk.crash();
    drop(journal);
    let (journal, report) = open(&disk, sim_options());
    assert!(!report.is_damaged(), "{report:?}");
    let log = log(&journal);
    check(&log, "after a crash");
    assert!(append(&log, 3, 36).is_err(), "an older epoch");
    assert_eq!(append(&log, 4, 36), Ok(500));
    while journal.step() || journal.maintain() {}
    journal.close().unwrap();
    drop(journal);
    let (journal, _) = open(&disk, sim_options());
    let log = journal.log(&tp(0)).unwrap();
    assert_eq!(read_all(&log, 500).unwrap(), [(500, 501, 36)]);
}

#[test]
fn a_crash_in_a_reset_leaves_the_former_log_the_new_one_or_none() {
    let mut seen = [false; 3];
    let mut options = sim_options();
    options.fatal = FatalHook::new(|_| {});
    for step in 0..40 {
        for seed in 0..8 {
            let disk = SimDisk::new(seed, 2 << 20);
            let (journal, _) = open(&disk, options.clone());
            disk.crash_at(disk.steps() + 40 + step);
            let _ = reset(&journal);
            disk.crash();
            drop(journal);
            let (journal, report) = open(&disk, options.clone());
            assert!(!report.is_damaged(), "{report:?}");
            let Some(log) = journal.log(&tp(0)) else {
                seen[0] = true;
                continue;
            };
            if log.log_start_offset() == 500 {
                check(&log, "after a crash in the reset");
                seen[1] = true;
            } else {
                let found = read_all(&log, 0).unwrap();
                assert_eq!(found.len() as i64, log.log_end_offset());
                seen[2] = true;
            }
        }
    }
    assert!(seen[1] && seen[2], "{seen:?}");
}
