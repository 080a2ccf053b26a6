//! A user who has one token, and uses it on a Kafka listener, the admin API and the console.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_client::Connection;
use strandline_harness::http::{self, Answer};
use strandline_protocol::messages::{
    MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};

use super::{CLAIM, PAGE, Site, TOPICS};
use crate::suites::logins::TIMEOUT;
use crate::suites::logins::browser::Browser;

pub(super) struct Member {
    browser: Browser,
    pub(super) connection: Connection,
    pub(super) token: String,
    admin: String,
}

impl Member {
    pub(super) async fn log_in(site: &Site<'_>, user: &str, groups: &[&str]) -> Result<Self> {
        Self::with_claim(site, user, json!(groups)).await
    }

    /// With `null`, the token lacks the claim `groups`.
    pub(super) async fn with_claim(site: &Site<'_>, user: &str, groups: Value) -> Result<Self> {
        user.clone_into(&mut site.provider.realm().await.user);
        site.provider.realm().await.groups = groups;
        let browser = Browser::new(&site.admin)?;
        browser.sign_on(PAGE).await?.is_for(user, PAGE)?;
        let token = site.provider.realm().await.issued["access_token"]
            .as_str()
            .context("no token")?
            .to_owned();
        let connection = Connection::open(&site.bootstrap, "test", TIMEOUT).await?;
        let member = Self { browser, connection, token, admin: site.admin.clone() };
        member.authenticate(&member.connection).await?;
        Ok(member)
    }

    /// Presents its token on a connection, which may have logged in before.
    pub(super) async fn authenticate(&self, connection: &Connection) -> Result<()> {
        connection.request_at(&SaslHandshakeRequest { mechanism: "OAUTHBEARER".into() }, 1).await?;
        let auth_bytes = format!("n,,\x01auth=Bearer {}\x01\x01", self.token).into();
        let answer = connection.request(&SaslAuthenticateRequest { auth_bytes }).await?;
        ensure!(answer.error_code == 0, "{answer:?}");
        Ok(())
    }

    pub(super) fn get(&self, path: &str, headers: &[&str]) -> Result<Answer> {
        let login = format!("Authorization: Bearer {}", self.token);
        http::send(
            &self.admin,
            &format!("GET {path}"),
            &[&[&*login], headers].concat(),
            "",
            TIMEOUT,
        )
    }

    /// Checks which lists of its health report name the setting for groups.
    pub(super) fn is_told_of_claim(&self, expected: &[&str]) -> Result<()> {
        let answer = self.get("/v1/health", &[])?;
        let health: Value = serde_json::from_str(&answer.body)?;
        let mut found = vec!["findings", "notices"];
        found.retain(|list| health[*list].to_string().contains(CLAIM));
        ensure!(answer.status == 200 && found == expected, "{answer:?}");
        Ok(())
    }

    /// Checks that it sees exactly these topics in all three places.
    pub(super) async fn sees(&self, expected: &[&str]) -> Result<()> {
        let all = MetadataRequest { topics: None, ..Default::default() };
        let topics = self.connection.request(&all).await?.topics;
        let names: Vec<_> = topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
        lists(&names.join(" "), expected).context("a Kafka listener")?;
        let answer = self.get("/v1/topics", &[])?;
        ensure!(answer.status == if expected.is_empty() { 403 } else { 200 }, "{answer:?}");
        lists(&answer.body, expected).context("the admin API")?;
        lists(&self.browser.open(PAGE).await?.text, expected).context("the console")
    }
}

/// Checks which of the topics a response names.
pub(super) fn lists(response: &str, expected: &[&str]) -> Result<()> {
    let found: Vec<_> = TOPICS.into_iter().filter(|topic| response.contains(topic)).collect();
    ensure!(found == expected, "{found:?} instead of {expected:?} in {response}");
    Ok(())
}

/// Waits for a broker that is still applying changes, or loading its groups.
pub(super) async fn eventually<T>(check: impl AsyncFn() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        match check().await {
            Err(_) if began.elapsed() < TIMEOUT => {
                tokio::time::sleep(Duration::from_millis(100)).await
            }
            outcome => return outcome,
        }
    }
}
