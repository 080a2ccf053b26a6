//! A log remembers every producer that may retry, and makes new ones wait at its limit.

use std::sync::Arc;
use std::time::Duration;

use strandline_log::disk::sim::SimDisk;
use strandline_log::{
    AppendError, AppendOrigin, Appended, Journal, PartitionLog, PartitionLogOptions,
};
use strandline_protocol::clock::{Clock as _, ManualClock};

use crate::support::{Spec, batch, sim_options, tp};

/// What fits into a snapshot with files of 64 KiB is 99.
const ADMITTED: i64 = 89;

struct World {
    disk: SimDisk,
    clock: Arc<ManualClock>,
    journal: Arc<Journal>,
    log: Arc<PartitionLog>,
}

impl World {
    fn new() -> Self {
        Self::open(SimDisk::new(1, 64 << 20), Arc::new(ManualClock::new(1_700_000_000_000)))
    }

    fn open(disk: SimDisk, clock: Arc<ManualClock>) -> Self {
        let (journal, _) =
            Journal::open(Arc::new(disk.clone()), clock.clone(), sim_options()).unwrap();
        let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
        Self { disk, clock, journal, log }
    }

    fn crash(self) -> Self {
        self.journal.flush().unwrap();
        let Self { disk, clock, journal, log } = self;
        disk.crash();
        drop((log, journal));
        Self::open(disk, clock)
    }

    fn write(&self, id: i64, sequence: i32) -> Result<Appended, AppendError> {
        let timestamp = self.clock.unix_millis();
        let spec = Spec { producer: (id, 0, sequence), timestamp, ..Spec::default() };
        self.log.append(batch(spec), 1, AppendOrigin::Client, None)
    }

    fn pass(&self, minutes: u64) {
        self.clock.advance(Duration::from_secs(60 * minutes));
        while self.journal.maintain() {}
    }
}

#[test]
fn every_admitted_producer_survives_the_loss_of_its_batches_and_a_crash() {
    let world = World::new();
    for (id, sequence) in (0..ADMITTED).flat_map(|id| (0..5).map(move |sequence| (id, sequence))) {
        world.write(id, sequence).unwrap();
    }
    assert_eq!(world.write(ADMITTED, 0), Err(AppendError::TooManyProducers));
    assert!(world.log.refuses_new_producers());
    world.journal.flush().unwrap();
    world.log.drop_local_below(5 * ADMITTED, 1).unwrap();
    let world = world.crash();
    world.pass(1);
    for id in 0..ADMITTED {
        let retry = world.write(id, 0).unwrap();
        assert_eq!((retry.duplicate, retry.base_offset), (true, 5 * id));
    }
}

#[test]
fn idle_producers_make_room_and_refused_batches_keep_their_order() {
    let world = World::new();
    (0..ADMITTED).for_each(|id| assert!(world.write(id, 0).is_ok()));
    world.pass(14);
    assert_eq!(world.write(100, 0), Err(AppendError::TooManyProducers));
    world.write(0, 1).unwrap();
    world.pass(2);
    assert!(!world.log.refuses_new_producers());
    assert_eq!(world.write(100, 1), Err(AppendError::TooManyProducers));
    world.write(100, 0).unwrap();
    world.write(100, 1).unwrap();
    let known: Vec<i64> = world.log.producers().iter().map(|it| it.producer_id).collect();
    assert_eq!(known[..2], [0, 16], "the oldest have gone");
    world.pass(25 * 60);
    assert_eq!((world.log.producers().len(), world.journal.stats().producer_bytes), (0, 0));
}

#[test]
fn a_follower_takes_every_producer_and_keeps_the_newest() {
    let world = World::new();
    for id in 0..300_i64 {
        let mut bytes = batch(Spec { producer: (id, 0, 0), ..Spec::default() }).to_vec();
        bytes[..8].copy_from_slice(&id.to_be_bytes());
        world.log.append(bytes.into(), 0, AppendOrigin::Replica, None).unwrap();
    }
    world.pass(1);
    assert!(world.log.producers().iter().map(|it| it.producer_id).eq(201..300));
}

#[test]
fn after_a_restart_old_timestamps_count_only_once_new_producers_wait() {
    let backfill = |world: &World, id| {
        let spec = Spec { producer: (id, 0, 0), timestamp: 1_000, ..Spec::default() };
        world.log.append(batch(spec), 1, AppendOrigin::Client, None)
    };
    let world = World::new();
    (0..ADMITTED).for_each(|id| assert!(backfill(&world, id).is_ok()));
    let world = world.crash();
    world.pass(1);
    (0..ADMITTED).for_each(|id| assert!(backfill(&world, id).unwrap().duplicate));
    let world = world.crash();
    assert_eq!(world.write(100, 0), Err(AppendError::TooManyProducers));
    world.pass(1);
    world.write(100, 0).unwrap();
    (5..ADMITTED).for_each(|id| assert!(backfill(&world, id).unwrap().duplicate));
}
