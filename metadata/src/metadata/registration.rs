//! Registers a broker's process with the cluster.

use std::time::Duration;

use strandline_protocol::codec::{StrBytes, Uuid};
use tokio::time::Instant;

use super::Metadata;
use crate::error::ProposeError;
use crate::level;
use crate::outcome::{Refusal, Reply};
use crate::quorum::Event;
use crate::records::{BrokerListener, RegisterBroker};

/// Pause before a registration is tried again.
const REGISTER_PAUSE: Duration = Duration::from_millis(100);

/// Longer than it takes to fence the former broker of a slot.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// What a broker registers with.
#[derive(Debug, Clone, Default)]
pub struct Registration {
    /// Its rack.
    pub rack: Option<StrBytes>,
    /// Its slot, or empty.
    pub slot: StrBytes,
    /// Where clients reach it.
    pub listeners: Vec<BrokerListener>,
    /// Its journal: another one than before has lost its records.
    pub journal_id: Uuid,
    /// The last durable group that was found in it.
    pub journal_sequence: i64,
    /// Whether records of the journal are damaged.
    pub journal_damaged: bool,
    /// Tells its data directory from copies.
    pub data_directory: Uuid,
}

impl Metadata {
    /// Registers this process start, which takes over from the former one: see
    /// [`RegisterBroker`]. Called again it changes rack and listeners only. It waits for a majority, and for its slot,
    /// as long as necessary.
    ///
    /// # Errors
    /// As [`propose`](Self::propose), but for the time limit.
    pub async fn register(&self, registration: Registration) -> Result<Reply, ProposeError> {
        let options = &self.inner.options;
        let former = self.registered_incarnation();
        let Registration {
            rack,
            slot,
            listeners,
            journal_id,
            journal_sequence,
            journal_damaged,
            data_directory,
        } = registration;
        let mut command = RegisterBroker {
            broker_id: options.broker_id,
            incarnation: options.incarnation,
            former_incarnation: former,
            rack,
            slot,
            listeners,
            level_min: level::RUNNABLE_MIN,
            level_max: level::MAX,
            journal_id,
            journal_damaged,
            data_directory,
            journal_sequence,
            continues: self.raft().incarnations.knows(former),
        };
        loop {
            self.wait_for_slot(&command.slot).await;
            match self.propose(command.clone()).await {
                Err(ProposeError::TimedOut | ProposeError::Refused(Refusal::SlotInUse)) => {
                    tokio::time::sleep(REGISTER_PAUSE).await;
                }
                // A process that was killed on this directory can have its registration applied late.
                Err(ProposeError::Refused(Refusal::StaleIncarnation))
                    if let former = self.registered_incarnation()
                        && former != command.former_incarnation
                        && self.raft().incarnations.knows(former) =>
                {
                    (command.former_incarnation, command.continues) = (former, true);
                }
                Ok(reply) => {
                    self.quorum().handle(Event::Registered(Box::new(command)));
                    // Additional former incarnations in the file do no harm.
                    if let Err(error) = self.raft().incarnations.forget_former() {
                        tracing::debug!(%error, "cannot remove former incarnations from `starts`");
                    }
                    return Ok(reply);
                }
                refused => return refused,
            }
        }
    }

    fn registered_incarnation(&self) -> Uuid {
        self.topology().brokers.get(&self.broker_id()).map_or(Uuid::ZERO, |it| it.incarnation)
    }

    /// Exiting instead would be worse: this node may already have a vote.
    async fn wait_for_slot(&self, slot: &str) {
        let mut since = Instant::now();
        while let Some(holder) = self.topology().slot_holder(self.broker_id(), slot) {
            if since.elapsed() >= WAIT_LOG_INTERVAL {
                since = Instant::now();
                tracing::warn!(
                    "waiting for slot `{slot}`, in which broker {holder} is still alive: give each \
                     broker its own cluster.slot"
                );
            }
            tokio::time::sleep(REGISTER_PAUSE).await;
        }
    }
}
