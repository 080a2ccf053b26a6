//! The health report as text.

use std::fmt;

use serde::Serialize;
use strandline_admin_api::types::{GetHealth, Health, HealthFinding};
use strandline_admin_api::{Client, Result};

use crate::units::duration;

/// Findings of one kind that are shown.
const SHOWN_MAX: usize = 5;

/// The report alone.
#[derive(Debug, Serialize)]
pub struct HealthPage {
    pub health: Health,
}

impl HealthPage {
    pub async fn read(api: &Client) -> Result<Self> {
        Ok(Self { health: api.call(GetHealth {}).await? })
    }
}

impl fmt::Display for HealthPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write(f, &self.health)
    }
}

pub(super) fn write(f: &mut fmt::Formatter<'_>, health: &Health) -> fmt::Result {
    match health.findings.len() {
        0 => write!(f, "health      ok")?,
        1 => write!(f, "health      1 finding")?,
        count => write!(f, "health      {count} findings")?,
    }
    if let Some(age) = health.restore_point_age_seconds {
        write!(f, "; the last complete restore point is {} old", duration(age as f64))?;
    }
    writeln!(f)?;
    let findings = health.findings.chunk_by(|one, other| one.kind == other.kind);
    for same_kind in findings.chain([&health.notices[..]]) {
        for finding in same_kind.iter().take(SHOWN_MAX) {
            writeln!(f, "{}", finding_lines(finding, health.time_ms))?;
        }
        if let more @ 1.. = same_kind.len().saturating_sub(SHOWN_MAX) {
            writeln!(f, "            and {more} more of this kind; see --output json")?;
        }
    }
    Ok(())
}

/// What is wrong and what to do; then where, since when, and what it affects.
fn finding_lines(finding: &HealthFinding, now_ms: i64) -> String {
    let brokers: Vec<String> = finding.brokers.iter().map(ToString::to_string).collect();
    let place = match &brokers[..] {
        [] => String::new(),
        [one] => format!(", on broker {one}"),
        many => format!(", on brokers {}", many.join(", ")),
    };
    let age = duration((now_ms - finding.since_ms).max(0) as f64 / 1e3);
    let severity = if finding.is_notice { "notice" } else { finding.severity.word() };
    let affects = &finding.affects;
    format!("  {severity:<9} {finding}\n            For {age}{place}. {affects}")
}
