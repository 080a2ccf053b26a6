//! What the writer keeps in the properties of a table, so that it is committed with the rows.
//! `docs/formats/tables.md` describes it.

use std::collections::BTreeMap;

use anyhow::Result;
use iceberg::spec::TableMetadata;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::columns::Source;
use crate::deleted_keys::DeletedKeysFile;
use crate::differences::Differences;
use crate::key_form::SeenKeys;
use crate::key_history::KeyHistory;
use crate::layout::Layout;
use crate::position::Position;
use crate::renames::Renames;
use crate::repeated_keys::RepeatedKeys;
use crate::task::Blocked;

/// The property with a [`Checkpoint`] in the table of rows, and with the end offsets in that of
/// rejected records.
pub(crate) const CHECKPOINT: &str = "strandline.checkpoint";

const NOTES_MAX: usize = 10;
const NOTE_BYTES_MAX: usize = 400;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    pub(crate) layout: Layout,
    pub(crate) is_upsert: bool,
    #[serde(default)]
    pub(crate) has_topic_keys: bool,
    /// As the table was created. With keys across partitions, it decides what identifies a row.
    #[serde(default)]
    pub(crate) decodes_keys: bool,
    #[serde(default)]
    pub(crate) is_debezium: bool,
    /// Whether its rows are found through an index, and not in buckets. There is no way back.
    #[serde(default)]
    pub(crate) is_indexed: bool,
    /// False for a table of level 4, whose columns have numbers for Connect's dates and times.
    #[serde(default)]
    pub(crate) has_connect_types: bool,
    /// Oldest first.
    #[serde(default)]
    pub(crate) deleted_keys: Vec<DeletedKeysFile>,
    /// The id of a schema that keys have had, if their bytes identify rows.
    #[serde(default)]
    pub(crate) key_schema: Option<i32>,
    /// The first sign that the bytes of keys do not identify their rows.
    #[serde(default)]
    pub(crate) repeated_keys: Option<RepeatedKeys>,
    /// Empty unless the values of keys identify rows.
    #[serde(default)]
    pub(crate) seen_keys: SeenKeys,
    #[serde(default)]
    pub(crate) key_history: KeyHistory,
    /// `None` if the last commit is from before level 6.
    #[serde(default)]
    pub(crate) differences: Option<Differences>,
    /// The history of the topic that the positions were last compared with.
    pub(crate) history: String,
    /// By partition.
    pub(crate) positions: Vec<Position>,
    /// While an upsert table reads its topic again: the positions up to which it has kept its rows.
    #[serde(default)]
    pub(crate) kept_positions: Vec<Position>,
    pub(crate) skipped: i64,
    /// By field id.
    pub(crate) sources: BTreeMap<i32, Source>,
    pub(crate) renames: Renames,
    pub(crate) notes: Vec<String>,
    /// The metadata file of the table of rejected records.
    pub(crate) rejected: String,
}

impl Checkpoint {
    pub(crate) fn ends(&self) -> Vec<i64> {
        self.positions.iter().map(|position| position.end).collect()
    }

    pub(crate) fn differences(&mut self) -> &mut Differences {
        self.differences.get_or_insert_default()
    }

    /// Whether a table that is built from the compacted topic may have other rows.
    pub(crate) fn has_keys_at_risk(&self) -> bool {
        !self.key_history.risks.is_empty() || self.has_kept_values()
    }

    pub(crate) fn has_kept_values(&self) -> bool {
        self.differences.as_ref().is_some_and(|differences| differences.has_kept_values)
    }

    pub(crate) fn notice_repeated_keys(&mut self, cause: RepeatedKeys) {
        self.repeated_keys.get_or_insert(cause);
        self.note(cause.note());
    }

    /// The topic has this many partitions now. A table without records has no row to repeat.
    pub(crate) fn notice_partitions(&mut self, count: usize) {
        let has_read = self.positions.iter().any(|position| position.end > 0);
        if self.is_upsert && !self.has_topic_keys && has_read && self.positions.len() < count {
            self.notice_repeated_keys(RepeatedKeys::AddedPartitions);
        }
    }

    /// Keeps the latest notes, each once.
    pub(crate) fn note(&mut self, mut text: String) {
        text.truncate(text.floor_char_boundary(NOTE_BYTES_MAX));
        if !self.notes.contains(&text) {
            self.notes.push(text);
            self.notes.drain(..self.notes.len().saturating_sub(NOTES_MAX));
        }
    }
}

/// The JSON in a property; `None` if the table does not have it.
pub(crate) fn property<T: DeserializeOwned>(
    metadata: &TableMetadata,
    name: &str,
) -> Result<Option<T>> {
    let parsed = metadata.properties().get(name).map(|text| serde_json::from_str(text));
    let damaged = |error| {
        Blocked::until_dropped(format_args!("the table's property {name} was altered: {error}"))
    };
    parsed.transpose().map_err(damaged)
}
