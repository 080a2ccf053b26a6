//! Merging and compression change what the store holds, and nothing that a reader or retention sees.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures::TryStreamExt as _;
use object_store::memory::InMemory;
use object_store::{ObjectMeta, ObjectStoreExt as _};
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_protocol::clock::Clock as _;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::store::instrument::Operation;
use strandline_tiering::{
    Keys, LedPartition, LocalBackfill, ManifestLog as _, MergeOptions, Merger, RetentionSettings,
    SegmentEntry, TierError, TierHost, TierOptions, inspect,
};

use crate::fault::FaultStore;
use crate::faults::{FAULTS, check_references, small};
use crate::repair::{Replica, WITHOUT_GAPS};
use crate::support::{
    CLUSTER, CommitFault, Fixture, MemoryLog, NOW_MS, Shape, TestBatch, TestLog, led_partition,
    options, read_from, rng, tp,
};

const HOUR: Duration = Duration::from_secs(3_600);
const DAY_MS: i64 = 24 * 3_600_000;

const CLONE: TopicPartition = TopicPartition { topic_id: Uuid([4; 16]), partition: 0 };

#[derive(Default)]
struct Host {
    retention: RetentionSettings,
    is_compacted: bool,
    clones: Vec<TopicPartition>,
}

#[async_trait]
impl TierHost for Host {
    fn partitions(&self) -> Vec<TopicPartition> {
        vec![tp(0)]
    }

    fn partition(&self, tp: TopicPartition) -> Option<LedPartition> {
        Some(LedPartition { retention: self.retention, ..led_partition(tp) })
    }

    fn cluster_time_ms(&self) -> Option<i64> {
        None
    }

    fn is_compacted(&self, _: TopicPartition) -> bool {
        self.is_compacted
    }

    fn clones(&self, _: TopicPartition) -> Vec<TopicPartition> {
        self.clones.clone()
    }

    async fn advance_log_start(&self, _: TopicPartition, _: i32, _: i64) -> Result<(), TierError> {
        unreachable!("a merge deletes no records")
    }

    fn seal(&self, _: TopicPartition) {}

    async fn delete_local_below(&self, _: TopicPartition, _: i64) -> Result<(), TierError> {
        unreachable!("a merge deletes no records")
    }

    async fn begin_backfill(
        &self,
        _: TopicPartition,
        _: u64,
    ) -> Result<Option<Box<dyn LocalBackfill>>, TierError> {
        Ok(None)
    }

    fn report_local_start(&self, _: TopicPartition, _: i64) {}
}

fn merge_options() -> MergeOptions {
    MergeOptions { bytes_per_second: 1 << 20, min_age: HOUR, cold_age: None, bucket: None }
}

/// Makes all merges that are due, and returns their number.
async fn merge_with(
    fixture: &Fixture,
    host: Host,
    options: MergeOptions,
) -> Result<u32, TierError> {
    fixture.tier.claim().await?;
    let (tier, clock) = (Arc::clone(&fixture.tier), Arc::clone(&fixture.clock));
    let (mut merger, mut merges) = (Merger::new(tier, Arc::new(host), clock, options), 0);
    while Box::pin(merger.step(tp(0))).await?.is_some() {
        merges += 1;
        assert!(merges < 100, "merging does not end");
    }
    Ok(merges)
}

async fn merge(fixture: &Fixture) -> Result<u32, TierError> {
    fixture.clock.advance(2 * HOUR);
    merge_with(fixture, Host::default(), merge_options()).await
}

async fn entries(fixture: &Fixture) -> Vec<SegmentEntry> {
    fixture.tier.segments(tp(0), 0, usize::MAX).await.unwrap()
}

async fn stored(fixture: &Fixture) -> Vec<ObjectMeta> {
    let mut objects: Vec<ObjectMeta> = fixture.store.list(None).try_collect().await.unwrap();
    objects.retain(|object| object.location.as_ref().ends_with(".segment"));
    objects
}

async fn assert_reads(fixture: &Fixture, log: &TestLog, from: i64, max_bytes: usize) {
    let read = read_from(&fixture.tier, tp(0), from, i64::MAX, max_bytes).await.unwrap();
    assert!(read == log.expected(from, i64::MAX), "other bytes from offset {from}");
}

async fn trim(fixture: &Fixture, offset: i64) {
    fixture.log.set_log_start(tp(0), offset);
    fixture.tier.retain(tp(0), 0, offset).await.unwrap();
}

/// A log of five epochs, for segments of two batches.
fn quiet_log(rng: &mut SmallRng, segments: usize) -> TestLog {
    let mut log = TestLog::default();
    for epoch in 0..5 {
        log.grow(rng, segments * 2 / 5, Shape { batch_bytes: 300, ..Shape::default() }, epoch);
    }
    log
}

async fn uploaded(log: &TestLog) -> Fixture {
    let fixture = Fixture::new(TierOptions { page_entries_max: 8, ..options() });
    fixture.upload_all(tp(0), 0, log.segments(0, 2)).await;
    fixture
}

/// Batches of JSON, with some random ones between them.
fn json_log(rng: &mut SmallRng, batches: usize) -> TestLog {
    json_log_with(Codec::None, rng, batches)
}

fn json_log_with(codec: Codec, rng: &mut SmallRng, batches: usize) -> TestLog {
    let mut log = TestLog::default();
    for number in 0..batches {
        if number % 100 == 50 {
            log.grow(rng, 1, Shape { batch_bytes: 600_000, records_max: 3, gaps: 0 }, 0);
        }
        let (base_offset, timestamps) = (log.end_offset, vec![NOW_MS + number as i64; 200]);
        let mut builder = RecordBatchBuilder::new(codec).base_offset(base_offset);
        builder = builder.leader_epoch(0);
        for timestamp in &timestamps {
            let user = rng.random_range(0..1_000);
            let value = format!(r#"{{"event":"page_view","user":{user},"path":"/checkout/cart"}}"#);
            builder.append(*timestamp, None, Some(value.as_bytes()), &[]).unwrap();
        }
        log.end_offset += 200;
        log.batches.push(TestBatch {
            base_offset,
            last_offset: log.end_offset - 1,
            leader_epoch: 0,
            max_timestamp: timestamps[0],
            timestamps,
            bytes: builder.build().unwrap(),
        });
    }
    log
}

#[tokio::test]
async fn a_merged_history_answers_like_its_sources() {
    let mut rng = rng(71);
    let log = quiet_log(&mut rng, 100);
    let (plain, merged) = (uploaded(&log).await, uploaded(&log).await);
    let middle = log.batches[77].base_offset;
    let first_half = read_from(&merged.tier, tp(0), 0, middle, 500).await.unwrap();
    assert_eq!(merge(&merged).await.unwrap(), 1);
    merged.clock.advance(25 * HOUR);
    merged.collect(tp(0)).await.unwrap();
    assert_eq!(stored(&merged).await.len(), 1);
    let second_half = read_from(&merged.tier, tp(0), middle, i64::MAX, 500).await.unwrap();
    assert!([first_half, second_half].concat() == log.expected(0, i64::MAX));
    for _ in 0..50 {
        let offset = rng.random_range(0..log.end_offset);
        assert_reads(&merged, &log, offset, rng.random_range(1..20_000)).await;
        let time = log.batches[rng.random_range(0..log.batches.len())].max_timestamp;
        let mut answers = Vec::new();
        for tier in [&plain.tier, &merged.tier] {
            let batch = tier.batch_for_timestamp(tp(0), time, offset).await.unwrap();
            let epochs = tier.leader_epochs_at(tp(0), offset).await.unwrap();
            let epoch = epochs.into_iter().rfind(|epoch| epoch.start_offset <= offset);
            answers.push((batch.map(|it| it.bytes().clone()), epoch.map(|it| it.leader_epoch)));
        }
        assert_eq!(answers[0], answers[1], "at offset {offset}");
    }
    let key = stored(&merged).await.remove(0).location;
    let object = merged.store.get(&key).await.unwrap().bytes().await.unwrap();
    let producers = format!("producers at {}", log.end_offset);
    assert!(object.windows(producers.len()).any(|bytes| bytes == producers.as_bytes()));
}

#[tokio::test]
async fn retention_advances_through_a_merged_object_as_through_its_sources() {
    for seed in 0..8 {
        let mut rng = rng(seed);
        let log = quiet_log(&mut rng, 60);
        let (plain, merged) = (uploaded(&log).await, uploaded(&log).await);
        merge(&merged).await.unwrap();
        let mut bytes = log.expected(0, i64::MAX).len() as u64;
        let (mut now_ms, mut start) = (NOW_MS - 1_000_000, 0);
        while start < log.batches[100].base_offset {
            (bytes, now_ms) = (bytes * rng.random_range(85..100) / 100, now_ms + 60);
            let mut settings = RetentionSettings::default();
            match rng.random_range(0..3) {
                0 => settings.retention_bytes = Some(bytes),
                1 => settings.retention_ms = Some(1),
                // As `DeleteRecords` does.
                _ => start += rng.random_range(0..30),
            }
            let mut answers = Vec::new();
            for fixture in [&plain, &merged] {
                trim(fixture, start).await;
                let tier = &fixture.tier;
                let next =
                    tier.start_after_retention(tp(0), &settings, Some(now_ms), i64::MAX, &[]);
                answers.push(next.await.unwrap());
            }
            assert_eq!(answers[0], answers[1], "{settings:?} from offset {start}");
            start = start.max(answers[0].unwrap_or(0));
        }
    }
}

#[tokio::test]
async fn deleted_parts_leave_the_store_after_a_day() {
    let log = quiet_log(&mut rng(72), 50);
    let fixture = uploaded(&log).await;
    merge(&fixture).await.unwrap();
    let start = log.batches[60].base_offset;
    trim(&fixture, start).await;
    assert_eq!(merge(&fixture).await.unwrap(), 0);
    fixture.clock.advance(23 * HOUR);
    assert_eq!(merge(&fixture).await.unwrap(), 1);
    fixture.clock.advance(25 * HOUR);
    fixture.collect(tp(0)).await.unwrap();
    let [object] = &stored(&fixture).await[..] else { panic!("not one object") };
    let object = fixture.store.get(&object.location).await.unwrap().bytes().await.unwrap();
    assert!(inspect::decode_object(&object).unwrap() == log.expected(start, i64::MAX));
    assert_reads(&fixture, &log, start, 1_000).await;
}

#[tokio::test]
async fn nothing_is_merged_where_that_costs_more_than_it_saves() {
    let log = quiet_log(&mut rng(73), 50);
    let fixture = uploaded(&log).await;
    let merges = async |host, options| merge_with(&fixture, host, options).await.unwrap();
    assert_eq!(merges(Host::default(), merge_options()).await, 0, "young objects");
    fixture.clock.advance(2 * HOUR);
    let retention_ms = Some(fixture.clock.unix_millis() - NOW_MS + 7 * DAY_MS);
    fixture.log.create(CLONE, 0, fixture.log.state(tp(0)), vec![tp(0).topic_id]);
    for host in [
        Host { is_compacted: true, ..Host::default() },
        Host {
            retention: RetentionSettings { retention_ms, ..Default::default() },
            ..Host::default()
        },
    ] {
        assert_eq!(merges(host, merge_options()).await, 0);
    }
    let off = MergeOptions { bytes_per_second: 0, ..merge_options() };
    assert_eq!(merges(Host::default(), off).await, 0);
    fixture.log.is_level_4.store(true, Ordering::Relaxed);
    assert_eq!(merges(Host::default(), merge_options()).await, 0);
    fixture.log.is_level_4.store(false, Ordering::Relaxed);
    assert_eq!(merges(Host::default(), merge_options()).await, 1);
}

#[tokio::test]
async fn objects_that_a_clone_shares_stay() {
    let mut rng = rng(74);
    let mut log = quiet_log(&mut rng, 30);
    let (fixture, cloned_end) = (uploaded(&log).await, log.end_offset);
    let mut shared = entries(&fixture).await;
    shared.iter_mut().for_each(|entry| entry.topic_id = tp(0).topic_id);
    let root = fixture.tier.write_history(CLONE, 0, 0, shared, &[]).await.unwrap();
    let state = strandline_tiering::ManifestState {
        version: 1,
        tiered_end_offset: cloned_end,
        root,
        ..Default::default()
    };
    fixture.log.create(CLONE, 0, state, vec![tp(0).topic_id]);
    log.grow(&mut rng, 60, Shape::default(), 4);
    fixture.upload_all(tp(0), 0, log.segments(cloned_end, 2)).await;
    fixture.clock.advance(2 * HOUR);
    let host = Host { clones: vec![CLONE], ..Host::default() };
    merge_with(&fixture, host, merge_options()).await.unwrap();
    assert_eq!(entries(&fixture).await.len(), 31);
    assert_reads(&fixture, &log, 0, 5_000).await;
}

/// Merges in a process that ends after the first attempt, whatever its result. Another one then
/// reads everything, completes the merge, and leaves no orphan.
async fn merge_across_a_crash(log: &TestLog, faulty: Fixture, healthy: Fixture, arm: impl Fn()) {
    faulty.upload_all(tp(0), 0, log.segments(0, 2)).await;
    arm();
    drop(merge(&faulty).await);
    assert_reads(&healthy, log, 0, 3_000).await;
    while let Err(error) = merge(&healthy).await {
        assert!(matches!(error, TierError::Conflict { .. }), "{error}");
    }
    assert!(entries(&healthy).await.len() < 24, "a merge is still due");
    assert_reads(&healthy, log, 0, 3_000).await;
    check_references(healthy.store, healthy.log).await;
}

#[tokio::test(start_paused = true)]
#[cfg_attr(not(long_searches), ignore = "a long search, for the profile `ci`")]
async fn every_fault_at_every_request_of_a_merge_is_survived() {
    let log = quiet_log(&mut rng(75), 25);
    for fault in FAULTS {
        for at in 1.. {
            // The requests until the fault; 0 when it is not armed, or has happened.
            let left = Arc::new(AtomicU64::new(0));
            let counter = Arc::clone(&left);
            let plan = move |_, _, _: &_| {
                let before =
                    counter.try_update(Ordering::SeqCst, Ordering::SeqCst, |n| n.checked_sub(1));
                (before == Ok(1)).then_some(fault)
            };
            let (store, manifests) = (Arc::new(InMemory::new()), MemoryLog::new());
            let faulty = Arc::new(FaultStore::new(store.clone(), Arc::new(plan)));
            // Paused time stands still while a thread waits to hand over the next part.
            let whole = TierOptions { put_bytes_max: 1 << 20, ..small() };
            let faulty = Fixture::over(faulty, Arc::clone(&manifests), whole);
            let healthy = Fixture::over(store, manifests, TierOptions { seed: Some(2), ..small() });
            println!("{fault:?} at request {at}");
            merge_across_a_crash(&log, faulty, healthy, || left.store(at, Ordering::SeqCst)).await;
            if left.load(Ordering::SeqCst) > 0 {
                assert!(at > 25, "a merge reads each source");
                break;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_swap_with_an_unknown_result_is_survived() {
    let log = quiet_log(&mut rng(76), 25);
    for fault in [CommitFault::Lost, CommitFault::AnswerLost, CommitFault::Late] {
        let is_armed = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_armed);
        let manifests =
            MemoryLog::with_plan(move |_| flag.swap(false, Ordering::SeqCst).then_some(fault));
        let store = Arc::new(InMemory::new());
        let [faulty, healthy] = [Some(1), Some(2)].map(|seed| {
            Fixture::over(store.clone(), Arc::clone(&manifests), TierOptions { seed, ..small() })
        });
        merge_across_a_crash(&log, faulty, healthy, || is_armed.store(true, Ordering::SeqCst))
            .await;
        assert!(!is_armed.load(Ordering::SeqCst));
    }
}

#[tokio::test]
async fn a_damaged_source_stays_as_it_is() {
    let log = quiet_log(&mut rng(77), 50);
    let fixture = uploaded(&log).await;
    let damaged = entries(&fixture).await.remove(20);
    let key = Keys::new(CLUSTER).object(tp(0), &damaged);
    let intact = fixture.store.get(&key).await.unwrap().bytes().await.unwrap();
    let mut bytes = intact.to_vec();
    bytes[70] ^= 1;
    fixture.store.put(&key, bytes.into()).await.unwrap();
    merge(&fixture).await.unwrap();
    let after = entries(&fixture).await;
    assert_eq!((after.len(), after[1].object_id), (3, damaged.object_id));
    fixture.store.put(&key, intact.into()).await.unwrap();
    assert_reads(&fixture, &log, 0, 5_000).await;
}

#[tokio::test]
async fn a_lost_merged_object_is_uploaded_again_from_the_local_log() {
    let log = TestLog::random(&mut rng(78), 100, WITHOUT_GAPS);
    let fixture = uploaded(&log).await;
    merge(&fixture).await.unwrap();
    let key = Keys::new(CLUSTER).object(tp(0), &entries(&fixture).await[0]);
    fixture.store.delete(&key).await.unwrap();
    let again =
        Fixture::over(fixture.store, fixture.log, TierOptions { seed: Some(2), ..options() });
    let repaired = again.tier.repair(tp(0), 0, &Replica(&log, 0..log.end_offset), None).await;
    assert_eq!(repaired.unwrap().objects, 1);
    assert_reads(&again, &log, 0, 5_000).await;
}

#[tokio::test]
async fn a_small_object_takes_one_request() {
    let log = quiet_log(&mut rng(79), 300);
    let fixture = uploaded(&log).await;
    let gets = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&gets);
    let plan = move |_, operation, key: &object_store::path::Path| {
        if operation == Operation::Get && key.as_ref().ends_with(".segment") {
            seen.lock().push(key.clone());
        }
        None
    };
    let store = Arc::new(FaultStore::new(fixture.store, Arc::new(plan)));
    assert_reads(&Fixture::over(store, fixture.log, options()), &log, 0, 1 << 20).await;
    assert_eq!(gets.lock().len(), 300);
}

#[tokio::test]
async fn compressed_objects_are_read_by_range() {
    let mut rng = rng(80);
    let log = json_log(&mut rng, 398);
    let original = log.expected(0, i64::MAX).len() as u64;
    // In one request and in parts, turned off, and before level 5.
    for (put_bytes_max, compresses, is_level_4) in [
        (32 << 20, true, false),
        (1 << 20, true, false),
        (32 << 20, false, false),
        (32 << 20, true, true),
    ] {
        let part_bytes = 300_000;
        let fixture =
            Fixture::new(TierOptions { put_bytes_max, part_bytes, compresses, ..options() });
        fixture.log.is_level_4.store(is_level_4, Ordering::Relaxed);
        fixture.upload_all(tp(0), 0, log.segments(0, 201)).await;
        let size: u64 = stored(&fixture).await.iter().map(|object| object.size).sum();
        assert_eq!(size < original / 2, compresses && !is_level_4, "{size} of {original} bytes");
        let counted: i64 = entries(&fixture).await.iter().map(|entry| entry.data_bytes).sum();
        assert_eq!(counted.unsigned_abs(), original);
        for _ in 0..5 {
            fixture.tier.clear_cache().await.unwrap();
            let (offset, max_bytes) =
                (rng.random_range(0..log.end_offset), rng.random_range(1..2_000_000));
            assert_reads(&fixture, &log, offset, max_bytes).await;
        }
    }
}

#[tokio::test]
async fn a_changed_byte_of_a_compressed_object_never_reaches_a_reader() {
    let mut rng = rng(81);
    let log = json_log(&mut rng, 40);
    let fixture = Fixture::new(options());
    fixture.upload_all(tp(0), 0, log.segments(0, 40)).await;
    let key = stored(&fixture).await.remove(0).location;
    let intact = fixture.store.get(&key).await.unwrap().bytes().await.unwrap();
    let mut refused = 0;
    for _ in 0..100 {
        let mut bytes = intact.to_vec();
        bytes[rng.random_range(0..intact.len())] ^= 1 << rng.random_range(0..8);
        fixture.store.put(&key, bytes.into()).await.unwrap();
        let reader = Fixture::over(Arc::clone(&fixture.store), Arc::clone(&fixture.log), options());
        match read_from(&reader.tier, tp(0), 0, i64::MAX, 1 << 20).await {
            Ok(read) => assert!(read == log.expected(0, i64::MAX)),
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 90, "{refused}");
}

#[tokio::test]
async fn a_time_range_skips_the_objects_outside_it() {
    let log = json_log(&mut rng(82), 40);
    let fixture = uploaded(&log).await;
    let skip = async |times, from| fixture.tier.skip_outside(tp(0), &times, from).await.unwrap();
    assert_eq!(skip(NOW_MS + 10..NOW_MS + 20, 0).await, 2_000);
    assert_eq!(skip(NOW_MS + 10..NOW_MS + 20, 2_100).await, 2_100);
    assert_eq!(skip(NOW_MS + 10..NOW_MS + 20, 4_000).await, log.end_offset);
}

#[tokio::test]
async fn lz4_batches_get_less_work_with_a_short_retention() {
    let log = json_log_with(Codec::Lz4, &mut rng(83), 40);
    let original = log.expected(0, i64::MAX).len() as u64;
    for (hours, is_recompressed, is_decoded) in [
        (None, true, true),
        (Some(720), true, true),
        (Some(24), true, false),
        (Some(23), false, false),
    ] {
        let fixture = Fixture::new(options());
        *fixture.log.retention.lock() = hours.map(|hours| HOUR * hours);
        fixture.upload_all(tp(0), 0, log.segments(0, 10)).await;
        let size: u64 = stored(&fixture).await.iter().map(|object| object.size).sum();
        assert_eq!(size < original, is_recompressed, "{hours:?}: {size} of {original} bytes");
        let times = NOW_MS + 10..NOW_MS + 20;
        let skip = async |from| fixture.tier.skip_outside(tp(0), &times, from).await.unwrap();
        assert_eq!(skip(0).await, 2_000, "{hours:?}");
        assert_eq!(skip(4_000).await, if is_decoded { log.end_offset } else { 4_000 }, "{hours:?}");
        assert_reads(&fixture, &log, 0, 1 << 20).await;
    }
}
