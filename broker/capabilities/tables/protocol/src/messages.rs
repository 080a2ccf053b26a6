//! The calls of the writer, and their results.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Raise it with every change of this file.
pub const PROTOCOL: u32 = 8;

/// Follows each refusal of a rebuild that may change the rows.
pub const LOSSY_REMEDY: &str = "To accept missing, outdated or revived rows, set \
    table.upsert.rebuild=lossy on the topic";

/// The answer to a call. An error is expected to pass.
pub type Answer = Result<serde_json::Value, String>;

#[derive(Debug, Serialize, Deserialize)]
pub enum Call {
    /// Returns [`Setup`].
    Setup,
    /// Returns all [`Assignment`]s: at once the first time, and then when they change.
    Assignments,
    /// The body is a Kafka request with its header, and that of the answer is the response.
    Kafka { tenant: String, broker: Option<i32> },
    /// Returns [`Time`].
    Time,
    /// Returns a [`FoundSchema`].
    Schema { topic_id: String, selector: Selector },
    /// Returns [`Stored`].
    Load(Box<Assignment>),
    /// Returns the numbers of the commits that restore points name, or null if they are not known now.
    NamedCommits(Box<Assignment>),
    /// Returns nothing. It fails if the assignment is outdated.
    Report(Box<Assignment>, Box<Report>),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Setup {
    pub protocol: u32,
    pub threads: usize,
    pub bytes_per_second: u64,
    pub catalog: Option<ExternalCatalog>,
    /// How long removed rows stay in the store.
    pub trash_retention: Duration,
    /// Where the indexes of keys go, as files without a name.
    pub scratch: PathBuf,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ExternalCatalog {
    pub url: String,
    pub warehouse: Option<String>,
    pub token: Option<String>,
    /// `CLIENT_ID:SECRET`.
    pub credential: Option<String>,
    pub oauth_url: Option<String>,
    pub oauth_scope: String,
    /// The region and the service that requests are signed for.
    pub sigv4: Option<(String, String)>,
}

impl fmt::Debug for ExternalCatalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExternalCatalog").field("url", &self.url).finish_non_exhaustive()
    }
}

/// A table that this broker's writer maintains. Any change restarts the work on it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub cluster_id: String,
    pub topic_id: String,
    pub tenant: String,
    pub topic: String,
    pub partitions: usize,
    /// Changes whenever offsets may have been given to other records than before. It begins with
    /// the id of the store and the number of the life, each followed by a slash.
    pub history: String,
    /// The number of times that the table was dropped.
    pub generation: i32,
    pub namespace: String,
    pub name: String,
    pub rejected_name: String,
    /// As in `tier.url`.
    pub store: String,
    /// The directory of the topic's tables: its key in the store, and its URL for engines.
    pub prefix: String,
    pub location: String,
    /// The age at which rows are deleted, and the time for which replaced snapshots stay.
    pub retention: Option<Duration>,
    pub snapshot_retention: Duration,
    /// Whether a rebuild that may change the rows of an upsert table is refused.
    pub rebuilds_exactly: bool,
    /// By partition, the offsets below which compaction has not waited for the table.
    pub forgotten_ends: Vec<i64>,
    /// Whether each commit leaves copies of its metadata files for restores, because an external
    /// catalog deletes its own.
    pub copies_states: bool,
    /// `None` for a table that is off. It is found again after a restore or a move, and its
    /// retention continues.
    pub definition: Option<Definition>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    pub mode: Mode,
    pub is_upsert: bool,
    pub has_topic_keys: bool,
    /// Whether a key may have several rows. If not, the table is blocked when it could.
    pub allows_repeated_keys: bool,
    pub writes_deletes: bool,
    pub ignored_fields: Vec<String>,
    pub renamed_fields: Vec<Vec<String>>,
    pub has_mixed_keys: bool,
    /// `None` blocks the table when the times and the positions of change events disagree.
    pub orders_by_time: Option<bool>,
    pub is_debezium: bool,
    pub decodes_keys: bool,
    /// `None` leaves it to the columns that the table has.
    pub times_as_text: Option<bool>,
    /// Transforms as Iceberg writes them, each with its column.
    pub partition_by: Vec<(String, String)>,
    pub commit_interval: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    Raw,
    Schema,
    Latest { subject: Option<String>, message: Option<String> },
}

/// The cluster's clock, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Time {
    pub now_ms: i64,
    /// `None` while nothing may be deleted.
    pub deletion_ms: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Selector {
    Id { is_key: bool, id: i32 },
    Guid { is_key: bool, guid: [u8; 16] },
    Latest(Option<String>),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum FoundSchema {
    /// `references` has names and texts.
    Found { id: i32, format: String, text: String, references: Vec<(String, String)> },
    /// The reason.
    Missing(String),
    /// It is missing, but a link may still copy it.
    Awaited(String),
    /// No ACL decides whether the table may read it. The text has the remedy.
    Forbidden(String),
}

/// What the metadata says about a table.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Stored {
    /// The number of the last commit.
    pub commit: i64,
    pub ends: Vec<i64>,
    /// The URL of its metadata file; empty if there is no table.
    pub metadata: String,
    pub start: Start,
    /// The URL of the directory in which it was made.
    pub location: String,
    /// The external catalog that owns the table, and the table's name there; empty for none.
    pub catalog: String,
    pub catalog_name: String,
    /// Whether a new table may have other rows than the former one, or that of a clone's source.
    pub rebuild_may_differ: bool,
    /// Two of the causes of that.
    pub has_keys_at_risk: bool,
    pub lacks_schemas: bool,
    pub source: Option<Source>,
}

/// The table that a topic continues after the restore of its tenant.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Source {
    pub topic_id: String,
    /// Its last name in an external catalog.
    pub name: String,
    /// By partition, the end of the offsets that both topics share.
    pub ends: Vec<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Start {
    /// The table was dropped.
    Create,
    /// The URL of its metadata file.
    At(String),
    /// The store may have a newer table than the metadata knows, because the cluster was restored or
    /// the topic undeleted.
    Search { has_existed: bool },
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Report {
    pub commit: Option<Commit>,
    /// The table has all records that were committed before this time.
    pub complete_ms: Option<i64>,
    pub problem: Option<Problem>,
}

/// A new state of both tables of a topic.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Commit {
    /// The number of the commit that it follows.
    pub base: i64,
    pub number: i64,
    pub is_upsert: bool,
    /// Whether some keys depend on records that compaction can remove.
    pub has_keys_at_risk: bool,
    pub ends: Vec<i64>,
    pub skipped: i64,
    pub notes: Vec<String>,
    /// Why the table may differ from its source, and the last commit that has added to that.
    pub differences: Vec<String>,
    pub differed_commit: i64,
    pub rows: Contents,
    pub rejected: Contents,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Contents {
    /// The URL of the metadata file.
    pub metadata: String,
    pub rows: u64,
    pub bytes: u64,
    pub files: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    pub text: String,
    /// Whether it lasts until somebody acts.
    pub is_blocked: bool,
    /// Whether the owner of the topic can solve it without the operator.
    pub is_tenants: bool,
}
