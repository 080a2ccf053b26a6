//! Tests with random groups: every partition has one owner that subscribes to it, members are
//! balanced, and partitions move only when they must.

use proptest::prelude::*;

use super::*;

#[derive(Debug)]
struct Group {
    ids: Vec<StrBytes>,
    topics: BTreeMap<Uuid, SubscribedTopic>,
    subscriptions: Vec<Rc<BTreeSet<Uuid>>>,
    targets: Vec<Partitions>,
}

fn topic(number: u8, partitions: i32) -> SubscribedTopic {
    SubscribedTopic { id: Uuid([number; 16]), partitions, racks: Vec::new() }
}

impl Group {
    fn assign(&mut self, assignor: Assignor) {
        let members = (0..self.ids.len()).map(|number| Subscriber {
            order: &self.ids[number],
            rack_id: None,
            topics: Rc::clone(&self.subscriptions[number]),
            target: &self.targets[number],
        });
        let mut topics = self.topics.clone();
        topics.retain(|id, _| self.subscriptions.iter().any(|subscribed| subscribed.contains(id)));
        let group = Subscriptions { members: members.collect(), topics };
        self.targets = assignor.assign(&group);
    }

    fn check(&self) {
        let mut owned = Partitions::default();
        for (target, topics) in self.targets.iter().zip(&self.subscriptions) {
            for partition in target.iter() {
                assert!(topics.contains(&partition.0), "not subscribed");
                assert!(owned.insert(partition), "{partition:?} has two owners");
            }
        }
        let subscribed: BTreeSet<Uuid> =
            self.subscriptions.iter().flat_map(|t| t.iter().copied()).collect();
        let wanted = self.topics.values().filter(|topic| subscribed.contains(&topic.id));
        let wanted: i32 = wanted.map(|topic| topic.partitions).sum();
        assert_eq!(i32::try_from(owned.len()).unwrap(), wanted, "some partitions have no owner");
    }

    fn spread(&self) -> usize {
        let sizes = self.targets.iter().map(Partitions::len);
        sizes.clone().max().unwrap_or(0) - sizes.min().unwrap_or(0)
    }
}

proptest! {
    #[test]
    fn each_partition_has_one_subscribed_owner(
        counts in prop::collection::vec(0..12_i32, 1..5),
        masks in prop::collection::vec(0..16_u8, 1..8),
        leaves in any::<prop::sample::Index>(),
    ) {
        let topics = (0..).zip(counts).map(|(n, count)| (Uuid([n; 16]), topic(n, count)));
        let topics: BTreeMap<_, _> = topics.collect();
        let chosen = |mask: &u8| topics.keys().filter(|id| mask & (1 << id.0[0]) != 0).copied().collect();
        for assignor in Assignor::ALL {
            let mut group = Group {
                ids: (0..masks.len()).map(|n| format!("m{n}").into()).collect(),
                topics: topics.clone(),
                subscriptions: masks.iter().map(|mask| Rc::new(chosen(mask))).collect(),
                targets: vec![Partitions::default(); masks.len()],
            };
            group.assign(assignor);
            group.check();
            let gone = leaves.index(masks.len());
            group.ids.remove(gone);
            group.subscriptions.remove(gone);
            group.targets.remove(gone);
            if !group.ids.is_empty() {
                group.assign(assignor);
                group.check();
            }
        }
    }

    #[test]
    fn uniform_is_balanced_and_keeps_what_it_can(count in 1..60_i32, members in 1..9_usize) {
        let all = Rc::new(BTreeSet::from([Uuid([0; 16])]));
        let mut group = Group {
            ids: (0..members).map(|n| format!("m{n}").into()).collect(),
            topics: BTreeMap::from([(Uuid([0; 16]), topic(0, count))]),
            subscriptions: vec![Rc::clone(&all); members],
            targets: vec![Partitions::default(); members],
        };
        group.assign(Assignor::Uniform);
        prop_assert!(group.spread() <= 1);
        let before = group.targets.clone();
        group.assign(Assignor::Uniform);
        prop_assert_eq!(&before, &group.targets);
        // A new member takes its share, and no partition moves between the others.
        group.ids.push("new".into());
        group.subscriptions.push(all);
        group.targets.push(Partitions::default());
        group.assign(Assignor::Uniform);
        group.check();
        prop_assert!(group.spread() <= 1);
        for (before, after) in before.iter().zip(&group.targets) {
            prop_assert!(after.is_subset(before));
        }
    }
}

#[test]
fn uniform_prefers_partitions_in_the_rack() {
    let rack = |name: &str| BTreeSet::from([StrBytes::from(name)]);
    let racks = vec![rack("b"), rack("a"), rack("b"), rack("a")];
    let topic = SubscribedTopic { racks, ..topic(0, 4) };
    let topics = Rc::new(BTreeSet::from([topic.id]));
    let (a, b, none) = (StrBytes::from("a"), StrBytes::from("b"), Partitions::default());
    let member = |rack| Subscriber {
        order: rack,
        rack_id: Some(rack),
        topics: Rc::clone(&topics),
        target: &none,
    };
    let group = Subscriptions {
        members: vec![member(&a), member(&b)],
        topics: BTreeMap::from([(topic.id, topic)]),
    };
    let targets = Assignor::Uniform.assign(&group);
    let numbers = |target: &Partitions| target.iter().map(|(_, p)| p).collect::<Vec<_>>();
    assert_eq!(targets.iter().map(numbers).collect::<Vec<_>>(), [[1, 3], [0, 2]]);
}

/// The partitions that members of a share group lose when the group gets this size.
fn resize(group: &mut Group, members: usize) -> usize {
    group.ids = (0..members).map(|number| number.to_string().into()).collect();
    group.subscriptions =
        std::iter::repeat_n(Rc::new(group.topics.keys().copied().collect()), members).collect();
    group.targets.resize(members, Partitions::default());
    let before = group.targets.clone();
    group.assign(Assignor::Simple);
    let lost =
        |(old, new): (&Partitions, &Partitions)| old.iter().filter(|it| !new.contains(*it)).count();
    before.iter().zip(&group.targets).map(lost).sum()
}

fn share_group(partitions: &[i32]) -> Group {
    let topics = (1..).zip(partitions).map(|(number, count)| topic(number, *count));
    let topics = topics.map(|topic| (topic.id, topic)).collect();
    Group { ids: Vec::new(), topics, subscriptions: Vec::new(), targets: Vec::new() }
}

proptest! {
    #[test]
    fn share_groups_are_even_and_stable(
        partitions in prop::collection::vec(1..30_i32, 1..4),
        sizes in prop::collection::vec(1..20_usize, 1..6),
    ) {
        let mut group = share_group(&partitions);
        for members in sizes {
            resize(&mut group, members);
            for topic in group.topics.values() {
                let readers = |at| group.targets.iter().filter(|it| it.contains((topic.id, at))).count();
                let readers: BTreeSet<_> = (0..topic.partitions).map(readers).collect();
                prop_assert!(readers.len() == 1 && readers.first() >= Some(&members.min(2)), "{readers:?}");
                let own = |target: &Partitions| target.iter().filter(|it| it.0 == topic.id).count();
                prop_assert!(group.targets.iter().all(|target| own(target) > 0));
            }
            let loads = group.targets.iter().map(Partitions::len);
            prop_assert!(loads.clone().max().unwrap() - loads.min().unwrap() <= 1);
            prop_assert_eq!(resize(&mut group, members), 0);
        }
    }
}

#[test]
fn a_member_that_joins_a_share_group_moves_little_more_than_its_own_share() {
    let mut group = share_group(&[24]);
    resize(&mut group, 2);
    for members in 3..=48 {
        let moved = resize(&mut group, members);
        assert!(moved <= 48_usize.div_ceil(members) + 1, "{moved} for member {members}");
    }
}
