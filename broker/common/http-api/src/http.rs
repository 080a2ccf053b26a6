//! Requests to an admin port over HTTP or HTTPS.

use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE};
use reqwest::{RequestBuilder, Response, StatusCode};
use serde_json::Value;
use strandline_client::http::{cause, direct_builder, read_body};
use strandline_client::{ForwardedResponse, Forwarder, Login, Security};
use tokio::sync::OnceCell;

use crate::client::{REGISTRY_PATH, RegistryRequest, Transport};
use crate::problem::{Code, Problem, Result};
use crate::route::Route;

/// The file in a broker's data directory with the address of its admin port and a token, one per
/// line.
pub const TOKEN_FILE: &str = "admin.token";

/// The header in which `/version` names that file to clients on the broker's machine.
pub const TOKEN_FILE_HEADER: &str = "strandline-token-file";

/// The header with which the operator inspects a tenant. The response repeats it, because an older
/// broker ignores it.
pub const TENANT_HEADER: &str = "strandline-tenant";

/// Takes a Kafka request of an operator who inspects a tenant, for the broker in the query.
pub const KAFKA_PATH: &str = "/kafka";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: usize = 64 << 20;
const TOKEN_FILE_BYTES_MAX: u64 = 1 << 10;

#[derive(Debug)]
pub struct Http {
    address: String,
    security: Security,
    /// The tenant that is inspected.
    tenant: Option<String>,
    client: reqwest::Client,
    /// The address and token of a broker on this machine.
    local: OnceCell<Option<(SocketAddr, crate::Secret)>>,
}

impl fmt::Display for Http {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.address)
    }
}

impl Transport for Http {
    fn send(&self, route: &'static Route, request: Value) -> BoxFuture<'_, Result<Value>> {
        Box::pin(async move {
            let (path, body) = route.to_http(request);
            let mut request = self.request(route.method.word(), &path).await?;
            if let Some(body) = body {
                request = request.header(CONTENT_TYPE, "application/json").body(body);
            }
            let (status, body) = self.exchange(request.timeout(route.timeout)).await?;
            match status {
                StatusCode::NO_CONTENT => Ok(Value::Null),
                _ if status.is_success() => {
                    serde_json::from_slice(&body).map_err(|_| self.not_json())
                }
                StatusCode::NOT_FOUND if body.is_empty() => Err(self.not_json()),
                _ => Err(self.problem(status, &body)),
            }
        })
    }

    fn registry(&self, request: RegistryRequest) -> BoxFuture<'_, Result<(u16, Value)>> {
        Box::pin(async move {
            let RegistryRequest { method, target, body } = request;
            let request = self.request(method.word(), &format!("{REGISTRY_PATH}{target}")).await?;
            let request = request.header(CONTENT_TYPE, "application/json").body(body);
            let (status, body) = self.exchange(request.timeout(PAGE_TIMEOUT)).await?;
            let body = if status == StatusCode::NO_CONTENT { b"null" } else { &body[..] };
            Ok((status.as_u16(), serde_json::from_slice(body).map_err(|_| self.not_json())?))
        })
    }
}

impl Http {
    /// The admin port at `HOST:PORT`. Without TLS and a login, a broker on this machine is sent the
    /// token in its data directory.
    pub fn new(address: String, security: Security) -> Result<Self> {
        let client = direct_builder(&security).connect_timeout(CONNECT_TIMEOUT).build();
        let client = client.map_err(|error| Code::Invalid.because(cause(&error)))?;
        Ok(Self { address, security, tenant: None, client, local: OnceCell::new() })
    }

    /// Makes all requests inspect a tenant.
    #[must_use]
    pub fn inspecting(self, tenant: Option<String>) -> Self {
        Self { tenant, ..self }
    }

    /// Carries Kafka's requests into the tenant that is inspected.
    pub fn forwarder(self: Arc<Self>) -> Arc<dyn Forwarder> {
        Arc::new(Tunnel(self))
    }

    pub fn url(&self) -> String {
        format!("{}://{self}", if self.security.tls.is_some() { "https" } else { "http" })
    }

    /// A page of plain text, such as `/version`.
    pub async fn page(&self, path: &str) -> Result<String> {
        let request = self.request("GET", path).await?.timeout(PAGE_TIMEOUT);
        match self.exchange(request).await? {
            (StatusCode::OK, body) => Ok(String::from_utf8_lossy(&body).into_owned()),
            (status, body) => Err(self.problem(status, &body)),
        }
    }

    async fn request(&self, method: &str, path: &str) -> Result<RequestBuilder> {
        let method: reqwest::Method = method.parse().map_err(|e| Code::Invalid.because(e))?;
        let request = self.client.request(method.clone(), self.url() + path);
        Ok(match &self.security.login {
            Some(Login::Password { user, password, .. }) => {
                request.basic_auth(user, Some(password.reveal()))
            }
            Some(Login::Token { source, .. }) => {
                let token = source.token(&self.address).await;
                request.bearer_auth(
                    token
                        .map_err(|error| Code::Unauthenticated.because(format!("{error:#}")))?
                        .reveal(),
                )
            }
            Some(Login::AwsIam(_)) => {
                let text =
                    "AWS_MSK_IAM is for Amazon MSK; the admin port needs a password or token";
                return Err(Code::Invalid.because(text));
            }
            None if self.security.tls.is_some() => request,
            None => match self.local.get_or_try_init(|| self.find_token()).await? {
                // To the address that was checked, whatever the name resolves to next.
                Some((address, token)) => (self.client)
                    .request(method, format!("http://{address}{path}"))
                    .header(AUTHORIZATION, format!("Local {}", token.0)),
                None => request,
            },
        })
    }

    async fn find_token(&self) -> Result<Option<(SocketAddr, crate::Secret)>> {
        let request = self.client.get(format!("http://{self}/version")).timeout(PAGE_TIMEOUT);
        let response: Response = request.send().await.map_err(|error| self.failure(&error))?;
        let file = response.headers().get(TOKEN_FILE_HEADER);
        let file = file.and_then(|file| str::from_utf8(file.as_bytes()).ok());
        let found = file.zip(response.remote_addr());
        Ok(found.and_then(|(file, peer)| Some((peer, read_token(Path::new(file), peer)?))))
    }

    async fn exchange(&self, request: RequestBuilder) -> Result<(StatusCode, Vec<u8>)> {
        let request = self.tenant.iter().fold(request, |it, name| it.header(TENANT_HEADER, name));
        let mut response = request.send().await.map_err(|error| self.failure(&error))?;
        if self.tenant.is_some() && !response.headers().contains_key(TENANT_HEADER) {
            let text = format!("{self} cannot inspect tenants: the broker is older than this CLI");
            return Err(Code::Unavailable.because(text));
        }
        let body = read_body(&mut response, RESPONSE_BYTES_MAX).await;
        let Some(body) = body.map_err(|error| self.failure(&error))? else {
            let text = format!("the response of {self} exceeds {RESPONSE_BYTES_MAX} bytes");
            return Err(Code::Unavailable.because(text));
        };
        Ok((response.status(), body))
    }

    fn problem(&self, status: StatusCode, body: &[u8]) -> Problem {
        let answered = |text: &str| format!("{self} answered: {status} {}", text.trim_end());
        match serde_json::from_slice::<Problem>(body) {
            Ok(problem) if problem.code.is_refusal() => {
                problem.code.because(answered(&problem.detail))
            }
            Ok(problem) => problem,
            Err(_) => Code::Unavailable.because(answered(&String::from_utf8_lossy(body))),
        }
    }

    fn not_json(&self) -> Problem {
        Code::Unavailable.because(format!(
            "invalid response from {self}: expected JSON from the admin port of Strandline 0.9.0 or later"
        ))
    }

    fn failure(&self, error: &reqwest::Error) -> Problem {
        let cause = cause(error);
        let hint = match self.security.tls {
            Some(_) => "",
            None => "; if it requires TLS and a login, use --command-config",
        };
        Code::Unavailable.because(if error.is_connect() || error.is_builder() {
            format!(
                "cannot connect to the admin port at {self}; set its address with --admin \
                 HOST:PORT: {cause}"
            )
        } else if error.is_timeout() {
            format!("{self} does not respond")
        } else {
            format!(
                "no valid response from {self} ({cause}): the broker has stopped, or this is not \
                 an admin port{hint}"
            )
        })
    }
}

#[derive(Debug)]
struct Tunnel(Arc<Http>);

impl Forwarder for Tunnel {
    fn forward(&self, broker: Option<i32>, body: Bytes) -> ForwardedResponse {
        let http = Arc::clone(&self.0);
        let query = broker.map(|id| format!("?broker={id}")).unwrap_or_default();
        let sending = async move {
            let request = http.request("POST", &format!("{KAFKA_PATH}{query}")).await?;
            match http.exchange(request.body(body).timeout(PAGE_TIMEOUT)).await? {
                (StatusCode::OK, body) => Ok(body.into()),
                (status, body) => Err(http.problem(status, &body)),
            }
        };
        Box::pin(async { sending.await.map_err(std::io::Error::other::<Problem>) })
    }
}

/// The token in `file`, if it is meant for the server at `peer`. Any other server must not get it
/// by naming the file.
fn read_token(file: &Path, peer: SocketAddr) -> Option<crate::Secret> {
    let mut text = String::new();
    let opened = (file.ends_with(TOKEN_FILE) && file.is_file()).then(|| File::open(file))?.ok()?;
    opened.take(TOKEN_FILE_BYTES_MAX).read_to_string(&mut text).ok()?;
    let (bound, token) = text.trim_end().split_once('\n')?;
    let bound: SocketAddr = bound.parse().ok()?;
    // A socket for all of IPv6 has IPv4 too, but not the other way round.
    let is_any = bound.ip().is_unspecified() && (bound.is_ipv6() || peer.is_ipv4());
    let is_same = bound.ip() == peer.ip() || (is_any && peer.ip().is_loopback());
    (is_same && bound.port() == peer.port()).then(|| crate::Secret(token.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_goes_only_to_the_address_in_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(TOKEN_FILE);
        for (bound, peer, is_sent) in [
            ("127.0.0.1:9644", "127.0.0.1:9644", true),
            ("0.0.0.0:9644", "127.0.0.1:9644", true),
            ("127.0.0.1:9644", "127.0.0.1:9645", false),
            ("127.0.0.1:9644", "127.0.0.2:9644", false),
            ("0.0.0.0:9644", "[::1]:9644", false),
            ("0.0.0.0:9644", "192.0.2.1:9644", false),
        ] {
            std::fs::write(&file, format!("{bound}\nsecret\n")).unwrap();
            assert_eq!(read_token(&file, peer.parse().unwrap()).is_some(), is_sent, "{peer}");
        }
    }
}
