//! Writing a snapshot.

use std::collections::BTreeMap;
use std::io::{self, Write};

use bytes::Bytes;
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{Message, StrBytes, Uuid};

use super::{Capture, Crc32c, MAGIC, MAGIC_END, RaftPosition, VERSION, crc32c, record_kind};
use crate::apply::Proposer;
use crate::command::ProposerId;
use crate::controller::schema_records;
use crate::image::group_offsets::{GroupOffsets, StoredOffset};
use crate::image::tables::GroupEntry;
use crate::image::{
    BrokerRegistration, DeletedTopic, ManifestEntry, NO_BROKER, PartitionState, Progress, Topic,
    Topology,
};
use crate::outcome::{Outcome, Reply};
use crate::records::*;

/// Credentials go into records of this many.
const CREDENTIALS_PER_RECORD: usize = 1000;

/// Offsets of one group go into records of this many.
const OFFSETS_PER_RECORD: usize = 1000;

/// Number of rows of usage per record.
const USAGE_ROWS_PER_RECORD: usize = 1000;

/// Number of ACLs per record.
const ACLS_PER_RECORD: usize = 1000;

/// Fast, and small enough for what is mostly names and small numbers.
const ZSTD_LEVEL: i32 = 3;

/// Writes `capture` and gives the number of bytes.
pub(super) fn write(capture: &Capture, out: &mut impl Write) -> io::Result<u64> {
    let header = encode(&header(capture));
    out.write_all(&MAGIC)?;
    out.write_all(&VERSION.to_be_bytes())?;
    out.write_all(&length(header.len())?.to_be_bytes())?;
    out.write_all(&crc32c(&header).to_be_bytes())?;
    out.write_all(&header)?;
    let counted = Counted { out: &mut *out, bytes: 0, crc: Crc32c::default() };
    let mut encoder = zstd::Encoder::new(counted, ZSTD_LEVEL)?;
    write_body(capture, &mut encoder)?;
    let Counted { bytes, crc, .. } = encoder.finish()?;
    out.write_all(&bytes.to_be_bytes())?;
    out.write_all(&crc.finish().to_be_bytes())?;
    out.write_all(&MAGIC_END)?;
    Ok((super::PREFIX_LEN + header.len() + super::TRAILER_LEN) as u64 + bytes)
}

/// Counts and sums what passes through.
struct Counted<'a, W> {
    out: &'a mut W,
    bytes: u64,
    crc: Crc32c,
}

impl<W: Write> Write for Counted<'_, W> {
    fn write(&mut self, buf: &[u8]) -> io::Result<usize> {
        let written = self.out.write(buf)?;
        self.crc.update(&buf[..written]);
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

fn length(bytes: usize) -> io::Result<u32> {
    let fits = u32::try_from(bytes).ok().filter(|length| *length <= super::RECORD_BYTES_MAX);
    fits.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "snapshot record too large"))
}

fn write_body(capture: &Capture, out: &mut impl Write) -> io::Result<()> {
    let topology = &capture.topology;
    record(out, record_kind::CLUSTER, &cluster(topology))?;
    for broker in topology.brokers.values() {
        record(out, record_kind::BROKER, &broker_record(broker))?;
    }
    write_credentials(topology, out)?;
    for id in topology.certificates.ids() {
        record(out, record_kind::CERTIFICATE, &topology.certificates.record(id))?;
    }
    for (key, values) in &topology.configs {
        let configs = SnapshotConfigs {
            resource_type: key.resource_type,
            tenant: key.tenant.clone(),
            resource_name: key.name.clone(),
            configs: config_values(values),
        };
        record(out, record_kind::CONFIGS, &configs)?;
    }
    write_access(topology, out)?;
    write_tenants(topology, out)?;
    for topic in topology.topics() {
        record(out, record_kind::TOPIC, &topic_record(topic))?;
    }
    for shard in &capture.tables {
        for (id, group) in &shard.groups {
            write_group(out, id, group)?;
        }
        for transaction in shard.transactions.values() {
            record(out, record_kind::TRANSACTION, &**transaction)?;
        }
        for (key, state) in &shard.partitions {
            record(out, record_kind::PARTITION_STATE, &state_record(key, state))?;
        }
    }
    for topic in capture.deleted.values() {
        record(out, record_kind::DELETED_TOPIC, &deleted_record(topic))?;
    }
    write_usage(capture, out)?;
    for tenant in capture.registries.tenants() {
        for schemas in schema_records(tenant, capture.registries.of(tenant)) {
            record(out, record_kind::SCHEMAS, &schemas)?;
        }
    }
    for (id, proposer) in &capture.proposers.by_id {
        record(out, record_kind::PROPOSER, &proposer_record(*id, proposer))?;
    }
    out.write_all(&[record_kind::END])
}

fn write_usage(capture: &Capture, out: &mut impl Write) -> io::Result<()> {
    let mut rows = capture.metered.records().peekable();
    while rows.peek().is_some() {
        let rows = rows.by_ref().take(USAGE_ROWS_PER_RECORD).collect();
        record(out, record_kind::USAGE, &ReportUsage { rows })?;
    }
    let hours = capture.metered.discarded();
    if hours.is_empty() {
        return Ok(());
    }
    let discarded = SnapshotDiscardedUsage { start_hour: hours.start, end_hour: hours.end };
    record(out, record_kind::DISCARDED_USAGE, &discarded)
}

/// ACLs and quotas, as the commands that make them.
fn write_access(topology: &Topology, out: &mut impl Write) -> io::Result<()> {
    for (tenant, acls) in &topology.acls {
        let rules = acls.iter().flat_map(|(at, rules)| rules.iter().map(move |rule| (at, rule)));
        let records: Vec<_> = rules.map(|(at, rule)| at.record(rule)).collect();
        for acls in records.chunks(ACLS_PER_RECORD) {
            let acls = AddAcls { tenant: tenant.clone(), acls: acls.to_vec() };
            record(out, record_kind::ACLS, &acls)?;
        }
    }
    for (tenant, quotas) in &topology.quotas {
        for (entity, limits) in quotas.iter() {
            let [user, client_id, ip] = entity.parts().map(|part| part.map(StrBytes::from));
            let change = |(name, value): (&StrBytes, &f64)| QuotaChange {
                name: name.clone(),
                value: *value,
                remove: false,
            };
            let changes = limits.iter().map(change).collect();
            let quotas = SetQuotas { tenant: tenant.clone(), user, client_id, ip, changes };
            record(out, record_kind::QUOTAS, &quotas)?;
        }
    }
    Ok(())
}

fn write_tenants(topology: &Topology, out: &mut impl Write) -> io::Result<()> {
    for plan in topology.plans.values() {
        record(out, record_kind::PLAN, &plan.record())?;
    }
    for tenant in topology.tenants() {
        record(out, record_kind::TENANT, &tenant.record())?;
    }
    for erasure in topology.erasures() {
        record(out, record_kind::ERASURE, &erasure.record())?;
    }
    Ok(())
}

/// Credentials, as the commands that set them; one without any if all users are deleted.
fn write_credentials(topology: &Topology, out: &mut impl Write) -> io::Result<()> {
    let decoy_key = topology.credentials.decoy_key();
    if decoy_key.is_empty() {
        return Ok(());
    }
    let records: Vec<_> = topology.credentials.records().collect();
    let mut chunks = records.chunks(CREDENTIALS_PER_RECORD);
    let first = chunks.next().unwrap_or_default();
    for credentials in std::iter::once(first).chain(chunks) {
        let credentials = credentials.to_vec();
        let command = AlterScramCredentials { decoy_key: decoy_key.clone(), credentials };
        record(out, record_kind::CREDENTIALS, &command)?;
    }
    Ok(())
}

fn record(out: &mut impl Write, kind: u8, record: &impl Message) -> io::Result<()> {
    let bytes: Bytes = encode(record);
    out.write_all(&[kind])?;
    out.write_all(&length(bytes.len())?.to_be_bytes())?;
    out.write_all(&bytes)
}

fn signed(number: u64) -> i64 {
    i64::from_ne_bytes(number.to_ne_bytes())
}

fn header(capture: &Capture) -> SnapshotHeader {
    let none = RaftPosition { term: 0, node_id: 0, index: 0 };
    let last = capture.last_log_id.unwrap_or(none);
    let member = capture.membership_log_id.unwrap_or(none);
    SnapshotHeader {
        level: capture.topology.level,
        cluster_id: capture.topology.cluster_id,
        timestamp: capture.timestamp,
        next_producer_id: capture.next_producer_id,
        has_last_log_id: capture.last_log_id.is_some(),
        term: signed(last.term),
        node_id: signed(last.node_id),
        index: signed(last.index),
        has_membership_log_id: capture.membership_log_id.is_some(),
        membership_term: signed(member.term),
        membership_node_id: signed(member.node_id),
        membership_index: signed(member.index),
        membership: capture.membership.clone(),
        term_starts: capture.term_starts.clone(),
    }
}

fn cluster(topology: &Topology) -> SnapshotCluster {
    let shards = topology.shards.iter();
    let features = topology.features.iter();
    SnapshotCluster {
        topology_index: signed(topology.index),
        controller_id: NO_BROKER,
        tier_store_id: topology.tier_store_id,
        enforcement: topology.enforcement.map(crate::Enforcement::record).unwrap_or_default(),
        slow_broker: topology.slow.map(crate::SlowBroker::record).unwrap_or_default(),
        features: features
            .map(|(name, level)| SnapshotFeature { name: name.clone(), level: *level })
            .collect(),
        shards: shards
            .map(|shard| SnapshotShard { owner: shard.broker_id, epoch: shard.epoch })
            .collect(),
    }
}

fn broker_record(broker: &BrokerRegistration) -> SnapshotBroker {
    let unknown = Progress { journal_sequence: -1, metadata_index: 0 };
    let progress = broker.progress.unwrap_or(unknown);
    let listeners = broker.listeners.iter();
    SnapshotBroker {
        broker_id: broker.broker_id,
        incarnation: broker.incarnation,
        broker_epoch: signed(broker.broker_epoch),
        rack: broker.rack.clone(),
        slot: broker.slot.clone().unwrap_or_default(),
        listeners: listeners
            .map(|listener| BrokerListener {
                name: listener.name.clone(),
                host: listener.host.clone(),
                port: i32::from(listener.port),
                security_protocol: listener.security_protocol,
            })
            .collect(),
        level_min: broker.levels.0,
        level_max: broker.levels.1,
        fenced: broker.is_fenced,
        journal_id: broker.journal_id,
        data_directory: broker.data_directory,
        journal_sequence: progress.journal_sequence,
        metadata_index: signed(progress.metadata_index),
    }
}

/// Gives each distinct value a number, in the order of first use.
struct Numbering<T> {
    numbers: BTreeMap<T, i32>,
    values: Vec<T>,
}

impl<T: Ord + Clone> Numbering<T> {
    fn new() -> Self {
        Self { numbers: BTreeMap::new(), values: Vec::new() }
    }

    fn number(&mut self, value: &T) -> i32 {
        let next = i32::try_from(self.values.len()).expect("fewer than partitions");
        *self.numbers.entry(value.clone()).or_insert_with(|| {
            self.values.push(value.clone());
            next
        })
    }
}

fn topic_record(topic: &Topic) -> SnapshotTopic {
    let mut lists = Numbering::new();
    let mut incarnations: Numbering<Uuid> = Numbering::new();
    let mut partitions = Vec::with_capacity(topic.partitions.len());
    for partition in &topic.partitions {
        let change = partition.reassignment.as_deref();
        partitions.push(SnapshotPartition {
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            incarnation: incarnations.number(&partition.incarnation),
            replicas: lists.number(&partition.replicas),
            isr: lists.number(&partition.isr),
            min_isr: i32::try_from(partition.min_isr).unwrap_or(i32::MAX),
            eligible: partition.eligible.to_vec(),
            last_known: partition.last_known.to_vec(),
            unclean_epoch: partition.unclean_epoch,
            former: change.map_or(-1, |change| lists.number(&change.former)),
            target: change.map_or(-1, |change| lists.number(&change.target)),
            reason: change.map_or(0, |change| change.reason.number()),
            change_index: change.map_or(0, |change| signed(change.index)),
            successor: partition.successor,
        });
    }
    let lists = lists.values.iter();
    SnapshotTopic {
        topic_id: topic.id,
        tenant: topic.tenant.clone(),
        name: topic.name.clone(),
        created_index: signed(topic.created_index),
        configs: config_values(&topic.configs),
        replica_lists: lists.map(|list| PartitionAssignment { replicas: list.to_vec() }).collect(),
        incarnations: incarnations.values,
        partitions,
        origins: topic.origins.to_vec(),
        link_state: topic.stored_link_state.as_ref().map(|s| s.record()).unwrap_or_default(),
        table_state: topic.table.as_deref().cloned().unwrap_or_default(),
    }
}

fn write_group(out: &mut impl Write, id: &StrBytes, group: &GroupEntry) -> io::Result<()> {
    if let Some(group) = &group.record {
        record(out, record_kind::GROUP, &**group)?;
    }
    if let Some(group) = &group.modern {
        record(out, record_kind::MODERN_GROUP, &group.to_record())?;
    }
    for (partition, state) in &group.shares {
        let share = SnapshotSharePartition {
            group_id: id.clone(),
            topic_id: partition.topic_id,
            partition: partition.partition,
            state: (**state).clone(),
        };
        record(out, record_kind::SHARE_PARTITION, &share)?;
    }
    // A group that lost its last offset is there until it expires.
    let is_written = group.record.is_some() || group.modern.is_some() || !group.shares.is_empty();
    if !is_written || !group.offsets.is_empty() {
        write_offsets(out, id, -1, &group.offsets)?;
    }
    for (producer_id, offsets) in &group.pending {
        write_offsets(out, id, *producer_id, offsets)?;
    }
    Ok(())
}

/// At least one record.
fn write_offsets(
    out: &mut impl Write,
    group_id: &StrBytes,
    producer_id: i64,
    offsets: &GroupOffsets,
) -> io::Result<()> {
    let offsets: Vec<_> = offsets.iter().collect();
    let none = offsets.is_empty().then_some(&[][..]);
    for chunk in offsets.chunks(OFFSETS_PER_RECORD).chain(none) {
        let offsets =
            chunk.iter().map(|(topic_id, offset)| offset_record(topic_id, offset)).collect();
        let group_id = group_id.clone();
        record(out, record_kind::OFFSETS, &SnapshotOffsets { group_id, producer_id, offsets })?;
    }
    Ok(())
}

fn offset_record(topic_id: &Uuid, offset: &StoredOffset) -> SnapshotOffset {
    SnapshotOffset {
        topic_id: *topic_id,
        partition: offset.partition,
        offset: offset.offset,
        leader_epoch: offset.leader_epoch,
        commit_timestamp: offset.commit_timestamp,
        expire_timestamp: offset.expire_timestamp(),
        metadata: StrBytes::from(offset.metadata()),
        place: offset.place(),
    }
}

fn state_record(key: &TopicPartition, state: &PartitionState) -> SnapshotPartitionState {
    let root = state.manifest_root.as_ref();
    let entry = |entry: &ManifestEntry| TierEntry {
        base_offset: entry.base_offset,
        end_offset: entry.end_offset,
        entry: entry.entry.clone(),
    };
    SnapshotPartitionState {
        topic_id: key.topic_id,
        partition: key.partition,
        log_start_offset: state.log_start_offset,
        tiered_end_offset: state.tiered_end_offset,
        manifest_version: state.manifest_version,
        root_start_offset: root.map_or(0, |root| root.start_offset),
        root_end_offset: root.map_or(0, |root| root.end_offset),
        root: root.map(|root| root.root.clone()),
        entries: state.tail.iter().map(entry).collect(),
        leaving_version: state.leaving_version,
    }
}

fn deleted_record(topic: &DeletedTopic) -> SnapshotDeletedTopic {
    let partitions = topic.partitions.iter().map(|(partition, state)| {
        state_record(&TopicPartition { topic_id: topic.topic_id, partition: *partition }, state)
    });
    let former = topic.former.as_ref();
    SnapshotDeletedTopic {
        topic_id: topic.topic_id,
        tenant: topic.tenant.clone(),
        name: topic.name.clone(),
        deleted_timestamp: topic.deleted_timestamp,
        partitions: partitions.collect(),
        origins: topic.origins.to_vec(),
        configs: former.map_or_else(Vec::new, |former| config_values(&former.configs)),
        leader_epochs: former.map_or_else(Vec::new, |former| former.leader_epochs.clone()),
        unclean_epochs: former.map_or_else(Vec::new, |former| former.unclean_epochs.clone()),
        replication_factor: former
            .map_or(0, |former| i32::try_from(former.replication_factor).unwrap_or(i32::MAX)),
        table_state: former.and_then(|former| former.table.as_deref()).cloned().unwrap_or_default(),
        positions: topic.positions().cloned().unwrap_or_default(),
    }
}

fn proposer_record(id: ProposerId, proposer: &Proposer) -> SnapshotProposer {
    let (proposer_kind, proposer_id, shard_epoch, incarnation) = id.fields();
    SnapshotProposer {
        proposer_kind,
        proposer_id,
        shard_epoch,
        incarnation,
        last_number: proposer.last_number,
        results: proposer.results.iter().map(result_record).collect(),
    }
}

fn result_record(outcome: &Outcome) -> SnapshotResult {
    let mut result = SnapshotResult::default();
    match outcome {
        // Registrations are not numbered, and their results not stored.
        Ok(Reply::Done | Reply::OlderData) => {}
        Ok(Reply::ProducerIds { first, count }) => {
            (result.kind, result.value, result.count) = (1, *first, *count);
        }
        Ok(Reply::OffsetsCommitted { unknown }) => {
            result.kind = 2;
            result.partitions = unknown
                .iter()
                .map(|tp| SnapshotTopicPartition { topic_id: tp.topic_id, partition: tp.partition })
                .collect();
        }
        Ok(Reply::Tiered { version }) => (result.kind, result.value) = (3, *version),
        Ok(Reply::Producer { producer_id, epoch }) => {
            (result.kind, result.value, result.count) = (5, *producer_id, i32::from(*epoch));
        }
        Err(refusal) => {
            result.kind = 4;
            result.refusal = i8::try_from(refusal.number()).expect("few refusals");
        }
    }
    result
}
