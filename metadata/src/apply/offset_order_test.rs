//! Goal: the offset that was written last wins, and a staged offset counts as written when it is
//! staged (I14). Method: random commits, deletions and transactions of several producers for one
//! partition of one group, compared with Kafka's rule: a log in which every write has a position.
//! The node occasionally restarts from a snapshot.

use std::collections::BTreeMap;

use proptest::prelude::*;
use strandline_protocol::codec::Uuid;

use super::Image;
use super::model_test::{restored, snapshot};
use crate::image::coordinator_shard;
use crate::level;
use crate::outcome::{Refusal, Reply};
use crate::records::*;

const GROUP: &str = "g";
const TOPIC: Uuid = Uuid([5; 16]);
const PRODUCERS: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone)]
enum Op {
    Commit,
    Delete,
    Stage(usize),
    Decide(usize, bool),
    Expire,
    Restart,
}

fn op() -> impl Strategy<Value = Op> {
    let producer = || 0..PRODUCERS.len();
    prop_oneof![
        3 => Just(Op::Commit),
        1 => Just(Op::Delete),
        6 => producer().prop_map(Op::Stage),
        5 => (producer(), any::<bool>()).prop_map(|(producer, committed)| Op::Decide(producer, committed)),
        1 => Just(Op::Expire),
        1 => Just(Op::Restart),
    ]
}

/// What Kafka's coordinator has after reading the log. The offset of a write is its position.
#[derive(Debug, Default)]
struct Model {
    end: i64,
    committed: Option<i64>,
    staged: BTreeMap<usize, Option<i64>>,
}

impl Model {
    fn run(&mut self, op: &Op) {
        match *op {
            Op::Commit => self.committed = Some(self.end),
            Op::Delete => {
                self.committed = None;
                self.staged.values_mut().for_each(|offset| *offset = None);
            }
            Op::Stage(producer) => drop(self.staged.insert(producer, Some(self.end))),
            Op::Decide(producer, committed) => {
                let staged = self.staged.remove(&producer).flatten();
                self.committed = self.committed.max(staged.filter(|_| committed));
            }
            Op::Expire if !self.is_undecided() => self.committed = None,
            Op::Expire | Op::Restart => {}
        }
        self.end += 1;
    }

    fn is_undecided(&self) -> bool {
        self.staged.values().any(Option::is_some)
    }
}

struct World {
    image: Image,
    index: u64,
    producers: Vec<(i64, i16)>,
}

impl World {
    fn new(level: i32) -> Self {
        let mut image = Image::default();
        image.topology.level = level;
        let register = RegisterBroker {
            broker_id: 1,
            incarnation: Uuid([1; 16]),
            level_max: level::MAX,
            ..RegisterBroker::default()
        };
        image.register_broker(1, register).unwrap();
        let partitions = vec![PartitionAssignment { replicas: vec![1] }];
        let create =
            CreateTopic { topic_id: TOPIC, name: "x".into(), partitions, ..CreateTopic::default() };
        image.create_topic(2, create).unwrap();
        let init = |id: &&str| InitTransactionalId {
            shard: coordinator_shard(id),
            transactional_id: (*id).into(),
            producer_id: -1,
            producer_epoch: -1,
            ..InitTransactionalId::default()
        };
        let producers = PRODUCERS.iter().map(|id| match image.init_transactional_id(&init(id)) {
            Ok(Reply::Producer { producer_id, epoch }) => (producer_id, epoch),
            other => panic!("{other:?}"),
        });
        let producers = producers.collect();
        Self { image, index: 2, producers }
    }

    fn run(&mut self, op: &Op, offset: i64) {
        let shard = coordinator_shard(GROUP);
        let group_id = GROUP.into();
        let commit = CommitOffsets {
            shard,
            group_id,
            generation_id: -1,
            topics: vec![OffsetCommitTopic {
                topic_id: TOPIC,
                partitions: vec![OffsetCommit { offset, ..OffsetCommit::default() }],
            }],
            ..CommitOffsets::default()
        };
        self.index += 1;
        let outcome = match *op {
            Op::Commit => self.image.commit_offsets(commit),
            Op::Delete => {
                let topics = vec![DeleteOffsetsTopic { topic_id: TOPIC, partitions: vec![0] }];
                let group_id = GROUP.into();
                let delete = DeleteOffsets { shard, group_id, topics, ..DeleteOffsets::default() };
                self.image.delete_offsets(&delete)
            }
            Op::Stage(producer) => self.stage(producer, commit),
            Op::Decide(producer, committed) => self.decide(producer, committed),
            Op::Expire => {
                let group_ids = vec![GROUP.into()];
                self.image.expire_offsets(&ExpireOffsets {
                    shard,
                    group_ids,
                    ..ExpireOffsets::default()
                })
            }
            Op::Restart => {
                self.image = restored(&snapshot(&self.image));
                Ok(Reply::Done)
            }
        };
        let missing =
            matches!(outcome, Err(Refusal::GroupIdNotFound | Refusal::InvalidTransactionState));
        assert!(outcome.is_ok() || missing, "{op:?}: {outcome:?}");
    }

    fn stage(&mut self, producer: usize, commit: CommitOffsets) -> crate::outcome::Outcome {
        let (producer_id, producer_epoch) = self.producers[producer];
        self.image.commit_transactional_offsets(CommitTransactionalOffsets {
            transactional_id: PRODUCERS[producer].into(),
            producer_id,
            producer_epoch,
            add_group: true,
            commit,
        })
    }

    fn decide(&mut self, producer: usize, committed: bool) -> crate::outcome::Outcome {
        let (producer_id, producer_epoch) = self.producers[producer];
        let command = EndTransaction {
            shard: coordinator_shard(PRODUCERS[producer]),
            transactional_id: PRODUCERS[producer].into(),
            producer_id,
            producer_epoch,
            committed,
            ..EndTransaction::default()
        };
        self.image.end_transaction(self.index, &command)
    }

    fn committed(&self) -> Option<i64> {
        self.image.tables.committed_offset(GROUP, &TOPIC, 0).map(|committed| committed.offset)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(50, 1000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_last_write_counts(ops in prop::collection::vec(op(), 1..40)) {
        let (mut world, mut model) = (World::new(level::MAX), Model::default());
        for op in &ops {
            world.run(op, model.end);
            model.run(op);
            prop_assert_eq!(world.committed(), model.committed, "{:?}", op);
            let undecided = world.image.tables.pending_transactional_offsets(GROUP);
            prop_assert_eq!(!undecided.is_empty(), model.is_undecided(), "{:?}", op);
        }
    }
}

#[test]
fn brokers_of_an_older_level_apply_the_same() {
    let mut world = World::new(2);
    for (offset, op) in
        [Op::Stage(0), Op::Commit, Op::Delete, Op::Decide(0, true)].iter().enumerate()
    {
        world.run(op, offset as i64);
    }
    assert_eq!(world.committed(), Some(0));
    let pending = world.image.tables.pending_transactional_offsets(GROUP);
    assert!(pending.is_empty());
}
