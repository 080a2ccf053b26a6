//! `strandline tenant usage`.

use clap::{Args, ValueEnum};

use super::timestamp;

#[derive(Debug, Args)]
pub(crate) struct TenantUsage {
    /// Only this tenant [default: all, including deleted ones]
    pub(crate) name: Option<String>,
    /// Start: a date in UTC (2026-12-01, 2026-12-01T08:00:00Z) or an age (7days) [default: 24 hours
    /// before the end]
    #[arg(long, value_name = "TIME", value_parser = usage_time)]
    pub(crate) from: Option<i64>,
    /// End, exclusive; every hour that the range touches counts in full [default: now]
    #[arg(long, value_name = "TIME", value_parser = usage_time)]
    pub(crate) to: Option<i64>,
    /// What a row stands for
    #[arg(long, value_enum, default_value_t = UsageRows::Tenant)]
    pub(crate) by: UsageRows,
    /// Output format of results; messages go to standard error
    #[arg(long, short, value_enum, default_value_t = UsageFormat::Text)]
    pub(crate) output: UsageFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum UsageRows {
    Tenant,
    Topic,
    Hour,
    TopicHour,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum UsageFormat {
    Text,
    /// All fields, machine-readable
    Json,
    /// For spreadsheets: a name that could be taken for a number, date or formula begins with '
    Csv,
}

/// No usage is that old, so such a number is a date without hyphens, such as `20261201`.
fn usage_time(text: &str) -> Result<i64, String> {
    const YEAR_MS: i64 = 365 * 24 * 3_600_000;
    match text.trim().parse::<i64>() {
        Ok(_) if (1..YEAR_MS).contains(&timestamp(text)?) => {
            Err("this is a time in 1970; write a date with hyphens, as in 2026-12-01".to_owned())
        }
        _ => timestamp(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_without_hyphens_is_refused() {
        for text in ["20261201", "202612", "2026"] {
            assert!(usage_time(text).unwrap_err().contains("2026-12-01"));
        }
        for text in ["0", "2026-12-01", "1796083200", "1796083200000"] {
            assert_eq!(usage_time(text), timestamp(text));
        }
    }
}
