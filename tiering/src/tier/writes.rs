//! The running writes of records, by topic. An erasure waits for them: an upload that ends after
//! its topic was deleted leaves an object or an old version behind.

use std::collections::HashMap;

use strandline_protocol::Uuid;
use tokio::sync::watch;

use super::Tier;

#[derive(Debug, Default)]
pub(super) struct Writes(watch::Sender<HashMap<Uuid, usize>>);

/// A running write, which ends when this is dropped.
pub(super) struct Write<'a>(&'a Writes, Uuid);

impl Writes {
    pub(super) fn begin(&self, topic_id: Uuid) -> Write<'_> {
        self.0.send_modify(|running| *running.entry(topic_id).or_default() += 1);
        Write(self, topic_id)
    }
}

impl Drop for Write<'_> {
    fn drop(&mut self) {
        self.0.0.send_modify(|running| match running.get_mut(&self.1) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(running.remove(&self.1)),
        });
    }
}

impl Tier {
    /// Waits until no records are being written for the topics that `is_deleted` selects.
    pub async fn wait_for_writes(&self, is_deleted: impl Fn(&Uuid) -> bool + Send + Sync) {
        let mut running = self.writes.0.subscribe();
        // It fails only without a sender, and `self` has one.
        let _ = running.wait_for(|running| !running.keys().any(&is_deleted)).await.map(drop);
        if let Some(until) = self.deadlines.abandoned_until(&is_deleted) {
            tokio::time::sleep_until(until).await;
        }
    }
}
