//! The quotas of this broker's clients.

use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::{Metadata, QuotaEntity};
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::clock::Clock;
use strandline_resources::TokenBucket;
use strandline_settings::Settings;
use strandline_settings::broker_settings::{
    CONTROLLER_QUOTA_WINDOW_NUM, CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS, QUOTA_WINDOW_NUM,
    QUOTA_WINDOW_SIZE_SECONDS,
};

use super::controller_mutation_quota::ControllerMutationQuota;
use super::rate::{Rate, Windows};
use super::usage::{Key, Usage};

/// The longest pause, whatever a client has used: its connection stays open meanwhile.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// Ends the name of a user whose quota is for a tenant as a whole.
const TENANT_END: char = '/';

/// Kafka's names of the limits.
pub const PRODUCER_BYTE_RATE: &str = "producer_byte_rate";
pub const CONSUMER_BYTE_RATE: &str = "consumer_byte_rate";
pub const REQUEST_PERCENTAGE: &str = "request_percentage";
pub const CONTROLLER_MUTATION_RATE: &str = "controller_mutation_rate";
pub const CONNECTION_CREATION_RATE: &str = "connection_creation_rate";

/// A client as quotas see it.
#[derive(Debug, Clone, Copy)]
pub struct Client<'a> {
    pub tenant: &'a str,
    pub user: &'a str,
    pub client_id: &'a str,
}

/// The limits for a client, and what its use is charged to: its own quota, that of the operator for it, and that of its tenant
/// as a whole.
#[derive(Debug, Clone, Copy, Default)]
pub struct Charge([Option<Share>; 3]);

#[derive(Debug, Clone, Copy)]
struct Share {
    limit: f64,
    key: Key,
}

impl Charge {
    fn shares(self) -> impl Iterator<Item = Share> {
        self.0.into_iter().flatten()
    }
}

/// Limits and use of clients.
#[derive(Debug)]
pub struct Quotas {
    metadata: Metadata,
    clock: Arc<dyn Clock>,
    windows: Windows,
    mutation_windows: Windows,
    /// Makes the keys of entities, so that their long names take no memory.
    hasher: RandomState,
    rates: Usage<Rate>,
    mutations: Usage<TokenBucket>,
}

impl Quotas {
    pub fn new(settings: &Settings, metadata: Metadata, clock: Arc<dyn Clock>) -> Self {
        let windows = |count: i32, seconds: i32| Windows {
            count: u32::try_from(count).unwrap_or(1).max(1),
            length: Duration::from_secs(u64::try_from(seconds).unwrap_or(1).max(1)),
        };
        Self {
            metadata,
            clock,
            windows: windows(
                settings.get(&QUOTA_WINDOW_NUM),
                settings.get(&QUOTA_WINDOW_SIZE_SECONDS),
            ),
            mutation_windows: windows(
                settings.get(&CONTROLLER_QUOTA_WINDOW_NUM),
                settings.get(&CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS),
            ),
            hasher: RandomState::new(),
            rates: Usage::default(),
            mutations: Usage::default(),
        }
    }

    /// The quota `name` of a client, `None` if it has none.
    pub fn charge(&self, name: &'static str, client: Client<'_>) -> Option<Charge> {
        let topology = self.metadata.topology();
        let Client { tenant, user, client_id } = client;
        let own = topology.quotas(tenant).and_then(|quotas| {
            let (limit, entity) = quotas.of_client(name, user, client_id)?;
            Some(Share { limit, key: self.key(name, tenant, entity) })
        });
        let of_operator = topology.quotas("").filter(|_| !tenant.is_empty());
        let [as_user, as_tenant] = of_operator.map_or([None, None], |quotas| {
            let login = format!("{tenant}{TENANT_END}{user}");
            let as_user = quotas.of_client(name, &login, client_id).map(|(limit, entity)| {
                // Tenants do not share a quota, also if it is for a client id that both have.
                Share { limit, key: self.key(name, &login[..=tenant.len()], entity) }
            });
            let everybody = QuotaEntity::User(&login[..=tenant.len()]);
            let limit = quotas.get(everybody).and_then(|limits| limits.get(name));
            let as_tenant =
                limit.map(|limit| Share { limit: *limit, key: self.key(name, "", everybody) });
            [as_user, as_tenant]
        });
        let shares = [own, as_user, as_tenant];
        shares.iter().any(Option::is_some).then_some(Charge(shares))
    }

    /// Users choose client ids, so each has room for those of its own.
    fn key(&self, name: &str, tenant: &str, entity: QuotaEntity<'_>) -> Key {
        let [user, ..] = entity.parts();
        let owner = self.hasher.hash_one((name, tenant, user));
        Key { owner, entity: self.hasher.hash_one(entity) }
    }

    /// Adds `amount` to the use. Answers how long the client has to pause.
    pub fn add(&self, charge: Charge, amount: f64) -> Duration {
        let (now, windows) = (self.clock.monotonic(), self.windows);
        let pauses = charge.shares().map(|Share { limit, key }| {
            let add = |rate: &mut Rate| rate.add(windows, now, amount, limit);
            self.rates.change(key, now, windows.span(), add)
        });
        pauses.max().unwrap_or_default().min(PAUSE_MAX)
    }

    /// Adds computing time of a request. The quota is a percentage of one thread.
    pub fn add_computing(&self, charge: Charge, time: Duration) -> Duration {
        // A client must not lose its group membership because of its heartbeats.
        self.add(charge, time.as_secs_f64() * 100.0).min(self.windows.length)
    }

    /// The most bytes of a response with `charge`: none during a pause, which a new connection does not end; otherwise what
    /// the quota gives in all windows but one, so that the pause after it is not longer.
    pub fn response_bytes_max(&self, charge: Charge) -> usize {
        if !self.add(charge, 0.0).is_zero() {
            return 0;
        }
        let seconds = (self.windows.length * (self.windows.count - 1).max(1)).as_secs_f64();
        // Saturates.
        let bytes = charge.shares().map(|share| (share.limit * seconds) as usize);
        bytes.min().unwrap_or(usize::MAX).max(1)
    }

    /// The budget of a request that creates or deletes partitions. If it `is_strict`, changes are refused without a budget;
    /// otherwise the client pauses after them.
    pub fn controller_mutations(
        &self,
        client: Client<'_>,
        is_strict: bool,
    ) -> ControllerMutationQuota<'_> {
        ControllerMutationQuota::new(self, self.charge(CONTROLLER_MUTATION_RATE, client), is_strict)
    }

    /// The partitions that a full budget of `charge` holds; at least one.
    pub(super) fn mutation_burst(&self, charge: Charge) -> usize {
        let seconds = self.mutation_windows.span().as_secs_f64();
        // Saturates.
        let bursts = charge.shares().map(|share| (share.limit * seconds) as usize);
        bursts.min().unwrap_or(usize::MAX).max(1)
    }

    /// Takes partitions from the budget of `charge`. `Err` holds the time until there is one.
    pub(super) fn take(
        &self,
        charge: Charge,
        partitions: usize,
        is_strict: bool,
    ) -> Result<Duration, Duration> {
        let (now, windows) = (self.clock.monotonic(), self.mutation_windows);
        let take = |amount: f64| {
            let waits = charge.shares().map(|Share { limit, key }| {
                self.mutations.change(key, now, windows.span(), |bucket| {
                    // As in KIP-599, it holds what the limit gives in all windows.
                    bucket.refill(now, limit, windows.span().as_secs_f64() * limit);
                    bucket.take(amount);
                    bucket.time_until(0.0, limit)
                })
            });
            waits.max().unwrap_or_default().min(PAUSE_MAX)
        };
        let wait = take(0.0);
        if is_strict && !wait.is_zero() {
            return Err(wait);
        }
        let wait = take(partitions as f64);
        // One request may take more than there is; the next one waits.
        Ok(if is_strict { Duration::ZERO } else { wait })
    }

    /// Counts a new connection. `Err` holds the time for which the address has to wait.
    pub fn connect(&self, address: IpAddr) -> Result<(), Duration> {
        let topology = self.metadata.topology();
        let Some(quotas) = topology.quotas("") else {
            return Ok(());
        };
        let address = address.to_canonical().to_string();
        let Some(limit) = quotas.of_ip(CONNECTION_CREATION_RATE, &address) else {
            return Ok(());
        };
        let key = self.key(CONNECTION_CREATION_RATE, "", QuotaEntity::Ip(&address));
        let charge = Charge([Some(Share { limit, key }), None, None]);
        let pause = self.add(charge, 1.0);
        if pause.is_zero() {
            return Ok(());
        }
        // It is not accepted, so it does not count.
        self.add(charge, -1.0);
        Err(pause.min(self.windows.length))
    }
}

impl MetricsSource for Quotas {
    fn read(&self, samples: &mut Vec<Sample>) {
        let entities = self.rates.len() + self.mutations.len();
        samples.push(Sample::plain("quota_entities", entities as f64));
    }
}
