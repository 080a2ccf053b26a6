//! Keeps the log of one partition up to date, for one leader epoch.
//!
//! Within its epoch a leader's log loses nothing that was appended, so the writer needs no
//! acknowledgements. It only has one batch in flight: changes add up in the ledger meanwhile.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Bytes;
use strandline_client::{Client, ClientOptions};
use strandline_log::AppendOrigin;
use strandline_metadata::OFFSETS_TOPIC;
use strandline_replica::{Acks, DelayedProduce, Partition};
use strandline_supervisor::spawn_owned;
use tokio_util::task::AbortOnDropHandle;

use crate::OffsetsTopic;
use crate::group::Image;
use crate::ledger::Ledger;

/// How long followers may take for a batch before that counts as a failure.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause before a log that could not be read is read again.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// The log is read again after this time, because a repair may have discarded some of its records.
const REPLAY_INTERVAL: Duration = Duration::from_hours(1);

/// Bytes that are read at once.
const READ_BYTES: i32 = 256 << 10;

#[derive(Debug)]
pub(crate) struct Writer {
    partition: Arc<Partition>,
    leader_epoch: i32,
    state: State,
    /// When the next replay is due, on the monotonic clock.
    replay_at: Duration,
    /// Since when the last batch has been waiting for its replicas.
    waiting_since: Option<Duration>,
    /// Why the last replay failed.
    replay_error: Option<String>,
}

#[derive(Debug)]
enum State {
    Idle,
    Replaying(AbortOnDropHandle<Result<Ledger>>),
    /// With the batch that the log has refused, if any.
    Writing(Box<Ledger>, Option<Bytes>),
}

impl Writer {
    /// `None` if this broker does not lead the partition.
    pub(crate) fn new(partition: Arc<Partition>) -> Option<Self> {
        Some(Self {
            leader_epoch: partition.leader_epoch()?,
            partition,
            state: State::Idle,
            replay_at: Duration::ZERO,
            waiting_since: None,
            replay_error: None,
        })
    }

    /// Whether its leader epoch lasts. After that, the log may have been changed by others.
    pub(crate) fn is_current(&self) -> bool {
        self.partition.leader_epoch() == Some(self.leader_epoch)
    }

    /// `None` until the log is replayed.
    pub(crate) fn ledger(&mut self) -> Option<&mut Ledger> {
        match &mut self.state {
            State::Writing(ledger, _) => Some(ledger),
            State::Idle | State::Replaying(_) => None,
        }
    }

    /// Does what is possible now. It never waits, so that one partition holds up no other.
    pub(crate) async fn step(&mut self, topic: &Arc<OffsetsTopic>) -> Result<()> {
        let now = topic.clock.monotonic();
        if self.partition.high_watermark() < self.partition.log().log_end_offset() {
            let since = *self.waiting_since.get_or_insert(now);
            ensure!(now < since + REPLICATION_TIMEOUT, "too few replicas have its last records");
            return Ok(());
        }
        self.waiting_since = None;
        if let State::Replaying(replay) = &mut self.state {
            if replay.is_finished() {
                let replayed = replay.await.context("the replay has ended").flatten();
                self.end_replay(topic, replayed, now);
            }
        } else if now >= self.replay_at {
            let replay = replay(Arc::clone(topic), Arc::clone(&self.partition));
            self.state = State::Replaying(AbortOnDropHandle::new(spawn_owned(replay)));
        }
        self.append(topic)?;
        self.replay_error.as_ref().map_or(Ok(()), |error| Err(anyhow!("cannot read it: {error}")))
    }

    fn end_replay(&mut self, topic: &OffsetsTopic, replayed: Result<Ledger>, now: Duration) {
        (self.state, self.replay_at, self.replay_error) = match replayed {
            Ok(mut ledger) => {
                ledger.open(topic.metadata.tables());
                (State::Writing(Box::new(ledger), None), now + REPLAY_INTERVAL, None)
            }
            Err(error) => (State::Idle, now + RETRY_DELAY, Some(format!("{error:#}"))),
        };
    }

    fn append(&mut self, topic: &OffsetsTopic) -> Result<()> {
        let may_append = self.is_current() && self.partition.takes_appends();
        let (State::Writing(ledger, refused), true) = (&mut self.state, may_append) else {
            return Ok(());
        };
        let topology = topic.metadata.topology();
        let image = Image { topology: &topology, tables: topic.metadata.tables() };
        let next = refused.take().or_else(|| ledger.next_batch(image, topic.clock.unix_millis()));
        let Some(batch) = next else { return Ok(()) };
        let (own, unused) = ((batch.clone(), AppendOrigin::Client), DelayedProduce::new(1));
        if let Err(error) = self.partition.append(own, Acks::None, None, (&unused, 0)) {
            *refused = Some(batch);
            return Err(anyhow!("cannot append: {}", error.name()));
        }
        Ok(())
    }
}

/// Reads the whole log as a consumer does.
async fn replay(topic: Arc<OffsetsTopic>, partition: Arc<Partition>) -> Result<Ledger> {
    let (number, log) = (partition.topic_partition().partition, partition.log());
    let (mut offset, end) = (log.log_start_offset(), log.log_end_offset());
    let mut ledger = Ledger::new(number);
    let client = Client::forwarded(Arc::clone(&topic.forwarder), ClientOptions::default()).await?;
    while offset < end {
        let fetch = client.fetch(OFFSETS_TOPIC, number, offset, Duration::ZERO, READ_BYTES);
        let (fetched, from) = (Box::pin(fetch).await?, offset);
        for (batch, _) in fetched.batches()? {
            ledger.replay(&batch)?;
            offset = batch.header().end_offset();
        }
        ensure!(offset > from, "no records at offset {from}");
        tokio::task::yield_now().await;
    }
    // The former leader may have seen newer commits, and no offset must go back in the topic.
    topic.metadata.catch_up().await?;
    Ok(ledger)
}
