//! `strandline link verify`, `link cutover` and `import`: the cluster does the work, and these
//! commands start and watch it.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use strandline_admin_api::types::{
    CancelCutover, Comparison, CutOver, Operation, OperationState, VerifyLinks,
};

use crate::admin::AdminPort;
use crate::arguments::DataFormat;
use crate::operation::{Interrupt, follow, follow_with};
use crate::output::{self, changed, line, note};

const CONTINUES: &str = "cannot follow the progress, but the cluster continues; run the command \
                         again, with another broker if this one is down";

pub(super) async fn verify(
    admin: &AdminPort,
    request: VerifyLinks,
    format: DataFormat,
) -> Result<()> {
    let depth = if request.full { "" } else { "sampled " };
    let ended = follow(admin, admin.call(request).await?, Interrupt::Cancels).await?;
    ended.check()?;
    compared(&ended.comparison.context("the operation has no result")?, depth, format)
}

/// Prints the result of a verification, and fails if there is a difference.
pub(crate) fn compared(found: &Comparison, depth: &str, format: DataFormat) -> Result<()> {
    let count = found.differences.len() + found.omitted;
    if format == DataFormat::Json {
        output::json(&json!(found))?;
    } else {
        let copied = found.inventory.iter().filter(|item| !item.is_warning());
        copied.for_each(|item| note(item.to_string()));
        found.warnings.iter().for_each(note);
        found.differences.iter().try_for_each(|difference| line(difference.to_string()))?;
        let Comparison { topics, groups, records, .. } = found;
        let result = match count {
            0 if found.warnings.is_empty() => ": no difference",
            0 => ": no difference, but see the warnings",
            _ => "",
        };
        line(format!(
            "compared {topics} topics, {records} {depth}records and {groups} groups{result}"
        ))?;
    }
    ensure!(count == 0, "differences between the source and this cluster: {count}");
    Ok(())
}

pub(super) async fn run(admin: &AdminPort, request: CutOver, format: DataFormat) -> Result<()> {
    let (started, mut shown) = (admin.call(request).await?, 0);
    let print = |operation: &Operation| {
        for topic in operation.cutover.iter().flat_map(|of| &of.writable).skip(shown) {
            changed(format, format!("{topic} is now writable"))?;
            shown += 1;
        }
        Ok(())
    };
    let ended = follow_with(admin, started, Interrupt::Cancels, print).await.context(CONTINUES)?;
    if format == DataFormat::Json {
        output::json(&json!(ended.cutover.clone().unwrap_or_default()))?;
    }
    if ended.state == OperationState::Cancelled {
        stay_linked(&ended.cutover.unwrap_or_default().failed, format)?;
        bail!("the cutover was cancelled");
    }
    Ok(ended.check()?)
}

pub(super) async fn cancel(
    admin: &AdminPort,
    request: CancelCutover,
    format: DataFormat,
) -> Result<()> {
    let cancelled = admin.call(request).await?;
    if format == DataFormat::Json {
        output::json(&json!(cancelled))?;
    }
    stay_linked(&cancelled.topics, format)
}

fn stay_linked(topics: &[String], format: DataFormat) -> Result<()> {
    if topics.is_empty() {
        note("none of these topics is being cut over");
    }
    Ok(topics.iter().try_for_each(|topic| changed(format, format!("{topic} stays linked")))?)
}

pub(super) async fn import(
    admin: &AdminPort,
    started: Operation,
    format: DataFormat,
) -> Result<()> {
    let mut ended = follow(admin, started, Interrupt::Leaves).await.context(CONTINUES)?;
    let cutover = ended.cutover.take().unwrap_or_default();
    if format == DataFormat::Json {
        output::json(&json!(cutover))?;
    }
    let mut imported = cutover.writable;
    if !imported.is_empty() {
        imported.sort_unstable();
        changed(format, format!("imported {}", imported.join(", ")))?;
    }
    Ok(ended.check()?)
}
