//! `strandline topic repair`: discards offsets that cannot be read, so that consumers can continue
//! after them.

use anyhow::Result;
use serde_json::json;
use strandline_admin::repair;
use strandline_admin_api::types::{OffsetRange, Repair};
use strandline_client::Client;

use super::arguments::DataFormat;
use super::output::{changed, report};

pub(super) async fn run(
    client: &Client,
    (name, partition): (&str, i32),
    execute: bool,
    format: DataFormat,
) -> Result<()> {
    let log = repair::log(client, name, partition).await?;
    let damaged = repair::find(client, name, partition, &log).await?;
    if damaged.is_empty() {
        let text = format!("{name}-{partition} is intact from {} to {}", log.start, log.end);
        return Ok(report(format, &json!(Repair::default()), text)?);
    }
    for range in &damaged {
        changed(
            format,
            format!("{name}-{partition} is damaged from {} to {}", range.start, range.end),
        )?;
    }
    let lost: i64 = damaged.iter().map(|range| range.end - range.start).sum();
    changed(format, format!("discarding {lost} offsets; all other offsets are kept"))?;
    let followers = repair::followers(client, name, partition).await?;
    if !followers.is_empty() {
        let text = format!(
            "only the leader was checked; brokers {followers:?} may still have these records on \
             their disks. Make each of them the leader of the partition once before you discard \
             the records"
        );
        changed(format, text)?;
    }
    let text = if execute {
        repair::discard_all(client, name, partition, &damaged).await?;
        format!("consumers of {name}-{partition} can continue")
    } else {
        "nothing was changed; add --execute to apply the change".to_owned()
    };
    let damaged = damaged.iter().map(|of| OffsetRange { start: of.start, end: of.end }).collect();
    Ok(report(format, &json!(Repair { damaged, followers, is_discarded: execute }), text)?)
}
