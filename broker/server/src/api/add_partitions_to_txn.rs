//! Kafka API: AddPartitionsToTxn. Makes partitions part of a transaction before a producer of the old protocol writes to
//! them.
//!
//! Either all partitions of a transaction are added or none: if one is rejected, the others get
//! OPERATION_NOT_ATTEMPTED. Versions 4 and later carry several transactions and come only from
//! brokers: a principal that may act as a broker needs no other permission.

use std::sync::Arc;

use strandline_coordinator::transaction::TransactionalProducer;
use strandline_metadata::records::TransactionTopic;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use strandline_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use strandline_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization, transactional_id};

/// First version with several transactions.
const BATCHED: i16 = 4;

/// First version whose clients know PRODUCER_FENCED.
const PRODUCER_FENCED: i16 = 2;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AddPartitionsToTxnRequest,
) -> AddPartitionsToTxnResponse {
    if context.api_version < BATCHED {
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        };
        return AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: add(broker, context, &transaction).await,
            ..AddPartitionsToTxnResponse::default()
        };
    }
    let cluster = Resource::CLUSTER;
    if let Err(error) = authorization::require(broker, context, Operation::ClusterAction, cluster) {
        let error_code = error.code();
        return AddPartitionsToTxnResponse { error_code, ..AddPartitionsToTxnResponse::default() };
    }
    let mut results = Vec::with_capacity(request.transactions.len());
    for transaction in request.transactions {
        results.push(AddPartitionsToTxnResult {
            topic_results: add(broker, context, &transaction).await,
            transactional_id: transaction.transactional_id,
        });
    }
    AddPartitionsToTxnResponse {
        results_by_transaction: results,
        ..AddPartitionsToTxnResponse::default()
    }
}

async fn add(
    broker: &Arc<Broker>,
    context: &RequestContext,
    transaction: &AddPartitionsToTxnTransaction,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let refused = |error| results(&transaction.topics, |_, _| error);
    let id = match context.api_version {
        BATCHED.. => transactional_id::key(broker, context, &transaction.transactional_id),
        _ => transactional_id::require(broker, context, &transaction.transactional_id),
    };
    let id = match id {
        Ok(id) => id,
        Err(error) => return refused(error),
    };
    let found = find(broker, context, &transaction.topics);
    if found.iter().any(Result::is_err) {
        return results(&transaction.topics, |topic, partition| match &found[topic] {
            Err(errors) if !errors[partition].is_none() => errors[partition],
            _ => ErrorCode::OperationNotAttempted,
        });
    }
    let topics = found.into_iter().flatten().collect::<Vec<_>>();
    let producer = TransactionalProducer {
        transactional_id: &id,
        producer_id: transaction.producer_id,
        epoch: transaction.producer_epoch,
    };
    if transaction.verify_only {
        return verify(broker, producer, &topics, &transaction.topics).await;
    }
    let added = broker.transactions.add(producer, topics, None).await;
    let error = added.err().unwrap_or(ErrorCode::None);
    refused(transactional_id::down_mapped(context.api_version, PRODUCER_FENCED, error))
}

/// Whether each partition is part of the transaction.
async fn verify(
    broker: &Broker,
    producer: TransactionalProducer<'_>,
    topics: &[TransactionTopic],
    asked: &[AddPartitionsToTxnTopic],
) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut errors = Vec::with_capacity(topics.len());
    for topic in topics {
        let mut of_topic = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let one = TransactionTopic { topic_id: topic.topic_id, partitions: vec![*partition] };
            let verified = broker.transactions.verify(producer, &[one]).await;
            of_topic.push(verified.err().unwrap_or(ErrorCode::None));
        }
        errors.push(of_topic);
    }
    results(asked, |topic, partition| errors[topic][partition])
}

/// The topics with their ids, or an error for each partition of a topic.
fn find(
    broker: &Broker,
    context: &RequestContext,
    topics: &[AddPartitionsToTxnTopic],
) -> Vec<Result<TransactionTopic, Vec<ErrorCode>>> {
    let find = |topic: &AddPartitionsToTxnTopic| {
        let named = TopicRef::Name(topic.name.clone());
        let found = match context.api_version {
            BATCHED.. => named.find(broker, context),
            _ => named.resolve(broker, context, Operation::Write),
        };
        let found = found.map_err(|error| vec![error; topic.partitions.len()])?;
        let error = |partition: &i32| match found.partition(*partition) {
            Some(_) => ErrorCode::None,
            None => ErrorCode::UnknownTopicOrPartition,
        };
        let errors: Vec<_> = topic.partitions.iter().map(error).collect();
        if errors.iter().all(|error| error.is_none()) {
            Ok(TransactionTopic { topic_id: found.id, partitions: topic.partitions.clone() })
        } else {
            Err(errors)
        }
    };
    topics.iter().map(find).collect()
}

/// One result per partition; `error` gets the positions of topic and partition in the request.
fn results(
    topics: &[AddPartitionsToTxnTopic],
    error: impl Fn(usize, usize) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let of_topic = |(at, topic): (usize, &AddPartitionsToTxnTopic)| {
        let partitions = topic.partitions.iter().enumerate();
        AddPartitionsToTxnTopicResult {
            name: StrBytes::clone(&topic.name),
            results_by_partition: partitions
                .map(|(number, partition)| AddPartitionsToTxnPartitionResult {
                    partition_index: *partition,
                    partition_error_code: error(at, number).code(),
                })
                .collect(),
        }
    };
    topics.iter().enumerate().map(of_topic).collect()
}
