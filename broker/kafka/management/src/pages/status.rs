//! The status page: a one-screen summary for the start of an incident.

use std::fmt::{self, Write as _};

use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use strandline_admin_api::types::{BrokerStatus, GetHealth, GetStatus, Health};
use strandline_admin_api::{Client, Result, counted};

use super::health;
use crate::units::duration;

fn bytes(figure: Option<u64>) -> String {
    humane(figure.unwrap_or(0) as f64)
}

/// The state of one broker, and the health of its cluster.
#[derive(Debug)]
pub struct StatusPage {
    status: BrokerStatus,
    pub health: Health,
}

impl StatusPage {
    pub async fn read(api: &Client) -> Result<Self> {
        let status = api.call(GetStatus::default()).await?;
        let health = api.call(GetHealth {}).await?;
        Ok(Self { status, health })
    }
}

impl fmt::Display for StatusPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = &self.status;
        writeln!(f, "up {}", duration(status.uptime_ms as f64 / 1e3))?;
        health::write(f, &self.health)?;
        f.write_str(&figures(status))
    }
}

impl Serialize for StatusPage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut page = json(&self.status);
        page["health"] = json!(self.health);
        page.serialize(serializer)
    }
}

fn figures(status: &BrokerStatus) -> String {
    let mut lines = vec![
        format!("disk        {} free, {}", bytes(status.disk_free_bytes), until_full(status)),
        disk_use(status),
        format!(
            "journal     {}, {}",
            counted(status.journal_files.unwrap_or(0), "file"),
            match status.journal_space_level.unwrap_or(0) {
                0 => "with room for new records",
                1 => "too full for producers",
                _ => "too full for producers and replication",
            },
        ),
        format!("tier        {}", tier(status)),
    ];
    lines.extend(status.tier_problem.iter().map(|problem| format!("            {problem}")));
    lines.push(format!(
        "clients     {} connected, {} refused since start",
        status.connections.unwrap_or(0),
        status.refused_connections,
    ));
    lines.push(format!(
        "memory      {} resident, {} of {} in the pools",
        bytes(status.resident_bytes),
        bytes(status.memory_used_bytes),
        bytes(status.memory_limit_bytes),
    ));
    // Smaller amounts would only lengthen the page.
    let pools = status.memory_pools.iter().filter(|pool| pool.used_bytes > pool.limit_bytes / 100);
    lines.extend(pools.map(|pool| {
        let (used, limit) = (bytes(Some(pool.used_bytes)), bytes(Some(pool.limit_bytes)));
        format!("            {}: {used} of {limit}", pool.name)
    }));
    let slowest = status.slowest.iter();
    let slowest: Vec<String> = slowest
        .map(|it| format!("{} {:.1} ms ({})", it.api, it.mean_ms, counted(it.requests, "request")))
        .collect();
    lines.push(format!(
        "slowest     {}",
        if slowest.is_empty() { "no requests yet".to_owned() } else { slowest.join(", ") }
    ));
    let heading = match status.warnings.as_deref() {
        None => "warnings    shown only to users who may describe every topic",
        Some([]) => "warnings    none",
        Some(_) => "warnings",
    };
    lines.push(heading.to_owned());
    lines.extend(status.warnings.iter().flatten().map(|warning| format!("  {warning}")));
    lines.join("\n") + "\n"
}

/// Its numbers have the names and the form of metrics.
fn json(status: &BrokerStatus) -> Value {
    let number = |figure: Option<u64>| figure.map(|figure| figure as f64);
    json!({
        "uptime_seconds": status.uptime_ms / 1_000,
        "tier_problem": status.tier_problem,
        "bucket_problems": status.bucket_problems,
        "clocks": status.clock_problems,
        "erasures": status.erasure_problems,
        "tables": status.table_problems,
        "warnings": status.warnings.as_deref().unwrap_or_default(),
        "disk_free_bytes": number(status.disk_free_bytes),
        "disk_growth_bytes_per_second": status.disk_growth_bytes_per_second,
        "disk_full_seconds": status.disk_full_seconds,
        "journal_live_bytes": number(status.journal_live_bytes),
        "journal_dead_bytes": number(status.journal_dead_bytes),
        "journal_files": number(status.journal_files),
        "journal_space_level": number(status.journal_space_level),
        "tier_upload_debt_bytes": number(status.tier_backlog_bytes),
        "tier_recovery_point_seconds": status.tier_recovery_point_seconds,
        "is_recovery_point_unknown": status.is_recovery_point_unknown,
        "connections": number(status.connections),
        "process_resident_bytes": number(status.resident_bytes),
        "memory_used_bytes": number(status.memory_used_bytes),
        "memory_limit_bytes": number(status.memory_limit_bytes),
        "memory_pools": status.memory_pools,
    })
}

/// The use of the disk, and how to free space.
fn disk_use(status: &BrokerStatus) -> String {
    let largest = &status.largest_topics;
    let sizes = largest.iter().map(|it| format!("{} {}", it.topic, bytes(Some(it.bytes))));
    let sizes: Vec<String> = sizes.collect();
    let mut lines = format!(
        "  used by   records {} ({}), deleted records {}, unused journal files {}, metadata {}",
        bytes(status.journal_live_bytes),
        if sizes.is_empty() { "no topics".to_owned() } else { sizes.join(", ") },
        bytes(status.journal_dead_bytes),
        bytes(status.journal_unused_bytes),
        bytes(status.metadata_bytes),
    );
    if status.journal_space_level > Some(0) {
        let names: Vec<&str> = largest.iter().map(|it| it.topic.as_str()).collect();
        let _ = write!(
            lines,
            "\n  full      producers are refused. Uploaded records leave by themselves, so fix the \
             uploads, tier more topics, or enlarge the disk. At the cost of records: delete topics or \
             records, or lower retention.ms or retention.bytes ({})",
            names.join(", ")
        );
    }
    lines
}

fn tier(status: &BrokerStatus) -> String {
    let Some(recovery_point) = status.tier_recovery_point_seconds else {
        return "off".to_owned();
    };
    let age = match status.is_recovery_point_unknown {
        true => "unknown".to_owned(),
        false => format!("{} old", duration(recovery_point)),
    };
    format!(
        "{} in sealed segments to upload; oldest record that is not uploaded: {age}",
        bytes(status.tier_backlog_bytes),
    )
}

/// The time until the disk is full at its recent net growth.
fn until_full(status: &BrokerStatus) -> String {
    match (status.disk_growth_bytes_per_second, status.disk_full_seconds) {
        (Some(rate), Some(seconds)) => {
            format!("full in {} at {}/s", duration(seconds), humane(rate))
        }
        (Some(_), None) => "not filling".to_owned(),
        (None, _) => "growth not measured yet".to_owned(),
    }
}

/// A number of bytes, for people.
#[must_use]
pub fn humane(value: f64) -> String {
    #[expect(clippy::cast_possible_truncation, reason = "bytes on a screen")]
    let whole = value as i64;
    if whole < 10 << 10 {
        return format!("{whole} B");
    }
    let (value, unit) = match value {
        big if big >= (1_u64 << 30) as f64 => (big / (1_u64 << 30) as f64, "GiB"),
        middle if middle >= (1 << 20) as f64 => (middle / (1 << 20) as f64, "MiB"),
        small => (small / 1024.0, "KiB"),
    };
    format!("{value:.1} {unit}")
}

#[cfg(test)]
mod tests {
    use strandline_admin_api::types::{ApiTime, TopicSize};

    use super::*;

    #[test]
    fn tier_is_off_where_there_is_none() {
        let mut status = BrokerStatus::default();
        assert_eq!(tier(&status), "off");
        status.tier_recovery_point_seconds = Some(7.0);
        assert!(tier(&status).ends_with("not uploaded: 7 s old"));
        status.is_recovery_point_unknown = true;
        assert!(tier(&status).ends_with("not uploaded: unknown"));
    }

    #[test]
    fn a_full_disk_names_its_largest_topics_and_the_way_out() {
        assert!(!disk_use(&BrokerStatus::default()).contains("full"));
        let size =
            |(topic, size): (&str, u64)| TopicSize { topic: topic.into(), bytes: size << 20 };
        let lines = disk_use(&BrokerStatus {
            largest_topics: [("d", 9), ("b", 3), ("c", 2)].map(size).into(),
            journal_dead_bytes: Some(5 << 20),
            journal_space_level: Some(1),
            ..BrokerStatus::default()
        });
        assert!(lines.contains("(d 9.0 MiB, b 3.0 MiB, c 2.0 MiB)"), "{lines}");
        assert!(lines.contains("deleted records 5.0 MiB"), "{lines}");
        assert!(lines.contains("retention.bytes (d, b, c)"), "{lines}");
    }

    #[test]
    fn page_names_slow_apis_and_warnings() {
        let status = BrokerStatus {
            uptime_ms: 300_000,
            slowest: vec![ApiTime { api: "Fetch".to_owned(), requests: 1, mean_ms: 500.0 }],
            tier_problem: Some("the store is unavailable".to_owned()),
            warnings: Some(vec!["WARN disk is slow".to_owned()]),
            ..BrokerStatus::default()
        };
        let page = StatusPage { status, health: Health::default() }.to_string();
        assert!(page.contains("Fetch 500.0 ms (1 request)"), "{page}");
        assert!(page.contains("  WARN disk is slow"), "{page}");
        assert!(page.contains("  the store is unavailable"), "{page}");
        assert!(page.starts_with("up 5 min"), "{page}");
    }
}
