//! `strandline tier drill`: has a broker restore a point into a scratch directory, and shows how it
//! compares with the running cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use strandline_admin_api::types::{DrillReport, StartDrill};
use strandline_backup::CopyDrill;
use strandline_log::JournalOptions;
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_tiering::store::open_s3_bucket;
use strandline_tiering::{StoreLocation, StoreOptions};

use super::admin::AdminPort;
use super::arguments::DataFormat;
use super::operation::{Interrupt, follow};
use super::output::{json, line, note};
use super::restore::open;

pub(super) async fn run(
    admin: &AdminPort,
    at_ms: Option<i64>,
    is_light: bool,
    format: DataFormat,
) -> Result<()> {
    note("Restoring into a scratch directory on the broker. The object store is only read.");
    let started = admin.call(StartDrill { at_ms, light: is_light }).await?;
    let ended = follow(admin, started, Interrupt::Cancels).await?;
    ended.check()?;
    drilled(&ended.drill.context("the operation has no result")?, format)
}

/// Finds the newest complete restore point in the store at `url`.
pub(super) async fn of_store(
    url: &str,
    at_ms: Option<i64>,
    is_light: bool,
    format: DataFormat,
) -> Result<()> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let (store, scratch) = (open(url, &clock).await?, tempfile::tempdir()?);
    Box::pin(warn_of_old_versions(url)).await;
    let dir = scratch.path().join("drill");
    let journal = JournalOptions { direct_io: false, ..JournalOptions::new(dir.clone()) };
    let report = tokio::select! {
        report = CopyDrill { store, at_ms, is_light, dir, journal, clock }.run() => report?,
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
    };
    let (Some(at_ms), DataFormat::Text) = (report.at_ms, format) else {
        return drilled(&report, format);
    };
    report.skipped.iter().for_each(|reason| note(format!("Not complete there: {reason}")));
    let checked = if is_light {
        "all their objects exist".to_owned()
    } else {
        format!("{} offsets were read", report.offsets)
    };
    line(format!(
        "The newest complete restore point is that of {}: {} topics, {} partitions; {checked}.",
        report.time, report.topics, report.partitions
    ))?;
    list_unchecked(&report)?;
    Ok(line(format!(
        "To restore it, stop the replication and run: strandline cluster restore --from '{url}' --at {at_ms}"
    ))?)
}

/// Replication copies neither the deletions of versions nor lifecycle rules. A restore works anyway, so
/// this does not fail the drill.
async fn warn_of_old_versions(url: &str) {
    let Ok(StoreLocation::Bucket(location)) = url.parse() else { return };
    let keeps = match open_s3_bucket(&location, &StoreOptions::default()).await {
        Some(bucket) => bucket.keeps_old_versions().await.map_err(|error| error.to_string()),
        None => Err("that is only supported for s3://".to_owned()),
    };
    match keeps {
        Ok(false) => {}
        Ok(true) => note(format!(
            "warning: no lifecycle rule removes the old versions in this bucket. If it is a replica, \
             it keeps deleted and erased records forever. To add a rule, run: strandline tier setup '{url}'"
        )),
        Err(reason) => note(format!(
            "warning: cannot check whether this bucket keeps erased records as old versions: {reason}. \
             See \"A second region\" in docs/operations/backup.md."
        )),
    }
}

/// Prints the result of a drill, and fails unless it has passed.
pub(super) fn drilled(report: &DrillReport, format: DataFormat) -> Result<()> {
    match format {
        DataFormat::Json => json(&serde_json::to_value(report)?)?,
        DataFormat::Text => show(report)?,
    }
    ensure!(report.passed, "the drill has failed: a restore would not bring everything back");
    Ok(())
}

fn show(report: &DrillReport) -> Result<()> {
    if !report.time.is_empty() {
        line(format!(
            "Restore point {}: {} topics, {} partitions, {} offsets restored; {} sampled batches \
             equal those in the cluster.",
            report.time, report.topics, report.partitions, report.offsets, report.compared_batches
        ))?;
    }
    list_unchecked(report)?;
    list("Created, deleted or changed since", &report.changed_since)?;
    Ok(report.problems.iter().try_for_each(|problem| line(format!("Problem: {problem}")))?)
}

fn list_unchecked(report: &DrillReport) -> std::io::Result<()> {
    list("Not backed up (remote.storage.enable)", &(&report.not_tiered - &report.paused))?;
    list(
        "Backed up only until their pause, and not checked (remote.log.copy.disable)",
        &report.paused,
    )
}

fn list(title: &str, topics: &BTreeSet<String>) -> std::io::Result<()> {
    match topics.is_empty() {
        true => Ok(()),
        false => line(format!("{title}: {}", Vec::from_iter(topics.iter().cloned()).join(", "))),
    }
}
