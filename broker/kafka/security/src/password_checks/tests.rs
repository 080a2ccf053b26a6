//! The clock is paused, so durations are those that the queues impose.

use std::cell::Cell;

use futures::FutureExt as _;
use futures::future::join_all;
use strandline_auth::Secret;
use tokio::time::{Instant, sleep};

use super::queues::BURST;
use super::*;

const RIGHT: &str = "right";

struct Site {
    checks: PasswordChecks,
    /// The password of every user.
    stored: ScramCredential,
    refused: Cell<u32>,
}

fn host(last: u8) -> Origin {
    IpAddr::from([192, 0, 2, last]).into()
}

impl Site {
    fn new() -> Self {
        let stored = ScramCredential::generate(ScramHash::Sha256, RIGHT, 1);
        Self { checks: PasswordChecks::new(), stored, refused: Cell::new(0) }
    }

    async fn log_in(
        &self,
        user: &str,
        password: &str,
        origin: Origin,
    ) -> Result<(), PasswordError> {
        let attempt = Attempt {
            login: &PlainMessage { user: user.to_owned(), password: Secret::new(password) },
            origin,
            tenant: Some(&Tenant::new(user.split_once('/').unwrap().0)),
            hash: ScramHash::Sha256,
            stored: self.stored.clone(),
        };
        let checked =
            self.checks.check(&attempt, |hashed| self.stored.is_same(hashed).then_some(()));
        checked.await.inspect_err(|_| self.refused.update(|count| count + 1))
    }

    /// Sends 100 different passwords for `acme/a` at once.
    async fn guess(&self, origin: impl Fn(u8) -> Origin) {
        let guess = async |n: u8| self.log_in("acme/a", &n.to_string(), origin(n)).await;
        assert_eq!(join_all((0..100).map(guess)).await, vec![Err(PasswordError::Wrong); 100]);
    }

    /// How many wrong passwords are answered while a right one waits.
    async fn ahead_of(&self, user: &str, origin: Origin) -> u32 {
        let before = self.refused.get();
        self.log_in(user, RIGHT, origin).await.unwrap();
        self.refused.get() - before
    }
}

#[tokio::test(start_paused = true)]
async fn the_hash_is_cached_and_the_verdict_is_not() {
    let mut site = Site::new();
    site.log_in("acme/a", RIGHT, host(1)).await.unwrap();
    site.log_in("acme/a", "next", host(1)).await.unwrap_err();
    // Nothing can be hashed while this is held.
    let _turn = site.checks.tenants.take(Some(&Tenant::new("acme"))).await;
    assert_eq!(site.log_in("acme/a", RIGHT, host(1)).await, Ok(()));
    assert_eq!(site.log_in("acme/a", RIGHT, host(2)).await, Err(PasswordError::Busy));
    // A rotation keeps the salt.
    site.stored = site.stored.for_password(ScramHash::Sha256, "next");
    let known = Origin { is_known: true, ..host(1) };
    assert_eq!(site.log_in("acme/a", RIGHT, known).await, Err(PasswordError::Wrong));
    assert_eq!(site.log_in("acme/a", "next", known).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn guesses_are_limited_per_address_and_per_tenant() {
    let in_one_network = |n| IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, u16::from(n)]).into();
    let cases: [(fn(u8) -> Origin, u32); 3] =
        [(|_| host(1), ADDRESS_RATE), (in_one_network, ADDRESS_RATE), (host, TENANT_RATE)];
    for (origin, rate) in cases {
        let began = Instant::now();
        Site::new().guess(origin).await;
        assert!(began.elapsed() >= Duration::from_secs(1) * (99 - BURST) / rate);
    }
}

#[tokio::test(start_paused = true)]
async fn a_guesser_locks_nobody_out() {
    let site = Site::new();
    site.log_in("acme/a", RIGHT, host(1)).await.unwrap();
    let others = async {
        sleep(Duration::from_millis(250)).await;
        assert_eq!(site.ahead_of("bolt/b", host(1)).await, 0);
        assert_eq!(site.ahead_of("acme/a", host(2)).await, 0);
        assert_eq!(site.ahead_of("acme/a", Origin { is_known: true, ..host(1) }).await, 0);
        assert!(site.ahead_of("acme/b", host(1)).await <= 1);
        // This one cannot be told from a lucky guess, so it waits for its turn.
        assert!(site.ahead_of("acme/a", host(1)).await > 50);
    };
    tokio::join!(site.guess(|_| host(1)), others);
}

#[tokio::test(start_paused = true)]
async fn an_outdated_password_does_not_delay_the_current_one() {
    let site = Site::new();
    let outdated = join_all((0..100).map(|_| site.log_in("acme/a", "former", host(1))));
    let current = async {
        sleep(Duration::from_millis(250)).await;
        assert_eq!(site.ahead_of("acme/a", host(1)).await, 0);
        assert!(site.refused.get() < 2 * BURST);
    };
    tokio::join!(outdated, current);
}

#[tokio::test(start_paused = true)]
async fn a_guess_counts_although_its_client_does_not_wait() {
    let site = Site::new();
    site.log_in("acme/a", RIGHT, host(1)).await.unwrap();
    let _turn = site.checks.tenants.take(Some(&Tenant::new("acme"))).await;
    let began = Instant::now();
    for n in 0..2 * BURST {
        assert_eq!(site.log_in("acme/a", &n.to_string(), host(1)).now_or_never(), None);
    }
    site.log_in("acme/a", RIGHT, host(1)).await.unwrap();
    assert!(began.elapsed() >= Duration::from_secs(1) / ADDRESS_RATE);
}
