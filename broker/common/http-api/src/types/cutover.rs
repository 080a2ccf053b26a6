//! Verifies linked topics, and makes them writable.

use std::fmt;
use std::str::FromStr;

use super::InventoryItem;
use crate::shape::{choices, objects};

/// Differences that a report lists. More are only counted.
const DIFFERENCES_MAX: usize = 10_000;

choices! {
    /// The kind of a difference between a copy and its source.
    enum DifferenceKind {
        /// A selected topic of the source is not linked.
        Topics = "topics",
        /// An effective config of a topic or a group differs.
        Configs = "configs",
        /// A log start offset differs.
        Starts = "starts",
        /// An end offset or the number of partitions differs.
        Ends = "ends",
        /// A committed record differs, or exists in only one cluster.
        Records = "records",
        /// A group lacks an offset that it has in the source.
        Groups = "groups",
        /// A schema of the source's registry is missing or different.
        Schemas = "schemas",
        /// Something could not be compared. This cannot be accepted.
        Unchecked = "unchecked",
    }
}

objects! {
    /// Compares linked topics with their sources: configs, offsets, records and group offsets.
    struct VerifyLinks {
        /// Names here, or patterns.
        topics: Vec<String>,
        /// Compare all records, instead of samples.
        full: bool = default,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// Makes linked topics writable once they have caught up with the source and are verified.
    struct CutOver {
        /// Names here, or patterns.
        topics: Vec<String>,
        /// Compare all records with the source, instead of samples.
        full: bool = default,
        /// The kinds of differences that do not stop it.
        accept: Vec<DifferenceKind> = default,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// Cancels the cutover of topics, which stay linked, even if its operation is gone.
    struct CancelCutover {
        /// Names here, or patterns.
        topics: Vec<String>,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// Tries once to make a linked topic writable.
    struct OpenTopic {
        /// The topic.
        topic: String,
        /// Promote it without asking the source, even if records are missing.
        force: bool = default,
        /// The tenant whose links are meant. Only the operator needs it.
        tenant: Option<String>,
    }

    /// The result of cancelling a cutover.
    struct CancelledCutover {
        /// The topics that were being cut over.
        topics: Vec<String>,
    }

    /// The topics of a cutover or an import.
    struct Cutover {
        /// Those that are writable, in the order in which they became so.
        writable: Vec<String>,
        /// Those that are still being cut over.
        waiting: Vec<String>,
        /// Those that were refused, cancelled or deleted.
        failed: Vec<String>,
        /// The differences because of which nothing was started.
        refused: Vec<Difference>,
    }

    /// What was compared with the source, and what differs.
    struct Comparison {
        /// The number of topics that were compared.
        topics: usize,
        /// The number of groups with offsets in them.
        groups: usize,
        /// The number of records that were found equal.
        records: u64,
        /// The differences.
        differences: Vec<Difference>,
        /// The number of further differences that are not listed.
        omitted: usize,
        /// What an operator should know, although it is no difference.
        warnings: Vec<String>,
        /// What the sources have besides topics. What is not copied is also among the warnings.
        inventory: Vec<InventoryItem> = default,
    }

    /// Something in which a copy differs from its source.
    struct Difference {
        /// What differs.
        kind: DifferenceKind,
        /// The topic, by its name here; null if any topic may be concerned.
        topic: Option<String>,
        /// The partition, if only one is concerned.
        partition: Option<i32>,
        /// The group or the config that differs.
        name: Option<String>,
        /// The details, for people.
        detail: String,
    }
}

impl Comparison {
    pub fn truncate(&mut self) {
        self.omitted += self.differences.len().saturating_sub(DIFFERENCES_MAX);
        self.differences.truncate(DIFFERENCES_MAX);
    }
}

impl Difference {
    pub fn new(kind: DifferenceKind, topic: &str, detail: impl Into<String>) -> Self {
        let topic = Some(topic.to_owned());
        Self { kind, topic, partition: None, name: None, detail: detail.into() }
    }

    #[must_use]
    pub fn at(self, partition: i32) -> Self {
        Self { partition: Some(partition), ..self }
    }

    #[must_use]
    pub fn of(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.topic, self.partition) {
            (Some(topic), Some(partition)) => write!(f, "{topic}-{partition}: ")?,
            (Some(topic), None) => write!(f, "{topic}: ")?,
            (None, _) => {}
        }
        write!(f, "{} [{}]", self.detail, self.kind.word())
    }
}

impl DifferenceKind {
    pub fn is_among(self, accepted: &[String]) -> bool {
        self != Self::Unchecked && accepted.iter().any(|name| name == self.word())
    }
}

/// Reads a kind that can be accepted.
impl FromStr for DifferenceKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let acceptable = || Self::VALUES.iter().copied().filter(|kind| *kind != Self::Unchecked);
        acceptable().find(|kind| kind.word() == text).ok_or_else(|| {
            format!("use one of {}", acceptable().map(Self::word).collect::<Vec<_>>().join(", "))
        })
    }
}
