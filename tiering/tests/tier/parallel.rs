//! Uploads use the memory that they have for requests in parallel, and no more.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use object_store::memory::InMemory;
use object_store::path::Path;
use strandline_tiering::store::instrument::Operation;
use strandline_tiering::{BLOCK_BYTES, SegmentSource, TierError, TierOptions};

use crate::fault::{Fault, FaultPlan, FaultStore};
use crate::gate::Gate;
use crate::support::{Fixture, MemoryLog, Shape, TestLog, options, read_from, rng, tp};

const PART: usize = BLOCK_BYTES;

/// Options with memory for a number of parts.
fn memory_for(parts: usize) -> TierOptions {
    TierOptions { put_bytes_max: PART, part_bytes: PART, ..options() }
        .with_upload_bytes(parts * PART)
}

/// A log and its only segment, of more than 32 parts.
fn large_segment() -> (TestLog, Arc<dyn SegmentSource>) {
    let shape = Shape { batch_bytes: 200_000, records_max: 5, gaps: 0 };
    let log = TestLog::random(&mut rng(1), 110, shape);
    let segment = log.segment(0, log.end_offset);
    assert!(segment.size_bytes() > 32 * PART as u64);
    (log, segment)
}

async fn gated(gate: &Arc<Gate>, options: TierOptions, plan: Arc<FaultPlan>) -> Fixture {
    let store = FaultStore::new(Arc::new(InMemory::new()), plan).with_gate(gate);
    let fixture = Fixture::over(Arc::new(store), MemoryLog::new(), options);
    fixture.tier.claim().await.unwrap();
    fixture
}

#[test]
fn concurrency_follows_the_memory() {
    assert_eq!(format!("{:?}", options().with_upload_bytes(128 << 20)), format!("{:?}", options()));
    let expected = [(64, 8, 3, 2), (512, 64, 12, 14), (2048, 64, 48, 62), (4096, 64, 64, 64)];
    for (mib, uploads, builders, parts) in expected {
        let derived = options().with_upload_bytes(mib << 20);
        assert_eq!((derived.upload_concurrency, derived.build_concurrency), (uploads, builders));
        assert_eq!(derived.part_concurrency_max, parts);
    }
}

#[tokio::test]
async fn one_segment_has_as_many_parts_and_ranges_in_flight_as_memory_allows() {
    let (log, segment) = large_segment();
    for operation in [Operation::PutPart, Operation::Get] {
        for (parts, expected) in [(8, 2), (32, 14)] {
            let gate = Gate::new(operation);
            let fixture = gated(&gate, memory_for(parts), Arc::new(|_, _, _| None)).await;
            let reserved = || fixture.tier.stats().upload_reserved_bytes as usize;
            let observe = async {
                gate.wait_for(|held| held.len() >= expected).await;
                assert_eq!(reserved(), (expected + 2) * PART);
                gate.open();
            };
            let (uploaded, ()) =
                tokio::join!(fixture.tier.upload(tp(0), 0, segment.clone()), observe);
            uploaded.unwrap();
            assert_eq!((gate.peak(), reserved()), (expected, 0), "{operation:?}");
            let read = read_from(&fixture.tier, tp(0), 0, i64::MAX, 1 << 20).await.unwrap();
            assert!(read == log.expected(0, log.end_offset), "bytes differ");
        }
    }
}

#[tokio::test]
async fn borrowed_memory_goes_to_an_upload_that_waits() {
    let (_, segment) = large_segment();
    let gate = Gate::new(Operation::PutPart);
    let options = TierOptions { part_concurrency_max: 64, ..memory_for(12) };
    let fixture = gated(&gate, options, Arc::new(|_, _, _| None)).await;
    let second = async {
        // The first upload has all the memory.
        gate.wait_for(|held| held.len() == 10).await;
        let mut upload = Box::pin(fixture.tier.upload(tp(1), 0, segment.clone()));
        assert!(futures::poll!(&mut upload).is_pending());
        gate.let_pass(10);
        let both_run = async {
            gate.wait_for(|held| held.iter().any(|key| *key != held[0])).await;
            gate.open();
        };
        tokio::join!(upload, both_run).0
    };
    let (first, second) = tokio::join!(fixture.tier.upload(tp(0), 0, segment.clone()), second);
    assert_eq!(first.unwrap().entry.data_bytes, second.unwrap().entry.data_bytes);
    assert_eq!(gate.peak(), 10);
}

#[tokio::test]
async fn damage_is_found_in_every_range() {
    let (_, segment) = large_segment();
    let parts = (segment.size_bytes() as usize).div_ceil(PART);
    for damaged in [0, 1, parts / 2, parts - 1] {
        let number = AtomicUsize::new(0);
        let plan = move |_, operation, _: &Path| {
            let is_part = operation == Operation::PutPart;
            let is_damaged = is_part && number.fetch_add(1, Ordering::SeqCst) == damaged;
            is_damaged.then_some(Fault::CorruptWrite(0))
        };
        let store = FaultStore::new(Arc::new(InMemory::new()), Arc::new(plan));
        let fixture = Fixture::over(Arc::new(store), MemoryLog::new(), memory_for(32));
        let error = fixture.tier.upload(tp(0), 0, segment.clone()).await.unwrap_err();
        assert!(matches!(error, TierError::Corrupt { .. }), "{error}");
        assert!(error.to_string().contains(&format!("block {damaged}")), "{error}");
        assert_eq!(fixture.tier.tiered_end_offset(tp(0)), 0);
    }
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "this test runs in real time")]
async fn nothing_is_borrowed_after_a_timeout() {
    let (_, segment) = large_segment();
    let gate = Gate::new(Operation::PutPart);
    let is_failing = Arc::new(AtomicBool::new(false));
    let fails = Arc::clone(&is_failing);
    // The first upload is a single request, whose answer times out.
    let plan = move |_, operation, _: &Path| {
        let times_out = operation == Operation::Put && fails.swap(false, Ordering::SeqCst);
        times_out.then_some(Fault::ErrorAfterSuccess)
    };
    let fixture = gated(&gate, memory_for(32), Arc::new(plan)).await;
    is_failing.store(true, Ordering::SeqCst);
    let small = TestLog::random(&mut rng(2), 3, Shape::default());
    fixture.tier.upload(tp(0), 0, small.segment(0, small.end_offset)).await.unwrap_err();
    let observe = async {
        gate.wait_for(|held| held.len() >= 2).await;
        // A round trip through a blocking thread gives the reader of the segment time to continue.
        for _ in 0..1_000 {
            tokio::task::spawn_blocking(|| ()).await.unwrap();
        }
        gate.open();
    };
    let (uploaded, ()) = tokio::join!(fixture.tier.upload(tp(0), 0, segment), observe);
    uploaded.unwrap();
    assert_eq!(gate.peak(), 2);
}

/// Cloudflare R2 requires this.
#[tokio::test]
async fn the_footer_does_not_make_the_last_part_larger_than_the_others() {
    let log = TestLog::random(&mut rng(2), 30, Shape::default());
    let segment = log.segment(0, log.end_offset);
    let part_bytes = segment.size_bytes() as usize / 2 + 1;
    let parts = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&parts);
    let plan: Arc<FaultPlan> = Arc::new(move |_, operation, _| {
        counted.fetch_add(usize::from(operation == Operation::PutPart), Ordering::SeqCst);
        None
    });
    let store = Arc::new(FaultStore::new(Arc::new(InMemory::new()), plan));
    let options = TierOptions { put_bytes_max: 1, part_bytes, ..options() };
    let fixture = Fixture::over(store, MemoryLog::new(), options);
    let bytes = fixture.tier.upload(tp(0), 0, segment).await.unwrap().entry.object_bytes as usize;
    assert_eq!(parts.load(Ordering::SeqCst), bytes.div_ceil(part_bytes));
}
