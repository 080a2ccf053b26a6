//! Finds brokers that were fenced without closing the connections of their clients.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{sleep, timeout};

use super::Metadata;
use crate::image::{BrokerRegistration, Topology};
use crate::raft::{Request, ask};
use crate::records::{ReadAnswer, ReadRequest};

/// A fenced broker is silent if it neither answers nor exits within this time.
const SILENCE: Duration = Duration::from_millis(500);

const RETRY_DELAY: Duration = Duration::from_millis(50);

impl Metadata {
    /// The other brokers that were fenced between two images, and are silent now. One that stops,
    /// has exited or has a stalled disk is not among them: its clients have been disconnected.
    pub async fn fenced_in_silence(&self, before: &Topology, after: &Topology) -> Vec<i32> {
        let is_fenced = |it: &BrokerRegistration| {
            let now = after.brokers.get(&it.broker_id);
            now.is_some_and(|now| now.is_fenced && now.incarnation == it.incarnation)
        };
        let fenced = before.live_brokers().filter(|it| is_fenced(it)).map(|it| it.broker_id);
        let others: Vec<i32> = fenced.filter(|id| *id != self.broker_id()).collect();
        let silent = others.into_iter().map(|id| self.silent(id));
        join_all(silent).await.into_iter().flatten().collect()
    }

    async fn silent(&self, broker_id: i32) -> Option<i32> {
        let link = &self.inner.options.cluster.as_ref()?.link;
        let (node, request) =
            (broker_id.unsigned_abs().into(), Request::ReadRequest(ReadRequest::default()));
        let answers = async {
            while ask::<ReadAnswer>(link, node, &request).await.is_err() {
                sleep(RETRY_DELAY).await;
            }
        };
        let exits = async {
            while !link.is_gone(node).await {
                sleep(RETRY_DELAY).await;
            }
        };
        let either = async {
            tokio::select! { () = answers => {}, () = exits => {} }
        };
        timeout(SILENCE, either).await.err()?;
        // librdkafka waits for its writes to a broker for as long as that is listed.
        self.inner.shared.last_live.lock().remove(&broker_id);
        Some(broker_id)
    }
}
