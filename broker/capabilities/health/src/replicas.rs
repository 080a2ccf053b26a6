//! Findings about the disk and the replicas of this broker.

use std::sync::Arc;

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_log::{Backfill, DiskLevel, Journal};
use strandline_metadata::Metadata;
use strandline_replica::tier::lacks_store;
use strandline_replica::{Partition, Partitions};
use strandline_tiering::Tier;

use crate::partitions::about_partitions;

/// A finding about a disk that is full, or will be.
pub(crate) fn lack_of_space(
    kind: HealthKind,
    problem: impl Into<String>,
    affects: &str,
) -> HealthFinding {
    let remedy = "Uploaded records leave the disk by themselves, so fix the uploads if they fail, and \
        check tier.local.disk.percent and tier.local.copy. Otherwise tier more topics, add a broker, or \
        enlarge the disk.";
    let finding = kind.finding(problem, affects, remedy);
    finding.or_at_a_loss("Delete topics or records, or lower their retention.")
}

/// Reports what keeps this broker from accepting writes and commits, and from serving reads.
#[derive(Debug)]
pub struct ReplicaHealth {
    /// The metadata of this broker.
    pub metadata: Metadata,
    /// Its journal.
    pub journal: Arc<Journal>,
    /// Its replicas.
    pub partitions: Arc<Partitions>,
    /// `None` without an object store.
    pub tier: Option<Arc<Tier>>,
}

impl ReplicaHealth {
    fn stalled_downloads(&self, all: &[Arc<Partition>]) -> Option<HealthFinding> {
        let is_stalled = |partition: &&Arc<Partition>| {
            let log = partition.log();
            let state = || self.metadata.tables().partition_state(&partition.topic_partition());
            !Backfill::has_space(log)
                && !partition.topic().config().drops_local()
                && log.local_log_start_offset()
                    > log.log_start_offset().max(state().log_start_offset)
        };
        let stalled: Vec<_> =
            all.iter().filter(is_stalled).map(|it| it.topic_partition()).collect();
        let id = self.metadata.broker_id();
        let finding = HealthKind::Job.finding(
            format!("cannot be downloaded, because they do not fit on the disk of broker {id}"),
            "`strandline tier home` waits, and new records will soon fill the disk.",
            "Enlarge the disk, and the download continues. To cancel it, unset tier.local.copy for \
             the topic, and set remote.storage.enable=true.",
        );
        about_partitions(
            finding.about(format!("downloads {id}")),
            &self.metadata.topology(),
            &stalled,
        )
    }

    fn stopped(&self, all: &[Arc<Partition>]) -> Option<HealthFinding> {
        let stopped = all.iter().filter_map(|it| Some((it.topic_partition(), it.violation()?)));
        let (partitions, violations): (Vec<_>, Vec<_>) = stopped.unzip();
        let id = self.metadata.broker_id();
        let finding = HealthKind::Offline.finding(
            format!("are stopped on broker {id}, because an invariant does not hold"),
            "Their other replicas serve them, if they have any. Nothing was changed on this broker.",
            "This is a bug: keep that broker's log, and report it. A restart of the broker starts \
             them again.",
        );
        let finding =
            finding.about(format!("invariant {id}")).caused_by(violations.first()?.to_string());
        about_partitions(finding, &self.metadata.topology(), &partitions)
    }

    fn failing_reads(&self) -> Option<HealthFinding> {
        let (partitions, errors): (Vec<_>, Vec<_>) =
            self.tier.as_ref()?.failing_reads().into_iter().unzip();
        let id = self.metadata.broker_id();
        let finding = HealthKind::Reads.finding(
            format!("cannot be read from the object store by broker {id}"),
            "Consumers of their old records wait.",
            "Fix the cause; `strandline tier verify` lists missing and damaged objects.",
        );
        let finding = finding.about(id).caused_by(errors.into_iter().min()?);
        about_partitions(finding, &self.metadata.topology(), &partitions)
    }

    fn cache_without_disk(&self) -> Option<HealthFinding> {
        let cause = self.tier.as_ref()?.cache_disk_failure()?;
        let id = self.metadata.broker_id();
        let finding = HealthKind::Job.finding(
            format!("the read cache of broker {id} cannot use the disk"),
            "Repeated reads of old records need more requests to the object store.",
            "Check the disk and its free space. The cache tries again after ten minutes.",
        );
        Some(finding.about(format!("read cache {id}")).caused_by(cause).into_notice())
    }

    fn missing_store(&self, all: &[Arc<Partition>]) -> Option<HealthFinding> {
        let lacking = all.iter().filter(|partition| lacks_store(&self.metadata, partition));
        let lacking: Vec<_> = lacking.map(|partition| partition.topic_partition()).collect();
        let id = self.metadata.broker_id();
        let finding = HealthKind::Reads.finding(
            format!("are tiered, but broker {id} has no tier.url"),
            "Where it leads, consumers of old records wait, and nothing is uploaded or expires.",
            "Set tier.url on that broker to the cluster's object store, and restart it.",
        );
        about_partitions(
            finding.about(format!("tier.url {id}")),
            &self.metadata.topology(),
            &lacking,
        )
    }
}

impl HealthSource for ReplicaHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let (topology, id) = (self.metadata.topology(), self.metadata.broker_id());
        let all = self.partitions.all();
        let about = |finding: HealthFinding, has_it: fn(&Partition) -> bool| {
            let having = all.iter().filter(|partition| has_it(partition));
            let having: Vec<_> = having.map(|partition| partition.topic_partition()).collect();
            about_partitions(finding, &topology, &having)
        };
        let unserved = HealthKind::Offline.finding(
            format!("lack records on broker {id}, which does not serve them"),
            "They can be neither written nor read.",
            "See that broker's log for what to do.",
        );
        let waiting = HealthKind::Offline.finding(
            format!("wait for followers to reach their leader, broker {id}, which has restarted"),
            "They can be neither written nor read.",
            "This ends within seconds, unless a broker is down or a link between brokers is cut.",
        );
        let hidden = HealthKind::Offline.finding(
            format!("cannot be read to their end, because their leader, broker {id}, has too few replicas to tell which records are committed"),
            "Their consumers wait, and their producers fail.",
            "Start the brokers that are down. If they are lost, lower min.insync.replicas of the topics.",
        );
        let behind = HealthKind::RefusesWrites.finding(
            format!("refuse writes, because broker {id} has less of them than the object store"),
            "Their producers fail.",
            "Choose a history: see the finding `history`.",
        );
        let mut found = Vec::from_iter(self.failing_reads());
        found.extend(self.cache_without_disk());
        found.extend(self.stopped(&all));
        found.extend(self.stalled_downloads(&all));
        found.extend(about(unserved.about(format!("log {id}")), Partition::has_refused_leadership));
        found.extend(about(waiting.about(format!("restart {id}")), Partition::awaits_comparison));
        found.extend(about(hidden.about(format!("min_isr {id}")), Partition::hides_records));
        found.extend(about(behind.about(format!("history {id}")), |partition| {
            partition.leader_epoch().is_some() && partition.is_behind_store()
        }));
        if self.journal.space() >= DiskLevel::ProduceRefused {
            let full = |problem: String| {
                let finding = lack_of_space(HealthKind::RefusesWrites, problem, "Producers fail.");
                finding.about(format!("disk {id}"))
            };
            let led =
                format!("refuse writes, because the disk of their leader, broker {id}, is full");
            let led = about(full(led), |partition| partition.leader_epoch().is_some());
            found.push(led.unwrap_or_else(|| {
                full(format!("the disk of broker {id} is full, so its replicas fall behind"))
            }));
        }
        found.extend(about(too_many_producers(id), |it| it.log().refuses_new_producers()));
        found.extend(about(discarded_records(id), Partition::has_discarded_records));
        found.extend(self.missing_store(&all));
        if self.metadata.is_full() {
            let problem = "there is no disk space for more metadata";
            let affects = "Offset commits, transactions, new groups and new topics fail.";
            found.push(lack_of_space(HealthKind::RefusesCommits, problem, affects).about("disk"));
        }
        found
    }
}

fn too_many_producers(broker: i32) -> HealthFinding {
    let finding = HealthKind::RefusesWrites.finding(
        format!("have too many recent producers on broker {broker}, and make new ones wait"),
        "Producers that have not written to them before time out. Others are not affected.",
        "Find the application that creates a producer for each record, with `strandline client \
         list`; one of a tenant has to be changed by that tenant. If `strandline status` shows that \
         the pool `producers` is full, raise `memory`.",
    );
    finding.about(format!("producers {broker}"))
}

/// It is a notice, because an ordinary crash during a write looks the same.
fn discarded_records(broker: i32) -> HealthFinding {
    let finding = HealthKind::Deletion.finding(
        format!("have lost records that broker {broker} lacked when it restarted as their only in-sync replica"),
        "No producer with acks=all was told that they were written, unless that broker was started \
         from a disk snapshot.",
        "If it was, find their offsets in its log, and send them again. This notice ends when that \
         broker restarts.",
    );
    finding.about(format!("discarded {broker}")).into_notice()
}
