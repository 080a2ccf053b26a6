//! Keeps credentials until they expire, and renews them in the background before that. While they
//! are valid, no request waits for their source or fails with it.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use object_store::aws::AwsCredential;
use parking_lot::Mutex;
use strandline_supervisor::spawn_owned;
use tokio::time::Instant;

/// How long credentials without an expiry are kept, so that a corrected `~/.aws/credentials` takes
/// effect without a restart.
const KEEP_STATIC: Duration = Duration::from_secs(60);
/// How long a failure of the source is kept, and credentials that seem to have expired already.
const KEEP_MIN: Duration = Duration::from_secs(1);
/// A request must reach the store before its credentials expire.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);
/// How long before their expiry temporary credentials are renewed.
const RENEW_BEFORE: Duration = Duration::from_secs(300);
/// The time between attempts to renew them, and the timeout of each.
const RENEW_INTERVAL: Duration = Duration::from_secs(30);

/// The answer of a source of credentials.
pub(super) struct Fetched {
    pub(super) credential: Arc<AwsCredential>,
    /// `None` if they do not expire.
    pub(super) valid_for: Option<Duration>,
}

type Fetch = BoxFuture<'static, Result<Fetched, String>>;
type Outcome = Result<Arc<AwsCredential>, String>;

#[derive(Default)]
pub(super) struct CredentialCache {
    kept: Mutex<Option<Kept>>,
    /// Lets one request ask the source for all that have no credentials.
    fetching: tokio::sync::Mutex<()>,
}

struct Kept {
    outcome: Outcome,
    renew_at: Instant,
    until: Instant,
}

impl CredentialCache {
    pub(super) async fn get(self: &Arc<Self>, fetch: impl Fn() -> Fetch) -> Outcome {
        if let Some(outcome) = self.current(&fetch) {
            return outcome;
        }
        let _one = self.fetching.lock().await;
        match self.current(&fetch) {
            Some(outcome) => outcome,
            None => self.keep(fetch().await),
        }
    }

    /// Also starts a renewal if one is due.
    fn current(self: &Arc<Self>, fetch: &impl Fn() -> Fetch) -> Option<Outcome> {
        let now = Instant::now();
        let mut kept = self.kept.lock();
        let kept = kept.as_mut().filter(|kept| now < kept.until)?;
        if kept.renew_at <= now {
            kept.renew_at = now + RENEW_INTERVAL;
            spawn_owned(Arc::clone(self).renew(fetch()));
        }
        Some(kept.outcome.clone())
    }

    async fn renew(self: Arc<Self>, fetch: Fetch) {
        let fetched = tokio::time::timeout(RENEW_INTERVAL, fetch).await;
        match fetched.unwrap_or_else(|_| Err("their source does not respond".to_owned())) {
            Ok(fetched) => drop(self.keep(Ok(fetched))),
            Err(reason) => tracing::warn!(
                "cannot renew the credentials for the object store, which expire soon: {reason}"
            ),
        }
    }

    fn keep(&self, fetched: Result<Fetched, String>) -> Outcome {
        let (renew_in, keep_for) = match fetched.as_ref().map(|fetched| fetched.valid_for) {
            Ok(Some(valid_for)) => (
                valid_for.saturating_sub(RENEW_BEFORE).max(RENEW_INTERVAL),
                valid_for.saturating_sub(EXPIRY_MARGIN).max(KEEP_MIN),
            ),
            Ok(None) => (KEEP_STATIC, KEEP_STATIC),
            Err(_) => (KEEP_MIN, KEEP_MIN),
        };
        let now = Instant::now();
        let outcome = fetched.map(|fetched| fetched.credential);
        *self.kept.lock() = Some(Kept {
            outcome: outcome.clone(),
            renew_at: now + renew_in,
            until: now + keep_for,
        });
        outcome
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::FutureExt as _;
    use tokio::time::sleep;

    use super::*;

    fn valid(key_id: &str, seconds: u64) -> Fetch {
        let credential =
            AwsCredential { key_id: key_id.into(), secret_key: String::new(), token: None };
        let valid_for = Some(Duration::from_secs(seconds));
        std::future::ready(Ok(Fetched { credential: Arc::new(credential), valid_for })).boxed()
    }

    fn failing() -> Fetch {
        std::future::ready(Err("down".to_owned())).boxed()
    }

    #[tokio::test(start_paused = true)]
    async fn credentials_outlast_a_source_that_fails_or_hangs_until_they_expire() {
        let sources: [fn() -> Fetch; 2] = [failing, || std::future::pending().boxed()];
        for source in sources {
            let cache = Arc::<CredentialCache>::default();
            cache.get(|| valid("old", 290)).await.unwrap();
            let calls = Cell::new(0);
            for _ in 0..280 {
                let getting = cache.get(|| {
                    calls.set(calls.get() + 1);
                    source()
                });
                assert_eq!(getting.now_or_never().unwrap().unwrap().key_id, "old");
                sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(calls.get(), 9);
            assert!(cache.get(failing).await.is_err());
            assert!(cache.get(|| valid("new", 900)).await.is_err(), "no pause after a failure");
            sleep(KEEP_MIN).await;
            assert_eq!(cache.get(|| valid("new", 900)).await.unwrap().key_id, "new");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn credentials_are_replaced_before_they_expire() {
        let cache = Arc::<CredentialCache>::default();
        cache.get(|| valid("old", 900)).await.unwrap();
        for (seconds, expected) in [(599, "old"), (1, "old"), (1, "new")] {
            sleep(Duration::from_secs(seconds)).await;
            assert_eq!(cache.get(|| valid("new", 900)).await.unwrap().key_id, expected);
        }
    }
}
