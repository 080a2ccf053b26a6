//! The changes of one round to a table with one row per key.

use std::collections::{HashMap, HashSet};

use anyhow::{Result, ensure};
use arrow_array::RecordBatch;
use strandline_table_protocol::Definition;

use crate::buckets::BucketChanges;
use crate::decoder::Decoded;
use crate::differences::{Cause, Differences};
use crate::key_changes::KeyChanges;
use crate::key_form::SeenKeys;
use crate::key_history::{KeyHistory, KeyState};
use crate::key_index::KeyIndex;
use crate::repeated_keys::RepeatedKeys;
use crate::row_key::{RowKey, STATE_BYTES};
use crate::session::Session;
use crate::sink::Sink;
use crate::table::Change;
use crate::task::Blocked;
use crate::unchanged;
use crate::version::Version;

/// The memory of the changes at which a round ends, and an estimate of that of each key.
const CHANGES_BYTES_MAX: usize = 128 << 20;
const KEY_BYTES: usize = 200;

/// A batch of the round, and a row in it.
pub(crate) type Place = (usize, usize);

pub(crate) struct Upserts<'a> {
    method: Method<'a>,
    definition: &'a Definition,
    batches: Vec<RecordBatch>,
    bytes: usize,
    /// For noticing that the bytes of keys do not identify their rows.
    partitions: HashMap<RowKey, i32>,
    key_schema: Option<i32>,
    repeated_keys: Option<RepeatedKeys>,
    /// For noticing that the values of keys do not.
    seen_keys: SeenKeys,
    history: KeyHistory,
    /// The events that an earlier attempt has found no former values for.
    lacking: HashSet<(i32, i64)>,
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
    /// It leaves out values that the table does not have, and has changed nothing.
    LacksValue,
}

impl<'a> Upserts<'a> {
    pub(crate) fn new(
        session: &Session<'_>,
        definition: &'a Definition,
        index: Option<&'a KeyIndex>,
    ) -> Result<Self> {
        let checkpoint = &session.checkpoint;
        Ok(Self {
            method: match checkpoint.is_indexed {
                true => Method::Index(Box::new(KeyChanges::new(index)?)),
                false => Method::Buckets(BucketChanges::default()),
            },
            definition,
            batches: Vec::new(),
            bytes: 0,
            partitions: HashMap::new(),
            key_schema: checkpoint.key_schema,
            repeated_keys: None,
            seen_keys: checkpoint.seen_keys.clone(),
            history: checkpoint.key_history.clone(),
            lacking: session.repetition.lacking.clone(),
        })
    }

    /// `row` is a position in the batch that is pushed next; `None` deletes the key. An error
    /// leaves the rows as they are.
    pub(crate) fn set(
        &mut self,
        (bytes, decoded): (&[u8], Option<&Decoded<'_>>),
        version: Version,
        row: Option<usize>,
        unchanged: &[usize],
        differences: &mut Differences,
    ) -> Result<Outcome> {
        let (place, partition) = (row.map(|row| (self.batches.len(), row)), version.partition);
        let has_topic_keys = self.definition.has_topic_keys;
        if !has_topic_keys {
            self.watch(bytes, decoded, partition)?;
        }
        let key = decoded.filter(|_| has_topic_keys).map(|key| self.identify(key)).transpose()?;
        let key = key.unwrap_or_else(|| self.key_of_bytes(partition, bytes));
        if !unchanged.is_empty() && !self.can_complete(key, version, differences)? {
            return Ok(Outcome::LacksValue);
        }
        let (record, order) =
            (KeyState { version, has_row: row.is_some() }, self.definition.orders_by_time);
        if let Method::Buckets(changes) = &mut self.method
            && changes.take_rejected(partition, bytes)
        {
            // This record ends the risk, but a rewind can lose it.
            self.history.risks.reject(key, version);
        }
        let mut decide = |state| self.history.apply((key, record), state, order);
        let next = match &mut self.method {
            Method::Buckets(changes) => {
                let next = decide(None)?;
                if next.is_some() && changes.set(partition, bytes, place) {
                    self.bytes += KEY_BYTES + bytes.len();
                }
                next
            }
            Method::Index(changes) => {
                let known = changes.len();
                let next = changes.update((key, place), unchanged, decide)?;
                self.bytes += (changes.len() - known) * KEY_BYTES;
                next
            }
        };
        if next.is_some_and(|next| next.version.place() == version.place()) {
            differences.cure(key);
            differences.has_kept_values |= !unchanged.is_empty();
        }
        Ok(match next.filter(|next| next.has_row) {
            Some(next) => Outcome::Row(has_topic_keys.then(|| key.state(next.version))),
            None => Outcome::NoRow,
        })
    }

    /// Whether the key's row has the values that an event leaves out, or the event changes nothing.
    fn can_complete(&self, key: RowKey, event: Version, differences: &Differences) -> Result<bool> {
        let current = self.state(key)?;
        // Across partitions, the events before this one may not have been read yet.
        let is_fit = |KeyState { version, has_row }| {
            has_row
                && version.partition == event.partition
                && differences.is_current(key, version.place())
        };
        Ok(!self.is_news(key, event, current)
            || (current.is_some_and(is_fit) && !self.lacking.contains(&event.place())))
    }

    /// Known only with an index.
    fn state(&self, key: RowKey) -> Result<Option<KeyState>> {
        match &self.method {
            Method::Index(changes) => Ok(changes.find(key)?.0),
            Method::Buckets(_) => Ok(None),
        }
    }

    /// Whether a record is later than the `current` state of its key.
    fn is_news(&self, key: RowKey, record: Version, current: Option<KeyState>) -> bool {
        let by_time = self.definition.orders_by_time.unwrap_or(true);
        !self.history.risks.is_decided(key, record)
            && current.is_none_or(|KeyState { version, .. }| {
                match version.partition == record.partition {
                    true => version.offset < record.offset,
                    false => !record.is_event || record.after(version, by_time).is_some(),
                }
            })
    }

    /// Notes a record that changes no row, although compaction lets it replace earlier ones.
    pub(crate) fn reject(
        &mut self,
        (bytes, decoded): (&[u8], Option<&Decoded<'_>>),
        version: Version,
        cause: Cause,
        differences: &mut Differences,
    ) -> Result<()> {
        let key = match decoded.filter(|_| self.definition.has_topic_keys) {
            Some(key) => key.as_key().map(|(form, key)| form.row_key(&key))?,
            None => self.key_of_bytes(version.partition, bytes),
        };
        let current = self.state(key)?;
        if decoded.is_none() && self.definition.has_topic_keys && self.definition.decodes_keys {
            differences.add(cause, 1);
            differences.miss(version.place());
        } else if self.is_news(key, version, current) {
            let row = current.filter(|state| state.has_row).map(|state| state.version.place());
            differences.reject(key, row, cause, version.place());
        }
        let risks = &mut self.history.risks;
        match &mut self.method {
            Method::Buckets(changes) => {
                self.bytes += KEY_BYTES + bytes.len();
                if changes.reject(version.partition, bytes, version.offset) {
                    risks.reject(key, version);
                }
            }
            Method::Index(_) => {
                if let Some(KeyState { version: current, has_row }) = current
                    && (has_row || self.definition.has_topic_keys)
                    && current.partition == version.partition
                    && current.offset < version.offset
                {
                    risks.reject(key, current);
                }
            }
        }
        Ok(())
    }

    fn key_of_bytes(&self, partition: i32, bytes: &[u8]) -> RowKey {
        RowKey::of_bytes((!self.definition.has_topic_keys).then_some(partition), bytes)
    }

    /// The row of a decoded key, if that is comparable with the keys before it.
    fn identify(&mut self, key: &Decoded<'_>) -> Result<RowKey> {
        let (id, (form, key)) = (key.plan.schema_id, key.as_key()?);
        ensure!(
            !form.ignores_all(),
            Blocked(format!(
                "table.upsert.ignored.fields lists every field of the keys of schema {id}; remove \
                 those that identify a row"
            ))
        );
        if let Some(seen) = self.seen_keys.with(form, &key) {
            ensure!(
                seen.conflicts().is_empty() || self.definition.has_mixed_keys,
                Blocked(self.seen_keys.explain(&seen, id, self.definition.is_debezium))
            );
            self.seen_keys = seen;
        }
        Ok(form.row_key(&key))
    }

    /// Fails before a key gets a second row, unless that is allowed.
    fn watch(&mut self, bytes: &[u8], decoded: Option<&Decoded<'_>>, partition: i32) -> Result<()> {
        let first = *self.partitions.entry(RowKey::of_bytes(None, bytes)).or_insert(partition);
        let cause = if let Some(Decoded { plan, .. }) = decoded
            && *self.key_schema.get_or_insert(plan.schema_id) != plan.schema_id
        {
            RepeatedKeys::SeveralSchemas
        } else if first != partition {
            RepeatedKeys::SeveralPartitions
        } else {
            return Ok(());
        };
        // The checkpoint must have it, because the next round does not see the key's first record.
        self.repeated_keys = Some(cause);
        cause.check(self.definition)
    }

    pub(crate) fn push(&mut self, batch: RecordBatch) {
        self.bytes += batch.get_array_memory_size();
        self.batches.push(batch);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= CHANGES_BYTES_MAX
    }

    /// Writes the rows that lack values; see [`unchanged::write`].
    pub(crate) async fn complete(
        &mut self,
        session: &Session<'_>,
        sink: &mut Sink,
    ) -> Result<Vec<(i32, i64)>> {
        let Method::Index(changes) = &mut self.method else { return Ok(Vec::new()) };
        match changes.take_incomplete() {
            rows if rows.is_empty() => Ok(Vec::new()),
            rows => unchanged::write(rows, &self.batches, session, sink).await,
        }
    }

    /// Writes the new rows to `sink`. Returns the rest of the change, and updates the checkpoint.
    pub(crate) async fn apply(self, session: &mut Session<'_>, sink: &mut Sink) -> Result<Change> {
        session.checkpoint.key_schema = self.key_schema;
        session.checkpoint.seen_keys = self.seen_keys;
        session.checkpoint.key_history = self.history;
        if let Some(cause) = self.repeated_keys {
            session.checkpoint.notice_repeated_keys(cause);
        }
        match self.method {
            Method::Buckets(changes) => {
                for (&(partition, ref key), &offset) in changes.rejected_with_rows(session).await? {
                    let (key, version) = (
                        RowKey::of_bytes(Some(partition), key),
                        Version { partition, offset, ..Version::default() },
                    );
                    session.checkpoint.key_history.risks.reject(key, version);
                }
                let removed = changes.apply(&self.batches, session, sink).await?;
                Ok(Change { removed, ..Change::default() })
            }
            Method::Index(changes) => {
                changes.apply(&self.batches, (session, self.definition.writes_deletes), sink).await
            }
        }
    }
}
