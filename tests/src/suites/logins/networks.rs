//! `super.user.networks` on Kafka listeners, the admin API and the console.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use reqwest::header::{AUTHORIZATION, COOKIE, HeaderMap};
use strandline_client::Connection;
use strandline_harness::http;
use strandline_harness::ports::free_port;
use strandline_protocol::messages::MetadataRequest;

use super::browser::Browser;
use super::{CommandLine, PASSWORD, TIMEOUT, basic, connect, password, with_sasl};

const SETTING: &str = "super.user.networks";
const PAGE: &str = "/console/topics";

const INSIDE: [u8; 4] = [127, 0, 0, 6];
const OUTSIDE: [u8; 4] = [127, 0, 0, 1];

pub(super) async fn check(dir: &Path) -> Result<()> {
    let open = format!("127.0.0.1:{}", free_port()?);
    let mut broker = with_sasl(dir)
        .listeners(format!("PLAINTEXT://127.0.0.1:{},OPEN://{open}", free_port()?))
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,OPEN:PLAINTEXT")
        .set("authorizer.class.name", "acl")
        .set("super.users", "User:admin;User:op;User:ANONYMOUS")
        .set(SETTING, "127.0.0.0/8")
        .start()?;
    let admin = CommandLine::new(dir, broker.bootstrap(), "admin")?;
    admin.run("user create op", PASSWORD)?;
    admin.run("user create alice", PASSWORD)?;
    admin.run("topic create orders", "")?;
    ensure!(sees_topics(&open).await?, "an anonymous super user is refused inside");
    broker.stop()?;
    broker.start_again_with(|options| options.set(SETTING, "127.0.0.6/31"))?;

    ensure!(!sees_topics(&open).await?, "an anonymous super user is admitted outside");
    connect(broker.bootstrap(), password("PLAIN", "alice", PASSWORD)).await?;
    let browser = |from: [u8; 4], secret| {
        let headers = HeaderMap::from_iter([(AUTHORIZATION, basic("op", secret).parse()?)]);
        Browser::with_address(broker.admin(), from.into(), headers)
    };
    let inside = browser(INSIDE, PASSWORD)?;
    inside.open("/v1/topics").await?.says(200, "orders")?;
    inside.log_in(PAGE, "op", PASSWORD).await?.is_for("op", PAGE)?;
    let cookie = format!("{COOKIE}: {}", inside.cookie());
    let moved = http::send(broker.admin(), &format!("GET {PAGE}"), &[&cookie], "", TIMEOUT)?;
    ensure!(moved.status == 403 && moved.body.contains(SETTING), "a session outside: {moved:?}");
    // The refusal does not tell whether the password is right.
    for secret in [PASSWORD, "wrong"] {
        for mechanism in ["PLAIN", "SCRAM-SHA-512"] {
            let refused = connect(broker.bootstrap(), password(mechanism, "op", secret)).await;
            let error = refused.err().context("a super user logs in outside")?.to_string();
            ensure!(error.contains(SETTING), "{error}");
        }
        let outside = browser(OUTSIDE, secret)?;
        outside.open("/v1/topics").await?.says(403, SETTING)?;
        outside.log_in(PAGE, "op", secret).await?.says(403, SETTING)?;
    }
    broker.stop()
}

async fn sees_topics(address: &str) -> Result<bool> {
    let connection = Connection::open(address, "test", TIMEOUT).await?;
    let all = MetadataRequest { topics: None, ..Default::default() };
    Ok(!connection.request(&all).await?.topics.is_empty())
}
