//! `strandline topic repair`: verifies a partition, and discards the damaged offsets that have no
//! other copy, so that consumers can continue after them.

use std::ops::Range;

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use strandline_admin::repair;
use strandline_admin_api::counted;
use strandline_admin_api::types::{Repair, RepairPartition};

use super::admin::AdminPort;
use super::arguments::{AdminTarget, DataFormat};
use super::operation::{Interrupt, follow};
use super::output::{changed, report};

/// `request.dry_run` stands for a repair without `--execute`.
pub(super) async fn run(
    target: &AdminTarget,
    request: RepairPartition,
    format: DataFormat,
) -> Result<()> {
    let RepairPartition { name, partition, dry_run, force, keep_unproven } = &request;
    check_not_inspecting(target, name)?;
    let (found, log) = if name.contains('/') {
        // The operator has no Kafka listener for the topics of a tenant.
        let admin = AdminPort::of(target).await?;
        let ended = follow(&admin, admin.call(request.clone()).await?, Interrupt::Cancels).await?;
        ended.repair.iter().try_for_each(|found| show_damage(&request, found, format))?;
        ended.check()?;
        let found = ended.repair.context("the operation has no result")?;
        (Repair { is_discarded: found.is_discarded && !found.damaged.is_empty(), ..found }, None)
    } else {
        let client = target.connect().await?;
        let log = repair::log(&client, name, *partition).await?;
        let mut found = repair::check(&client, name, *partition, *force).await?;
        show_damage(&request, &found, format)?;
        if !dry_run && !found.damaged.is_empty() {
            repair::discard(&client, name, *partition, &found, *force, *keep_unproven).await?;
            found.is_discarded = true;
        }
        (found, Some(log))
    };
    Ok(report(format, &json!(found), conclusion(&request, &found, log))?)
}

/// An inspection changes nothing, and even a verification restores records.
pub(super) fn check_not_inspecting(target: &AdminTarget, name: &str) -> Result<()> {
    if let Some(tenant) = &target.bootstrap.config.tenant {
        let name = name.rsplit('/').next().unwrap_or(name);
        bail!("--tenant only inspects; to repair the topic, omit it and name {tenant}/{name}");
    }
    Ok(())
}

fn show_damage(request: &RepairPartition, found: &Repair, format: DataFormat) -> Result<()> {
    let RepairPartition { name, partition, force, .. } = request;
    let mut lines = Vec::new();
    if found.repaired_offsets > 0 {
        lines.push(format!(
            "restored {} from other copies",
            counted(found.repaired_offsets, "offset")
        ));
    }
    for range in &found.damaged {
        lines.push(format!("{name}-{partition} is damaged from {} to {}", range.start, range.end));
    }
    for range in &found.unproven {
        let (start, end) = (range.start, range.end);
        lines.push(format!("the batches from {start} to {end} are readable, but unproven"));
    }
    if !found.damaged.is_empty() && (found.obstacles.is_empty() || *force) {
        let lost: i64 = found.damaged.iter().map(|range| range.end - range.start).sum();
        lines.push(format!(
            "discarding at most {}; all other offsets are kept",
            counted(lost, "offset")
        ));
        for obstacle in &found.obstacles {
            lines.push(format!(
                "a copy may exist, and may serve them again if it returns: {obstacle}"
            ));
        }
    }
    Ok(lines.iter().try_for_each(|line| changed(format, line))?)
}

fn conclusion(request: &RepairPartition, found: &Repair, log: Option<Range<i64>>) -> String {
    let RepairPartition { name, partition, force, keep_unproven, .. } = request;
    let obstacles = found.obstacles.join("; ");
    if found.damaged.is_empty() {
        let range =
            log.map(|log| format!(" from {} to {}", log.start, log.end)).unwrap_or_default();
        let text = format!("{name}-{partition} is intact{range}");
        match obstacles.is_empty() {
            true => text,
            false => format!("{text}, but some of its copies were not verified: {obstacles}"),
        }
    } else if found.is_discarded {
        format!("consumers of {name}-{partition} can continue")
    } else if !obstacles.is_empty() && !force {
        format!(
            "a copy may exist: {obstacles}. The repair continues by itself when that changes. If it \
             never will, discard the offsets with --execute --force"
        )
    } else if keep_unproven.is_none() && !found.unproven.is_empty() {
        format!("nothing was changed, and --execute needs a choice: {}", repair::UNPROVEN_CHOICE)
    } else {
        "nothing was changed; add --execute to apply the change".to_owned()
    }
}
