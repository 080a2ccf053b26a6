//! Requests about transactions.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_metadata::records::{
    AddToTransaction, EndTransaction, InitTransactionalId, TransactionRecord, TransactionTopic,
};
use strandline_metadata::{
    COORDINATOR_SHARDS, Command, Metadata, ProposeError, Refusal, Reply, TransactionState,
};
use strandline_protocol::ErrorCode;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_replica::TransactionMarkers;
use strandline_supervisor::{Phase, Supervisor};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::background_tasks;
use super::options::TransactionOptions;
use super::participation::{
    CONCURRENT_TRANSACTION_TIMEOUT, Participation, TransactionalProducer, transaction_error,
};

/// Transactions whose markers are sent at once.
const CONCURRENT_COMPLETIONS: usize = 256;

/// Coordinates the transactional ids in the shards of this broker, and lets the partitions of this broker take part in
/// any transaction. Clones share their state.
#[derive(Debug, Clone)]
pub struct TransactionCoordinator {
    pub(super) inner: Arc<Inner>,
}

#[derive(Debug)]
pub(super) struct Inner {
    pub(super) broker_id: i32,
    pub(super) options: TransactionOptions,
    pub(super) metadata: Metadata,
    participation: Participation,
    pub(super) markers: TransactionMarkers,
    pub(super) clock: Arc<dyn Clock>,
    /// Transactional ids and decisions whose markers are being sent.
    pub(super) ending: Mutex<HashSet<(StrBytes, i64)>>,
    pub(super) slots: Semaphore,
    pub(super) stopping: CancellationToken,
}

impl TransactionCoordinator {
    /// Resumes what the image has of this broker's shards, and starts tasks that end with the clients.
    pub fn start(
        options: TransactionOptions,
        metadata: Metadata,
        markers: TransactionMarkers,
        clock: Arc<dyn Clock>,
        supervisor: &Supervisor,
    ) -> Self {
        let inner = Arc::new(Inner {
            broker_id: metadata.broker_id(),
            options,
            participation: Participation::new(metadata.clone()),
            metadata,
            markers: markers.clone(),
            clock,
            ending: Mutex::default(),
            slots: Semaphore::new(CONCURRENT_COMPLETIONS),
            stopping: supervisor.stopping(Phase::Clients),
        });
        let coordinator = Self { inner };
        let (phase, this) = (Phase::Clients, || coordinator.clone());
        supervisor.spawn("marker_requests", phase, markers.serve());
        supervisor.spawn(
            "transaction_shards",
            phase,
            background_tasks::resume_owned_shards(this()),
        );
        supervisor.spawn_job(background_tasks::TIMEOUTS, |job| {
            background_tasks::abort_timed_out_transactions(this(), job)
        });
        supervisor.spawn_job(background_tasks::EXPIRATION, |job| {
            background_tasks::expire_transactional_ids(this(), job)
        });
        coordinator
    }

    pub fn options(&self) -> &TransactionOptions {
        &self.inner.options
    }

    pub fn participation(&self) -> &Participation {
        &self.inner.participation
    }

    pub fn markers(&self) -> &TransactionMarkers {
        &self.inner.markers
    }

    /// Id and epoch for the producer of a transactional id. `had` is what it had before, if it claims to be the same. Ends
    /// the open transaction of the former producer.
    ///
    /// # Errors
    /// PRODUCER_FENCED if there is a newer producer; CONCURRENT_TRANSACTIONS if the former transaction takes long to end.
    pub async fn init_producer_id(
        &self,
        transactional_id: &str,
        timeout_ms: i32,
        had: Option<(i64, i16)>,
    ) -> Result<(i64, i16), ErrorCode> {
        let (producer_id, producer_epoch) = had.unwrap_or((-1, -1));
        let (metadata, deadline) =
            (&self.inner.metadata, Instant::now() + CONCURRENT_TRANSACTION_TIMEOUT);
        loop {
            let (shard, shard_epoch) = self.owned(transactional_id)?;
            let command = InitTransactionalId {
                shard,
                shard_epoch,
                transactional_id: transactional_id.into(),
                timeout_ms,
                producer_id,
                producer_epoch,
            };
            match metadata.propose(command).await {
                Err(ProposeError::Refused(Refusal::ConcurrentTransactions)) => {}
                Ok(reply) => return producer(&reply),
                Err(error) => {
                    crate::admission::log_if_limit(metadata, transactional_id, &error);
                    return Err(transaction_error(&error));
                }
            }
            let record = metadata.tables().transaction(transactional_id);
            let is_ongoing = |record: &Arc<TransactionRecord>| {
                record.current_state() == TransactionState::Ongoing
            };
            if let Some(ongoing) = record.filter(is_ongoing) {
                self.fence(&ongoing).await?;
            }
            if !self.inner.participation.wait_until_complete(transactional_id, deadline).await {
                return Err(ErrorCode::ConcurrentTransactions);
            }
        }
    }

    /// Aborts an ongoing transaction whose producer is gone, and gives it an epoch that the producer does not know.
    pub(super) async fn fence(&self, record: &TransactionRecord) -> Result<(), ErrorCode> {
        let producer = TransactionalProducer {
            transactional_id: &record.transactional_id,
            producer_id: record.producer_id,
            epoch: record.producer_epoch,
        };
        let abort = self.decision(producer, false, EndTransaction::FENCES);
        // Once: after a refusal it has ended, and the next one of the producer is not to be aborted.
        match self.inner.metadata.propose(abort).await {
            Ok(_) => self.finish(&record.transactional_id),
            Err(ProposeError::Refused(_)) => {}
            Err(error) => return Err(transaction_error(&error)),
        }
        Ok(())
    }

    /// Adds partitions and a group to the transaction of a producer, as the old protocol asks for it.
    ///
    /// # Errors
    /// Kafka's code; nothing was added.
    pub async fn add(
        &self,
        producer: TransactionalProducer<'_>,
        topics: Vec<TransactionTopic>,
        group_id: Option<StrBytes>,
    ) -> Result<(), ErrorCode> {
        self.owned(producer.transactional_id)?;
        let command = AddToTransaction { topics, group_id, ..producer.addition() };
        let participation = &self.inner.participation;
        let added = participation.propose(producer.transactional_id, || command.clone().into());
        let added = added.await;
        added.map(drop).map_err(|error| transaction_error(&error))
    }

    /// Checks that partitions are part of the ongoing transaction of a producer.
    ///
    /// # Errors
    /// Kafka's code if one is not.
    pub async fn verify(
        &self,
        producer: TransactionalProducer<'_>,
        topics: &[TransactionTopic],
    ) -> Result<(), ErrorCode> {
        self.owned(producer.transactional_id)?;
        let joined = self.inner.participation.join(producer, topics, false).await;
        joined.map_err(|error| match transaction_error(&error) {
            ErrorCode::InvalidTxnState => ErrorCode::TransactionAbortable,
            error => error,
        })
    }

    /// Decides the transaction of a producer. With `next_epoch` (KIP-890) the producer continues
    /// with the id and epoch that are returned, otherwise with its own.
    ///
    /// # Errors
    /// Kafka's code; nothing was decided.
    pub async fn end(
        &self,
        producer: TransactionalProducer<'_>,
        committed: bool,
        next_epoch: bool,
    ) -> Result<(i64, i16), ErrorCode> {
        let epoch_change =
            if next_epoch { EndTransaction::NEXT_EPOCH } else { EndTransaction::KEEPS_EPOCH };
        self.owned(producer.transactional_id)?;
        // A client may begin and abort the next transaction before the last one has all its markers.
        let deadline = Instant::now() + CONCURRENT_TRANSACTION_TIMEOUT;
        if !self.inner.participation.wait_until_complete(producer.transactional_id, deadline).await
        {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let decided = self.decide(producer, committed, epoch_change).await;
        self::producer(&decided.map_err(|error| transaction_error(&error))?)
    }

    async fn decide(
        &self,
        producer: TransactionalProducer<'_>,
        committed: bool,
        epoch_change: i8,
    ) -> Result<Reply, ProposeError> {
        let id = producer.transactional_id;
        let command = || self.decision(producer, committed, epoch_change);
        let decided = self.inner.participation.propose(id, command).await?;
        self.finish(id);
        Ok(decided)
    }

    fn decision(
        &self,
        producer: TransactionalProducer<'_>,
        committed: bool,
        epoch_change: i8,
    ) -> Command {
        let id = producer.transactional_id;
        let (shard, owner) = self.inner.metadata.topology().coordinator(id);
        Command::from(EndTransaction {
            shard,
            shard_epoch: owner.epoch,
            transactional_id: id.into(),
            producer_id: producer.producer_id,
            producer_epoch: producer.epoch,
            committed,
            epoch_change,
        })
    }

    /// A transactional id that this broker coordinates.
    ///
    /// # Errors
    /// NOT_COORDINATOR or TRANSACTIONAL_ID_NOT_FOUND.
    pub fn describe(&self, transactional_id: &str) -> Result<Arc<TransactionRecord>, ErrorCode> {
        self.owned(transactional_id)?;
        let record = self.inner.metadata.tables().transaction(transactional_id);
        record.ok_or(ErrorCode::TransactionalIdNotFound)
    }

    /// The transactional ids that this broker coordinates and `wanted` selects.
    pub fn list(&self, wanted: impl Fn(&TransactionRecord) -> bool) -> Vec<Arc<TransactionRecord>> {
        let tables = self.inner.metadata.tables();
        let owned = self.owned_shards().into_iter();
        owned.flat_map(|(shard, _)| tables.transactions_of_shard(shard, &wanted)).collect()
    }

    /// Cluster time in milliseconds since 1970, for the age of a transaction.
    pub fn now_ms(&self) -> i64 {
        self.inner.clock.unix_millis().max(self.inner.metadata.cluster_time_ms())
    }

    /// Shard and epoch of a transactional id of this broker.
    ///
    /// # Errors
    /// NOT_COORDINATOR when another broker owns it.
    pub(super) fn owned(&self, transactional_id: &str) -> Result<(i32, i32), ErrorCode> {
        let (shard, owner) = self.inner.metadata.topology().coordinator(transactional_id);
        let is_own = owner.broker_id == self.inner.broker_id && self.answers();
        is_own.then_some((shard, owner.epoch)).ok_or(ErrorCode::NotCoordinator)
    }

    /// A broker that is cut off does not know whether another one has taken over.
    fn answers(&self) -> bool {
        !self.inner.stopping.is_cancelled() && self.inner.metadata.may_coordinate()
    }

    /// The shards of this broker with their epochs.
    pub(super) fn owned_shards(&self) -> Vec<(i32, i32)> {
        if !self.answers() {
            return Vec::new();
        }
        let topology = self.inner.metadata.topology();
        let shards = (0..COORDINATOR_SHARDS).zip(topology.shards.iter());
        let own = shards.filter(|(_, owner)| owner.broker_id == self.inner.broker_id);
        own.filter_map(|(number, owner)| Some((i32::try_from(number).ok()?, owner.epoch))).collect()
    }
}

fn producer(reply: &Reply) -> Result<(i64, i16), ErrorCode> {
    match reply {
        Reply::Producer { producer_id, epoch } => Ok((*producer_id, *epoch)),
        _ => Err(ErrorCode::UnknownServerError),
    }
}
