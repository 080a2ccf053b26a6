//! Transactional producers, of both protocols. They commit, abort and abandon transactions, some
//! with offsets, and start again after any error that a real client does not retry.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use strandline_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest,
    TxnOffsetCommitRequest,
};
use tokio::time::sleep;

use super::producers::{INIT_VERSION, Identity, PRODUCE_VERSION};
use super::{Clients, Session, To, check, final_refusal};
use crate::nodes::ledger::Transaction;
use crate::nodes::plan::Place;
use crate::simulator::random::{self, millis, one_in, pick};

/// Each is also the group of its offsets, whose metadata is the number of their transaction.
pub(super) const IDS: [&str; 2] = ["writer-a", "writer-b"];

const ATTEMPTS_MAX: u32 = 15;

struct Producer<'a> {
    clients: &'a Clients,
    session: &'a Session,
    id: &'static str,
    identity: Identity,
    /// 1 if every transaction has an epoch of its own (KIP-890). It is added to the versions.
    protocol: i16,
    sequences: BTreeMap<Place, i32>,
}

pub(super) async fn transact(clients: Clients, id: &'static str) {
    let session = clients.connect().await;
    loop {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: pick(&[5_000, 20_000]),
            ..Default::default()
        };
        let initialize = || async {
            let response = session.send(To::Transaction(id), &request, INIT_VERSION).await?;
            check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
        };
        let identity = session.persist("InitProducerId", initialize).await;
        let (protocol, sequences) = (random::range(0..=1), BTreeMap::new());
        let mut producer =
            Producer { clients: &clients, session: &session, id, identity, protocol, sequences };
        loop {
            clients.pause_writer().await;
            let number = clients.ledger.lock().transactions.len();
            clients.ledger.lock().transactions.push(Transaction::Open);
            if let Err(error) = producer.run(number).await {
                tracing::debug!("transaction {number} has failed: {error:#}");
                let mut ledger = clients.ledger.lock();
                if ledger.transactions[number] == Transaction::Open {
                    ledger.decide(number, false);
                }
                break;
            }
        }
    }
}

impl Producer<'_> {
    async fn retry<T, F: Future<Output = Result<T>>>(&self, attempt: impl Fn() -> F) -> Result<T> {
        for _ in 0..ATTEMPTS_MAX {
            match attempt().await {
                Err(error) if final_refusal(&error).is_none() => self.session.recover(&error).await,
                result => return result,
            }
        }
        bail!("too many attempts")
    }

    async fn run(&mut self, number: usize) -> Result<()> {
        for _ in 0..random::range(1..=3) {
            self.write(pick(&self.clients.plan.places()), number).await?;
        }
        let has_offsets = one_in(2);
        if has_offsets {
            self.add_offsets(number).await?;
        }
        sleep(millis(0..pick(&[10, 10, 1_000, 1_000, 8_000]))).await;
        if one_in(20) {
            bail!("its producer has crashed");
        }
        let committed = !one_in(4);
        if committed && self.clients.ledger.lock().transactions[number] == Transaction::Open {
            self.clients.ledger.lock().transactions[number] = Transaction::Committing;
        }
        let (producer_id, producer_epoch) = self.identity;
        let request = EndTxnRequest {
            transactional_id: self.id.into(),
            producer_id,
            producer_epoch,
            committed,
        };
        let end = || async {
            let response =
                self.session.send(To::Transaction(self.id), &request, 4 + self.protocol).await?;
            check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
        };
        let next = self.retry(end).await?;
        tracing::debug!("transaction {number} has ended, committed: {committed}");
        let mut ledger = self.clients.ledger.lock();
        ledger.decide(number, committed);
        if committed && has_offsets {
            ledger.transactional_offsets.insert(self.id, number);
        }
        if self.protocol == 1 {
            self.identity = next;
            self.sequences.clear();
        }
        Ok(())
    }

    async fn write(&mut self, place: Place, number: usize) -> Result<()> {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.into(),
            v3_and_below_producer_id: self.identity.0,
            v3_and_below_producer_epoch: self.identity.1,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: place.0.into(),
                partitions: vec![place.1],
            }],
            ..Default::default()
        };
        let add = || async {
            let response = self.session.send(To::Transaction(self.id), &request, 3).await?;
            check(
                response.results_by_topic_v3_and_below[0].results_by_partition[0]
                    .partition_error_code,
            )
        };
        if self.protocol == 0 {
            self.retry(add).await?;
        }
        let sequence = self.sequences.entry(place).or_default();
        let batch = self.clients.batch(place, self.identity, sequence, Some(number));
        let version = PRODUCE_VERSION + self.protocol;
        self.retry(|| self.clients.produce(self.session, &batch, Some(self.id), version)).await
    }

    async fn add_offsets(&self, number: usize) -> Result<()> {
        let (producer_id, producer_epoch) = self.identity;
        let (transactional_id, group_id) = (self.id.into(), self.id.into());
        let request =
            AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id };
        let add = || async {
            check(self.session.send(To::Transaction(self.id), &request, 3).await?.error_code)
        };
        if self.protocol == 0 {
            self.retry(add).await?;
        }
        let committed_metadata = Some(number.to_string().into());
        let partitions =
            vec![TxnOffsetCommitRequestPartition { committed_metadata, ..Default::default() }];
        let name = self.clients.plan.topics[0].name.into();
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.into(),
            group_id: self.id.into(),
            producer_id,
            producer_epoch,
            topics: vec![TxnOffsetCommitRequestTopic { name, partitions, ..Default::default() }],
            ..Default::default()
        };
        let commit = || async {
            let response =
                self.session.send(To::Group(self.id), &request, 4 + self.protocol).await?;
            check(response.topics[0].partitions[0].error_code)
        };
        self.retry(commit).await
    }
}
