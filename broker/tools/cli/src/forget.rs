//! `strandline topic forget`.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_admin_api::types::{ForgetValues, Forgotten, Operation};

use super::admin::AdminPort;
use super::arguments::DataFormat;
use super::operation::{Interrupt, follow};
use super::output::report;

pub(super) async fn run(
    admin: &AdminPort,
    request: ForgetValues,
    format: DataFormat,
) -> Result<()> {
    let started = admin.call(request).await?;
    forgotten(&follow(admin, started, Interrupt::Cancels).await?, format)
}

/// Prints the result, and fails unless the values are gone.
pub(super) fn forgotten(ended: &Operation, format: DataFormat) -> Result<()> {
    ended.check()?;
    let result = ended.forgotten.as_ref().context("the operation has no result")?;
    report(format, &json!(result), describe(result))?;
    ensure!(
        result.holders.is_empty(),
        "not all values are gone yet. Repeat the command later with --before {}, or add --wait",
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
