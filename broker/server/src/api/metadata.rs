//! Kafka API: Metadata. Brokers, topics, partitions and their leaders.

use std::collections::HashSet;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use strandline_metadata::{BrokerRegistration, OFFSETS_TOPIC, Topic, Topology};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_protocol::messages::metadata_request::MetadataRequestTopic;
use strandline_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use strandline_protocol::messages::{MetadataRequest, MetadataResponse};
use strandline_resources::{LogRateLimit, TimeSlice};
use strandline_security::{Operation, Resource, check_topic_name};
use strandline_settings::broker_settings::AUTO_CREATE_TOPICS_ENABLE;
use strandline_settings::own_settings::OFFSETS_TOPIC_ENABLE;

use super::authorization::{self, OPERATIONS_OMITTED};
use super::topic_ref::TopicRef;
use super::{AdvertisedAddress, Broker, RequestContext, create_topics};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: MetadataRequest,
) -> MetadataResponse {
    let mut answer = Answer::new(broker, context, &request);
    // Version 0 has no null: an empty list stands for all.
    let is_list = |topics: &&Vec<_>| !topics.is_empty() || context.api_version > 0;
    match request.topics.as_ref().filter(is_list) {
        None => {
            broker.try_catch_up(context).await;
            answer.all();
        }
        Some(topics) if !names_only(context, topics) => return unsupported(topics),
        Some(topics) => answer.listed(topics).await,
    }
    let topology = broker.metadata.topology();
    let wants_operations = request.include_cluster_authorized_operations;
    let cluster_authorized_operations = match (8..=10).contains(&context.api_version) {
        true if wants_operations => authorization::cluster_operations(broker, context),
        _ => OPERATIONS_OMITTED,
    };
    MetadataResponse {
        brokers: brokers(broker, context, &topology, &answer.topics),
        cluster_id: Some(topology.cluster_id.to_string().into()),
        controller_id: broker.metadata.controller_id(),
        topics: answer.topics,
        cluster_authorized_operations,
        ..MetadataResponse::default()
    }
}

/// First version that finds topics by id. Versions 10 and 11 have the field, but do not support it (KIP-516).
const IDS_FROM: i16 = 12;

fn names_only(context: &RequestContext, topics: &[MetadataRequestTopic]) -> bool {
    let is_named = |topic: &MetadataRequestTopic| topic.name.is_some() && topic.topic_id.is_zero();
    context.api_version >= IDS_FROM || topics.iter().all(is_named)
}

/// The response to a request that its version does not allow.
fn unsupported(topics: &[MetadataRequestTopic]) -> MetadataResponse {
    let refused = |topic: &MetadataRequestTopic| MetadataResponseTopic {
        name: Some(topic.name.clone().unwrap_or_default()),
        ..failed(None, topic.topic_id, ErrorCode::InvalidRequest)
    };
    MetadataResponse {
        controller_id: -1,
        cluster_authorized_operations: OPERATIONS_OMITTED,
        topics: topics.iter().map(refused).collect(),
        ..MetadataResponse::default()
    }
}

/// How long a fenced broker is still listed beside topics. If one answer moves a partition and drops its former leader,
/// librdkafka forgets the new leader as well, and asks again up to a second later.
const LISTED_AFTER_FENCING: Duration = Duration::from_secs(2);

/// The brokers at their addresses for clients of the context's listener.
fn brokers(
    broker: &Broker,
    context: &RequestContext,
    topology: &Topology,
    topics: &[MetadataResponseTopic],
) -> Vec<MetadataResponseBroker> {
    let entry = |registration: &Arc<BrokerRegistration>| {
        let address = address(broker, context, registration)?;
        Some(MetadataResponseBroker {
            node_id: registration.broker_id,
            host: address.host.into(),
            port: address.port.into(),
            rack: registration.rack.clone(),
        })
    };
    let is_listed = |registration: &&Arc<BrokerRegistration>| {
        let id = registration.broker_id;
        !registration.is_fenced
            || (!topics.is_empty() && broker.metadata.was_live_within(id, LISTED_AFTER_FENCING))
    };
    // Clients ask every listed broker for its groups, and a held one may have no route yet. The
    // operator needs its address to check that route.
    let is_hidden = |id: i32| {
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        !context.tenant.is_none()
            && topology.is_held(id)
            && id != broker.metadata.controller_id()
            && !partitions.any(|partition| partition.replica_nodes.contains(&id))
    };
    topology
        .brokers
        .values()
        .filter(is_listed)
        .filter(|it| !is_hidden(it.broker_id))
        .filter_map(entry)
        .collect()
}

/// The address of a broker for clients of the context's listener; `None` if that broker has no such
/// listener.
pub fn address(
    broker: &Broker,
    context: &RequestContext,
    registration: &BrokerRegistration,
) -> Option<AdvertisedAddress> {
    if registration.broker_id == broker.node_id {
        return Some(context.listener.advertised_to(context.local));
    }
    let same = |l: &&strandline_metadata::Listener| *l.name == *context.listener.name;
    let listener = registration.listeners.iter().find(same)?;
    Some(AdvertisedAddress { host: listener.host.to_string(), port: listener.port })
}

/// The response has no message, so the log names the limit or rule that prevents a new topic.
static REFUSED_CREATIONS: LazyLock<LogRateLimit<1>> = LazyLock::new(LogRateLimit::default);

struct Answer<'a> {
    broker: &'a Arc<Broker>,
    context: &'a RequestContext,
    include_operations: bool,
    may_create: bool,
    topics: Vec<MetadataResponseTopic>,
}

impl<'a> Answer<'a> {
    fn new(
        broker: &'a Arc<Broker>,
        context: &'a RequestContext,
        request: &MetadataRequest,
    ) -> Self {
        let asks = context.api_version < 4 || request.allow_auto_topic_creation;
        Self {
            broker,
            context,
            include_operations: request.include_topic_authorized_operations,
            may_create: asks && broker.settings.get(&AUTO_CREATE_TOPICS_ENABLE),
            topics: Vec::new(),
        }
    }

    fn all(&mut self) {
        let topology = self.broker.metadata.topology();
        for topic in topology.topics() {
            if *topic.tenant == *self.context.tenant.name() && self.is_visible(&topic.name) {
                let described = self.describe(&topology, topic);
                self.topics.push(described);
            }
        }
    }

    async fn listed(&mut self, topics: &[MetadataRequestTopic]) {
        let (mut seen, mut slice) = (HashSet::new(), TimeSlice::begin());
        // With one id in the request only ids count.
        let by_id = topics.iter().any(|topic| !topic.topic_id.is_zero());
        for asked in topics.iter().filter(|topic| !by_id || !topic.topic_id.is_zero()) {
            let name = asked.name.as_ref().filter(|_| !by_id);
            if !seen.insert((name, asked.topic_id)) {
                continue;
            }
            self.topics.push(match name {
                Some(name) => self.by_name(name).await,
                None => self.by_id(asked.topic_id),
            });
            slice.step().await;
        }
    }

    fn is_visible(&self, name: &str) -> bool {
        let resource = Resource::topic(name);
        authorization::is_allowed(self.broker, self.context, Operation::Describe, resource)
    }

    fn by_id(&self, id: Uuid) -> MetadataResponseTopic {
        match TopicRef::Id(id).resolve(self.broker, self.context, Operation::Describe) {
            Ok(topic) => self.describe(&self.broker.metadata.topology(), &topic),
            // An id must not reveal a topic that the client may not see.
            Err(_) => failed(None, id, self.context.missing(ErrorCode::UnknownTopicId)),
        }
    }

    async fn by_name(&self, name: &StrBytes) -> MetadataResponseTopic {
        let named = TopicRef::Name(name.clone());
        let find = || named.resolve(self.broker, self.context, Operation::Describe);
        let found = match find() {
            Err(ErrorCode::UnknownTopicOrPartition) => match self.create(name).await {
                Ok(()) => find().map_err(|_| ErrorCode::LeaderNotAvailable),
                Err(error) => Err(error),
            },
            found => found,
        };
        match found {
            Ok(topic) => self.describe(&self.broker.metadata.topology(), &topic),
            Err(error) => {
                let mut topic = failed(Some(name), Uuid::ZERO, error);
                if error != ErrorCode::TopicAuthorizationFailed {
                    topic.topic_authorized_operations = self.operations(name);
                }
                topic
            }
        }
    }

    /// What the client may do with a topic of this name, if it wants to know.
    fn operations(&self, name: &str) -> i32 {
        if !self.include_operations {
            return OPERATIONS_OMITTED;
        }
        authorization::authorized_operations(self.broker, self.context, Resource::topic(name))
    }

    /// Creates a missing topic with the broker's defaults.
    async fn create(&self, name: &StrBytes) -> Result<(), ErrorCode> {
        let (broker, context) = (self.broker, self.context);
        if check_topic_name(name).is_err() {
            return Err(ErrorCode::InvalidTopicException);
        }
        if !self.may_create || broker.is_read_only {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        // Brokers are about to create it.
        if *name == OFFSETS_TOPIC
            && context.tenant.is_none()
            && broker.settings.get(&OFFSETS_TOPIC_ENABLE)
        {
            return Err(ErrorCode::LeaderNotAvailable);
        }
        // An empty topic of that name would let a monitor wait forever.
        if let Some(instead) = instead_of_internal_topic(name) {
            if let Some(suppressed) = REFUSED_CREATIONS.admit(broker.clock.monotonic()) {
                let (tenant, topic) = (context.tenant.name(), &**name);
                tracing::warn!(
                    tenant,
                    topic,
                    suppressed,
                    "a client asks for an internal topic of Kafka, which does not exist here; \
                     use {instead}"
                );
            }
            return Err(ErrorCode::InvalidTopicException);
        }
        let cluster = Resource::CLUSTER;
        if !authorization::is_allowed(broker, context, Operation::Create, cluster) {
            authorization::require(broker, context, Operation::Create, Resource::topic(name))?;
        }
        let Err(refused) = create_topics::auto_create(broker, context, name).await else {
            return Ok(());
        };
        match refused.code {
            ErrorCode::PolicyViolation => {
                if let Some(suppressed) = REFUSED_CREATIONS.admit(broker.clock.monotonic()) {
                    let (tenant, topic) = (context.tenant.name(), &**name);
                    tracing::warn!(
                        tenant,
                        topic,
                        suppressed,
                        "cannot create a topic: {}",
                        refused.message
                    );
                }
                Err(ErrorCode::PolicyViolation)
            }
            ErrorCode::InvalidTopicException => Err(ErrorCode::InvalidTopicException),
            ErrorCode::ThrottlingQuotaExceeded => Err(ErrorCode::LeaderNotAvailable),
            error => {
                tracing::warn!(topic = &**name, %error, "cannot create a topic");
                Err(ErrorCode::LeaderNotAvailable)
            }
        }
    }

    fn describe(&self, topology: &Topology, topic: &Topic) -> MetadataResponseTopic {
        let partitions = (0..).zip(&topic.partitions);
        let partitions = partitions.map(|(index, partition)| {
            let leader = topology.live_broker(partition.leader);
            let error = match leader {
                None => ErrorCode::LeaderNotAvailable,
                Some(leader) if address(self.broker, self.context, leader).is_none() => {
                    ErrorCode::ListenerNotFound
                }
                Some(_) => ErrorCode::None,
            };
            let offline = partition.replicas.iter().copied();
            MetadataResponsePartition {
                error_code: error.code(),
                partition_index: index,
                leader_id: if leader.is_some() { partition.leader } else { -1 },
                leader_epoch: partition.leader_epoch,
                replica_nodes: partition.replicas.to_vec(),
                isr_nodes: partition.isr.to_vec(),
                offline_replicas: offline
                    .filter(|id| topology.live_broker(*id).is_none())
                    .collect(),
            }
        });
        MetadataResponseTopic {
            error_code: 0,
            name: Some(topic.name.clone()),
            topic_id: topic.id,
            is_internal: topic.is_derived(),
            partitions: partitions.collect(),
            topic_authorized_operations: self.operations(&topic.name),
        }
    }
}

fn failed(name: Option<&StrBytes>, id: Uuid, error: ErrorCode) -> MetadataResponseTopic {
    MetadataResponseTopic {
        error_code: error.code(),
        name: name.cloned(),
        topic_id: id,
        topic_authorized_operations: OPERATIONS_OMITTED,
        ..MetadataResponseTopic::default()
    }
}

/// Where the contents of one of Kafka's internal topics are; `None` for other topics.
fn instead_of_internal_topic(name: &str) -> Option<&'static str> {
    Some(match name {
        OFFSETS_TOPIC => {
            "OffsetFetch requests, the metric strandline_group_lag, or offsets.topic.enable=true"
        }
        "__transaction_state" => "ListTransactions and DescribeTransactions requests",
        "__share_group_state" => "DescribeShareGroupOffsets requests",
        "__remote_log_metadata" => "`strandline tier objects`",
        "__cluster_metadata" => "`strandline cluster status`",
        _ => return None,
    })
}
