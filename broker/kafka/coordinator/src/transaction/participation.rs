//! Adds partitions and groups to transactions, regardless of which broker coordinates them.

use strandline_metadata::records::{AddToTransaction, TransactionRecord, TransactionTopic};
use strandline_metadata::{Command, Metadata, ProposeError, Refusal, Reply};
use strandline_protocol::{ErrorCode, TopicPartition};
use tokio::time::{Duration, Instant};

/// How long a request waits for the transaction before to end. Clients try again after it.
pub(super) const CONCURRENT_TRANSACTION_TIMEOUT: Duration = Duration::from_secs(1);

/// A producer in a transaction, as it names itself.
#[derive(Debug, Clone, Copy)]
pub struct TransactionalProducer<'a> {
    pub transactional_id: &'a str,
    pub producer_id: i64,
    pub epoch: i16,
}

impl TransactionalProducer<'_> {
    fn is_current(self, record: &TransactionRecord) -> bool {
        (record.producer_id, record.producer_epoch) == (self.producer_id, self.epoch)
    }

    pub(super) fn addition(self) -> AddToTransaction {
        AddToTransaction {
            transactional_id: self.transactional_id.into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            ..AddToTransaction::default()
        }
    }
}

/// The transactions of the cluster as partitions and groups of this broker see them.
#[derive(Debug, Clone)]
pub struct Participation {
    metadata: Metadata,
}

impl Participation {
    pub(crate) fn new(metadata: Metadata) -> Self {
        Self { metadata }
    }

    /// The metadata index at which the transaction of a producer was ongoing with a partition, which the partition's log
    /// takes as proof (I16). `None` if this broker's image does not show it.
    pub fn ongoing_at(
        &self,
        producer: TransactionalProducer<'_>,
        tp: &TopicPartition,
    ) -> Option<i64> {
        // Before the table: what that shows is at least as new.
        let index = self.metadata.applied_index();
        let record = self.metadata.tables().transaction(producer.transactional_id)?;
        let includes = record.includes(&tp.topic_id, tp.partition);
        let index = i64::try_from(index).unwrap_or(i64::MAX);
        (includes && producer.is_current(&record)).then_some(index)
    }

    /// Asks the metadata group whether the transaction of a producer includes partitions, or adds them if `adds`. This
    /// broker's image shows the transaction afterwards.
    ///
    /// # Errors
    /// If the producer has no such transaction.
    pub async fn join(
        &self,
        producer: TransactionalProducer<'_>,
        topics: &[TransactionTopic],
        adds: bool,
    ) -> Result<(), ProposeError> {
        let command = || {
            let topics = topics.to_vec();
            AddToTransaction { topics, verify_only: !adds, ..producer.addition() }.into()
        };
        self.propose(producer.transactional_id, command).await.map(drop)
    }

    /// Proposes a command about a transactional id, again when its former transaction has ended.
    pub(crate) async fn propose(
        &self,
        transactional_id: &str,
        command: impl Fn() -> Command,
    ) -> Result<Reply, ProposeError> {
        let deadline = Instant::now() + CONCURRENT_TRANSACTION_TIMEOUT;
        loop {
            let proposed = self.metadata.propose(command()).await;
            let is_concurrent =
                proposed == Err(ProposeError::Refused(Refusal::ConcurrentTransactions));
            if !is_concurrent
                || Instant::now() >= deadline
                || !self.wait_until_complete(transactional_id, deadline).await
            {
                return proposed;
            }
        }
    }

    /// Waits until a decided transaction has all its markers; false if the deadline comes before.
    pub(super) async fn wait_until_complete(
        &self,
        transactional_id: &str,
        deadline: Instant,
    ) -> bool {
        loop {
            let index = self.metadata.applied_index();
            let record = self.metadata.tables().transaction(transactional_id);
            if !record.is_some_and(|record| record.current_state().is_prepared()) {
                return true;
            }
            if tokio::time::timeout_at(deadline, self.metadata.wait_until_newer(index))
                .await
                .is_err()
            {
                return false;
            }
        }
    }
}

/// Kafka's code for a failed proposal about a transaction.
pub(crate) fn transaction_error(error: &ProposeError) -> ErrorCode {
    match error {
        ProposeError::Refused(
            refusal @ (Refusal::NotCoordinator
            | Refusal::InvalidProducerIdMapping
            | Refusal::ProducerFenced
            | Refusal::ConcurrentTransactions
            | Refusal::InvalidTransactionState
            | Refusal::UnknownTopic
            | Refusal::UnknownMemberId
            | Refusal::IllegalGeneration
            | Refusal::StaleMemberEpoch),
        ) => refusal.error_code(),
        ProposeError::Refused(_) | ProposeError::TooLarge { .. } => {
            crate::admission::limit_error(error).unwrap_or(ErrorCode::UnknownServerError)
        }
        // Clients look for the coordinator again.
        _ => ErrorCode::CoordinatorNotAvailable,
    }
}
