//! Single sign-on, with the settings that docs/operations/console.md gives for each provider.
//!
//! Nothing here waits for a token to expire. Providers issue tokens with a lifetime of zero, which
//! the broker accepts within its clock skew, and has to renew for the next request.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use jsonwebtoken::EncodingKey;
use strandline_client::{Login, TokenSource};
use strandline_harness::broker::{Broker, BrokerOptions};

use super::browser::Browser;
use super::provider::{AUDIENCE, CLIENT_ID, Kind, Provider, SECRET, new_key};
use super::{TIMEOUT, connect, with_sasl};
use crate::suite::Run;

const PAGE: &str = "/console/topics?q=orders";
const OFFLINE: &str = "openid offline_access";
const HOUR: u64 = 3_600;

pub(super) async fn run(run: &mut Run) {
    let Some(key) = run.attempt("a key for providers", new_key()) else { return };
    let dir = run.dir().to_owned();
    run.check("Okta", okta(&dir.join("okta"), &key).await);
    run.check("Auth0", auth0(&dir.join("auth0"), &key).await);
    run.check("Auth0 with opaque access tokens", opaque(&dir.join("opaque"), &key).await);
    run.check("Keycloak", keycloak(&dir.join("keycloak"), &key).await);
}

async fn okta(dir: &Path, key: &EncodingKey) -> Result<()> {
    let provider = Provider::start(Kind::Okta, key, "alice@example.com").await?;
    let options = options(dir, &provider)?.set("console.oidc.client.secret", SECRET);
    let broker = options.set("console.oidc.scope", OFFLINE).start()?;
    provider.realm().await.secret = Some("rotated");
    let refused = Browser::new(broker.admin())?.sign_on(PAGE).await?;
    refused.says(403, "invalid_client: The client secret is invalid.")?;
    provider.realm().await.secret = Some(SECRET);
    renewals(dir, broker, &provider).await
}

async fn auth0(dir: &Path, key: &EncodingKey) -> Result<()> {
    let provider = Provider::start(Kind::Auth0, key, "auth0|5f7c8ec7").await?;
    let options = options(dir, &provider)?.set("console.oidc.client.secret", SECRET);
    let options = options.set("console.oidc.audience", AUDIENCE);
    let broker = options.set("console.oidc.scope", OFFLINE).start()?;
    renewals(dir, broker, &provider).await
}

/// At first, neither an audience nor `offline_access` is requested.
async fn opaque(dir: &Path, key: &EncodingKey) -> Result<()> {
    let provider = Provider::start(Kind::Auth0, key, "auth0|5f7c8ec7").await?;
    let mut broker = options(dir, &provider)?.set("console.oidc.client.secret", SECRET).start()?;
    // The ID token is valid, but lists no groups.
    Browser::new(broker.admin())?.sign_on(PAGE).await?.says(403, "console.oidc.audience")?;
    broker.stop()?;
    broker.start_again_with(|options| options.set("console.oidc.audience", AUDIENCE))?;
    // Without a refresh token, the session ends with its token.
    let browser = Browser::new(broker.admin())?;
    browser.sign_on(PAGE).await?.is_login()?;
    provider.realm().await.lifetime = HOUR;
    browser.sign_on(PAGE).await?.is_for("auth0|5f7c8ec7", PAGE)?;
    let refused = connect(broker.bootstrap(), newest(&provider, "id_token", dir).await?).await;
    let error = refused.err().context("an ID token logs a client in")?.to_string();
    ensure!(error.contains("another audience"), "{error}");
    // Only pages of the console are returned to.
    let elsewhere = "/console/login/oidc?next=/metrics";
    Browser::new(broker.admin())?.open(elsewhere).await?.is_for("auth0|5f7c8ec7", "/")?;
    broker.stop()
}

/// With a public client.
async fn keycloak(dir: &Path, key: &EncodingKey) -> Result<()> {
    let provider = Provider::start(Kind::Keycloak, key, "f81d4fae-7dec").await?;
    provider.realm().await.secret = None;
    let broker = options(dir, &provider)?.start()?;
    Browser::new(broker.admin())?.sign_on(PAGE).await?.says(403, "another audience")?;
    provider.realm().await.has_audience_mapper = true;
    renewals(dir, broker, &provider).await
}

fn options(dir: &Path, provider: &Provider) -> Result<BrokerOptions> {
    std::fs::create_dir(dir)?;
    Ok(with_sasl(dir)
        .set("sasl.enabled.mechanisms", "OAUTHBEARER")
        .set("sasl.oauthbearer.jwks.endpoint.url", &provider.keys_url)
        .set("sasl.oauthbearer.expected.issuer", &provider.issuer)
        .set("sasl.oauthbearer.expected.audience", AUDIENCE)
        .set("sasl.oauthbearer.clock.skew.seconds", HOUR)
        .set("console.oidc.client.id", CLIENT_ID)
        .set("audit.file", dir.join("audit.log").display()))
}

async fn newest(provider: &Provider, name: &str, dir: &Path) -> Result<Login> {
    let (realm, file) = (provider.realm().await, dir.join(name));
    std::fs::write(&file, realm.issued[name].as_str().context("no such token")?)?;
    Ok(Login::Token { source: TokenSource::File(file), extensions: Vec::new() })
}

/// A session lasts as long as the provider renews its token.
async fn renewals(dir: &Path, mut broker: Broker, provider: &Provider) -> Result<()> {
    let (browser, user) = (Browser::new(broker.admin())?, provider.realm().await.user.clone());
    browser.sign_on(PAGE).await?.is_for(&user, PAGE)?;

    provider.realm().await.is_down = true;
    browser.open(PAGE).await?.says(503, "The identity provider cannot be used")?;
    provider.realm().await.is_down = false;
    browser.open(PAGE).await?.is_for(&user, PAGE).context("after an outage")?;

    leave_during_renewal(&browser, provider).await?;
    browser.open(PAGE).await?.is_for(&user, PAGE).context("after a cancelled request")?;

    provider.realm().await.user = "mallory".to_owned();
    browser.open(PAGE).await?.is_login().context("with a token for another user")?;
    provider.realm().await.user.clone_from(&user);
    browser.sign_on(PAGE).await?.is_for(&user, PAGE)?;

    provider.realm().await.revoke_logins();
    browser.open(PAGE).await?.is_login().context("after a revocation")?;
    browser.sign_on(PAGE).await?.is_for(&user, PAGE)?;

    provider.realm().await.lifetime = HOUR;
    provider.realm().await.refreshes = 0;
    for page in try_join_all((0..8).map(|_| browser.open(PAGE))).await? {
        page.is_for(&user, PAGE).context("in several tabs")?;
    }
    let refreshes = provider.realm().await.refreshes;
    ensure!(refreshes == 1, "{refreshes} renewals of one token");
    connect(broker.bootstrap(), newest(provider, "access_token", dir).await?).await?;

    broker.stop()?;
    let audit = std::fs::read_to_string(dir.join("audit.log"))?;
    ensure!(audit.contains("invalid_grant"), "the revocation is not in the audit log: {audit}");
    for line in broker.lines().into_iter().chain([audit]) {
        ensure!(!line.contains("-proof-") && !line.contains(SECRET), "a secret is shown: {line}");
    }
    Ok(())
}

/// Closes a tab after the provider has used up the refresh token, and before its response arrives.
async fn leave_during_renewal(browser: &Browser, provider: &Provider) -> Result<()> {
    let _held = provider.network.lock().await;
    provider.realm().await.refreshes = 0;
    let renewing = async {
        while provider.realm().await.refreshes == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        page = browser.open(PAGE) => anyhow::bail!("a page without a valid token: {page:?}"),
        renewed = tokio::time::timeout(TIMEOUT, renewing) => renewed?,
    }
    // A round trip gives the broker time to notice the closed connection.
    browser.open("/healthz").await.map(drop)
}
