//! Current leaders in error responses, for clients that asked the wrong broker (KIP-951).

use strandline_protocol::TopicPartition;
use strandline_protocol::codec::StrBytes;

use super::{AdvertisedAddress, Broker, RequestContext, metadata};

/// The leaders that a response names, each with its address once.
#[derive(Debug, Default)]
pub(super) struct LeaderHints {
    nodes: Vec<LeaderNode>,
}

/// Where clients reach a leader.
#[derive(Debug)]
pub(super) struct LeaderNode {
    pub(super) node_id: i32,
    pub(super) address: AdvertisedAddress,
    pub(super) rack: Option<StrBytes>,
}

impl LeaderHints {
    /// Id and epoch of the leader of a partition, `None` if it has none.
    pub(super) fn leader(
        &mut self,
        broker: &Broker,
        context: &RequestContext,
        tp: &TopicPartition,
    ) -> Option<(i32, i32)> {
        let topology = broker.metadata.topology();
        let partition = topology.partition(&tp.topic_id, tp.partition)?;
        let (leader, epoch) = (partition.leader, partition.leader_epoch);
        if broker.metadata.is_suspected(leader) {
            // The client asks for the metadata then, which waits for the decision.
            return None;
        }
        let registration = topology.live_broker(leader)?;
        if self.nodes.iter().all(|node| node.node_id != leader)
            && let Some(address) = metadata::address(broker, context, registration)
        {
            self.nodes.push(LeaderNode {
                node_id: leader,
                address,
                rack: registration.rack.clone(),
            });
        }
        Some((leader, epoch))
    }

    /// The leaders in the form that a response has for them.
    pub(super) fn into_nodes<T>(self, node: impl FnMut(LeaderNode) -> T) -> Vec<T> {
        self.nodes.into_iter().map(node).collect()
    }
}
