//! Kafka's client properties for SASL, with the names of the Java client and of librdkafka.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use aws_credential_types::Credentials;
use reqwest::Url;
use strandline_auth::{LoginModule, Mechanism, Secret};

use crate::aws_iam::AWS_MSK_IAM;
use crate::{AwsIam, ClientCredentials, ClientProperties, Confinement, Login, TokenSource};

const JAAS: &str = "sasl.jaas.config";
const ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";

/// The end of the class with which Amazon's library makes tokens for OAUTHBEARER.
const IAM_HANDLER: &str = ".IAMOAuthBearerLoginCallbackHandler";

/// The properties, and the options of their login module.
struct LoginProperties<'a> {
    properties: &'a ClientProperties,
    options: BTreeMap<String, String>,
    confinement: Option<&'a Confinement>,
}

/// The login that properties describe.
pub(crate) fn login(
    properties: &ClientProperties,
    confinement: Option<&Confinement>,
) -> Result<Login> {
    let name = properties.get("sasl.mechanism").or_else(|| properties.get("sasl.mechanisms"));
    let name = name.context("sasl.mechanism is missing")?;
    let module = properties.get(JAAS).map(LoginModule::parse).transpose();
    let module = module.map_err(|error| anyhow!("{JAAS}: {error}"))?;
    let options = module.map(|module| module.options).unwrap_or_default();
    let given = LoginProperties { properties, options, confinement };
    match Mechanism::from_name(name) {
        Some(Mechanism::OauthBearer) => {
            Ok(Login::Token { source: given.token_source()?, extensions: given.extensions()? })
        }
        Some(mechanism) => {
            ensure!(
                properties.get(JAAS).or_else(|| properties.get("sasl.username")).is_some(),
                "{JAAS} is missing"
            );
            // A file for both kinds of clients logs in as Java's does.
            let own = |name: &str| {
                given
                    .require(name, &[])
                    .or_else(|_| given.require(name, &[&format!("sasl.{name}")]))
            };
            let (user, password) = (own("username")?, own("password")?);

            Ok(Login::Password { mechanism, user, password: Secret::new(password) })
        }
        None if name == AWS_MSK_IAM => Ok(Login::AwsIam(given.aws_iam()?)),
        None => {
            let known = Mechanism::ALL.map(Mechanism::name).join(", ");
            bail!("sasl.mechanism: `{name}` is not {known} or {AWS_MSK_IAM}")
        }
    }
}

impl LoginProperties<'_> {
    /// The first of some properties, or else an option of the login module.
    fn find(&self, option: &str, properties: &[&str]) -> Option<String> {
        let property = properties.iter().find_map(|name| self.properties.get(name));
        property.map(str::to_owned).or_else(|| self.options.get(option).cloned())
    }

    fn require(&self, option: &str, properties: &[&str]) -> Result<String> {
        self.find(option, properties).with_context(|| format!("{JAAS} has no {option}"))
    }

    fn token_source(&self) -> Result<TokenSource> {
        let handler = self.properties.get("sasl.login.callback.handler.class");
        if handler.is_some_and(|class| class.ends_with(IAM_HANDLER)) {
            return self.aws_iam().map(TokenSource::AwsIam);
        }
        let url =
            self.properties.get(ENDPOINT).with_context(|| format!("{ENDPOINT} is missing"))?;
        if let Some(path) = url.strip_prefix("file://") {
            ensure!(
                self.confinement.is_none(),
                "{ENDPOINT}: files of the broker cannot be used; give the https:// URL of the \
                 identity provider, with clientId and clientSecret in {JAAS}"
            );
            return Ok(TokenSource::File(path.into()));
        }
        let endpoint = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let endpoint = endpoint
            .with_context(|| format!("{ENDPOINT} is not an https://, http:// or file:// URL"))?;
        // RFC 6749 asks for the encoding, but Kafka's default is not to use it.
        let encodes = self.properties.get("sasl.oauthbearer.header.urlencode") == Some("true");
        let credential = |option: &str, name: &str| {
            let java = format!("sasl.oauthbearer.client.credentials.client.{name}");
            let text =
                self.require(option, &[&java, &format!("sasl.oauthbearer.client.{name}")])?;
            anyhow::Ok(match encodes {
                true => form_urlencoded::byte_serialize(text.as_bytes()).collect(),
                false => text,
            })
        };
        let id = credential("clientId", "id")?;
        let secret = Secret::new(credential("clientSecret", "secret")?);
        let scope = self.find("scope", &["sasl.oauthbearer.scope"]);
        let provider =
            ClientCredentials::new(endpoint, id, secret, scope, self.confinement.cloned());
        Ok(TokenSource::Provider(Arc::new(provider)))
    }

    /// SASL extensions (KIP-342), such as Confluent Cloud's `logicalCluster`.
    fn extensions(&self) -> Result<Vec<(String, String)>> {
        let options = self.options.iter();
        let java =
            options.filter_map(|(name, value)| Some((name.strip_prefix("extension_")?, &**value)));
        let list = self.properties.get("sasl.oauthbearer.extensions").unwrap_or_default();
        let list =
            list.split_terminator(',').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let checked = |(name, value): (&str, &str)| {
            let name = name.trim();
            let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
            let is_value =
                !value.is_empty() && value.bytes().all(|byte| matches!(byte, b' '..=b'~'));
            ensure!(
                is_name && name != "auth" && is_value,
                "the SASL extension `{name}` needs a name of letters other than `auth`, and a \
                 value of printable ASCII"
            );
            Ok((name.to_owned(), value.to_owned()))
        };
        java.chain(list).map(checked).collect()
    }

    fn aws_iam(&self) -> Result<Arc<AwsIam>> {
        let option = |name: &str| self.options.get(name).cloned();
        let is_confined = self.confinement.is_some();
        let is_inline = option("awsAccessKeyId").is_some()
            && option("awsProfileName").or_else(|| option("awsRoleArn")).is_none();
        ensure!(
            is_inline || !is_confined,
            "{JAAS}: the broker's AWS identity, profiles and roles cannot be used; give \
             awsAccessKeyId and awsSecretAccessKey instead"
        );
        // Ignoring it would log in as somebody else.
        ensure!(
            option("awsRoleArn").is_none(),
            "{JAAS}: awsRoleArn is not supported; set role_arn in an AWS profile, and name that \
             with awsProfileName"
        );
        let given = option("awsAccessKeyId").map(|id| {
            let secret = self.require("awsSecretAccessKey", &[])?;
            anyhow::Ok(Credentials::new(id, secret, option("awsSessionToken"), None, JAAS))
        });
        let (region, profile) = (option("awsRegion"), option("awsProfileName"));
        Ok(Arc::new(AwsIam::new(region, profile, given.transpose()?, is_confined)))
    }
}
