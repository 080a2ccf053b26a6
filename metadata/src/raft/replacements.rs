//! The controller removes a dead broker when a new one has taken its slot.

use std::sync::Arc;
use std::time::Duration;

use super::active_controller::ActiveController;
use crate::controller::next_replacement;
use crate::records::{RemoveBroker, RemoveRequest};

const INTERVAL: Duration = Duration::from_millis(500);

impl ActiveController {
    /// Runs as long as the node. It acts only while this node leads.
    pub(super) async fn replace_lost_brokers(self: Arc<Self>) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if !self.has_leader_lease() {
                continue;
            }
            // The vote is removed second, because a node that has left the group cannot return
            // with its records. A new leader continues between the two steps.
            if let Some(broker_id) = self.retired_member() {
                self.remove(&RemoveRequest { node_id: broker_id.into() }).await;
            } else if let Some(broker_id) = next_replacement(&self.published.topology()) {
                tracing::warn!(broker_id, "replacing a dead broker with the new one in its slot");
                let command = RemoveBroker { broker_id, is_automatic: true };
                // Nobody gets the outcome of such a command, so a refusal shows only in its effect.
                if self.write_unnumbered(&command.into()).await
                    && self.published.topology().brokers.contains_key(&broker_id)
                {
                    tracing::warn!(broker_id, "the removal of a dead broker was refused");
                }
            }
        }
    }

    fn retired_member(&self) -> Option<i32> {
        let (topology, membership) = (self.published.topology(), self.leadership.membership());
        let mut members =
            membership.membership().nodes().filter_map(|(id, _)| (*id).try_into().ok());
        members.find(|id| topology.retired(*id).is_some())
    }
}
