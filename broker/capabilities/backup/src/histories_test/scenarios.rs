//! Fixed histories on a store without faults.

use std::time::Duration;

use futures::TryStreamExt as _;
use object_store::{ObjectStore as _, ObjectStoreExt as _};
use strandline_metadata::level;
use strandline_metadata::records::FenceBroker;
use strandline_tiering::{Keys, NamedSegment, ParsedKey, SegmentEntry, UndoOwner};
use tokio::time::{sleep, timeout};

use super::broker::new_journal;
use super::consumer::consume;
use super::reference::Promise;
use super::steps::PRODUCERS;
use super::world::{CLUSTER, COMPACTED, Conditions, INCARNATION, PURGED, World, tp};
use crate::Effort;
use crate::points::point_reader::Point;
use crate::restore::log_restore::{LogRestore, Moment, WantedLog};
use crate::restore::transactions::RestoredTransactions;

const NEVER: Duration = Duration::from_secs(1_000_000);

/// In paused time, this is long enough for a segment to be uploaded and compacted.
const SETTLING: Duration = Duration::from_secs(12);

/// After its first point, it uploads tails and makes points only on request.
async fn quiet_world() -> World {
    quiet_world_at(level::MAX).await
}

async fn quiet_world_at(level: i32) -> World {
    let conditions = Conditions {
        seed: 0,
        level,
        fault_rate: 0.0,
        snapshot_delay: 2 * SETTLING,
        tail_interval: NEVER,
        point_interval: NEVER,
        trash_retention: NEVER,
        retention_ms: -1,
        transactional: 0.0,
    };
    let world = World::new(conditions).await;
    assert!(world.broker.take_point().await);
    world
}

impl World {
    async fn upload_tail(&self) {
        self.broker.points.service.uploads.upload().await.unwrap();
    }

    async fn last_point(&self, with_later: bool) -> (Point, LogRestore) {
        let clock = &self.site.clock;
        let backup = self.broker.tier.backup();
        let catalog = backup.catalog().await.unwrap();
        let point = Point::read(&backup, catalog.points().last().unwrap()).await.unwrap();
        let tables = point.metadata.tables().clone();
        let transactions = RestoredTransactions::of_point(&point.metadata);
        let mut logs = LogRestore::new(backup, tables, transactions, new_journal(clock), clock);
        logs.index(&point, &catalog, with_later).await.unwrap();
        (point, logs)
    }

    /// Writes later values of the keys, and waits until the store has compacted them.
    async fn supersede(&mut self, transaction: Option<&str>) {
        for _ in 0..8 {
            self.produce(COMPACTED, transaction).await;
        }
        self.decide(PRODUCERS[0], true).await;
        self.write_markers().await;
        self.seal(COMPACTED);
        sleep(SETTLING).await;
        let clean_end = self.broker.tier.dirtiness(tp(COMPACTED)).unwrap().clean_end_offset;
        assert_eq!(clean_end, self.broker.partition(COMPACTED).high_watermark());
    }

    /// Makes a change between the snapshot of a point and its tails, and checks the point.
    async fn during_point(&mut self, change: impl AsyncFnOnce(&mut Self)) {
        let broker = self.broker.clone();
        let changing = async {
            sleep(SETTLING / 4).await;
            change(self).await;
        };
        assert!(tokio::join!(broker.take_point(), changing).0);
        self.check_every_point().await.unwrap();
        self.check_newest().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_segment_is_compacted_while_a_point_is_made() {
    for transaction in [None, Some(PRODUCERS[0])] {
        let mut world = quiet_world().await;
        world.produce(COMPACTED, None).await;
        world.upload_tail().await;
        world.during_point(async |world| world.supersede(transaction).await).await;
    }
}

#[tokio::test(start_paused = true)]
async fn records_are_deleted_while_a_point_is_made() {
    let mut world = quiet_world().await;
    world.produce(PURGED, None).await;
    world.during_point(async |world| world.purge().await).await;
}

#[tokio::test(start_paused = true)]
async fn a_purge_after_the_point_takes_the_marker_of_a_commit_with_it() {
    let mut world = quiet_world().await;
    for id in PRODUCERS {
        world.produce(PURGED, Some(id)).await;
    }
    world.decide(PRODUCERS[1], true).await;
    assert!(world.broker.take_point().await);
    world.write_markers().await;
    world.purge().await;
    for transaction in [None, Some(PRODUCERS[0]), Some(PRODUCERS[1])] {
        world.produce(PURGED, transaction).await;
    }
    world.upload_tail().await;
    world.check_newest().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_tail_is_joined_to_the_compacted_segment_that_an_older_version_has_named() {
    let mut world = quiet_world().await;
    world.produce(COMPACTED, None).await;
    assert!(world.broker.take_point().await);
    world.supersede(None).await;
    let World { site, broker, reference, .. } = &world;
    let entry = broker.tier.segments(tp(COMPACTED), 0, 1).await.unwrap().remove(0);
    let keys = Keys::new(CLUSTER);
    let mut listed = site.store.objects.list(Some(&keys.partition(tp(COMPACTED))));
    while let Some(object) = listed.try_next().await.unwrap() {
        if object.location != keys.object(tp(COMPACTED), &entry) {
            site.store.objects.delete(&object.location).await.unwrap();
        }
    }

    let (point, logs) = world.last_point(false).await;
    let SegmentEntry { base_offset, end_offset, leader_epoch, object_id, .. } = entry;
    let wanted = WantedLog {
        known_end: Some(end_offset),
        segments: vec![NamedSegment { base_offset, leader_epoch, object_id }],
        ..point.wanted(tp(COMPACTED), &logs.tails)
    };
    assert_eq!(logs.restore(wanted).await.unwrap().missing, 0);
    let delivered = consume(&logs.journal.log(&tp(COMPACTED)).unwrap(), &logs.tier).await.unwrap();
    let promise = Promise {
        topic: COMPACTED,
        index: point.metadata.index(),
        of_point: 0..end_offset,
        tiered_end: end_offset,
        later: None,
    };
    reference.check(&promise, &delivered).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_recovery_reads_a_tail_that_starts_within_a_batch() {
    for log_start in 1..4 {
        let mut world = quiet_world().await;
        for _ in 0..5 {
            world.produce(PURGED, None).await;
        }
        world.delete_records(log_start).await;
        world.upload_tail().await;
        world.lose_disk().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn the_collector_of_a_fenced_broker_waits_for_its_running_point() {
    let world = quiet_world().await;
    let service = &world.broker.points.service;
    let running = service.operations.begin();
    let fence = FenceBroker { broker_id: 1, incarnation: INCARNATION, lost: Vec::new() };
    world.site.metadata.propose(fence).await.unwrap();
    timeout(SETTLING, service.wait_for_operations()).await.unwrap_err();
    drop(running);
    service.wait_for_operations().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_commit_whose_marker_is_purged_does_not_commit_the_next_transaction() {
    for (id, is_in_point) in PRODUCERS.into_iter().flat_map(|id| [(id, true), (id, false)]) {
        let mut world = quiet_world().await;
        world.produce(PURGED, Some(id)).await;
        world.decide(id, true).await;
        world.mark(id);
        world.purge().await;
        if is_in_point {
            world.during_point(async |world| world.produce(PURGED, Some(id)).await).await;
        } else {
            assert!(world.broker.take_point().await);
            world.produce(PURGED, Some(id)).await;
            world.upload_tail().await;
            world.check_newest().await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_point_that_cannot_tell_two_transactions_apart_says_so() {
    for (level, is_purged) in [
        (level::MARKED_PRODUCERS - 1, true),
        (level::MARKED_PRODUCERS - 1, false),
        (level::MARKED_PRODUCERS, true),
    ] {
        let mut world = quiet_world_at(level).await;
        // This waits for the point that follows every start.
        assert!(world.broker.take_point().await);
        let id = PRODUCERS[0];
        world.produce(PURGED, Some(id)).await;
        world.decide(id, true).await;
        world.mark(id);
        if is_purged {
            world.purge().await;
        }
        let broker = world.broker.clone();
        let next_transaction = async {
            sleep(SETTLING / 4).await;
            world.produce(PURGED, Some(id)).await;
        };
        assert!(tokio::join!(broker.take_point(), next_transaction).0);

        let (point, logs) = world.last_point(false).await;
        let log = logs.restore(point.wanted(tp(PURGED), &logs.tails)).await.unwrap();
        assert_eq!(log.is_commit_in_doubt, level == level::MARKED_PRODUCERS - 1 && is_purged);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_without_a_marker_keeps_its_records_after_the_log_start() {
    for id in PRODUCERS {
        let mut world = quiet_world().await;
        world.produce(PURGED, Some(id)).await;
        world.purge().await;
        world.produce(PURGED, Some(id)).await;
        world.decide(id, true).await;
        world.during_point(async |_| ()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_gap_after_the_last_tail_is_a_deletion_only_with_proof() {
    for (level, is_lost, expected) in [
        (level::MARKED_PRODUCERS, true, [1, 0, 0]),
        (level::MARKED_PRODUCERS, false, [0, 1, 0]),
        (level::MARKED_PRODUCERS - 1, true, [0, 0, 1]),
        (level::MARKED_PRODUCERS - 1, false, [0, 0, 1]),
    ] {
        let mut world = quiet_world_at(level).await;
        world.produce(PURGED, None).await;
        let gap = world.broker.partition(PURGED).high_watermark();
        if !is_lost {
            world.purge().await;
        }
        world.seal(PURGED);
        sleep(SETTLING).await;
        world.produce(PURGED, None).await;
        world.seal(PURGED);
        sleep(SETTLING).await;
        let keys = Keys::new(CLUSTER);
        let objects = &world.site.store.objects;
        let mut listed = objects.list(Some(&keys.partition(tp(PURGED))));
        while is_lost && let Some(object) = listed.try_next().await.unwrap() {
            if let Some(ParsedKey::Segment { base_offset: 0, .. }) =
                keys.parse(tp(PURGED), &object.location)
            {
                objects.delete(&object.location).await.unwrap();
            }
        }

        let (point, logs) = world.last_point(true).await;
        let wanted = point.wanted(tp(PURGED), &logs.tails);
        let log =
            logs.restore(WantedLog { moment: Moment::PointAndLater, ..wanted }).await.unwrap();
        assert_eq!([log.missing, log.purged, log.unexplained], expected.map(|share| share * gap));
        assert_eq!(log.readable, world.broker.partition(PURGED).high_watermark() - gap);
    }
}

#[tokio::test(start_paused = true)]
async fn points_for_undos_are_never_thinned_out_however_many_follow() {
    let world = quiet_world().await;
    let points = &world.broker.points;
    let owners = [UndoOwner::of("acme")].into_iter().chain([UndoOwner::of("beta"); 101]);
    let owners: Vec<_> = owners.collect();
    for owner in &owners {
        points.take(Effort::Kept(*owner)).await.unwrap();
    }
    for _ in 0..3 {
        points.take(Effort::Routine).await.unwrap();
    }
    let before = points.list().await.unwrap();
    sleep(Duration::from_secs(3_700)).await;
    let after = points.list().await.unwrap();
    assert!(after.len() < before.len(), "no point was thinned out");
    assert_eq!(after.iter().filter_map(|point| point.undo_owner()).collect::<Vec<_>>(), owners);
}
