//! Gaps that are too rare or too long for the random histories.

use strandline_log::AppendOrigin;
use strandline_protocol::record_batch::{HEADER_LEN, RecordBatchBuilder};
use strandline_replica::Isolation;
use strandline_replica::read::{Limits, has_only_gaps};

use crate::world::World;

const LIMITS: Limits = Limits {
    isolation: Isolation::ReadCommitted,
    max_bytes: 1 << 20,
    min_bytes: 1,
    keeps_empty_batches: false,
};

/// The first offset, the end offset and the number of records of each batch.
type Batches = Vec<(i64, i64, i32)>;

impl World {
    /// Appends a batch that covers `offsets` offsets, with a record of `bytes` at the first one.
    fn append(&mut self, index: usize, batch: RecordBatchBuilder, offsets: i32, bytes: usize) {
        let log = self.log(self.leader, index);
        let mut batch = batch.base_offset(log.log_end_offset());
        if bytes > 0 {
            batch.append(self.now_ms(), Some(b"k"), Some(&vec![0; bytes]), &[]).unwrap();
        }
        let batch = batch.covering(offsets - 1).build().unwrap();
        log.append(batch, self.leader_epoch, AppendOrigin::Linked, None).unwrap();
    }

    fn append_plain(&mut self, index: usize, batches: &[(i32, usize)]) {
        for (offsets, bytes) in batches {
            self.append(index, RecordBatchBuilder::default(), *offsets, *bytes);
        }
        self.replicate(index);
    }

    async fn batches(&self, limits: Limits, bytes: usize, offsets: [i64; 2]) -> Vec<Batches> {
        let response = self.fetch(self.leader, limits, bytes, offsets).await;
        let all = response.iter().map(|data| {
            let batches = data.records.as_ref().unwrap().batches();
            let headers = batches.map(|batch| *batch.unwrap().header());
            headers.map(|it| (it.base_offset, it.end_offset(), it.records_count)).collect()
        });
        all.collect()
    }
}

#[tokio::test]
async fn a_search_is_bounded_and_the_next_one_continues_it() {
    let mut world = World::new(1);
    for _ in 0..15 {
        world.append_plain(0, &[(1, 0); 100]);
    }
    world.append_plain(0, &[(1, 10)]);
    let record = [(1_500, 1_501, 1)];
    assert_eq!(world.batches(LIMITS, 4_000, [0, 0]).await[0], record);
    // Each step of these reads finds one batch.
    let [(0, end, 0)] = world.batches(LIMITS, HEADER_LEN, [0, 0]).await[0][..] else {
        panic!("the search has not ended in the gap");
    };
    assert!((1_000..1_500).contains(&end), "{end}");
    assert_eq!(world.batches(LIMITS, HEADER_LEN, [end, 0]).await[0], record);
}

#[tokio::test]
async fn a_gap_ends_before_an_open_transaction() {
    let mut world = World::new(1);
    world.append_plain(0, &[(3, 0), (4, 0)]);
    world.append(0, RecordBatchBuilder::default().producer(1, 0, 0).transactional(), 1, 10);
    world.append_plain(0, &[(2, 0)]);
    assert_eq!(world.batches(LIMITS, 1, [1, 0]).await[0], [(1, 7, 0)]);
    assert!(has_only_gaps(&world.fetch(world.leader, LIMITS, 1, [1, 0]).await));
    let uncommitted = Limits { isolation: Isolation::ReadUncommitted, ..LIMITS };
    assert_eq!(world.batches(uncommitted, 1, [1, 0]).await[0], [(7, 8, 1)]);
}

#[tokio::test]
async fn a_gap_leaves_its_room_to_the_next_partition() {
    let mut world = World::new(1);
    world.append_plain(0, &[(5, 0)]);
    world.append_plain(1, &[(1, 5_000), (1, 10)]);
    for _ in ["from memory", "from the store"] {
        let read = world.batches(Limits { max_bytes: 1_000, ..LIMITS }, 1_000, [0, 0]).await;
        assert_eq!(read, [[(0, 5, 0)], [(0, 1, 1)]]);
        world.move_to_store().await;
    }
}

#[tokio::test]
async fn the_rest_of_a_batch_after_its_last_record_is_a_gap() {
    let mut world = World::new(1);
    world.append_plain(0, &[(1_000, 10), (1, 5_000), (20, 10)]);
    for _ in ["from memory", "from the store"] {
        assert_eq!(world.batches(LIMITS, 1_000, [0, 0]).await[0], [(0, 1_000, 1)]);
        assert_eq!(world.batches(LIMITS, 1_000, [1, 0]).await[0], [(1_000, 1_001, 1)]);
        assert_eq!(world.batches(LIMITS, 1_000, [1_002, 0]).await[0], [(1_002, 1_021, 0)]);
        let stored = Limits { keeps_empty_batches: true, ..LIMITS };
        assert_eq!(world.batches(stored, 1_000, [1, 0]).await[0], [(0, 1_000, 1)]);
        world.move_to_store().await;
    }
}
