//! Resolves the topic that a request names.

use std::sync::Arc;

use strandline_metadata::Topic;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_security::{Operation, Resource, TOPIC_NAME_LENGTH_MAX};

use super::{Broker, RequestContext, authorization};

/// A topic as a request names it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum TopicRef {
    Name(StrBytes),
    Id(Uuid),
}

impl TopicRef {
    /// The reference in a request that has both fields, of which ids count from `ids_from` on.
    pub(super) fn new(
        context: &RequestContext,
        ids_from: i16,
        name: &StrBytes,
        topic_id: Uuid,
    ) -> Self {
        if context.api_version >= ids_from { Self::Id(topic_id) } else { Self::Name(name.clone()) }
    }

    /// Whether any topic can have this name.
    pub(super) fn is_possible(&self) -> bool {
        match self {
            Self::Name(name) => name.len() <= TOPIC_NAME_LENGTH_MAX,
            Self::Id(_) => true,
        }
    }

    /// The topic, if the client may do `operation` to it.
    ///
    /// # Errors
    /// The authorization error, which a name gives whether or not there is such a topic;
    /// UNKNOWN_TOPIC_OR_PARTITION or UNKNOWN_TOPIC_ID; INVALID_TOPIC_EXCEPTION for a write to
    /// `__consumer_offsets`, as in Kafka.
    pub(super) fn resolve(
        &self,
        broker: &Broker,
        context: &RequestContext,
        operation: Operation,
    ) -> Result<Arc<Topic>, ErrorCode> {
        let require =
            |name: &str| authorization::require(broker, context, operation, Resource::topic(name));
        let topic = match self {
            Self::Name(name) => {
                require(name)?;
                self.find(broker, context)?
            }
            Self::Id(_) => {
                let topic = self.find(broker, context)?;
                require(&topic.name)?;
                topic
            }
        };
        if operation == Operation::Write && topic.is_derived() {
            return Err(ErrorCode::InvalidTopicException);
        }
        Ok(topic)
    }

    /// The topic, for a client whose right to something else is sufficient.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_OR_PARTITION or UNKNOWN_TOPIC_ID.
    pub(super) fn find(
        &self,
        broker: &Broker,
        context: &RequestContext,
    ) -> Result<Arc<Topic>, ErrorCode> {
        let (namespace, tenant) = (&broker.namespace, &context.tenant);
        let topology = broker.metadata.topology();
        let (topic, error) = match self {
            Self::Name(name) => {
                (namespace.topic(&topology, tenant, name), ErrorCode::UnknownTopicOrPartition)
            }
            Self::Id(id) => {
                (namespace.topic_by_id(&topology, tenant, id), ErrorCode::UnknownTopicId)
            }
        };
        topic.cloned().ok_or_else(|| context.missing(error))
    }
}
