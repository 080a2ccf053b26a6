//! The client's side of the admin port.

use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::de::DeserializeOwned;
use strandline_client::{Login, Security, encrypt};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::arguments::{ADMIN, CommandConfig};

/// Timeout for the beginning of the response.
pub(super) const PATIENCE: Duration = Duration::from_secs(5);

/// Maximum size of the head, and of an error.
const HEAD_BYTES_MAX: u64 = 16 << 10;

const PAGE_BYTES_MAX: u64 = 64 << 20;

/// The body of a response. HTTP/1.0: the server closes the connection at its end.
pub(super) type Body = BufReader<Either<TcpStream, TlsStream<TcpStream>>>;

/// An admin port, and how to log in there.
#[derive(Debug)]
pub(super) struct AdminPort {
    address: String,
    security: Security,
}

impl fmt::Display for AdminPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.address)
    }
}

impl AdminPort {
    /// The port at `address`, or at the usual place.
    pub(super) fn new(address: Option<String>, config: &CommandConfig) -> Result<Self> {
        let profile = config.selected_profile(address.as_deref())?;
        let security = config.security(&profile)?;
        let address = address.or(profile.admin);
        ensure!(
            address.is_some() || profile.bootstrap.is_empty(),
            "the profile does not say where the admin port of {} is: use --admin HOST:PORT, or set it with the profile",
            profile.bootstrap
        );
        let address = address.unwrap_or_else(|| ADMIN.to_owned());
        Ok(Self { address, security })
    }

    /// The body of the response to one request.
    pub(super) async fn get(&self, path: &str) -> Result<Body> {
        self.request("GET", path, "", PATIENCE).await
    }

    /// A page in JSON, which may take up to `patience`.
    pub(super) async fn json<T: DeserializeOwned>(
        &self,
        path: &str,
        patience: Duration,
    ) -> Result<T> {
        let mut page = String::new();
        let answer = self.request("GET", path, "", patience).await?;
        answer.take(PAGE_BYTES_MAX).read_to_string(&mut page).await?;
        serde_json::from_str(&page).context("the broker is older")
    }

    /// Sends a change, which may take up to `patience`.
    pub(super) async fn post(&self, path: &str, patience: Duration) -> Result<()> {
        self.request("POST", path, "", patience).await.map(drop)
    }

    /// The same, for what the answer says.
    pub(super) async fn ask(&self, path: &str, patience: Duration) -> Result<String> {
        self.send("POST", path, "", patience).await
    }

    /// Sends a request with a body in JSON, or without one.
    pub(super) async fn send(
        &self,
        method: &str,
        path: &str,
        body: &str,
        patience: Duration,
    ) -> Result<String> {
        let mut said = String::new();
        let answer = self.request(method, path, body, patience).await?;
        answer.take(HEAD_BYTES_MAX).read_to_string(&mut said).await?;
        Ok(said.trim_end().to_owned())
    }

    /// The answer as it comes.
    pub(super) async fn request(
        &self,
        method: &str,
        path: &str,
        body: &str,
        patience: Duration,
    ) -> Result<Body> {
        timeout(patience, self.begin(method, path, body))
            .await
            .with_context(|| format!("{self} does not answer"))?
    }

    async fn begin(&self, method: &str, path: &str, body: &str) -> Result<Body> {
        let stream = TcpStream::connect(&self.address)
            .await
            .with_context(|| format!("no admin port at {self}; set it with --admin HOST:PORT"))?;
        let mut stream = match &self.security.tls {
            Some(config) => Either::Right(encrypt(config, &self.address, stream).await?),
            None => Either::Left(stream),
        };
        let authorization = self.security.login.as_ref().map(authorization).unwrap_or_default();
        let request = format!(
            "{method} {path} HTTP/1.0\r\nHost: {self}\r\n{authorization}Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let mut answer = BufReader::new(stream);
        let mut head = (&mut answer).take(HEAD_BYTES_MAX);
        let mut first = String::new();
        head.read_line(&mut first).await?;
        loop {
            let mut line = String::new();
            if head.read_line(&mut line).await? == 0 {
                let hint = match self.security.tls {
                    Some(_) => "",
                    None => ": if it has TLS and a login, use --command-config",
                };
                bail!("{self} does not answer as an admin port{hint}");
            }
            if line.trim_end().is_empty() {
                break;
            }
        }
        if first.contains(" 200 ") {
            return Ok(answer);
        }
        let mut said = String::new();
        answer.take(HEAD_BYTES_MAX).read_to_string(&mut said).await?;
        bail!("{self} answered: {} {}", first.trim_end(), said.trim_end())
    }
}

/// The header that logs in.
fn authorization(login: &Login) -> String {
    match login {
        Login::Password { user, password, .. } => {
            let both = BASE64_STANDARD.encode(format!("{user}:{}", password.reveal()));
            format!("Authorization: Basic {both}\r\n")
        }
        Login::Token(token) => format!("Authorization: Bearer {}\r\n", token.reveal()),
    }
}
