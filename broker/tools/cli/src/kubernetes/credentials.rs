//! The Secret with the logins and the certificate of the admin port.
//!
//! A hook creates it once, because the chart's templates must render the same every time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use strandline_client::ClientProperties;
use strandline_kubernetes::Api;
use strandline_resources::random_bytes;

use crate::admin::AdminPort;
use crate::output::note;
use crate::{security, text_file};

const ADMIN_USER: &str = "admin";
pub(super) const METRICS_USER: &str = "prometheus";

const ADMIN_PASSWORD: &str = "admin-password";
const METRICS_PASSWORD: &str = "prometheus-password";
const AUTHORITY: &str = "ca.crt";

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

pub(super) async fn create(secret: &str, hosts: Vec<String>) -> Result<()> {
    let issued = security::issue_once(hosts)?;
    let password = || BASE64_URL_SAFE_NO_PAD.encode(random_bytes::<24>());
    let values = BTreeMap::from([
        (ADMIN_PASSWORD, password()),
        (METRICS_PASSWORD, password()),
        // A ServiceMonitor takes the name from a Secret as well.
        ("prometheus-username", METRICS_USER.to_owned()),
        (AUTHORITY, issued.authority),
        ("tls.crt", issued.certificate),
        ("tls.key", issued.key),
    ]);
    note(match Api::of_pod()?.create_secret(secret, &values).await? {
        true => format!("created the secret {secret}"),
        false => format!("the secret {secret} exists, and is kept"),
    });
    Ok(())
}

/// The mounted Secret.
pub(super) struct Credentials {
    authority: PathBuf,
    /// Both are quoted for a JAAS configuration.
    admin_password: String,
    metrics_password: String,
}

impl Credentials {
    pub(super) fn read(dir: &Path) -> Result<Self> {
        let password = |key: &str| {
            let text = text_file::read(&dir.join(key))
                .with_context(|| format!("the secret needs the key {key}"))?;
            let text = text.trim_end_matches(['\r', '\n']);
            ensure!(
                !text.is_empty() && !text.contains(char::is_control),
                "{key} must be one line of text"
            );
            Ok(format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")))
        };
        Ok(Self {
            authority: dir.join(AUTHORITY),
            admin_password: password(ADMIN_PASSWORD)?,
            metrics_password: password(METRICS_PASSWORD)?,
        })
    }

    /// The value of `plain.sasl.jaas.config` with both users.
    pub(super) fn users(&self) -> String {
        let Self { admin_password, metrics_password, .. } = self;
        format!(
            "{PLAIN} user_{ADMIN_USER}={admin_password} user_{METRICS_USER}={metrics_password};"
        )
    }

    /// The client properties of the administrator.
    pub(super) fn properties(&self) -> ClientProperties {
        let login = format!("{PLAIN} username=\"{ADMIN_USER}\" password={};", self.admin_password);
        let properties = [
            ("security.protocol", "SASL_SSL".to_owned()),
            ("ssl.truststore.type", "PEM".to_owned()),
            ("ssl.truststore.location", self.authority.display().to_string()),
            ("sasl.mechanism", "PLAIN".to_owned()),
            ("sasl.jaas.config", login),
        ];
        properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    pub(super) fn admin_port(&self, address: &str) -> Result<AdminPort> {
        AdminPort::at(address.to_owned(), self.properties().security()?)
    }
}
