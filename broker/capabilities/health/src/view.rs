//! What a user may see of a report. No I/O.

use strandline_admin_api::types::{Health, HealthFinding, HealthKind};

use crate::partitions::NAMES_MAX;
use crate::report::Report;

/// The user who reads a report.
pub struct Viewer<'a> {
    /// Empty for the operator.
    pub tenant: &'a str,
    /// Whether it may know of a topic. The operator names those of tenants as `TENANT/NAME`.
    pub sees: &'a dyn Fn(&str) -> bool,
    /// Whether it may read text that can name any topic, or any of its tenant.
    pub sees_all_topics: bool,
    /// Whether it is the operator, who inspects the tenant.
    pub is_inspecting: bool,
}

impl std::fmt::Debug for Viewer<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Viewer").field("tenant", &self.tenant).finish_non_exhaustive()
    }
}

impl Viewer<'_> {
    /// The part of `report` that this user may see.
    #[must_use]
    pub fn view(&self, report: &Report) -> Health {
        let mut findings: Vec<_> = report.findings.iter().filter_map(|it| self.show(it)).collect();
        findings.dedup_by(|next, first| next.subject.is_empty() && *next == *first);
        let notices = findings.extract_if(.., |finding| finding.is_notice).collect();
        let age = |point_ms: i64| (report.time_ms - point_ms).max(0).unsigned_abs() / 1_000;
        Health {
            is_healthy: findings.is_empty(),
            findings,
            notices,
            reported_by: report.broker,
            time_ms: report.time_ms,
            restore_point_age_seconds: report
                .restore_point_ms
                .filter(|_| self.tenant.is_empty())
                .map(age),
            recovery_point_seconds: report
                .recovery_point_ms
                .filter(|_| self.tenant.is_empty())
                .map(|ms| ms.div_ceil(1_000)),
            is_recovery_point_unknown: report.is_recovery_point_unknown && self.tenant.is_empty(),
        }
    }

    /// One finding; `None` if it is none of this user's business.
    #[must_use]
    pub fn show(&self, finding: &HealthFinding) -> Option<HealthFinding> {
        let mut shown = finding.clone();
        let visible = |partition: &String| {
            let (topic, number) = partition.rsplit_once('-')?;
            Some(format!("{}-{number}", self.own_name(topic)?))
        };
        shown.partitions = finding.partitions.iter().filter_map(visible).take(NAMES_MAX).collect();
        if !self.tenant.is_empty() && finding.tenant.as_deref() != Some(self.tenant) {
            return for_tenant(shown);
        }
        if !self.tenant.is_empty() {
            shown.brokers.clear();
        }
        shown.is_notice |= self.tenant.is_empty() && finding.is_up_to_tenant;
        if let Some(actor) = who_must_act(finding) {
            let first = shown.remedies.first_mut().map(|remedy| &mut remedy.text);
            for text in first.into_iter().chain([&mut shown.remedy]) {
                *text = format!("{actor} {text}");
            }
        }
        match &finding.topic {
            Some(label) => {
                let name = self.own_name(label)?;
                shown.topic = Some(name.to_owned());
                // Findings name topics in full. The tenant's own commands must omit the tenant.
                if !self.is_inspecting {
                    let remedies = shown.remedies.iter_mut().map(|remedy| &mut remedy.text);
                    for text in remedies.chain([&mut shown.remedy]).chain(&mut shown.cause) {
                        *text = text.replace(label, name);
                    }
                }
            }
            None if !self.sees_all_topics && can_name_topics(finding.kind) => shown.cause = None,
            None => {}
        }
        Some(shown)
    }

    /// The name by which this user knows a topic; `None` if it may not.
    fn own_name<'t>(&self, label: &'t str) -> Option<&'t str> {
        let name = match self.tenant {
            "" => label,
            tenant => label.strip_prefix(tenant)?.strip_prefix('/')?,
        };
        (self.sees)(name).then_some(name)
    }
}

/// The sentence with which the advice for a tenant's finding begins, since both the tenant and the
/// operator read it. `None` if either can act, and the advice says who does what.
fn who_must_act(finding: &HealthFinding) -> Option<String> {
    let tenant = finding.tenant.as_ref()?;
    let is_up_to_tenant = match finding.kind {
        HealthKind::TenantLimit | HealthKind::Job => return None,
        HealthKind::Link | HealthKind::Deletion => true,
        _ => finding.is_up_to_tenant,
    };
    Some(match is_up_to_tenant {
        true => format!("This is up to tenant {tenant}."),
        false => "This is up to the operator.".to_owned(),
    })
}

fn can_name_topics(kind: HealthKind) -> bool {
    !matches!(kind, HealthKind::TenantLimit | HealthKind::Bucket | HealthKind::Unfinished)
}

/// What a tenant learns of a finding of the operator: that it is affected, and nothing about others.
fn for_tenant(finding: HealthFinding) -> Option<HealthFinding> {
    let HealthFinding { kind, since_ms, partitions, affects, is_notice, .. } = finding;
    let problem = match kind {
        HealthKind::Offline if !partitions.is_empty() => "partitions are not served",
        HealthKind::RefusesWrites if !partitions.is_empty() => "partitions refuse writes",
        HealthKind::Reads if !partitions.is_empty() => "old records cannot be read",
        HealthKind::DamagedObjects if !partitions.is_empty() && !is_notice => "records are damaged",
        HealthKind::NoMajority | HealthKind::RefusesCommits => "the cluster refuses changes",
        _ => return None,
    };
    let general = kind.finding(problem, affects, "The operator has to fix this.");
    Some(HealthFinding { since_ms, partition_count: partitions.len(), partitions, ..general })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report() -> Report {
        let partitions = ["acme/a-b-0", "acme/secret-1", "acme2/c-0", "own-3"].map(str::to_owned);
        let offline =
            HealthKind::Offline.finding("4 partitions wait for broker 2", "", "Replace 2.");
        let table = |topic: &str| HealthFinding {
            topic: Some(format!("acme/{topic}")),
            ..HealthKind::Table.finding("blocked", "", "").caused_by(topic).of_tenant("acme")
        };
        let findings = vec![
            HealthFinding { partitions: partitions.into(), partition_count: 4, ..offline },
            HealthKind::Uploads.finding("uploads fail", "", "").caused_by("bucket of secret"),
            HealthKind::Link.finding("link", "", "").caused_by("secret").of_tenant("acme"),
            table("secret"),
            table("a-b"),
            HealthKind::TenantLimit.finding("full", "", "").of_tenant("acme2"),
        ];
        Report {
            findings,
            recovery_point_ms: None,
            is_recovery_point_unknown: false,
            restore_point_ms: Some(1_000),
            time_ms: 8_000,
            broker: 1,
            settings: None,
        }
    }

    fn view(tenant: &str, sees_all_topics: bool) -> Health {
        let sees = |topic: &str| sees_all_topics || !topic.contains("secret");
        Viewer { tenant, sees: &sees, sees_all_topics, is_inspecting: false }.view(&report())
    }

    #[test]
    fn only_the_tenant_gets_commands_without_the_tenant() {
        let finding = HealthFinding {
            topic: Some("acme/a".to_owned()),
            ..HealthKind::Table.finding("off", "", "table drop acme/a").of_tenant("acme")
        };
        for (tenant, is_inspecting, remedy) in [
            ("", false, "table drop acme/a"),
            ("acme", true, "table drop acme/a"),
            ("acme", false, "table drop a"),
        ] {
            let viewer = Viewer { tenant, sees: &|_| true, sees_all_topics: true, is_inspecting };
            let shown = viewer.show(&finding).unwrap();
            let remedy = format!("This is up to the operator. {remedy}");
            assert_eq!([&shown.remedy, &shown.remedies[0].text], [&remedy; 2]);
        }
    }

    #[test]
    fn the_advice_for_a_tenant_says_who_must_act() {
        for (kind, is_up_to_tenant, actor) in [
            (HealthKind::Link, false, "tenant acme"),
            (HealthKind::Table, true, "tenant acme"),
            (HealthKind::Table, false, "the operator"),
            (HealthKind::Unfinished, false, "the operator"),
        ] {
            let finding = kind.finding("", "", "Fix it.").of_tenant("acme");
            let finding = HealthFinding { is_up_to_tenant, ..finding };
            for tenant in ["", "acme"] {
                let viewer =
                    Viewer { tenant, sees: &|_| true, sees_all_topics: true, is_inspecting: false };
                let shown = viewer.show(&finding).unwrap();
                assert_eq!(shown.remedy, format!("This is up to {actor}. Fix it."));
            }
        }
    }

    #[test]
    fn a_tenant_sees_only_what_affects_it() {
        let seen = view("acme", true);
        let kinds: Vec<_> = seen.findings.iter().map(|finding| finding.kind.word()).collect();
        assert_eq!(kinds, ["offline", "link", "table", "table"]);
        assert_eq!(seen.findings[0].description(), "partitions are not served: a-b-0, secret-1");
        assert!(
            !format!("{seen:?}").contains("Replace") && seen.restore_point_age_seconds.is_none()
        );
        assert!(view("other", true).is_healthy);
    }

    #[test]
    fn hidden_topics_are_named_nowhere() {
        let descriptions = |findings: Vec<HealthFinding>| {
            findings.iter().map(HealthFinding::description).collect::<Vec<_>>()
        };
        assert_eq!(descriptions(view("", true).findings), descriptions(report().findings));
        assert_eq!(view("", true).restore_point_age_seconds, Some(7));
        for (tenant, findings) in [("", 5), ("acme", 3)] {
            let seen = view(tenant, false);
            assert_eq!(seen.findings.len(), findings);
            assert!(!format!("{seen:?}").contains("secret"), "{seen:?}");
        }
    }
}
