//! The writer in a journal without threads, step by step.

use strandline_protocol::Uuid;
use strandline_protocol::clock::ManualClock;

use super::*;
use crate::disk::sim::SimDisk;
use crate::{AppendOrigin, Journal, JournalOptions, LocalRead, PartitionLog, PartitionLogOptions};

/// A batch of one record; its content does not matter.
fn batch() -> bytes::Bytes {
    sized_batch(80)
}

fn sized_batch(len: u16) -> bytes::Bytes {
    let mut b = vec![0; len.into()];
    b[8..12].copy_from_slice(&(i32::from(len) - 12).to_be_bytes());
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
    open_with(disk, |_| ())
}

fn open_with(disk: &SimDisk, change: impl FnOnce(&mut JournalOptions)) -> Arc<Journal> {
    let mut options = JournalOptions::new("/journal");
    options.file_size_bytes = 64 << 10;
    options.first_file_size_bytes = 64 << 10;
    options.group_bytes = 12 << 10;
    options.prealloc_bytes = 0;
    options.metadata_reserve_bytes = 0;
    options.threads = false;
    change(&mut options);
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

#[test]
fn a_file_is_sealed_early_when_it_has_many_runs_unless_space_is_short() {
    let most_runs = |capacity| {
        let disk = SimDisk::new(1, capacity);
        let journal = open_with(&disk, |options| options.file_runs_max = 4);
        let log = create(&journal);
        let mut most = 0;
        for _ in 0..30 {
            log.append(batch(), 1, AppendOrigin::Client, None).unwrap();
            while journal.step() {}
            most =
                most.max(journal.manual().writer.lock().open.as_ref().unwrap().builder.run_count);
        }
        disk.crash();
        assert_eq!(open(&disk).log(&TP).unwrap().log_end_offset(), 30);
        most
    };
    assert_eq!(most_runs(4 << 20), 4);
    assert!(most_runs(768 << 10) > 4);
}

#[test]
fn a_steady_load_allocates_no_memory_once_the_tail_cache_is_full() {
    const CACHE: usize = 32 << 20;
    let journal = open_with(&SimDisk::new(1, 1 << 30), |options| {
        (options.file_size_bytes, options.first_file_size_bytes) = (CACHE as u64, CACHE as u64);
        (options.group_bytes, options.tail_cache_bytes) = (1 << 20, CACHE);
    });
    let (log, batch) = (create(&journal), sized_batch(60_000));
    for group in 0..800 {
        for _ in 0..=group * 7 % 12 {
            log.append(batch.clone(), 1, AppendOrigin::Client, None).unwrap();
        }
        while journal.step() {}
        journal.limit_tail_cache(CACHE);
    }
    let stats = journal.stats();
    assert!(stats.bytes_written > 8 * CACHE as u64 && stats.tail_bytes > CACHE * 9 / 10);
    assert!(stats.slab_bytes_allocated <= 2 * CACHE as u64, "{stats:?}");
}
