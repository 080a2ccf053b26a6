//! The Iceberg tables of topics.

use std::collections::BTreeMap;
use std::fmt;

use crate::page::lists;
use crate::shape::{choices, objects};

/// Where the admin port serves the Iceberg REST catalog.
pub const ICEBERG_PATH: &str = "/iceberg";

lists! {
    /// Lists the tables of the topics that the user may describe.
    struct ListTables {}
}

choices! {
    /// Whether a table keeps up with its topic.
    enum TableState {
        /// It has not yet read all that the topic had when it was turned on.
        Backfilling = "backfilling",
        /// It commits new records every `table.commit.interval`.
        Following = "following",
        /// It is more than five minutes late, or its last attempts have failed. It continues by
        /// itself.
        Behind = "behind",
        /// It continues when somebody has solved the problem.
        Blocked = "blocked",
        /// `table.mode` is `none`. The table stays readable.
        Off = "off",
    }
}

objects! {
    /// Returns the table of a topic, with its columns and the offsets that it has.
    struct GetTable {
        /// The topic. The operator names that of a tenant as `TENANT/NAME`.
        topic: String,
    }

    /// Drops the table of a topic, and that of its rejected records. Their files are deleted later.
    /// Unless `table.mode` is `none`, a new table is built from the records that the topic has.
    struct DropTable {
        /// The topic. The operator names that of a tenant as `TENANT/NAME`.
        topic: String,
        /// Only make the checks, and change nothing.
        dry_run: Option<bool>,
    }

    /// Accepts that a table differs from its source, which ends the finding until it differs more.
    struct AcknowledgeTable {
        /// The topic. The operator names that of a tenant as `TENANT/NAME`.
        topic: String,
    }

    /// Returns what an engine needs to find the tables.
    struct GetTableCatalog {}

    /// The Iceberg table of a topic.
    struct Table {
        /// The topic.
        topic: String,
        /// The namespace in the catalog.
        namespace: String,
        /// The name in the catalog. Rejected records are in the table `NAME_rejected`.
        name: String,
        /// `table.mode`.
        mode: String,
        /// Whether it has one row per key.
        upsert: bool,
        /// Whether it keeps up.
        state: TableState,
        /// Why it does not, and what to do.
        problem: Option<String>,
        /// It has all records that were committed before this time, in milliseconds since 1970.
        complete_ms: Option<i64>,
        /// The seconds since then, or since it was turned on; null while it is off.
        lag_seconds: Option<u64>,
        /// The time of its last commit.
        committed_ms: Option<i64>,
        /// Its rows.
        rows: i64,
        /// The size of its data files.
        bytes: i64,
        /// The number of its data files.
        files: i64,
        /// The rows of the table of rejected records.
        rejected_rows: i64,
        /// The offsets that were deleted from the topic before the table had read them.
        skipped_offsets: i64,
        /// Why it may differ from its source, each with a count and a remedy, unless acknowledged.
        differences: Vec<String> = default,
        /// The latest events that a reader should know of, such as a column that had to be split.
        notes: Vec<String>,
    }

    /// A table with its columns and offsets.
    struct TableDetails {
        /// Its state.
        table: Table,
        /// The URL of its metadata file; null before its first commit.
        metadata_location: Option<String>,
        /// Its columns; null if they cannot be read now.
        columns: Option<Vec<TableColumn>>,
        /// The partitions of the topic.
        partitions: Vec<TablePartition>,
    }

    /// A column of a table.
    struct TableColumn {
        /// Its name.
        name: String,
        /// Its Iceberg type, such as `long` or `list<string>`.
        r#type: String,
    }

    /// How far a table has read a partition of its topic.
    struct TablePartition {
        /// The partition.
        partition: i32,
        /// The first offset that the table does not have.
        table_end: i64,
        /// The last stable offset; null if the leader does not respond.
        topic_end: Option<i64>,
        /// The offsets after it, which no reader of committed records gets until a transaction ends.
        unstable: i64,
    }

    /// Where the tables are.
    struct TableCatalog {
        /// `table.catalog.url`; null for the built-in catalog, at `/iceberg` on the admin port.
        external_url: Option<String>,
        /// `table.catalog.warehouse`.
        warehouse: Option<String>,
        /// The URL of the directory with the tables of the user's tenant, or with all for the
        /// operator. Engines need the right to read it.
        location: String,
        /// The same for each table of the tenant that is elsewhere, because it is older than level 6.
        other_locations: Vec<String> = default,
        /// The properties with which Iceberg's libraries reach it, such as `s3.endpoint`. They never
        /// include credentials.
        properties: BTreeMap<String, String>,
    }
}

impl TableDetails {
    /// How far the table is behind, for people. `duration` formats seconds.
    #[must_use]
    pub fn freshness(&self, duration: fn(f64) -> String) -> String {
        let lags = self.partitions.iter().map(|of| Some((of.topic_end? - of.table_end).max(0)));
        let time = self.table.lag_seconds.map(|seconds| format!(", {}", duration(seconds as f64)));
        let unstable: i64 = self.partitions.iter().map(|of| of.unstable).sum();
        match lags.sum::<Option<i64>>() {
            Some(0) if unstable > 0 => format!("{unstable} offsets wait for an open transaction"),
            Some(0) => "none".to_owned(),
            Some(offsets) => format!("{offsets} offsets{}", time.unwrap_or_default()),
            None => "unknown, because a partition has no leader that responds".to_owned(),
        }
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the table of {} is {}", self.topic, self.state.word())?;
        self.problem.iter().try_for_each(|problem| write!(f, ": {problem}"))
    }
}
