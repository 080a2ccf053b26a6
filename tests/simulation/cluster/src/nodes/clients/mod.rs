//! The clients of a history. They run in one process, and each has connections of its own.

mod classic;
mod deliveries;
mod growth;
mod latecomers;
mod lookups;
mod modern;
mod offsets;
mod operator;
pub(super) mod producers;
pub(super) mod queues;
pub(super) mod readers;
mod shares;
mod sizes;
pub(super) mod sockets;
mod tailer;
mod transactions;
mod work;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, bail};
use parking_lot::Mutex;
use strandline_client::{Client, ClientOptions};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Request;
use strandline_supervisor::spawn_owned;
use strandline_transport::NodeId;
use tokio::time::sleep;

pub(super) use self::operator::delete_some_records;
use self::sockets::{REBALANCE_TIMEOUT, Sockets};
pub(super) use self::work::Work;
use super::insight::Insight;
use super::key_order::OrderedGroup;
use super::ledger::Ledger;
use super::plan::{Place, Plan};
use crate::simulator::faults::{Fault, Faults};
use crate::simulator::network::Network;
use crate::simulator::random::{self, millis};
use crate::simulator::trace::{self, fail};

/// What all clients share.
#[derive(Debug, Clone)]
pub(super) struct Clients {
    pub(super) plan: Arc<Plan>,
    pub(super) ledger: Arc<Mutex<Ledger>>,
    pub(super) brokers: Arc<Mutex<Vec<NodeId>>>,
    pub(super) insight: Insight,
    pub(super) work: Arc<Mutex<Work>>,
    pub(super) network: Network,
    pub(super) faults: Faults,
    /// Whether a share group has read the first partition from its beginning.
    pub(super) has_share_group: bool,
    pub(super) ordered_group: Option<OrderedGroup>,
    /// Clients that write or change the cluster begin nothing new.
    pub(super) is_ending: Arc<AtomicBool>,
}

impl Clients {
    /// Creates the topics, and starts a random mix of clients.
    pub(super) async fn run(self) -> Result<(), String> {
        operator::create_topics(&self).await;
        for place in self.plan.places() {
            spawn_owned(producers::write_steadily(self.clone(), place));
        }
        if self.plan.is_quiet {
            return std::future::pending().await;
        }
        let some = |most| 0..random::range(0..=most);
        for id in &transactions::IDS[..some(2).end] {
            spawn_owned(transactions::transact(self.clone(), id));
        }
        some(2).for_each(|_| drop(spawn_owned(producers::write_in_bursts(self.clone()))));
        some(1).for_each(|_| drop(spawn_owned(producers::write_carelessly(self.clone()))));
        (0..2).for_each(|_| drop(spawn_owned(readers::read(self.clone()))));
        if random::one_in(2) {
            spawn_owned(latecomers::repeat_old_batches(self.clone()));
        }
        some(3).for_each(|_| drop(spawn_owned(latecomers::overtake_refused_batches(self.clone()))));
        if self.plan.has_growing_topic {
            spawn_owned(growth::grow(self.clone()));
        }
        if self.plan.places().contains(&sizes::PLACE) {
            spawn_owned(sizes::watch_retention(self.clone()));
        }
        spawn_owned(producers::use_up_ids(self.clone()));
        spawn_owned(lookups::look_up(self.clone()));
        spawn_owned(tailer::tail(self.clone()));
        classic::start(&self, some(3).end);
        modern::start(&self, random::pick(&[0, 1, 2, 3, 3]));
        spawn_owned(offsets::audit(self.clone()));
        spawn_owned(offsets::commit_steadily(self.clone()));
        if self.has_share_group {
            shares::start(&self, None);
        }
        if self.ordered_group.is_some() {
            shares::start(&self, self.ordered_group);
        }
        if self.plan.has_operator {
            spawn_owned(operator::operate(self.clone()));
            if !self.plan.deletable_places().is_empty() && !random::one_in(4) {
                spawn_owned(operator::delete_often(self.clone()));
            }
        }
        std::future::pending().await
    }

    /// Waits until the next operation is due.
    pub(super) async fn pause(&self) {
        sleep(millis(0..=self.plan.pause_ms_max)).await;
        while self.faults.has(Fault::Idle) {
            sleep(millis(200..=1_000)).await;
        }
    }

    /// The same for a client that changes something. It never returns when the history ends.
    pub(super) async fn pause_writer(&self) {
        self.pause().await;
        if self.is_ending() {
            std::future::pending::<()>().await;
        }
    }

    fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::Relaxed)
    }

    /// True once in so many times, until the faults heal.
    fn misbehaves(&self, times: u32) -> bool {
        !self.work.lock().has_healed && random::one_in(times)
    }

    pub(super) async fn connect(&self) -> Session {
        self.connect_with(None).await
    }

    /// For a client whose progress during faults is not checked.
    async fn connect_unreliably(&self) -> Session {
        self.connect_with(random::pick(&[None, Some(15), Some(50)])).await
    }

    async fn connect_with(&self, fault_rarity: Option<u32>) -> Session {
        let mut sockets = Sockets::new(self.network.clone(), Arc::clone(&self.brokers));
        sockets.fault_rarity = fault_rarity;
        let sockets = Arc::new(sockets);
        let options = ClientOptions { timeout: 2 * REBALANCE_TIMEOUT, ..ClientOptions::default() };
        loop {
            match Client::forwarded(Arc::clone(&sockets) as _, options.clone()).await {
                Ok(client) => return Session { client: Arc::new(client), sockets },
                Err(_) => sockets.ask_another(),
            }
            back_off().await;
        }
    }
}

pub(super) async fn back_off() {
    sleep(millis(100..500)).await;
}

/// The broker that a request is for.
#[derive(Debug, Clone, Copy)]
pub(super) enum To<'a> {
    Any,
    Broker(NodeId),
    Leader(Place),
    Group(&'a str),
    Transaction(&'a str),
}

#[derive(Debug)]
pub(super) struct Session {
    pub(super) client: Arc<Client>,
    pub(super) sockets: Arc<Sockets>,
}

/// A broker's refusal.
#[derive(Debug)]
pub(super) struct Refused(ErrorCode);

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0.name())
    }
}

pub(super) fn check(code: i16) -> Result<()> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => bail!(Refused(code)),
    }
}

/// The code of an error, if a broker has answered.
pub(super) fn refusal(error: &anyhow::Error) -> Option<ErrorCode> {
    error.downcast_ref::<Refused>().map(|refused| refused.0)
}

/// The code of an error that a real client would pass to its application.
pub(super) fn final_refusal(error: &anyhow::Error) -> Option<ErrorCode> {
    refusal(error).filter(|code| !code.is_retriable() && *code != ErrorCode::ConcurrentTransactions)
}

/// No fault may give an application such an error.
pub(super) fn expect_retriable(what: std::fmt::Arguments<'_>, error: &anyhow::Error) {
    expect_retriable_or(&[], what, error);
}

/// The same for a client that handles the errors in `allowed`.
fn expect_retriable_or(
    allowed: &[ErrorCode],
    what: std::fmt::Arguments<'_>,
    error: &anyhow::Error,
) {
    if final_refusal(error).is_some_and(|code| !allowed.contains(&code)) {
        fail(format_args!("{what} has failed for good: {error:#}"));
    }
}

/// A request that the broker has to refuse, such as that of a zombie.
fn expect_refusal<T>(what: std::fmt::Arguments<'_>, result: &Result<T>) {
    match result {
        Ok(_) => fail(format_args!("{what} was accepted")),
        Err(error) => trace::count("refusals as expected", final_refusal(error).is_some().into()),
    }
}

impl Session {
    /// Sends a request once.
    pub(super) async fn send<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
        version: i16,
    ) -> Result<R::Response> {
        let broker = match to {
            To::Any => self.client.any().await,
            To::Broker(node) => self.client.broker(i32::try_from(node)?).await,
            To::Leader((topic, partition)) => self.client.leader(topic, partition).await,
            To::Group(group) => self.client.coordinator(group).await,
            To::Transaction(id) => self.client.transaction_coordinator(id).await,
        }?;
        Ok(broker.request_at(request, version).await?)
    }

    /// Notes that the broker of the last request has just made a promise.
    fn note(&self, event: &'static str) {
        trace::event(event, self.sockets.last_broker());
    }

    /// What a client does between an error and its next attempt.
    pub(super) async fn recover(&self, error: &anyhow::Error) {
        tracing::debug!("a request has failed: {error:#}");
        back_off().await;
        self.sockets.ask_another();
        // A broker that does not answer must not keep the client from those that do.
        let _ = tokio::time::timeout(Duration::from_secs(1), self.client.metadata(None)).await;
    }

    /// Repeats `attempt` until it succeeds.
    pub(super) async fn persist<T, F: Future<Output = Result<T>>>(
        &self,
        what: &str,
        attempt: impl Fn() -> F,
    ) -> T {
        loop {
            match attempt().await {
                Ok(done) => return done,
                Err(error) => {
                    expect_retriable(format_args!("{what}"), &error);
                    self.recover(&error).await;
                }
            }
        }
    }
}
