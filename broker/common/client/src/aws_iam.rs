//! Logs in to Amazon MSK with IAM, as Amazon's `aws-msk-iam-auth` does: the client presents a URL
//! for the action `kafka-cluster:Connect` that it has signed with Signature Version 4.

use std::pin::Pin;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use aws_config::{BehaviorVersion, Region, SdkConfig};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials as _;
use aws_sigv4::http_request::{
    SignableBody, SignableRequest, SignatureLocation, SigningSettings, sign,
};
use aws_sigv4::sign::v4::SigningParams;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::json;
use strandline_auth::Secret;
use strandline_protocol::clock::{Clock as _, SystemClock};
use tokio::sync::Mutex;

/// The name of Amazon's own SASL mechanism.
pub(crate) const AWS_MSK_IAM: &str = "AWS_MSK_IAM";

const SERVICE: &str = "kafka-cluster";
const ACTION: &str = "kafka-cluster:Connect";
const USER_AGENT: &str = concat!("strandline/", env!("CARGO_PKG_VERSION"));

/// How long a signature is valid.
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);

/// How long before their expiry temporary credentials are replaced.
const REFRESH_BEFORE: Duration = Duration::from_secs(300);

/// An AWS identity.
#[derive(Debug)]
pub struct AwsIam {
    /// For brokers whose names do not tell it.
    region: Option<String>,
    profile: Option<String>,
    /// Credentials that take the place of the default chain.
    given: Option<Credentials>,
    /// Whether `AWS_REGION` is ignored.
    is_confined: bool,
    /// Temporary credentials from the chain.
    found: Mutex<Option<Credentials>>,
}

impl AwsIam {
    pub(crate) fn new(
        region: Option<String>,
        profile: Option<String>,
        given: Option<Credentials>,
        is_confined: bool,
    ) -> Self {
        Self { region, profile, given, is_confined, found: Mutex::default() }
    }

    /// The only message of `AWS_MSK_IAM` to the broker with the name `host`.
    pub(crate) async fn message(&self, host: &str) -> Result<Vec<u8>> {
        let mut message = json!({
            "version": "2020_10_22",
            "host": host,
            "user-agent": USER_AGENT,
            "action": ACTION,
        });
        for (name, value) in self.signature(host, &self.region(host)?).await? {
            message[name.to_ascii_lowercase()] = value.into();
        }
        Ok(message.to_string().into_bytes())
    }

    /// A token for OAUTHBEARER, which is valid in the region of the broker with the name `host`.
    pub(crate) async fn token(&self, host: &str) -> Result<Secret> {
        let region = self.region(host)?;
        let host = format!("kafka.{region}.amazonaws.com");
        let signature = self.signature(&host, &region).await?;
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair("Action", ACTION)
            .extend_pairs(signature)
            .append_pair("User-Agent", USER_AGENT)
            .finish();
        Ok(Secret::new(BASE64_URL_SAFE_NO_PAD.encode(format!("https://{host}/?{query}"))))
    }

    fn region(&self, host: &str) -> Result<String> {
        let named = self.region.as_deref().or_else(|| region_in(host)).map(str::to_owned);
        named
            .or_else(|| std::env::var("AWS_REGION").ok().filter(|_| !self.is_confined))
            .with_context(|| {
                format!(
                    "the name {host} has no AWS region; add awsRegion=\"...\" to sasl.jaas.config"
                )
            })
    }

    /// The `X-Amz-` parameters of the signed URL.
    async fn signature(&self, host: &str, region: &str) -> Result<Vec<(String, String)>> {
        let identity = self.credentials(region).await?.into();
        let mut settings = SigningSettings::default();
        settings.signature_location = SignatureLocation::QueryParams;
        settings.expires_in = Some(SIGNATURE_LIFETIME);
        let params = SigningParams::builder().identity(&identity).region(region).name(SERVICE);
        let params = params.time(now()).settings(settings).build()?.into();
        let url = format!("https://{host}/?Action={}", ACTION.replace(':', "%3A"));
        let request =
            SignableRequest::new("GET", url, std::iter::empty(), SignableBody::Bytes(&[]))?;
        let (signed, _) = sign(request, &params)?.into_parts();
        let pairs = signed.params().iter();
        Ok(pairs.map(|(name, value)| ((*name).to_owned(), value.to_string())).collect())
    }

    async fn credentials(&self, region: &str) -> Result<Credentials> {
        if let Some(given) = &self.given {
            return Ok(given.clone());
        }
        let mut found = self.found.lock().await;
        let lasts = |found: &&Credentials| found.expiry() > Some(now() + REFRESH_BEFORE);
        if let Some(found) = found.as_ref().filter(lasts) {
            return Ok(found.clone());
        }
        let mut loader =
            aws_config::defaults(BehaviorVersion::latest()).region(Region::new(region.to_owned()));
        if let Some(profile) = &self.profile {
            loader = loader.profile_name(profile);
        }
        let missing = "no AWS credentials were found in the environment, a profile or a role";
        // Without `dyn`, the SDK's types exceed the compiler's recursion limit in callers.
        let loading: Pin<Box<dyn Future<Output = SdkConfig> + Send>> = Box::pin(loader.load());
        let chain = loading.await.credentials_provider().context(missing)?;
        Ok(found.insert(chain.provide_credentials().await.context(missing)?).clone())
    }
}

fn now() -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(SystemClock::default().unix_millis().unsigned_abs())
}

/// The region in the name of a broker, which ends with `REGION.amazonaws.com` or the like.
fn region_in(host: &str) -> Option<&str> {
    let domains = [".amazonaws.com", ".amazonaws.com.cn", ".api.aws", ".on.aws"];
    domains.iter().find_map(|domain| host.strip_suffix(domain))?.rsplit('.').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_region_is_read_from_the_name_of_a_broker() {
        for (host, region) in [
            ("b-2.orders.v1ien5.c8.kafka.eu-west-1.amazonaws.com", Some("eu-west-1")),
            ("boot-abc.c1.kafka-serverless.us-east-2.amazonaws.com", Some("us-east-2")),
            ("b-1.a.b.c2.kafka.cn-north-1.amazonaws.com.cn", Some("cn-north-1")),
            ("kafka.example.com", None),
        ] {
            assert_eq!(region_in(host), region);
        }
    }
}
