//! Replays into a topic. Records and progress are written in one transaction, so an interrupted
//! replay resumes without losing or repeating a record.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use strandline_client::{Client, Offsets, TransactionalProducer};

use super::COMMIT_INTERVAL;
use super::history::Part;
use crate::arguments::Bootstrap;
use crate::group::{committed, delete};

/// The cluster aborts a transaction that stays open for this long.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);

/// The other topic.
pub(super) struct IntoTopic {
    client: Arc<Client>,
    producer: TransactionalProducer,
    topic: String,
    /// A group whose committed offsets record the progress. It exists only while a replay is
    /// incomplete.
    group: String,
    done: Offsets,
    /// What is written and not committed.
    written: Offsets,
    committed: Instant,
}

impl IntoTopic {
    pub(super) async fn open(
        client: &Arc<Client>,
        from: &str,
        partitions: &[i32],
        into: &str,
        restart: bool,
        bootstrap: &Bootstrap,
    ) -> Result<Self> {
        let count = partitions.len();
        let existing = client.partitions(into).await.with_context(|| {
            let options = bootstrap.suggested();
            format!(
                "cannot write to `{into}`; create it with: strandline topic{options} create {into} --partitions {count}"
            )
        })?;
        ensure!(
            partitions.iter().all(|partition| existing.contains(partition)),
            "cannot replay into {into}: it has {} partitions and {from} has {count}, but each \
             record keeps its partition; add partitions to {into}",
            existing.len()
        );
        let group = format!("replay-{from}-{into}");
        // Start the producer before reading the offsets, because an earlier run may have left a
        // transaction open.
        let producer =
            TransactionalProducer::start(Arc::clone(client), &group, TRANSACTION_TIMEOUT).await?;
        let mut done = committed(client, &group).await?;
        if restart && !done.is_empty() {
            delete(client, &group).await?;
            done.clear();
        }
        Ok(Self {
            client: Arc::clone(client),
            producer,
            topic: into.to_owned(),
            group,
            done,
            written: Offsets::new(),
            committed: Instant::now(),
        })
    }

    pub(super) fn done(&self) -> &Offsets {
        &self.done
    }

    pub(super) async fn write(&mut self, part: Part) -> Result<()> {
        if let Some(batch) = part.to_produce()? {
            self.producer.send(&self.topic, part.partition, batch).await?;
        }
        self.written.insert((part.topic, part.partition), part.offsets.end);
        if self.committed.elapsed() >= COMMIT_INTERVAL {
            self.commit().await?;
        }
        Ok(())
    }

    pub(super) async fn commit(&mut self) -> Result<()> {
        self.producer.commit(&self.group, &self.written).await?;
        self.written.clear();
        self.committed = Instant::now();
        Ok(())
    }

    /// Deletes the stored progress, so that the next replay starts over.
    pub(super) async fn finish(mut self) -> Result<()> {
        self.commit().await?;
        if !committed(&self.client, &self.group).await?.is_empty() {
            delete(&self.client, &self.group).await?;
        }
        Ok(())
    }
}
