//! CreateTopics (key 19). Names, partitions, replicas and configs are checked as in Kafka; each topic is
//! then one command of the metadata. This broker serves the partitions before it responds.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::{OptionFuture, join, join_all};
use strandline_metadata::controller::{LeaderZones, place_in_zones};
use strandline_metadata::records::{
    ConfigValue, CreateTopic, PartitionAssignment, SetConfigs, config_values,
};
use strandline_metadata::{Command, Topology};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest,
};
use strandline_protocol::messages::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult, CreateTopicsResponse,
};
use strandline_resources::random_id;
use strandline_security::{DEFAULT_MIN_ISR, DEFAULT_REPLICAS, cluster_has_store, pin_retention};
use strandline_security::{Namespace, Operation, Resource, Tenant, TopicPolicy, check_topic_name};
use strandline_settings::broker_settings::{DEFAULT_REPLICATION_FACTOR, NUM_PARTITIONS};
use strandline_settings::own_settings::DEFAULT_LEADER_ZONES;
use strandline_settings::topic_settings::MIN_INSYNC_REPLICAS;
use strandline_settings::{Settings, describe, rules};

use super::api_error::{ApiError, proposed_for, wait_until_applied, with_timeout};
use super::authorization::{self, is_allowed};
use super::duplicates::count_occurrences;
use super::partition_budget::PartitionBudget;
use super::{Broker, RequestContext};

/// The most partitions that one request creates, as in Kafka.
pub(super) const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;

/// The version from which clients know THROTTLING_QUOTA_EXCEEDED.
const FIRST_WITH_QUOTA: i16 = 6;

/// How long Metadata waits for a topic that it creates.
const AUTO_CREATE_TIMEOUT_MS: i32 = 30_000;

/// A topic that has passed all checks.
#[derive(Debug)]
struct Planned {
    command: CreateTopic,
    /// The replicas that it is to gain when brokers join.
    growth_target: Option<usize>,
}

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: CreateTopicsRequest,
) -> CreateTopicsResponse {
    let mut times =
        count_occurrences(request.topics.iter().map(|topic| topic.name.clone()).collect()).await;
    let topology = broker.metadata.topology();
    let mut budget = PARTITIONS_PER_REQUEST_MAX;
    let is_too_large = partitions(&broker.settings, &request.topics) > PARTITIONS_PER_REQUEST_MAX;
    let (timeout, validate_only) = (request.timeout_ms, request.validate_only);
    let knows_quota = context.api_version >= FIRST_WITH_QUOTA;
    let mut mutations = PartitionBudget::new(broker, context, knows_quota, validate_only);
    let mut jobs = Vec::new();
    for topic in request.topics {
        let name = topic.name.clone();
        let Some(times) = times.remove(&name) else {
            continue;
        };
        let planned = allow(broker, context, &name).and_then(|()| {
            if is_too_large {
                return Err(too_many());
            }
            if times > 1 {
                return Err(ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name."));
            }
            let planned = plan(&topology, &broker.settings, &context.tenant, &topic, &mut budget)?;
            mutations.take(&topology, 1, planned.command.partitions.len())?;
            Ok(planned)
        });
        jobs.push((name, planned));
    }
    let topics = join_all(jobs.into_iter().map(|(name, planned)| async move {
        let created = match planned {
            Ok(planned) if validate_only => Ok(planned.command),
            Ok(planned) => create(broker, context, planned, timeout).await,
            Err(refused) => Err(refused),
        };
        result(broker, context, name, created)
    }));
    let throttle_time_ms = mutations.throttle_time_ms();
    CreateTopicsResponse { topics: topics.await, throttle_time_ms }
}

/// Partitions of all topics together.
fn partitions(settings: &Settings, topics: &[CreatableTopic]) -> usize {
    let count = |topic: &CreatableTopic| match (topic.assignments.len(), topic.num_partitions) {
        (0, -1) => usize::try_from(settings.get(&NUM_PARTITIONS)).unwrap_or(0),
        (0, count) => usize::try_from(count).unwrap_or(0),
        (count, _) => count,
    };
    topics.iter().map(count).fold(0, usize::saturating_add)
}

fn allow(broker: &Broker, context: &RequestContext, name: &str) -> Result<(), ApiError> {
    if is_allowed(broker, context, Operation::Create, Resource::CLUSTER) {
        return Ok(());
    }
    authorization::require(broker, context, Operation::Create, Resource::topic(name)).map_err(
        |code| match code {
            ErrorCode::TopicAuthorizationFailed => ApiError::new(code, "Authorization failed."),
            _ => ApiError::plain(code),
        },
    )
}

/// Creates a topic for Metadata with the defaults, unless another request is faster. Waits until
/// this broker serves it. The caller has checked the authorization.
pub(crate) async fn auto_create(
    broker: &Arc<Broker>,
    context: &RequestContext,
    name: &str,
) -> Result<(), ApiError> {
    let topic = CreatableTopic {
        name: StrBytes::from(name),
        num_partitions: -1,
        replication_factor: -1,
        ..Default::default()
    };
    let created = async {
        let topology = broker.metadata.topology();
        let mut budget = PARTITIONS_PER_REQUEST_MAX;
        let planned = plan(&topology, &broker.settings, &context.tenant, &topic, &mut budget)?;
        PartitionBudget::new(broker, context, true, false).take(
            &topology,
            1,
            planned.command.partitions.len(),
        )?;
        create(broker, context, planned, AUTO_CREATE_TIMEOUT_MS).await
    };
    match created.await {
        Err(refused) if refused.code == ErrorCode::TopicAlreadyExists => {
            wait_until_applied(broker).await;
            Ok(())
        }
        outcome => outcome.map(drop),
    }
}

/// Checks a topic and makes the command that creates it. `budget` is the number of partitions that the
/// request may still create.
fn plan(
    topology: &Topology,
    settings: &Settings,
    tenant: &Tenant,
    topic: &CreatableTopic,
    budget: &mut usize,
) -> Result<Planned, ApiError> {
    let name = &topic.name;
    check_topic_name(name).map_err(|text| ApiError::new(ErrorCode::InvalidTopicException, text))?;
    if let Some(other) = Namespace.colliding_topic(topology, tenant, name) {
        if other.name == *name {
            let text = format!("Topic '{name}' already exists.");
            return Err(ApiError::new(ErrorCode::TopicAlreadyExists, text));
        }
        let text = format!("Topic '{name}' collides with existing topic: {}", other.name);
        return Err(ApiError::new(ErrorCode::InvalidTopicException, text));
    }
    let policy = TopicPolicy::of(topology, settings, tenant.name());
    let mut configs = overrides(topology, settings, &policy, topic)?;
    let partitions = if topic.assignments.is_empty() {
        automatic_assignment(topology, settings, &policy, topic, &configs, *budget)?
    } else {
        policy.check_replica_assignment()?;
        let partitions = manual_assignment(topology, topic)?;
        policy.check_partitions(partitions.len())?;
        policy
            .check_replication_factor(partitions.first().map_or(0, |first| first.replicas.len()))?;
        partitions
    };
    super::leader_zones::check(topology, &BTreeMap::new(), &configs)?;
    *budget = budget.checked_sub(partitions.len()).ok_or_else(too_many)?;
    let is_default = topic.assignments.is_empty() && topic.replication_factor == -1;
    let replicas = policy.initial_replicas(topology).filter(|_| is_default);
    if replicas == Some(DEFAULT_REPLICAS) && policy.adds_min_isr(settings, &configs) {
        configs.insert(MIN_INSYNC_REPLICAS.name.to_owned(), DEFAULT_MIN_ISR.to_owned());
    }
    let is_short = replicas.is_some_and(|replicas| replicas < DEFAULT_REPLICAS);
    let command = CreateTopic {
        tenant: StrBytes::from(tenant.name()),
        name: name.clone(),
        topic_id: random_id(),
        partitions,
        configs: config_values(&configs),
    };
    Ok(Planned { command, growth_target: is_short.then_some(DEFAULT_REPLICAS) })
}

fn too_many() -> ApiError {
    let text = "Excessively large number of partitions per request.";
    ApiError::new(ErrorCode::PolicyViolation, text)
}

fn overrides(
    topology: &Topology,
    settings: &Settings,
    policy: &TopicPolicy,
    topic: &CreatableTopic,
) -> Result<BTreeMap<String, String>, ApiError> {
    let invalid = |text: String| ApiError::new(ErrorCode::InvalidConfig, text);
    let mut overrides = BTreeMap::new();
    for config in &topic.configs {
        let value = config.value.as_ref().ok_or_else(|| {
            invalid(format!("Null value not supported for topic configs: {}", config.name))
        })?;
        overrides.insert(config.name.to_string(), value.to_string());
    }
    policy.admit_configs(&mut overrides)?;
    let has_store = cluster_has_store(topology, settings);
    rules::tier_by_default(settings, has_store, &mut overrides);
    rules::check_new_topic(settings, has_store, &overrides)
        .map_err(|refused| invalid(refused.0))?;
    pin_retention(settings, &mut overrides);
    Ok(rules::canonical_topic(&overrides))
}

fn automatic_assignment(
    topology: &Topology,
    settings: &Settings,
    policy: &TopicPolicy,
    topic: &CreatableTopic,
    configs: &BTreeMap<String, String>,
    budget: usize,
) -> Result<Vec<PartitionAssignment>, ApiError> {
    let factor = match topic.replication_factor {
        -1 => policy
            .initial_replicas(topology)
            .and_then(|replicas| replicas.try_into().ok())
            .or_else(|| policy.default_replication_factor())
            .unwrap_or_else(|| settings.get(&DEFAULT_REPLICATION_FACTOR)),
        factor => i32::from(factor),
    };
    if factor <= 0 {
        let text =
            "Replication factor must be larger than 0, or -1 to use the default value.".to_owned();
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, text));
    }
    let count = match topic.num_partitions {
        -1 => policy.default_partitions().unwrap_or_else(|| settings.get(&NUM_PARTITIONS)),
        count => count,
    };
    if count <= 0 {
        let text = "Number of partitions was set to an invalid non-positive value.".to_owned();
        return Err(ApiError::new(ErrorCode::InvalidPartitions, text));
    }
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    if count > budget {
        return Err(too_many());
    }
    let factor = usize::try_from(factor).unwrap_or(usize::MAX);
    policy.check_partitions(count)?;
    policy.check_replication_factor(factor)?;
    place(topology, settings, configs, 0, count, factor, topic.name.as_bytes())
}

/// Replicas for partitions `first` to `first + count - 1` of a topic with these `configs`.
pub(super) fn place(
    topology: &Topology,
    settings: &Settings,
    configs: &BTreeMap<String, String>,
    first: usize,
    count: usize,
    factor: usize,
    seed: &[u8],
) -> Result<Vec<PartitionAssignment>, ApiError> {
    let default = settings.get(&DEFAULT_LEADER_ZONES);
    let zones = LeaderZones::new(configs, &default);
    let placed = place_in_zones(topology, &zones, first, count, factor, seed);
    placed.map_err(|_| {
        let text = format!(
            "Unable to replicate the partition {factor} time(s): The target replication factor of \
             {factor} cannot be reached because only {} broker(s) are registered.",
            topology.brokers.len()
        );
        ApiError::new(ErrorCode::InvalidReplicationFactor, text)
    })
}

fn manual_assignment(
    topology: &Topology,
    topic: &CreatableTopic,
) -> Result<Vec<PartitionAssignment>, ApiError> {
    let not_both = |what: &str| {
        let text =
            format!("A manual partition assignment was specified, but {what} was not set to -1.");
        Err(ApiError::new(ErrorCode::InvalidRequest, text))
    };
    if topic.replication_factor != -1 {
        return not_both("replication factor");
    }
    if topic.num_partitions != -1 {
        return not_both("numPartitions");
    }
    let invalid = |text: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
    let mut by_index: BTreeMap<i32, &CreatableReplicaAssignment> = BTreeMap::new();
    for assignment in &topic.assignments {
        let index = assignment.partition_index;
        if by_index.insert(index, assignment).is_some() {
            return invalid(format!(
                "Found multiple manual partition assignments for partition {index}"
            ));
        }
    }
    if !by_index.keys().copied().eq(0..i32::try_from(by_index.len()).unwrap_or(i32::MAX)) {
        return invalid("partitions should be a consecutive 0-based integer sequence".to_owned());
    }
    let lists = by_index.values().map(|assignment| assignment.broker_ids.as_slice());
    let partitions = check_assignment(topology, lists, None)?;
    check_alive(topology, 0, &partitions)?;
    Ok(partitions)
}

/// Checks that each new partition, of which the first has the number `first`, can have a leader.
pub(super) fn check_alive(
    topology: &Topology,
    first: usize,
    partitions: &[PartitionAssignment],
) -> Result<(), ApiError> {
    let is_alive = |id: &i32| topology.live_broker(*id).is_some();
    let dead = partitions.iter().position(|partition| !partition.replicas.iter().any(is_alive));
    let Some(dead) = dead else {
        return Ok(());
    };
    let text = format!(
        "All brokers specified in the manual partition assignment for partition {} are fenced or in \
         controlled shutdown.",
        first + dead
    );
    Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text))
}

/// Checks replica lists from a client: registered brokers, each once, and `factor` of them for every
/// partition, or as many as for the first.
pub(super) fn check_assignment<'a>(
    topology: &Topology,
    lists: impl Iterator<Item = &'a [i32]>,
    mut factor: Option<usize>,
) -> Result<Vec<PartitionAssignment>, ApiError> {
    let invalid = |text: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
    let mut partitions = Vec::new();
    for replicas in lists {
        if replicas.is_empty() {
            return invalid(
                "The manual partition assignment includes an empty replica list.".to_owned(),
            );
        }
        for (i, broker) in replicas.iter().enumerate() {
            if !topology.brokers.contains_key(broker) {
                return invalid(format!(
                    "The manual partition assignment includes broker {broker}, but no such broker \
                     is registered."
                ));
            }
            if replicas[..i].contains(broker) {
                return invalid(format!(
                    "The manual partition assignment includes the broker {broker} more than once."
                ));
            }
        }
        let expected = *factor.get_or_insert(replicas.len());
        if replicas.len() != expected {
            return invalid(format!(
                "The manual partition assignment includes a partition with {} replica(s), but this \
                 is not consistent with previous partitions, which have {expected} replica(s).",
                replicas.len()
            ));
        }
        partitions.push(PartitionAssignment { replicas: replicas.to_vec() });
    }
    Ok(partitions)
}

/// Proposes the topic and waits until this broker serves its partitions.
async fn create(
    broker: &Arc<Broker>,
    context: &RequestContext,
    Planned { command, growth_target }: Planned,
    timeout_ms: i32,
) -> Result<CreateTopic, ApiError> {
    let proposal = broker.metadata.propose(Command::CreateTopic(command.clone()));
    let growth = growth_target.map(|target| {
        broker.metadata.propose(SetConfigs::growth_targets([(command.topic_id, Some(target))]))
    });
    // Both are queued at once, so that a timeout does not leave a topic without its target.
    let proposals = Box::pin(join(proposal, OptionFuture::from(growth)));
    with_timeout(timeout_ms, async {
        let (created, growth) = proposals.await;
        for outcome in [created].into_iter().chain(growth) {
            proposed_for(broker, &command.tenant, outcome)?;
        }
        wait_until_applied(broker).await;
        Ok(())
    })
    .await?;
    authorization::changed(broker, context, Resource::topic(&command.name), "");
    Ok(command)
}

fn result(
    broker: &Broker,
    context: &RequestContext,
    name: StrBytes,
    created: Result<CreateTopic, ApiError>,
) -> CreatableTopicResult {
    let command = match created {
        Ok(command) => command,
        Err(refused) => {
            return CreatableTopicResult {
                name,
                error_code: refused.code.code(),
                error_message: Some(refused.message),
                ..Default::default()
            };
        }
    };
    let resource = Resource::topic(&name);
    let mut result = CreatableTopicResult {
        name: name.clone(),
        topic_id: command.topic_id,
        error_message: None,
        ..Default::default()
    };
    if is_allowed(broker, context, Operation::DescribeConfigs, resource) {
        let factor = command.partitions.first().map_or(0, |p| p.replicas.len());
        result.num_partitions = i32::try_from(command.partitions.len()).unwrap_or(i32::MAX);
        result.replication_factor = i16::try_from(factor).unwrap_or(i16::MAX);
        result.configs = Some(described(&broker.settings, &command.configs));
    } else {
        result.topic_config_error_code = ErrorCode::TopicAuthorizationFailed.code();
    }
    result
}

fn described(settings: &Settings, configs: &[ConfigValue]) -> Vec<CreatableTopicConfigs> {
    let pair = |config: &ConfigValue| (config.name.to_string(), config.value.to_string());
    let overrides = configs.iter().map(pair).collect();
    let config = |entry: describe::Described| CreatableTopicConfigs {
        name: StrBytes::from(entry.name),
        value: entry.value.map(StrBytes::from),
        read_only: entry.read_only,
        config_source: entry.source.code(),
        is_sensitive: entry.sensitive,
    };
    describe::topic(settings, &overrides).into_iter().map(config).collect()
}

#[cfg(test)]
#[path = "create_topics_test.rs"]
mod tests;
