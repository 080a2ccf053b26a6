//! Validates a heartbeat independently of the state of its group. The error messages are Kafka's.

use std::collections::BTreeSet;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::StreamsGroupHeartbeatRequest;
use strandline_protocol::messages::streams_group_heartbeat_request::Topology;

use super::topology::topic_names;
use crate::GroupCoordinator;
use crate::modern::{HeartbeatError, LEFT_STATIC};

const SUBTOPOLOGIES_MAX: usize = 1_000;
/// Names of topics in a topology.
const TOPICS_MAX: usize = 10_000;
const CLIENT_TAGS_MAX: usize = 100;

/// # Errors
/// INVALID_REQUEST, INVALID_GROUP_ID or STREAMS_INVALID_TOPOLOGY.
pub fn validate_heartbeat(request: &StreamsGroupHeartbeatRequest) -> Result<(), HeartbeatError> {
    let is_blank = |text: &Option<StrBytes>| text.as_ref().is_some_and(|t| t.trim().is_empty());
    let (epoch, joins) = (request.member_epoch, request.member_epoch == 0);
    let tasks = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let has_tasks = |at: usize| joins && tasks[at].as_ref().is_none_or(|tasks| !tasks.is_empty());
    let reported = tasks.iter().filter(|tasks| tasks.is_some()).count();
    let tags = request.client_tags.as_ref().map_or(0, Vec::len);
    let mistakes = [
        (request.member_id.trim().is_empty(), "MemberId can't be empty."),
        (request.group_id.trim().is_empty(), "GroupId can't be empty."),
        (is_blank(&request.instance_id), "InstanceId can't be empty."),
        (is_blank(&request.rack_id), "RackId can't be empty."),
        (
            joins && request.rebalance_timeout_ms == -1,
            "RebalanceTimeoutMs must be provided in first request.",
        ),
        (has_tasks(0), "ActiveTasks must be empty when (re-)joining."),
        (has_tasks(1), "StandbyTasks must be empty when (re-)joining."),
        (has_tasks(2), "WarmupTasks must be empty when (re-)joining."),
        (joins && request.topology.is_none(), "Topology must be non-null when (re-)joining."),
        (epoch == LEFT_STATIC && request.instance_id.is_none(), "InstanceId can't be null."),
        (epoch < LEFT_STATIC, "MemberEpoch must be greater than or equal to -2."),
        (reported % 3 != 0, "If one task-type is non-null, all must be non-null."),
        (!joins && request.topology.is_some(), "Topology can only be provided when (re-)joining."),
        (tags > CLIENT_TAGS_MAX, "A client can have at most 100 tags."),
    ];
    if let Some((_, text)) = mistakes.iter().find(|(is_made, _)| *is_made) {
        return Err(HeartbeatError::new(ErrorCode::InvalidRequest, *text));
    }
    GroupCoordinator::validate_group_id(&request.group_id)?;
    request.topology.as_ref().map_or(Ok(()), validate_topology)
}

fn validate_topology(topology: &Topology) -> Result<(), HeartbeatError> {
    let invalid = |text: String| Err(HeartbeatError::new(ErrorCode::StreamsInvalidTopology, text));
    let subtopologies = &topology.subtopologies;
    if subtopologies.len() > SUBTOPOLOGIES_MAX || topic_names(topology).count() > TOPICS_MAX {
        return invalid(format!(
            "A topology can have at most {SUBTOPOLOGIES_MAX} subtopologies and {TOPICS_MAX} \
             topics."
        ));
    }
    let mut ids = BTreeSet::new();
    for subtopology in subtopologies {
        let id = &subtopology.subtopology_id;
        if !subtopology.source_topic_regex.is_empty() {
            let text = "Regular expressions for source topics are not supported yet.";
            return Err(HeartbeatError::new(ErrorCode::InvalidRequest, text));
        }
        if let Some(topic) = subtopology.state_changelog_topics.iter().find(|t| t.partitions != 0) {
            return invalid(format!(
                "Changelog topic {} must have an undefined partition count, but it is set to {}.",
                topic.name, topic.partitions
            ));
        }
        if !ids.insert(id) {
            return invalid(format!("Duplicate subtopology id {id}."));
        }
        let (sources, repartitions) =
            (subtopology.source_topics.len(), subtopology.repartition_source_topics.len());
        if sources + repartitions == 0 {
            return invalid(format!("No source topics found for subtopology {id}"));
        }
        let within = |indexes: &[i16], count| {
            indexes.iter().all(|at| usize::try_from(*at).is_ok_and(|at| at < count))
        };
        if !subtopology.copartition_groups.iter().all(|group| {
            within(&group.source_topics, sources)
                && within(&group.repartition_source_topics, repartitions)
        }) {
            return invalid(format!("Subtopology {id} joins topics that it does not read."));
        }
    }
    Ok(())
}
