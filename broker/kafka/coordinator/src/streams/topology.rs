//! Derives the tasks and the required internal topics from a topology and the existing topics.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::streams_group_heartbeat_request::{
    Subtopology, TopicInfo, Topology,
};
use strandline_protocol::messages::streams_group_heartbeat_response::Status;

use super::response::{
    INCORRECTLY_PARTITIONED_TOPICS, MISSING_INTERNAL_TOPICS, MISSING_SOURCE_TOPICS, status,
};
use super::tasks::Task;
use crate::modern::{HeartbeatError, Topics};

const TASKS_MAX: i64 = 100_000;

/// Names of topics in a status.
const INTERNAL_SHOWN: usize = 3;
const SOURCES_SHOWN: usize = 50;

/// Partitions by topic.
type Counts = BTreeMap<StrBytes, i32>;

/// A topology with the topics of now.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ConfiguredTopology {
    /// Why no tasks can be assigned.
    pub(super) problem: Option<Status>,
    /// What the topics have, or are to have.
    pub(super) partitions: Counts,
    /// By subtopology; empty while there is a problem.
    pub(super) tasks: BTreeMap<StrBytes, SubtopologyTasks>,
    pub(super) missing: Vec<CreatableTopic>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SubtopologyTasks {
    pub(super) count: i32,
    pub(super) is_stateful: bool,
}

/// Every topic that a topology names, some of them twice.
pub fn topic_names(topology: &Topology) -> impl Iterator<Item = &StrBytes> {
    topology.subtopologies.iter().flat_map(|subtopology| {
        let changelogs = subtopology.state_changelog_topics.iter().map(|topic| &topic.name);
        sources(subtopology).chain(&subtopology.repartition_sink_topics).chain(changelogs)
    })
}

/// The topics that a subtopology reads.
pub(super) fn sources(subtopology: &Subtopology) -> impl Iterator<Item = &StrBytes> {
    let repartitions = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
    subtopology.source_topics.iter().chain(repartitions)
}

/// The partitions of those of its topics that exist.
pub(super) fn existing(topology: &Topology, topics: &dyn Topics) -> Counts {
    let found = |name: &StrBytes| Some((name.clone(), topics.find(name)?.partitions));
    topic_names(topology).filter_map(found).collect()
}

fn most_partitions(subtopology: &Subtopology, partitions: &Counts) -> Option<i32> {
    sources(subtopology).filter_map(|name| partitions.get(name)).copied().max()
}

fn invalid(text: impl Into<String>) -> HeartbeatError {
    HeartbeatError::new(ErrorCode::StreamsInvalidTopology, text)
}

impl ConfiguredTopology {
    /// # Errors
    /// STREAMS_INVALID_TOPOLOGY if no topics could make it work.
    pub(super) fn new(topology: &Topology, existing: &Counts) -> Result<Self, HeartbeatError> {
        let not_ready = |problem| Ok(Self { problem: Some(problem), ..Self::default() });
        let subtopologies = &topology.subtopologies;
        let read: BTreeSet<_> = subtopologies.iter().flat_map(|s| &s.source_topics).collect();
        let absent = read.iter().filter(|name| !existing.contains_key(**name));
        let absent: Vec<&str> = absent.map(|name| name.as_str()).collect();
        if !absent.is_empty() {
            let text = format!("Source topics {} are missing.", listed(&absent, SOURCES_SHOWN));
            return not_ready(status(MISSING_SOURCE_TOPICS, text));
        }
        let mut partitions: Counts =
            read.iter().map(|name| ((*name).clone(), existing[*name])).collect();
        add_repartition_topics(subtopologies, &mut partitions)?;
        if let Err(text) = subtopologies.iter().try_for_each(|s| copartition(s, &mut partitions)) {
            return not_ready(status(INCORRECTLY_PARTITIONED_TOPICS, text));
        }
        let (mut tasks, mut internal) = (BTreeMap::new(), BTreeMap::new());
        for subtopology in subtopologies {
            let count = most_partitions(subtopology, &partitions).unwrap_or_default();
            let changelogs = &subtopology.state_changelog_topics;
            let is_stateful = !changelogs.is_empty();
            tasks.insert(
                subtopology.subtopology_id.clone(),
                SubtopologyTasks { count, is_stateful },
            );
            // A table that is read from a topic can use that as its changelog.
            for topic in changelogs.iter().filter(|topic| !read.contains(&topic.name)) {
                let most = partitions.entry(topic.name.clone()).or_default();
                *most = count.max(*most);
                internal.insert(&topic.name, topic);
            }
            internal.extend(subtopology.repartition_source_topics.iter().map(|t| (&t.name, t)));
        }
        if tasks.values().map(|tasks| i64::from(tasks.count)).sum::<i64>() > TASKS_MAX {
            return Err(invalid(format!("A topology can have at most {TASKS_MAX} tasks.")));
        }
        let mut missing = Vec::new();
        for (name, topic) in internal {
            let expected = partitions[name];
            match existing.get(name) {
                None => missing.push(creatable(topic, expected)),
                Some(found) if *found != expected => {
                    let text = format!(
                        "Existing topic {name} has different number of partitions: expected {expected}, found {found}"
                    );
                    return not_ready(status(INCORRECTLY_PARTITIONED_TOPICS, text));
                }
                Some(_) => {}
            }
        }
        let problem = (!missing.is_empty()).then(|| missing_status(&missing));
        tasks.retain(|_, _| problem.is_none());
        Ok(Self { problem, partitions, tasks, missing })
    }

    /// All tasks, those of one subtopology together.
    pub(super) fn all_tasks(&self) -> impl Iterator<Item = Task> {
        self.tasks.iter().flat_map(|(id, tasks)| (0..tasks.count).map(|p| (id.clone(), p)))
    }

    pub(super) fn has(&self, (subtopology, partition): &Task) -> bool {
        self.tasks.get(subtopology).is_some_and(|tasks| (0..tasks.count).contains(partition))
    }

    pub(super) fn is_stateful(&self, (subtopology, _): &Task) -> bool {
        self.tasks.get(subtopology).is_some_and(|tasks| tasks.is_stateful)
    }
}

/// A repartition topic without a number of its own gets as many partitions as its writer has tasks.
fn add_repartition_topics(
    subtopologies: &[Subtopology],
    partitions: &mut Counts,
) -> Result<(), HeartbeatError> {
    let repartitions = || subtopologies.iter().flat_map(|s| &s.repartition_source_topics);
    let fixed = repartitions().filter(|topic| topic.partitions > 0);
    partitions.extend(fixed.map(|topic| (topic.name.clone(), topic.partitions)));
    let mut writers: Vec<&Subtopology> = subtopologies.iter().collect();
    while !writers.is_empty() {
        let before = writers.len();
        writers.retain(|writer| {
            let Some(count) = most_partitions(writer, partitions) else { return true };
            for sink in &writer.repartition_sink_topics {
                partitions.entry(sink.clone()).or_insert(count);
            }
            false
        });
        if writers.len() == before {
            break;
        }
    }
    match repartitions().find(|topic| !partitions.contains_key(&topic.name)) {
        None => Ok(()),
        Some(topic) => Err(invalid(format!(
            "Cannot determine the partition count of repartition topic {}: nothing writes to it, \
             or the topology has a loop.",
            topic.name
        ))),
    }
}

/// Topics that are joined need the same number of partitions. Repartition topics without one of their own follow the others.
fn copartition(subtopology: &Subtopology, partitions: &mut Counts) -> Result<(), String> {
    let index = |at: &i16| usize::try_from(*at).unwrap_or_default();
    for group in &subtopology.copartition_groups {
        let repartitions = group.repartition_source_topics.iter();
        let repartitions = repartitions.map(|at| &subtopology.repartition_source_topics[index(at)]);
        let (fixed, flexible): (Vec<_>, Vec<_>) = repartitions.partition(|t| t.partitions > 0);
        let names = group.source_topics.iter().map(|at| &subtopology.source_topics[index(at)]);
        let names = names.chain(fixed.iter().map(|topic| &topic.name));
        let given: BTreeMap<&str, i32> = names.map(|n| (n.as_str(), partitions[n])).collect();
        if given.values().min() != given.values().max() {
            let shown: Vec<_> =
                given.iter().map(|(name, count)| format!("{name}={count}")).collect();
            let shown = listed(&shown, SOURCES_SHOWN);
            return Err(format!(
                "Following topics do not have the same number of partitions: [{{{shown}}}]"
            ));
        }
        let most = flexible.iter().map(|topic| partitions[&topic.name]).max();
        if let Some(count) = given.values().next().copied().or(most) {
            partitions.extend(flexible.iter().map(|topic| (topic.name.clone(), count)));
        }
    }
    Ok(())
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let configs = topic.topic_configs.iter().map(|config| CreatableTopicConfig {
        name: config.key.clone(),
        value: Some(config.value.clone()),
    });
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        replication_factor: if topic.replication_factor == 0 {
            -1
        } else {
            topic.replication_factor
        },
        configs: configs.collect(),
        ..CreatableTopic::default()
    }
}

fn missing_status(missing: &[CreatableTopic]) -> Status {
    let names: Vec<&str> = missing.iter().map(|topic| topic.name.as_str()).collect();
    status(
        MISSING_INTERNAL_TOPICS,
        format!("Internal topics are missing: {}", listed(&names, INTERNAL_SHOWN)),
    )
}

fn listed(names: &[impl Borrow<str>], shown: usize) -> String {
    match names.split_at_checked(shown) {
        Some((first, more @ [_, ..])) => {
            format!("{} and {} additional topics", first.join(", "), more.len())
        }
        _ => names.join(", "),
    }
}
