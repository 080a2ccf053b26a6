//! Hashes the passwords that clients send: with HTTP Basic, the console's form and PLAIN (ADR 0044).
//!
//! ```text
//! queue of user and address ─▶ cache ─▶ queue of tenant and address ─▶ queue of tenant ─▶ threads
//! ```
//!
//! Each queue passes on one attempt at a time, so an address has one place in the queue of a tenant,
//! and a tenant has one before the threads. Wrong passwords slow down the queues that they passed.
//!
//! The first queue comes before the cache, and an entry counts for one address only. A guesser would
//! otherwise not have to wait: any answer that is not immediate would mean "wrong".

mod cache;
mod queues;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use aws_lc_rs::hmac;
use parking_lot::Mutex;
use strandline_auth::{PlainMessage, ScramCredential, ScramHash};
use strandline_resources::{Blocking, random_bytes};
use tokio::time::timeout;

use self::cache::{Cache, Fingerprint};
use self::queues::{Queues, Turn};
use super::authenticator::PasswordError;
use super::principal::Tenant;

/// Passwords that are hashed at the same time. Each takes milliseconds.
const THREADS: usize = 2;

/// Wrong passwords per second for the users of one tenant: from one address, and from all.
const ADDRESS_RATE: u32 = 10;
const TENANT_RATE: u32 = 50;

const WAIT_MAX: Duration = Duration::from_secs(30);

/// The longest delay of a refusal that needs no hash.
const REFUSAL_DELAY_MAX: Duration = Duration::from_secs(2);

/// Where a password comes from.
#[derive(Debug, Clone, Copy)]
pub struct Origin {
    pub host: IpAddr,
    /// Whether the same user has already logged in on this connection, which ends with its first
    /// wrong password. It then does not wait for guessers who share its address.
    pub is_known: bool,
}

impl From<IpAddr> for Origin {
    fn from(host: IpAddr) -> Self {
        Self { host, is_known: false }
    }
}

/// A password to check.
#[derive(Debug)]
pub(crate) struct Attempt<'a> {
    pub(crate) login: &'a PlainMessage,
    pub(crate) origin: Origin,
    /// `None` for all tenants that were never created, so that invented names share one queue.
    pub(crate) tenant: Option<&'a Tenant>,
    pub(crate) hash: ScramHash,
    /// Has the salt and the iterations.
    pub(crate) stored: ScramCredential,
}

#[derive(Debug)]
pub(crate) struct PasswordChecks {
    secret: hmac::Key,
    /// Two caches, so that guesses cannot evict right passwords.
    right: Mutex<Cache>,
    wrong: Mutex<Cache>,
    users: Queues,
    addresses: Queues,
    tenants: Queues,
    refusals: Queues,
    threads: Blocking,
}

impl PasswordChecks {
    pub(crate) fn new() -> Self {
        Self {
            secret: hmac::Key::new(hmac::HMAC_SHA256, &random_bytes::<32>()),
            right: Mutex::default(),
            wrong: Mutex::default(),
            users: Queues::new(ADDRESS_RATE),
            addresses: Queues::new(ADDRESS_RATE),
            tenants: Queues::new(TENANT_RATE),
            refusals: Queues::new(ADDRESS_RATE),
            threads: Blocking::new(THREADS),
        }
    }

    /// What `accept` makes of the hash of the password. Its verdict is never cached.
    pub(crate) async fn check<T>(
        &self,
        attempt: &Attempt<'_>,
        accept: impl Fn(&ScramCredential) -> Option<T>,
    ) -> Result<T, PasswordError> {
        let key = self.fingerprint(attempt);
        if attempt.origin.is_known
            && let Some(accepted) = self.cached(&key).as_ref().and_then(&accept)
        {
            return Ok(accepted);
        }
        let checking = Box::pin(timeout(WAIT_MAX, self.check_in_turn(attempt, key, accept)));
        checking.await.unwrap_or(Err(PasswordError::Busy))
    }

    async fn check_in_turn<T>(
        &self,
        attempt: &Attempt<'_>,
        key: Fingerprint,
        accept: impl Fn(&ScramCredential) -> Option<T>,
    ) -> Result<T, PasswordError> {
        let &Attempt { login, origin, tenant, hash, .. } = attempt;
        let network = network(origin.host);
        let first = self.users.take((&login.user, network)).await;
        if let Some(hashed) = self.cached(&key) {
            // Clients that repeat an outdated password are not guessing, and delay no others.
            first.refund();
            if let Some(accepted) = accept(&hashed) {
                return Ok(accepted);
            }
            self.pace_refusal(tenant, origin.host).await;
            return Err(PasswordError::Wrong);
        }
        let turns =
            [first, self.addresses.take((tenant, network)).await, self.tenants.take(tenant).await];
        let stored = attempt.stored.clone();
        let password = login.password.clone();
        // The thread holds the turns, because it continues if the client disconnects.
        let hashing =
            self.threads.run(move || (stored.for_password(hash, password.reveal()), turns));
        let (hashed, turns) = hashing.await.ok_or(PasswordError::Busy)?;
        let Some(accepted) = accept(&hashed) else {
            self.wrong.lock().insert(key, hashed);
            return Err(PasswordError::Wrong);
        };
        self.right.lock().insert(key, hashed);
        turns.into_iter().for_each(Turn::refund);
        Ok(accepted)
    }

    /// Slows down clients that are refused again and again, to which no limit of a tenant applies.
    pub(crate) async fn pace_refusal(&self, tenant: Option<&Tenant>, host: IpAddr) {
        // With one delay for all, clients that began together would keep returning in bursts.
        let [random] = random_bytes();
        let delay = REFUSAL_DELAY_MAX * (256 + u32::from(random)) / 512;
        drop(timeout(delay, self.refusals.take((tenant, network(host)))).await);
    }

    fn cached(&self, key: &Fingerprint) -> Option<ScramCredential> {
        let right = self.right.lock().get(key);
        right.or_else(|| self.wrong.lock().get(key))
    }

    fn fingerprint(&self, attempt: &Attempt<'_>) -> Fingerprint {
        let Attempt { login, origin, hash, stored, .. } = attempt;
        let mut context = hmac::Context::with_key(&self.secret);
        context.update(&network(origin.host).octets());
        context.update(&hash.code().to_be_bytes());
        context.update(&stored.iterations.to_be_bytes());
        for part in [&stored.salt[..], login.user.as_bytes(), login.password.reveal().as_bytes()] {
            context.update(&part.len().to_be_bytes());
            context.update(part);
        }
        context.sign().as_ref().try_into().expect("SHA-256 has 32 bytes")
    }
}

/// What counts as one address. With IPv6, one machine usually has a whole /64.
fn network(host: IpAddr) -> Ipv6Addr {
    match host.to_canonical() {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)),
    }
}
