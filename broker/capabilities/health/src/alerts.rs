//! Findings that follow from the metrics of this broker, for the alerts that no other finding covers.
//! The thresholds are those in `docs/operations/alerts.yml`.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metrics::Metrics;
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{JobSpec, Supervisor};
use tokio::time::Instant;

use crate::backup_delay::{BackupDelay, BackupReading};
use crate::monitor::HealthMonitor;
use crate::replicas::lack_of_space;

const JOB: JobSpec = JobSpec::new("alerts", "The health report lacks what only the metrics show.");

/// Bounds of the time between two readings, which take long with very many partitions.
const INTERVAL_MIN: Duration = Duration::from_secs(5);
const INTERVAL_MAX: Duration = Duration::from_secs(120);
/// Rates are measured over this time, and only once it has passed.
const WINDOW: Duration = Duration::from_secs(300);
const HOUR: f64 = 3_600.0;
const DAY: f64 = 24.0 * HOUR;
/// More starts than that within the time are reported.
const STARTS_MAX: usize = 3;
const STARTS_WINDOW_MS: i64 = 30 * 60_000;

/// What is read at one time.
#[derive(Debug, Default)]
struct Reading {
    values: BTreeMap<&'static str, BTreeMap<String, f64>>,
    /// Since [`WINDOW`] ago: waits for memory, writes of the journal, and the slow ones of those.
    recent: Option<[f64; 3]>,
    /// The starts of this broker in the last half hour.
    starts: usize,
}

/// Reads the metrics periodically.
#[derive(Debug, Default)]
pub struct AlertWatch(Mutex<Vec<HealthFinding>>);

impl AlertWatch {
    /// Adds its findings to `monitor`. The times of the last starts are kept in `data_dir`.
    pub fn start(
        monitor: &HealthMonitor,
        metrics: Arc<Metrics>,
        (broker, data_dir, now_ms): (i32, &Path, i64),
        supervisor: &Supervisor,
    ) {
        let watch = Arc::<Self>::default();
        let file = data_dir.join("last-starts");
        monitor.add(Arc::clone(&watch) as _);
        supervisor.spawn_job(JOB, |job| async move {
            let starts = spawn_blocking(move || record_start(&file, now_ms)).await;
            let (starts, started) = (starts.unwrap_or_default(), Instant::now());
            let mut counters = VecDeque::<(Instant, [f64; 3])>::new();
            let mut delay = BackupDelay::default();
            loop {
                let (now, mut reading) =
                    (Instant::now(), Reading { values: metrics.values(), ..Reading::default() });
                let (writes, slow) = metrics.journal_groups.slow_writes();
                let counts =
                    [reading.sum("memory_waits").unwrap_or(0.0), writes as f64, slow as f64];
                counters.push_back((now, counts));
                while counters.get(1).is_some_and(|(at, _)| now - *at >= WINDOW) {
                    counters.pop_front();
                }
                let earlier = counters.front().filter(|(at, _)| now - *at >= WINDOW);
                reading.recent = earlier.map(|(_, then)| [0, 1, 2].map(|at| counts[at] - then[at]));
                let up_ms = i64::try_from((now - started).as_millis()).unwrap_or(i64::MAX);
                reading.starts =
                    starts.iter().filter(|at| now_ms - **at < STARTS_WINDOW_MS - up_ms).count();
                let mut findings = reading.findings(broker);
                findings.extend(delay.observe(now, reading.backup()));
                *watch.0.lock() = findings;
                job.succeeded();
                tokio::time::sleep((now.elapsed() * 1_000).clamp(INTERVAL_MIN, INTERVAL_MAX)).await;
            }
        });
    }
}

/// Returns the last starts, this one included. A file that cannot be used only hides restarts.
fn record_start(file: &Path, now_ms: i64) -> Vec<i64> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let earlier = text.lines().filter_map(|line| line.parse().ok()).filter(|at| *at <= now_ms);
    let starts: Vec<i64> = std::iter::once(now_ms).chain(earlier.take(STARTS_MAX)).collect();
    let lines: Vec<String> = starts.iter().map(ToString::to_string).collect();
    let _ = std::fs::write(file, lines.join("\n"));
    starts
}

impl HealthSource for AlertWatch {
    fn local_findings(&self) -> Vec<HealthFinding> {
        self.0.lock().clone()
    }
}

impl Reading {
    fn sum(&self, name: &str) -> Option<f64> {
        self.values.get(name).map(|values| values.values().sum())
    }

    fn backup(&self) -> BackupReading {
        let is_known = self.sum("tier_recovery_point_unknown") != Some(1.0);
        let bytes = |operation: &str| {
            let bytes = self.values.get("tier_request_bytes").and_then(|all| all.get(operation));
            bytes.copied().unwrap_or(0.0)
        };
        BackupReading {
            recovery_point: self.sum("tier_recovery_point_seconds").filter(|_| is_known),
            tail_interval: self.sum("tier_tail_interval_seconds").unwrap_or(0.0),
            uploaded_bytes: bytes("put") + bytes("put_part"),
        }
    }

    fn findings(&self, broker: i32) -> Vec<HealthFinding> {
        let listeners = self.values.get("certificate_seconds_left").into_iter().flatten();
        let certificates =
            listeners.filter_map(|(listener, left)| certificate(broker, listener, *left));
        let notices = self.notices(broker).into_iter().map(HealthFinding::into_notice);
        let throttled = self.sum("partitions_throttled").filter(|count| *count > 0.0).map(|count| {
            let finding = HealthKind::Uploads.finding(
                format!("uploads are behind, and the disk of broker {broker} is short of space"),
                format!("The producers of {count} partitions are throttled, and refused if it fills."),
                "`strandline tier ls` shows which partitions are behind. End a transaction that is open in one \
                 of them, because it holds back the uploads. Otherwise check the throughput of the object \
                 store, raise tier.upload.memory, or add a broker.",
            );
            finding.about(format!("throttled {broker}"))
        });
        certificates.chain(throttled).chain(notices).collect()
    }

    fn notices(&self, broker: i32) -> Vec<HealthFinding> {
        let mut found = Vec::new();
        let mut add = |finding: HealthFinding, subject| {
            found.push(finding.about(format!("{subject} {broker}")))
        };
        if self.sum("tier_drill_age_seconds").is_some_and(|age| age > 3.0 * DAY) {
            let problem = "the last restore drill is more than three days old";
            let remedy = "Run `strandline tier drill`, and check tier.drill.interval.";
            add(
                HealthKind::Drill.finding(
                    problem,
                    "A backup that cannot be restored is not noticed.",
                    remedy,
                ),
                "age",
            );
        }
        if self.starts > STARTS_MAX {
            let problem = format!("broker {broker} has restarted more than twice in half an hour");
            let remedy = "Unless that was intended, its log and that of the kernel say why.";
            add(
                HealthKind::BrokerDown.finding(problem, "Its clients had to reconnect.", remedy),
                "restarts",
            );
        }
        let Some([waits, writes, slow_writes]) = self.recent else { return found };
        if let Some(seconds) = self.sum("disk_full_seconds").filter(|seconds| *seconds < DAY) {
            let hours = (seconds / HOUR).ceil();
            let problem = format!(
                "the disk of broker {broker} is full within {hours} h at its recent growth"
            );
            add(
                lack_of_space(HealthKind::RefusesWrites, problem, "Producers fail then."),
                "filling disk",
            );
        }
        if slow_writes > writes / 100.0 {
            let problem = format!("more than 1% of the writes of broker {broker} take over 100 ms");
            let remedy = "Check the disk, and what else uses it.";
            add(
                HealthKind::RefusesWrites.finding(problem, "Producers wait longer.", remedy),
                "slow disk",
            );
        }
        if waits > 10.0 * WINDOW.as_secs_f64() {
            let problem = format!("requests often wait for memory on broker {broker}");
            let remedy = "See the pools in `strandline status`, and raise `memory`.";
            add(
                HealthKind::RefusesWrites.finding(problem, "Clients wait longer.", remedy),
                "memory",
            );
        }
        found
    }
}

fn certificate(broker: i32, listener: &str, seconds_left: f64) -> Option<HealthFinding> {
    let state = match seconds_left {
        ..0.0 => "has expired".to_owned(),
        left if left < 7.0 * DAY => format!("expires within {} days", (left / DAY).ceil()),
        _ => return None,
    };
    let finding = HealthKind::RefusesWrites.finding(
        format!("the certificate of the listener {listener} on broker {broker} {state}"),
        "Clients refuse an expired certificate, and cannot connect.",
        "Replace its file; no restart is needed.",
    );
    let finding = finding.about(format!("certificate {listener} {broker}"));
    Some(if seconds_left < 0.0 { finding } else { finding.into_notice() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subjects(reading: &Reading) -> Vec<(String, bool)> {
        reading.findings(1).into_iter().map(|it| (it.subject, it.is_notice)).collect()
    }

    #[test]
    fn an_estimated_recovery_point_does_not_count() {
        let values = [("tier_recovery_point_seconds", DAY), ("tier_recovery_point_unknown", 1.0)];
        let values = values.map(|(name, value)| (name, [(String::new(), value)].into())).into();
        assert_eq!(Reading { values, ..Reading::default() }.backup().recovery_point, None);
    }

    #[test]
    fn each_threshold_gives_its_finding() {
        let cases = [
            ("certificate_seconds_left", 8.0 * DAY, 6.0 * DAY, "certificate TLS 1", true),
            ("certificate_seconds_left", 8.0 * DAY, -1.0, "certificate TLS 1", false),
            ("partitions_throttled", 0.0, 2.0, "throttled 1", false),
            ("tier_drill_age_seconds", 2.0 * DAY, 4.0 * DAY, "age 1", true),
            ("disk_full_seconds", 2.0 * DAY, HOUR, "filling disk 1", true),
        ];
        for (name, good, bad, subject, is_notice) in cases {
            let reading = |value| Reading {
                values: [(name, [("TLS".to_owned(), value)].into())].into(),
                recent: Some([0.0; 3]),
                starts: 1,
            };
            assert_eq!(subjects(&reading(good)), []);
            assert_eq!(subjects(&reading(bad)), [(subject.to_owned(), is_notice)]);
        }
        let calm =
            Reading { recent: Some([3_000.0, 1_000.0, 10.0]), starts: 3, ..Reading::default() };
        assert_eq!(subjects(&calm), []);
        let troubled =
            Reading { recent: Some([3_001.0, 1_000.0, 11.0]), starts: 4, ..Reading::default() };
        assert_eq!(
            subjects(&troubled),
            ["restarts 1", "slow disk 1", "memory 1"].map(|it| (it.to_owned(), true))
        );
    }
}
