//! Leaders follow lasting traffic, and nothing else. The simulation compares the result with the
//! best possible one, which it finds by an exhaustive search.

use std::collections::BTreeSet;

use super::*;
use crate::controller::LeaderCause;

const SAMPLES: usize = 10;

/// Three brokers with all replicas. Broker 1 leads the partitions 0, 3, 6 and so on.
fn three_brokers(partitions: i32) -> World {
    let replicas = |at: i32| -> Vec<i32> { (0..3).map(|step| 1 + (at + step) % 3).collect() };
    let partitions: Vec<(Vec<i32>, u64)> = (0..partitions).map(|at| (replicas(at), 0)).collect();
    World::new(&[1, 2, 3], &partitions)
}

/// Partitions that are not listed are idle.
fn steady(rates: &[(i32, u64)]) -> Load {
    let traffic = rates.iter().map(|(number, rate)| (tp(*number), vec![*rate; SAMPLES])).collect();
    Load { traffic, is_traffic_lasting: true, ..Load::default() }
}

impl World {
    /// Carries out one plan, and returns it.
    fn follow(&mut self, load: &Load) -> Vec<Move> {
        let moves = balance(&self.metadata.topology(), load, OPTIONS);
        for planned in &moves {
            self.execute(planned.clone());
        }
        moves
    }

    /// Follows the balancer to its end, in which no leader moves twice. Returns the partitions moved.
    fn settle(&mut self, load: &Load) -> BTreeSet<i32> {
        let mut moved = BTreeSet::new();
        loop {
            let moves = self.follow(load);
            if moves.is_empty() {
                return moved;
            }
            for planned in moves {
                assert_eq!(planned.reason, MoveReason::Leaders);
                assert!(moved.insert(planned.partition.partition), "{planned:?}");
            }
        }
    }
}

#[test]
fn hot_partitions_spread_and_idle_ones_keep_the_numbers_equal() {
    let mut world = three_brokers(12);
    let load = steady(&[(0, 30 * MIB), (3, 30 * MIB), (6, 30 * MIB)]);
    let first = balance(&world.metadata.topology(), &load, OPTIONS).remove(0);
    let cause = LeaderCause::Traffic { partition: 30 * MIB, from: 90 * MIB, to: 0 };
    assert_eq!(first.cause, Some(cause));
    world.settle(&load);
    let mut leaders = world.leaders();
    assert_eq!(BTreeSet::from([leaders[0], leaders[3], leaders[6]]).len(), 3);
    leaders.sort_unstable();
    assert_eq!(leaders, [1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3]);
}

#[test]
fn the_neighbours_of_a_partition_above_a_fair_share_move() {
    let mut world = three_brokers(9);
    let rate = |number: i32| (number, if number == 0 { 100 * MIB } else { 10 * MIB });
    let load = steady(&(0..9).map(rate).collect::<Vec<_>>());
    assert_eq!(world.settle(&load), BTreeSet::from([3, 6]));
    // Brokers that have just started must not even out the numbers again.
    assert_eq!(world.follow(&Load { is_traffic_lasting: false, ..load }), []);
}

#[test]
fn the_rates_that_a_restart_has_erased_move_no_leader() {
    let replicas = [vec![vec![3, 1, 2]], vec![vec![1, 2, 3]; 4], vec![vec![2, 1, 3]; 4]].concat();
    let partitions: Vec<_> = replicas.iter().map(|replicas| (replicas.clone(), 0)).collect();
    let mut world = World::new(&[0; 3], &partitions);
    let rate = |number: i32| (number, if number == 0 { 40 * MIB } else { 10 * MIB });
    for restarted in 1..=3 {
        let known = (0..9).filter(|number| replicas[*number as usize][0] != restarted);
        let load = steady(&known.map(rate).collect::<Vec<_>>());
        let moves = world.follow(&Load { is_traffic_lasting: false, ..load });
        assert_eq!(moves, [], "broker {restarted}");
    }
    // Broker 1 has restarted, and the producer of the hot partition is waiting.
    let load = steady(&(5..9).map(rate).collect::<Vec<_>>());
    assert_eq!(world.follow(&Load { is_traffic_lasting: false, ..load }), []);
}

#[test]
fn a_new_broker_gets_its_share_of_the_busy_replicas() {
    let mut world = three_brokers(120);
    world.bytes[..12].fill(1_000);
    world.add(4, 0);
    let traffic = steady(&(0..12).map(|number| (number, 10 * MIB)).collect::<Vec<_>>()).traffic;
    let load =
        |world: &World| Load { traffic: traffic.clone(), is_traffic_lasting: true, ..world.load() };
    while !world.follow(&load(&world)).is_empty() {}
    let mut leaders = world.leaders()[..12].to_vec();
    leaders.sort_unstable();
    assert_eq!(leaders, [1, 1, 1, 2, 2, 2, 3, 3, 3, 4, 4, 4]);
}

#[test]
fn small_short_and_alternating_differences_move_nothing() {
    let mut world = three_brokers(6);
    assert_eq!(world.follow(&steady(&[(0, MIB / 2), (3, MIB / 2)])), []);
    let slightly = [(0, 100 * MIB), (3, 10 * MIB), (1, 95 * MIB), (2, 95 * MIB)];
    assert_eq!(world.follow(&steady(&slightly)), []);

    // Broker 1 is hot in the first samples, and broker 2 in the others.
    let hot_for = |count: usize| {
        let samples = |is_first: bool| -> Vec<u64> {
            (0..SAMPLES).map(|at| if (at < count) == is_first { 50 * MIB } else { 0 }).collect()
        };
        let traffic = [0, 3, 1, 4].map(|number| (tp(number), samples(number % 3 == 0)));
        let mut load = steady(&[(2, 100 * MIB)]);
        load.traffic.extend(traffic);
        load
    };
    for count in [3, 4, 6, 7] {
        assert_eq!(world.follow(&hot_for(count)), [], "{count} samples");
    }
    assert_ne!(world.follow(&hot_for(8)), []);
}

#[test]
fn with_little_traffic_the_plan_is_that_for_equal_numbers() {
    let world = World::new(&[0; 3], &vec![(vec![1, 2, 3], 0); 12]);
    let load = steady(&[(0, MIB / 2), (1, MIB / 4), (5, 100)]);
    let plan = |traffic_min| {
        let options = BalancerOptions { at_once: None, traffic_min, ..OPTIONS };
        balance(&world.metadata.topology(), &load, options)
    };
    assert_eq!(plan(None).len(), 8);
    assert_eq!(plan(Some(MIB)), plan(None));
}

#[test]
fn a_broker_that_leads_everything_does_not_wait_for_lasting_rates() {
    let mut world = World::new(&[0; 3], &vec![(vec![1, 2, 3], 0); 12]);
    let load = steady(&(0..12).map(|number| (number, 10 * MIB)).collect::<Vec<_>>());
    assert_eq!(world.settle(&Load { is_traffic_lasting: false, ..load }).len(), 6);
}

#[test]
fn zones_drains_and_the_settings_take_precedence() {
    let load = steady(&[(0, 30 * MIB), (3, 30 * MIB), (6, 30 * MIB)]);
    let mut world = three_brokers(9);
    for options in [
        BalancerOptions { rebalance: false, ..OPTIONS },
        BalancerOptions { traffic_min: None, ..OPTIONS },
    ] {
        assert_eq!(balance(&world.metadata.topology(), &load, options), []);
    }
    world.prefer("rack-1");
    world.settle(&load);
    assert_eq!(world.leaders(), [1; 9]);

    let mut world = three_brokers(9);
    world.drain(2);
    world.balance();
    world.settle(&load);
    let leaders = world.leaders();
    assert!(!leaders.contains(&2) && [0, 3, 6].iter().any(|at| leaders[*at] == 3), "{leaders:?}");
}

#[test]
fn only_a_cluster_from_level_8_on_remembers_its_first_level() {
    for (level, expected) in
        [(crate::level::INITIAL_LEVEL - 1, None), (crate::level::INITIAL_LEVEL, Some(8))]
    {
        let mut metadata = SimulatedMetadata::default();
        let init = InitCluster { cluster_id: Uuid([9; 16]), level };
        metadata.apply(1, incarnation(1), init.into()).unwrap();
        assert_eq!(metadata.topology().initial_level(), expected);
    }
}

/// Its numbers do not change with the version of a crate.
struct Generator(u64);

impl Generator {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005);
        self.0 = self.0.wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % end
    }

    fn shuffled(&mut self, count: usize) -> Vec<usize> {
        let mut numbers: Vec<usize> = (0..count).collect();
        for at in 1..count {
            numbers.swap(at, self.below(at + 1));
        }
        numbers
    }

    /// Brokers with equal numbers of replicas and leaders, so that only traffic moves anything.
    fn cluster(&mut self, brokers: usize) -> World {
        let factor = 2 + self.below(2);
        let mut partitions: Vec<(Vec<i32>, u64)> = Vec::new();
        for _ in 0..6 {
            let mut steps = vec![0];
            steps.extend(self.shuffled(brokers - 1).into_iter().map(|step| step + 1));
            for first in 0..brokers {
                let replicas = steps[..factor].iter().map(|step| 1 + (first + step) % brokers);
                partitions.push((replicas.map(|id| id as i32).collect(), 0));
            }
        }
        World::new(&vec![0; brokers], &partitions)
    }

    /// A long tail, one dominant partition, or as many hot partitions as brokers.
    fn rates(&mut self, partitions: usize, brokers: usize) -> Vec<u64> {
        let shape = self.below(3);
        let rate = |rank: usize| match shape {
            0 => 200 * MIB / (rank as u64 + 1),
            1 => 200 * MIB / (rank as u64 + 1).pow(2) + MIB,
            _ if rank < brokers => 40 * MIB,
            _ => 2 * MIB,
        };
        self.shuffled(partitions).into_iter().map(rate).collect()
    }
}

/// Whether the partitions have leaders among their replicas with which no broker exceeds `limit`.
fn can_stay_within(limit: u64, partitions: &[(u64, Vec<i32>)], sums: &mut [u64]) -> bool {
    let Some(((rate, replicas), rest)) = partitions.split_first() else {
        return true;
    };
    replicas.iter().any(|id| {
        let at = *id as usize - 1;
        sums[at] += *rate;
        let fits = sums[at] <= limit && can_stay_within(limit, rest, sums);
        sums[at] -= *rate;
        fits
    })
}

fn is_near_the_best(world: &World, rates: &[u64], brokers: usize) -> bool {
    let mut sums = vec![0_u64; brokers];
    let mut partitions = Vec::new();
    for (partition, rate) in world.partitions().iter().zip(rates) {
        sums[partition.leader as usize - 1] += *rate;
        partitions.push((*rate, partition.replicas.to_vec()));
    }
    partitions.sort_unstable_by(|a, b| b.cmp(a));
    // With a busiest broker at or below this, the result would be more than 1.25 times the best.
    let limit = (sums.into_iter().max().unwrap() * 4 - 1) / 5;
    limit * (brokers as u64) < rates.iter().sum::<u64>()
        || !can_stay_within(limit, &partitions, &mut vec![0; brokers])
}

#[test]
fn in_a_simulation_with_changing_loads_leaders_come_near_the_best_and_move_once() {
    for seed in 0..40 {
        let mut random = Generator(seed);
        let brokers = 3 + random.below(4);
        let mut world = random.cluster(brokers);
        let partitions = world.partitions().len();
        let mut load = steady(&(0..partitions as i32).map(|at| (at, 0)).collect::<Vec<_>>());
        for phase in 0..4 {
            let rates = random.rates(partitions, brokers);
            let mut moved = BTreeSet::new();
            for round in 0..16 {
                for (number, rate) in (0..).zip(&rates) {
                    let samples = load.traffic.get_mut(&tp(number)).unwrap();
                    samples.rotate_right(1);
                    samples[0] = rate * (90 + random.below(21) as u64) / 100;
                }
                for planned in world.follow(&load) {
                    assert!(matches!(planned.cause, Some(LeaderCause::Traffic { .. })));
                    // Until then, the medians still belong to the former phase.
                    let is_steady = round >= SAMPLES / 2;
                    let is_first = !is_steady || moved.insert(planned.partition);
                    assert!(is_first, "seed {seed}, phase {phase}: {planned:?}");
                }
            }
            assert!(is_near_the_best(&world, &rates, brokers), "seed {seed}, phase {phase}");
        }
    }
}
