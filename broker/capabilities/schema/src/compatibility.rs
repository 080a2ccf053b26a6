//! The compatibility levels, and the reasons why one schema cannot read the data of another.

use std::fmt::{self, Display};

use crate::Schema;
use crate::error::clipped;

/// The issues that one check reports.
pub(crate) const ISSUES_MAX: usize = 10;

/// Which versions of a subject a new one must be compatible with, and in which direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Level {
    None,
    /// The new schema reads the data of the latest version.
    #[default]
    Backward,
    BackwardTransitive,
    /// The latest version reads the data of the new schema.
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

/// How JSON Schema treats properties that only one of two schemas has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Policy {
    /// The reader accepts every document that the writer accepts.
    #[default]
    Strict,
    /// Optional properties may be added, and properties may be removed.
    Lenient,
}

/// One reason why a reader cannot read the data of a writer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issue {
    /// The name of the rule, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub rule: &'static str,
    /// The field or type; empty for the whole schema.
    pub place: String,
    pub detail: String,
}

impl Level {
    pub const ALL: [Self; 7] = [
        Self::None,
        Self::Backward,
        Self::BackwardTransitive,
        Self::Forward,
        Self::ForwardTransitive,
        Self::Full,
        Self::FullTransitive,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::None => "NONE",
            Self::Backward => "BACKWARD",
            Self::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Self::Forward => "FORWARD",
            Self::ForwardTransitive => "FORWARD_TRANSITIVE",
            Self::Full => "FULL",
            Self::FullTransitive => "FULL_TRANSITIVE",
        }
    }

    /// Ignores letter case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name))
    }

    /// How many of the latest versions a new one is compared with.
    pub fn versions(self) -> usize {
        match self {
            Self::None => 0,
            Self::Backward | Self::Forward | Self::Full => 1,
            Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive => usize::MAX,
        }
    }

    /// Compares `new` with one earlier version, which the messages call `name`.
    pub fn check(self, new: &Schema, (name, old): (&str, &Schema), policy: Policy) -> Vec<String> {
        let (backward, forward) = match self {
            Self::None => (false, false),
            Self::Backward | Self::BackwardTransitive => (true, false),
            Self::Forward | Self::ForwardTransitive => (false, true),
            Self::Full | Self::FullTransitive => (true, true),
        };
        let (new, old) = (("the new schema", new), (name, old));
        let mut messages = Vec::new();
        for (is_checked, reader, writer) in [(backward, new, old), (forward, old, new)] {
            let issues = is_checked.then(|| reader.1.issues_reading(writer.1, policy));
            messages.extend(issues.into_iter().flatten().map(|issue| {
                format!("{} cannot read the data of {}: {issue}", reader.0, writer.0)
            }));
        }
        messages
    }
}

impl Issue {
    pub(crate) fn new(rule: &'static str, place: &str, detail: impl Display) -> Self {
        Self { rule, place: clipped(place.to_owned()), detail: clipped(detail.to_string()) }
    }

    pub(crate) fn too_complex() -> Self {
        Self::new("TOO_COMPLEX", "", "the schemas have too many combinations of types to compare")
    }
}

impl Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.place.is_empty() {
            write!(f, "`{}`: ", self.place)?;
        }
        write!(f, "{} [{}]", self.detail, self.rule)
    }
}
