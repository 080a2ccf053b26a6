//! `strandline tenant usage`.

use clap::{Args, ValueEnum};

use super::timestamp;

#[derive(Debug, Args)]
pub(crate) struct TenantUsage {
    /// Only this tenant [default: all, including deleted ones]
    pub(crate) name: Option<String>,
    /// Start: a date in UTC (2026-12-01, 2026-12-01T08:00:00Z) or an age (7days) [default: 24 hours
    /// before the end]
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
    pub(crate) from: Option<i64>,
    /// End, exclusive; every hour that the range touches counts in full [default: now]
    #[arg(long, value_name = "TIME", value_parser = timestamp)]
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
