//! The tenant, as the operator sees and changes it through the admin API.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use strandline_harness::command::Cmd;
use strandline_harness::http;

use super::observer::is_refused_login;
use super::{PASSWORD, Ports, TENANT_ADMIN, World, persist, strandline};
use crate::suites::admin::Api;
use crate::suites::model::reference::{Mismatch, Seen, TENANT, Terms, is_tenants};

impl Ports {
    /// Reads everything that the cluster of this broker has, with the tenant's terms.
    pub(crate) fn observe(self) -> Result<Seen> {
        Ok(Seen { terms: self.terms()?, subjects: self.subjects()?, ..self.address().observe()? })
    }

    pub(crate) fn terms(self) -> Result<Terms> {
        let tenant = self.describe_tenant()?;
        Ok(Terms {
            topics_max: figure(&tenant, "topics", "limit"),
            partitions_max: figure(&tenant, "partitions", "limit"),
            is_suspended: tenant["state"] == "suspended",
        })
    }

    /// The numbers of topics and partitions that count towards the tenant's limits.
    pub(crate) fn used(self) -> Result<(usize, usize)> {
        let tenant = self.describe_tenant()?;
        let used = figure(&tenant, "topics", "used").zip(figure(&tenant, "partitions", "used"));
        used.with_context(|| format!("no figures in {tenant}"))
    }

    /// Suspends or resumes the tenant.
    pub(crate) fn set_suspended(self, is_suspended: bool) -> Result<()> {
        let verb = if is_suspended { "suspend" } else { "resume" };
        let (status, body) = http::post(&self.admin(), &format!("/v1/tenants/{TENANT}/{verb}"))?;
        ensure!(status == 204, "{verb}: {status} {body}");
        Ok(())
    }

    /// Fails unless this broker refuses the tenant's administrator.
    pub(crate) fn check_locked_out(self) -> Result<()> {
        match self.address().open(Some(TENANT_ADMIN)) {
            Ok(_) => Err(Mismatch::behind("a suspended tenant logs in", self.admin()).into()),
            Err(error) if is_refused_login(&error) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Null if there has never been a tenant.
    fn describe_tenant(self) -> Result<Value> {
        let (status, body) = http::get(&self.admin(), &format!("/v1/tenants/{TENANT}"))?;
        ensure!(status == 200 || status == 404, "describe the tenant: {status} {body}");
        Ok(if status == 200 { serde_json::from_str(&body)? } else { Value::Null })
    }
}

impl World {
    /// The operator's admin API of a broker that is up.
    pub(crate) fn operator(&self) -> Result<Api> {
        let ports = self.cluster.any();
        self.cluster.live().find(|node| node.ports == ports).context("no broker is up")?.api_of("")
    }

    /// Whether the next change of a topic is made by its tenant. It takes turns with the operator.
    pub(crate) fn is_tenants_turn(&mut self, topic: &str) -> bool {
        is_tenants(topic) && self.next_number().is_multiple_of(2)
    }

    /// Lets a command log in as the tenant's administrator.
    pub(crate) fn as_tenant(&self, command: Cmd) -> Result<Cmd> {
        let file = self.dir.join("tenant.properties");
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"{TENANT_ADMIN}\" password=\"{PASSWORD}\";\n"
        );
        std::fs::write(&file, properties)?;
        Ok(command.arg("--command-config").arg(file))
    }

    /// A command that uses the Kafka protocol, as the owner of `topic`.
    pub(crate) fn client_of(&self, topic: &str, words: &str) -> Result<Cmd> {
        match is_tenants(topic) {
            true => self
                .as_tenant(strandline(words)?.args(["--bootstrap", &self.cluster.address().sasl])),
            false => self.cluster.client(words),
        }
    }

    /// Suspends or resumes the tenant, and waits until every broker that is up acts on that.
    pub(crate) fn set_suspended(&mut self, is_suspended: bool) -> Result<()> {
        self.note(format_args!("suspended: {is_suspended}"));
        persist(|| self.cluster.any().set_suspended(is_suspended))?;
        self.timeline.change().terms.is_suspended = is_suspended;
        self.cluster.live().try_for_each(|node| {
            persist(|| match is_suspended {
                true => node.ports.check_locked_out(),
                false => node.ports.address().open(Some(TENANT_ADMIN)).map(drop),
            })
        })
    }
}

fn figure(tenant: &Value, limit: &str, field: &str) -> Option<usize> {
    let found = tenant["limits"].as_array()?.iter().find(|it| it["name"] == limit)?;
    usize::try_from(found[field].as_u64()?).ok()
}
