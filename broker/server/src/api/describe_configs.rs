//! DescribeConfigs (key 32): settings of topics, of this broker, of the defaults for all brokers, of groups
//! and of client-metrics subscriptions, and the log level as one logger.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use strandline_metadata::{Topic, Topology};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use strandline_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
    DescribeConfigsSynonym,
};
use strandline_resources::TimeSlice;
use strandline_security::{Namespace, Operation, Resource, Tenant, check_topic_name};
use strandline_settings::describe::{self, Described};
use strandline_settings::own_settings::DIAGNOSTICS_LEVEL;
use strandline_settings::{ConfigSource, Kind};

use super::api_error::ApiError;
use super::{Broker, RequestContext, authorization};

/// The types of resources that have settings, with Kafka's numbers (`ConfigResource.Type`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResourceType {
    Topic,
    Broker,
    BrokerLogger,
    ClientMetrics,
    Group,
}

impl ResourceType {
    pub(super) const ALL: [Self; 5] =
        [Self::Topic, Self::Broker, Self::BrokerLogger, Self::ClientMetrics, Self::Group];

    pub(super) fn from_code(code: i8) -> Option<Self> {
        match code {
            2 => Some(Self::Topic),
            4 => Some(Self::Broker),
            8 => Some(Self::BrokerLogger),
            16 => Some(Self::ClientMetrics),
            32 => Some(Self::Group),
            _ => None,
        }
    }

    pub(super) fn code(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::BrokerLogger => 8,
            Self::ClientMetrics => 16,
            Self::Group => 32,
        }
    }

    /// The resource for the authorizer.
    pub(super) fn resource(self, name: &str) -> Resource<'_> {
        match self {
            Self::Topic => Resource::topic(name),
            Self::Group => Resource::group(name),
            Self::Broker | Self::BrokerLogger | Self::ClientMetrics => Resource::CLUSTER,
        }
    }
}

/// A response takes at most its pool divided by this.
const SHARE: usize = 4;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let include = Include {
        synonyms: request.include_synonyms,
        documentation: request.include_documentation,
    };
    let pool = usize::try_from(broker.memory.responses().limit()).unwrap_or(usize::MAX);
    let mut room = pool / SHARE;
    // An unknown type refuses the other resources too, as in Kafka.
    let types = request.resources.iter().map(|resource| resource_type(resource.resource_type));
    let types: Result<Vec<ResourceType>, ApiError> = types.collect();
    let (mut seen, mut slice) = (HashSet::new(), TimeSlice::begin());
    let mut results = Vec::new();
    for (index, resource) in request.resources.into_iter().enumerate() {
        if !seen.insert((resource.resource_type, resource.resource_name.clone())) {
            continue;
        }
        let described = match &types {
            Err(refused) => Err(refused.clone()),
            Ok(_) if room == 0 => Err(no_room()),
            Ok(types) => describe_resource(broker, context, types[index], &resource),
        };
        let described =
            described.and_then(|described| include.chosen(&resource, described, &mut room));
        let (configs, refused) = match described {
            Ok(configs) => (configs, None),
            Err(refused) => (Vec::new(), Some(refused)),
        };
        results.push(DescribeConfigsResult {
            error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
            // Without an error Kafka sends an empty text.
            error_message: Some(refused.map(|refused| refused.message).unwrap_or_default()),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name,
            configs,
        });
        slice.step().await;
    }
    DescribeConfigsResponse { results, ..Default::default() }
}

/// The optional parts of each setting.
#[derive(Debug, Clone, Copy)]
struct Include {
    synonyms: bool,
    documentation: bool,
}

impl Include {
    /// The requested settings, as long as there is `room` for them, in bytes: a few bytes of a request can
    /// name all settings of a resource, and groups need not even exist.
    fn chosen(
        self,
        resource: &DescribeConfigsResource,
        described: Vec<Described>,
        room: &mut usize,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
        // An empty list of names stands for all, as in Kafka.
        let names = resource.configuration_keys.iter().flatten();
        let names: HashSet<&str> = names.map(|name| name.as_str()).collect();
        let is_wanted = |entry: &Described| names.is_empty() || names.contains(entry.name);
        let mut chosen = Vec::new();
        for entry in described.into_iter().filter(is_wanted) {
            let entry = self.on_wire(entry);
            *room = room.saturating_sub(size(&entry));
            if *room == 0 {
                return Err(no_room());
            }
            chosen.push(entry);
        }
        Ok(chosen)
    }

    fn on_wire(self, entry: Described) -> DescribeConfigsResourceResult {
        let synonym = |synonym: describe::Synonym| DescribeConfigsSynonym {
            name: StrBytes::from(synonym.name),
            value: synonym.value.map(StrBytes::from),
            source: synonym.source.code(),
        };
        let synonyms = entry.synonyms.into_iter().filter(|_| self.synonyms);
        DescribeConfigsResourceResult {
            name: StrBytes::from(entry.name),
            value: entry.value.map(StrBytes::from),
            read_only: entry.read_only,
            config_source: entry.source.code(),
            is_sensitive: entry.sensitive,
            synonyms: synonyms.map(synonym).collect(),
            config_type: entry.kind.code(),
            documentation: self.documentation.then(|| StrBytes::from(entry.doc)),
        }
    }
}

fn no_room() -> ApiError {
    let text = "The response would take too much memory; ask for fewer resources at once.";
    ApiError::new(ErrorCode::InvalidRequest, text)
}

/// Bytes of an entry, decoded and encoded together.
fn size(entry: &DescribeConfigsResourceResult) -> usize {
    let text = |text: &Option<StrBytes>| text.as_ref().map_or(0, |text| text.len());
    let synonyms = entry.synonyms.iter();
    let synonyms = synonyms.map(|s| size_of_val(s) + 2 * (s.name.len() + text(&s.value)));
    size_of_val(entry)
        + 2 * (entry.name.len() + text(&entry.value) + text(&entry.documentation))
        + synonyms.sum::<usize>()
}

fn resource_type(code: i8) -> Result<ResourceType, ApiError> {
    ResourceType::from_code(code).ok_or_else(|| {
        ApiError::new(ErrorCode::InvalidRequest, format!("Unsupported resource type: {code}"))
    })
}

fn describe_resource(
    broker: &Broker,
    context: &RequestContext,
    kind: ResourceType,
    asked: &DescribeConfigsResource,
) -> Result<Vec<Described>, ApiError> {
    let invalid = |text: String| ApiError::new(ErrorCode::InvalidRequest, text);
    let name: &str = &asked.resource_name;
    authorization::require(broker, context, Operation::DescribeConfigs, kind.resource(name))
        .map_err(ApiError::plain)?;
    let settings = &broker.settings;
    let topology = broker.metadata.topology();
    let tenant = context.tenant.name();
    let stored = |name: &str| -> BTreeMap<String, String> {
        topology.configs(kind.code(), tenant, name).map(|map| (**map).clone()).unwrap_or_default()
    };
    match kind {
        ResourceType::Topic => {
            let found = configured_topic(&topology, &context.tenant, name);
            let topic = found.map_err(|error| match error.code {
                ErrorCode::UnknownTopicOrPartition => ApiError::plain(context.missing(error.code)),
                _ => error,
            })?;
            Ok(describe::topic(settings, &topic.configs))
        }
        ResourceType::Broker if name.is_empty() => Ok(describe::broker_defaults(&stored(""))),
        ResourceType::Broker => {
            check_broker_id(broker, name)?;
            let inert = describe::without_meaning(&stored(name), ConfigSource::DynamicBroker);
            Ok([describe::broker(settings), inert].concat())
        }
        ResourceType::BrokerLogger if name.is_empty() => {
            Err(invalid("Broker id must not be empty".to_owned()))
        }
        ResourceType::BrokerLogger => {
            check_broker_id(broker, name)?;
            Ok(vec![root_logger(broker)])
        }
        ResourceType::ClientMetrics if name.is_empty() => {
            Err(invalid("Client metrics subscription name must not be empty".to_owned()))
        }
        ResourceType::ClientMetrics => Ok(describe::client_metrics(settings, &stored(name))),
        ResourceType::Group if name.is_empty() => {
            Err(invalid("Group name must not be empty".to_owned()))
        }
        ResourceType::Group => Ok(describe::group(settings, &stored(name))),
    }
}

/// The topic whose configs a request names.
pub(super) fn configured_topic<'a>(
    topology: &'a Topology,
    tenant: &Tenant,
    name: &str,
) -> Result<&'a Arc<Topic>, ApiError> {
    Namespace.administered_topic(topology, tenant, name).ok_or_else(|| {
        match check_topic_name(name) {
            Ok(()) => ApiError::plain(ErrorCode::UnknownTopicOrPartition),
            Err(text) => ApiError::new(ErrorCode::InvalidTopicException, text),
        }
    })
}

/// A broker describes only itself: clients route the request by broker id.
fn check_broker_id(broker: &Broker, name: &str) -> Result<(), ApiError> {
    let own = broker.node_id;
    let text = match name.parse::<i32>() {
        Ok(id) if id == own => return Ok(()),
        Ok(id) => {
            format!("Unexpected broker id, expected {own} or empty string, but received {id}")
        }
        Err(_) => format!("Broker id must be an integer, but it is: {name}"),
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, text))
}

/// The log level, under Kafka's name of the root logger.
fn root_logger(broker: &Broker) -> Described {
    Described {
        name: "root",
        value: Some(broker.settings.get(&DIAGNOSTICS_LEVEL).to_ascii_uppercase()),
        read_only: true,
        source: ConfigSource::BrokerLogger,
        sensitive: false,
        synonyms: Vec::new(),
        kind: Kind::String,
        doc: DIAGNOSTICS_LEVEL.setting().doc,
    }
}
