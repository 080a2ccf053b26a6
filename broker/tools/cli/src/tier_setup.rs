//! `strandline tier setup`: gives a bucket the recommended configuration.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use strandline_backup::transitions;
use strandline_bucket::{
    BrokerPolicy, BucketError, Change, Configuration, Finding, S3Bucket, Setup,
};
use strandline_settings::own_settings::CLUSTER_JOIN;
use strandline_tiering::store::BucketLocation;

use super::arguments::{Approval, DataFormat, TierSetup};
use super::output::{self, note};
use super::tier_bucket::{open_s3, report};

/// How long S3 may take to show a change of a bucket's configuration.
const VISIBLE_WITHIN: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(arguments: TierSetup, format: DataFormat) -> Result<()> {
    let TierSetup { bucket, keep_days, kms_key, allow_erasure, approval, .. } = arguments;
    let (location, settings) = bucket.resolve()?;
    ensure!(
        kms_key.as_ref().is_none_or(|key| !key.is_empty() && !key.contains("alias/")),
        "--kms-key needs the ARN or id of the key itself, because S3 looks an alias up in the \
         account of each caller"
    );
    let setup = Setup { old_version_days: keep_days, kms_key, transitions: transitions(&settings) };
    bucket.mention_replication(&settings);
    let bucket = open_s3(&location).await?;
    let configuration = bucket.configuration().await?;
    ensure!(
        !configuration.is_for_replication(),
        "this bucket was set up for replication.store.url: add --replication, or give tier.url another bucket"
    );
    if let Some(id) = setup.conflicting_rule(&configuration) {
        bail!(
            "the lifecycle rule {id:?} keeps some of the same old versions for another time, and \
             the shorter one would apply: check the prefix and --keep-days, or change that rule"
        );
    }
    let outcome =
        carry_out(&bucket, &location, configuration, &approval, |now| setup.plan(now)).await?;
    let configuration = &outcome.configuration;

    let join = settings.get(&CLUSTER_JOIN).pop().and_then(|url| url.parse().ok());
    let join = join.filter(BucketLocation::is_s3).map(|join| (join.stored_prefix(), join.bucket));
    let policy = BrokerPolicy {
        aws_region: bucket.aws_region(),
        tier: (&location.bucket, &location.stored_prefix()),
        join: join.as_ref().map(|(prefix, bucket)| (bucket.as_str(), prefix.as_str())),
        kms_key: setup.kms_key.as_deref().or_else(|| configuration.kms_key()),
        allows_erasure: allow_erasure,
    };
    let found = if approval.dry_run { Vec::new() } else { configuration.check(&setup.transitions) };
    outcome.print(&found, policy.document(), format)
}

/// What a setup has planned, and what the bucket has afterwards.
pub(super) struct Outcome {
    plan: Vec<Change>,
    unsupported: Vec<Change>,
    configuration: Configuration,
}

impl Outcome {
    /// Fails if a finding is a problem.
    pub(super) fn print(&self, found: &[Finding], policy: Value, format: DataFormat) -> Result<()> {
        let texts = |changes: &[Change]| changes.iter().map(Change::to_string).collect::<Vec<_>>();
        note("Brokers need this IAM policy:");
        output::json(&match format {
            DataFormat::Text => policy,
            DataFormat::Json => json!({
                "plan": texts(&self.plan),
                "unsupported": texts(&self.unsupported),
                "findings": found,
                "policy": policy,
            }),
        })?;
        // Standard output has JSON in either format.
        report(found, DataFormat::Json)
    }
}

/// Shows the changes that `planner` wants, and makes them if the operator agrees.
pub(super) async fn carry_out(
    bucket: &S3Bucket,
    location: &BucketLocation,
    mut configuration: Configuration,
    approval: &Approval,
    planner: impl Fn(&Configuration) -> Result<Vec<Change>, BucketError>,
) -> Result<Outcome> {
    let plan =
        planner(&configuration).context("this command needs an administrator's credentials")?;
    match plan.is_empty() {
        true => note(format!("{location} needs no changes.")),
        false => note(format!("The plan for {location}:")),
    }
    plan.iter().for_each(|change| note(format!("  - {change}")));
    ensure!(
        !Setup::would_damage_rules(&configuration, &plan),
        "nothing was changed, because a lifecycle rule uses ExpiredObjectAllVersions or \
         DelMarkerExpiration, which this command cannot keep. Add the planned rules with `mc ilm rule \
         add`, and run it again"
    );
    let mut unsupported = Vec::new();
    if !approval.dry_run && !plan.is_empty() {
        approval.ask("Make these changes?")?;
        (configuration, unsupported) = apply(bucket, planner, &plan).await?;
    }
    Ok(Outcome { plan, unsupported, configuration })
}

/// Returns the configuration that was read back, and the changes that the store does not support.
async fn apply(
    bucket: &S3Bucket,
    planner: impl Fn(&Configuration) -> Result<Vec<Change>, BucketError>,
    plan: &[Change],
) -> Result<(Configuration, Vec<Change>)> {
    let mut unsupported = Vec::new();
    for change in plan {
        match bucket.apply(change).await {
            Err(BucketError::Unsupported { .. }) if change.is_optional() => {
                note(format!("not supported by this store: {change}"));
                unsupported.push(change.clone());
                continue;
            }
            applied => applied.with_context(|| format!("cannot {change}"))?,
        }
        // The next change of the lifecycle rules writes back what it reads.
        let deadline = Instant::now() + VISIBLE_WITHIN;
        while planner(&bucket.configuration().await?)?.contains(change) {
            ensure!(
                Instant::now() < deadline,
                "the store has accepted this change, but does not show it: {change}"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        note(format!("done: {change}"));
    }
    Ok((bucket.configuration().await?, unsupported))
}
