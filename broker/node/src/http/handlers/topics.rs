//! Topics, through Kafka's requests.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use strandline_admin::configs::{self, Owner};
use strandline_admin::ends::{Asked, lookup};
use strandline_admin::{previews, repair, topics};
use strandline_admin_api::Reporter;
use strandline_admin_api::types::{
    AddPartitions, AlterTopicConfigs, CheckTopic, Config, CreateTopic, CreatedTopic, DeleteTopic,
    DeletionPreview, GetTopic, ListPartitions, ListSetConfigs, ListTopicConfigs, ListTopics,
    Operation, OperationKind, Partition, PartitionOffsets, PreviewDeletion, RepairPartition,
    SetConfigs, Topic,
};
use strandline_admin_api::{Page, Paged as _, Result};
use strandline_metadata::Topology;
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;
use strandline_security::Operation::DescribeConfigs;
use strandline_security::{Resource, TopicPolicy, pin_retention};

use super::exceeded_limit::{self, refused};
use super::{failed, key};
use crate::http::session::Session;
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

pub(super) fn assignments(configs: &BTreeMap<String, String>) -> Vec<String> {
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
    let wanted: Vec<_> = page.items.iter().map(|it| (&*request.name, it.partition)).collect();
    let mut offsets = topics::known_offsets(&client, &wanted).await.map_err(failed)?;
    // This waits for a leader that is new, but only once for one that does not respond.
    let mut silent = Vec::new();
    for Partition { partition, leader, .. } in &page.items {
        if let Entry::Vacant(unknown) = offsets.entry((request.name.clone(), *partition))
            && let Some(leader) = leader.filter(|leader| !silent.contains(leader))
        {
            match topics::offsets(&client, &request.name, *partition).await {
                Ok(found) => _ = unknown.insert(found),
                Err(_) => silent.push(leader),
            }
        }
    }
    let asked =
        offsets.keys().map(|(topic, partition)| (&**topic, *partition, Asked::AllDisksStart));
    let all_disks_starts = lookup(&client, asked.collect::<Vec<_>>()).await.map_err(failed)?;
    for partition in &mut page.items {
        let key = (request.name.clone(), partition.partition);
        let all_disks_start = all_disks_starts.get(&key).copied();
        partition.offsets =
            offsets.remove(&key).map(|it| PartitionOffsets { all_disks_start, ..it });
    }
    Ok(page)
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
    let configs = with_policy(cx, &cx.metadata()?.topology(), &request.name, &configs);
    Ok(request.page(configs, |config| config.name.clone()))
}

pub(super) async fn set_configs(cx: &Session, request: ListSetConfigs) -> Result<Page<SetConfigs>> {
    let (topology, tenant) = (cx.metadata()?.topology(), cx.visitor.tenant().name());
    // Asking for the others would fill the audit log with refusals.
    let may_read = |name: &&str| cx.visitor.may(DescribeConfigs, Resource::topic(name));
    let own = topology.topics().filter(|topic| *topic.tenant == *tenant);
    let names = own.map(|topic| &*topic.name).filter(may_read);
    let Page { items: names, next } = request.page(names, |name| (*name).to_owned());
    let found = topics::set_configs(&cx.kafka().await?, &names).await.map_err(failed)?;
    // A topic may have been deleted since.
    let items = names.into_iter().zip(found).filter_map(|(name, configs)| {
        let configs = with_policy(cx, &topology, name, &configs.ok()?);
        Some(SetConfigs { topic: name.to_owned(), configs })
    });
    Ok(Page { items: items.collect(), next })
}

fn with_policy(
    cx: &Session,
    topology: &Topology,
    topic: &str,
    configs: &[DescribeConfigsResourceResult],
) -> Vec<Config> {
    let tenant = cx.visitor.tenant().name();
    let policy = TopicPolicy::of(topology, &cx.process.settings, tenant);
    let set = topology.topic_by_name(tenant, topic).map(|topic| &topic.configs);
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
    configs.collect()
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
