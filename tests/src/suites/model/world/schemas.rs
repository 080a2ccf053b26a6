//! The schema registries of the operator and of the tenant.

use anyhow::{Context, Result};
use serde_json::Value;
use strandline_harness::http;

use super::{Ports, TIMEOUT};
use crate::suites::admin::Api;
use crate::suites::model::reference::{Subjects, TENANT, qualified};
use crate::suites::registry::Registry;

impl Ports {
    /// As the owner of the broker's data directory, whichever broker has these ports.
    pub(crate) fn registry(self) -> Result<Registry> {
        let answer = http::send(&self.admin(), "GET /version", &[], "", TIMEOUT)?;
        let file = std::fs::read_to_string(
            answer.header("strandline-token-file").context("no token file")?,
        )?;
        let token = file.lines().nth(1).context("admin.token has no token")?;
        Ok(Registry(Api::new(&self.admin()).with(&format!("Authorization: Local {token}"))))
    }

    /// The subjects of the default contexts. A link's source has a context of its own, because a
    /// restore does not take it back in time.
    pub(crate) fn subjects(self) -> Result<Subjects> {
        let (registry, mut subjects) = (self.registry()?, Subjects::new());
        for (tenant, base) in [("", String::new()), (TENANT, format!("/tenants/{TENANT}"))] {
            let (status, versions) = registry.send(&format!("GET {base}/schemas"), &Value::Null)?;
            if status == 404 && tenant == TENANT {
                continue;
            }
            for version in versions.as_array().with_context(|| versions.to_string())? {
                let (subject, text) = version["subject"]
                    .as_str()
                    .zip(version["schema"].as_str())
                    .context("no schema")?;
                if !subject.starts_with(':') {
                    let text = serde_json::from_str::<Value>(text)?.to_string();
                    subjects
                        .entry(qualified(tenant, subject))
                        .or_default()
                        .insert((version["id"].as_i64().context("no id")?, text));
                }
            }
        }
        Ok(subjects)
    }
}
