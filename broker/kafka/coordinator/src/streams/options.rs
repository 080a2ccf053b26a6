//! The settings of a streams group.

use std::time::Duration;

use strandline_metadata::{Topology, resource_type};
use strandline_security::Namespace;
use strandline_settings::{Key, Settings, broker_settings as all, group_settings as own};

use crate::time::duration;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsOptions {
    pub max_size: usize,
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    /// How long an empty group waits for more members.
    pub initial_delay: Duration,
    /// How often members report how far their copies of state have come.
    pub task_offset_interval: Duration,
    /// Standby tasks for each task with state.
    pub standbys: usize,
    /// Warm-up tasks of the whole group at a time. Without any, tasks move at once.
    pub warmups: usize,
    /// The records that a copy may lack when it becomes active.
    pub acceptable_lag: i64,
    /// Tags of clients in which the copies of a task are to differ.
    pub rack_tags: Vec<String>,
}

fn count(count: i32) -> usize {
    usize::try_from(count).unwrap_or_default()
}

impl StreamsOptions {
    /// The defaults of all groups.
    pub fn from_settings(settings: &Settings) -> Self {
        Self {
            max_size: count(settings.get(&all::GROUP_STREAMS_MAX_SIZE)),
            session_timeout: duration(settings.get(&all::GROUP_STREAMS_SESSION_TIMEOUT_MS)),
            heartbeat_interval: duration(settings.get(&all::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS)),
            initial_delay: duration(settings.get(&all::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS)),
            task_offset_interval: duration(
                settings.get(&all::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS),
            ),
            standbys: count(settings.get(&all::GROUP_STREAMS_NUM_STANDBY_REPLICAS)),
            warmups: count(settings.get(&all::GROUP_STREAMS_NUM_WARMUP_REPLICAS)),
            acceptable_lag: settings.get(&all::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG),
            rack_tags: settings.get(&all::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS),
        }
    }

    /// These defaults with the settings of one group.
    pub(crate) fn of_group(&self, topology: &Topology, key: &str) -> Self {
        let (tenant, name) = Namespace.split_key(key);
        let Some(configs) = topology.configs(resource_type::GROUP, tenant, name) else {
            return self.clone();
        };
        let number = |key: &Key<i32>| configs.get(key.name).and_then(|text| text.parse().ok());
        let time = |key, default| number(key).map_or(default, duration);
        let lag = configs.get(own::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG.name);
        let tags = configs.get(own::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS.name);
        let split = |tags: &String| tags.split_terminator(',').map(str::to_owned).collect();
        Self {
            max_size: self.max_size,
            session_timeout: time(&own::GROUP_STREAMS_SESSION_TIMEOUT_MS, self.session_timeout),
            heartbeat_interval: time(
                &own::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS,
                self.heartbeat_interval,
            ),
            initial_delay: time(&own::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS, self.initial_delay),
            task_offset_interval: time(
                &own::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS,
                self.task_offset_interval,
            ),
            standbys: number(&own::GROUP_STREAMS_NUM_STANDBY_REPLICAS).map_or(self.standbys, count),
            warmups: number(&own::GROUP_STREAMS_NUM_WARMUP_REPLICAS).map_or(self.warmups, count),
            acceptable_lag: lag.and_then(|lag| lag.parse().ok()).unwrap_or(self.acceptable_lag),
            rack_tags: tags.map_or_else(|| self.rack_tags.clone(), split),
        }
    }
}
