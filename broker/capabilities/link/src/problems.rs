//! Problems that prevent links from making progress.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strandline_protocol::ErrorCode;

/// Problems of links on this broker, by link and subject.
#[derive(Debug, Default)]
pub(crate) struct Problems(Mutex<BTreeMap<(String, String), String>>);

impl Problems {
    /// Records a problem, and logs it if it is new.
    pub(crate) fn set(&self, link: &str, about: &str, problem: String) {
        let key = (link.to_owned(), about.to_owned());
        let before = self.0.lock().insert(key, problem.clone());
        if before.as_deref() != Some(problem.as_str()) {
            tracing::warn!(link, about, "a link cannot make progress: {problem}");
        }
    }

    /// Records the error of an attempt, or clears the problem if the attempt succeeded.
    pub(crate) fn note(&self, link: &str, about: &str, outcome: anyhow::Result<()>) {
        match outcome {
            Ok(()) => self.clear(link, about),
            Err(error) => self.set(link, about, format!("{error:#}")),
        }
    }

    pub(crate) fn clear(&self, link: &str, about: &str) {
        self.0.lock().remove(&(link.to_owned(), about.to_owned()));
    }

    pub(crate) fn forget(&self, link: &str) {
        self.0.lock().retain(|(of, _), _| of != link);
    }

    /// The problems of a link, each as `subject: reason`.
    pub(crate) fn of(&self, link: &str) -> Vec<String> {
        let problems = self.0.lock();
        let own = problems.iter().filter(|((of, _), _)| of == link);
        own.map(|((_, about), problem)| format!("{about}: {problem}")).collect()
    }
}

/// Turns a nonzero error code of the source into an error. `permission` is what the request
/// requires.
pub(crate) fn check_answer(code: i16, permission: &str) -> anyhow::Result<()> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        ErrorCode::TopicAuthorizationFailed
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::ClusterAuthorizationFailed => {
            anyhow::bail!("the link's user needs the {permission} in the source cluster")
        }
        code => anyhow::bail!("the source returned {}", code.name()),
    }
}
