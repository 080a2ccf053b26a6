//! AlterReplicaLogDirs (key 34): there is only one data directory, so replicas never move between
//! directories.

use std::sync::Arc;

use strandline_protocol::messages::alter_replica_log_dirs_request::AlterReplicaLogDirTopic;
use strandline_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use strandline_protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Namespace, Operation, Resource};

use super::describe_log_dirs::log_dir;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AlterReplicaLogDirsRequest,
) -> AlterReplicaLogDirsResponse {
    let allowed = authorization::require(broker, context, Operation::Alter, Resource::CLUSTER);
    let own = log_dir(broker);
    let mut results = Vec::new();
    for dir in request.dirs {
        let is_own = own.as_os_str() == &*dir.path;
        results.extend(dir.topics.into_iter().map(|topic| {
            let result = |partition: &i32| AlterReplicaLogDirPartitionResult {
                partition_index: *partition,
                error_code: match allowed {
                    Err(code) => code,
                    Ok(()) if !is_own => ErrorCode::LogDirNotFound,
                    Ok(()) if has_replica(broker, context, &topic, *partition) => ErrorCode::None,
                    Ok(()) => ErrorCode::ReplicaNotAvailable,
                }
                .code(),
            };
            let partitions = topic.partitions.iter().map(result).collect();
            AlterReplicaLogDirTopicResult { topic_name: topic.name.clone(), partitions }
        }));
    }
    AlterReplicaLogDirsResponse { results, ..AlterReplicaLogDirsResponse::default() }
}

fn has_replica(
    broker: &Broker,
    context: &RequestContext,
    topic: &AlterReplicaLogDirTopic,
    partition: i32,
) -> bool {
    let topology = broker.metadata.topology();
    let found = Namespace.topic(&topology, &context.tenant, &topic.name);
    let tp = found.map(|topic| TopicPartition { topic_id: topic.id, partition });
    tp.is_some_and(|tp| broker.partitions.get(&tp).is_some())
}
