//! Browser sessions. Each browser has a random id in a cookie, and gets a new id when it logs in.
//!
//! The id begins with that of the broker which has made it. Only that broker knows the session, and
//! the others pass its requests on: see `forwarding.rs`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::hmac;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use strandline_resources::random_bytes;

use crate::done::Done;
use crate::login::Renewal;

const LIFETIME: Duration = Duration::from_secs(12 * 3_600);

/// When one of these limits is reached, the oldest session ends.
const SESSIONS_MAX: usize = 4_096;
const SESSIONS_PER_USER_MAX: usize = 32;

/// A notice waits only until its browser has followed a redirect.
const NOTICES_MAX: usize = 32;

const ID_BYTES: usize = 32;

pub(crate) fn random_id() -> String {
    BASE64.encode(random_bytes::<ID_BYTES>())
}

/// The broker that has made the id of a browser; `None` if the text is no such id.
pub(crate) fn home_of(browser: &str) -> Option<i32> {
    let bytes = BASE64.decode(browser).ok().filter(|bytes| bytes.len() == ID_BYTES)?;
    bytes.first_chunk().copied().map(i32::from_be_bytes)
}

/// Who has logged in, and what must remain true for the session to continue.
#[derive(Debug, Clone)]
pub(crate) struct SessionUser {
    pub(crate) name: String,
    /// Those of the first token. With a renewal, those of its current token count instead.
    pub(crate) groups: Vec<String>,
    /// As they were at the login.
    pub(crate) password_keys: Vec<u8>,
    /// `None` unless an identity provider has issued a refresh token.
    pub(crate) renewal: Option<Renewal>,
}

#[derive(Debug)]
struct Session {
    key: String,
    user: SessionUser,
    /// On the monotonic clock.
    expires: Duration,
}

#[derive(Debug)]
pub(crate) struct Sessions {
    broker: i32,
    clock: Arc<dyn Clock>,
    secret: hmac::Key,
    /// Oldest first.
    sessions: Mutex<Vec<Session>>,
    notices: Mutex<VecDeque<(String, Done)>>,
}

impl Sessions {
    pub(crate) fn new(broker: i32, clock: Arc<dyn Clock>) -> Self {
        let secret = hmac::Key::new(hmac::HMAC_SHA256, &random_bytes::<32>());
        Self { broker, clock, secret, sessions: Mutex::default(), notices: Mutex::default() }
    }

    pub(crate) fn new_browser(&self) -> String {
        let mut bytes = random_bytes::<ID_BYTES>();
        bytes[..4].copy_from_slice(&self.broker.to_be_bytes());
        BASE64.encode(bytes)
    }

    /// Ends the sessions of the users for whom `is_over` holds.
    pub(crate) fn end_all(&self, is_over: impl Fn(&str) -> bool) {
        self.sessions.lock().retain(|session| !is_over(&session.user.name));
    }

    /// A value for one purpose and one browser that only this process can compute.
    pub(crate) fn sign(&self, purpose: &str, browser: &str) -> String {
        BASE64.encode(hmac::sign(&self.secret, format!("{purpose} {browser}").as_bytes()))
    }

    pub(crate) fn is_signed(&self, purpose: &str, browser: &str, signature: &str) -> bool {
        let (text, tag) = (format!("{purpose} {browser}"), BASE64.decode(signature));
        tag.is_ok_and(|tag| hmac::verify(&self.secret, text.as_bytes(), &tag).is_ok())
    }

    /// Sessions are looked up by the signature of the id, so that comparison timing reveals nothing
    /// about ids.
    fn key(&self, browser: &str) -> String {
        self.sign("session", browser)
    }

    /// Returns the new id of the browser.
    pub(crate) fn begin(&self, user: SessionUser, lifetime: Option<Duration>) -> String {
        let (browser, now) = (self.new_browser(), self.clock.monotonic());
        let expires = now + lifetime.map_or(LIFETIME, |lifetime| lifetime.min(LIFETIME));
        let mut sessions = self.sessions.lock();
        sessions.retain(|session| session.expires > now);
        let own: Vec<usize> =
            (0..sessions.len()).filter(|at| sessions[*at].user.name == user.name).collect();
        if own.len() >= SESSIONS_PER_USER_MAX {
            sessions.remove(own[0]);
        } else if sessions.len() >= SESSIONS_MAX {
            sessions.remove(0);
        }
        sessions.push(Session { key: self.key(&browser), user, expires });
        browser
    }

    /// The user who is logged in with a browser.
    pub(crate) fn user(&self, browser: &str) -> Option<SessionUser> {
        let (key, now) = (self.key(browser), self.clock.monotonic());
        let sessions = self.sessions.lock();
        let session =
            sessions.iter().find(|session| session.key == key && session.expires > now)?;
        Some(session.user.clone())
    }

    pub(crate) fn end(&self, browser: &str) {
        let key = self.key(browser);
        self.sessions.lock().retain(|session| session.key != key);
    }

    /// Stores a notice for the next page. It is not passed in the URL, because anyone could then
    /// forge a link that shows a false notice.
    pub(crate) fn leave_notice(&self, browser: &str, done: Done) {
        let mut notices = self.notices.lock();
        notices.truncate(NOTICES_MAX - 1);
        notices.push_front((self.key(browser), done));
    }

    pub(crate) fn take_notice(&self, browser: &str) -> Option<Done> {
        let (key, mut notices) = (self.key(browser), self.notices.lock());
        let at = notices.iter().position(|(of, _)| *of == key)?;
        notices.remove(at).map(|(_, done)| done)
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::clock::ManualClock;

    use super::*;

    #[test]
    fn sessions_end_with_their_time_and_when_a_user_has_too_many() {
        let clock = Arc::new(ManualClock::default());
        let sessions = Sessions::new(7, Arc::clone(&clock) as _);
        let user = |name: &str| SessionUser {
            name: name.to_owned(),
            groups: Vec::new(),
            password_keys: Vec::new(),
            renewal: None,
        };
        let short = sessions.begin(user("a"), Some(Duration::from_secs(5)));
        let many: Vec<_> =
            (0..=SESSIONS_PER_USER_MAX).map(|_| sessions.begin(user("b"), None)).collect();
        assert_eq!(home_of(&short), Some(7));
        assert!(sessions.user(&short).is_some() && sessions.user(&many[0]).is_none());
        clock.advance(Duration::from_secs(5));
        assert!(sessions.user(&short).is_none() && sessions.user(&many[1]).is_some());
        clock.advance(LIFETIME);
        assert!(sessions.user(&many[1]).is_none());
    }
}
