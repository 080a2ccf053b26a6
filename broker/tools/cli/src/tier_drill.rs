//! `strandline tier drill`: has a broker restore a point into a scratch directory, and shows how it
//! compares with the running cluster.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use strandline_admin_api::types::{DrillReport, StartDrill};

use super::admin::AdminPort;
use super::arguments::DataFormat;
use super::operation::{Interrupt, follow};
use super::output::{json, line, note};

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
    let list = |title: &str, topics: &BTreeSet<String>| match topics.is_empty() {
        true => Ok(()),
        false => line(format!("{title}: {}", Vec::from_iter(topics.iter().cloned()).join(", "))),
    };
    list("Not backed up (remote.storage.enable)", &report.not_tiered)?;
    list("Created, deleted or changed since", &report.changed_since)?;
    Ok(report.problems.iter().try_for_each(|problem| line(format!("Problem: {problem}")))?)
}
