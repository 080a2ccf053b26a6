//! Whatever is damaged in the store, a repair keeps every batch that has a copy, and asks the other
//! copies only for what the store has lost.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::TryStreamExt as _;
use object_store::ObjectStoreExt as _;
use object_store::memory::InMemory;
use object_store::path::Path;
use strandline_protocol::record_batch::RecordBatch;
use strandline_tiering::{
    BLOCK_BYTES, Copies, Found, Keys, Missing, ProducersAtEnd, Repaired, TierOptions,
};

use crate::support::{CLUSTER, Fixture, Shape, TestLog, options, read_from, rng, tp};

pub(crate) const WITHOUT_GAPS: Shape = Shape { batch_bytes: 300, records_max: 5, gaps: 0 };

/// A replica that has these offsets of a log.
pub(crate) struct Replica<'a>(pub(crate) &'a TestLog, pub(crate) Range<i64>);

#[async_trait]
impl Copies for Replica<'_> {
    async fn find(&self, missing: &Missing) -> Found {
        let (Self(log, held), Range { start, end }) = (self, &missing.offsets);
        if !held.contains(start) {
            return Found::Gap(if *start < held.start { held.start } else { *end });
        }
        let found =
            log.batches.iter().filter(|it| (*start..held.end.min(*end)).contains(&it.last_offset));
        Found::Batches(found.map(|it| RecordBatch::parse(&it.bytes).unwrap()).collect())
    }

    async fn producers(&self, _: i64) -> Option<ProducersAtEnd> {
        None
    }
}

fn paged() -> TierOptions {
    TierOptions { tail_entries_max: 2, page_entries_max: 3, ..options() }
}

async fn uploaded(log: &TestLog, batches_per_segment: usize) -> Fixture {
    let fixture = Fixture::new(paged());
    fixture.upload_all(tp(0), 0, log.segments(0, batches_per_segment)).await;
    fixture
}

/// A broker without caches, on a copy of the store and of the metadata.
async fn restarted(fixture: &Fixture) -> Fixture {
    let store = Arc::new(InMemory::new());
    for key in keys(fixture, "").await {
        let bytes = fixture.store.get(&key).await.unwrap().bytes().await.unwrap();
        store.put(&key, bytes.into()).await.unwrap();
    }
    Fixture::over(
        store,
        fixture.log.copy(),
        TierOptions { seed: Some(keys(fixture, "").await.len() as u64 + 1), ..paged() },
    )
}

async fn keys(fixture: &Fixture, suffix: &str) -> Vec<Path> {
    let keys: Vec<_> =
        fixture.store.list(None).map_ok(|meta| meta.location).try_collect().await.unwrap();
    keys.into_iter().filter(|key| key.as_ref().ends_with(suffix)).collect()
}

async fn flip(fixture: &Fixture, key: &Path, position: impl Fn(usize) -> usize) {
    let mut bytes = fixture.store.get(key).await.unwrap().bytes().await.unwrap().to_vec();
    let position = position(bytes.len());
    bytes[position] ^= 4;
    fixture.store.put(key, bytes.into()).await.unwrap();
}

/// Scrubs, and repairs from a replica that has the `held` offsets.
async fn repair(fixture: &Fixture, log: &TestLog, held: Range<i64>) -> Repaired {
    let mut pages = fixture.tier.segment_pages(tp(0));
    while let Some(entries) = pages.next_readable().await.unwrap() {
        fixture.tier.suspect(tp(0), entries.iter().map(|entry| entry.object_id));
    }
    fixture.tier.repair(tp(0), 0, &Replica(log, held), None).await.unwrap()
}

async fn assert_whole(fixture: &Fixture, log: &TestLog) {
    assert!(!fixture.tier.is_suspected(tp(0)));
    let read = read_from(&restarted(fixture).await.tier, tp(0), 0, log.end_offset, 1 << 20).await;
    assert!(read.unwrap() == log.expected(0, log.end_offset));
}

#[tokio::test]
async fn lost_pages_are_rebuilt_from_the_footers_of_their_objects() {
    let log = TestLog::random(&mut rng(1), 60, WITHOUT_GAPS);
    let intact = uploaded(&log, 3).await;
    let pages = keys(&intact, ".page").await;
    let mut replaced = 0;
    for lost in pages.chunks(1).chain([&pages[..]]) {
        let fixture = restarted(&intact).await;
        for key in lost {
            fixture.store.delete(key).await.unwrap();
        }
        let repaired = repair(&fixture, &log, 0..0).await;
        assert_eq!((repaired.offsets, repaired.left), (0, 0), "{lost:?}");
        replaced += repaired.objects;
        assert_whole(&fixture, &log).await;
    }
    assert!(replaced > 5, "{replaced}");
}

/// The repair leaves such pages alone, so a trim that needed them would stop all uploads.
#[tokio::test]
async fn damaged_pages_whose_records_have_expired_are_trimmed() {
    let log = TestLog::random(&mut rng(1), 60, WITHOUT_GAPS);
    let fixture = restarted(&uploaded(&log, 3).await).await;
    for key in keys(&fixture, ".page").await {
        flip(&fixture, &key, |len| len / 2).await;
    }
    fixture.log.set_log_start(tp(0), log.end_offset);
    fixture.tier.retain(tp(0), 0, log.end_offset).await.unwrap();
    assert_eq!(fixture.tier.segment_pages(tp(0)).next_readable().await.unwrap(), None);
}

#[tokio::test]
async fn a_lost_page_and_one_of_its_objects_need_a_replica_only_for_that_object() {
    let log = TestLog::random(&mut rng(2), 60, WITHOUT_GAPS);
    let intact = uploaded(&log, 3).await;
    let entry = intact.tier.segments(tp(0), 0, 5).await.unwrap().remove(4);
    let fixture = restarted(&intact).await;
    for key in
        keys(&fixture, ".page").await.into_iter().chain([Keys::new(CLUSTER).object(tp(0), &entry)])
    {
        fixture.store.delete(&key).await.unwrap();
    }
    assert_eq!(repair(&fixture, &log, 0..0).await, Repaired { objects: 0, offsets: 0, left: 1 });
    assert_eq!(repair(&fixture, &log, entry.base_offset..entry.end_offset).await.left, 0);
    assert_whole(&fixture, &log).await;
}

#[tokio::test]
async fn the_object_of_a_repair_that_was_never_committed_is_swept() {
    let log = TestLog::random(&mut rng(2), 3, WITHOUT_GAPS);
    let fixture = uploaded(&log, 3).await;
    fixture.store.delete(&keys(&fixture, ".segment").await[0]).await.unwrap();
    let former_leader = restarted(&fixture).await;
    for broker in [&former_leader, &fixture] {
        assert_eq!(repair(broker, &log, 0..log.end_offset).await.objects, 1);
    }
    let orphan = &keys(&former_leader, ".segment").await[0];
    let bytes = former_leader.store.get(orphan).await.unwrap().bytes().await.unwrap();
    fixture.store.put(orphan, bytes.into()).await.unwrap();
    fixture.log.set_leader_epoch(tp(0), 1);
    fixture.clock.advance(Duration::from_hours(30 * 24));
    let swept = fixture.tier.sweep(tp(0), 1, Default::default()).await.unwrap();
    assert_eq!((swept.objects, swept.unknown), (1, 0));
}

#[tokio::test]
async fn a_flipped_bit_costs_only_the_batches_of_its_block() {
    let log =
        TestLog::random(&mut rng(3), 400, Shape { batch_bytes: BLOCK_BYTES / 16, ..WITHOUT_GAPS });
    let intact = uploaded(&log, 400).await;
    for tenth in [0, 3, 6, 9] {
        let fixture = restarted(&intact).await;
        flip(&fixture, &keys(&fixture, ".segment").await[0], |length| 100 + length / 10 * tenth)
            .await;
        let before = keys(&fixture, "").await;
        assert_eq!(repair(&fixture, &log, 0..0).await.left, 1);
        assert_eq!(keys(&fixture, "").await, before, "nothing is written without a copy");
        let copied = repair(&fixture, &log, 0..log.end_offset).await.offsets;
        assert!(
            copied > 0 && copied < log.end_offset.unsigned_abs() / 5,
            "{copied} of {}",
            log.end_offset
        );
        assert_whole(&fixture, &log).await;
    }
}

#[tokio::test]
async fn damage_at_any_byte_of_an_object_is_repaired_from_a_replica() {
    let log = TestLog::random(&mut rng(4), 9, WITHOUT_GAPS);
    let intact = uploaded(&log, 3).await;
    let key = keys(&intact, ".segment").await.remove(0);
    for byte in (0..intact.store.head(&key).await.unwrap().size as usize).step_by(7) {
        let fixture = restarted(&intact).await;
        flip(&fixture, &key, |_| byte).await;
        assert_eq!(repair(&fixture, &log, 0..log.end_offset).await.left, 0, "byte {byte}");
        assert_whole(&fixture, &log).await;
    }
}

#[tokio::test]
async fn records_below_the_log_start_need_no_copy() {
    let log = TestLog::random(&mut rng(5), 10, WITHOUT_GAPS);
    let fixture = restarted(&uploaded(&log, 10).await).await;
    let start = log.batches[6].base_offset;
    fixture.log.set_log_start(tp(0), start);
    fixture.store.delete(&keys(&fixture, ".segment").await[0]).await.unwrap();
    let repaired = repair(&fixture, &log, 0..log.end_offset).await;
    assert_eq!(repaired, Repaired { objects: 1, offsets: log.end_offset.abs_diff(start), left: 0 });
    let read = read_from(&fixture.tier, tp(0), start, log.end_offset, 1 << 20).await.unwrap();
    assert!(read == log.expected(start, log.end_offset));
}

async fn only_object(fixture: &Fixture) -> (Path, Vec<u8>) {
    let key = keys(fixture, ".segment").await.remove(0);
    let bytes = fixture.store.get(&key).await.unwrap().bytes().await.unwrap();
    (key, bytes.to_vec())
}

/// A log with the same offsets, sizes and timestamps, and with other records.
fn twin(log: &TestLog) -> TestLog {
    let mut twin = log.clone();
    for batch in &mut twin.batches {
        let mut bytes = batch.bytes.to_vec();
        let in_value = bytes.len() - 2;
        bytes[in_value] ^= 1;
        let checksum = strandline_checksum::crc32c(&bytes[21..]);
        bytes[17..21].copy_from_slice(&checksum.to_be_bytes());
        batch.bytes = bytes.into();
    }
    twin
}

/// One object without compression, so that it can be cut between its batches.
async fn uncompressed(log: &TestLog, partition: u8) -> Fixture {
    let seed = Some(100 + u64::from(partition));
    let fixture = Fixture::new(TierOptions { seed, compresses: false, ..paged() });
    fixture.upload_all(tp(partition.into()), 0, log.segments(0, log.batches.len())).await;
    fixture
}

async fn foreign_object(log: &TestLog) -> Vec<u8> {
    only_object(&uncompressed(log, 1).await).await.1
}

#[tokio::test]
async fn the_batches_of_another_partition_are_not_taken() {
    let log = TestLog::random(&mut rng(6), 20, WITHOUT_GAPS);
    let intact = uncompressed(&log, 0).await;
    let (key, own) = only_object(&intact).await;
    let alike = foreign_object(&twin(&log)).await;
    let shorter = foreign_object(&TestLog::random(&mut rng(7), 10, WITHOUT_GAPS)).await;
    let longer = foreign_object(&TestLog::random(&mut rng(8), 40, WITHOUT_GAPS)).await;
    let half: usize = log.batches[..10].iter().map(|batch| batch.bytes.len()).sum();
    for (case, bytes) in [
        ("truncated", shorter[..shorter.len() / 2].to_vec()),
        ("without its footer", alike[..alike.len() - 40].to_vec()),
        ("half overwritten", [&alike[..half], &own[half..]].concat()),
        ("alike", alike),
        ("shorter", shorter),
        ("longer", longer),
    ] {
        let fixture = restarted(&intact).await;
        fixture.store.put(&key, bytes.into()).await.unwrap();
        assert_eq!(repair(&fixture, &log, 0..0).await.left, 1, "{case}");
        assert_eq!(repair(&fixture, &log, 0..log.end_offset).await.left, 0, "{case}");
        assert_whole(&fixture, &log).await;
    }
}

#[tokio::test]
async fn a_damaged_footer_needs_no_copy_but_prefers_one() {
    let log = TestLog::random(&mut rng(9), 20, WITHOUT_GAPS);
    let intact = uploaded(&log, 20).await;
    for held in [0..0, log.batches[10].base_offset..log.end_offset] {
        let fixture = restarted(&intact).await;
        flip(&fixture, &only_object(&fixture).await.0, |length| length - 60).await;
        let offsets = held.end.abs_diff(held.start);
        assert_eq!(repair(&fixture, &log, held).await, Repaired { objects: 1, offsets, left: 0 });
        assert_whole(&fixture, &log).await;
    }
}

/// No copy exists, and a person has given up all offsets. The log stands in for the empty batches.
struct Discard<'a> {
    log: &'a TestLog,
    keeps_unproven: Option<bool>,
}

#[async_trait]
impl Copies for Discard<'_> {
    async fn find(&self, missing: &Missing) -> Found {
        Replica(self.log, missing.offsets.clone()).find(missing).await
    }

    async fn peek(&self, missing: &Missing) -> Found {
        Found::Gap(missing.offsets.end)
    }

    async fn keeps_unproven(&self, _: &Missing) -> Option<bool> {
        self.keeps_unproven
    }

    async fn producers(&self, _: i64) -> Option<ProducersAtEnd> {
        None
    }
}

#[tokio::test]
async fn a_discard_can_keep_the_batches_of_a_truncated_object_but_not_those_of_another() {
    let log = TestLog::random(&mut rng(10), 20, WITHOUT_GAPS);
    let intact = uncompressed(&log, 0).await;
    let (key, own) = only_object(&intact).await;
    let half: usize = log.batches[..10].iter().map(|batch| batch.bytes.len()).sum();
    let foreign = foreign_object(&twin(&log)).await;
    for (bytes, kept_end) in [(own[..half].to_vec(), log.batches[10].base_offset), (foreign, 0)] {
        let fixture = restarted(&intact).await;
        fixture.store.put(&key, bytes.into()).await.unwrap();
        assert_eq!(repair(&fixture, &log, 0..0).await.left, 1);
        let discard = Discard { log: &log, keeps_unproven: Some(true) };
        let repaired = fixture.tier.repair(tp(0), 0, &discard, None).await.unwrap();
        assert_eq!(repaired.offsets, log.end_offset.abs_diff(kept_end));
        assert_whole(&fixture, &log).await;
    }
}

#[tokio::test]
async fn a_partly_overwritten_object_needs_a_choice_and_loses_only_that_block() {
    let log =
        TestLog::random(&mut rng(11), 100, Shape { batch_bytes: BLOCK_BYTES / 16, ..WITHOUT_GAPS });
    let fixture = restarted(&uncompressed(&log, 0).await).await;
    let (key, own) = only_object(&fixture).await;
    let foreign = foreign_object(&twin(&log)).await;
    let first = log.batches[0].bytes.len();
    fixture.store.put(&key, [&foreign[..first], &own[first..]].concat().into()).await.unwrap();
    assert_eq!(repair(&fixture, &log, 0..0).await.left, 1);
    let discard = async |keeps_unproven| {
        fixture.tier.repair(tp(0), 0, &Discard { log: &log, keeps_unproven }, None).await.unwrap()
    };
    assert_eq!(discard(None).await, Repaired { objects: 0, offsets: 0, left: 1 });
    let mut end = 0;
    let last_in_block = log.batches.iter().find(|batch| {
        end += batch.bytes.len();
        end >= BLOCK_BYTES
    });
    let offsets = last_in_block.unwrap().last_offset.unsigned_abs() + 1;
    assert_eq!(discard(Some(false)).await, Repaired { objects: 1, offsets, left: 0 });
    assert_whole(&fixture, &log).await;
}
