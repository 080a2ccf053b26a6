//! Topics, through Kafka's requests.

use std::collections::BTreeMap;

use strandline_admin::configs::{self, Owner};
use strandline_admin::{previews, repair, topics};
use strandline_admin_api::Reporter;
use strandline_admin_api::types::{
    AddPartitions, AlterTopicConfigs, CheckTopic, Config, CreateTopic, CreatedTopic, DeleteTopic,
    DeletionPreview, GetTopic, ListPartitions, ListTopicConfigs, ListTopics, Operation,
    OperationKind, Partition, PartitionOffsets, PreviewDeletion, RepairPartition, Topic,
};
use strandline_admin_api::{Page, Paged as _, Result};
use strandline_client::Client;
use strandline_metadata::Topology;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;
use strandline_security::{TopicPolicy, pin_retention};

use super::exceeded_limit::{self, refused};
use super::{failed, key};
use crate::http::session::Session;
use strandline_broker::api::list_offsets::EARLIEST_ON_ALL_DISKS;
use strandline_metadata::Limit;
use strandline_operations::{Start, Work};

pub(super) async fn list(cx: &Session, request: ListTopics) -> Result<Page<Topic>> {
    if request.current == Some(true) {
        cx.current_metadata().await?;
    }
    let topics = cx.kafka().await?.metadata(None).await.map_err(failed)?.topics;
    let topology = cx.metadata()?.topology();
    Ok(request.page(topics.iter().map(|it| topic(&topology, it)), |topic| topic.name.clone()))
}

pub(super) async fn get(cx: &Session, request: GetTopic) -> Result<Topic> {
    let described = topics::describe(&cx.kafka().await?, &request.name).await.map_err(failed)?;
    Ok(topic(&cx.metadata()?.topology(), &described))
}

fn topic(topology: &Topology, described: &MetadataResponseTopic) -> Topic {
    let stored = topology.topic(&described.topic_id);
    Topic {
        name: described.name.as_deref().unwrap_or_default().to_owned(),
        id: described.topic_id.to_string(),
        partitions: described.partitions.len(),
        replication_factor: stored.map(|topic| topology.wanted_replication_factor(topic)),
        is_internal: described.is_internal,
    }
}

pub(super) async fn create(cx: &Session, request: CreateTopic) -> Result<CreatedTopic> {
    let CreateTopic { name, partitions, replication_factor, configs } = request;
    let (client, set) = (cx.kafka().await?, assignments(&configs));
    let created = topics::create(&client, &name, partitions, replication_factor, &set).await;
    let created = created.map_err(|error| {
        refused(cx, &error, &exceeded_limit::of_topic(cx, partitions, &configs))
    })?;
    Ok(CreatedTopic { name, partitions: Some(created).filter(|of| *of >= 0) })
}

pub(super) async fn check(cx: &Session, request: CheckTopic) -> Result<()> {
    let CheckTopic { name, partitions, replication_factor, configs } = request;
    let (client, set) = (cx.kafka().await?, assignments(&configs));
    let checked =
        topics::create_or_check(&client, &name, partitions, replication_factor, &set, true);
    let added = exceeded_limit::of_topic(cx, partitions, &configs);
    checked.await.map(drop).map_err(|error| refused(cx, &error, &added))
}

fn assignments(configs: &BTreeMap<String, String>) -> Vec<String> {
    configs.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

pub(super) async fn delete(cx: &Session, request: DeleteTopic) -> Result<()> {
    topics::delete(&cx.kafka().await?, &request.name).await.map_err(failed)
}

pub(super) async fn partitions(cx: &Session, request: ListPartitions) -> Result<Page<Partition>> {
    let client = cx.kafka().await?;
    let described = topics::describe(&client, &request.name).await.map_err(failed)?;
    let partitions = described.partitions.into_iter().map(|of| Partition {
        partition: of.partition_index,
        leader: (of.leader_id >= 0).then_some(of.leader_id),
        leader_epoch: of.leader_epoch,
        replicas: of.replica_nodes,
        isr: of.isr_nodes,
        offsets: None,
    });
    let mut page = request.page(partitions, |of| key("", of.partition));
    // A leader that does not respond is asked only once.
    let mut silent = Vec::new();
    for partition in &mut page.items {
        if let Some(leader) = partition.leader.filter(|leader| !silent.contains(leader)) {
            partition.offsets = offsets(&client, &request.name, partition.partition).await;
            silent.extend(partition.offsets.is_none().then_some(leader));
        }
    }
    Ok(page)
}

async fn offsets(client: &Client, topic: &str, partition: i32) -> Option<PartitionOffsets> {
    let offsets = topics::offsets(client, topic, partition).await.ok()?;
    let all_disks_start = client.offset_at(topic, partition, EARLIEST_ON_ALL_DISKS).await.ok()?;
    Some(PartitionOffsets { all_disks_start, ..offsets })
}

pub(super) async fn add_partitions(cx: &Session, request: AddPartitions) -> Result<()> {
    let AddPartitions { name, total, dry_run } = request;
    let changed = topics::add_partitions(&cx.kafka().await?, &name, total, dry_run).await;
    let topology = cx.metadata()?.topology();
    let present = topology
        .topic_by_name(cx.visitor.tenant().name(), &name)
        .map_or(0, |topic| topic.partitions.len());
    let added = u64::from(total.unsigned_abs()).saturating_sub(present as u64);
    changed.map_err(|error| refused(cx, &error, &[(Limit::Partitions, added)]))
}

pub(super) async fn configs(cx: &Session, request: ListTopicConfigs) -> Result<Page<Config>> {
    let configs = topics::configs(&cx.kafka().await?, &request.name).await.map_err(failed)?;
    let (topology, tenant) = (cx.metadata()?.topology(), cx.visitor.tenant().name());
    let policy = TopicPolicy::of(&topology, &cx.process.settings, tenant);
    let set = topology.topic_by_name(tenant, &request.name).map(|topic| &topic.configs);
    let policy_default = |name: &str| {
        let mut left = BTreeMap::clone(set.filter(|set| set.contains_key(name))?);
        left.remove(name);
        policy.conform(&mut left);
        pin_retention(&cx.process.settings, &mut left);
        left.remove(name)
    };
    let configs = configs.iter().map(|of| Config {
        policy_default: policy_default(&of.name),
        name: of.name.to_string(),
        value: of.value.as_deref().map(str::to_owned),
        is_set: of.config_source == topics::SET_ON_TOPIC,
    });
    Ok(request.page(configs, |config| config.name.clone()))
}

pub(super) async fn alter_configs(cx: &Session, request: AlterTopicConfigs) -> Result<()> {
    let AlterTopicConfigs { name, configs, dry_run } = request;
    let client = cx.kafka().await?;
    let added = [exceeded_limit::retention(
        configs.get(Limit::RetentionMs.name()).and_then(Option::as_ref),
    )];
    let altered = configs::alter_humane(&client, Owner::Topic(&name), configs, dry_run).await;
    altered.map_err(|error| refused(cx, &error, &added))
}

pub(super) async fn preview(cx: &Session, request: PreviewDeletion) -> Result<DeletionPreview> {
    let (client, owner) = (cx.kafka().await?, [Owner::Topic(&request.name)]);
    let configs = Vec::from_iter(request.configs);
    previews::preview(&client, &owner, request.change, &configs, request.dry_run == Some(true))
        .await
        .and_then(previews::Preview::allowed)
        .map_err(failed)
}

pub(super) async fn repair(cx: &Session, request: RepairPartition) -> Result<Operation> {
    let (tenant, name) = super::erasures::split(cx, &request.name)?;
    let client = match tenant.is_empty() {
        true => cx.kafka().await?,
        false => {
            // The session records no dry run, but even that restores records of the tenant.
            cx.visitor.record_inspection(tenant, cx.visitor.asked().unwrap_or_default());
            cx.kafka_within(tenant).await?
        }
    };
    let (name, subject) = (name.to_owned(), format!("{}-{}", request.name, request.partition));
    let start = Start::new(&request, OperationKind::Repair, subject);
    let RepairPartition { partition, dry_run, force, keep_unproven, .. } = request;
    repair::log(&client, &name, partition).await.map_err(failed)?;
    let work = |reporter: Reporter| async move {
        let mut repair = repair::check(&client, &name, partition, force).await.map_err(failed)?;
        reporter.update(|operation| operation.repair = Some(repair.clone()));
        if !dry_run {
            repair::discard(&client, &name, partition, &repair, force, keep_unproven)
                .await
                .map_err(failed)?;
            repair.is_discarded = true;
            reporter.update(|operation| operation.repair = Some(repair));
        }
        Ok(())
    };
    cx.operate(start, |entry| Work::new(work(entry.reporter.clone()))).await
}
