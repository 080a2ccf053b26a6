//! Requests that get no response are repeated, and do no harm if they arrive after all.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use parking_lot::Mutex;
use strandline_protocol::Uuid;
use strandline_tiering::store::instrument::Operation;
use strandline_tiering::{Purge, StoreLocation, TailObject, TailRange};

use crate::fault::{Fault, FaultStore};
use crate::support::{Fixture, Shape, TestLog, options, rng, tp};

const ERASED: Uuid = Uuid([7; 16]);

/// A claimed tier whose first request of each operation for each key has `fault`.
async fn fixture(fault: Fault, operations: &'static [Operation]) -> (Fixture, Arc<FaultStore>) {
    let plain = Fixture::new(options());
    plain.tier.claim().await.unwrap();
    let seen = Mutex::new(HashSet::new());
    let plan = move |_, operation, key: &Path| {
        (operations.contains(&operation) && seen.lock().insert((operation, key.clone())))
            .then_some(fault)
    };
    let store = Arc::new(FaultStore::new(Arc::clone(&plain.store), Arc::new(plan)));
    let faulty = Arc::clone(&store) as Arc<dyn ObjectStore>;
    (Fixture::over(faulty, Arc::clone(&plain.log), options()), store)
}

fn tail() -> TailObject {
    let mut tail = TailObject::default();
    tail.push(TailRange { topic_id: ERASED, ..TailRange::default() }, vec!["secret".into()]);
    tail.push(TailRange::default(), vec!["public".into()]);
    tail
}

#[tokio::test(start_paused = true)]
async fn no_step_of_a_backup_fails_for_an_unanswered_request() {
    let (fixture, _) = fixture(Fault::Hang, &Operation::ALL).await;
    fixture.tier.claim().await.unwrap();
    let backup = fixture.tier.backup();
    backup.put_tail(tail(), 1, 1).await.unwrap();
    backup.put_point(&Default::default(), 1, 1, None).await.unwrap();
    assert_eq!(backup.tails(backup.store_id(), 0).await.unwrap().len(), 1);
    assert_eq!(backup.catalog().await.unwrap().points().len(), 1);
    assert!(backup.take_over(ERASED, 1).await.is_err(), "an overwrite was repeated");
}

#[tokio::test(start_paused = true)]
async fn a_late_tail_does_not_undo_an_erasure() {
    let (fixture, store) = fixture(Fault::Hang, &[Operation::Put]).await;
    let backup = fixture.tier.backup();
    backup.put_tail(tail(), 1, 1).await.unwrap();
    let mut purge = Purge::begin(&fixture.tier, &StoreLocation::Memory, 1).await.unwrap();
    assert!(purge.round(&[ERASED].into(), &[]).await.unwrap());
    assert_eq!(store.deliver_hung_puts().await, 1);
    let key = backup.tails(backup.store_id(), 0).await.unwrap().remove(0).key;
    let stored = store.get(&key).await.unwrap().bytes().await.unwrap();
    assert!(stored.starts_with(b"\0\0\0\0\0\0public"), "{stored:?}");
}

#[tokio::test(start_paused = true)]
async fn a_tail_is_stored_if_only_its_response_is_lost() {
    let (fixture, store) = fixture(Fault::Hang, &[Operation::Put]).await;
    let backup = fixture.tier.backup();
    let deliver = async {
        // The paused clock advances only when the request hangs.
        tokio::time::sleep(Duration::from_millis(1)).await;
        store.deliver_hung_puts().await
    };
    let (put, delivered) = futures::future::join(backup.put_tail(tail(), 1, 1), deliver).await;
    put.unwrap();
    assert_eq!(delivered, 1);
}

#[tokio::test(start_paused = true)]
async fn a_conflict_does_not_count_as_a_stored_tail() {
    let (fixture, _) = fixture(Fault::Conflict, &[Operation::Put]).await;
    assert!(fixture.tier.backup().put_tail(tail(), 1, 1).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn an_erasure_waits_for_an_abandoned_upload_of_its_topic() {
    let (fixture, _) = fixture(Fault::Hang, &[Operation::Put]).await;
    let log = TestLog::random(&mut rng(1), 4, Shape::default());
    fixture.tier.upload(tp(0), 0, Arc::clone(&log.segments(0, 4)[0])).await.unwrap();
    let ends_within = async |topic_id: Uuid, seconds| {
        let waiting = fixture.tier.wait_for_writes(move |id| *id == topic_id);
        tokio::time::timeout(Duration::from_secs(seconds), waiting).await.is_ok()
    };
    assert!(ends_within(Uuid::ZERO, 1).await);
    assert!(!ends_within(tp(0).topic_id, 10).await);
    assert!(ends_within(tp(0).topic_id, 60).await);
}
