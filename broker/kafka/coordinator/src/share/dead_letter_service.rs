//! Runs the [`DeadLetterWriter`] for each group on its own, and reports the groups whose dead
//! letters cannot be written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::{group_key, resource_type, split_key};
use strandline_metrics::topic_label;
use strandline_protocol::codec::StrBytes;
use strandline_settings::group_settings::GROUP_DEAD_LETTER_TOPIC;
use strandline_supervisor::{Phase, Supervisor};
use tokio::time::{Instant, sleep_until};

use super::dead_letter_writer::{DeadLetterWriter, is_unavailable};

/// Polling interval while a group has a dead-letter queue: locks expire and leaders change without
/// a request. It is also the pause after a failure.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long a queue may be unavailable without a finding, as during an election.
const UNAVAILABLE_MAX: Duration = Duration::from_secs(30);

/// The groups, by their keys, whose last attempt has failed.
#[derive(Debug, Default)]
pub struct DeadLetterService(Mutex<BTreeMap<StrBytes, Failure>>);

#[derive(Debug)]
struct Failure {
    since: Instant,
    cause: String,
    is_unavailable: bool,
}

impl DeadLetterService {
    /// Runs until the supervisor stops it. No timer runs while no group has a queue.
    pub fn start(self: &Arc<Self>, writer: DeadLetterWriter, supervisor: &Supervisor) {
        supervisor.spawn("dead_letters", Phase::Clients, Arc::clone(self).run(writer));
    }

    async fn run(self: Arc<Self>, writer: DeadLetterWriter) {
        let (writer, mut changes, mut next_poll) =
            (&writer, writer.metadata.watch(), Instant::now());
        let (mut groups, mut due, mut busy) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let mut running = FuturesUnordered::new();
        loop {
            if groups.is_empty() || next_poll <= Instant::now() {
                let topology = writer.metadata.topology();
                let all =
                    topology.resources_with(resource_type::GROUP, GROUP_DEAD_LETTER_TOPIC.name);
                groups = all.map(|(tenant, id)| StrBytes::from(&*group_key(tenant, id))).collect();
                self.0.lock().retain(|key, _| groups.contains(key));
                (due, next_poll) = (groups.clone(), Instant::now() + POLL_INTERVAL);
            }
            let abandoned = std::mem::take(&mut *writer.shares.abandoned.0.lock());
            let may_retry =
                |key: &StrBytes| groups.contains(key) && !self.0.lock().contains_key(key);
            due.extend(abandoned.into_iter().filter(may_retry));
            for key in due.extract_if(.., |key: &StrBytes| busy.insert(key.clone())) {
                running.push(async move { (writer.write_group(&key).await, key) });
            }
            tokio::select! {
                Some((outcome, key)) = running.next() => {
                    busy.remove(&key);
                    if outcome.is_err() {
                        due.remove(&key);
                    }
                    self.note(key, outcome);
                }
                _ = changes.changed(), if groups.is_empty() => {}
                () = writer.shares.abandoned.1.notified() => {}
                () = sleep_until(next_poll), if !groups.is_empty() => {}
            }
        }
    }

    /// Why the last dead letters of the group with this key could not be written.
    pub fn problem(&self, key: &str) -> Option<String> {
        Some(self.0.lock().get(key)?.cause.clone())
    }

    fn note(&self, key: StrBytes, outcome: anyhow::Result<()>) {
        let mut failures = self.0.lock();
        let (former, Err(error)) = (failures.remove(&key), outcome) else { return };
        let (cause, (tenant, group)) = (format!("{error:#}"), split_key(&key));
        if former.is_none() {
            tracing::warn!(
                tenant,
                group,
                "cannot write records to the dead-letter queue yet: {cause}"
            );
        }
        let since = former.map_or_else(Instant::now, |former| former.since);
        failures.insert(key, Failure { since, cause, is_unavailable: is_unavailable(&error) });
    }
}

impl HealthSource for DeadLetterService {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let finding = |(key, failure): (&StrBytes, &Failure)| {
            let (tenant, group) = split_key(key);
            let remedy = match failure.is_unavailable {
                true if failure.since.elapsed() < UNAVAILABLE_MAX => return None,
                true => "It continues when the dead-letter topic accepts writes again.",
                false => {
                    "Repair the dead-letter topic, or change the group's \
                     errors.deadletterqueue.topic.name. It then continues by itself."
                }
            };
            let finding = HealthKind::Queue.finding(
                format!("the share group {group} cannot write its dead letters"),
                "They stay unfinished, and the group stops when they fill its window.",
                remedy,
            );
            let is_up_to_tenant = !tenant.is_empty() && !failure.is_unavailable;
            let finding = finding.about(topic_label(tenant, group)).caused_by(&failure.cause);
            Some(HealthFinding { is_up_to_tenant, ..finding.of_tenant(tenant) })
        };
        self.0.lock().iter().filter_map(finding).collect()
    }
}
