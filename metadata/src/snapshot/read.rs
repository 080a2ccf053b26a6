//! Reading a snapshot.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{CodecError, Message, Uuid};

use super::{
    Crc32c, MAGIC, MAGIC_END, PREFIX_LEN, RaftPosition, TRAILER_LEN, VERSION, crc32c, record_kind,
};
use crate::apply::brokers::listener;
use crate::apply::{Image, Proposer};
use crate::command::ProposerId;
use crate::image::group_offsets::{OffsetExtras, StoredOffset};
use crate::image::sharded::SHARDS;
use crate::image::tables::{TableShard, group_shard, partition_shard};
use crate::image::topology::{ResourceKey, TopicKey};
use crate::image::{
    AclRule, BrokerRegistration, COORDINATOR_SHARDS, DeletedTopic, Erasure, FormerTopic,
    ManifestEntry, ManifestRoot, ModernGroup, MoveReason, PartitionRegistration, PartitionState,
    Plan, Progress, QuotaEntity, Reassignment, ResourcePattern, ShardOwner, TenantEntry, Topic,
};
use crate::level;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::*;

/// The decoded header.
#[derive(Debug, Clone)]
pub(crate) struct Header {
    pub(crate) last_log_id: Option<RaftPosition>,
    pub(crate) membership_log_id: Option<RaftPosition>,
    pub(crate) record: SnapshotHeader,
}

/// Reads and verifies the header and the trailer.
pub(super) fn read_header(path: &Path) -> io::Result<Header> {
    let mut file = File::open(path)?;
    open_body(&mut file, path).map(|(header, _, _)| header)
}

/// Reads and verifies the whole file.
///
/// # Errors
/// `InvalidData` when anything of it does not verify, or its level is not supported.
pub(crate) fn read(path: &Path) -> io::Result<(Header, Image)> {
    read_from(File::open(path)?, path)
}

/// As [`read`]; `path` names the source in errors.
pub(crate) fn read_from(mut file: impl Read + Seek, path: &Path) -> io::Result<(Header, Image)> {
    let (header, length, crc) = open_body(&mut file, path)?;
    let start = file.stream_position()?;
    verify_body(&mut file, length, crc).map_err(|error| in_file(path, &error))?;
    file.seek(SeekFrom::Start(start))?;
    let decoder = zstd::Decoder::new((&mut file).take(length))?;
    let mut builder = Builder::new(&header.record);
    read_body(BufReader::new(decoder), &mut builder).map_err(|error| in_file(path, &error))?;
    Ok((header, builder.finish()))
}

fn in_file(path: &Path, error: &io::Error) -> io::Error {
    let message = format!("metadata snapshot `{}` is damaged: {error}", path.display());
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn invalid(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.into())
}

fn codec(error: CodecError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn be32(bytes: &[u8], at: usize) -> u32 {
    u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

/// Leaves the file at the start of the body and gives the body's length and CRC.
fn open_body(file: &mut (impl Read + Seek), path: &Path) -> io::Result<(Header, u64, u32)> {
    let size = file.seek(SeekFrom::End(0))?;
    file.rewind()?;
    let fail = |error: &io::Error| in_file(path, error);
    if size < (PREFIX_LEN + TRAILER_LEN) as u64 {
        return Err(fail(&invalid("it is too short")));
    }
    let mut prefix = [0; PREFIX_LEN];
    file.read_exact(&mut prefix)?;
    if prefix[..4] != MAGIC || be32(&prefix, 4) != VERSION {
        return Err(fail(&invalid("it does not start with a version 1 snapshot header")));
    }
    let header_len = u64::from(be32(&prefix, 8));
    let rest = size - (PREFIX_LEN + TRAILER_LEN) as u64;
    if header_len > rest {
        return Err(fail(&invalid("its header is longer than the file")));
    }
    let mut header = vec![0; header_len as usize];
    file.read_exact(&mut header)?;
    if crc32c(&header) != be32(&prefix, 12) {
        return Err(fail(&invalid("its header's checksum does not match")));
    }
    let record: SnapshotHeader =
        decode(Bytes::from(header)).map_err(|error| fail(&codec(error)))?;
    level::check(record.level)
        .map_err(|error| io::Error::new(io::ErrorKind::Unsupported, error))?;
    let mut trailer = [0; TRAILER_LEN];
    file.seek(SeekFrom::End(-(TRAILER_LEN as i64)))?;
    file.read_exact(&mut trailer)?;
    let length = u64::from(be32(&trailer, 0)) << 32 | u64::from(be32(&trailer, 4));
    if trailer[12..] != MAGIC_END || length != rest - header_len {
        return Err(fail(&invalid("it does not end with a snapshot trailer")));
    }
    file.seek(SeekFrom::Start(PREFIX_LEN as u64 + header_len))?;
    let position = |present: bool, term: i64, node_id: i64, index: i64| {
        present.then(|| RaftPosition {
            term: unsigned(term),
            node_id: unsigned(node_id),
            index: unsigned(index),
        })
    };
    let r = &record;
    let header = Header {
        last_log_id: position(r.has_last_log_id, r.term, r.node_id, r.index),
        membership_log_id: position(
            r.has_membership_log_id,
            r.membership_term,
            r.membership_node_id,
            r.membership_index,
        ),
        record,
    };
    Ok((header, length, be32(&trailer, 8)))
}

fn unsigned(number: i64) -> u64 {
    u64::from_ne_bytes(number.to_ne_bytes())
}

fn verify_body(file: &mut impl Read, length: u64, crc: u32) -> io::Result<()> {
    let mut body = file.take(length);
    let mut sum = Crc32c::default();
    let mut buffer = vec![0; 256 << 10];
    loop {
        let count = body.read(&mut buffer)?;
        if count == 0 {
            break;
        }
        sum.update(&buffer[..count]);
    }
    if sum.finish() != crc {
        return Err(invalid("its checksum does not match"));
    }
    Ok(())
}

fn read_body(mut body: impl Read, builder: &mut Builder) -> io::Result<()> {
    loop {
        let mut kind = [0];
        body.read_exact(&mut kind)?;
        if kind[0] == record_kind::END {
            return Ok(());
        }
        let mut length = [0; 4];
        body.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length);
        if length > super::RECORD_BYTES_MAX {
            return Err(invalid(format!("a record of {length} bytes")));
        }
        let mut bytes = vec![0; length as usize];
        body.read_exact(&mut bytes)?;
        builder.add(kind[0], Bytes::from(bytes))?;
    }
}

/// The image as far as it was read.
struct Builder {
    image: Image,
    shards: Vec<TableShard>,
    deleted: BTreeMap<Uuid, Arc<DeletedTopic>>,
}

impl Builder {
    fn new(header: &SnapshotHeader) -> Self {
        let mut image = Image::default();
        image.topology.cluster_id = header.cluster_id;
        image.topology.level = header.level;
        image.timestamp = header.timestamp;
        image.next_producer_id = header.next_producer_id;
        image.topology_changed = true;
        let shards = (0..SHARDS).map(|_| TableShard::default()).collect();
        Self { image, shards, deleted: BTreeMap::new() }
    }

    fn finish(self) -> Image {
        self.image.tables.restore(self.shards, self.deleted);
        self.image
    }

    fn add(&mut self, kind: u8, bytes: Bytes) -> io::Result<()> {
        fn get<M: Message>(bytes: Bytes) -> io::Result<M> {
            decode(bytes).map_err(codec)
        }
        match kind {
            record_kind::CLUSTER => self.cluster(get(bytes)?),
            record_kind::BROKER => self.broker(get(bytes)?),
            record_kind::CONFIGS => self.configs(get(bytes)?),
            record_kind::CREDENTIALS => self.credentials(&get(bytes)?),
            record_kind::CERTIFICATE => self.certificate(&get(bytes)?),
            record_kind::TOPIC => self.topic(get(bytes)?),
            record_kind::GROUP => self.group(get(bytes)?),
            record_kind::MODERN_GROUP => self.modern_group(get(bytes)?),
            record_kind::SHARE_PARTITION => self.share_partition(get(bytes)?),
            record_kind::OFFSETS => self.offsets(get(bytes)?),
            record_kind::TRANSACTION => self.transaction(get(bytes)?),
            record_kind::PARTITION_STATE => self.partition_state(get(bytes)?),
            record_kind::DELETED_TOPIC => self.deleted_topic(get(bytes)?),
            record_kind::PROPOSER => self.proposer(get(bytes)?),
            record_kind::ACLS => self.acls(&get(bytes)?),
            record_kind::USAGE => self.usage(&get(bytes)?),
            record_kind::DISCARDED_USAGE => self.discarded_usage(&get(bytes)?),
            record_kind::QUOTAS => self.quotas(&get(bytes)?),
            record_kind::SCHEMAS => self.schemas(&get(bytes)?),
            record_kind::PLAN => self.plan(&get(bytes)?),
            record_kind::TENANT => self.tenant(&get(bytes)?),
            record_kind::ERASURE => self.erasure(&get(bytes)?),
            _ => Err(invalid(format!("a record of the unknown kind {kind}"))),
        }
    }

    fn usage(&mut self, record: &ReportUsage) -> io::Result<()> {
        self.image.tables.change_metered(|usage| record.rows.iter().for_each(|of| usage.merge(of)));
        Ok(())
    }

    fn schemas(&mut self, record: &ChangeSchemas) -> io::Result<()> {
        self.image.tables.change_registries(|registries| registries.change(record));
        Ok(())
    }

    fn discarded_usage(&mut self, hours: &SnapshotDiscardedUsage) -> io::Result<()> {
        let hours = hours.start_hour..hours.end_hour;
        self.image.tables.change_metered(|usage| usage.discarded = hours);
        Ok(())
    }

    fn cluster(&mut self, cluster: SnapshotCluster) -> io::Result<()> {
        let topology = &mut self.image.topology;
        topology.index = unsigned(cluster.topology_index);
        topology.tier_store_id = cluster.tier_store_id;
        topology.enforcement = crate::Enforcement::of(&cluster.enforcement);
        topology.slow = crate::SlowBroker::of(&cluster.slow_broker);
        let features = cluster.features.into_iter();
        topology.features = features.map(|feature| (feature.name, feature.level)).collect();
        if cluster.shards.len() != COORDINATOR_SHARDS {
            return Err(invalid("the wrong number of coordinator shards"));
        }
        for (place, shard) in topology.shards.iter_mut().zip(cluster.shards) {
            *place = ShardOwner { broker_id: shard.owner, epoch: shard.epoch };
        }
        Ok(())
    }

    fn broker(&mut self, broker: SnapshotBroker) -> io::Result<()> {
        let listeners = broker.listeners.into_iter().map(listener).collect::<Option<_>>();
        let registration = BrokerRegistration {
            broker_id: broker.broker_id,
            incarnation: broker.incarnation,
            broker_epoch: unsigned(broker.broker_epoch),
            rack: broker.rack,
            slot: Some(broker.slot).filter(|slot| !slot.is_empty()),
            listeners: listeners.ok_or_else(|| invalid("a port out of range"))?,
            levels: (broker.level_min, broker.level_max),
            is_fenced: broker.fenced,
            journal_id: broker.journal_id,
            data_directory: broker.data_directory,
            progress: (broker.journal_sequence >= 0).then(|| Progress {
                journal_sequence: broker.journal_sequence,
                metadata_index: unsigned(broker.metadata_index),
            }),
        };
        self.image.topology.brokers.insert(broker.broker_id, Arc::new(registration));
        Ok(())
    }

    fn credentials(&mut self, record: &AlterScramCredentials) -> io::Result<()> {
        let credentials = &mut self.image.topology.credentials;
        credentials.offer_decoy_key(&record.decoy_key);
        record.credentials.iter().for_each(|credential| credentials.set(credential));
        Ok(())
    }

    fn certificate(&mut self, record: &PutCertificate) -> io::Result<()> {
        Arc::make_mut(&mut self.image.topology.certificates).set(record);
        Ok(())
    }

    fn configs(&mut self, record: SnapshotConfigs) -> io::Result<()> {
        let key = ResourceKey {
            resource_type: record.resource_type,
            tenant: record.tenant,
            name: record.resource_name,
        };
        self.image.topology.configs.insert(key, Arc::new(config_map(&record.configs)));
        Ok(())
    }

    fn acls(&mut self, record: &AddAcls) -> io::Result<()> {
        let acls = self.image.topology.acls.entry(record.tenant.detached()).or_default();
        let acls = Arc::make_mut(acls);
        for record in &record.acls {
            let pattern = ResourcePattern::of(record).ok_or_else(|| invalid("an ACL"))?;
            acls.insert(pattern, AclRule::of(record));
        }
        Ok(())
    }

    fn quotas(&mut self, record: &SetQuotas) -> io::Result<()> {
        let entity = QuotaEntity::of(record).ok_or_else(|| invalid("a quota"))?;
        let quotas = self.image.topology.quotas.entry(record.tenant.detached()).or_default();
        Arc::make_mut(quotas).change(entity, &record.changes);
        Ok(())
    }

    fn plan(&mut self, record: &PutPlan) -> io::Result<()> {
        let plan = Plan::of(record).ok_or_else(|| invalid("a plan"))?;
        Arc::make_mut(&mut self.image.topology.plans).insert(plan.name.clone(), Arc::new(plan));
        Ok(())
    }

    fn tenant(&mut self, record: &PutTenant) -> io::Result<()> {
        self.image.set_tenant(TenantEntry::of(record).ok_or_else(|| invalid("a tenant"))?);
        Ok(())
    }

    fn erasure(&mut self, record: &ErasureRecord) -> io::Result<()> {
        let erasures = Arc::make_mut(&mut self.image.topology.erasures);
        erasures.insert(record.id, Arc::new(Erasure::of(record)));
        Ok(())
    }

    fn topic(&mut self, record: SnapshotTopic) -> io::Result<()> {
        let lists = record.replica_lists.into_iter();
        let lists: Vec<Arc<[i32]>> = lists.map(|list| Arc::from(list.replicas)).collect();
        let list = |number: i32| {
            let number = usize::try_from(number).ok();
            number.and_then(|n| lists.get(n)).cloned().ok_or_else(|| invalid("a replica list"))
        };
        // These are nearly always empty, and an empty default is not allocated.
        let shared = |ids: &[i32]| if ids.is_empty() { Arc::default() } else { Arc::from(ids) };
        let mut partitions = Vec::with_capacity(record.partitions.len());
        for partition in record.partitions {
            let incarnation = usize::try_from(partition.incarnation).ok();
            let incarnation = incarnation.and_then(|n| record.incarnations.get(n)).copied();
            let reassignment = match partition.former {
                -1 => None,
                former => Some(Reassignment {
                    former: list(former)?,
                    target: list(partition.target)?,
                    reason: MoveReason::from_number(partition.reason)
                        .ok_or_else(|| invalid("the reason of a move"))?,
                    index: unsigned(partition.change_index),
                }),
            };
            partitions.push(PartitionRegistration {
                leader: partition.leader,
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
                incarnation: incarnation.ok_or_else(|| invalid("an incarnation"))?,
                replicas: list(partition.replicas)?,
                isr: list(partition.isr)?,
                min_isr: usize::try_from(partition.min_isr).map_err(|_| invalid("a minimum"))?,
                eligible: shared(&partition.eligible),
                last_known: shared(&partition.last_known),
                unclean_epoch: partition.unclean_epoch,
                reassignment: reassignment.map(Arc::new),
                successor: partition.successor,
            });
        }
        let topology = &mut self.image.topology;
        topology.count_added(&record.tenant, 1, partitions.len());
        topology.names.insert(TopicKey::new(&record.tenant, &record.name), record.topic_id);
        let topic = Topic {
            id: record.topic_id,
            tenant: record.tenant,
            name: record.name.detached(),
            partitions,
            configs: Arc::new(config_map(&record.configs)),
            created_index: unsigned(record.created_index),
            origins: Arc::from(record.origins),
            stored_link_state: crate::LinkState::of(&record.link_state).map(Arc::new),
            table: (record.table_state.version > 0).then(|| Arc::new(record.table_state)),
        };
        topology.clones.extend(topic.origins.iter().map(|origin| (*origin, topic.id)));
        topology.topics.insert(record.topic_id, Arc::new(topic));
        Ok(())
    }

    fn group(&mut self, group: GroupRecord) -> io::Result<()> {
        let shard = &mut self.shards[group_shard(&group.group_id)];
        let entry = shard.groups.entry(group.group_id.detached()).or_default();
        Arc::make_mut(entry).record = Some(Arc::new(group));
        Ok(())
    }

    fn modern_group(&mut self, record: ModernGroupRecord) -> io::Result<()> {
        let shard = &mut self.shards[group_shard(&record.group_id)];
        let entry = shard.groups.entry(record.group_id.detached()).or_default();
        let mut group = ModernGroup::default();
        group.update(record, &[]);
        Arc::make_mut(entry).modern = Some(Arc::new(group));
        Ok(())
    }

    fn share_partition(&mut self, record: SnapshotSharePartition) -> io::Result<()> {
        let shard = &mut self.shards[group_shard(&record.group_id)];
        let entry = shard.groups.entry(record.group_id.detached()).or_default();
        let key = TopicPartition { topic_id: record.topic_id, partition: record.partition };
        Arc::make_mut(entry).set_share(key, Some(record.state));
        Ok(())
    }

    fn offsets(&mut self, record: SnapshotOffsets) -> io::Result<()> {
        let shard = &mut self.shards[group_shard(&record.group_id)];
        let entry = shard.groups.entry(record.group_id.detached()).or_default();
        let entry = Arc::make_mut(entry);
        let offsets = match record.producer_id {
            -1 => &mut entry.offsets,
            producer_id => entry.pending.entry(producer_id).or_default(),
        };
        for offset in record.offsets {
            let stored = StoredOffset {
                partition: offset.partition,
                leader_epoch: offset.leader_epoch,
                offset: offset.offset,
                commit_timestamp: offset.commit_timestamp,
                extras: OffsetExtras::new(&offset.metadata, offset.expire_timestamp, offset.place),
            };
            offsets.set(offset.topic_id, stored);
        }
        Ok(())
    }

    fn transaction(&mut self, record: TransactionRecord) -> io::Result<()> {
        let shard = &mut self.shards[group_shard(&record.transactional_id)];
        shard.transactions.insert(record.transactional_id.detached(), Arc::new(record));
        Ok(())
    }

    fn partition_state(&mut self, record: SnapshotPartitionState) -> io::Result<()> {
        let key = TopicPartition { topic_id: record.topic_id, partition: record.partition };
        let shard = &mut self.shards[partition_shard(&key)];
        shard.partitions.insert(key, Arc::new(state(record)));
        Ok(())
    }

    fn deleted_topic(&mut self, record: SnapshotDeletedTopic) -> io::Result<()> {
        let partitions = record.partitions.into_iter();
        let former = FormerTopic {
            configs: Arc::new(config_map(&record.configs)),
            leader_epochs: record.leader_epochs,
            unclean_epochs: record.unclean_epochs,
            replication_factor: usize::try_from(record.replication_factor).unwrap_or(0),
            table: (record.table_state.version > 0).then(|| Arc::new(record.table_state)),
            positions: (!record.positions.ends.is_empty()).then(|| Arc::new(record.positions)),
        };
        let topic = DeletedTopic {
            origins: Arc::from(record.origins),
            former: (former.replication_factor > 0).then_some(former),
            topic_id: record.topic_id,
            tenant: record.tenant,
            name: record.name,
            deleted_timestamp: record.deleted_timestamp,
            partitions: partitions.map(|p| (p.partition, Arc::new(state(p)))).collect(),
        };
        self.deleted.insert(record.topic_id, Arc::new(topic));
        Ok(())
    }

    fn proposer(&mut self, record: SnapshotProposer) -> io::Result<()> {
        let (kind, id) = (record.proposer_kind, record.proposer_id);
        let id = ProposerId::from_fields(kind, id, record.shard_epoch, record.incarnation);
        let results = record.results.into_iter().map(result).collect::<Option<VecDeque<_>>>();
        let proposer = Proposer {
            last_number: record.last_number,
            results: results.ok_or_else(|| invalid("a stored result"))?,
        };
        let id = id.ok_or_else(|| invalid("a proposer"))?;
        self.image.proposers.by_id.insert(id, proposer);
        Ok(())
    }
}

fn config_map(configs: &[ConfigValue]) -> BTreeMap<String, String> {
    configs.iter().map(|config| (config.name.to_string(), config.value.to_string())).collect()
}

fn state(record: SnapshotPartitionState) -> PartitionState {
    let (start_offset, end_offset) = (record.root_start_offset, record.root_end_offset);
    let entries = record.entries.into_iter();
    PartitionState {
        log_start_offset: record.log_start_offset,
        tiered_end_offset: record.tiered_end_offset,
        manifest_version: record.manifest_version,
        manifest_root: record.root.map(|root| ManifestRoot { start_offset, end_offset, root }),
        tail: entries
            .map(|entry| ManifestEntry {
                base_offset: entry.base_offset,
                end_offset: entry.end_offset,
                entry: entry.entry,
            })
            .collect(),
        leaving_version: record.leaving_version,
    }
}

fn result(record: SnapshotResult) -> Option<Outcome> {
    let partition =
        |p: SnapshotTopicPartition| TopicPartition { topic_id: p.topic_id, partition: p.partition };
    Some(match record.kind {
        0 => Ok(Reply::Done),
        1 => Ok(Reply::ProducerIds { first: record.value, count: record.count }),
        2 => Ok(Reply::OffsetsCommitted {
            unknown: record.partitions.into_iter().map(partition).collect(),
        }),
        3 => Ok(Reply::Tiered { version: record.value }),
        5 => Ok(Reply::Producer {
            producer_id: record.value,
            epoch: i16::try_from(record.count).ok()?,
        }),
        4 => Err(*Refusal::ALL.get(usize::try_from(record.refusal).ok()?)?),
        _ => return None,
    })
}
