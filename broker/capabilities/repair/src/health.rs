//! Findings and metrics about damage.

use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_health::about_partitions;
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::TopicPartition;

use crate::outcome::Outcome;
use crate::repairer::Repairer;

/// How long a repair is reported after it has succeeded.
const MEMORY: Duration = Duration::from_secs(600);

impl Repairer {
    /// The damaged partitions that this broker has to repair, with the results of their last attempts.
    fn damaged(&self) -> Vec<(TopicPartition, Outcome)> {
        let schedule = self.schedule.lock();
        let cases: Vec<_> = schedule
            .cases
            .iter()
            .map(|(tp, it)| (*tp, it.has_local_damage(), it.outcome.clone()))
            .collect();
        drop(schedule);
        let is_stored = |tp: &TopicPartition| {
            let leads =
                self.options.partitions.get(tp).is_some_and(|it| it.leader_epoch().is_some());
            leads && self.options.tier.as_ref().is_some_and(|tier| tier.is_suspected(*tp))
        };
        let damaged = cases.into_iter().filter(|(tp, is_local, _)| *is_local || is_stored(tp));
        damaged.map(|(tp, _, outcome)| (tp, outcome)).collect()
    }

    fn notices(&self) -> Vec<HealthFinding> {
        let (metadata, mut repaired) = (&self.options.metadata, self.repaired.lock());
        repaired.retain(|_, at| at.elapsed() < MEMORY);
        let notice = |problem: String, subject: &str| {
            let remedy =
                "Check the disk or the bucket that had the damage; the broker's log names it.";
            let finding =
                HealthKind::DamagedObjects.finding(problem, "The copies agree again.", remedy);
            finding.about(format!("{subject} {}", metadata.broker_id())).into_notice()
        };
        let partitions: Vec<_> = repaired.keys().flatten().copied().collect();
        let records = notice(
            "were repaired from other copies in the last ten minutes".to_owned(),
            "repaired",
        );
        let footer = notice(
            "the footer of a journal file was repaired in the last ten minutes".to_owned(),
            "footer",
        );
        let footer = repaired.contains_key(&None).then_some(footer);
        about_partitions(records, &metadata.topology(), &partitions)
            .into_iter()
            .chain(footer)
            .collect()
    }
}

impl HealthSource for Repairer {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let (metadata, damaged) = (&self.options.metadata, self.damaged());
        let (topology, id) = (metadata.topology(), metadata.broker_id());
        let is_lost =
            |(_, outcome): &(_, Outcome)| outcome.gaps.iter().any(|gap| gap.obstacle.is_none());
        let (lost, waiting): (Vec<_>, Vec<_>) = damaged.into_iter().partition(is_lost);
        let obstacle = |outcome: &Outcome| {
            outcome
                .gaps
                .iter()
                .find_map(|gap| gap.obstacle.clone())
                .or_else(|| outcome.failure.clone())
        };
        let repairing = HealthFinding {
            cause: waiting.iter().filter_map(|(_, outcome)| obstacle(outcome)).min(),
            ..HealthKind::DamagedObjects.finding(
                format!("have damaged records, which broker {id} is repairing"),
                "Consumers wait at them, unless they read another copy.",
                "It needs no command. If it lasts, start all replicas, and make the object store reachable.",
            )
        };
        let without_copy = HealthKind::DamagedObjects.finding(
            format!("have damaged records of which broker {id} finds no copy"),
            "Consumers stop at them.",
            "`strandline topic repair TOPIC --partition N` lists the offsets; name a tenant's topic \
             TENANT/NAME. If the bucket has a backup, restore their objects, and run `strandline tier verify`.",
        );
        let without_copy =
            without_copy.or_at_a_loss("To discard those offsets, add --execute to `topic repair`.");
        let findings = [
            (without_copy.about(format!("lost {id}")), lost),
            (repairing.about(format!("repairing {id}")), waiting),
        ];
        let findings = findings.into_iter().filter_map(|(finding, cases)| {
            about_partitions(
                finding,
                &topology,
                &cases.into_iter().map(|(tp, _)| tp).collect::<Vec<_>>(),
            )
        });
        findings.chain(self.notices()).collect()
    }
}

impl MetricsSource for Repairer {
    fn read(&self, samples: &mut Vec<Sample>) {
        samples.push(Sample::plain("partitions_damaged", self.damaged().len() as f64));
        for (name, counter) in [
            ("repaired_offsets", &self.repaired_offsets),
            ("journal_scrubbed_bytes", &self.scrubbed_bytes),
        ] {
            samples.push(Sample::plain(name, counter.load(Ordering::Relaxed) as f64));
        }
    }
}
