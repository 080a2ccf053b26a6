//! Holds a request for a partition while its leader changes.
//!
//! A client that gets an error without a newer leader backs off for 100 ms or longer. A leader
//! change takes a few milliseconds, and the two brokers learn of it at different times, so each
//! holds the request until it knows the outcome.

use std::time::Duration;

use strandline_protocol::TopicPartition;

use super::{Broker, RequestContext};

/// Longest wait.
const TIMEOUT: Duration = Duration::from_millis(300);

impl Broker {
    fn takes_appends(&self, tp: &TopicPartition) -> bool {
        self.partitions.get(tp).is_some_and(|partition| partition.takes_appends())
    }

    /// Waits until this broker accepts records for a partition, or knows that another one will.
    pub(super) async fn wait_for_leader(&self, context: &RequestContext, tp: &TopicPartition) {
        let decided = async {
            self.metadata.wait_for_suspects().await;
            self.try_catch_up(context).await;
            let mut changes = self.metadata.watch();
            loop {
                let topology = self.metadata.topology();
                let partition = topology.partition(&tp.topic_id, tp.partition);
                if partition.is_none_or(|partition| partition.leader != self.node_id) {
                    return;
                }
                self.partitions.applied(topology.index).await;
                if let Some(partition) = self.partitions.get(tp) {
                    partition.compared().await;
                }
                if self.takes_appends(tp) || changes.changed().await.is_err() {
                    return;
                }
            }
        };
        // After that the client is refused, and tries again.
        let _ = tokio::time::timeout(TIMEOUT, decided).await;
    }
}
