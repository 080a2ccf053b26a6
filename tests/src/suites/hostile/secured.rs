//! A second listener, with TLS and SASL, and one user who may pass.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Result, ensure};
use rustls::ClientConfig;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::ports::free_port;
use strandline_harness::stream::trusting;

const PASSWORD: &str = "password";

pub(super) struct Secured {
    certificates: PathBuf,
    /// The listener that serves everybody.
    pub(super) bootstrap: String,
    /// The listener with TLS and SASL.
    pub(super) address: String,
    /// What accepts its certificate.
    pub(super) tls: Arc<ClientConfig>,
}

impl Secured {
    /// Makes its certificate in `certificates`.
    pub(super) fn new(certificates: &Path) -> Result<Self> {
        let command = Broker::command_line()?.args(["security", "create-certs", "--out"]);
        command.arg(certificates).output()?;
        Ok(Self {
            certificates: certificates.to_owned(),
            bootstrap: format!("127.0.0.1:{}", free_port()?),
            address: format!("127.0.0.1:{}", free_port()?),
            tls: trusting(&certificates.join("ca.pem"))?,
        })
    }

    /// A broker with both listeners.
    pub(super) fn listeners(&self, options: BrokerOptions) -> BrokerOptions {
        let (open, secured) = (&self.bootstrap, &self.address);
        options
            .listeners(format!("PLAINTEXT://{open},SASL_SSL://{secured}"))
            .set("ssl.keystore.location", self.certificates.join("broker.pem").display())
    }

    pub(super) fn create_user(&self) -> Result<()> {
        let create = Broker::command_line()?.args(["user", "create", "alice", "-b"]);
        create.arg(&self.bootstrap).input(PASSWORD).output().map(drop)
    }

    /// Lists the topics as that user.
    pub(super) fn log_in(&self) -> Result<()> {
        let properties = self.certificates.join("alice.properties");
        let text = format!(
            "security.protocol=SASL_SSL\nssl.truststore.location={}\nsasl.mechanism=SCRAM-SHA-256\n\
             sasl.jaas.config=ScramLoginModule required username=alice password={PASSWORD};\n",
            self.certificates.join("ca.pem").display()
        );
        std::fs::write(&properties, text)?;
        let list = Broker::command_line()?.args(["topic", "list", "-b", &self.address]);
        let topics = list.arg("--command-config").arg(&properties).output()?;
        ensure!(topics.contains(super::TOPIC), "{topics}");
        Ok(())
    }
}
