//! Transactional producers, of both protocols. They commit, abort and abandon transactions, some
//! with offsets. A producer that was replaced continues as a zombie, and must achieve nothing.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use strandline_protocol::ErrorCode::{
    self, InvalidProducerEpoch, InvalidTxnState, ProducerFenced, TransactionAbortable,
};
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use strandline_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest,
    TxnOffsetCommitRequest,
};
use tokio::time::sleep;

use super::offsets::Membership;
use super::producers::{INIT_VERSION, Identity, PRODUCE_VERSION};
use super::{
    Clients, Session, To, check, expect_refusal, expect_retriable_or, final_refusal, refusal,
};
use crate::nodes::ledger::Transaction;
use crate::nodes::plan::Place;
use crate::simulator::process::now;
use crate::simulator::random::{self, millis, one_in, pick};
use crate::simulator::trace::fail;

/// Each is also the group of its offsets, whose metadata is the number of their transaction.
pub(super) const IDS: [&str; 2] = ["writer-a", "writer-b"];

const ATTEMPTS_MAX: u32 = 15;

/// What a producer may get once the coordinator has aborted its transaction.
const FENCED: [ErrorCode; 4] =
    [ProducerFenced, InvalidProducerEpoch, InvalidTxnState, TransactionAbortable];

struct Producer<'a> {
    clients: &'a Clients,
    session: &'a Session,
    id: &'static str,
    identity: Identity,
    timeout: Duration,
    /// 1 if every transaction has an epoch of its own (KIP-890). It is added to the versions.
    protocol: i16,
    sequences: BTreeMap<Place, i32>,
    /// Where its last transaction wrote last, with which identity, and the next sequence there.
    last_batch: Option<(Place, Identity, i32)>,
    /// Whether one of its requests may still arrive.
    has_unanswered: AtomicBool,
    /// Whether that may be an InitProducerId, which would fence it.
    may_be_replaced: bool,
}

pub(super) async fn transact(clients: Clients, id: &'static str) {
    let (session, worker) = (clients.connect_unreliably().await, clients.worker("a transaction"));
    let mut former: Option<Producer<'_>> = None;
    loop {
        let mut producer = Producer::start(&clients, &session, id).await;
        producer.may_be_replaced |= former.as_ref().is_some_and(|it| it.may_be_replaced);
        loop {
            clients.pause_writer().await;
            let (number, began) = (clients.ledger.lock().transactions.len(), now());
            clients.ledger.lock().transactions.push(Transaction::Open);
            match producer.run(number, former.take()).await {
                Ok(true) => worker.finish(),
                Ok(false) => {}
                Err(error) => break producer.give_up(number, began, &error),
            }
            // In the older protocol, a late request would act on the next transaction.
            if producer.protocol == 0 && producer.has_unanswered.load(Ordering::Relaxed) {
                break;
            }
        }
        former = Some(producer);
        // Until then, only its timeout ends an abandoned transaction.
        clients.pause_writer().await;
        if clients.misbehaves(2) {
            sleep(millis(0..15_000)).await;
        }
    }
}

impl<'a> Producer<'a> {
    async fn start(clients: &'a Clients, session: &'a Session, id: &'static str) -> Self {
        let timeout_ms = pick(&[5_000, 20_000]);
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: timeout_ms,
            ..Default::default()
        };
        let has_unanswered = AtomicBool::new(false);
        let initialize = || async {
            let response = session.send(To::Transaction(id), &request, INIT_VERSION).await;
            let code = response.as_ref().map(|it| ErrorCode::from_code(it.error_code));
            let is_definite =
                matches!(code, Ok(ErrorCode::None | ErrorCode::ConcurrentTransactions));
            has_unanswered.fetch_or(!is_definite, Ordering::Relaxed);
            let response = response?;
            check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
        };
        Self {
            clients,
            session,
            id,
            identity: session.persist("InitProducerId", initialize).await,
            timeout: Duration::from_millis(timeout_ms.unsigned_abs().into()),
            protocol: random::range(0..=1),
            sequences: BTreeMap::new(),
            last_batch: None,
            may_be_replaced: has_unanswered.swap(false, Ordering::Relaxed),
            has_unanswered,
        }
    }

    fn give_up(&self, number: usize, began: Duration, error: &anyhow::Error) {
        tracing::debug!("transaction {number} has failed: {error:#}");
        let mut ledger = self.clients.ledger.lock();
        let may_be_fenced =
            now() >= began + self.timeout || self.may_be_replaced || ledger.clock_errors.exist();
        let allowed = if may_be_fenced { &FENCED[..] } else { &[] };
        expect_retriable_or(allowed, format_args!("transaction {number}"), error);
        if ledger.transactions[number] == Transaction::Open {
            ledger.decide(number, false);
        }
    }

    async fn retry<T, F: Future<Output = Result<T>>>(&self, attempt: impl Fn() -> F) -> Result<T> {
        for _ in 0..ATTEMPTS_MAX {
            match attempt().await {
                Err(error) if final_refusal(&error).is_none() => {
                    let is_definite = refusal(&error) == Some(ErrorCode::ConcurrentTransactions);
                    self.has_unanswered.fetch_or(!is_definite, Ordering::Relaxed);
                    self.session.recover(&error).await;
                }
                result => return result,
            }
        }
        bail!("too many attempts")
    }

    /// Returns whether it has committed.
    async fn run(&mut self, number: usize, zombie: Option<Producer<'_>>) -> Result<bool> {
        let mut last_place = pick(&self.clients.plan.places());
        self.write(last_place, number).await?;
        match zombie {
            Some(zombie) => zombie.haunt(last_place, number).await,
            None => self.continue_last_transaction(last_place, number).await?,
        }
        for _ in 0..random::range(0..=2) {
            last_place = pick(&self.clients.plan.places());
            self.write(last_place, number).await?;
        }
        if one_in(2) {
            self.add_offsets(self.id, 0, number).await?;
            self.clients.ledger.lock().pending_offsets.insert(number, self.id);
        }
        if self.clients.misbehaves(1) {
            sleep(millis(0..pick(&[10, 10, 1_000, 1_000, 8_000]))).await;
        }
        if self.clients.misbehaves(12) || (self.clients.is_ending() && self.timeout.as_secs() < 10)
        {
            bail!("its producer has crashed");
        }
        let overtaken = if one_in(4) { self.overtake_offsets(number).await? } else { None };
        let committed = !one_in(4);
        if committed && self.clients.ledger.lock().transactions[number] == Transaction::Open {
            self.clients.ledger.lock().transactions[number] = Transaction::Committing;
        }
        let next = self.retry(|| self.end(self.identity, committed)).await?;
        self.session.note("transactions ended");
        tracing::debug!("transaction {number} has ended, committed: {committed}");
        self.clients.ledger.lock().decide(number, committed);
        if let Some((group, offset)) = overtaken
            && let Ok(found) = self.session.committed(group).await
            && found.get(&0).is_some_and(|it| it.0 == offset)
        {
            fail(format_args!("transaction {number} has replaced a later commit of {group}"));
        }
        self.last_batch = Some((last_place, self.identity, self.sequences[&last_place]));
        if self.protocol == 1 {
            self.identity = next;
            // The new epoch fences its late requests.
            self.has_unanswered.store(false, Ordering::Relaxed);
            self.sequences.clear();
        }
        Ok(committed)
    }

    /// Adds an offset, and then commits a later one outside the transaction. Returns the group and
    /// the first offset, if it is certain that they have arrived in this order.
    async fn overtake_offsets(&self, number: usize) -> Result<Option<(&'static str, i64)>> {
        let (group, offset) =
            (if self.id == IDS[0] { "shared-a" } else { "shared-b" }, 2 * i64::try_from(number)?);
        self.add_offsets(group, offset, number).await?;
        let positions = [((self.clients.plan.topics[0].name, 0), offset + 1)].into();
        let outsider = Membership { group, epoch: -1, positions, ..Membership::default() };
        let is_committed = outsider.send_commit(self.session).await.is_ok();
        Ok((is_committed && !self.has_unanswered.load(Ordering::Relaxed))
            .then_some((group, offset)))
    }

    /// I16: the last transaction has its markers, since the next one has written to `joined`. One
    /// more batch of it must not begin a transaction that the coordinator does not know.
    async fn continue_last_transaction(&mut self, joined: Place, number: usize) -> Result<()> {
        let last = self.last_batch.take().filter(|it| self.protocol == 1 || it.0 != joined);
        let Some((place, identity, mut sequence)) = last.filter(|_| self.clients.misbehaves(4))
        else {
            return Ok(());
        };
        if self.protocol == 1 && one_in(2) {
            let ended = self.end(identity, one_in(2)).await;
            expect_refusal(format_args!("an EndTxn of the last transaction"), &ended);
            return Ok(());
        }
        let batch = self.clients.batch(place, identity, &mut sequence, Some(number));
        let version = PRODUCE_VERSION + self.protocol;
        let is_refused =
            self.clients.produce_in_vain(self.session, &batch, Some(self.id), version).await;
        ensure!(
            is_refused || self.protocol == 1,
            "the batch may arrive when its partition has joined"
        );
        Ok(())
    }

    /// Continues although its successor has begun the transaction `number` in `place`.
    async fn haunt(mut self, place: Place, number: usize) {
        let result = match random::range(0..4) {
            0 => self.end(self.identity, one_in(2)).await.map(drop),
            1 => self.add_offsets(self.id, 0, number).await,
            choice => {
                let place = if choice == 2 { place } else { pick(&self.clients.plan.places()) };
                let sequence = self.sequences.entry(place).or_default();
                let batch = self.clients.batch(place, self.identity, sequence, Some(number));
                let version = PRODUCE_VERSION + self.protocol;
                self.clients.produce_in_vain(self.session, &batch, Some(self.id), version).await;
                return;
            }
        };
        expect_refusal(
            format_args!("a request of the fenced producer {:?}", self.identity),
            &result,
        );
    }

    /// Returns the identity for the next transaction.
    async fn end(
        &self,
        (producer_id, producer_epoch): Identity,
        committed: bool,
    ) -> Result<Identity> {
        let request = EndTxnRequest {
            transactional_id: self.id.into(),
            producer_id,
            producer_epoch,
            committed,
        };
        let response =
            self.session.send(To::Transaction(self.id), &request, 4 + self.protocol).await?;
        check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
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

    async fn add_offsets(&self, group: &str, committed_offset: i64, number: usize) -> Result<()> {
        let (producer_id, producer_epoch) = self.identity;
        let (transactional_id, group_id) = (self.id.into(), group.into());
        let request =
            AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id };
        let add = || async {
            check(self.session.send(To::Transaction(self.id), &request, 3).await?.error_code)
        };
        if self.protocol == 0 {
            self.retry(add).await?;
        }
        let committed_metadata = Some(number.to_string().into());
        let partitions = vec![TxnOffsetCommitRequestPartition {
            committed_offset,
            committed_metadata,
            ..Default::default()
        }];
        let name = self.clients.plan.topics[0].name.into();
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.into(),
            group_id: group.into(),
            producer_id,
            producer_epoch,
            topics: vec![TxnOffsetCommitRequestTopic { name, partitions, ..Default::default() }],
            ..Default::default()
        };
        let commit = || async {
            let response = self.session.send(To::Group(group), &request, 4 + self.protocol).await?;
            check(response.topics[0].partitions[0].error_code)
        };
        self.retry(commit).await
    }
}
