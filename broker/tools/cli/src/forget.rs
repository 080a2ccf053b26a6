//! `strandline topic forget`.

mod tombstones;

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin_api::types::{ForgetValues, Forgotten, Operation};
use strandline_registry::client::Client as Registry;

use super::admin::AdminPort;
use super::arguments::{AdminTarget, DataFormat};
use super::command_config::check_same_cluster;
use super::operation::{Interrupt, follow};
use super::output::{note, report};
use super::selector::SchemaSource;

pub(super) async fn run(
    target: &AdminTarget,
    request: ForgetValues,
    key: Option<String>,
    format: DataFormat,
) -> Result<()> {
    let port = AdminPort::of(target).await?;
    if let Some(key) = &key {
        let client = Arc::new(target.bootstrap.connect().await?);
        let cluster_id = Registry::new(&port, None).cluster_id().await?;
        check_same_cluster(&cluster_id, &client, "the brokers").await?;
        let topic = SchemaSource {
            client,
            bootstrap: target.bootstrap.clone(),
            admin: target.admin.clone(),
            topic: request.name.clone(),
        };
        Box::pin(tombstones::delete_key(topic, key)).await?;
    } else if request.before_ms.is_none() {
        note(
            "A tombstone removes values only from its own partition, and clients choose partitions \
             differently. To delete a key from all partitions, add --key.",
        );
    }
    let started = port.call(request).await?;
    forgotten(&follow(&port, started, Interrupt::Cancels).await?, format)
}

/// Prints the result, and fails unless the values are gone.
pub(super) fn forgotten(ended: &Operation, format: DataFormat) -> Result<()> {
    ended.check()?;
    let result = ended.forgotten.as_ref().context("the operation has no result")?;
    report(format, &json!(result), describe(result))?;
    ensure!(
        result.holders.is_empty(),
        "not all values are gone yet. Add --wait, or check later with: strandline topic forget {} --before {}",
        result.topic,
        date(result.before_ms)
    );
    Ok(())
}

fn describe(result: &Forgotten) -> String {
    let topic = &result.topic;
    let mut lines = vec![match result.gone_before_ms.map(date) {
        Some(time) => format!("All values of {topic} that were replaced before {time} are gone."),
        None => format!("No replaced values of {topic} are verified to be gone yet."),
    }];
    lines.extend(result.holders.iter().map(|holder| format!("Still held: {}", holder.detail)));
    lines.extend(result.excepted.iter().map(|holder| format!("Not checked: {}", holder.detail)));
    lines.join("\n")
}

/// With milliseconds, because a tombstone may have been written in the same second.
fn date(ms: i64) -> impl std::fmt::Display {
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(ms.unsigned_abs()))
}
