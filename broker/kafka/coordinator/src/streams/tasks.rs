//! Tasks, and the roles in which members have them.

use std::collections::BTreeMap;

use strandline_protocol::codec::StrBytes;

/// A subtopology's id and a partition number.
pub(super) type Task = (StrBytes, i32);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// Processes records.
    Active,
    /// Keeps a copy of the state, in case the active one dies.
    Standby,
    /// Copies the state in order to become active.
    Warmup,
}

impl Role {
    pub(super) const ALL: [Self; 3] = [Self::Active, Self::Standby, Self::Warmup];
}

pub(super) type Tasks = BTreeMap<Task, Role>;

/// The tasks in a role, as `list` makes them of each subtopology's partitions.
pub(super) fn lists<T>(
    tasks: &Tasks,
    role: Role,
    list: impl Fn(StrBytes, Vec<i32>) -> T,
) -> Vec<T> {
    let mut by_subtopology: BTreeMap<&StrBytes, Vec<i32>> = BTreeMap::new();
    for ((subtopology, partition), _) in tasks.iter().filter(|(_, held)| **held == role) {
        by_subtopology.entry(subtopology).or_default().push(*partition);
    }
    by_subtopology.into_iter().map(|(id, partitions)| list(id.clone(), partitions)).collect()
}
