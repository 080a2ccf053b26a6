//! `strandline tier check`, and what it shares with `tier setup` and `tier recover`. They talk to
//! the bucket, and need no broker.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_backup::transitions;
use strandline_bucket::{Finding, S3Bucket, Severity, check_azure_rules};
use strandline_protocol::clock::SystemClock;
use strandline_settings::Settings;
use strandline_settings::own_settings::{REPLICATION_STORE_URL, TIER_URL};
use strandline_tiering::store::{
    BucketLocation, Cloud, check_configuration, check_objects, open_s3_bucket,
};
use strandline_tiering::transfer::check_complete;
use strandline_tiering::{StoreOptions, TierError};

use super::arguments::{Approval, Bucket, DataFormat};
use super::output::{self, changed, confirm};
use super::restore::{explained, open};
use super::text_file;

pub(super) async fn check(
    arguments: &Bucket,
    policy: Option<&Path>,
    format: DataFormat,
) -> Result<()> {
    let (location, settings) = arguments.resolve()?;
    arguments.mention_replication(&settings);
    let of_policy = check_policy(&location, policy)?;
    let mut found = Vec::from_iter(check_objects(&location).await);
    if found.iter().all(|finding| finding.code == "missing-right") {
        found.extend(check_configuration(&location, &transitions(&settings)).await?);
    }
    if found
        .iter()
        .all(|finding| !matches!(finding.code, "missing-right" | "no-bucket" | "unusable"))
    {
        let store = open(&location.to_string(), &(Arc::new(SystemClock::default()) as _)).await?;
        match check_complete(store.as_ref()).await {
            Err(TierError::Invalid(reason)) => found.push(Finding::problem("not-current", reason)),
            checked => checked.map_err(explained)?,
        }
    }
    found.extend(of_policy);
    if format == DataFormat::Json {
        output::json(&json!(found))?;
    }
    report(&found, format)?;
    Ok(changed(format, format!("no problems were found in {location}"))?)
}

/// Only Azure's management API has the lifecycle rules, and a broker's credentials are not for it.
fn check_policy(location: &BucketLocation, file: Option<&Path>) -> Result<Vec<Finding>> {
    let Cloud::Azure { account } = &location.cloud else {
        ensure!(file.is_none(), "--lifecycle-policy is only for az://");
        return Ok(Vec::new());
    };
    let export = format!(
        "`az storage account management-policy show --account-name {account} --resource-group GROUP`"
    );
    let Some(file) = file else {
        let message = format!(
            "lifecycle rules, which can delete the history, were not checked: pass the output of \
             {export} as --lifecycle-policy"
        );
        return Ok(vec![Finding::note("not-checked", message)]);
    };
    let policy = serde_json::from_str(&text_file::read(file)?).unwrap_or_default();
    check_azure_rules(&policy, &location.bucket, &location.stored_prefix())
        .with_context(|| format!("{} is not the JSON that {export} prints", file.display()))
}

/// Prints findings for people, and fails if there is a problem among them.
pub(super) fn report(found: &[Finding], format: DataFormat) -> Result<()> {
    let is_problem = |finding: &&Finding| finding.severity == Severity::Problem;
    for finding in found {
        let severity = if is_problem(&finding) { "problem" } else { "note" };
        changed(format, format!("{severity:9}{}", finding.message))?;
    }
    let problems = found.iter().filter(is_problem).count();
    ensure!(
        problems == 0,
        "the bucket has {problems} problem{}",
        if problems == 1 { "" } else { "s" }
    );
    Ok(())
}

pub(super) async fn open_s3(location: &BucketLocation) -> Result<S3Bucket> {
    open_s3_bucket(location, &StoreOptions::default()).await.context(
        "this command supports only s3://. For Google and Azure, use their own tools, as described \
         in docs/operations/bucket.md",
    )
}

impl Bucket {
    /// Says that a command for the settings' bucket leaves out their second one.
    pub(super) fn mention_replication(&self, settings: &Settings) {
        if self.url.is_none() && settings.get(&REPLICATION_STORE_URL).is_some() {
            output::note(
                "For the bucket of replication.store.url, run this again with --replication.",
            );
        }
    }

    pub(super) fn resolve(&self) -> Result<(BucketLocation, Settings)> {
        let settings = super::server::settings(&self.configured)?;
        let url = self.url.clone().or_else(|| settings.get(&TIER_URL));
        let url =
            url.context("no bucket given; pass its URL, or set tier.url in the --config file")?;
        Ok((url.trim().parse()?, settings))
    }
}

impl Approval {
    /// Fails unless the operator agrees.
    pub(super) fn ask(&self, question: &str) -> Result<()> {
        ensure!(
            self.yes || confirm(question),
            "nothing was changed; add --yes to skip the confirmation"
        );
        Ok(())
    }
}
