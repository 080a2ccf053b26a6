//! Goal: the state of a table changes only in order, its name is unique, and both survive a snapshot.
//! Method: a real group of one on real files.

use strandline_metadata::records::{SetTableState, TableProgress, TableStateRecord};
use strandline_metadata::{Metadata, ProposeError, Refusal};

use crate::support::{create_topic, start, uuid};

fn state(version: i64, name: &str) -> TableStateRecord {
    let progress = TableProgress { ends: vec![1 << 40], ..Default::default() };
    TableStateRecord { version, name: name.into(), progress, ..Default::default() }
}

async fn is_accepted(metadata: &Metadata, topic: u64, state: TableStateRecord) -> bool {
    match metadata.propose(SetTableState { topic_id: uuid(topic), state }).await {
        Err(ProposeError::Refused(Refusal::TableConflict)) => false,
        other => other.map(|_| true).unwrap(),
    }
}

#[tokio::test]
async fn states_change_in_order_and_keep_their_names() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = start(dir.path(), 1).await;
    for (name, id) in [("a", 10), ("b", 11)] {
        metadata.propose(create_topic(name, id, 1)).await.unwrap();
    }
    assert!(is_accepted(&metadata, 10, state(1, "sales")).await);
    for version in [1, 3] {
        assert!(!is_accepted(&metadata, 10, state(version, "sales")).await);
    }
    metadata.snapshot().await.unwrap();
    metadata.shutdown().await;

    let metadata = start(dir.path(), 2).await;
    let topic = metadata.topology().topic(&uuid(10)).unwrap().clone();
    assert_eq!((topic.table.as_deref(), topic.table_end(0)), (Some(&state(1, "sales")), 1 << 40));
    for taken in ["sales", "sales_rejected"] {
        assert!(!is_accepted(&metadata, 11, state(1, taken)).await);
    }
    assert!(is_accepted(&metadata, 10, state(2, "")).await);
    assert!(is_accepted(&metadata, 11, state(1, "sales")).await);
    metadata.shutdown().await;
}

#[tokio::test]
async fn a_rebuild_is_at_risk_after_an_unchecked_election_and_without_a_schema() {
    let dir = tempfile::tempdir().unwrap();
    let metadata = start(dir.path(), 1).await;
    metadata.propose(create_topic("a", 10, 1)).await.unwrap();
    let mut topic = (**metadata.topology().topic(&uuid(10)).unwrap()).clone();
    topic.partitions[0].unclean_epoch = 3;
    let (current, mut table) = (topic.unclean_epochs(), state(1, "a"));
    let mut is_at_risk = |table: &TableStateRecord| {
        topic.table = Some(table.clone().into());
        topic.table_rebuild_risk(metadata.tables(), true).is_some()
    };
    for (is_upsert, checked, expected) in
        [(false, 0, false), (true, 0, true), (true, -1, false), (true, current, false)]
    {
        (table.progress.is_upsert, table.progress.unclean_epochs) = (is_upsert, checked);
        assert_eq!(is_at_risk(&table), expected, "{table:?}");
    }
    table.add_schema(".", 1);
    assert!(is_at_risk(&table));
    metadata.shutdown().await;
}
