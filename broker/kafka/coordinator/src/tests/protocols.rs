//! Clients of both group protocols in one group, against the real `apply`.
//!
//! Method: random heartbeats, changed subscriptions, new partitions, lost responses, silent clients and crashed
//! coordinators. Each client keeps the partitions that it reads as a real one does. At any time no two members read
//! the same partition; afterwards, when all heartbeats arrive, every subscribed partition has one reader.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use strandline_metadata::coordinator_shard;
use strandline_metadata::records::{
    CreatePartitions, CreateTopic, PartitionAssignment, RegisterBroker,
};
use strandline_metadata::simulated::SimulatedMetadata;
use strandline_protocol::codec::{Message, Reader, StrBytes, Writer};
use strandline_protocol::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use strandline_protocol::subscription;
use tokio::sync::oneshot::{self, Receiver, error::TryRecvError};

use super::super::any_group::{AnyGroup, GroupContext, Input};
use super::super::group::{Answer, Event, JoinedMember};
use super::super::modern::{
    GroupKind, HeartbeatAnswer, HeartbeatRequest, LEAVE, LEFT_STATIC, Partitions, TenantTopics,
    Topics,
};
use super::super::slot::Slot;
use super::*;

const GROUP: &str = "g";
const TOPICS: [&str; 3] = ["t0", "t1", "t2"];
const CLIENTS: usize = 5;
/// Clients from this one on use the classic protocol.
const FIRST_CLASSIC: usize = 3;

#[derive(Debug, Clone)]
enum Step {
    /// A client sends what is due; the response may be lost.
    Beat {
        client: usize,
        lost: bool,
    },
    /// The pending change becomes durable.
    Persist,
    Crash,
    Subscribe {
        client: usize,
        topics: u8,
    },
    Leave {
        client: usize,
    },
    /// Stops without a word, and comes back as a new process.
    Restart {
        client: usize,
    },
    Grow {
        topic: usize,
    },
    Pass {
        millis: u64,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let client = 0..CLIENTS;
    prop_oneof![
        20 => (client.clone(), prop::bool::weighted(0.2))
            .prop_map(|(client, lost)| Step::Beat { client, lost }),
        12 => Just(Step::Persist),
        1 => Just(Step::Crash),
        2 => (client.clone(), 1..8_u8).prop_map(|(client, topics)| Step::Subscribe { client, topics }),
        1 => client.clone().prop_map(|client| Step::Leave { client }),
        1 => client.prop_map(|client| Step::Restart { client }),
        1 => (0..TOPICS.len()).prop_map(|topic| Step::Grow { topic }),
        3 => (0..8_000_u64).prop_map(|millis| Step::Pass { millis }),
    ]
}

#[derive(Debug, Default)]
struct Client {
    number: usize,
    starts: u32,
    member_id: String,
    /// Member epoch or generation; 0 if it has to join.
    epoch: i32,
    /// Bits of [`TOPICS`].
    topics: u8,
    reads: Partitions,
    /// The response to its request.
    pending: Option<Receiver<Answer>>,
    /// The next heartbeat has all fields: the client does not know what the coordinator knows.
    sends_all: bool,
    /// What it reported last.
    reported: Partitions,
    /// Classic: assignments that it has to send.
    syncs: Option<Vec<(StrBytes, Bytes)>>,
}

impl Client {
    fn is_classic(&self) -> bool {
        self.number >= FIRST_CLASSIC
    }

    fn instance(&self) -> Option<StrBytes> {
        (self.number == 0).then(|| "static".into())
    }

    fn names(&self) -> Vec<StrBytes> {
        let subscribed = |(bit, _): &(usize, &&str)| self.topics & (1 << bit) != 0;
        TOPICS.iter().enumerate().filter(subscribed).map(|(_, name)| (*name).into()).collect()
    }

    /// Joins again, and reads nothing until then.
    fn abandon_partitions(&mut self) {
        self.reads = Partitions::default();
        (self.epoch, self.sends_all, self.syncs) = (0, true, None);
    }
}

struct World {
    metadata: SimulatedMetadata,
    starts: u8,
    slot: Option<Slot>,
    memory: MemoryBudget,
    options: GroupCoordinatorOptions,
    clients: Vec<Client>,
    now: Duration,
    next: u64,
}

impl World {
    fn new() -> Self {
        let client = |number| Client { number, topics: 1, sends_all: true, ..Client::default() };
        let mut world = Self {
            metadata: SimulatedMetadata::default(),
            starts: 0,
            slot: None,
            memory: MemoryBudget::new(1 << 30),
            options: options(),
            clients: (0..CLIENTS).map(client).collect(),
            now: Duration::from_secs(1000),
            next: 0,
        };
        world.crash();
        for (number, name) in (1..).zip(TOPICS) {
            let topic = CreateTopic {
                name: name.into(),
                topic_id: Uuid([number; 16]),
                partitions: vec![PartitionAssignment { replicas: vec![1] }; 3],
                ..CreateTopic::default()
            };
            world.apply(topic.into());
        }
        world
    }

    fn apply(&mut self, command: strandline_metadata::Command) {
        let outcome = self.metadata.apply(1, Uuid([self.starts; 16]), command);
        assert!(outcome.is_ok(), "{outcome:?}");
    }

    fn token(&mut self) -> Token {
        self.next += 1;
        Token(self.next)
    }

    /// The coordinator dies with everything that is not durable; its successor has the image.
    fn crash(&mut self) {
        if let Some(slot) = self.slot.take() {
            slot.close(self.now, ErrorCode::NotCoordinator);
        }
        let former = Uuid([self.starts; 16]);
        self.starts += 1;
        let command = RegisterBroker {
            broker_id: 1,
            incarnation: Uuid([self.starts; 16]),
            former_incarnation: if self.starts == 1 { Uuid::ZERO } else { former },
            level_max: 1,
            ..RegisterBroker::default()
        };
        self.apply(command.into());
    }

    fn handle(&mut self, input: Input) {
        let topology = self.metadata.topology();
        let topics = TenantTopics::of_group(&topology, GROUP);
        let (now, options) = (self.now, &self.options);
        let context = GroupContext { now, topology: &topology, topics, options };
        let slot = self.slot.get_or_insert_with(|| {
            let new =
                || AnyGroup::Classic(group::ClassicGroup::new(GROUP.into(), self.options.group));
            let machine =
                AnyGroup::restore(&self.metadata.tables(), GROUP, context).unwrap_or_else(new);
            let pool = self.memory.pool(PoolName::Coordinators).clone();
            Slot::new(1, machine, group_memory::GroupMemory::new(pool).reservation("g"))
        });
        slot.handle(context, 0, input);
    }

    fn send(&mut self, client: usize, token: Token, input: Input) {
        // Creates the slot.
        if self.slot.is_none() {
            self.handle(Input::Event(Event::Wake));
        }
        let (sender, receiver) = oneshot::channel();
        self.slot.as_mut().expect("just made").park(token, sender);
        self.clients[client].pending = Some(receiver);
        self.handle(input);
    }

    fn persist(&mut self) {
        let Some((change, number)) = self.slot.as_mut().and_then(|slot| slot.take_change(0)) else {
            return;
        };
        let shard = coordinator_shard(GROUP);
        let owner = self.metadata.topology().shards[usize::try_from(shard).unwrap()];
        self.apply(change.into_command(shard, owner.epoch));
        self.slot.as_mut().expect("it had a change").persisted(number);
    }

    fn run(&mut self, step: &Step) {
        match *step {
            Step::Beat { client, lost } => self.beat(client, lost),
            Step::Persist => self.persist(),
            Step::Crash => self.crash(),
            Step::Subscribe { client, topics } => {
                let client = &mut self.clients[client];
                (client.topics, client.sends_all) = (topics, true);
                // A classic member joins again with its new subscription, whatever it has asked before.
                if client.is_classic() {
                    client.abandon_partitions();
                    client.pending = None;
                }
            }
            Step::Leave { client } => self.leave(client),
            Step::Restart { client } => {
                let client = &mut self.clients[client];
                client.abandon_partitions();
                (client.member_id, client.pending) = (String::new(), None);
            }
            Step::Grow { topic } => self.grow(topic),
            Step::Pass { millis } => self.pass(Duration::from_millis(millis)),
        }
        self.check();
    }

    fn grow(&mut self, topic: usize) {
        let topic_id = Uuid([u8::try_from(topic + 1).unwrap(); 16]);
        let current = self.metadata.topology().topic(&topic_id).unwrap().partitions.len();
        if current < 8 {
            let command = CreatePartitions {
                topic_id,
                current_total: i32::try_from(current).unwrap(),
                partitions: vec![PartitionAssignment { replicas: vec![1] }],
            };
            self.apply(command.into());
        }
    }

    fn pass(&mut self, by: Duration) {
        let end = self.now + by;
        while let Some(at) =
            self.slot.as_ref().and_then(|s| s.group.wake_at()).filter(|at| *at <= end)
        {
            self.now = self.now.max(at);
            self.handle(Input::Event(Event::Wake));
        }
        self.now = end;
    }

    fn leave(&mut self, number: usize) {
        self.receive(number, true);
        let token = self.token();
        let client = &mut self.clients[number];
        client.abandon_partitions();
        if client.member_id.is_empty() {
            return;
        }
        let member_id = StrBytes::from(client.member_id.as_str());
        let input = if client.is_classic() {
            let group_instance_id = client.instance();
            let members = vec![LeavingMember { member_id, group_instance_id }];
            Input::Event(Event::Leave(LeaveRequest { token, members }))
        } else {
            let instance_id = client.instance();
            let member_epoch = if instance_id.is_some() { LEFT_STATIC } else { LEAVE };
            Input::Heartbeat(
                GroupKind::Consumer,
                Box::new(HeartbeatRequest { instance_id, member_epoch, ..plain(token, member_id) }),
            )
        };
        self.send(number, token, input);
        let client = &mut self.clients[number];
        (client.member_id, client.pending) = (String::new(), None);
    }

    fn beat(&mut self, number: usize, lost: bool) {
        if !self.receive(number, lost) {
            return;
        }
        let client = &self.clients[number];
        if client.is_classic() && client.epoch > 0 && client.syncs.is_none() {
            return self.classic_heartbeat(number);
        }
        let token = self.token();
        let client = &mut self.clients[number];
        if client.member_id.is_empty() && !client.is_classic() {
            client.starts += 1;
            client.member_id = format!("m{number}-{}", client.starts);
        }
        let input =
            if client.is_classic() { classic(client, token) } else { modern(client, token) };
        self.send(number, token, input);
    }

    fn classic_heartbeat(&mut self, number: usize) {
        if self.slot.is_none() {
            self.handle(Input::Event(Event::Wake));
        }
        let client = &mut self.clients[number];
        let slot = self.slot.as_mut().expect("just made");
        let member = identity(&client.member_id, client.epoch);
        match slot.group.heartbeat(self.now, member) {
            Ok(()) => {}
            // It reads on until it joins.
            Err(ErrorCode::RebalanceInProgress) => client.epoch = 0,
            Err(error) => {
                client.abandon_partitions();
                if error == ErrorCode::UnknownMemberId {
                    client.member_id = String::new();
                }
            }
        }
    }

    /// Takes the response, if there is one. Answers whether the client can send the next request.
    fn receive(&mut self, number: usize, lost: bool) -> bool {
        let topology = self.metadata.topology();
        let topics = TenantTopics::of_group(&topology, GROUP);
        let client = &mut self.clients[number];
        let Some(pending) = &mut client.pending else {
            return true;
        };
        let answer = match pending.try_recv() {
            // Waits for others, or for a durable record. A client that gives up asks again.
            Err(TryRecvError::Empty) if !lost => return false,
            Err(_) => None,
            Ok(answer) => (!lost).then_some(answer),
        };
        client.pending = None;
        match answer {
            None if client.is_classic() => client.abandon_partitions(),
            None => client.sends_all = true,
            Some(Answer::Heartbeat(answer)) => take_heartbeat(client, answer),
            Some(Answer::Join(answer)) => {
                if !answer.member_id.is_empty() && answer.error != ErrorCode::UnknownMemberId {
                    client.member_id = answer.member_id.to_string();
                } else if answer.error == ErrorCode::UnknownMemberId {
                    client.member_id = String::new();
                }
                client.epoch = answer.generation.max(0);
                client.syncs = answer.error.is_none().then(|| {
                    let leads = !answer.leader.is_empty() && answer.leader == answer.member_id;
                    if leads { assignments(&answer.members, &topics) } else { Vec::new() }
                });
            }
            Some(Answer::Sync(answer)) if answer.error.is_none() => {
                client.reads = decoded(&answer.assignment, &topics);
            }
            Some(Answer::Sync(_)) => client.abandon_partitions(),
            Some(Answer::Leave(_) | Answer::Streams(_)) => {}
        }
        true
    }

    /// No partition is read by two members.
    fn check(&self) {
        let Some(slot) = &self.slot else {
            return;
        };
        let mut members = BTreeSet::new();
        match &slot.group {
            AnyGroup::Streams(_) => panic!("nobody has joined as a streams member"),
            AnyGroup::Classic(group) => {
                members.extend(group.members().map(|m| m.member_id.clone()))
            }
            AnyGroup::Modern(group) => {
                let mut readers = BTreeMap::new();
                for member in group.members() {
                    members.insert(member.member_id.clone());
                    for partition in member.assigned.iter().chain(member.revoking.iter()) {
                        let other = readers.insert(partition, &member.member_id);
                        assert_eq!(other, None, "{partition:?} has two owners");
                    }
                }
            }
        }
        let mut readers = BTreeMap::new();
        for client in
            self.clients.iter().filter(|client| members.contains(client.member_id.as_str()))
        {
            for partition in client.reads.iter() {
                let other = readers.insert(partition, client.number);
                assert_eq!(other, None, "{partition:?} is read by {} too", client.number);
            }
        }
    }

    /// Every request is answered from now on: each subscribed partition gets its reader.
    fn converge(&mut self) {
        for _ in 0..300 {
            for client in 0..CLIENTS {
                self.beat(client, false);
                self.persist();
                self.check();
            }
            self.pass(Duration::from_secs(1));
        }
        let topology = self.metadata.topology();
        let topics = TenantTopics::of_group(&topology, GROUP);
        let (mut wanted, mut read) = (BTreeSet::new(), BTreeSet::new());
        for client in &self.clients {
            for name in client.names() {
                let topic = topics.find(&name).unwrap();
                wanted.extend((0..topic.partitions).map(|p| (topic.id, p)));
            }
            read.extend(client.reads.iter());
        }
        assert_eq!(
            read,
            wanted,
            "{:#?}\n{:#?}",
            self.clients,
            self.slot.as_ref().map(|s| &s.group)
        );
    }
}

fn plain(token: Token, member_id: StrBytes) -> HeartbeatRequest {
    HeartbeatRequest {
        token,
        member_id,
        member_epoch: 0,
        instance_id: None,
        rack_id: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        principal: "User:ANONYMOUS".into(),
        rebalance_timeout: None,
        topic_names: None,
        topic_regex: None,
        server_assignor: None,
        owned: None,
    }
}

fn modern(client: &mut Client, token: Token) -> Input {
    let mut request = plain(token, client.member_id.as_str().into());
    request.member_epoch = client.epoch;
    request.instance_id = client.instance();
    if client.sends_all || client.epoch == 0 {
        request.rebalance_timeout = Some(Duration::from_secs(30));
        request.topic_names = Some(client.names());
        // The second client subscribes to a pattern instead.
        if client.number == 1 {
            let pattern = client.names().join_names();
            (request.topic_names, request.topic_regex) = (None, Some(pattern));
        }
    }
    if client.sends_all || client.epoch == 0 || client.reads != client.reported {
        request.owned = Some(client.reads.clone());
        client.reported = client.reads.clone();
    }
    client.sends_all = false;
    Input::Heartbeat(GroupKind::Consumer, Box::new(request))
}

trait JoinNames {
    fn join_names(&self) -> StrBytes;
}

impl JoinNames for Vec<StrBytes> {
    fn join_names(&self) -> StrBytes {
        self.iter().map(|name| name.as_str()).collect::<Vec<_>>().join("|").into()
    }
}

fn take_heartbeat(client: &mut Client, answer: HeartbeatAnswer) {
    match answer.refused.map(|refused| refused.code) {
        None => {
            client.epoch = answer.member_epoch;
            // It stops reading first, then starts with the new ones.
            client.reads = answer.assignment.unwrap_or_else(|| client.reads.clone());
        }
        Some(ErrorCode::NotCoordinator) => client.sends_all = true,
        Some(_) => client.abandon_partitions(),
    }
}

/// An eager consumer: it reads nothing while it joins.
fn classic(client: &mut Client, token: Token) -> Input {
    let member_id = StrBytes::from(client.member_id.as_str());
    if let Some(assignments) = client.syncs.take() {
        return Input::Event(Event::Sync(SyncRequest {
            token,
            member_id,
            group_instance_id: None,
            generation: client.epoch,
            protocol_type: None,
            protocol_name: None,
            assignments,
        }));
    }
    client.reads = Partitions::default();
    let subscription =
        ConsumerProtocolSubscription { topics: client.names(), ..Default::default() };
    let mut writer = Writer::new();
    writer.i16(1);
    subscription.encode(&mut writer, 1).unwrap();
    let metadata = writer.into_bytes();
    let mut request = join_request(token, "");
    request.member_id = member_id;
    request.protocols = vec![Protocol { name: "range".into(), metadata }];
    Input::Event(Event::Join(request))
}

/// The leader gives every topic to one of its subscribers.
fn assignments(members: &[JoinedMember], topics: &dyn Topics) -> Vec<(StrBytes, Bytes)> {
    let subscribes = |member: &&JoinedMember, name: &str| {
        subscription::topics(&member.metadata).unwrap().contains(&name)
    };
    let mut assigned: BTreeMap<StrBytes, ConsumerProtocolAssignment> = BTreeMap::new();
    for name in TOPICS {
        use strandline_protocol::messages::consumer_protocol_assignment::TopicPartition;
        let Some(member) = members.iter().find(|member| subscribes(member, name)) else {
            continue;
        };
        let partitions = (0..topics.find(name).unwrap().partitions).collect();
        let of_member = assigned.entry(member.member_id.clone()).or_default();
        of_member.assigned_partitions.push(TopicPartition { topic: name.into(), partitions });
    }
    let encoded = assigned.into_iter().map(|(id, assignment)| {
        let mut writer = Writer::new();
        writer.i16(1);
        assignment.encode(&mut writer, 1).unwrap();
        (id, writer.into_bytes())
    });
    encoded.collect()
}

fn decoded(bytes: &Bytes, topics: &dyn Topics) -> Partitions {
    if bytes.is_empty() {
        return Partitions::default();
    }
    let mut reader = Reader::new(bytes.slice(2..));
    let assignment = ConsumerProtocolAssignment::decode(&mut reader, 1).unwrap();
    let lists = assignment.assigned_partitions.into_iter();
    let of_topic =
        |list: strandline_protocol::messages::consumer_protocol_assignment::TopicPartition| {
            let id = topics.find(&list.topic).unwrap().id;
            list.partitions.into_iter().map(move |partition| (id, partition))
        };
    lists.flat_map(of_topic).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(30, 600), max_shrink_iters: 20_000, ..Default::default() })]

    #[test]
    fn clients_of_both_protocols_never_share_a_partition(
        steps in prop::collection::vec(step(), 1..150),
    ) {
        let mut world = World::new();
        for step in &steps {
            world.run(step);
        }
        world.converge();
    }
}
