//! The history of rebalances.

use super::*;
use crate::RebalanceCause::{Joined, Left};

/// The cause of each entry, its member, and whether its rebalance is over.
fn entries(node: &Node) -> Vec<(RebalanceCause, String, bool)> {
    let entry =
        |of: Rebalance| (of.cause, of.member.unwrap().member_id.to_string(), of.duration.is_some());
    node.coordinator.rebalances("g").unwrap().into_iter().map(entry).collect()
}

#[tokio::test]
async fn a_rebalance_names_its_cause_and_the_member_that_it_waits_for() {
    let node = Node::start().await;
    let (first, _) = node.stable().await;
    let (second, _) = tokio::join!(node.join(""), async {
        while node.heartbeat(&first, 1) == ErrorCode::None {
            tokio::task::yield_now().await;
        }
        let ongoing = node.coordinator.rebalances("g").unwrap().pop().unwrap();
        assert_eq!((ongoing.duration, &*ongoing.awaited.unwrap().0.member_id), (None, &*first));
        node.join(&first).await
    });
    let second = second.member_id.to_string();
    tokio::join!(node.sync(&second, 2, &[]), node.sync(&first, 2, &[]));
    node.leave(&first).await.unwrap();
    assert_eq!(
        entries(&node),
        [(Joined, first.clone(), true), (Joined, second, true), (Left, first, false)]
    );
}

#[tokio::test]
async fn only_the_latest_rebalances_are_kept() {
    let node = Node::start().await;
    let mut last = String::new();
    for _ in 0..12 {
        (last, _) = node.stable().await;
        node.leave(&last).await.unwrap();
    }
    let entries = entries(&node);
    assert_eq!((entries.len(), entries.last()), (20, Some(&(Left, last, true))));
}
