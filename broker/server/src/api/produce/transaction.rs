//! The transaction that the batches of a request belong to.
//!
//! The log accepts the first batch of a transaction only with proof that the transaction is ongoing
//! and includes the partition (I16). This broker's image usually provides it. If not, the metadata
//! group is asked: it either adds all partitions of the request at once (KIP-890, from version 12),
//! or reports whether the producer has added them.

use strandline_coordinator::transaction::TransactionalProducer;
use strandline_metadata::records::TransactionTopic;
use strandline_metadata::{ProposeError, Refusal};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::ProduceRequest;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::Operation;

use super::IDS_FROM;
use crate::api::topic_ref::TopicRef;
use crate::api::{Broker, RequestContext};

/// First version in which producing adds a partition to the transaction.
const ADDS_PARTITIONS: i16 = 12;

/// First version whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE: i16 = 11;

/// What a request says of its transaction.
#[derive(Debug)]
pub(super) struct Transaction {
    /// Key of the transactional id in the metadata.
    id: String,
    version: i16,
    /// All partitions of the request that this broker leads.
    topics: Vec<TransactionTopic>,
}

impl Transaction {
    /// `None` without a transactional id.
    pub(super) fn of_request(
        broker: &Broker,
        context: &RequestContext,
        request: &ProduceRequest,
    ) -> Option<Self> {
        let id = request.transactional_id.as_ref()?;
        let id = broker.namespace.group_key(&context.tenant, id).into_owned();
        let led = |name: &StrBytes, id, partitions: &mut dyn Iterator<Item = i32>| {
            let named = TopicRef::new(context, IDS_FROM, name, id);
            let topic_id = named.resolve(broker, context, Operation::Write).ok()?.id;
            let leads = |partition: &i32| {
                broker.leading(&TopicPartition { topic_id, partition: *partition }).is_ok()
            };
            Some(TransactionTopic { topic_id, partitions: partitions.filter(leads).collect() })
        };
        let topics = request.topic_data.iter().filter_map(|topic| {
            let mut partitions = topic.partition_data.iter().map(|data| data.index);
            led(&topic.name, topic.topic_id, &mut partitions)
        });
        Some(Self { id, version: context.api_version, topics: topics.collect() })
    }

    fn participant(&self, (producer_id, epoch): (i64, i16)) -> TransactionalProducer<'_> {
        TransactionalProducer { transactional_id: &self.id, producer_id, epoch }
    }

    /// Whether each transaction has an epoch of its own, with sequences from 0 (KIP-890).
    pub(super) fn begins_at_zero(&self) -> bool {
        self.version >= ADDS_PARTITIONS
    }

    /// The proof for a partition, if this broker's image has it.
    pub(super) fn shown(
        &self,
        broker: &Broker,
        producer: (i64, i16),
        tp: &TopicPartition,
    ) -> Option<i64> {
        broker.transactions.participation().ongoing_at(self.participant(producer), tp)
    }

    /// Asks the metadata group for it.
    ///
    /// # Errors
    /// Kafka's code if the producer has no transaction with the partition.
    pub(super) async fn join(
        &self,
        broker: &Broker,
        producer: (i64, i16),
        tp: &TopicPartition,
    ) -> Result<i64, ErrorCode> {
        let adds = self.version >= ADDS_PARTITIONS;
        let one = [TransactionTopic { topic_id: tp.topic_id, partitions: vec![tp.partition] }];
        let has_it = |topic: &TransactionTopic| {
            topic.topic_id == tp.topic_id && topic.partitions.contains(&tp.partition)
        };
        // A partition that this broker leads only since the request came is not among them.
        let topics = if adds && self.topics.iter().any(has_it) { &self.topics[..] } else { &one };
        let participation = broker.transactions.participation();
        let joined = participation.join(self.participant(producer), topics, adds).await;
        joined.map_err(|error| self.error_code(&error))?;
        // Decided in between.
        let ended = ProposeError::Refused(Refusal::InvalidTransactionState);
        self.shown(broker, producer, tp).ok_or_else(|| self.error_code(&ended))
    }

    fn error_code(&self, error: &ProposeError) -> ErrorCode {
        match error {
            ProposeError::Refused(Refusal::ProducerFenced) => ErrorCode::InvalidProducerEpoch,
            ProposeError::Refused(Refusal::InvalidProducerIdMapping) => {
                ErrorCode::InvalidProducerIdMapping
            }
            ProposeError::Refused(Refusal::InvalidTransactionState) => match self.version {
                ABORTABLE.. => ErrorCode::TransactionAbortable,
                _ => ErrorCode::InvalidTxnState,
            },
            ProposeError::Refused(Refusal::ConcurrentTransactions)
                if self.version >= ADDS_PARTITIONS =>
            {
                ErrorCode::ConcurrentTransactions
            }
            // Clients of all versions try again, without new metadata.
            _ => ErrorCode::NotEnoughReplicas,
        }
    }
}
