//! The audit log as a topic. Every broker writes to a partition that it leads.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_log::AppendOrigin;
use strandline_metadata::Metadata;
use strandline_protocol::ErrorCode;
use strandline_protocol::clock::Clock;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_security::AuditLines;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use tokio_util::sync::CancellationToken;

use super::{Acks, DelayedProduce, Partitions};

const JOB: JobSpec =
    JobSpec::new("audit_topic", "Events wait in memory, and are lost when too many do.");

/// New lines wait in the queue meanwhile.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Another broker may still be transferring the leadership of a partition to this one.
const WARN_AFTER: Duration = Duration::from_secs(10);

const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Writes the lines of the audit log.
#[derive(Debug)]
pub struct AuditTopic {
    pub name: String,
    pub metadata: Metadata,
    pub partitions: Arc<Partitions>,
    pub clock: Arc<dyn Clock>,
}

impl AuditTopic {
    /// Writes until the supervisor stops it.
    pub fn start(self, lines: AuditLines, supervisor: &Supervisor) {
        let writing = self.run(lines, supervisor.job(JOB), supervisor.stopping(JOB.phase));
        supervisor.spawn_graceful(JOB.name, JOB.phase, writing);
    }

    async fn run(self, mut lines: AuditLines, job: Job, stop: CancellationToken) {
        let write = async {
            if self.metadata.topology().topic_by_name("", &self.name).is_none() {
                self.warn(ErrorCode::UnknownTopicOrPartition);
            }
            while let Some(taken) = lines.next().await {
                let batch = self.batch(&taken);
                let (begun, mut warned) = (self.clock.monotonic(), None);
                while let Err(error) = self.append(&batch).await {
                    let now = self.clock.monotonic();
                    if now >= warned.map_or(begun + WARN_AFTER, |warned| warned + WARNING_INTERVAL)
                    {
                        self.warn(error);
                        warned = Some(now);
                    }
                    job.failed(format!(
                        "cannot append to the topic {}: {}",
                        self.name,
                        error.name()
                    ));
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                lines.written(taken.len());
                job.succeeded();
            }
        };
        stop.run_until_cancelled(write).await;
        let lost = lines.waiting();
        if lost > 0 {
            tracing::warn!(lost, topic = self.name, "events are missing from the audit log");
        }
    }

    fn warn(&self, error: ErrorCode) {
        let reason = match error {
            ErrorCode::UnknownTopicOrPartition => "the topic does not exist. Create it",
            ErrorCode::NotLeaderOrFollower => {
                "this broker leads no partition of the topic. Give the topic as many partitions \
                 as there are brokers"
            }
            other => other.message(),
        };
        let topic = &self.name;
        tracing::warn!(topic, "the audit log (audit.topic) is not written: {reason}");
    }

    fn batch(&self, lines: &[String]) -> Bytes {
        let now = self.clock.unix_millis();
        let mut batch = RecordBatchBuilder::new(Codec::None);
        for line in lines {
            let appended = batch.append(now, None, Some(line.as_bytes()), &[]);
            appended.expect("lines are short");
        }
        batch.build().expect("there is a line")
    }

    async fn append(&self, batch: &Bytes) -> Result<(), ErrorCode> {
        let topology = self.metadata.topology();
        let topic = topology.topic_by_name("", &self.name);
        let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if topic.is_derived() {
            return Err(ErrorCode::InvalidTopicException);
        }
        let own = self.partitions.of_topic(&topic.id).into_iter();
        let own = own.filter(|partition| partition.leader_epoch().is_some());
        let partition = own.min_by_key(|partition| partition.topic_partition().partition);
        let partition = partition.ok_or(ErrorCode::NotLeaderOrFollower)?;
        let wait = DelayedProduce::new(1);
        let batch = (batch.clone(), AppendOrigin::Client);
        partition.append(batch, Acks::All, None, (&wait, 0))?;
        wait.done().await;
        match wait.result(0) {
            ErrorCode::None => Ok(()),
            error => Err(error),
        }
    }
}
