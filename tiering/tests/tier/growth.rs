//! The requests of background work at one size and at ten times that size.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{ManifestState, RetentionSettings, TierOptions};

use crate::fault::FaultStore;
use crate::support::{Fixture, NOW_MS, Shape, TestLog, options, rng, tp};

/// A history of so many objects.
async fn history(objects: usize) -> Fixture {
    let log = TestLog::random(&mut rng(91), objects, Shape::default());
    let fixture = Fixture::new(options());
    fixture.upload_all(tp(0), 0, log.segments(0, 1)).await;
    fixture
}

/// Another process on the same store, and the number of its requests.
fn counted(fixture: Fixture, options: TierOptions) -> (Fixture, Arc<AtomicUsize>) {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let plan = move |_, _, _: &_| {
        counter.fetch_add(1, Ordering::Relaxed);
        None
    };
    let store = Arc::new(FaultStore::new(fixture.store, Arc::new(plan)));
    (Fixture::over(store, fixture.log, options), requests)
}

#[tokio::test]
async fn the_sweep_of_a_clone_does_not_ask_for_each_shared_object() {
    let clone = TopicPartition { topic_id: Uuid([4; 16]), partition: 0 };
    let mut counts = Vec::new();
    for objects in [20, 200] {
        let fixture = history(objects).await;
        let mut shared = fixture.tier.segments(tp(0), 0, usize::MAX).await.unwrap();
        shared.iter_mut().for_each(|entry| entry.topic_id = tp(0).topic_id);
        let root = fixture.tier.write_history(clone, 0, 0, shared, &[]).await.unwrap();
        let tiered_end_offset = fixture.tier.tiered_end_offset(tp(0));
        let state = ManifestState { version: 1, tiered_end_offset, root, ..Default::default() };
        fixture.log.create(clone, 0, state, vec![tp(0).topic_id]);
        let (fixture, requests) = counted(fixture, options());
        assert!(!fixture.tier.sweep(clone, 0, Default::default()).await.unwrap().is_incomplete);
        counts.push(requests.load(Ordering::Relaxed));
    }
    assert_eq!(counts[0], counts[1]);
}

#[tokio::test]
async fn retention_reads_no_page_until_something_expires() {
    let without_cache = TierOptions { page_cache_bytes: 1, ..options() };
    let (fixture, requests) = counted(history(40).await, without_cache);
    let settings = RetentionSettings { retention_ms: Some(2_000_000), ..Default::default() };
    let start = async |now_ms| {
        let tier = &fixture.tier;
        tier.start_after_retention(tp(0), &settings, Some(now_ms), i64::MAX, &[]).await.unwrap()
    };
    assert_eq!(start(NOW_MS).await, None);
    assert!(requests.swap(0, Ordering::Relaxed) > 0);
    assert_eq!(start(NOW_MS + 60_000).await, None);
    assert_eq!(requests.load(Ordering::Relaxed), 0);
    assert_eq!(start(NOW_MS + 2_000_000).await, Some(fixture.tier.tiered_end_offset(tp(0))));
}
