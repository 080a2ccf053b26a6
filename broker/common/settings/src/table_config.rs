//! How a topic is written to an Iceberg table.

use std::collections::HashSet;
use std::time::Duration;

use super::own_settings::TABLE_RETENTION_WAIT;
use super::settings::Settings;
use super::topic_config::Values;
use super::topic_settings as topic;
use super::validator::Validator;

const NAME_BYTES_MAX: usize = 249;
const PARTITION_FIELDS_MAX: usize = 4;
const BUCKETS_MAX: u32 = 256;

pub(super) const TABLE_NAME: Validator =
    Validator::Rule("lower-case letters, digits and _", |value| {
        let name = value.text().unwrap_or_default();
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
        match (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed) {
            true => Ok(()),
            false => Err(format!("use 1 to {NAME_BYTES_MAX} lower-case letters, digits and _")),
        }
    });

pub(super) const PARTITION_BY: Validator = Validator::Rule(
    "none, or up to four of COLUMN, year(COLUMN), month(COLUMN), day(COLUMN), hour(COLUMN) and \
     bucket(N, COLUMN)",
    |value| PartitionField::parse_all(&value.text().unwrap_or_default()).map(drop),
);

pub(super) const RENAMED_FIELDS: Validator = Validator::Rule("OLD:NEW[:NEWER],...", |value| {
    let (text, mut seen) = (value.text().unwrap_or_default(), HashSet::new());
    for names in text.split_terminator(',').map(names_of) {
        if names.len() < 2 || names.into_iter().any(|name| name.is_empty() || !seen.insert(name)) {
            return Err("write each field once, with all its names, as in id:order_id".to_owned());
        }
    }
    Ok(())
});

fn names_of(field: &str) -> Vec<String> {
    field.split(':').map(|name| name.trim().to_owned()).collect()
}

/// `table.mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableMode {
    /// Keys and values as bytes.
    Raw,
    /// Columns from the schema that each record names.
    Schema,
    /// Columns from the latest schema of a subject.
    Latest,
}

/// The `table.*` configs of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableConfig {
    /// `None` while the table is off.
    pub mode: Option<TableMode>,
    /// Read through [`Self::name_for`].
    name: Option<String>,
    /// The time between two commits of a table that has caught up.
    pub commit_interval: Duration,
    /// Empty for a table without partitions.
    pub partition_by: Vec<PartitionField>,
    /// Whether the table has one row per key.
    pub is_upsert: bool,
    /// Whether a key identifies a row across partitions.
    pub has_topic_keys: bool,
    /// Whether the scope `partition` was chosen, which accepts several rows for one key.
    pub allows_repeated_keys: bool,
    /// Whether replaced rows are marked in delete files.
    pub writes_deletes: bool,
    /// The fields of decoded keys that do not identify a row.
    pub ignored_fields: Vec<String>,
    /// The names of each field of decoded keys that was renamed without an alias.
    pub renamed_fields: Vec<Vec<String>>,
    /// Whether keys with different types or fields get separate rows.
    pub has_mixed_keys: bool,
    /// Whether the time of change events decides when their positions disagree; `None` blocks.
    pub orders_by_time: Option<bool>,
    /// Which rebuilds of an upsert table are refused.
    pub rebuild: TableRebuild,
    /// Whether the values are Debezium's change events.
    pub is_debezium: bool,
    /// Whether times of day are text; `None` leaves that to the table.
    pub times_as_text: Option<bool>,
    /// Whether keys have a schema id too.
    pub decodes_keys: bool,
    /// The subject for [`TableMode::Latest`]; `None` for that of the topic's values.
    pub subject: Option<String>,
    /// The Protobuf message in it; `None` for the first.
    pub message: Option<String>,
    /// The age at which rows are deleted.
    pub retention: Option<Duration>,
    /// How long a snapshot stays readable after the next one.
    pub snapshot_retention: Duration,
    /// How long the topic's retention waits for a table that is behind, if that is set.
    pub retention_wait: Option<Duration>,
}

/// `table.upsert.rebuild`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableRebuild {
    /// A rebuild that may change the rows is refused.
    Exact,
    /// The same, but a drop or a clone may leave out the rows of deleted records.
    Retained,
    /// Nothing is refused.
    Lossy,
}

/// One item of `table.partition.by`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionField {
    /// As Iceberg writes it: `identity`, `day`, `bucket[16]`.
    pub transform: String,
    /// A path with dots.
    pub column: String,
}

impl TableConfig {
    /// Whether compaction waits for an upsert table, which has to see each record that it removes.
    /// `has_decoded` stands in for the mode of a table that is off.
    pub fn delays_compaction(&self, has_decoded: bool) -> bool {
        match self.rebuild {
            TableRebuild::Exact => true,
            // Within a partition only a rejected record is a risk, and only decoding rejects one.
            TableRebuild::Retained => {
                self.has_topic_keys
                    || has_decoded
                    || self.mode.is_some_and(|of| of != TableMode::Raw)
            }
            TableRebuild::Lossy => false,
        }
    }

    pub(super) fn new(settings: &Settings, values: &Values<'_>) -> Self {
        let is_debezium = values.get::<String>(&topic::TABLE_ENVELOPE) == "debezium";
        let is_upsert = is_debezium || values.get(&topic::TABLE_UPSERT);
        let scope = values.get(&topic::TABLE_UPSERT_SCOPE);
        let has_topic_keys = is_debezium || scope.as_deref() == Some("topic");
        // A mirror can still do without delete files, for engines that cannot read them.
        let is_set = values.overrides.contains_key(topic::TABLE_UPSERT_DELETES.name);
        let renamed = values.get(&topic::TABLE_UPSERT_RENAMED_FIELDS);
        let partition_by = PartitionField::parse_all(&values.get(&topic::TABLE_PARTITION_BY));
        Self {
            mode: match values.get(&topic::TABLE_MODE).as_str() {
                "raw" => Some(TableMode::Raw),
                "schema" => Some(TableMode::Schema),
                "latest" => Some(TableMode::Latest),
                _ => None,
            },
            name: values.get(&topic::TABLE_NAME),
            commit_interval: values.get(&topic::TABLE_COMMIT_INTERVAL),
            partition_by: partition_by.ok().filter(|_| !is_upsert).unwrap_or_default(),
            is_upsert,
            has_topic_keys,
            allows_repeated_keys: scope.as_deref() == Some("partition"),
            writes_deletes: (is_debezium && !is_set) || values.get(&topic::TABLE_UPSERT_DELETES),
            ignored_fields: values.get(&topic::TABLE_UPSERT_IGNORED_FIELDS),
            renamed_fields: renamed.iter().map(|field| names_of(field)).collect(),
            has_mixed_keys: values.get(&topic::TABLE_UPSERT_MIXED_KEYS),
            orders_by_time: values.get(&topic::TABLE_UPSERT_ORDER).map(|name| name == "time"),
            rebuild: match (values.get(&topic::TABLE_UPSERT_REBUILD).as_deref(), has_topic_keys) {
                (Some("lossy"), _) => TableRebuild::Lossy,
                (Some("exact"), _) | (None, true) => TableRebuild::Exact,
                _ => TableRebuild::Retained,
            },
            is_debezium,
            times_as_text: values.get(&topic::TABLE_TIME_TYPE).map(|name| name == "string"),
            decodes_keys: is_debezium || values.get(&topic::TABLE_KEY_DECODE),
            subject: values.get(&topic::TABLE_SUBJECT),
            message: values.get(&topic::TABLE_MESSAGE),
            retention: u64::try_from(values.get(&topic::TABLE_RETENTION_MS))
                .ok()
                .map(Duration::from_millis),
            snapshot_retention: values.get(&topic::TABLE_SNAPSHOT_RETENTION_MS),
            retention_wait: settings.get(&TABLE_RETENTION_WAIT),
        }
    }

    /// The name of the table of `topic`. By default it is one that SQL accepts without quotes.
    pub fn name_for(&self, topic: &str) -> String {
        self.name.clone().unwrap_or_else(|| topic.to_ascii_lowercase().replace(['.', '-'], "_"))
    }
}

impl PartitionField {
    fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        if text.trim().eq_ignore_ascii_case("none") {
            return Ok(Vec::new());
        }
        let mut is_inside = false;
        let items = text.split(|next| {
            is_inside = next == '(' || (is_inside && next != ')');
            next == ',' && !is_inside
        });
        let fields: Vec<_> =
            items.map(|item| Self::parse(item.trim())).collect::<Result<_, _>>()?;
        if fields.len() > PARTITION_FIELDS_MAX {
            return Err(format!("a table can be partitioned by {PARTITION_FIELDS_MAX} columns"));
        }
        Ok(fields)
    }

    fn parse(item: &str) -> Result<Self, String> {
        let call = item.strip_suffix(')').and_then(|call| call.split_once('('));
        let call = call.map(|(function, rest)| (function.trim().to_ascii_lowercase(), rest));
        let (transform, column) = match call {
            None => ("identity".to_owned(), item),
            Some((unit, column)) if ["year", "month", "day", "hour"].contains(&&*unit) => {
                (unit, column)
            }
            Some((function, rest)) if function == "bucket" => {
                let (count, column) = rest.split_once(',').unwrap_or_default();
                match count.trim().parse() {
                    Ok(count @ 1..=BUCKETS_MAX) => (format!("bucket[{count}]"), column),
                    _ => {
                        return Err(format!(
                            "write bucket(N, COLUMN) with N from 1 to {BUCKETS_MAX}"
                        ));
                    }
                }
            }
            Some((function, _)) => {
                return Err(format!("`{function}` is not year, month, day, hour or bucket"));
            }
        };
        let column = column.trim();
        let is_name = |part: &str| {
            !part.is_empty() && part.chars().all(|next| next.is_alphanumeric() || next == '_')
        };
        if !column.split('.').all(is_name) {
            return Err(format!("`{column}` is not the name of a column"));
        }
        Ok(Self { transform, column: column.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitioning_is_written_as_in_sql() {
        let fields =
            PartitionField::parse_all(" DAY( timestamp ), bucket(16, a.b),region").unwrap();
        let fields: Vec<_> = fields.iter().map(|of| (&*of.transform, &*of.column)).collect();
        assert_eq!(fields, [("day", "timestamp"), ("bucket[16]", "a.b"), ("identity", "region")]);
        assert_eq!(PartitionField::parse_all("None"), Ok(Vec::new()));
        for wrong in
            ["", "a,", "day(a", "days(a)", "bucket(a)", "bucket(0, a)", "a,b,c,d,e", "a..b"]
        {
            assert!(PartitionField::parse_all(wrong).is_err(), "{wrong}");
        }
    }
}
