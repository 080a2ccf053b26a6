//! Sends the rounds of `produce` one after the other, which keeps the order in each partition.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use futures::future::join_all;
use strandline_client::{Client, ClientError};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::InitProducerIdRequest;
use tokio::time::Instant;

use super::batcher::Round;
use super::explained;
use crate::arguments::{Acks, Produce};
use crate::expiry::Expiry;
use crate::progress::Progress;

/// How long an idempotent producer repeats a batch: well beyond the election of a new leader.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Later versions are of the protocol in which every transaction has its own epoch (KIP-890).
const INIT_VERSION: i16 = 4;

#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) written: u64,
    /// The records of batches that were neither acknowledged nor refused.
    pub(super) unanswered: u64,
    pub(super) left_out: u64,
    pub(super) expiry: Expiry,
}

pub(super) struct Sender<'a> {
    client: &'a Client,
    arguments: &'a Produce,
    /// The producer id and epoch. A short input goes without, because every partition would remember
    /// them for a day.
    producer: Option<(i64, i16)>,
    sequences: HashMap<i32, i32>,
    tally: Tally,
    progress: Progress,
}

impl<'a> Sender<'a> {
    pub(super) fn new(
        client: &'a Client,
        arguments: &'a Produce,
        expiry: Expiry,
        progress: Progress,
    ) -> Self {
        let tally = Tally { expiry, ..Tally::default() };
        Self { client, arguments, producer: None, sequences: HashMap::new(), tally, progress }
    }

    pub(super) fn finish(self) -> Tally {
        self.tally
    }

    pub(super) async fn send(&mut self, round: Round) -> Result<()> {
        if round.is_full && self.producer.is_none() && self.arguments.acks == Acks::All {
            self.producer = self.identify().await;
        }
        let mut batches = Vec::new();
        for (partition, mut batch) in round.batches {
            let count = batch.records_count();
            if let Some((id, epoch)) = self.producer {
                let sequence = self.sequences.entry(partition).or_default();
                batch = batch.producer(id, epoch, *sequence);
                *sequence = sequence.wrapping_add(count) & i32::MAX;
            }
            batches.push((partition, batch.build()?, u64::from(count.unsigned_abs())));
        }
        self.tally.unanswered = batches.iter().map(|(.., count)| count).sum();
        let sending = batches.iter().map(|(partition, batch, _)| self.deliver(*partition, batch));
        let (results, mut outcome) = (join_all(sending).await, Ok(()));
        for (result, (.., count)) in results.into_iter().zip(batches) {
            if result.is_ok() {
                self.tally.written += count;
                self.progress.add(count);
            }
            if result.as_ref().err().is_none_or(is_refusal) {
                self.tally.unanswered -= count;
            }
            outcome = outcome.and(result);
        }
        outcome
            .map_err(|error| explained(error, &self.arguments.topic))
            .with_context(|| format!("{} or a later one", round.place))?;
        (self.tally.left_out, self.tally.expiry) = (round.left_out, round.expiry);
        Ok(())
    }

    /// `None` if the cluster gives this user no producer id.
    async fn identify(&self) -> Option<(i64, i16)> {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let broker = self.client.any().await.ok()?;
        let version = broker.version::<InitProducerIdRequest>().ok()?.min(INIT_VERSION);
        let answer = broker.request_at(&request, version).await.ok()?;
        (answer.error_code == 0).then_some((answer.producer_id, answer.producer_epoch))
    }

    async fn deliver(&self, partition: i32, batch: &Bytes) -> Result<(), ClientError> {
        let (Produce { topic, acks, .. }, deadline) =
            (self.arguments, Instant::now() + DELIVERY_TIMEOUT);
        loop {
            match self.client.produce_with_acks(topic, partition, batch.clone(), acks.code()).await
            {
                Err(error)
                    if (error.is_retriable() || matches!(error, ClientError::Timeout { .. }))
                        && self.producer.is_some()
                        && Instant::now() < deadline => {}
                sent => return sent.map(drop),
            }
        }
    }
}

/// Whether the broker has certainly not stored the batch.
fn is_refusal(error: &ClientError) -> bool {
    matches!(error, ClientError::Kafka { code, .. } if !ErrorCode::from_code(*code).is_retriable())
}
