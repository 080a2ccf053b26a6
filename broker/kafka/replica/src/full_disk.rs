//! A broker whose disk is too full for producers transfers its leaderships to in-sync replicas that have space.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream;

use super::leadership_transfer::CONCURRENT_TRANSFERS;
use super::replication::Replication;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Replication {
    pub(super) async fn transfer_leaderships_while_full(self: Arc<Self>) {
        let mut was_full = false;
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let is_full = self.loads().is_full();
            // A disk that is full only until the next file is recycled is no reason to move clients.
            if std::mem::replace(&mut was_full, is_full) && is_full {
                self.transfer_to_brokers_with_space().await;
            }
        }
    }

    async fn transfer_to_brokers_with_space(&self) {
        let led = self.led_with_followers();
        if led.is_empty() {
            return;
        }
        let loads = self.loads().read().await.into_iter();
        let with_space: BTreeSet<i32> =
            loads.filter(|(_, load)| !load.is_full).map(|(id, _)| id).collect();
        let transfers = led.into_iter().filter_map(|(tp, followers)| {
            Some(self.shed(tp, followers.into_iter().find(|id| with_space.contains(id))?))
        });
        let transfers: Vec<_> = transfers.collect();
        let outcomes: Vec<bool> =
            stream::iter(transfers).buffer_unordered(CONCURRENT_TRANSFERS).collect().await;
        let count = outcomes.into_iter().filter(|is_transferred| *is_transferred).count();
        if count > 0 {
            tracing::warn!(count, "the disk is full: transferred leaderships to other brokers");
        }
    }
}
