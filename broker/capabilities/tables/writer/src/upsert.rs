//! The changes of one round to a table with one row per key.

use std::collections::HashMap;

use anyhow::Result;
use arrow_array::RecordBatch;
use strandline_table_protocol::Definition;

use crate::buckets::BucketChanges;
use crate::decoder::Decoded;
use crate::key_changes::KeyChanges;
use crate::key_index::KeyIndex;
use crate::row_key::{RowKey, STATE_BYTES, Version};
use crate::session::Session;
use crate::sink::Sink;
use crate::table::Change;

/// The memory of the changes at which a round ends, and an estimate of that of each key.
const CHANGES_BYTES_MAX: usize = 128 << 20;
const KEY_BYTES: usize = 200;

const SCOPE_REMEDY: &str = "such keys can have several rows, also after they were deleted. Set \
    table.upsert.scope=topic, and drop the table to build it again";

/// A batch of the round, and a row in it.
pub(crate) type Place = (usize, usize);

pub(crate) struct Upserts<'a> {
    method: Method<'a>,
    has_topic_keys: bool,
    batches: Vec<RecordBatch>,
    bytes: usize,
    /// For noticing that the bytes of keys do not identify their rows.
    partitions: HashMap<RowKey, i32>,
    key_schema: Option<i32>,
    doubt: Option<&'static str>,
    /// For noticing that the values of keys do not: by the id of their schema.
    key_forms: Vec<(i32, String)>,
}

enum Method<'a> {
    Buckets(BucketChanges),
    Index(Box<KeyChanges<'a>>),
}

/// What becomes of a record.
pub(crate) enum Outcome {
    /// Its row is to be appended, with this state if the table stores one.
    Row(Option<[u8; STATE_BYTES]>),
    /// It deletes a row, or its key has a later record.
    NoRow,
}

/// The note for a table whose keys count within their partitions.
pub(crate) fn duplicates_note(cause: &str) -> String {
    format!("{cause}: {SCOPE_REMEDY}")
}

impl<'a> Upserts<'a> {
    pub(crate) fn new(session: &Session<'_>, index: Option<&'a KeyIndex>) -> Result<Self> {
        let checkpoint = &session.checkpoint;
        Ok(Self {
            method: match checkpoint.is_indexed {
                true => Method::Index(Box::new(KeyChanges::new(index)?)),
                false => Method::Buckets(BucketChanges::default()),
            },
            has_topic_keys: checkpoint.has_topic_keys,
            batches: Vec::new(),
            bytes: 0,
            partitions: HashMap::new(),
            key_schema: checkpoint.key_schema,
            doubt: None,
            key_forms: Vec::new(),
        })
    }

    /// `row` is a position in the batch that is pushed next; `None` deletes the key.
    pub(crate) fn set(
        &mut self,
        (bytes, decoded): (&[u8], Option<&Decoded<'_>>),
        version: Version,
        row: Option<usize>,
    ) -> Result<Outcome> {
        let (place, partition) = (row.map(|row| (self.batches.len(), row)), version.partition);
        if !self.has_topic_keys {
            self.watch(bytes, decoded, partition);
        }
        let state = match &mut self.method {
            Method::Buckets(changes) => {
                self.bytes +=
                    usize::from(changes.set(partition, bytes, place)) * (KEY_BYTES + bytes.len());
                None
            }
            Method::Index(changes) => {
                let key = match decoded.filter(|_| self.has_topic_keys) {
                    Some(decoded) => {
                        let ((key, form), id) = (decoded.row_key(), decoded.plan.schema_id);
                        if self.key_forms.iter().all(|(known, _)| *known != id) {
                            self.key_forms.push((id, form.to_string()));
                        }
                        key
                    }
                    None => RowKey::of_bytes((!self.has_topic_keys).then_some(partition), bytes),
                };
                let known = changes.len();
                let Some(version) = changes.set(key, version, place)? else {
                    return Ok(Outcome::NoRow);
                };
                self.bytes += (changes.len() - known) * KEY_BYTES;
                self.has_topic_keys.then(|| key.state(version))
            }
        };
        Ok(if row.is_some() { Outcome::Row(state) } else { Outcome::NoRow })
    }

    fn watch(&mut self, bytes: &[u8], decoded: Option<&Decoded<'_>>, partition: i32) {
        if let Some(Decoded { plan, .. }) = decoded
            && *self.key_schema.get_or_insert(plan.schema_id) != plan.schema_id
        {
            self.doubt = Some("keys have several schemas, whose ids are part of their bytes");
        }
        if *self.partitions.entry(RowKey::of_bytes(None, bytes)).or_insert(partition) != partition {
            self.doubt = Some("some keys are in several partitions");
        }
    }

    pub(crate) fn push(&mut self, batch: RecordBatch) {
        self.bytes += batch.get_array_memory_size();
        self.batches.push(batch);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= CHANGES_BYTES_MAX
    }

    /// Writes the new rows to `sink`. Returns the rest of the change, and updates the checkpoint.
    pub(crate) async fn apply(
        self,
        (session, definition): (&mut Session<'_>, &Definition),
        sink: &mut Sink,
    ) -> Result<Change> {
        session.checkpoint.key_schema = self.key_schema;
        if let Some(cause) = self.doubt {
            session.checkpoint.note(duplicates_note(cause));
        }
        for (id, form) in self.key_forms {
            let first = session.checkpoint.key_form.get_or_insert_with(|| form.clone());
            if *first != form {
                let note = format!(
                    "keys of schema {id} can have other rows than earlier keys for the same things, \
                     because they are {form} and not {first}"
                );
                session.checkpoint.note(note);
            }
        }
        match self.method {
            Method::Buckets(changes) => {
                let removed = changes.apply(&self.batches, session, sink).await?;
                Ok(Change { removed, ..Change::default() })
            }
            Method::Index(changes) => {
                changes.apply(&self.batches, (session, definition.writes_deletes), sink).await
            }
        }
    }
}
