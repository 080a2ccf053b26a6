//! How many moves are under way, and which come first.

use super::*;

const BY_BYTES: BalancerOptions<'_> = BalancerOptions { at_once: None, ..OPTIONS };

/// One broker with empty partitions that are to have three replicas, and two new brokers.
fn restored(partitions: usize) -> World {
    let mut world = World::new(&[0; 3], &vec![(vec![1], 0); partitions]);
    world.metadata.image.topology.set_pending_replication_factor(TOPIC, 3);
    world
}

/// Broker 3 is drained, and each of its replicas has `bytes` to copy.
fn draining(partitions: i32, bytes: u64) -> (World, Load) {
    let mut world = World::new(&[0; 4], &vec![(vec![1, 2, 3], 0); partitions as usize]);
    world.drain(3);
    let bytes_to_copy = (0..partitions).map(|number| (tp(number), bytes)).collect();
    (world, Load { bytes_to_copy, ..Load::default() })
}

#[test]
fn empty_partitions_get_replicas_and_leaders_a_thousand_at_a_time() {
    for (partitions, expected_rounds) in [(300, 2), (3_000, 5)] {
        let mut world = restored(partitions);
        let mut rounds = 0;
        loop {
            let moves = balance(&world.metadata.topology(), &world.load(), BY_BYTES);
            if moves.is_empty() {
                break;
            }
            rounds += 1;
            assert!(rounds <= expected_rounds, "{partitions} partitions");
            for planned in moves {
                world.execute(planned);
            }
        }
        assert!(world.partitions().iter().all(|partition| partition.isr.len() == 3));
        let led = world.leaders().into_iter().filter(|leader| *leader == 1).count();
        assert!(led * 100 <= partitions * 36, "the first broker leads {led} of {partitions}");
    }
}

#[test]
fn large_partitions_move_four_at_a_time_and_the_next_begins_as_one_ends() {
    let (mut world, load) = draining(10, 1 << 40);
    let next = |world: &World| balance(&world.metadata.topology(), &load, BY_BYTES);
    let moves = next(&world);
    assert_eq!(moves.len(), 4);
    let first = moves[0].partition.partition;
    for planned in moves {
        world.apply(1, ReassignPartition::from(planned).into());
    }
    assert_eq!(next(&world), []);
    world.finish(first);
    assert_eq!(next(&world).len(), 1);
}

#[test]
fn smaller_partitions_share_the_bytes_of_four_large_ones() {
    let (world, mut load) = draining(100, 10 * MIB);
    let count = |load: &Load| balance(&world.metadata.topology(), load, BY_BYTES).len();
    assert_eq!(count(&load), 20);
    assert_eq!(count(&Load::default()), 4, "an unknown size counts as large");
    load.traffic = (0..100).map(|number| (tp(number), vec![MIB])).collect();
    assert_eq!(count(&load), 4, "so does a partition that grows fast");
}

#[test]
fn an_explicit_limit_counts_moves_of_any_size_but_not_restored_partitions() {
    let options = BalancerOptions { at_once: Some(7), ..OPTIONS };
    for bytes in [0, 1 << 40] {
        let (world, load) = draining(20, bytes);
        assert_eq!(balance(&world.metadata.topology(), &load, options).len(), 7);
    }
    let world = restored(20);
    assert_eq!(balance(&world.metadata.topology(), &world.load(), options).len(), 20);
}

#[test]
fn a_partition_that_refuses_writes_comes_before_smaller_ones() {
    let mut world = World::new(&[0; 4], &[(vec![1, 2, 3], 0), (vec![1, 3], 0), (vec![1, 2, 3], 0)]);
    let fence = FenceBroker { broker_id: 3, incarnation: incarnation(3), lost: Vec::new() };
    world.apply(1, fence.into());
    world.apply(1, RemoveBroker { broker_id: 3, is_automatic: false }.into());
    let bytes_to_copy = [(tp(0), 5 * MIB), (tp(1), 9 * MIB), (tp(2), MIB)].into();
    let load = Load { bytes_to_copy, ..Load::default() };
    let moves = balance(&world.metadata.topology(), &load, OPTIONS);
    let order: Vec<i32> = moves.iter().map(|planned| planned.partition.partition).collect();
    assert_eq!(order, [1, 2, 0]);
}

#[test]
fn a_topic_grows_towards_its_target_as_far_as_there_are_brokers() {
    for (brokers, expected) in [(1, 1), (2, 2), (3, 3), (4, 3)] {
        let mut world = World::new(&vec![0; brokers], &vec![(vec![1], 0); 2]);
        world.metadata.image.topology.set_growth_target(TOPIC, 3);
        for planned in balance(&world.metadata.topology(), &world.load(), BY_BYTES) {
            world.execute(planned);
        }
        let topology = world.metadata.topology();
        assert!(topology.partitions().all(|(_, it)| it.replicas.len() == expected), "{brokers}");
        assert_eq!(topology.grown_topics().count(), usize::from(expected == 3), "{brokers}");
    }
}
