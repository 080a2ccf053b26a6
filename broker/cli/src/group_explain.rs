//! `strandline group explain`.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::Result;
use serde_json::{Value, json};
use strandline_admin::units::duration;
use strandline_admin_api::Client;
use strandline_admin_api::types::{ExplainGroup, Explanation, GroupLag, Participant, Rebalance};

use super::arguments::DataFormat;
use super::output::{self, line, printable, table};

pub(super) async fn run(admin: &Client, group: String, format: DataFormat) -> Result<()> {
    let explanation = admin.call(ExplainGroup { group }).await?;
    if format == DataFormat::Json {
        return Ok(output::json(&json!(explanation))?);
    }
    let Explanation { summary, findings, unchecked, rebalances } = explanation;
    show_summary(&summary)?;
    for finding in &findings {
        line(format!("\n{}: {}", finding.cause.word(), printable(&finding.message)))?;
        line(format!("  {}", finding.advice))?;
    }
    if findings.is_empty() {
        line("\nNo problem was found.")?;
    }
    unchecked.iter().try_for_each(|text| line(format!("\nNot checked: {text}")))?;
    if !rebalances.is_empty() {
        line("")?;
        let rows: Vec<_> = rebalances.iter().map(row).collect();
        table(format, &["REBALANCE", "CAUSE", "MEMBER", "TOOK", "WAITED FOR"], &rows)?;
    }
    Ok(())
}

fn show_summary(of: &GroupLag) -> Result<()> {
    let (group, kind) = (printable(&of.group), of.kind.word());
    line(format!("group    {group} ({kind})\nstate    {}\nmembers  {}", of.state, of.members))?;
    let outlook = match (of.lag, of.catch_up_seconds) {
        (Some(1..), Some(seconds)) => format!(", zero in about {}", duration(seconds)),
        (Some(1..), None) if of.consumed_per_second.is_some() => ", not shrinking".to_owned(),
        _ => String::new(),
    };
    let lag = of.lag.map_or_else(|| "unknown".to_owned(), |lag| lag.to_string());
    line(format!("lag      {lag}{outlook}"))?;
    if let Some((consumed, produced)) = of.consumed_per_second.zip(of.produced_per_second) {
        line(format!("rates    {consumed:.1} committed and {produced:.1} produced per second"))?;
    }
    Ok(())
}

fn row(of: &Rebalance) -> Vec<Value> {
    let time = UNIX_EPOCH + Duration::from_millis(of.at_ms.unsigned_abs());
    let seconds = |ms: u64| format!("{:.1} s", ms as f64 / 1e3);
    vec![
        json!(humantime::format_rfc3339_seconds(time).to_string()),
        json!(of.cause.word()),
        json!(of.member.as_ref().map(Participant::to_string)),
        json!(of.duration_ms.map_or_else(|| "in progress".to_owned(), seconds)),
        json!(of.awaited.as_ref().map(|member| format!("{member}, {}", seconds(of.awaited_ms)))),
    ]
}
