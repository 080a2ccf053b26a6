//! Random members, lost responses, changed settings and coordinators that start again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use regex::Regex;
use strandline_metadata::ModernGroup as StoredGroup;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_protocol::messages::StreamsGroupHeartbeatRequest;
use strandline_protocol::messages::streams_group_heartbeat_request::{
    Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use strandline_settings::{Profile, Settings};

use super::tasks::{Role, Task, Tasks, lists};
use super::*;
use crate::group::{Answer, Effect, Token};
use crate::modern::{SubscribedTopic, Topics};

const PARTITIONS: i32 = 5;

struct AllTopics;

impl Topics for AllTopics {
    fn version(&self) -> u64 {
        1
    }

    fn find(&self, _: &str) -> Option<SubscribedTopic> {
        Some(SubscribedTopic { id: Uuid([1; 16]), partitions: PARTITIONS, racks: Vec::new() })
    }

    fn name(&self, _: &Uuid) -> Option<StrBytes> {
        None
    }

    fn matching(&self, _: &Regex) -> Vec<StrBytes> {
        Vec::new()
    }
}

/// Subtopology 0 has no state, and feeds 1, which has.
fn topology() -> Topology {
    let info = |name: &str| vec![TopicInfo { name: name.into(), ..TopicInfo::default() }];
    let first = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["input".into()],
        repartition_sink_topics: vec!["between".into()],
        ..Subtopology::default()
    };
    let second = Subtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: info("between"),
        state_changelog_topics: info("changelog"),
        ..Subtopology::default()
    };
    Topology { epoch: 0, subtopologies: vec![first, second] }
}

#[derive(Default)]
struct Client {
    epoch: i32,
    tasks: Tasks,
}

struct World {
    group: StreamsGroup,
    stored: StoredGroup,
    /// Client `n` runs in process `n / 2`.
    clients: BTreeMap<u8, Client>,
    now: Duration,
    /// What clients report as the offset of a copy that is behind, and as the end of all.
    behind: i64,
    end: i64,
}

impl World {
    fn new() -> Self {
        let mut options = StreamsOptions::from_settings(&Settings::defaults(Profile::Server));
        options.initial_delay = Duration::ZERO;
        let group = StreamsGroup::new("g".into(), options, 1);
        let (stored, clients) = Default::default();
        Self { group, stored, clients, now: Duration::ZERO, behind: 0, end: 1 << 20 }
    }

    /// A heartbeat of a client whose copies have caught up or not, and that gets the response or
    /// not.
    fn beat(&mut self, number: u8, is_warm: bool, is_lost: bool) {
        let client = self.clients.entry(number).or_default();
        let list = |subtopology_id, partitions| TaskIds { subtopology_id, partitions };
        let [active_tasks, standby_tasks, warmup_tasks] =
            Role::ALL.map(|role| Some(lists(&client.tasks, role, list)));
        let offsets = |offset| {
            let of_task = |(id, partition): &Task| TaskOffset {
                subtopology_id: id.clone(),
                partition: *partition,
                offset,
            };
            Some(client.tasks.keys().map(of_task).collect())
        };
        let request = StreamsGroupHeartbeatRequest {
            member_epoch: client.epoch,
            rebalance_timeout_ms: 1000,
            topology: (client.epoch == 0).then(topology),
            process_id: Some((number / 2).to_string().into()),
            task_offsets: offsets(if is_warm { self.end } else { self.behind }),
            task_end_offsets: offsets(self.end),
            active_tasks,
            standby_tasks,
            warmup_tasks,
            ..Default::default()
        };
        let response = self.send(number, request).response;
        let client = self.clients.get_mut(&number).unwrap();
        if response.error_code != 0 {
            *client = Client::default();
        } else if !is_lost {
            client.epoch = response.member_epoch;
            let told = [response.active_tasks, response.standby_tasks, response.warmup_tasks];
            client.tasks.retain(|_, _| told[0].is_none());
            for (lists, role) in told.into_iter().zip(Role::ALL) {
                for list in lists.into_iter().flatten() {
                    client.tasks.extend(
                        list.partitions.iter().map(|p| ((list.subtopology_id.clone(), *p), role)),
                    );
                }
            }
        }
    }

    fn send(&mut self, number: u8, mut request: StreamsGroupHeartbeatRequest) -> StreamsAnswer {
        (request.group_id, request.member_id) = ("g".into(), number.to_string().into());
        validate_heartbeat(&request).unwrap();
        let (client_id, client_host) = Default::default();
        let heartbeat =
            StreamsHeartbeat { token: Token(0), version: 1, client_id, client_host, request };
        let mut effects = Vec::new();
        self.group.heartbeat(self.now, &heartbeat, &AllTopics, &mut effects);
        if effects.iter().any(|effect| matches!(effect, Effect::Persist)) {
            let change = self.group.take_change(0);
            self.stored.update(change.group, &change.removed_members);
        }
        let Some(Effect::Reply(_, Answer::Streams(answer))) = effects.pop() else {
            panic!("no answer")
        };
        *answer
    }

    fn leave(&mut self, number: u8) {
        self.clients.remove(&number);
        self.send(number, StreamsGroupHeartbeatRequest { member_epoch: -1, ..Default::default() });
    }

    fn restart(&mut self) {
        if self.stored.record.is_streams() {
            let options = self.group.options.clone();
            let restored =
                StreamsGroup::from_stored(&self.stored, options, Duration::ZERO, &AllTopics);
            assert_eq!(restored.members, self.group.members);
            self.group = restored;
        }
    }

    /// Each step is an action, a client, and whether that client has caught up.
    fn play(&mut self, steps: &[(u8, u8, bool)]) {
        for &(action, number, is_warm) in steps {
            match action {
                0 => self.leave(number),
                1 => self.restart(),
                2 => {
                    let (standbys, warmups) = (usize::from(number % 3), usize::from(number / 2));
                    let options = self.group.options.clone();
                    self.group.set_options(StreamsOptions { standbys, warmups, ..options });
                }
                _ => self.beat(number, is_warm, action < 6),
            }
            self.check();
        }
    }

    fn check(&self) {
        let (mut active, mut in_process) = (BTreeSet::new(), BTreeSet::new());
        for (number, client) in &self.clients {
            for (task, role) in &client.tasks {
                assert!(*role != Role::Active || active.insert(task), "{task:?} is active twice");
                assert!(in_process.insert((number / 2, task)), "a process has {task:?} twice");
            }
        }
    }

    fn settle(&mut self, is_warm: bool) {
        let numbers: Vec<u8> = self.clients.keys().copied().collect();
        for number in numbers.iter().cycle().take(40 * numbers.len()) {
            self.beat(*number, is_warm, false);
            self.check();
        }
    }

    fn count(&self, number: u8, role: Role) -> usize {
        self.clients[&number].tasks.values().filter(|held| **held == role).count()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(strandline_seeds::amount(16, 256)))]

    #[test]
    fn tasks_have_one_owner_and_end_up_even(steps in proptest::collection::vec((0..20_u8, 0..6_u8, any::<bool>()), 1..150)) {
        let mut world = World::new();
        world.play(&steps);
        world.beat(0, true, false);
        world.settle(true);
        prop_assert_eq!(world.group.state_name(), "Stable");
        let counts = |role| world.clients.keys().map(|number| world.count(*number, role)).collect::<Vec<_>>();
        let active = counts(Role::Active);
        prop_assert_eq!(active.iter().sum::<usize>(), 10);
        prop_assert!(active.iter().max().unwrap() - active.iter().min().unwrap() <= 1, "{:?}", active);
        let processes: BTreeSet<u8> = world.clients.keys().map(|number| number / 2).collect();
        let standbys = 5 * world.group.options.standbys.min(processes.len() - 1);
        prop_assert_eq!(counts(Role::Standby).iter().sum::<usize>(), standbys);
    }
}

#[test]
fn a_client_that_missed_a_change_of_role_still_holds_the_task() {
    let mut world = World::new();
    world.play(&[(3, 3, false), (0, 0, false), (3, 0, false), (6, 0, false), (3, 0, true)]);
    world.play(&[(0, 1, false), (6, 5, false), (6, 5, true), (3, 3, false), (3, 5, false)]);
    world.play(&[(0, 0, false), (3, 4, false), (3, 5, false), (1, 0, false)]);
    world.beat(0, true, false);
    world.settle(true);
    assert_eq!(world.group.state_name(), "Stable");
}

#[test]
fn a_task_with_state_moves_after_its_warmup() {
    let mut world = World::new();
    world.beat(0, false, false);
    let first_epoch = world.clients[&0].epoch;
    world.beat(2, false, false);
    world.settle(false);
    let has_state = |((id, _), role): (&Task, &Role)| *id == "1" && *role == Role::Active;
    assert!(!world.clients[&2].tasks.iter().any(has_state));
    assert_eq!(world.count(2, Role::Warmup), 2);
    let before = world.clients[&2].epoch;
    world.settle(true);
    assert_eq!((world.count(2, Role::Active), world.count(2, Role::Warmup)), (5, 0));
    // One has only got tasks since then, the other one has lost some.
    assert!(world.group.validate_epoch("2", before).is_ok());
    assert!(world.group.validate_epoch("0", first_epoch).is_err());
}

/// The Java client never learns the end of an empty changelog.
#[test]
fn a_task_with_an_unknown_end_moves_once_its_copy_stops_advancing() {
    let mut world = World::new();
    world.end = i64::MAX;
    world.beat(0, false, false);
    world.beat(2, false, false);
    world.settle(false);
    let interval = world.group.options.task_offset_interval;
    let before = world.count(2, Role::Active);
    for _ in 0..4 {
        world.now += interval;
        world.behind += 1 << 20;
        world.settle(false);
    }
    world.now += interval;
    world.behind += 1;
    world.settle(false);
    assert_eq!((world.count(2, Role::Active), world.count(2, Role::Warmup)), (before, 2));
    world.now += interval;
    world.settle(false);
    assert_eq!(world.count(2, Role::Active), before + 2);
}

#[test]
fn after_a_full_restart_tasks_return_to_the_newest_state_on_disk() {
    let mut world = World::new();
    let initial_delay = Duration::from_secs(3);
    world.group.set_options(StreamsOptions { initial_delay, ..world.group.options.clone() });
    // Each client with the partitions and offsets in its state directory.
    let disks = [(0, [(0, 900), (3, 900)]), (2, [(1, 900), (3, 10)]), (4, [(2, 900), (4, 900)])];
    for (number, disk) in disks {
        let offset =
            |(partition, offset)| TaskOffset { subtopology_id: "1".into(), partition, offset };
        let join = StreamsGroupHeartbeatRequest {
            rebalance_timeout_ms: 1000,
            topology: Some(topology()),
            process_id: Some((number / 2).to_string().into()),
            task_offsets: Some(disk.map(offset).into()),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        };
        assert_eq!(world.send(number, join).response.error_code, 0);
    }
    world.group.rebalance(initial_delay, &AllTopics, false);
    let stateful = world.group.members.values().map(|member| {
        let tasks = member
            .target
            .iter()
            .filter(|((id, _), role)| id.as_str() == "1" && **role == Role::Active);
        tasks.map(|((_, partition), _)| *partition).collect()
    });
    assert_eq!(stateful.collect::<Vec<Vec<_>>>(), [vec![0, 3], vec![1], vec![2, 4]]);
}
