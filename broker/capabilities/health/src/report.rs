//! Joins findings into a report. No I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strandline_admin_api::types::HealthFinding;

use crate::agreement::SharedSettings;

/// Findings of one kind that a report keeps for the operator, and for each tenant.
const FINDINGS_MAX: usize = 50;

/// Maximum length of a cause, in bytes.
const CAUSE_BYTES_MAX: usize = 2_000;

/// All findings, before they are filtered for a user.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// The broker that has made it.
    pub broker: i32,
    /// When it was made, in cluster time.
    pub time_ms: i64,
    /// The most urgent first.
    pub findings: Vec<HealthFinding>,
    /// The time of the last complete restore point.
    pub restore_point_ms: Option<i64>,
    /// The age of the oldest acknowledged record that is not in the object store.
    pub recovery_point_ms: Option<u64>,
    /// There is an object store, but that age is not known.
    pub is_recovery_point_unknown: bool,
    /// Only in the findings of one broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SharedSettings>,
}

/// What makes two findings the same one, on different brokers or at different times.
fn identity(finding: &HealthFinding) -> (u8, Option<String>, String) {
    (finding.kind as u8, finding.tenant.clone(), finding.subject.clone())
}

impl Report {
    /// Turns the recovery point of this broker into that of the cluster, which is known only if the
    /// `leaders` of all partitions know theirs. The `others` are at most `delay` old.
    pub(crate) fn join_recovery_points<'a>(
        &mut self,
        others: impl Iterator<Item = &'a Self>,
        mut leaders: impl Iterator<Item = i32>,
        delay: Duration,
    ) {
        let delay_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        let aged = |ms: u64| if ms == 0 { 0 } else { ms.saturating_add(delay_ms) };
        let mut ages: BTreeMap<_, _> =
            others.map(|it| (it.broker, it.recovery_point_ms.map(aged))).collect();
        ages.insert(self.broker, self.recovery_point_ms);
        let is_known = leaders.all(|id| ages.get(&id).is_some_and(Option::is_some));
        self.recovery_point_ms = ages.into_values().flatten().max().filter(|_| is_known);
        self.is_recovery_point_unknown = self.recovery_point_ms.is_none();
    }

    /// Merges equal findings and sorts them. Those that `previous` has keep their start, so that it
    /// survives a change of the controller.
    #[must_use]
    pub(crate) fn consolidated(mut self, previous: &Self) -> Self {
        let known: BTreeMap<_, _> =
            previous.findings.iter().map(|known| (identity(known), known.since_ms)).collect();
        let mut merged = BTreeMap::new();
        for mut finding in self.findings {
            let key = identity(&finding);
            let own = Some(finding.since_ms).filter(|since_ms| *since_ms > 0);
            finding.since_ms = known.get(&key).copied().or(own).unwrap_or(self.time_ms);
            if let Some(cause) = &mut finding.cause {
                cause.truncate(cause.floor_char_boundary(CAUSE_BYTES_MAX));
            }
            let (brokers, since_ms) = (std::mem::take(&mut finding.brokers), finding.since_ms);
            let first: &mut HealthFinding = merged.entry(key).or_insert(finding);
            first.since_ms = first.since_ms.min(since_ms);
            first.brokers.extend(brokers);
            first.brokers.sort_unstable();
            first.brokers.dedup();
        }
        let mut counts = BTreeMap::<_, usize>::new();
        merged.retain(|(kind, tenant, _), _| {
            let count = counts.entry((*kind, tenant.clone())).or_default();
            *count += 1;
            *count <= FINDINGS_MAX
        });
        self.findings = merged.into_values().collect();
        self.restore_point_ms = self.restore_point_ms.max(previous.restore_point_ms);
        self
    }

    /// The findings that `other` does not have.
    pub(crate) fn beyond<'a>(&'a self, other: &Self) -> impl Iterator<Item = &'a HealthFinding> {
        let known: std::collections::BTreeSet<_> = other.findings.iter().map(identity).collect();
        self.findings.iter().filter(move |finding| !known.contains(&identity(finding)))
    }
}

#[cfg(test)]
mod tests {
    use strandline_admin_api::types::HealthKind;

    use super::*;

    fn finding(kind: HealthKind, subject: &str, broker: i32) -> HealthFinding {
        HealthFinding { brokers: vec![broker], ..kind.finding("", "", "").about(subject) }
    }

    fn report(time_ms: i64, findings: Vec<HealthFinding>) -> Report {
        Report { time_ms, findings, ..Report::default() }
    }

    #[test]
    fn the_recovery_point_is_known_only_if_every_leader_knows_its_own() {
        let part =
            |broker, recovery_point_ms| Report { broker, recovery_point_ms, ..Report::default() };
        let joined = |second, leaders: &[i32]| {
            let mut report = part(1, Some(0));
            let others = [part(2, second)];
            report.join_recovery_points(
                others.iter(),
                leaders.iter().copied(),
                Duration::from_secs(3),
            );
            assert_eq!(report.is_recovery_point_unknown, report.recovery_point_ms.is_none());
            report.recovery_point_ms
        };
        assert_eq!(joined(Some(0), &[1, 2]), Some(0));
        assert_eq!(joined(Some(500), &[1, 2]), Some(3_500));
        assert_eq!(joined(None, &[1]), Some(0));
        assert_eq!(joined(None, &[1, 2]), None);
        assert_eq!(joined(Some(0), &[1, 3]), None, "broker 3 has not answered");
        assert_eq!(joined(Some(0), &[1, strandline_metadata::NO_BROKER]), None);
    }

    #[test]
    fn equal_findings_are_merged_and_keep_their_start_until_they_end() {
        let job = |broker| finding(HealthKind::Job, "scrub", broker);
        let first = report(10, vec![job(3), job(1)]).consolidated(&Report::default());
        let offline = finding(HealthKind::Offline, "", 2);
        let second = report(20, vec![job(2), offline]).consolidated(&first);
        let facts = |report: &Report| -> Vec<_> {
            report.findings.iter().map(|it| (it.kind, it.since_ms, it.brokers.clone())).collect()
        };
        assert_eq!(facts(&first), [(HealthKind::Job, 10, vec![1, 3])]);
        assert_eq!(
            facts(&second),
            [(HealthKind::Offline, 20, vec![2]), (HealthKind::Job, 10, vec![2])]
        );
        let healthy = report(30, Vec::new()).consolidated(&second);
        assert_eq!(facts(&report(40, vec![job(1)]).consolidated(&healthy))[0].1, 40);
    }

    #[test]
    fn one_tenant_cannot_crowd_out_the_findings_of_another() {
        let table = |tenant, number: usize| {
            finding(HealthKind::Table, &number.to_string(), 1).of_tenant(tenant)
        };
        let findings = (0..1_000).map(|number| table("acme", number)).chain([table("zeta", 0)]);
        let findings = report(1, findings.collect()).consolidated(&Report::default()).findings;
        assert_eq!(findings.len(), FINDINGS_MAX + 1);
        assert_eq!(findings[FINDINGS_MAX].tenant.as_deref(), Some("zeta"));
    }
}
