//! A round reads what is new in the topic, writes its files, and commits them with the positions.

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use futures::FutureExt as _;
use strandline_protocol::record_batch::{DecodedRecords, RecordBatch, RecordView};
use strandline_schema::Part;
use strandline_schema::rows::Datum;
use strandline_table_protocol::{Call, Definition, Mode, Report};
use tokio::time::Instant;

use crate::arrays::{self, CELLS_MAX, Envelope, Rows};
use crate::columns::Columns;
use crate::decoder::{Decoded, Decoder, Prepared};
use crate::differences::{Cause, Differences};
use crate::key_index::KeyIndex;
use crate::position::Position;
use crate::reader::{Chunk, Event, Reader};
use crate::session::Session;
use crate::sink::Sink;
use crate::table::Change;
use crate::task::{Blocked, Memory, problem};
use crate::upsert::{Outcome, Upserts};
use crate::version::Version;

/// A table that is behind commits this often, and lets the others have their turns.
const DURATION_MAX: Duration = Duration::from_secs(15);

/// A round ends after the batch of rows with which it has so many files.
const FILES_MAX: usize = 500;

/// The partitions that a table may have by its current spec.
const TABLE_PARTITIONS_MAX: usize = 50_000;

/// The records of a batch after decompression, in bytes.
const BATCH_BYTES_MAX: usize = 256 << 20;

const LACKS_VALUE: &str = "the event leaves out a large value that has not changed, and the table may not have \
    it; set REPLICA IDENTITY FULL on the database's table";

/// Why a round ends before the end of the topic.
enum Stop {
    Full,
    Evolved(Box<Columns>),
    Diverged,
    /// A record cannot be decided about now. Those before it are committed.
    Failed(anyhow::Error),
}

struct Round<'a, 'b> {
    definition: &'a Definition,
    decoder: Decoder<'a>,
    commit: i64,
    positions: Vec<Position>,
    skipped: i64,
    differences: Differences,
    /// By partition: below this offset, compaction may have removed a record between a row and the
    /// next event of its key.
    unguarded_ends: Vec<i64>,
    rows: Rows,
    sink: Sink,
    upserts: Option<Upserts<'b>>,
    rejected_rows: Rows,
    rejected_sink: Sink,
    has_rejected: bool,
    /// Whether a partition could not be read to its end.
    is_incomplete: bool,
    failure: Option<anyhow::Error>,
    /// Those that the round has stopped in.
    last_records: Option<Chunk>,
}

impl<'a> Session<'a> {
    /// Returns whether there is more to read at once.
    pub(crate) async fn round(
        &mut self,
        definition: &'a Definition,
        Memory { index, failed }: &mut Memory,
    ) -> Result<bool> {
        self.check_partitions()?;
        self.checkpoint.repeated_keys.map_or(Ok(()), |cause| cause.check(definition))?;
        let shared = self.shared;
        let turn = shared.limits.turn().await;
        self.checkpoint.is_indexed |= definition.writes_deletes;
        let index = match self.checkpoint.is_indexed && !self.is_stale {
            true => {
                Some(KeyIndex::of(index, shared, (&self.rows, &self.checkpoint)).boxed().await?)
            }
            false => None,
        };
        let began_ms = self.time().await?.now_ms;
        let mut round = Round::new(self, definition, index)?;
        let stop = self.read(&mut round, failed).boxed().await?;
        round.hand_on(true).await?;
        if let Some(upserts) = &mut round.upserts
            && let lacking @ [_, ..] = &upserts.complete(self, &mut round.sink).boxed().await?[..]
        {
            self.repetition.lacking.extend(lacking);
            self.repetition.ends = round.positions.iter().map(|position| position.end).collect();
            *failed = None;
            return Ok(true);
        }
        (self.repetition, self.checkpoint.differences) =
            (Default::default(), Some(round.differences));
        let mut rows = Change::default();
        if let Some(upserts) = round.upserts {
            rows = upserts.apply(self, &mut round.sink).boxed().await?;
            if round.has_rejected {
                let table = &self.assignment.rejected_name;
                self.checkpoint.note(format!(
                    "the records in {table} have not changed the rows of their keys"
                ));
            }
        }
        rows.added.extend(round.sink.finish().await?);
        let rejected = Change { added: round.rejected_sink.finish().await?, ..Change::default() };
        drop(turn);
        let complete_ms = (stop.is_none() && !round.is_incomplete).then_some(began_ms);
        self.problem = match &stop {
            Some(Stop::Failed(error)) => Some(problem(error)).filter(|problem| problem.is_blocked),
            _ => round.failure.as_ref().map(problem),
        };
        if round.positions != self.checkpoint.positions || self.is_stale {
            (self.checkpoint.positions, self.checkpoint.skipped) =
                (round.positions, self.checkpoint.skipped + round.skipped);
            self.commit(rows, Some(rejected).filter(|change| !change.is_empty()), complete_ms)
                .await?;
        } else if stop.is_none() {
            let report = Report { commit: None, complete_ms, problem: self.problem.clone() };
            self.shared.report(self.assignment, report).await?;
        }
        *failed = round.last_records.filter(|_| matches!(stop, Some(Stop::Failed(_))));
        self.resume(definition, stop).await
    }

    /// Until they are committed, `failed` has the first records that were read.
    async fn read<'b>(
        &self,
        round: &mut Round<'a, 'b>,
        failed: &mut Option<Chunk>,
    ) -> Result<Option<Stop>>
    where
        'a: 'b,
    {
        let ends = self.checkpoint.ends();
        let follows = |chunk: &Chunk| chunk.start <= ends[chunk.partition.unsigned_abs() as usize];
        *failed = failed.take().filter(|chunk| follows(chunk) && !self.is_stale);
        if let Some(chunk) = failed {
            round.last_records = Some(chunk.clone());
            return Ok(round.chunk(chunk).await?.break_value().or(Some(Stop::Full)));
        }
        let (shared, client, limits) =
            (Arc::clone(self.shared), Arc::clone(&self.client), &self.repetition.ends);
        let reader = Reader::start(shared, client, self.assignment.topic.clone(), ends, limits);
        Ok(round.read(reader, failed).await?.or_else(|| (!limits.is_empty()).then_some(Stop::Full)))
    }

    /// Removes what has stopped a round. Returns whether there is more to read at once.
    async fn resume(&mut self, definition: &Definition, stop: Option<Stop>) -> Result<bool> {
        match stop {
            None => return Ok(false),
            Some(Stop::Full) => {}
            Some(Stop::Evolved(columns)) => self.evolve(*columns).await?,
            Some(Stop::Diverged) => {
                if self.assignment.rebuilds_exactly && definition.is_upsert {
                    // If the rewind is refused, the topic can grow again before the next attempt.
                    self.checkpoint.history.push_str("/diverged");
                    self.commit(Change::default(), None, None).await?;
                }
                let load = Call::Load(Box::new(self.assignment.clone()));
                self.rewind(&self.shared.broker.call(load).await?).await?;
                return Ok(self.is_stale);
            }
            Some(Stop::Failed(error)) => return Err(error),
        }
        Ok(true)
    }

    fn check_partitions(&self) -> Result<()> {
        let spec_id = self.rows.metadata.default_partition_spec_id();
        let files = || self.rows.files().filter(|file| file.spec_id == spec_id);
        if files().count() > TABLE_PARTITIONS_MAX
            && files().map(|file| &file.partition).collect::<HashSet<_>>().len()
                > TABLE_PARTITIONS_MAX
        {
            bail!(Blocked(format!(
                "the table has more than {TABLE_PARTITIONS_MAX} partitions; set table.partition.by to something coarser, such as bucket(16, COLUMN)"
            )));
        }
        Ok(())
    }
}

impl<'a: 'b, 'b> Round<'a, 'b> {
    fn new(
        session: &Session<'a>,
        definition: &'a Definition,
        index: Option<&'b KeyIndex>,
    ) -> Result<Self> {
        Ok(Self {
            definition,
            decoder: Decoder::new(session, definition),
            commit: session.next_commit,
            positions: session.checkpoint.positions.clone(),
            skipped: 0,
            differences: session.checkpoint.differences.clone().unwrap_or_default(),
            unguarded_ends: match session.assignment {
                _ if !definition.is_debezium || !session.checkpoint.kept_positions.is_empty() => {
                    Vec::new()
                }
                exact if exact.rebuilds_exactly => exact.forgotten_ends.clone(),
                lossy => vec![i64::MAX; lossy.partitions],
            },
            rows: Rows::new(session.rows.metadata.current_schema())?,
            sink: Sink::new(&session.rows, session.next_commit)?,
            upserts: definition
                .is_upsert
                .then(|| Upserts::new(session, definition, index))
                .transpose()?,
            rejected_rows: Rows::new(session.rejected.metadata.current_schema())?,
            rejected_sink: Sink::new(&session.rejected, session.next_commit)?,
            has_rejected: false,
            is_incomplete: false,
            failure: None,
            last_records: None,
        })
    }

    /// `None` if all partitions were read as far as they can be.
    async fn read(
        &mut self,
        mut reader: Reader,
        first: &mut Option<Chunk>,
    ) -> Result<Option<Stop>> {
        let deadline = Instant::now() + DURATION_MAX;
        loop {
            match reader.next().await? {
                Event::Records(chunk) => {
                    if first.is_none() && !chunk.batches.is_empty() {
                        *first = Some(chunk.clone());
                    }
                    if let ControlFlow::Break(stop) = self.chunk(&chunk).await? {
                        self.last_records = Some(chunk);
                        return Ok(Some(stop));
                    }
                    if !chunk.batches.is_empty() && Instant::now() > deadline {
                        return Ok(Some(Stop::Full));
                    }
                }
                Event::Stalled => self.is_incomplete = true,
                Event::Failed(error) => (self.is_incomplete, self.failure) = (true, Some(error)),
                Event::Diverged => return Ok(Some(Stop::Diverged)),
                Event::End => return Ok(None),
            }
        }
    }

    async fn chunk(&mut self, chunk: &Chunk) -> Result<ControlFlow<Stop>> {
        let (partition, at) = (chunk.partition, chunk.partition.unsigned_abs() as usize);
        if !self.positions[at].is_started && self.differences.needs_all {
            self.differences.add(Cause::BeganLate, chunk.start.unsigned_abs());
        }
        if let skipped @ 1.. = self.positions[at].skip_to(chunk.start) {
            self.skipped += skipped;
            self.differences.add(Cause::Skipped, skipped.unsigned_abs());
            self.differences.miss((partition, chunk.start));
        }
        for (batch, is_aborted) in &chunk.batches {
            let header = batch.header();
            if header.end_offset() <= self.positions[at].end {
                continue;
            }
            let position = &mut self.positions[at];
            let offsets = header.end_offset() - header.base_offset.min(position.end);
            let can_miss_events =
                self.unguarded_ends.get(at).is_some_and(|end| position.end < *end);
            if can_miss_events && i64::from(header.records_count) < offsets {
                self.differences.miss((partition, header.end_offset()));
            }
            position.enter(self.commit, header.partition_leader_epoch);
            if header.attributes.is_transactional() {
                position.marks.begin(position.end);
            }
            position.marks.add(chunk.mark);
            if !is_aborted && !header.attributes.is_control() {
                let checked =
                    |all: DecodedRecords| all.iter().try_for_each(|of| of.map(drop)).map(|()| all);
                match batch.records(BATCH_BYTES_MAX).and_then(checked) {
                    Ok(records) => {
                        for record in records.iter().flatten() {
                            if record.offset >= self.positions[at].end
                                && let Some(stop) = self.record(partition, &record).await?
                            {
                                return Ok(ControlFlow::Break(stop));
                            }
                        }
                    }
                    Err(error) => self.reject_batch(partition, batch, &error.to_string()),
                }
            }
            self.positions[at].end = header.end_offset();
        }
        Ok(ControlFlow::Continue(()))
    }

    async fn record(&mut self, partition: i32, record: &RecordView<'_>) -> Result<Option<Stop>> {
        let (mut key, mut value) = (Prepared::Null, Prepared::Null);
        let is_raw = self.definition.mode == Mode::Raw;
        for (part, prepared, is_decoded) in [
            (Part::Value, &mut value, !is_raw),
            (Part::Key, &mut key, self.definition.decodes_keys),
        ] {
            if is_decoded {
                *prepared = match self.decoder.prepare(record, part).await {
                    Ok(Prepared::Evolved(columns)) => return Ok(Some(Stop::Evolved(columns))),
                    Ok(prepared) => prepared,
                    Err(error) => return Ok(Some(Stop::Failed(error))),
                };
            }
        }
        let rejection = match self.decode(record, (&key, &value)) {
            Ok(parts) => match self.append(partition, record, parts) {
                Ok(lacking) => {
                    lacking.map(|version| (Cause::LacksValue, LACKS_VALUE.to_owned(), version))
                }
                Err(error) => return Ok(Some(Stop::Failed(error))),
            },
            Err(reason) => Some((
                Cause::Rejected,
                reason,
                Version { partition, offset: record.offset, ..Version::default() },
            )),
        };
        if let Some((cause, reason, version)) = rejection {
            match self.upserts.as_mut().zip(record.key) {
                Some((upserts, bytes)) => {
                    let key = key.read(Part::Key).ok().flatten();
                    upserts.reject((bytes, key.as_ref()), version, cause, &mut self.differences)?;
                }
                None => self.count_rejected(version.place()),
            }
            self.reject(&envelope(partition, record), record.value, reason);
        }
        self.positions[partition.unsigned_abs() as usize].end = record.offset + 1;
        if self.rows.is_full() || self.rejected_rows.is_full() {
            Box::pin(self.hand_on(false)).await?;
        }
        let is_full = self.sink.file_count() > FILES_MAX
            || self.upserts.as_ref().is_some_and(Upserts::is_full);
        Ok(is_full.then_some(Stop::Full))
    }

    /// The key and the value, or the reason to reject the record.
    fn decode<'r>(
        &self,
        record: &RecordView<'_>,
        (key, value): (&'r Prepared<'_>, &'r Prepared<'_>),
    ) -> Result<[Option<Decoded<'r>>; 2], String> {
        let Definition { is_upsert, has_topic_keys, is_debezium, .. } = *self.definition;
        let parts = match (record.key, record.value) {
            (None, _) if is_debezium => {
                Err("the event has no key: its table has no primary key, or was truncated"
                    .to_owned())
            }
            (None, _) if is_upsert => Err("the record has no key".to_owned()),
            // The bytes of the key are enough to delete its row.
            (_, None) if is_upsert && !has_topic_keys => {
                Ok([key.read(Part::Key).ok().flatten(), None])
            }
            _ => value.read(Part::Value).and_then(|value| Ok([key.read(Part::Key)?, value])),
        }?;
        if !parts.iter().flatten().all(|part| self.rows.can_hold(&part.plan.binding, &part.members))
        {
            return Err(format!("its lists would fill more than {CELLS_MAX} cells of the table"));
        }
        Ok(parts)
    }

    /// Returns the version of an event that has to be rejected, because it lacks a value.
    fn append(
        &mut self,
        partition: i32,
        record: &RecordView<'_>,
        [key, value]: [Option<Decoded<'_>>; 2],
    ) -> Result<Option<Version>> {
        let (envelope, mut state) = (envelope(partition, record), None);
        if let Some((upserts, bytes)) = self.upserts.as_mut().zip(record.key) {
            let Envelope { offset, timestamp_ms, .. } = envelope;
            let source = value.as_ref().map(|value| value.source).unwrap_or_default();
            let is_deletion = record.value.is_none()
                || (self.definition.is_debezium
                    && value.as_ref().is_some_and(|of| of.members == Datum::Null));
            let version = Version {
                partition,
                offset,
                is_event: source.is_known(),
                source,
                timestamp_ms,
                has_inherited: false,
            };
            let row = (!is_deletion).then_some(self.rows.len());
            let unchanged = value.as_ref().map(Decoded::unchanged).unwrap_or_default();
            match upserts.set(
                (bytes, key.as_ref()),
                version,
                row,
                &unchanged,
                &mut self.differences,
            )? {
                Outcome::Row(own) => state = own,
                Outcome::NoRow => return Ok(None),
                Outcome::LacksValue => return Ok(Some(version)),
            }
        }
        let envelope = Envelope { row_state: state.as_ref().map(|state| &state[..]), ..envelope };
        if self.definition.mode == Mode::Raw {
            self.rows.append_scalars(&envelope, &[arrays::bytes(record.value)]);
        } else {
            let parts =
                [&value, &key].map(|of| of.as_ref().map(|of| (&of.plan.binding, &of.members)));
            self.rows.append_decoded(&envelope, parts);
        }
        Ok(None)
    }

    /// For a record that names no row.
    fn count_rejected(&mut self, place: (i32, i64)) {
        self.differences.add(Cause::Rejected, 1);
        if self.definition.is_debezium {
            self.differences.miss(place);
        }
    }

    fn reject(&mut self, envelope: &Envelope<'_>, value: Option<&[u8]>, reason: String) {
        self.rejected_rows
            .append_scalars(envelope, &[arrays::bytes(value), Datum::Text(reason.into())]);
        self.has_rejected = true;
    }

    /// Keeps a batch whose records cannot be read as one rejected row.
    fn reject_batch(&mut self, partition: i32, batch: &RecordBatch, reason: &str) {
        let (offset, timestamp_ms) = (batch.header().base_offset, batch.header().max_timestamp);
        let envelope = Envelope {
            partition,
            offset,
            timestamp_ms,
            key: None,
            headers: Datum::Null,
            row_state: None,
        };
        let reason = format!("the value is a whole batch that cannot be read: {reason}");
        self.reject(&envelope, Some(batch.bytes()), reason);
        self.count_rejected((partition, offset));
    }

    /// Passes the collected rows on: all, or those that fill a batch.
    async fn hand_on(&mut self, all: bool) -> Result<()> {
        if (all || self.rows.is_full())
            && let Some(batch) = self.rows.finish()?
        {
            match &mut self.upserts {
                Some(upserts) => upserts.push(batch),
                None => self.sink.write(batch).await?,
            }
        }
        if (all || self.rejected_rows.is_full())
            && let Some(batch) = self.rejected_rows.finish()?
        {
            self.rejected_sink.write(batch).await?;
        }
        Ok(())
    }
}

fn envelope<'r>(partition: i32, record: &RecordView<'r>) -> Envelope<'r> {
    let (offset, timestamp_ms, headers) =
        (record.offset, record.timestamp, arrays::headers(record.headers()));
    Envelope { partition, offset, timestamp_ms, key: record.key, headers, row_state: None }
}
