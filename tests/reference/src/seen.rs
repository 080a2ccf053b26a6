//! What readers saw of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::{Configs, GroupsForm, Offsets, Record, Subjects, Terms};

#[derive(Debug, Default)]
pub struct Seen {
    pub topics: BTreeMap<String, SeenTopic>,
    /// The users who can log in.
    pub users: BTreeMap<String, Rights>,
    /// Those of them who also have a token, as members of its groups.
    pub members: BTreeMap<(String, GroupsForm), Rights>,
    pub acls: BTreeSet<(String, String)>,
    pub terms: Terms,
    pub subjects: Subjects,
}

/// The topics of one user.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Rights {
    pub listed: BTreeSet<String>,
    pub readable: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub struct SeenTopic {
    pub configs: Configs,
    /// The number of replicas of each partition.
    pub replicas: Vec<usize>,
    pub offsets: Offsets,
    pub logs: Vec<SeenLog>,
}

/// A partition at both isolation levels.
#[derive(Debug)]
pub struct SeenLog {
    pub uncommitted: Read,
    pub committed: Read,
}

/// One pass of a consumer over a partition.
#[derive(Debug)]
pub struct Read {
    pub start: i64,
    /// The high watermark, or the last stable offset.
    pub end: i64,
    /// With their offsets, in the order in which they came.
    pub records: Vec<(i64, Record)>,
}
