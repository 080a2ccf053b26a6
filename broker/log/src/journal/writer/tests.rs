//! The writer in a journal without threads, step by step.

use strandline_protocol::Uuid;
use strandline_protocol::clock::ManualClock;

use super::*;
use crate::disk::sim::SimDisk;
use crate::{AppendOrigin, Journal, JournalOptions, LocalRead, PartitionLog, PartitionLogOptions};

/// A batch of one record; its content does not matter.
fn batch() -> bytes::Bytes {
    let mut b = vec![0; 80];
    b[8..12].copy_from_slice(&68_i32.to_be_bytes());
    b[16] = 2;
    b[43..57].fill(0xFF);
    b[57..61].copy_from_slice(&1_i32.to_be_bytes());
    let crc = crate::format::crc32c(&b[21..]);
    b[17..21].copy_from_slice(&crc.to_be_bytes());
    b.into()
}

pub(crate) const TP: TopicPartition = TopicPartition { topic_id: Uuid([7; 16]), partition: 0 };

/// The log of the tests.
pub(crate) fn create(journal: &Journal) -> Arc<PartitionLog> {
    let log = journal.create_log(TP, PartitionLogOptions::default());
    log.unwrap()
}

/// A journal of small files without threads.
pub(crate) fn open(disk: &SimDisk) -> Arc<Journal> {
    let mut options = JournalOptions::new("/journal");
    options.file_size_bytes = 64 << 10;
    options.first_file_size_bytes = 64 << 10;
    options.group_bytes = 12 << 10;
    options.prealloc_bytes = 0;
    options.metadata_reserve_bytes = 0;
    options.threads = false;
    let clock = Arc::new(ManualClock::new(1));
    Journal::open(Arc::new(disk.clone()), clock, options).unwrap().0
}

#[test]
fn a_log_that_is_deleted_while_its_group_is_written_leaves_its_file_empty() {
    let journal = open(&SimDisk::new(1, 4 << 20));
    let log = create(&journal);
    log.append(batch(), 1, AppendOrigin::Client, None).unwrap();
    let manual = journal.manual();
    let core = Arc::clone(&manual.housekeeper.lock().core);
    let file = core.store.files.all().pop().unwrap();
    let mut writer = manual.writer.lock();
    let Writer { waiting, recycles, .. } = &mut *writer;
    core.queue.take(waiting, recycles);
    let (entries, _) = writer.gather(&core, 32 << 10);
    writer.submit(&core, entries).unwrap();
    let _ = log.delete(1);
    writer.complete(&core).unwrap();
    // The entry that deletes it goes into the next file.
    assert!(writer.roll(&core).unwrap());
    assert_eq!(file.live_extents.load(Ordering::Relaxed), 0);
}

#[test]
fn a_log_created_after_a_deletion_that_only_a_footer_tells_is_kept() {
    let disk = SimDisk::new(1, 4 << 20);
    let journal = open(&disk);
    let log = create(&journal);
    assert!(journal.step());
    let _ = log.delete(1);
    let manual = journal.manual();
    let core = Arc::clone(&manual.housekeeper.lock().core);
    manual.writer.lock().seal(&core).unwrap();
    disk.crash();
    let journal = open(&disk);
    assert!(journal.logs().is_empty());
    let log = create(&journal);
    log.append(batch(), 1, AppendOrigin::Client, None).unwrap();
    assert!(journal.step());
    disk.crash();
    assert!(open(&disk).log(&TP).is_some());
}

#[test]
fn followers_read_a_group_that_waits_for_the_disk_and_consumers_do_not() {
    let journal = open(&SimDisk::new(1, 4 << 20));
    let log = create(&journal);
    log.lead(1);
    log.serve_followers();
    while log.log_end_offset() < 300 {
        log.append(batch(), 1, AppendOrigin::Client, None).unwrap();
    }
    assert!(journal.step());
    let (durable, encoded) = (log.durable_end_offset(), log.encoded_end_offset());
    assert!(0 < durable && durable < encoded, "{durable} and {encoded}");
    let offsets = |read| match read {
        Ok(LocalRead::Ready(records)) => {
            records.batches().map(|batch| batch.unwrap().header().base_offset).collect::<Vec<_>>()
        }
        other => panic!("{other:?}"),
    };
    assert_eq!(offsets(log.read(durable, 1 << 20, i64::MAX, true)), [0; 0]);
    assert_eq!(offsets(log.read_for_follower(durable, 1 << 20)), Vec::from_iter(durable..encoded));
    assert_eq!(offsets(log.read_for_follower(durable + 1, 1)), [durable + 1]);
    assert_eq!(offsets(log.read_for_follower(0, 1 << 20)), Vec::from_iter(0..durable));

    log.truncate(1, 2).unwrap();
    assert_eq!(log.encoded_end_offset(), 1);
    assert_eq!(offsets(log.read_for_follower(1, 1 << 20)), [0; 0]);
}
