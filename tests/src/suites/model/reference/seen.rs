//! What readers saw of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::{Configs, GroupsForm, Offsets, Record, Subjects, Terms};

#[derive(Debug, Default)]
pub(crate) struct Seen {
    pub(crate) topics: BTreeMap<String, SeenTopic>,
    /// The users who can log in.
    pub(crate) users: BTreeMap<String, Rights>,
    /// Those of them who also have a token, as members of its groups.
    pub(crate) members: BTreeMap<(String, GroupsForm), Rights>,
    pub(crate) acls: BTreeSet<(String, String)>,
    pub(crate) terms: Terms,
    pub(crate) subjects: Subjects,
}

/// The topics of one user.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Rights {
    pub(crate) listed: BTreeSet<String>,
    pub(crate) readable: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub(crate) struct SeenTopic {
    pub(crate) configs: Configs,
    /// The number of replicas of each partition.
    pub(crate) replicas: Vec<usize>,
    pub(crate) offsets: Offsets,
    pub(crate) logs: Vec<SeenLog>,
}

/// A partition at both isolation levels.
#[derive(Debug)]
pub(crate) struct SeenLog {
    pub(crate) uncommitted: Read,
    pub(crate) committed: Read,
}

/// One pass of a consumer over a partition.
#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) start: i64,
    /// The high watermark, or the last stable offset.
    pub(crate) end: i64,
    /// With their offsets, in the order in which they came.
    pub(crate) records: Vec<(i64, Record)>,
}
