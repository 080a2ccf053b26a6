//! Findings about the process: its start, a disk that hangs, its TLS files, and its audit log.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_security::Audit;
use tokio::time::Instant;

use crate::stages::Process;

/// How long events that were dropped from the audit log are reported.
const AUDIT_MEMORY: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(crate) struct OwnHealth {
    process: Arc<Process>,
    audit: Arc<Audit>,
    /// The number of dropped events, and when it was last seen to grow.
    dropped: Mutex<(u64, Option<Instant>)>,
}

impl OwnHealth {
    pub(crate) fn new(process: Arc<Process>, audit: Arc<Audit>) -> Self {
        Self { process, audit, dropped: Mutex::default() }
    }

    fn has_dropped_events(&self) -> bool {
        let (count, mut dropped) = (self.audit.dropped(), self.dropped.lock());
        if count > dropped.0 {
            *dropped = (count, Some(Instant::now()));
        }
        dropped.1.is_some_and(|at| at.elapsed() < AUDIT_MEMORY)
    }
}

pub(crate) fn starting(id: i32) -> HealthFinding {
    let finding = HealthKind::Starting.finding(
        format!("broker {id} is starting or stopping"),
        "It does not serve clients.",
        "If this lasts, its log says what it waits for.",
    );
    HealthFinding { brokers: vec![id], ..finding.about(id) }
}

impl HealthSource for OwnHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let id = self.process.node_id;
        let hanging = self.process.disk_problem().map(|problem| {
            let finding = HealthKind::RefusesWrites.finding(
                format!("on broker {id}, {problem}"),
                "Partitions that no other broker can take over are not written.",
                "Check the disk; a restart does not help.",
            );
            finding.about(format!("hanging disk {id}"))
        });
        let audit = self.has_dropped_events().then(|| {
            HealthKind::Audit.finding(
                "events were dropped from the audit log in the last ten minutes",
                "The audit log is incomplete.",
                "Check audit.file and audit.topic.",
            )
        });
        let waiting = (!self.process.readiness.is_ready()).then(|| starting(id));
        [waiting, hanging, audit]
            .into_iter()
            .flatten()
            .chain(self.process.tls.findings(id))
            .collect()
    }
}
