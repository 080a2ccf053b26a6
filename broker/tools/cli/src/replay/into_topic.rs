//! Replays into a topic. Records and progress are written in one transaction, so an interrupted
//! replay resumes without losing or repeating a record.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_admin::configs::topic_value;
use strandline_admin::offsets::committed_with_metadata;
use strandline_client::{Client, EARLIEST, LATEST, OffsetQuery, Offsets, TransactionalProducer};
use strandline_protocol::clock::{Clock as _, SystemClock};

use super::part::Part;
use super::request::Request;
use crate::arguments::Replay;
use crate::expiry::Expiry;
use crate::group::{committed, delete};
use crate::output::note;
use crate::topic_advice::not_found;

/// The cluster aborts a transaction that stays open for this long.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(60);

/// The other topic.
pub(super) struct IntoTopic {
    client: Arc<Client>,
    producer: TransactionalProducer,
    from: String,
    topic: String,
    /// The metadata of every committed offset.
    request: String,
    /// A group whose committed offsets record the progress. It exists only while a replay is
    /// incomplete.
    group: String,
    done: Offsets,
    /// What is written and not committed.
    written: Offsets,
    expiry: Expiry,
    /// The command that changes the configs of the topic.
    alter: String,
}

impl IntoTopic {
    pub(super) async fn open(
        client: &Arc<Client>,
        request: &mut Request,
        partitions: &[i32],
        into: &str,
        restart: bool,
        arguments: &Replay,
    ) -> Result<Self> {
        let Replay { bootstrap, allow_expired, .. } = arguments;
        let (from, count) = (request.topic.clone(), partitions.len());
        let existing = match client.partitions(into).await {
            Ok(existing) => existing,
            Err(error) => {
                let options = bootstrap.suggested();
                let advice = format!(
                    "To create it: strandline topic{options} create {into} --partitions {count}"
                );
                return Err(not_found(client, into, error, "write to", &advice).await);
            }
        };
        ensure!(
            partitions.iter().all(|partition| existing.contains(partition)),
            "cannot replay into {into}: it has {} partitions and {from} has {count}, but each \
             record keeps its partition; add partitions to {into}",
            existing.len()
        );
        ensure!(
            arguments.keep_partitions || existing.len() == client.partitions(&from).await?.len(),
            "cannot replay into {into}: it has {} partitions, and {from} has another number. Each record \
             keeps its partition, so keys would lose their order with new records. Pass --keep-partitions \
             to accept that. For dead letters, use `strandline queue put-back`",
            existing.len()
        );
        let group = format!("replay-{from}-{into}");
        // Start the producer before reading the offsets, because an earlier run may have left a
        // transaction open.
        let producer =
            TransactionalProducer::start(Arc::clone(client), &group, TRANSACTION_TIMEOUT).await?;
        let mut done = committed_with_metadata(client, &group).await?;
        if restart && !done.is_empty() {
            delete(client, &group).await?;
            done.clear();
        }
        for (_, stored) in done.values() {
            request.resume(stored, &format!("the group {group}"))?;
        }
        if done.is_empty() {
            warn_of_surprises(client, into, &existing).await?;
        }
        Ok(Self {
            from,
            request: request.to_json()?,
            client: Arc::clone(client),
            producer,
            topic: into.to_owned(),
            group,
            done: done.into_iter().map(|(partition, (offset, _))| (partition, offset)).collect(),
            written: Offsets::new(),
            expiry: Expiry::of_topic(client, into, *allow_expired).await?,
            alter: format!("strandline topic{} alter {into}", bootstrap.suggested()),
        })
    }

    pub(super) fn done(&self) -> &Offsets {
        &self.done
    }

    pub(super) async fn write(&mut self, part: Part) -> Result<()> {
        self.expiry.check(part.timestamp, SystemClock::default().unix_millis(), &self.alter)?;
        self.producer.send(&self.topic, part.partition, part.to_produce()?).await?;
        self.written.insert((self.from.clone(), part.partition), part.end_offset());
        Ok(())
    }

    pub(super) async fn commit(&mut self) -> Result<()> {
        self.producer.commit(&self.group, &self.written, &self.request).await?;
        self.written.clear();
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

/// Says how the destination will differ from a plain copy.
async fn warn_of_surprises(client: &Client, into: &str, partitions: &[i32]) -> Result<()> {
    let at = async |time| client.offsets(into, partitions, OffsetQuery::at(time)).await;
    if at(EARLIEST).await? != at(LATEST).await? {
        note(format!("warning: {into} is not empty; the records are added, even if it has them"));
    }
    let value = async |name| topic_value(client, into, name).await;
    if value("message.timestamp.type").await?.is_some_and(|kind| kind == "LogAppendTime") {
        note(format!("warning: {into} replaces the timestamps (message.timestamp.type)"));
    }
    Ok(())
}
