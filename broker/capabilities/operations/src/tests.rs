//! Operations of a broker that restarts, against real metadata.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::Code;
use strandline_admin_api::types::{
    Damage, MoveTier, Operation, OperationKind, OperationState, Verification, VerifyTier,
};
use strandline_metadata::records::{SetConfigs, SetTierStore};
use strandline_metadata::{Metadata, MetadataOptions, Refusal, Registration};
use strandline_protocol::Uuid;
use strandline_protocol::clock::SystemClock;
use strandline_supervisor::{Phase, Supervisor};

use crate::operations::OPERATOR;
use crate::{Entry, Operations, Start, User, Work};

const TIMEOUT: Duration = Duration::from_secs(60);

async fn broker(dir: &Path, start: u8) -> Operations {
    let clock = Arc::new(SystemClock::default());
    let options = MetadataOptions::new(dir, 1, Uuid([start; 16]));
    let metadata = Metadata::start(options, clock.clone()).await.unwrap();
    metadata.register(Registration::default()).await.unwrap();
    let operations = Operations::new(metadata, Supervisor::default(), clock, false);
    operations.keep(|_| Ok(Work::new(async { Ok(()) })));
    operations
}

async fn restarted(operations: Operations, dir: &Path) -> Operations {
    assert!(operations.supervisor.stop(Phase::Clients, TIMEOUT).await.is_empty());
    operations.metadata.shutdown().await;
    broker(dir, 2).await
}

fn user() -> User {
    User { tenant: String::new(), principal: "User:op".to_owned(), sees_all_topics: true }
}

fn moving(url: &str) -> Start {
    Start::new(&MoveTier { url: url.to_owned() }, OperationKind::Move, url).continued("")
}

fn verifying() -> Start {
    Start::new(&VerifyTier::default(), OperationKind::Verify, "all")
}

fn endless(_: &Entry) -> Work {
    Work::new(std::future::pending())
}

async fn until(operations: &Operations, holds: impl Fn() -> bool) {
    let mut changes = operations.metadata.watch();
    tokio::time::timeout(TIMEOUT, changes.wait_for(|_| holds())).await.unwrap().unwrap();
}

async fn ended(operations: &Operations, id: &str) -> Operation {
    let read = || operations.recorded(Some(id))[0].reporter.read();
    until(operations, || !read().is_running()).await;
    read()
}

#[tokio::test]
async fn after_a_restart_a_move_continues_and_a_check_is_interrupted() {
    let dir = tempfile::tempdir().unwrap();
    let first = broker(dir.path(), 1).await;
    let moved = first.start(moving("a"), &user(), endless).await.unwrap().id;
    let verified = first.start(verifying(), &user(), endless).await.unwrap().id;
    assert_eq!(first.start(moving("a"), &user(), endless).await.unwrap().id, moved);
    assert_eq!(first.start(moving("b"), &user(), endless).await.unwrap_err().code, Code::Conflict);
    let second = restarted(first, dir.path()).await;
    assert_eq!(ended(&second, &moved).await.state, OperationState::Succeeded);
    let verified = ended(&second, &verified).await;
    assert!(verified.is_interrupted && verified.check().is_err());
}

#[tokio::test]
async fn another_life_does_not_continue_a_move() {
    let dir = tempfile::tempdir().unwrap();
    let first = broker(dir.path(), 1).await;
    let moved = first.start(moving("a"), &user(), endless).await.unwrap().id;
    let store = SetTierStore { store_id: Uuid([7; 16]), ..SetTierStore::default() };
    first.metadata.propose(store).await.unwrap();
    assert!(ended(&restarted(first, dir.path()).await, &moved).await.is_interrupted);
}

#[tokio::test]
async fn a_former_owner_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let operations = broker(dir.path(), 1).await;
    operations.start(moving("a"), &user(), endless).await.unwrap();
    let former = operations.local().remove(0);
    former.metadata.propose(SetConfigs::store_ahead(true)).await.unwrap();
    let mut taken = former.reporter.read();
    taken.state = OperationState::Succeeded;
    operations.metadata.propose(former.record(taken, former.version)).await.unwrap();
    let late = former.metadata.propose(SetConfigs::store_ahead(false)).await.unwrap_err();
    assert_eq!(late.refusal(), Some(Refusal::OperationConflict));
    assert!(operations.metadata.topology().is_store_ahead());
    tokio::time::timeout(TIMEOUT, former.reporter.ended()).await.unwrap();
    assert!(operations.local().is_empty());
}

#[tokio::test]
async fn a_record_has_the_result_of_a_check_or_does_not_claim_success() {
    let dir = tempfile::tempdir().unwrap();
    let operations = broker(dir.path(), 1).await;
    for (damaged, is_kept) in [(1, true), (10_000, false)] {
        let work = |entry: &Entry| {
            let damage = vec![Damage::default(); damaged];
            let found = Verification { damage, ..Verification::default() };
            entry.reporter.update(|operation| operation.verification = Some(found));
            Work::new(async { Ok(()) })
        };
        let id = operations.start(verifying(), &user(), work).await.unwrap().id;
        let recorded = ended(&operations, &id).await;
        assert_eq!((recorded.verification.is_some(), recorded.check().is_ok()), (is_kept, is_kept));
    }
}

#[tokio::test]
async fn old_records_are_removed() {
    let dir = tempfile::tempdir().unwrap();
    let operations = broker(dir.path(), 1).await;
    let mut last = String::new();
    for _ in 0..OPERATOR.ended + 5 {
        let done = |_: &Entry| Work::new(async { Ok(()) });
        last = operations.start(verifying(), &user(), done).await.unwrap().id;
        ended(&operations, &last).await;
    }
    until(&operations, || operations.recorded(None).len() == OPERATOR.ended).await;
    assert_eq!(operations.recorded(Some(&last)).len(), 1);
}
