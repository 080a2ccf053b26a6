//! `strandline topic repair`: verifies a partition, and discards the damaged offsets that have no
//! other copy, so that consumers can continue after them.

use anyhow::Result;
use serde_json::json;
use strandline_admin::repair;
use strandline_client::Client;

use super::arguments::DataFormat;
use super::output::{changed, report};

pub(super) async fn run(
    client: &Client,
    (name, partition): (&str, i32),
    (execute, force): (bool, bool),
    keep_unproven: Option<bool>,
    format: DataFormat,
) -> Result<()> {
    let log = repair::log(client, name, partition).await?;
    let mut found = repair::check(client, name, partition, force).await?;
    if found.repaired_offsets > 0 {
        changed(format, format!("restored {} offsets from other copies", found.repaired_offsets))?;
    }
    if found.damaged.is_empty() {
        let mut text = format!("{name}-{partition} is intact from {} to {}", log.start, log.end);
        if !found.obstacles.is_empty() {
            text += &format!(
                ", but some of its copies were not verified: {}",
                found.obstacles.join("; ")
            );
        }
        return Ok(report(format, &json!(found), text)?);
    }
    for range in &found.damaged {
        changed(
            format,
            format!("{name}-{partition} is damaged from {} to {}", range.start, range.end),
        )?;
    }
    for range in &found.unproven {
        changed(
            format,
            format!("the batches from {} to {} are readable, but unproven", range.start, range.end),
        )?;
    }
    let is_blocked = !found.obstacles.is_empty() && !force;
    if !is_blocked {
        let lost: i64 = found.damaged.iter().map(|range| range.end - range.start).sum();
        changed(format, format!("discarding at most {lost} offsets; all other offsets are kept"))?;
        for obstacle in &found.obstacles {
            changed(
                format,
                format!("a copy may exist, and may serve them again if it returns: {obstacle}"),
            )?;
        }
    }
    let text = if execute {
        repair::discard(client, name, partition, &found, force, keep_unproven).await?;
        found.is_discarded = true;
        format!("consumers of {name}-{partition} can continue")
    } else if is_blocked {
        format!(
            "a copy may exist: {}. The repair continues by itself when that changes. If it never will, \
             discard the offsets with --execute --force",
            found.obstacles.join("; ")
        )
    } else if keep_unproven.is_none() && !found.unproven.is_empty() {
        format!("nothing was changed, and --execute needs a choice: {}", repair::UNPROVEN_CHOICE)
    } else {
        "nothing was changed; add --execute to apply the change".to_owned()
    };
    Ok(report(format, &json!(found), text)?)
}
