//! Which batches are held back. The log is one that does not know the producer.

use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::*;

const ERROR: ErrorCode = ErrorCode::NotLeaderOrFollower;
const HELD: Option<Predecessor> = Some(Predecessor::Refused(ERROR));

#[derive(Default)]
struct World {
    refusals: Refusals,
    connection: Forgotten,
    partition: usize,
    epoch: i16,
    now: Duration,
    taken_over_at: Option<Duration>,
}

impl World {
    fn attempt(&self, sequence: i32) -> Attempt<'_> {
        let mut batch = RecordBatchBuilder::new(Codec::None).producer(7, self.epoch, sequence);
        batch.append(1, None, None, &[]).unwrap();
        let header = BatchHeader::parse(&batch.build().unwrap()).unwrap();
        self.refusals.attempt(&self.connection, self.partition, &header, self.now).unwrap()
    }

    /// Returns whether the batch is stored.
    fn send(&self, sequence: i32, is_leader: bool) -> bool {
        let attempt = self.attempt(sequence);
        let is_stored = is_leader && attempt.overtakes(self.taken_over_at).is_none();
        attempt.finish(if is_stored { ErrorCode::None } else { ERROR });
        is_stored
    }
}

/// A producer sends its five batches again and again, after it may have given up the oldest ones.
#[test]
fn the_first_stored_batch_is_the_oldest_whenever_the_broker_begins_to_lead() {
    for first in [0, 1_000, i32::MAX - 2] {
        for (refused, given_up) in (0..20).flat_map(|refused| (0..8).map(move |up| (refused, up))) {
            for pause in [REORDER_WINDOW / 20, REORDER_WINDOW * 2] {
                let mut world = World::default();
                let stored = (0..60).find(|request| {
                    world.now += pause;
                    let oldest = if *request < 5 { 0 } else { given_up };
                    let sequence = first.wrapping_add(oldest + request % 5) & i32::MAX;
                    world.send(sequence, *request >= refused)
                });
                let place = stored.map(|request| request % 5);
                assert_eq!(place, Some(0), "{first} {refused} {given_up} {pause:?}");
            }
        }
    }
}

/// The producer's oldest batches are at the former leader when it sends later ones to this broker.
#[test]
fn after_a_leader_change_the_first_stored_batch_is_the_oldest() {
    for first in [0, 1_000, i32::MAX - 2] {
        for (elsewhere, pause) in (1..5).flat_map(|count| [(count, 0), (count, 10)]) {
            let mut world = World { taken_over_at: Some(Duration::ZERO), ..World::default() };
            let sequence = |place: i32| first.wrapping_add(place) & i32::MAX;
            // Sequence 0 needs no earlier batch, except in the one moment in which sequences wrap.
            let early = (elsewhere..5).take_while(|place| sequence(*place) != 0);
            assert!(early.clone().all(|place| !world.send(sequence(place), true)));
            world.now += Duration::from_secs(pause);
            assert!(early.count() == 0 || world.send(first, true), "{first} {elsewhere}");
        }
    }
}

#[test]
fn a_producer_that_continues_above_zero_is_refused_once_and_only_after_a_leader_change() {
    let mut world = World::default();
    assert!(world.send(5, true));
    world.taken_over_at = Some(Duration::ZERO);
    assert!(world.send(0, true));
    assert!(!world.send(5, true) && !world.send(6, true) && world.send(5, true));
    world.now = FORMER_LEADER_WINDOW;
    assert!(world.send(9, true));
}

#[test]
fn reordered_retries_wait_for_the_first_batch() {
    let world = World::default();
    assert!(!world.send(0, false) && !world.send(1, true) && !world.send(1, true));
    assert!(world.send(0, true) && world.send(1, true));
}

#[test]
fn other_partitions_and_epochs_are_not_held_back() {
    let mut world = World::default();
    world.send(5, false);
    world.partition = 1;
    assert!(world.send(6, true));
    world.partition = 0;
    world.epoch = 1;
    assert!(world.send(6, true));
}

#[test]
fn only_the_batch_directly_before_explains_a_gap() {
    let world = World::default();
    world.send(5, false);
    assert_eq!(world.attempt(6).follows(), HELD);
    assert_eq!(world.attempt(7).follows(), None);
    assert_eq!(world.attempt(7).overtakes(None), HELD);
}

#[test]
fn only_a_final_error_of_the_first_batch_releases_the_others() {
    let world = World::default();
    world.send(0, false);
    world.attempt(1).finish(ErrorCode::InvalidRecord);
    assert_eq!(world.attempt(2).overtakes(None), HELD);
    world.attempt(0).finish(ErrorCode::InvalidRecord);
    assert_eq!(world.attempt(2).overtakes(None), None);
}

#[test]
fn a_forgotten_refusal_marks_its_connection() {
    let mut world = World::default();
    world.send(0, false);
    let first = std::mem::take(&mut world.connection);
    for partition in 1..2 * SHARDS * SHARD_REFUSALS_MAX {
        world.partition = partition;
        world.send(0, false);
    }
    assert!(world.refusals.shards.iter().all(|shard| shard.lock().len() <= SHARD_REFUSALS_MAX));
    world.partition = 0;
    world.connection = first;
    assert_eq!(world.attempt(1).overtakes(None), Some(Predecessor::Forgotten));
    assert_eq!(world.attempt(0).overtakes(None), None);
    world.connection = Forgotten::default();
    assert_eq!(world.attempt(1).overtakes(None), None);
}
