//! A controller makes way when it keeps out a broker that partitions need.
//!
//! A firewall or a stale resolver can stop the controller's new connections and leave its open
//! ones. It then keeps its majority, but a broker that restarts gets no entries and stays fenced.
//! The fault may also be that broker's, and then no other controller does better. So this costs an
//! election only while partitions refuse writes, and less often each time.

use std::sync::Arc;
use std::time::Duration;

use strandline_supervisor::Backoff;
use strandline_transport::Link;

use super::active_controller::ActiveController;
use super::messages::Request;
use super::network;
use crate::image::NO_BROKER;
use crate::records::{ReadAnswer, ReadRequest};

/// The time between two such elections that one node causes.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(3_600));

impl ActiveController {
    pub(super) async fn make_way_for_shut_out_brokers(self: Arc<Self>, link: Arc<dyn Link>) {
        let mut pauses = PAUSES;
        loop {
            tokio::time::sleep(self.session).await;
            let term = self.leadership.term();
            let callers = std::mem::take(&mut *self.fenced_callers.lock());
            for broker in callers {
                if self.may_make_way_for(broker)
                    && !self.reaches(&link, broker).await
                    // It has not died meanwhile.
                    && self.fenced_callers.lock().contains(&broker)
                    && self.leadership.term() == term
                {
                    let cause = format!(
                        "it cannot connect to broker {broker}, which runs and which partitions \
                         need: check the firewalls, and that broker's cluster.advertised.listener"
                    );
                    self.step_down(term, &cause).await;
                    pauses.wait().await;
                    break;
                }
            }
        }
    }

    fn may_make_way_for(&self, broker: i32) -> bool {
        let topology = self.published.topology();
        self.has_leader_lease()
            && self.leadership.voters().iter().flatten().any(|id| *id != self.own)
            && !topology.is_live(broker, None)
            && topology.partitions().any(|(_, it)| {
                (it.leader == NO_BROKER || it.isr.len() < it.min_isr)
                    && it.replicas.contains(&broker)
            })
    }

    /// Tries for a whole session. A follower answers without its disk, so a stalled one counts as reached.
    async fn reaches(&self, link: &Arc<dyn Link>, broker: i32) -> bool {
        let (node, request) =
            (broker.unsigned_abs().into(), Request::ReadRequest(ReadRequest::default()));
        let answered = async {
            while network::ask::<ReadAnswer>(link, node, &request).await.is_err() {
                tokio::time::sleep(self.session / 8).await;
            }
        };
        tokio::time::timeout(self.session, answered).await.is_ok()
    }
}
