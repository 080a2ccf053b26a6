//! Forms that were submitted recently, so that a double click changes things only once.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::request::Incoming;

/// The hidden field that distinguishes two renderings of a form.
pub(crate) const ONCE: &str = "once";

const SUBMISSIONS_MAX: usize = 256;

/// The page that a submission has led to. It is locked while the change is made, and stays empty if
/// that fails.
type Outcome = Arc<tokio::sync::Mutex<Option<String>>>;

#[derive(Debug, Default)]
pub(crate) struct Submissions {
    hasher: RandomState,
    /// Newest first.
    recent: Mutex<VecDeque<(u64, Outcome)>>,
}

impl Submissions {
    /// The outcome that all requests with the same rendering of a form and the same entries share.
    pub(crate) fn outcome(&self, incoming: &Incoming<'_>) -> Outcome {
        if incoming.parameters.text(ONCE).is_empty() {
            return Outcome::default();
        }
        let key = self.hasher.hash_one((&incoming.browser, &incoming.path, &incoming.parameters.0));
        let mut recent = self.recent.lock();
        if let Some((_, outcome)) = recent.iter().find(|(other, _)| *other == key) {
            return Arc::clone(outcome);
        }
        recent.truncate(SUBMISSIONS_MAX - 1);
        recent.push_front((key, Outcome::default()));
        Arc::clone(&recent[0].1)
    }
}
