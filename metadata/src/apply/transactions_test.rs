//! Goal: a transaction is decided once, its offsets count then and only if it is committed (I15), and a producer that was
//! replaced or fenced changes nothing any more; repeated requests get the first answer.
//! Method: random requests of several producers with one transactional id, of both protocols, with epochs that are nearly
//! used up, against a model that knows who is current and what is open.

use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::prelude::*;
use strandline_protocol::codec::Uuid;

use super::Image;
use super::transactions::LAST_EPOCH;
use crate::image::coordinator_shard;
use crate::image::tables::group_shard;
use crate::outcome::{Refusal, Reply};
use crate::records::*;

const ID: &str = "t";
const GROUP: &str = "g";
const TOPIC: Uuid = Uuid([5; 16]);

#[derive(Debug, Clone)]
enum Op {
    /// A new producer; true for KIP-890.
    Start(bool),
    /// A producer asks for its next epoch.
    StartAgain(usize),
    AddPartition(usize, i32),
    CommitOffset(usize, i64),
    End(usize, bool),
    /// The last [`Op::End`] again, as after a lost response.
    EndAgain(usize),
    /// The coordinator fences the producer.
    Fence,
    Complete,
}

fn op() -> impl Strategy<Value = Op> {
    let producer = || 0..4_usize;
    prop_oneof![
        2 => any::<bool>().prop_map(Op::Start),
        1 => producer().prop_map(Op::StartAgain),
        4 => (producer(), 0..3).prop_map(|(producer, partition)| Op::AddPartition(producer, partition)),
        4 => (producer(), 0..99_i64).prop_map(|(producer, offset)| Op::CommitOffset(producer, offset)),
        5 => (producer(), any::<bool>()).prop_map(|(producer, committed)| Op::End(producer, committed)),
        2 => producer().prop_map(Op::EndAgain),
        1 => Just(Op::Fence),
        5 => Just(Op::Complete),
    ]
}

#[derive(Debug, Clone, Copy)]
struct Producer {
    identity: (i64, i16),
    gets_epochs: bool,
    /// Identity and decision of its last end, while a repeat makes sense.
    ended: Option<((i64, i16), bool)>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Phase {
    Idle,
    Open { partitions: bool, offset: Option<i64> },
    Decided,
}

#[derive(Debug)]
struct World {
    image: Image,
    index: u64,
    producers: Vec<Producer>,
    /// The newest one.
    current: Option<usize>,
    /// The coordinator has fenced it.
    fenced: bool,
    phase: Phase,
    offset: Option<i64>,
    given: BTreeSet<(i64, i16)>,
}

impl World {
    fn new() -> Self {
        let mut image = Image::default();
        let register = RegisterBroker {
            broker_id: 1,
            incarnation: Uuid([1; 16]),
            level_max: 1,
            ..RegisterBroker::default()
        };
        image.register_broker(1, register).unwrap();
        let partitions = vec![PartitionAssignment { replicas: vec![1] }; 3];
        let create =
            CreateTopic { topic_id: TOPIC, name: "x".into(), partitions, ..CreateTopic::default() };
        image.create_topic(2, create).unwrap();
        Self {
            image,
            index: 2,
            producers: Vec::new(),
            current: None,
            fenced: false,
            phase: Phase::Idle,
            offset: None,
            given: BTreeSet::new(),
        }
    }

    fn init(&mut self, had: (i64, i16)) -> Result<(i64, i16), Refusal> {
        let command = InitTransactionalId {
            shard: coordinator_shard(ID),
            transactional_id: ID.into(),
            timeout_ms: 1000,
            producer_id: had.0,
            producer_epoch: had.1,
            ..InitTransactionalId::default()
        };
        identity(self.image.init_transactional_id(&command)?)
    }

    fn end(&mut self, of: (i64, i16), committed: bool, change: i8) -> Result<(i64, i16), Refusal> {
        self.index += 1;
        let command = EndTransaction {
            shard: coordinator_shard(ID),
            transactional_id: ID.into(),
            producer_id: of.0,
            producer_epoch: of.1,
            committed,
            epoch_change: change,
            ..EndTransaction::default()
        };
        identity(self.image.end_transaction(self.index, &command)?)
    }

    fn run(&mut self, op: &Op) {
        let idle = self.phase == Phase::Idle;
        match *op {
            Op::Start(gets_epochs) => {
                let started = self.init((-1, -1));
                assert_eq!(started.is_ok(), idle, "{started:?}");
                if let Ok(identity) = started {
                    assert!(self.given.insert(identity), "{identity:?} was given before (I10)");
                    self.current = Some(self.producers.len());
                    self.fenced = false;
                    self.producers.push(Producer { identity, gets_epochs, ended: None });
                    self.use_up_epochs();
                }
            }
            Op::StartAgain(at) => self.start_again(at),
            Op::AddPartition(at, partition) => {
                let added = self.add_partition(at, partition);
                let expected = self.may_write(at);
                assert_eq!(added.is_ok(), expected, "{added:?}");
                if expected {
                    self.open(|partitions, _| *partitions = true);
                }
            }
            Op::CommitOffset(at, offset) => {
                let committed = self.commit_offset(at, offset);
                let expected = self.may_write(at);
                assert_eq!(committed.is_ok(), expected, "{committed:?}");
                if expected {
                    self.open(|_, pending| *pending = Some(offset));
                }
            }
            Op::End(at, committed) => self.end_by_producer(at, committed),
            Op::EndAgain(at) => self.end_again(at),
            Op::Fence => self.fence(),
            Op::Complete => {
                let record = self.image.tables.transaction(ID);
                let Some(record) = record.filter(|_| self.phase == Phase::Decided) else {
                    return;
                };
                let command = CompleteTransaction {
                    transactional_id: ID.into(),
                    decision_index: record.decision_index,
                    ..CompleteTransaction::default()
                };
                self.image.complete_transaction(&command).unwrap();
                self.phase = Phase::Idle;
            }
        }
        self.check();
    }

    /// The first producer gets an epoch near the end.
    fn use_up_epochs(&mut self) {
        if self.producers.len() == 1 {
            let producer = &mut self.producers[0];
            producer.identity.1 = LAST_EPOCH - 3;
            self.image.tables.change(group_shard(ID), |shard| {
                let record = shard.transactions.get_mut(ID).unwrap();
                Arc::make_mut(record).producer_epoch = LAST_EPOCH - 3;
            });
        }
    }

    fn may_write(&self, at: usize) -> bool {
        self.current == Some(at) && !self.fenced && self.phase != Phase::Decided
    }

    fn open(&mut self, change: impl FnOnce(&mut bool, &mut Option<i64>)) {
        if self.phase == Phase::Idle {
            self.phase = Phase::Open { partitions: false, offset: None };
        }
        if let Phase::Open { partitions, offset } = &mut self.phase {
            change(partitions, offset);
        }
        if let Some(current) = self.current {
            self.producers[current].ended = None;
        }
    }

    fn start_again(&mut self, at: usize) {
        let Some(producer) = self.producers.get(at).copied() else {
            return;
        };
        let started = self.init(producer.identity);
        // A fenced producer gets the epoch that fenced it, also before the markers are written.
        let expected = self.current == Some(at) && (self.fenced || self.phase == Phase::Idle);
        assert_eq!(started.is_ok(), expected, "{started:?}");
        if let Ok(identity) = started {
            let is_new = self.given.insert(identity);
            assert_eq!(is_new, !self.fenced, "{identity:?} was given before (I10)");
            // Its transaction was aborted, and it may repeat that.
            let aborted = if producer.gets_epochs { producer.identity } else { identity };
            let ended = self.fenced.then_some((aborted, false));
            self.fenced = false;
            // The same again, as after a lost response.
            assert_eq!(self.init(producer.identity), Ok(identity));
            self.producers[at] = Producer { identity, ended, ..producer };
        }
    }

    fn add_partition(&mut self, at: usize, partition: i32) -> Result<Reply, Refusal> {
        let (producer_id, producer_epoch) = self.identity(at);
        let topic = TransactionTopic { topic_id: TOPIC, partitions: vec![partition] };
        let command = AddToTransaction {
            transactional_id: ID.into(),
            producer_id,
            producer_epoch,
            topics: vec![topic],
            ..AddToTransaction::default()
        };
        let verified = AddToTransaction { verify_only: true, ..command.clone() };
        let added = self.image.add_to_transaction(command);
        assert_eq!(self.image.add_to_transaction(verified), added);
        added
    }

    fn commit_offset(&mut self, at: usize, offset: i64) -> Result<Reply, Refusal> {
        let (producer_id, producer_epoch) = self.identity(at);
        let offsets = vec![OffsetCommit { offset, ..OffsetCommit::default() }];
        let command = CommitTransactionalOffsets {
            transactional_id: ID.into(),
            producer_id,
            producer_epoch,
            add_group: true,
            commit: CommitOffsets {
                shard: coordinator_shard(GROUP),
                group_id: GROUP.into(),
                topics: vec![OffsetCommitTopic { topic_id: TOPIC, partitions: offsets }],
                ..CommitOffsets::default()
            },
        };
        self.image.commit_transactional_offsets(command)
    }

    fn identity(&self, at: usize) -> (i64, i16) {
        self.producers.get(at).map_or((777, 0), |producer| producer.identity)
    }

    fn end_by_producer(&mut self, at: usize, committed: bool) {
        let Some(producer) = self.producers.get(at).copied() else {
            return;
        };
        let change = i8::from(producer.gets_epochs);
        let ended = self.end(producer.identity, committed, change);
        let expected = self.current == Some(at)
            && match self.phase {
                _ if self.fenced => producer.gets_epochs && !committed && self.phase == Phase::Idle,
                Phase::Open { .. } => true,
                Phase::Decided => false,
                // Without a transaction: an abort gives an epoch, the old protocol repeats.
                Phase::Idle if producer.gets_epochs => !committed,
                Phase::Idle => producer.ended.is_some_and(|(_, before)| before == committed),
            };
        assert_eq!(ended.is_ok(), expected, "{ended:?}");
        let Ok(identity) = ended else {
            return;
        };
        if producer.gets_epochs {
            let is_new = self.given.insert(identity);
            assert_eq!(is_new, !self.fenced, "{identity:?} was given before (I10)");
        } else {
            assert_eq!(identity, producer.identity);
        }
        self.fenced = false;
        self.producers[at] =
            Producer { identity, ended: Some((producer.identity, committed)), ..producer };
        self.decide(committed);
    }

    fn end_again(&mut self, at: usize) {
        let Some(producer) = self.producers.get(at).copied() else {
            return;
        };
        let is_current = self.current == Some(at) && !self.fenced;
        let Some((before, committed)) = producer.ended.filter(|_| is_current) else {
            return;
        };
        let again = self.end(before, committed, i8::from(producer.gets_epochs));
        let expected = match self.phase {
            Phase::Decided => Err(Refusal::ConcurrentTransactions),
            _ => Ok(producer.identity),
        };
        assert_eq!(again, expected);
    }

    fn fence(&mut self) {
        let Some(record) = self.image.tables.transaction(ID) else {
            return;
        };
        let fenced = self.end((record.producer_id, record.producer_epoch), false, 2);
        let is_open = matches!(self.phase, Phase::Open { .. });
        assert_eq!(fenced.is_ok(), is_open, "{fenced:?}");
        if let Ok(identity) = fenced {
            self.given.insert(identity);
            self.fenced = true;
            self.decide(false);
        }
    }

    fn decide(&mut self, committed: bool) {
        if let Phase::Open { partitions, offset } = self.phase {
            self.offset = offset.filter(|_| committed).or(self.offset);
            // Only partitions need markers.
            self.phase = if partitions { Phase::Decided } else { Phase::Idle };
        }
    }

    fn check(&self) {
        let shown = self.image.tables.committed_offset(GROUP, &TOPIC, 0).map(|o| o.offset);
        assert_eq!(shown, self.offset);
        let undecided = self.image.tables.pending_transactional_offsets(GROUP).len();
        let pending = matches!(self.phase, Phase::Open { offset: Some(_), .. });
        assert_eq!(undecided, usize::from(pending));
    }
}

fn identity(reply: Reply) -> Result<(i64, i16), Refusal> {
    match reply {
        Reply::Producer { producer_id, epoch } => Ok((producer_id, epoch)),
        other => panic!("{other:?}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(20, 400), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn transactions_follow_the_model(ops in prop::collection::vec(op(), 1..120)) {
        let mut world = World::new();
        for op in &ops {
            world.run(op);
        }
    }
}

#[test]
fn a_producer_that_is_fenced_at_its_last_epoch_waits_for_the_markers() {
    let mut world = World::new();
    let used_up = [Op::Start(false), Op::StartAgain(0), Op::StartAgain(0), Op::StartAgain(0)];
    let fenced = [Op::AddPartition(0, 0), Op::Fence, Op::StartAgain(0), Op::EndAgain(0)];
    used_up.iter().chain(&fenced).for_each(|op| world.run(op));
    assert_eq!(world.add_partition(0, 0), Err(Refusal::ConcurrentTransactions));
}
