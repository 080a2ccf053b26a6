//! Transactions in whose course a topic may be cloned or deleted.

use std::collections::BTreeMap;

use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest,
};
use strandline_reference::Outcome;

use super::owner::Owner;
use super::records::Producer;
use super::session::TRANSACTION;
use crate::nodes::clients::check;
use crate::simulator::random::{self, one_in};

/// No transaction times out, so its producer always knows the outcome.
const TRANSACTION_TIMEOUT_MS: i32 = 900_000;

impl Owner {
    pub(super) async fn new_producer(&self, transactional_id: Option<StrBytes>) -> Producer {
        let request = InitProducerIdRequest {
            transactional_id: transactional_id.clone(),
            transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
            ..Default::default()
        };
        let attempt = async || {
            let response = match &transactional_id {
                Some(id) => {
                    // A late request would fence the producer.
                    self.session.settle().await;
                    let node = self.session.coordinator(id, TRANSACTION).await?;
                    self.session.send(node, &request, 5).await?
                }
                None => self.session.send(self.world.any_node()?, &request, 5).await?,
            };
            check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
        };
        let (id, epoch) = self.world.persist("InitProducerId", attempt).await;
        Producer { id, epoch, transactional_id, sequences: BTreeMap::new() }
    }

    pub(super) async fn transact(&mut self, name: &str) {
        let id = StrBytes::from(format!("{}writer", self.prefix));
        let mut producer = self.new_producer(Some(id.clone())).await;
        for _ in 0..random::range(1..=2) {
            let batch = self.batch(name, &mut producer, false);
            self.add_partition(&id, &producer, (name, batch.partition)).await;
            self.write_batch(name, &batch).await;
        }
        match random::range(0..8) {
            0 => Box::pin(self.clone_some(name)).await,
            1 => Box::pin(self.delete(name)).await,
            2 => drop(self.make_point().await),
            _ => {}
        }
        // A late AddPartitionsToTxn would begin another transaction.
        self.session.settle().await;
        let (producer_id, producer_epoch, committed) = (producer.id, producer.epoch, !one_in(3));
        tracing::info!(
            "{}: end the transaction in {name}, committed: {committed}",
            self.session.user
        );
        let request =
            EndTxnRequest { transactional_id: id.clone(), producer_id, producer_epoch, committed };
        let end = async || {
            let node = self.session.coordinator(&id, TRANSACTION).await?;
            check(self.session.send(node, &request, 4).await?.error_code)
        };
        self.world.persist("EndTxn", end).await;
        let outcome = if committed { Outcome::Committed } else { Outcome::Aborted };
        let logs = self.reference.live.values_mut().flat_map(|topic| &mut topic.logs);
        logs.for_each(|log| log.decide(0, outcome));
    }

    async fn add_partition(
        &self,
        id: &StrBytes,
        producer: &Producer,
        (name, partition): (&str, i32),
    ) {
        let topic = AddPartitionsToTxnTopic { name: name.into(), partitions: vec![partition] };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.clone(),
            v3_and_below_producer_id: producer.id,
            v3_and_below_producer_epoch: producer.epoch,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        let add = async || {
            let node = self.session.coordinator(id, TRANSACTION).await?;
            let topics = self.session.send(node, &request, 3).await?.results_by_topic_v3_and_below;
            check(topics[0].results_by_partition[0].partition_error_code)
        };
        self.world.persist("AddPartitionsToTxn", add).await;
    }
}
