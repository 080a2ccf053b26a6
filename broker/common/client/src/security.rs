//! TLS and SASL of a client.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig};
use strandline_auth::{BearerMessage, Mechanism, PlainMessage, ScramClient, Secret};
use strandline_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
};
use strandline_supervisor::host::file_io;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::aws_iam::AWS_MSK_IAM;
use crate::{AwsIam, ClientCredentials, ClientError, Connection};

/// The SaslHandshake version after which tokens are sent in SaslAuthenticate requests.
const HANDSHAKE_VERSION: i16 = 1;

/// How a client checks brokers, and proves who it is. By default it does neither.
#[derive(Debug, Clone, Default)]
pub struct Security {
    /// For listeners with TLS.
    pub tls: Option<Arc<ClientConfig>>,
    /// For listeners with SASL.
    pub login: Option<Login>,
}

/// What a client logs in with.
#[derive(Debug, Clone)]
pub enum Login {
    /// A password, with PLAIN or SCRAM.
    Password {
        /// The mechanism.
        mechanism: Mechanism,
        /// Who the client is.
        user: String,
        /// Its password.
        password: Secret,
    },
    /// A token of an identity provider, with OAUTHBEARER.
    Token {
        /// Where it comes from.
        source: TokenSource,
        /// Names and values that are sent with it.
        extensions: Vec<(String, String)>,
    },
    /// An AWS identity, with `AWS_MSK_IAM`.
    AwsIam(Arc<AwsIam>),
}

/// Where tokens for OAUTHBEARER come from.
#[derive(Debug, Clone)]
pub enum TokenSource {
    /// A file, which another program may renew.
    File(PathBuf),
    /// The token endpoint of an identity provider.
    Provider(Arc<ClientCredentials>),
    /// A signature for Amazon MSK.
    AwsIam(Arc<AwsIam>),
}

impl TokenSource {
    /// A current token for the broker at `HOST:PORT`.
    ///
    /// # Errors
    /// If the file, the provider or the credentials are unavailable.
    pub async fn token(&self, address: &str) -> anyhow::Result<Secret> {
        match self {
            Self::File(path) => {
                let file = path.clone();
                let token = file_io(|| strandline_text::decode(&std::fs::read(file)?)).await;
                let token = token.with_context(|| format!("cannot read {}", path.display()))?;
                Ok(Secret::new(token.trim()))
            }
            Self::Provider(provider) => Box::pin(provider.token()).await,
            Self::AwsIam(identity) => Box::pin(identity.token(host_of(address))).await,
        }
    }
}

/// Adds `NAME=VALUE` pairs before the separator that ends a message of OAUTHBEARER (RFC 7628, 3.1).
fn with_extensions(mut message: Vec<u8>, extensions: &[(String, String)]) -> Vec<u8> {
    let end = message.pop();
    let pairs = extensions.iter().map(|(name, value)| format!("{name}={value}\u{1}"));
    message.extend(pairs.flat_map(String::into_bytes).chain(end));
    message
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Encrypts a connection to `HOST:PORT`, and checks the broker's certificate.
///
/// # Errors
/// If one side refuses the other.
pub async fn encrypt(
    config: &Arc<ClientConfig>,
    address: &str,
    stream: TcpStream,
) -> Result<TlsStream<TcpStream>, ClientError> {
    let failed = |reason: String| ClientError::Tls { address: address.to_owned(), reason };
    let host = host_of(address).trim_matches(['[', ']']).to_owned();
    let name = ServerName::try_from(host).map_err(|error| failed(error.to_string()))?;
    let connected = TlsConnector::from(Arc::clone(config)).connect(name, stream).await;
    connected.map_err(|error| failed(humane(&error)))
}

/// The error with what to do about it.
fn humane(error: &io::Error) -> String {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    match cause {
        // The signature is bad if another authority has the same name.
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => "the broker's certificate is from an unknown authority; add that authority's \
             certificate to ssl.truststore.location"
            .to_owned(),
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(other))) => format!(
            "the broker's certificate has X.509 version 1 or is an authority ({other}). Add the \
     certificate itself to ssl.truststore.location, or sign another with `openssl x509 -req \
     -extfile FILE`, where FILE sets subjectAltName"
        ),
        Some(rustls::Error::InvalidMessage(_)) => {
            "the listener does not speak TLS; see security.protocol".to_owned()
        }
        Some(cause) => cause.to_string(),
        None => error.to_string(),
    }
}

impl Connection {
    /// Authenticates with SASL to the broker at `HOST:PORT`. Returns how long the session lasts, if
    /// the broker limits it.
    pub(crate) async fn log_in(
        &self,
        login: &Login,
        address: &str,
    ) -> Result<Option<Duration>, ClientError> {
        let mechanism = match login {
            Login::Password { mechanism, .. } => mechanism.name(),
            Login::Token { .. } => Mechanism::OauthBearer.name(),
            Login::AwsIam(_) => AWS_MSK_IAM,
        };
        let failed = |reason: String| ClientError::Authentication { mechanism, reason };
        let handshake = SaslHandshakeRequest { mechanism: mechanism.into() };
        let answer = self.request_at(&handshake, HANDSHAKE_VERSION).await?;
        if answer.error_code != 0 {
            let offered: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
            return Err(failed(match offered.is_empty() {
                true => "the listener has no SASL; see security.protocol".to_owned(),
                false => format!("the listener has only {}", offered.join(", ")),
            }));
        }
        let malformed = |error: strandline_auth::SaslError| failed(error.to_string());
        let unavailable = |error: anyhow::Error| failed(format!("{error:#}"));
        let last = match login {
            Login::Token { source, extensions } => {
                let token = source.token(address).await.map_err(unavailable)?;
                let message = BearerMessage { authorization_id: None, token };
                let answer = self.present(with_extensions(message.encode(), extensions)).await;
                if let (Err(_), TokenSource::Provider(provider)) = (&answer, source) {
                    provider.forget().await;
                }
                answer?
            }
            Login::AwsIam(identity) => {
                let message = Box::pin(identity.message(host_of(address))).await;
                self.exchange(mechanism, message.map_err(unavailable)?).await?
            }
            Login::Password { mechanism: Mechanism::Scram(hash), user, password } => {
                let client = ScramClient::new(*hash, user, password.reveal());
                let challenge = self.exchange(mechanism, client.first()).await?;
                let (last, proof) = client.answer(&challenge.auth_bytes).map_err(malformed)?;
                let answer = self.exchange(mechanism, proof).await?;
                last.verify(&answer.auth_bytes).map_err(malformed)?;
                answer
            }
            Login::Password { user, password, .. } => {
                let message = PlainMessage { user: user.clone(), password: password.clone() };
                self.exchange(mechanism, message.encode()).await?
            }
        };
        let lifetime_ms = u64::try_from(last.session_lifetime_ms).ok().filter(|ms| *ms > 0);
        Ok(lifetime_ms.map(Duration::from_millis))
    }

    /// Sends the message of OAUTHBEARER.
    async fn present(&self, message: Vec<u8>) -> Result<SaslAuthenticateResponse, ClientError> {
        let mechanism = Mechanism::OauthBearer.name();
        let answer = self.exchange(mechanism, message).await?;
        if answer.auth_bytes.is_empty() {
            return Ok(answer);
        }
        // The reason comes after this.
        self.exchange(mechanism, vec![1]).await?;
        Err(ClientError::Authentication { mechanism, reason: "the token is refused".to_owned() })
    }

    async fn exchange(
        &self,
        mechanism: &'static str,
        token: Vec<u8>,
    ) -> Result<SaslAuthenticateResponse, ClientError> {
        let answer = self.request(&SaslAuthenticateRequest { auth_bytes: token.into() }).await?;
        if answer.error_code == 0 {
            return Ok(answer);
        }
        let reason = answer.error_message.as_deref().unwrap_or("refused").to_owned();
        Err(ClientError::Authentication { mechanism, reason })
    }
}
