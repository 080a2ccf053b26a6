//! Messages that the libraries of clients do not send.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustls::ClientConfig;
use strandline_auth::{ClientFinal, PlainMessage, ScramClient, ScramHash, Secret};
use strandline_client::{ClientError, ClientOptions, Connection, Security};
use strandline_harness::clients::{Client, Topic};
use strandline_harness::stream::trusting;
use strandline_harness::wire::{Body, Wire, api};
use strandline_protocol::messages::{
    MetadataRequest, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
};

use super::authentication::{PASSWORD, Site, TOPIC, USER};
use crate::suite::Run;

/// SASL_AUTHENTICATION_FAILED.
const AUTHENTICATION_FAILED: i16 = 58;

/// Timeout of a connection or request.
const PATIENCE: Duration = Duration::from_secs(20);

pub(super) fn run(run: &mut Run, site: &Site) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    run.check("a recorded login is worth nothing", runtime.block_on(replay(site)));
    run.check("nobody acts as another user", runtime.block_on(impersonate(site)));
    run.check("unknown users look like known ones", runtime.block_on(unknown_users(site)));
    run.check("only three APIs before a login", runtime.block_on(before_login(site)));
    run.check("tokens without requests", bare_tokens(site));
    Ok(())
}

/// A connection that has only chosen a mechanism.
async fn connect(address: &str, mechanism: &str) -> Result<Connection> {
    choose(address, None, mechanism).await
}

/// The same, with TLS.
async fn choose(
    address: &str,
    tls: Option<Arc<ClientConfig>>,
    mechanism: &str,
) -> Result<Connection> {
    let security = Security { tls, login: None };
    let options = ClientOptions { security, timeout: PATIENCE, ..ClientOptions::default() };
    let connection = Connection::connect(address, &options).await?;
    let answer =
        connection.request_at(&SaslHandshakeRequest { mechanism: mechanism.into() }, 1).await?;
    ensure!(answer.error_code == 0, "SaslHandshake: error {}", answer.error_code);
    Ok(connection)
}

async fn send(connection: &Connection, token: &[u8]) -> Result<SaslAuthenticateResponse> {
    let request = SaslAuthenticateRequest { auth_bytes: token.to_vec().into() };
    Ok(connection.request(&request).await?)
}

/// The messages of a login, and the answer to the last one.
async fn log_in(
    connection: &Connection,
    user: &str,
    password: &str,
) -> Result<([Vec<u8>; 2], ClientFinal, SaslAuthenticateResponse)> {
    let client = ScramClient::new(ScramHash::Sha256, user, password);
    let first = client.first();
    let challenge = send(connection, &first).await?;
    ensure!(challenge.error_code == 0, "first message: {:?}", challenge.error_message);
    let (expected, last) = client.answer(&challenge.auth_bytes)?;
    let answer = send(connection, &last).await?;
    Ok(([first, last], expected, answer))
}

async fn replay(site: &Site) -> Result<()> {
    let recorded = connect(&site.sasl, "SCRAM-SHA-256").await?;
    let ([first, last], expected, answer) = log_in(&recorded, USER, PASSWORD).await?;
    expected.verify(&answer.auth_bytes)?;
    let again = connect(&site.sasl, "SCRAM-SHA-256").await?;
    send(&again, &first).await?;
    is_failure(&send(&again, &last).await?)?;
    // The last message alone.
    let alone = connect(&site.sasl, "SCRAM-SHA-256").await?;
    is_failure(&send(&alone, &last).await?)
}

fn is_failure(answer: &SaslAuthenticateResponse) -> Result<()> {
    let code = answer.error_code;
    ensure!(code == AUTHENTICATION_FAILED && answer.auth_bytes.is_empty(), "error {code}");
    Ok(())
}

async fn impersonate(site: &Site) -> Result<()> {
    let scram = connect(&site.sasl, "SCRAM-SHA-256").await?;
    is_failure(&send(&scram, b"n,a=admin,n=alice,r=abc").await?)?;
    let token = connect(&site.sasl, "SCRAM-SHA-256").await?;
    is_failure(&send(&token, b"n,,n=alice,r=abc,tokenauth=true").await?)?;
    // The same user may be named twice.
    let same = connect(&site.sasl, "SCRAM-SHA-256").await?;
    let challenge = send(&same, b"n,a=alice,n=alice,r=abc").await?;
    ensure!(challenge.error_code == 0, "{:?}", challenge.error_message);
    let plain = PlainMessage { user: USER.to_owned(), password: Secret::new(PASSWORD) }.encode();
    let tls = || Ok::<_, anyhow::Error>(Some(trusting(site.certificate("ca.pem").as_ref())?));
    let other = choose(&site.sasl_ssl, tls()?, "PLAIN").await?;
    is_failure(&send(&other, &[b"admin", &plain[..]].concat()).await?)?;
    let own = choose(&site.sasl_ssl, tls()?, "PLAIN").await?;
    let answer = send(&own, &plain).await?;
    ensure!(answer.error_code == 0, "{:?}", answer.error_message);
    Ok(())
}

/// Salt and iterations of a user that does not exist stay the same, and the refusal comes at the same place.
async fn unknown_users(site: &Site) -> Result<()> {
    let mut challenges = Vec::new();
    for _ in 0..2 {
        let connection = connect(&site.sasl, "SCRAM-SHA-256").await?;
        let challenge = send(&connection, b"n,,n=nobody,r=abc").await?;
        ensure!(challenge.error_code == 0, "{:?}", challenge.error_message);
        let text = String::from_utf8(challenge.auth_bytes.to_vec())?;
        challenges.push(text.split_once(",s=").context("no salt")?.1.to_owned());
    }
    ensure!(challenges[0] == challenges[1], "the salt changes: {challenges:?}");
    let connection = connect(&site.sasl, "SCRAM-SHA-256").await?;
    let (_, _, answer) = log_in(&connection, "nobody", PASSWORD).await?;
    is_failure(&answer)
}

pub(super) async fn sessions(site: &Site) -> Result<()> {
    let connection = connect(&site.short, "SCRAM-SHA-256").await?;
    let (_, _, answer) = log_in(&connection, USER, PASSWORD).await?;
    ensure!(answer.session_lifetime_ms == 1000, "a session of {} ms", answer.session_lifetime_ms);
    let asked = MetadataRequest::default();
    let began = Instant::now();
    // Renewed in time, it goes on.
    for _ in 0..4 {
        tokio::time::sleep(Duration::from_millis(400)).await;
        connection.request(&asked).await?;
        let again = SaslHandshakeRequest { mechanism: "SCRAM-SHA-256".into() };
        connection.request_at(&again, 1).await?;
        let (_, _, answer) = log_in(&connection, USER, PASSWORD).await?;
        ensure!(answer.error_code == 0, "{:?}", answer.error_message);
    }
    ensure!(began.elapsed() > Duration::from_secs(1), "too quick to show anything");
    // Otherwise it ends with the next request after its time.
    while connection.request(&asked).await.is_ok() {
        ensure!(began.elapsed() < Duration::from_secs(30), "the session does not end");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    // A refused renewal ends it, too.
    let other = connect(&site.short, "SCRAM-SHA-256").await?;
    log_in(&other, USER, PASSWORD).await?;
    other.request_at(&SaslHandshakeRequest { mechanism: "SCRAM-SHA-256".into() }, 1).await?;
    is_failure(&log_in(&other, USER, "wrong").await?.2)?;
    ensure!(other.request(&asked).await.is_err(), "it goes on after a refusal");
    // Java's client does all that by itself.
    let security =
        format!("protocol=SASL_PLAINTEXT,mechanism=SCRAM-SHA-256,user={USER},password={PASSWORD}");
    let topic = Topic { bootstrap: site.short.clone(), name: TOPIC.to_owned() };
    let command = Client::Java.secured("produce", &topic, &security)?;
    let count = ["--producer", "long", "--codec", "none", "--count", "60", "--rate", "20"];
    command.args(count).output().map(drop)
}

async fn before_login(site: &Site) -> Result<()> {
    let connection = Connection::open(&site.sasl, "test", PATIENCE).await?;
    let refused = connection.request(&MetadataRequest::default()).await;
    ensure!(matches!(refused, Err(ClientError::NoLogin)), "Metadata: {refused:?}");
    let large = connect(&site.sasl, "SCRAM-SHA-256").await?;
    let refused = send(&large, &vec![b'x'; 100 << 10]).await;
    ensure!(refused.is_err(), "a token of 100 KiB is read");
    let unknown = Connection::open(&site.sasl, "test", PATIENCE).await?;
    let answer =
        unknown.request_at(&SaslHandshakeRequest { mechanism: "GSSAPI".into() }, 1).await?;
    ensure!(answer.error_code == 33 && answer.mechanisms.len() == 2, "{answer:?}");
    Ok(())
}

/// SaslHandshake version 0, as in old clients.
fn bare_tokens(site: &Site) -> Result<()> {
    let mut wire = Wire::connect(&site.sasl)?;
    let mut answer = wire.call(api::SASL_HANDSHAKE, 0, &Body::new().string("SCRAM-SHA-256"))?;
    ensure!(answer.i16()? == 0, "SaslHandshake fails");
    let mut exchange = |token: &[u8]| {
        wire.send_raw(&Body::new().bytes(token).0)?;
        wire.receive_frame()
    };
    let client = ScramClient::new(ScramHash::Sha256, USER, PASSWORD);
    let challenge = exchange(&client.first())?;
    let (expected, last) = client.answer(&challenge)?;
    expected.verify(&exchange(&last)?)?;
    wire.list_offset(TOPIC, 0, -1).map(drop)
}
