//! Three brokers, their connections, the metadata log, and what must always hold.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt, SeedableRng};
use strandline_metadata::records::*;
use strandline_metadata::simulated::SimulatedMetadata;
use strandline_metadata::{Command, NO_BROKER, PartitionRegistration, Topology};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::leader::{Event, IsrProposal};

use crate::bucket::{Bucket, Ends};
use crate::clocks::Clocks;
use crate::log::{Record, length, offset};
use crate::node::Node;
use crate::transactions::Transactions;
use crate::wire::{Message, Wire};

const TOPIC: Uuid = Uuid([7; 16]);
const NODES: usize = 3;

/// Something that the metadata does not do. The rules of replicas are broken in [their own code](strandline_replica::rules).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sabotage {
    /// A restart of a broker does not raise the leader epoch.
    SameIncarnation,
    /// A fenced broker stays in sync.
    DeadInSync,
    /// A broker comes back without its records, and nobody is told.
    LostJournal,
    /// Sessions with different leaders have the same numbers.
    SameSessionNumbers,
    /// A broker whose data directory is an older copy counts as in sync.
    OlderCopyInSync,
    /// A broker believes its own clock.
    OneClock,
    /// A session leaves the bucket without sending its sections first.
    NoFlush,
}

impl Sabotage {
    /// Every broken build that needs no bucket.
    pub const ALL: [Self; 6] = [
        Self::SameIncarnation,
        Self::DeadInSync,
        Self::LostJournal,
        Self::SameSessionNumbers,
        Self::OlderCopyInSync,
        Self::OneClock,
    ];
}

/// A cluster with one partition.
#[derive(Debug)]
pub struct World {
    random: SmallRng,
    now: Duration,
    metadata: SimulatedMetadata,
    /// The topology after each entry of the metadata log.
    images: Vec<Arc<Topology>>,
    nodes: Vec<Node>,
    /// Whether the streams in which two brokers follow each other have separate connections, so that they overtake each
    /// other and break alone.
    has_several_connections: bool,
    wires: BTreeMap<Wire, VecDeque<Message>>,
    /// What was on its way when a connection broke, and arrives all the same.
    ghosts: Vec<(i32, i32, Message)>,
    /// Directions in which nothing arrives for a while.
    stalled: BTreeSet<(i32, i32)>,
    /// Proposals whose proposer has given up waiting.
    late: Vec<(i32, Uuid, AlterPartition)>,
    /// Everything that was below a high watermark once.
    committed: Vec<Record>,
    written: HashMap<(i64, i32), u64>,
    next_value: u64,
    starts: u8,
    clocks: Clocks,
    bucket: Option<Bucket>,
    transactions: Transactions,
    sabotage: Option<Sabotage>,
}

fn index(broker: i32) -> usize {
    usize::try_from(broker - 1).expect("brokers count from one")
}

impl World {
    /// Three brokers that have just started.
    #[must_use]
    pub fn new(seed: u64, sabotage: Option<Sabotage>) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let min_insync = random.random_range(1..=2);
        let clocks = Clocks::new(&mut random);
        let mut world = Self {
            random,
            now: Duration::ZERO,
            metadata: SimulatedMetadata::default(),
            images: Vec::new(),
            nodes: (1..=3).map(|id| Node::new(id, min_insync, sabotage)).collect(),
            has_several_connections: seed % 2 == 1,
            wires: BTreeMap::new(),
            ghosts: Vec::new(),
            stalled: BTreeSet::new(),
            late: Vec::new(),
            committed: Vec::new(),
            written: HashMap::new(),
            next_value: 0,
            starts: 0,
            clocks,
            bucket: None,
            transactions: Transactions::default(),
            sabotage,
        };
        (0..NODES).for_each(|node| world.start(node));
        let replicas = vec![1, 2, 3];
        let create = CreateTopic {
            name: "t".into(),
            topic_id: TOPIC,
            partitions: vec![PartitionAssignment { replicas }],
            ..CreateTopic::default()
        };
        world.propose(0, create.into()).expect("the first topic");
        world
    }

    /// Puts the brokers into three zones, with a faulty bucket between them that never heals.
    #[must_use]
    pub fn with_bucket(mut self) -> Self {
        let mut bucket = Bucket::new(self.random.random());
        bucket.flushes = self.sabotage != Some(Sabotage::NoFlush);
        self.bucket = Some(bucket);
        self
    }

    /// What a history with a bucket has covered: the bytes of each route, and the committed transactions.
    pub fn coverage(&self) -> Vec<(&'static str, u64)> {
        let commits = ("commits", self.transactions.commit_count() as u64);
        self.bucket.iter().flat_map(Bucket::routed_bytes).chain([commits]).collect()
    }

    fn step_bucket(&mut self, time: Duration) -> Result<(), String> {
        let Some(mut bucket) = self.bucket.take() else { return Ok(()) };
        bucket.step(time);
        for ends @ Ends { leader, follower } in bucket.streams() {
            bucket.outgoing(ends).into_iter().for_each(|it| self.send(leader, follower, it));
            bucket.receipts(ends).into_iter().for_each(|it| self.send(follower, leader, it));
            self.receive(leader, follower, bucket.delivered(ends)?)?;
        }
        self.bucket = Some(bucket);
        self.nodes.iter().try_for_each(|node| self.transactions.check(node))
    }

    fn propose(&mut self, node: usize, command: Command) -> strandline_metadata::Outcome {
        let (id, incarnation) = (self.nodes[node].id, self.nodes[node].incarnation);
        self.apply(id, incarnation, command)
    }

    fn apply(
        &mut self,
        id: i32,
        incarnation: Uuid,
        command: Command,
    ) -> strandline_metadata::Outcome {
        let outcome = self.metadata.apply(id, incarnation, command);
        self.images.push(self.metadata.topology());
        outcome
    }

    fn registration(&self) -> Option<PartitionRegistration> {
        self.images.last()?.partition(&TOPIC, 0).cloned()
    }

    fn start(&mut self, node: usize) {
        self.starts = self.starts.checked_add(1).expect("few restarts");
        let former = self.nodes[node].incarnation;
        let keeps = self.sabotage == Some(Sabotage::SameIncarnation) && former != Uuid::ZERO;
        let incarnation = if keeps { former } else { Uuid([self.starts; 16]) };
        self.nodes[node].incarnation = incarnation;
        if self.sabotage == Some(Sabotage::LostJournal) {
            self.nodes[node].log.truncate(0);
        }
        self.nodes[node].starts.push(incarnation);
        self.register(node, former);
        self.nodes[node].starts = vec![incarnation];
        self.nodes[node].is_restored = false;
        self.nodes[node].is_alive = true;
        self.clocks.start(self.nodes[node].id);
        // A start waits until its registration is applied.
        self.follow_metadata(node, usize::MAX);
    }

    fn register(&mut self, node: usize, former_incarnation: Uuid) {
        let known = &self.nodes[node];
        let forgets = self.sabotage == Some(Sabotage::OlderCopyInSync);
        let command = RegisterBroker {
            broker_id: known.id,
            incarnation: known.incarnation,
            journal_sequence: if forgets { i64::MAX } else { known.log.groups },
            continues: forgets || known.starts.contains(&former_incarnation),
            former_incarnation,
            level_max: 1,
            journal_id: Uuid([self.nodes[node].id as u8; 16]),
            ..RegisterBroker::default()
        };
        self.propose(node, command.into()).expect("the former incarnation is known");
    }

    fn follow_metadata(&mut self, node: usize, entries: usize) {
        let node = &mut self.nodes[node];
        node.applied = node.applied.saturating_add(entries).min(self.images.len());
        let Some(topology) = node.applied.checked_sub(1).and_then(|at| self.images.get(at)) else {
            return;
        };
        node.metadata_index = topology.index;
        node.peers = topology.brokers.values().map(|b| (b.broker_id, b.incarnation)).collect();
        let Some(partition) = topology.partition(&TOPIC, 0) else {
            return;
        };
        node.assign(partition, topology, self.now);
    }

    fn send(&mut self, from: i32, to: i32, message: Message) {
        let follower = if message.is_from_follower() { from } else { to };
        self.wires.entry(self.wire(from, to, follower)).or_default().push_back(message);
    }

    fn wire(&self, from: i32, to: i32, follower: i32) -> Wire {
        Wire { from, to, follower: self.has_several_connections.then_some(follower) }
    }

    fn break_connection(&mut self, follower: i32, leader: i32) {
        if self.has_several_connections {
            self.break_stream(follower, leader);
        } else {
            self.disconnect(follower, leader);
        }
    }

    fn disconnect(&mut self, a: i32, b: i32) {
        self.break_stream(a, b);
        self.break_stream(b, a);
    }

    fn break_stream(&mut self, follower: i32, leader: i32) {
        for (from, to) in [(follower, leader), (leader, follower)] {
            let lost = self.wires.remove(&self.wire(from, to, follower)).unwrap_or_default();
            self.ghosts.extend(lost.into_iter().map(|message| (from, to, message)));
        }
        self.bucket.iter_mut().for_each(|bucket| bucket.end_stream(Ends { leader, follower }));
        self.nodes[index(leader)].sessions.retain(|_, session| session.replica != follower);
        let node = &mut self.nodes[index(follower)];
        if node.replica.follower().is_some_and(|following| following.leader() == leader) {
            node.replica.end_session(node.last_session);
            node.is_asking = false;
        }
    }

    /// One random step.
    ///
    /// # Errors
    /// If an invariant does not hold any more.
    pub fn step(&mut self) -> Result<(), String> {
        let node = self.random.random_range(0..NODES);
        let is_alive = self.nodes[node].is_alive;
        // Faults are rare enough for some records to be committed between them.
        match self.random.random_range(0..1_000) {
            // A death without its signal, with it, and the signal without a death.
            0..2 => self.crash(node),
            2 => {
                self.crash(node);
                self.fence(node);
            }
            3..8 => self.fence(node),
            8 => self.reject(node),
            9..30 if !is_alive => self.start(node),
            9..30 => self.come_back(node),
            30..33 => {
                let other = (node + 1) % NODES;
                self.break_connection(self.nodes[node].id, self.nodes[other].id);
            }
            33..36 => {
                let direction = (self.nodes[node].id, self.nodes[(node + 1) % NODES].id);
                self.stalled.insert(direction);
                self.stalled.insert((direction.1, direction.0));
            }
            36..39 => drop(self.stalled.pop_last()),
            39..42 => drop(self.stalled.pop_first()),
            42..45 => self.tick(),
            45 => self.reassign(node),
            46 => self.nodes[node].back_up(),
            47 => {
                // A power cut, after which an operator restores a backup; or only one broker was dead.
                if is_alive {
                    (0..NODES).for_each(|node| self.crash(node));
                }
                self.restore(node);
            }
            50..55 if !self.ghosts.is_empty() => {
                let ghost = self.random.random_range(0..self.ghosts.len());
                let (from, to, message) = self.ghosts.swap_remove(ghost);
                if self.nodes[index(to)].is_alive {
                    // Its answer goes nowhere.
                    self.nodes[index(to)].receive(from, message)?;
                }
            }
            48..50 => self.decide_late(),
            _ if !is_alive => {}
            55..57 => self.change_minimum(node),
            57..120 => self.write(node)?,
            120..250 => self.flush(node),
            250..260 => self.note_progress(),
            260..350 => self.follow_metadata(node, 1),
            350..400 => {
                // Also a request that crosses the answer to the last one.
                self.nodes[node].is_asking &= self.random.random_bool(0.9);
                self.ask(node);
            }
            400..445 => self.change_isr(node),
            445..450 => self.hand_over(node, true),
            450..600 => self.push(node),
            _ => self.deliver(node)?,
        }
        if self.bucket.is_some() {
            // Only followers in sync use the bucket, so they need more time between the faults.
            (0..8).try_for_each(|_| self.work())?;
        }
        let topology = self.images.last().expect("brokers are registered");
        self.clocks.step(&mut self.random, topology, self.sabotage == Some(Sabotage::OneClock))?;
        self.check()
    }

    /// One random step in which only the bucket can fail.
    fn work(&mut self) -> Result<(), String> {
        let node = self.random.random_range(0..NODES);
        match self.random.random_range(0..40) {
            _ if !self.nodes[node].is_alive => {}
            0 => self.write(node)?,
            1 => self.come_back(node),
            2 => self.change_isr(node),
            3..5 => self.ask(node),
            5..8 => self.follow_metadata(node, 1),
            8..10 => self.push(node),
            10..13 => self.flush(node),
            _ => (0..3).try_for_each(|_| self.deliver(node))?,
        }
        self.step_bucket(Duration::from_millis(5))?;
        self.check()
    }

    /// One broker gets another `min.insync.replicas`, which the metadata does not see.
    fn change_minimum(&mut self, node: usize) {
        self.nodes[node].min_insync = self.random.random_range(1..=2);
        self.follow_metadata(node, 0);
    }

    /// The leader of the metadata writes down how far the brokers have come.
    fn note_progress(&mut self) {
        let alive = self.nodes.iter().filter(|node| node.is_alive);
        let brokers = alive.map(|node| BrokerProgress {
            broker_id: node.id,
            incarnation: node.incarnation,
            journal_sequence: node.log.groups,
            metadata_index: 0,
        });
        let command = NoteProgress { brokers: brokers.collect() };
        self.propose(0, command.into()).expect("it is never refused");
    }

    /// The backup of a dead broker takes the place of its data directory. It lacks something that was written down since,
    /// and another in-sync or eligible replica has everything: nobody could help otherwise.
    fn restore(&mut self, node: usize) {
        let Some(backup) = self.nodes[node].backup.clone() else {
            return;
        };
        // Restoring takes longer than any request.
        while !self.late.is_empty() {
            self.decide_late();
        }
        let (id, image) = (self.nodes[node].id, self.images.last().expect("there are brokers"));
        let progress = image.brokers[&id].progress.unwrap_or_default();
        let is_older = !backup.starts.contains(&image.brokers[&id].incarnation)
            || backup.log.groups < progress.journal_sequence;
        let has_all = |other: i32| other != id && !self.nodes[index(other)].is_restored;
        let is_needed = self.registration().is_some_and(|p| !p.complete_replicas().any(has_all));
        if !is_older || is_needed {
            return;
        }
        let known = &mut self.nodes[node];
        (known.log, known.starts, known.is_restored) = (backup.log, backup.starts, true);
        if self.nodes.iter().any(|node| node.is_alive) {
            self.fence(node);
        }
    }

    fn crash(&mut self, node: usize) {
        let id = self.nodes[node].id;
        (1..=3).filter(|other| *other != id).for_each(|other| self.disconnect(id, other));
        self.nodes[node].crash();
    }

    /// Restoring a backup takes longer than to find out that the broker is dead.
    fn find_restored(&mut self) {
        for restored in 0..NODES {
            let Node { id: broker_id, incarnation, is_restored, .. } = self.nodes[restored];
            if is_restored {
                let _ = self.propose(
                    restored,
                    FenceBroker { broker_id, incarnation, lost: Vec::new() }.into(),
                );
            }
        }
    }

    /// The controller takes a broker for dead, rightly or not.
    fn fence(&mut self, node: usize) {
        self.find_restored();
        let (broker_id, incarnation) = (self.nodes[node].id, self.nodes[node].incarnation);
        if self.sabotage == Some(Sabotage::DeadInSync) {
            return self.forget_to_leave_isr(node);
        }
        let fence = FenceBroker { broker_id, incarnation, lost: Vec::new() };
        // It may be fenced already.
        let _ = self.propose(node, fence.into());
    }

    /// A firewall rejects what others send to a broker: they take it for dead, and it goes on without hearing of that.
    fn reject(&mut self, node: usize) {
        let id = self.nodes[node].id;
        self.stalled.extend((1..=3).filter(|other| *other != id).map(|other| (other, id)));
        self.fence(node);
    }

    /// A controller that elects another leader from all replicas, in sync or not.
    fn forget_to_leave_isr(&mut self, node: usize) {
        let (broker_id, incarnation) = (self.nodes[node].id, self.nodes[node].incarnation);
        let _ = self.propose(node, FenceBroker { broker_id, incarnation, lost: Vec::new() }.into());
        let elect = ElectLeader { topic_id: TOPIC, partition: 0, unclean: true };
        let _ = self.propose((node + 1) % NODES, elect.into());
    }

    /// A live broker that was fenced registers again.
    fn come_back(&mut self, node: usize) {
        let id = self.nodes[node].id;
        let is_fenced = self.images.last().is_some_and(|image| image.live_broker(id).is_none());
        if self.nodes[node].is_alive && is_fenced {
            self.register(node, self.nodes[node].incarnation);
        }
    }

    fn tick(&mut self) {
        self.now += Duration::from_secs(self.random.random_range(1..25));
        let now = self.now;
        self.nodes.iter_mut().for_each(|node| node.replica.handle(Event::Tick(now)));
    }

    fn write(&mut self, node: usize) -> Result<(), String> {
        let node = &mut self.nodes[node];
        let Some(leader) = node.replica.leader().filter(|_| !node.replica.awaits_comparison())
        else {
            return Ok(());
        };
        let epoch = leader.leader_epoch();
        self.next_value += 1;
        let former = self.written.insert((node.log.end(), epoch), self.next_value);
        node.log.records.push((epoch, self.next_value));
        self.transactions.written(self.next_value, epoch, node.log.end());
        match former {
            None => Ok(()),
            // A record that a crash took may be written again by nobody else.
            Some(_) => Err(format!("I2: offset {} twice in epoch {epoch}", node.log.end() - 1)),
        }
    }

    fn flush(&mut self, node: usize) {
        if let Some((to, message)) = self.nodes[node].flush() {
            self.send(self.nodes[node].id, to, message);
        }
    }

    fn ask(&mut self, node: usize) {
        let known = &self.nodes[node];
        let follower = known.replica.follower();
        let has_none = follower.is_some_and(|follower| follower.session().is_none());
        if has_none
            && !known.is_asking
            && let Some((to, message)) = self.nodes[node].ask()
        {
            self.send(self.nodes[node].id, to, message);
        }
    }

    fn push(&mut self, node: usize) {
        let sessions: Vec<(i32, i32)> = self.nodes[node].sessions.keys().copied().collect();
        for of in sessions {
            let Some(message) = self.nodes[node].push(of) else { continue };
            let ends = Ends { leader: self.nodes[node].id, follower: of.0 };
            let leader = self.nodes[node].replica.leader();
            let is_urgent =
                leader.is_none_or(|it| !it.is_in_isr(ends.follower) || it.successor().is_some());
            let messages = match &mut self.bucket {
                Some(bucket) => bucket.route(ends, message, is_urgent),
                None => vec![message],
            };
            messages.into_iter().for_each(|message| self.send(ends.leader, ends.follower, message));
        }
    }

    fn deliver(&mut self, node: usize) -> Result<(), String> {
        let to = self.nodes[node].id;
        let arrives = |(wire, messages): &(&Wire, &VecDeque<Message>)| {
            wire.to == to && !messages.is_empty() && !self.stalled.contains(&(wire.from, to))
        };
        let waiting: Vec<Wire> = self.wires.iter().filter(arrives).map(|(wire, _)| *wire).collect();
        let chosen = self.random.random_range(0..NODES.max(waiting.len()));
        let Some(wire @ Wire { from, .. }) = waiting.get(chosen).copied() else {
            return Ok(());
        };
        let message = self.wires.get_mut(&wire).and_then(VecDeque::pop_front);
        let Some(message) = message else {
            return Ok(());
        };
        let ends = match message.is_from_follower() {
            true => Ends { leader: to, follower: from },
            false => Ends { leader: from, follower: to },
        };
        let messages = match &mut self.bucket {
            Some(bucket) => bucket.receive(ends, message)?,
            None => vec![message],
        };
        self.receive(from, to, messages)
    }

    fn receive(&mut self, from: i32, to: i32, messages: Vec<Message>) -> Result<(), String> {
        for message in messages {
            if let Some(answer) = self.nodes[index(to)].receive(from, message)? {
                self.send(to, from, answer);
            }
        }
        Ok(())
    }

    fn change_isr(&mut self, node: usize) {
        let known = self.nodes[node].applied.checked_sub(1).and_then(|at| self.images.get(at));
        let known = known.cloned();
        let is_alive = |id: i32, incarnation: Option<Uuid>| {
            known.as_ref().is_some_and(|topology| topology.is_live(id, incarnation))
        };
        let Some(proposal) = self.nodes[node].replica.propose(is_alive) else {
            return;
        };
        let partition_epoch = proposal.partition_epoch;
        let command = self.command(&proposal);
        let (id, incarnation) = (self.nodes[node].id, self.nodes[node].incarnation);
        if self.random.random_bool(0.2) {
            self.nodes[node].replica.handle(Event::Undecided(partition_epoch));
            self.late.push((id, incarnation, command));
        } else if self.apply(id, incarnation, command.into()).is_err() {
            self.nodes[node].replica.handle(Event::Refused(partition_epoch));
        }
    }

    /// The partition gets other replicas, or the former ones back.
    fn reassign(&mut self, node: usize) {
        let Some(partition) = self.registration() else {
            return;
        };
        let mut replicas = vec![1, 2, 3];
        replicas.rotate_left(self.random.random_range(0..NODES));
        replicas.truncate(self.random.random_range(1..=NODES));
        let cancels = self.random.random_bool(0.2);
        let command = ReassignPartition {
            topic_id: TOPIC,
            partition_epoch: partition.partition_epoch,
            replicas: (!cancels).then_some(replicas),
            ..ReassignPartition::default()
        };
        // There may be nothing to cancel, and the proposer may be dead.
        let _ = self.propose(node, command.into());
    }

    /// A leader hands over: to whom it is asked to, or to anybody.
    fn hand_over(&mut self, node: usize, any: bool) {
        if let Some((leader_epoch, successor)) = self.nodes[node].successor(any) {
            let command =
                HandOver { topic_id: TOPIC, leader_epoch, successor, ..HandOver::default() };
            // Another leader may be elected already.
            let _ = self.propose(node, command.into());
        }
    }

    fn command(&self, proposal: &IsrProposal) -> AlterPartition {
        let image = self.images.last().expect("brokers are registered");
        proposal.command(TopicPartition { topic_id: TOPIC, partition: 0 }, image)
    }

    /// A proposal is carried out after its proposer has given up waiting, or never.
    fn decide_late(&mut self) {
        if let Some((id, incarnation, command)) = self.late.pop()
            && self.random.random_bool(0.7)
        {
            let _ = self.apply(id, incarnation, command.into());
        }
    }

    fn check(&mut self) -> Result<(), String> {
        for node in &self.nodes {
            let Some(leader) = node.replica.leader() else {
                continue;
            };
            let high_watermark = length(node.replica.high_watermark());
            let shown = &node.log.records[..high_watermark.min(node.log.records.len())];
            let known = self.committed.len().min(shown.len());
            if shown[..known] != self.committed[..known] {
                let epoch = leader.leader_epoch();
                return Err(format!("I1: the leader of epoch {epoch} shows other records"));
            }
            self.committed.extend(&shown[known..]);
        }
        let Some(partition) = self.registration() else {
            return Ok(());
        };
        // A restored broker is found out when it registers.
        for replica in
            partition.complete_replicas().filter(|id| !self.nodes[index(*id)].is_restored)
        {
            let log = &self.nodes[index(replica)].log;
            let durable = &log.records[..log.durable.min(self.committed.len())];
            if *durable != self.committed[..] {
                let (has, all) = (offset(durable.len()), offset(self.committed.len()));
                return Err(format!(
                    "I1: in-sync or eligible replica {replica} has {has} of {all} records"
                ));
            }
        }
        Ok(())
    }

    /// A second in which all live brokers do everything that they can.
    fn go_on(&mut self) -> Result<(), String> {
        self.now += Duration::from_secs(1);
        let now = self.now;
        for node in 0..NODES {
            if !self.nodes[node].is_alive {
                continue;
            }
            self.come_back(node);
            self.follow_metadata(node, usize::MAX);
            self.nodes[node].replica.handle(Event::Tick(now));
            self.ask(node);
            self.push(node);
            (0..8).try_for_each(|_| self.deliver(node))?;
            self.flush(node);
            self.change_isr(node);
            self.hand_over(node, false);
            self.step_bucket(Duration::from_millis(300))?;
            self.check()?;
        }
        Ok(())
    }

    /// One or two brokers return from snapshots that are too recent for the metadata to recognise. Any
    /// broker may crash with them, as long as one with all records stays in the ISR.
    ///
    /// # Errors
    /// If the partition does not recover, or an invariant does not hold any more.
    pub fn lose_last_writes(&mut self) -> Result<(), String> {
        let isr = self.registration().ok_or("no partition")?.isr;
        let mut older: Vec<usize> = isr.iter().copied().map(index).collect();
        older.shuffle(&mut self.random);
        let complete = older.pop();
        older.truncate(self.random.random_range(1..NODES));
        older.iter().for_each(|node| self.nodes[*node].back_up());
        for _ in 0..self.random.random_range(1..5) {
            (0..NODES).try_for_each(|node| self.write(node))?;
            self.go_on()?;
        }
        for node in 0..NODES {
            if older.contains(&node) || self.random.random_bool(0.5) {
                self.crash(node);
                if Some(node) != complete && self.random.random_bool(0.2) {
                    self.fence(node);
                }
            }
        }
        for node in older {
            self.nodes[node].log = self.nodes[node].backup.take().expect("it was just taken").log;
            self.start(node);
            self.nodes[node].is_restored = true;
        }
        (0..self.random.random_range(0..20)).try_for_each(|_| self.go_on())?;
        self.heal()?;
        self.nodes.iter_mut().for_each(|node| node.is_restored = false);
        self.check()
    }

    /// One broker dies for good and another one restarts, while nothing is written: all live replicas must get in sync.
    ///
    /// # Errors
    /// If that does not happen, or an invariant does not hold any more.
    pub fn lose_one(&mut self) -> Result<(), String> {
        let dead = self.random.random_range(0..NODES);
        let restarted = (dead + 1) % NODES;
        for node in [dead, restarted] {
            self.crash(node);
            self.fence(node);
        }
        self.start(restarted);
        (0..100).try_for_each(|_| self.go_on())?;
        let partition = self.registration().ok_or("no partition")?;
        let is_missing = |id: &i32| index(*id) != dead && !partition.isr.contains(id);
        match partition.replicas.iter().any(is_missing) {
            true => Err(format!(
                "broker {} is dead, and others are not in sync: {partition:?}",
                dead + 1
            )),
            false => Ok(()),
        }
    }

    /// With a minimum of two, the brokers stop one after another, and the last one never returns. The
    /// others must continue without it.
    ///
    /// # Errors
    /// If they do not, or an invariant does not hold any more.
    pub fn lose_last(&mut self) -> Result<(), String> {
        self.nodes.iter_mut().for_each(|node| node.min_insync = 2);
        self.heal()?;
        let first = self.random.random_range(0..NODES);
        let order = [0, 1, 2].map(|turn| (first + turn) % NODES);
        for node in order {
            (0..NODES).try_for_each(|node| self.write(node))?;
            (0..4).try_for_each(|_| self.go_on())?;
            self.crash(node);
            self.fence(node);
        }
        order[..2].iter().for_each(|node| self.start(*node));
        (0..20).try_for_each(|_| self.go_on())?;
        let partition = self.registration().ok_or("no partition")?;
        match partition.leader == NO_BROKER && partition.replicas.len() > 1 {
            true => Err(format!("a complete replica is alive, and does not lead: {partition:?}")),
            false => Ok(()),
        }
    }

    /// Ends all faults; every replica must get in sync, and a new record be committed.
    ///
    /// # Errors
    /// If that does not happen, or an invariant does not hold any more.
    pub fn heal(&mut self) -> Result<(), String> {
        self.late.clear();
        self.ghosts.clear();
        self.stalled.clear();
        for node in 0..NODES {
            if !self.nodes[node].is_alive {
                self.start(node);
            }
        }
        let mut written = None;
        for round in 0..200 {
            let leads = |node: &usize| self.nodes[*node].replica.leader().is_some();
            if round == 100
                && let Some(leader) = (0..NODES).find(leads)
            {
                self.write(leader)?;
                written = Some(self.nodes[leader].log.end());
            }
            self.go_on()?;
        }
        let partition = self.registration().ok_or("no partition")?;
        let committed = offset(self.committed.len());
        if partition.leader == NO_BROKER
            || partition.reassignment.is_some()
            || partition.isr.len() < partition.replicas.len()
            || written != Some(committed)
        {
            return Err(format!(
                "it does not recover: {committed} records are committed, {written:?} written, {partition:?}"
            ));
        }
        Ok(())
    }
}
