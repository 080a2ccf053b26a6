//! Writes the records that share groups have abandoned to their dead-letter queues (KIP-1191), for
//! the partitions that this broker leads. A record is finished only after it is in the queue, so a
//! crash in between writes it twice. While the queue cannot be written, its records stay
//! unfinished, and the group stalls once they fill its window.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::BoxFuture;
use strandline_client::{Client, ClientError};
use strandline_metadata::Metadata;
use strandline_metadata::records::ShareRun;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::CreateTopicsRequest;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partitions;
use strandline_security::{Namespace, Tenant, check_topic_name};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{
    ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE, ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX,
};
use strandline_settings::topic_settings::{
    CLEANUP_POLICY, ERRORS_DEADLETTERQUEUE_GROUP_ENABLE as IS_QUEUE,
};

use super::dead_letter::{DeadLetter, Origin, batch};
use super::{DeadRecords, SharePartitions, ShareSettings};

/// Bytes that are read at once.
const READ_BYTES: i32 = 1 << 20;

/// A batch that decompresses to more is not copied.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// Makes a client with the broker's own rights in a tenant.
type Connect = Box<dyn Fn(Tenant) -> BoxFuture<'static, Result<Client, ClientError>> + Send + Sync>;

#[expect(missing_debug_implementations, reason = "it holds a function")]
pub struct DeadLetterWriter {
    pub metadata: Metadata,
    pub settings: Arc<Settings>,
    pub partitions: Arc<Partitions>,
    pub shares: Arc<SharePartitions>,
    pub clock: Arc<dyn Clock>,
    pub connect: Connect,
}

impl DeadLetterWriter {
    /// Writes what a group has abandoned in the partitions that this broker leads.
    pub(super) async fn write_group(&self, key: &StrBytes) -> Result<()> {
        let (topology, (tenant, group_id)) = (self.metadata.topology(), Namespace.split_key(key));
        let settings = ShareSettings::new(&self.settings, &topology, tenant, group_id);
        let (tenant, mut outcome) = (&Tenant::new(tenant), Ok(()));
        // A record in its last delivery is abandoned when its lock ends.
        let may_be_dead =
            |run: &ShareRun| run.failure != 0 || run.deliveries >= settings.limits.deliveries;
        let stored = self.metadata.tables().share_partitions(key);
        for (tp, _) in stored.into_iter().filter(|(_, state)| state.runs.iter().any(may_be_dead)) {
            let Some((partition, topic)) =
                self.partitions.get(&tp).zip(topology.topic(&tp.topic_id))
            else {
                continue;
            };
            // Another broker leads it, or the group is gone.
            let Ok(Some(shared)) = self.shares.open(key, &partition, settings.limits) else {
                continue;
            };
            let mut changes = self.shares.changes();
            let dead = changes.apply(&shared, |machine| machine.dead_records());
            if dead.is_empty() || !changes.store().await.is_empty() {
                continue;
            }
            let origin = Origin { group: group_id, topic: &topic.name, partition: tp.partition };
            let mut written = Vec::new();
            let result = self.write(tenant, &settings, (&origin, tp), &dead, &mut written).await;
            // If this fails, the next leader writes them again.
            changes.apply(&shared, |machine| machine.finish_dead(&written));
            // Each partition would wait for the same broker.
            if result.as_ref().is_err_and(is_unavailable) {
                return result;
            }
            outcome = outcome.and(result);
        }
        outcome
    }

    /// Adds to `written` what the queue has.
    async fn write(
        &self,
        tenant: &Tenant,
        settings: &ShareSettings,
        (origin, tp): (&Origin<'_>, TopicPartition),
        dead: &[DeadRecords],
        written: &mut Vec<DeadRecords>,
    ) -> Result<()> {
        ensure!(
            origin.topic != settings.dead_letter_topic,
            "the group reads its own dead-letter topic `{}`",
            origin.topic
        );
        let client = (self.connect)(tenant.clone()).await?;
        let queue = &settings.dead_letter_topic;
        let partition = tp.partition % self.prepare_queue(&client, tenant, queue).await?;
        let letters = dead.iter().flat_map(|records| {
            records
                .offsets
                .clone()
                .map(move |offset| (offset, DeadLetter::new(origin, records, offset)))
        });
        let mut letters: BTreeMap<i64, DeadLetter> = letters.collect();
        while let Some(&first) = letters.keys().next() {
            let end = match settings.copies_dead_records {
                true => copy(&client, origin, first, &mut letters).await?,
                false => i64::MAX,
            };
            let later = letters.split_off(&end);
            let (offsets, mut ready): (Vec<i64>, Vec<DeadLetter>) =
                std::mem::replace(&mut letters, later).into_iter().unzip();
            let mut sent = 0;
            let produced = self.produce(&client, (queue, partition), &mut ready, &mut sent).await;
            let end = offsets.get(sent).copied().unwrap_or(end);
            let begun = dead.iter().filter(|records| records.offsets.start < end).cloned();
            *written = begun
                .map(|records| DeadRecords {
                    offsets: records.offsets.start..records.offsets.end.min(end),
                    ..records
                })
                .collect();
            produced?;
        }
        Ok(())
    }

    /// The partitions of a topic that may be a dead-letter queue.
    async fn prepare_queue(&self, client: &Client, tenant: &Tenant, name: &str) -> Result<i32> {
        check_dead_letter_topic(&self.settings, name)?;
        let find = || self.metadata.topology().topic_by_name(tenant.name(), name).cloned();
        if find().is_none() && self.settings.get(&ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE)
        {
            let configs = vec![CreatableTopicConfig {
                name: IS_QUEUE.name.into(),
                value: Some("true".into()),
            }];
            let topic = CreatableTopic {
                name: name.into(),
                num_partitions: -1,
                replication_factor: -1,
                configs,
                ..Default::default()
            };
            let created = client
                .request(&CreateTopicsRequest {
                    topics: vec![topic],
                    timeout_ms: 10_000,
                    validate_only: false,
                })
                .await?;
            if let Some(failed) = created.topics.first().filter(|topic| topic.error_code != 0) {
                let reason = failed.error_message.as_deref().unwrap_or_default();
                ensure!(find().is_some(), "cannot create topic `{name}`: {reason}");
            }
        }
        let topic = find().with_context(|| {
            format!("topic `{name}` does not exist. Create it with {}=true", IS_QUEUE.name)
        })?;
        let is_queue = topic.configs.get(IS_QUEUE.name).is_some_and(|value| value == "true");
        ensure!(is_queue, "topic `{name}` needs {}=true", IS_QUEUE.name);
        let policy = topic.configs.get(CLEANUP_POLICY.name);
        let is_compacted = policy.is_some_and(|policy| policy.contains("compact"));
        ensure!(!is_compacted, "topic `{name}` is compacted, so it would lose dead-letter records");
        Ok(i32::try_from(topic.partitions.len())?)
    }

    /// Halves a batch that is too large for the queue. A single record that is goes without its content. Counts in
    /// `sent` the first letters, which the queue has.
    async fn produce(
        &self,
        client: &Client,
        (queue, partition): (&str, i32),
        letters: &mut [DeadLetter],
        sent: &mut usize,
    ) -> Result<()> {
        let too_large =
            [ErrorCode::MessageTooLarge, ErrorCode::RecordListTooLarge].map(ErrorCode::code);
        let mut parts = vec![letters];
        while let Some(part) = parts.pop() {
            match client.produce(queue, partition, batch(part, self.clock.unix_millis())?).await {
                Ok(_) => *sent += part.len(),
                Err(ClientError::Kafka { code, .. })
                    if too_large.contains(&code) && part.len() > 1 =>
                {
                    let (first, second) = part.split_at_mut(part.len() / 2);
                    parts.extend([second, first]);
                }
                Err(error @ ClientError::Kafka { code, .. }) if too_large.contains(&code) => {
                    ensure!(part[0].strip(), error);
                    parts.push(part);
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

/// Checks the name of a dead-letter topic.
///
/// # Errors
/// No topic of that name can get dead letters.
pub fn check_dead_letter_topic(settings: &Settings, name: &str) -> Result<()> {
    let prefix = settings.get(&ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    ensure!(
        name.starts_with(&prefix),
        "`{name}` does not begin with `{prefix}` ({})",
        ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX.name
    );
    check_topic_name(name).map_err(anyhow::Error::msg)
}

/// Whether a broker or partition is the cause, and not the setup of the queue.
pub(super) fn is_unavailable(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(ClientError::is_retriable)
}

/// Reads once from `first` on, and copies the records that have letters. Returns the offset up to
/// which it has read.
async fn copy(
    client: &Client,
    origin: &Origin<'_>,
    first: i64,
    letters: &mut BTreeMap<i64, DeadLetter>,
) -> Result<i64> {
    let fetched =
        match client.fetch(origin.topic, origin.partition, first, Duration::ZERO, READ_BYTES).await
        {
            Ok(fetched) => fetched,
            // The letter says where the record was.
            Err(ClientError::Damaged { .. }) => return Ok(first + 1),
            Err(ClientError::Kafka { code, .. }) if code == ErrorCode::OffsetOutOfRange.code() => {
                return Ok(first + 1);
            }
            Err(error) => return Err(error.into()),
        };
    let (mut end, mut copied) = (first, 0);
    for batch in fetched.records.batches() {
        let batch = batch?;
        end = batch.header().end_offset();
        let is_wanted = letters.range(batch.header().base_offset..end).next().is_some();
        let Some(Ok(records)) = is_wanted.then(|| batch.records(BATCH_BYTES_MAX)) else { continue };
        for record in records.iter().map_while(Result::ok) {
            if let Some(letter) = letters.get_mut(&record.offset) {
                letter.copy(&record);
                copied += letter.copied_bytes();
            }
            if copied >= READ_BYTES as usize {
                return Ok(record.offset + 1);
            }
        }
    }
    ensure!(
        end > first,
        "offset {first} of {}-{} cannot be read yet",
        origin.topic,
        origin.partition
    );
    Ok(end)
}
