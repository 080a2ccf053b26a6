//! One tenant on this broker.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_metadata::{Limit, TenantState, Topology};
use strandline_resources::{Blocking, Decompression, Gate, MemoryBudget};
use strandline_security::Tenant;
use strandline_tiering::Budget;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::allowance::{AMOUNTS, Allowance, CONNECTIONS, LOCAL, STORED, Verdict, take_all};
use crate::messages::Report;
use crate::refusals::Refusals;
use crate::throttle::Throttle;
use crate::work::Work;

/// How long a login or a batch waits for its part of what is left under a limit.
const DECISION_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a request waits for uploads to free local bytes.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(2);

/// Interval of the exchanges while a request waits for uploads.
const UPLOAD_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A fetch gets no records while the fetches before it would delay it for longer than this.
const FETCH_DELAY_MAX: Duration = Duration::from_secs(2);

/// A response has the bytes of at most this many seconds, so that consumers take turns.
const FETCH_SECONDS: f64 = 0.25;

/// Values of [`Account::activity`].
const IDLE: u8 = 0;
const UNUSED: u8 = 1;
const USED: u8 = 2;

/// What is limited per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rate {
    BytesIn,
    BytesOut,
    Requests,
}

/// In the order of [`Rate`].
const RATES: [Limit; 3] = [Limit::BytesIn, Limit::BytesOut, Limit::Requests];

/// Memory and threads of a broker, or a tenant's share of them.
#[derive(Debug, Clone)]
pub struct Shares {
    pub memory: MemoryBudget,
    pub blocking: Blocking,
    pub decompression: Decompression,
    /// For reads from the object store. `None` for the broker itself, and without a store.
    pub read_ahead: Option<Budget>,
}

/// Why a tenant gets no further connection or cannot store a batch.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    #[error(
        "tenant `{tenant}` has reached its limit `{name}` of {limit} (it has {used}); {}, or ask \
         the operator for a higher limit",
        remedy(*name)
    )]
    Full { tenant: Tenant, name: Limit, limit: u64, used: u64 },
    #[error(
        "tenant `{tenant}` has reached its limit `{}` of {limit}; writing continues when uploads \
         to the object store have freed space, or when records are deleted",
        Limit::LocalBytes
    )]
    Uploading { tenant: Tenant, limit: u64 },
    #[error(
        "tenant `{tenant}` is close to its limit `{name}`, and the brokers did not agree in time \
         on what is left; try again"
    )]
    Undecided { tenant: Tenant, name: Limit },
}

fn remedy(limit: Limit) -> &'static str {
    match limit {
        Limit::Connections => "close some clients",
        _ => "delete records or topics, lower their retention",
    }
}

impl Refused {
    /// Whether the same request may succeed soon without anybody's help.
    pub fn is_temporary(&self) -> bool {
        !matches!(self, Self::Full { .. })
    }
}

#[derive(Debug)]
pub struct Account {
    pub(crate) tenant: Tenant,
    shares: Shares,
    /// Closed while the tenant is suspended or deleted.
    gate: Gate,
    pub(crate) throttles: [Throttle; 3],
    pub(crate) allowances: Mutex<[Allowance; 3]>,
    connections: AtomicU64,
    /// The last report of each other broker, and when it was asked for.
    pub(crate) reports: Mutex<HashMap<i32, (Instant, Report)>>,
    /// Whether a limit was used in this period, in the one before, or not any more.
    activity: AtomicU8,
    /// Whether it needs an exchange before the period ends.
    pub(crate) is_urgent: AtomicBool,
    /// Wakes the task that runs the exchanges.
    exchanges: Arc<Notify>,
    /// Signalled after every exchange.
    pub(crate) exchanged: watch::Sender<()>,
    /// Shared by all accounts, because an idle one is dropped.
    refusals: Arc<Refusals>,
}

/// Counts as a connection of the tenant until it is dropped.
#[derive(Debug)]
pub struct Seat(Arc<Account>);

impl Drop for Seat {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Permission to add an amount. Drop it when the amount is there, or is not added after all.
#[derive(Debug)]
pub struct Admitted<'a> {
    account: &'a Account,
    kinds: RangeInclusive<usize>,
    amount: u64,
}

impl Drop for Admitted<'_> {
    fn drop(&mut self) {
        let mut allowances = self.account.allowances.lock();
        allowances[self.kinds.clone()].iter_mut().for_each(|of| of.settle(self.amount));
    }
}

impl Account {
    pub(crate) fn new(
        tenant: Tenant,
        shares: Shares,
        exchanges: Arc<Notify>,
        refusals: Arc<Refusals>,
    ) -> Self {
        Self {
            refusals,
            tenant,
            shares,
            gate: Gate::default(),
            throttles: std::array::from_fn(|_| Throttle::new()),
            allowances: Mutex::default(),
            connections: AtomicU64::new(0),
            reports: Mutex::default(),
            activity: AtomicU8::new(IDLE),
            is_urgent: AtomicBool::new(false),
            exchanges,
            exchanged: watch::Sender::new(()),
        }
    }

    /// Takes over the tenant's state and limits.
    pub(crate) fn configure(&self, topology: &Topology) {
        let name = self.tenant.name();
        match topology.tenant_state(name) {
            TenantState::Active => self.gate.open(),
            TenantState::Suspended | TenantState::Deleted => self.gate.close(),
        }
        let brokers = topology.live_brokers().count().max(1);
        for (throttle, limit) in self.throttles.iter().zip(RATES) {
            throttle.set_limit(topology.limit(name, limit), brokers);
        }
        for (allowance, limit) in self.allowances.lock().iter_mut().zip(AMOUNTS) {
            allowance.set_limit(topology.limit(name, limit));
        }
    }

    pub fn shares(&self) -> &Shares {
        &self.shares
    }

    /// Cancelled when the tenant is suspended or deleted.
    pub fn suspension(&self) -> CancellationToken {
        self.gate.token()
    }

    pub(crate) fn connections(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }

    /// Waits until the tenant's earlier use is within its rate, and charges `cost`. Cancel safe.
    pub async fn pass(&self, rate: Rate, cost: usize) {
        let throttle = &self.throttles[rate as usize];
        if cost > 0 && throttle.is_limited() {
            self.touch();
            throttle.pass(cost as u64).await;
        }
    }

    /// Counts work towards the request rate. The tenant's next requests wait for it.
    pub fn charge(&self, work: Work) {
        let (throttle, cost) = (&self.throttles[Rate::Requests as usize], work.requests());
        if cost > 0 && throttle.is_limited() {
            self.touch();
            throttle.charge(cost);
        }
    }

    /// How long a client has to pause, so that its next request need not wait.
    pub fn pause(&self, rate: Rate) -> Duration {
        self.throttles[rate as usize].pause()
    }

    /// The most bytes of records in the response to a fetch; `None` without a limit.
    pub fn fetch_bytes_max(&self) -> Option<usize> {
        let rate = self.throttles[Rate::BytesOut as usize].attainable()?;
        let is_late = self.pause(Rate::BytesOut) > FETCH_DELAY_MAX;
        Some(if is_late { 0 } else { ((rate * FETCH_SECONDS) as usize).max(1) })
    }

    /// Counts a connection.
    ///
    /// # Errors
    /// If the tenant has all the connections that it may have.
    pub async fn connect(self: &Arc<Self>) -> Result<Seat, Refused> {
        let _admitted = self.admit(CONNECTIONS..=CONNECTIONS, 1, Instant::now()).await?;
        self.connections.fetch_add(1, Ordering::Relaxed);
        Ok(Seat(Arc::clone(self)))
    }

    /// Admits a batch of `bytes`. Its request, which `began` then, waits for the other brokers if
    /// necessary, and for uploads if the topic `is_uploaded`.
    ///
    /// # Errors
    /// If the tenant has all the stored or local bytes that it may have.
    pub async fn store(
        &self,
        bytes: u64,
        is_uploaded: bool,
        began: Instant,
    ) -> Result<Admitted<'_>, Refused> {
        let mut since = began;
        loop {
            match self.admit(STORED..=LOCAL, bytes, since).await {
                Err(Refused::Full { tenant, name: Limit::LocalBytes, limit, .. })
                    if is_uploaded =>
                {
                    since = Instant::now();
                    if since >= began + UPLOAD_TIMEOUT {
                        return Err(Refused::Uploading { tenant, limit });
                    }
                    tokio::time::sleep(UPLOAD_CHECK_INTERVAL).await;
                }
                admitted => return admitted,
            }
        }
    }

    /// A refusal rests on an exchange from `since` on: the client may have freed something just before.
    async fn admit(
        &self,
        kinds: RangeInclusive<usize>,
        amount: u64,
        since: Instant,
    ) -> Result<Admitted<'_>, Refused> {
        let mut waiting: Option<(watch::Receiver<()>, Instant)> = None;
        loop {
            let Some(name) = self.try_take(kinds.clone(), amount, since)? else {
                return Ok(Admitted { account: self, kinds, amount });
            };
            let Some((exchanged, deadline)) = &mut waiting else {
                // Checks again after subscribing, so that no exchange in between is missed.
                waiting = Some((self.exchanged.subscribe(), Instant::now() + DECISION_TIMEOUT));
                continue;
            };
            self.ask_for_exchange();
            if tokio::time::timeout_at(*deadline, exchanged.changed()).await.is_err() {
                return Err(Refused::Undecided { tenant: self.tenant.clone(), name });
            }
        }
    }

    /// Takes `amount` of all `kinds`, or returns the limit that needs an exchange first.
    fn try_take(
        &self,
        kinds: RangeInclusive<usize>,
        amount: u64,
        since: Instant,
    ) -> Result<Option<Limit>, Refused> {
        let (now, mut allowances) = (Instant::now(), self.allowances.lock());
        if allowances[kinds.clone()].iter().any(|of| of.limit().is_some()) {
            self.touch();
        }
        let names = &AMOUNTS[kinds.clone()];
        match take_all(&mut allowances[kinds], amount, (now, since)) {
            Ok(()) => {
                self.refusals.clear(&self.tenant, names);
                Ok(None)
            }
            Err((at, Verdict::Full { used, limit })) => {
                self.refusals.note(&self.tenant, names[at], limit);
                Err(Refused::Full { tenant: self.tenant.clone(), name: names[at], limit, used })
            }
            Err((at, _)) => Ok(Some(names[at])),
        }
    }

    fn touch(&self) {
        if self.activity.load(Ordering::Relaxed) != USED
            && self.activity.swap(USED, Ordering::Relaxed) == IDLE
        {
            self.ask_for_exchange();
        }
    }

    fn ask_for_exchange(&self) {
        self.is_urgent.store(true, Ordering::Release);
        self.exchanges.notify_one();
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.activity.load(Ordering::Relaxed) == IDLE
    }

    /// Ends a period. Returns whether the tenant was active in it.
    pub(crate) fn end_period(&self) -> bool {
        if self.is_idle() {
            return false;
        }
        let is_in_debt = self.throttles.iter().any(|throttle| !throttle.pause().is_zero());
        let relaxed = Ordering::Relaxed;
        if !is_in_debt && self.activity.compare_exchange(UNUSED, IDLE, relaxed, relaxed).is_ok() {
            self.throttles.iter().for_each(Throttle::rest);
            return false;
        }
        self.activity.store(UNUSED, relaxed);
        self.throttles.iter().for_each(Throttle::measure);
        true
    }
}
