//! The health report.

use std::fmt;

use crate::shape::{choices, objects};

// A broker tells findings apart by their kind and subject, and reads every kind of a later release as
// `job`. The findings of a new kind therefore need subjects that no other finding has.
choices! {
    /// What a finding is about. Later versions may add kinds, so treat an unknown one as `job`.
    enum HealthKind {
        /// The broker has not joined its cluster, or does not serve clients yet.
        Starting = "starting",
        /// No majority of the metadata voters is reachable.
        NoMajority = "no_majority",
        /// Partitions are not served.
        Offline = "offline",
        /// Partitions refuse writes, a disk is full or hangs, or a certificate has expired.
        RefusesWrites = "refuses_writes",
        /// Offset commits are refused.
        RefusesCommits = "refuses_commits",
        /// Several brokers advertise one address, so clients cannot choose between them.
        SharedAddress = "shared_address",
        /// Records cannot be read from the bucket.
        Reads = "reads",
        /// The bucket has a newer history than the brokers.
        History = "history",
        /// Records do not reach the bucket.
        Uploads = "uploads",
        /// Restore points are not made, or are incomplete.
        RestorePoints = "restore_points",
        /// Stored records are damaged, in the bucket or on a disk.
        DamagedObjects = "damaged_objects",
        /// The last restore drill has failed.
        Drill = "drill",
        /// A broker is down, or does not respond.
        BrokerDown = "broker_down",
        /// Partitions have replicas that are not in sync, that share a rack, or none in `leader.zones`.
        UnderReplicated = "under_replicated",
        /// A dead broker has yet to be replaced, or a new node has yet to become a broker.
        Replacement = "replacement",
        /// A clock is wrong.
        Clock = "clock",
        /// The configuration of the bucket is unsafe.
        Bucket = "bucket",
        /// Topics with `replication.path=store` are replicated directly, which costs money, or slow down
        /// their producers.
        ReplicationStore = "replication_store",
        /// A link cannot copy.
        Link = "link",
        /// An Iceberg table is blocked or behind, or is off and holds back compaction.
        Table = "table",
        /// An Iceberg table may differ from its source.
        TableDiffers = "table_differs",
        /// A share group cannot write its dead letters, or share groups lack memory.
        Queue = "queue",
        /// An erasure is blocked or overdue.
        Erasure = "erasure",
        /// A tenant is close to a limit, or is refused writes or connections by one.
        TenantLimit = "tenant_limit",
        /// A move of the bucket or the restore of a tenant is unfinished, and is not running.
        Unfinished = "unfinished",
        /// A changed config has deleted most of a topic, or a replica has discarded records.
        Deletion = "deletion",
        /// Events are missing in the audit log.
        Audit = "audit",
        /// Another background job keeps failing, or hangs.
        Job = "job" | other,
    }

    /// How urgent a finding is.
    enum Severity {
        /// Clients are refused, or records are at risk.
        Critical = "critical",
        /// It needs attention, or affects only one link, table or tenant.
        Warning = "warning",
    }
}

objects! {
    /// Returns what is wrong in the cluster. Every broker that reaches the controller has the same
    /// report. A tenant's user gets the findings that affect the tenant, up to ten seconds old.
    struct GetHealth {}

    /// The health report.
    struct Health {
        /// Whether there is no finding.
        is_healthy: bool,
        /// What is wrong, the most urgent first.
        findings: Vec<HealthFinding>,
        /// Announcements, such as a tenant that is close to a limit, or a disk that fills. They do
        /// not make the cluster unhealthy.
        notices: Vec<HealthFinding> = default,
        /// The broker that has made the report: the controller, unless it cannot be reached.
        reported_by: i32,
        /// When it was made, in milliseconds since 1970.
        time_ms: i64,
        /// The age of the last complete restore point; null if none is known, and for tenants. A
        /// cluster in which nothing changes makes no new ones.
        restore_point_age_seconds: Option<u64>,
        /// The age of the oldest acknowledged record that is not in the bucket yet; null
        /// without a store, while it is unknown, and for tenants.
        recovery_point_seconds: Option<u64> = default,
        /// Whether that age is unknown: a partition has no leader that answers, or its leader has
        /// not confirmed yet what the store has.
        is_recovery_point_unknown: bool = default,
    }

    /// Something that is wrong.
    struct HealthFinding {
        /// What it is about.
        kind: HealthKind,
        /// How urgent it is.
        severity: Severity,
        /// Whether it only announces a problem.
        is_notice: bool = default,
        /// Whether its tenant can resolve it alone. The operator then gets it as a notice.
        is_up_to_tenant: bool = default,
        /// Tells it from others of its kind, such as the name of a job or link.
        subject: String,
        /// When it began or was first noticed, in milliseconds since 1970.
        since_ms: i64,
        /// What is wrong, for people.
        problem: String,
        /// The error behind it. It is null for a user who may not see the topics that it can name.
        cause: Option<String>,
        /// What it affects, for people.
        affects: String,
        /// What to do, for people: all of `remedies` as one text.
        remedy: String,
        /// What to do, in the order in which to try it. Those that can lose data come last.
        remedies: Vec<Remedy> = default,
        /// The brokers that have it, unless it is one of the whole cluster.
        brokers: Vec<i32>,
        /// The tenant that it belongs to.
        tenant: Option<String>,
        /// The topic that it is about, as `NAME` or `TENANT/NAME`.
        topic: Option<String>,
        /// The number of partitions that have it.
        partition_count: usize,
        /// Up to ten of them, as `TOPIC-NUMBER`.
        partitions: Vec<String>,
    }

    /// One way to resolve a finding.
    struct Remedy {
        /// What to do, for people.
        text: String,
        /// Whether it can delete or give up acknowledged records.
        can_lose_data: bool,
    }
}

/// A part of a broker that knows what is wrong with it. Its methods are called every few seconds,
/// and must not block.
pub trait HealthSource: fmt::Debug + Send + Sync + 'static {
    /// What only this broker knows. Every broker is asked.
    fn local_findings(&self) -> Vec<HealthFinding> {
        Vec::new()
    }

    /// What follows from the metadata. Only the broker that makes the report is asked.
    fn cluster_findings(&self) -> Vec<HealthFinding> {
        Vec::new()
    }
}

impl HealthKind {
    /// A finding of this kind. `problem` is a clause that names no topic; the others are sentences.
    /// `remedy` must not lose data: see [`HealthFinding::or_at_a_loss`].
    pub fn finding(
        self,
        problem: impl Into<String>,
        affects: impl Into<String>,
        remedy: impl Into<String>,
    ) -> HealthFinding {
        let (is_critical, text) = ((self as u8) <= (Self::Drill as u8), remedy.into());
        HealthFinding {
            kind: self,
            severity: if is_critical { Severity::Critical } else { Severity::Warning },
            problem: problem.into(),
            affects: affects.into(),
            remedy: text.clone(),
            remedies: vec![Remedy { text, can_lose_data: false }],
            ..HealthFinding::default()
        }
    }
}

impl HealthFinding {
    /// Adds a remedy that can lose data, after all others.
    #[must_use]
    pub fn or_at_a_loss(mut self, remedy: impl Into<String>) -> Self {
        let is_first = self.remedies.iter().all(|known| !known.can_lose_data);
        let (text, warning) =
            (remedy.into(), if is_first { "What follows can lose data. " } else { "" });
        self.remedy = format!("{} {warning}{text}", self.remedy);
        self.remedies.push(Remedy { text, can_lose_data: true });
        self
    }

    /// Makes it an announcement, which leaves the cluster healthy.
    #[must_use]
    pub fn into_notice(self) -> Self {
        Self { is_notice: true, severity: Severity::Warning, ..self }
    }

    #[must_use]
    pub fn about(self, subject: impl fmt::Display) -> Self {
        Self { subject: subject.to_string(), ..self }
    }

    #[must_use]
    pub fn caused_by(self, cause: impl Into<String>) -> Self {
        Self { cause: Some(cause.into()), ..self }
    }

    /// An empty name stands for the operator.
    #[must_use]
    pub fn of_tenant(self, tenant: &str) -> Self {
        Self { tenant: (!tenant.is_empty()).then(|| tenant.to_owned()), ..self }
    }

    /// The problem with its partitions and its cause, without a full stop.
    pub fn description(&self) -> String {
        let mut text = self.problem.clone();
        if !self.partitions.is_empty() {
            text += &format!(": {}", self.partitions.join(", "));
            if let more @ 1.. = self.partition_count.saturating_sub(self.partitions.len()) {
                text += &format!(" and {more} more");
            }
        }
        match &self.cause {
            Some(cause) => format!("{text}: {}", cause.trim_end_matches('.')),
            None => text,
        }
    }
}

/// What is wrong and what to do.
impl fmt::Display for HealthFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.description(), self.remedy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_of_an_unknown_kind_keeps_its_severity_and_text() {
        let known = HealthKind::Offline.finding("problem", "affects", "remedy");
        let mut json = serde_json::json!(known);
        assert_eq!(json["kind"], "offline");
        json["kind"] = "of_a_later_release".into();
        let expected = HealthFinding { kind: HealthKind::Job, ..known };
        assert_eq!(serde_json::from_str::<HealthFinding>(&json.to_string()).unwrap(), expected);
        assert_eq!(serde_json::from_value::<HealthFinding>(json).unwrap(), expected);
    }
}
