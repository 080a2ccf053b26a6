//! The section `certificates`, which only the operator can apply.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_admin_api::types::{DeleteCertificate, ListCertificates, RegisterCertificate};
use strandline_auth::ClientCertificate;

use crate::order::Stage;
use crate::yaml::Item;
use crate::{Change, Declaration, Target};

const KIND: &str = "certificate";

const FILE_BYTES_MAX: u64 = 64 << 10;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Certificate {
    user: String,
    file: Option<PathBuf>,
    pem: Option<String>,
    /// Without it, an outdated file cannot give a former user's certificate to the next of that name.
    reinstate: Option<bool>,
}

impl Certificate {
    fn read(&self, file: &Declaration) -> Result<ClientCertificate> {
        ensure!(self.user.contains('/'), "the user of a certificate is named TENANT/NAME");
        let text = match (&self.file, &self.pem) {
            (None, Some(text)) => text.clone(),
            (Some(path), None) => File::open(file.directory().join(path))
                .and_then(|opened| strandline_text::read_from(opened, FILE_BYTES_MAX))
                .with_context(|| format!("cannot read {}", path.display()))?,
            _ => bail!("a certificate needs either `file` or `pem`"),
        };
        ClientCertificate::from_pem(&text).map_err(anyhow::Error::msg)
    }
}

pub(crate) async fn compare(target: Target<'_>, file: &Declaration) -> Result<Vec<Change>> {
    let Some(declared) = &file.sections.certificates else { return Ok(Vec::new()) };
    let listed =
        target.admin.all(ListCertificates::default()).await.context("cannot list certificates")?;
    let mut users: BTreeMap<_, _> = listed.into_iter().map(|it| (it.id, it.user)).collect();
    let mut seen = BTreeSet::new();
    let mut changes = Vec::new();
    for Item { line, value } in declared {
        let certificate = value.read(file).map_err(|error| file.error(*line, error))?;
        let id = &certificate.id;
        if !seen.insert(id.clone()) {
            return Err(file.error(*line, "this certificate is listed twice"));
        }
        let reinstate = value.reinstate == Some(true);
        match users.remove(id) {
            Some(Some(user)) if user == value.user => continue,
            Some(Some(user)) => {
                return Err(file.error(*line, format!("this certificate is registered for {user}")));
            }
            Some(None) if !reinstate => {
                let text = "the registration of this certificate has ended, so it may belong to a \
                            former user; remove it from the file, or add `reinstate: true` for one run";
                return Err(file.error(*line, text));
            }
            _ => {}
        }
        let request =
            RegisterCertificate { user: value.user.clone(), pem: certificate.pem(), reinstate };
        changes.push(Change::set(false, KIND, &name(id, &value.user), *line).with(request));
    }
    for (id, user) in users {
        if let Some(user) = user.filter(|_| target.prune) {
            changes.push(
                Change::delete(KIND, &name(&id, &user), DeleteCertificate { id })
                    .at(Stage::OldUsers),
            );
        }
    }
    Ok(changes)
}

/// Null if there are none, which leaves the section out of the file.
pub(crate) async fn export(target: Target<'_>) -> Result<Value> {
    let listed = target.admin.all(ListCertificates::default()).await;
    let listed = listed.context("cannot list certificates")?;
    let active = listed.into_iter().filter(|it| it.user.is_some());
    let items: Vec<_> = active.map(|it| json!({ "user": it.user, "pem": it.pem })).collect();
    Ok(if items.is_empty() { Value::Null } else { items.into() })
}

fn name(id: &str, user: &str) -> String {
    format!("{id} of {user}")
}
