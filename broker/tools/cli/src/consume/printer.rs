//! Selects the records of fetch responses, and prints them as lines.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};

use anyhow::{Context as _, Result, ensure};
use strandline_admin::encoding::number_or_uuid;
use strandline_admin::json_record::{JsonRecord, Uncommitted};
use strandline_admin::reading::BATCH_BYTES_MAX;
use strandline_client::Fetched;
use strandline_protocol::record_batch::RecordView;
use tokio_util::sync::CancellationToken;

use crate::arguments::{Consume, DataFormat};
use crate::output::note;
use crate::progress::Progress;
use crate::record_format::RecordFormat;
use crate::selector::Selector;

/// What is printed of a record.
#[derive(Debug, Clone)]
enum Style {
    Values,
    Verbose,
    Json,
    Format(RecordFormat),
}

/// The newest record of a key in one partition, as it would be printed.
#[derive(Debug)]
struct Newest {
    timestamp: i64,
    offset: i64,
    /// `None` for a tombstone.
    line: Option<Vec<u8>>,
}

/// Prints records as lines.
pub(crate) struct Printer<W> {
    pub(super) out: W,
    topic: String,
    style: Style,
    /// Printing stops before it.
    until_offset: Option<i64>,
    pub(super) selector: Selector,
    /// Number of records that may still be printed.
    pub(super) left: u64,
    progress: Progress,
    /// Once it is cancelled, no further record is printed.
    pub(super) interrupt: CancellationToken,
    /// Whether to say so once if transactions occur, because their outcome is not checked.
    warns_of_transactions: bool,
    /// Whether records that are not committed are printed with a mark instead.
    pub(super) marks_transactions: bool,
    /// With `--current`, records are kept here by partition instead of being printed.
    newest: Option<BTreeMap<i32, Newest>>,
}

/// The result of printing a fetch response.
pub(crate) struct Printed {
    /// Offset after the last printed record.
    pub(crate) next: i64,
    /// Whether `--until-offset` was reached.
    pub(super) is_finished: bool,
    /// Whether the last record was outside the time range of the filter.
    pub(super) has_missed: bool,
}

impl Printer<io::Stdout> {
    /// Prints all records on standard output.
    pub(crate) fn all(format: DataFormat, verbose: bool) -> Self {
        let style = match format {
            DataFormat::Json => Style::Json,
            DataFormat::Text if verbose => Style::Verbose,
            DataFormat::Text => Style::Values,
        };
        let progress = Progress::new(io::stdout().is_terminal());
        Self { style, progress, ..Self::plain(io::stdout(), u64::MAX) }
    }

    pub(super) fn new(arguments: &Consume) -> Result<Self> {
        let all = Self::all(arguments.output, arguments.verbose);
        let mut filter = arguments.filter.build()?;
        filter.times = arguments.times();
        let is_unspecified = arguments.isolation.is_none() && !arguments.current;
        let marks_transactions = is_unspecified && arguments.output == DataFormat::Json;
        Ok(Self {
            topic: arguments.topic.clone(),
            style: arguments.format.clone().map_or_else(|| all.style.clone(), Style::Format),
            until_offset: arguments.until_offset,
            selector: Selector::new(filter, arguments.decode),
            left: arguments.max_records.unwrap_or(u64::MAX),
            warns_of_transactions: is_unspecified && !marks_transactions,
            marks_transactions,
            newest: arguments.current.then(BTreeMap::new),
            ..all
        })
    }
}

impl<W: io::Write> Printer<W> {
    /// Prints the values of at most `left` records.
    pub(super) fn plain(out: W, left: u64) -> Self {
        Self {
            out,
            topic: String::new(),
            style: Style::Values,
            until_offset: None,
            selector: Selector::default(),
            left,
            progress: Progress::new(true),
            interrupt: CancellationToken::new(),
            warns_of_transactions: false,
            marks_transactions: false,
            newest: None,
        }
    }

    /// Stops before this offset from now on.
    pub(super) fn stop_at(&mut self, offset: Option<i64>) {
        self.until_offset = offset;
    }

    /// With `--current`, whether a record or tombstone of the key was found in a partition.
    pub(super) fn has_newest(&self, partition: i32) -> bool {
        self.newest.as_ref().is_some_and(|newest| newest.contains_key(&partition))
    }

    /// With `--current`, the latest timestamp among the records that were found.
    pub(super) fn newest_timestamp(&self) -> Option<i64> {
        self.newest.as_ref()?.values().map(|record| record.timestamp).max()
    }

    /// Prints records from `from` on, except those that the response names as aborted.
    pub(crate) async fn print(
        &mut self,
        partition: i32,
        from: i64,
        fetched: &Fetched,
    ) -> Result<Printed> {
        self.print_marked(partition, from, fetched, None).await
    }

    /// The same with a mark for the records of all transactions that are not known to be aborted.
    pub(super) async fn print_marked(
        &mut self,
        partition: i32,
        from: i64,
        fetched: &Fetched,
        mark: Option<Uncommitted>,
    ) -> Result<Printed> {
        let mut out = io::BufWriter::new(&mut self.out);
        let (mut next, mut has_missed) = (from, false);
        for (batch, is_aborted) in fetched.batches()? {
            let attributes = batch.header().attributes;
            next = next.max(batch.header().end_offset());
            if attributes.is_control() || (is_aborted && !self.marks_transactions) {
                continue;
            }
            let mark = if is_aborted { Some(Uncommitted::Aborted) } else { mark };
            let mark = mark.filter(|_| attributes.is_transactional());
            if attributes.is_transactional() && std::mem::take(&mut self.warns_of_transactions) {
                note(format!(
                    "{} has transactions, and records of aborted ones are printed too; to leave them \
                     out, add --isolation read_committed",
                    self.topic
                ));
            }
            for record in &batch.records(BATCH_BYTES_MAX)? {
                let record = record?;
                if record.offset < from {
                    continue;
                }
                let is_finished = self.until_offset.is_some_and(|until| record.offset >= until);
                if is_finished || self.left == 0 || self.interrupt.is_cancelled() {
                    out.flush()?;
                    return Ok(Printed { next: record.offset, is_finished, has_missed });
                }
                has_missed = !self.selector.filter.includes_time(record.timestamp);
                if has_missed {
                    continue;
                }
                let Some([key, value]) = self.selector.select(partition, &record).await? else {
                    continue;
                };
                let record = record.showing(key.as_deref(), value.as_deref());
                self.left -= 1;
                self.progress.add(1);
                // JSON output must give the same bytes when it is produced again.
                let guesses = self.selector.shows_decoded && !matches!(self.style, Style::Json);
                let [key, value] = [record.key, record.value]
                    .map(|bytes| number_or_uuid(bytes.filter(|_| guesses)?));
                let record = record.showing(key.as_deref(), value.as_deref());
                let Some(newest) = &mut self.newest else {
                    self.style.print(&mut out, (&self.topic, partition), &record, mark)?;
                    continue;
                };
                let mut line = Vec::new();
                self.style.print(&mut line, (&self.topic, partition), &record, mark)?;
                let (timestamp, offset, line) =
                    (record.timestamp, record.offset, record.value.map(|_| line));
                newest.insert(partition, Newest { timestamp, offset, line });
            }
        }
        out.flush()?;
        let is_finished = self.until_offset.is_some_and(|offset| next >= offset);
        Ok(Printed { next, is_finished, has_missed })
    }

    /// Prints what was kept for the end, and fails if something could not be printed.
    pub(super) fn finish(&mut self) -> Result<()> {
        if let Some(newest) = self.newest.take() {
            let newest = newest.into_iter().max_by_key(|(_, record)| record.timestamp);
            let (partition, Newest { offset, line, .. }) =
                newest.context("there is no committed record with this key")?;
            ensure!(
                line.is_some(),
                "the key was deleted at offset {offset} of partition {partition}"
            );
            self.out.write_all(&line.unwrap_or_default())?;
        }
        self.selector.finish()
    }
}

impl Style {
    fn print(
        &self,
        out: &mut impl io::Write,
        (topic, partition): (&str, i32),
        record: &RecordView<'_>,
        transaction: Option<Uncommitted>,
    ) -> io::Result<()> {
        match self {
            Self::Values => print_value(out, record),
            Self::Verbose => print_verbose(out, partition, record),
            Self::Json => {
                serde_json::to_writer(
                    &mut *out,
                    &JsonRecord { transaction, ..JsonRecord::new(partition, record) },
                )?;
                out.write_all(b"\n")
            }
            Self::Format(format) => format.print(out, topic, partition, record),
        }
    }
}

fn print_value(out: &mut impl io::Write, record: &RecordView<'_>) -> io::Result<()> {
    out.write_all(record.value.unwrap_or_default())?;
    out.write_all(b"\n")
}

fn print_verbose(
    out: &mut impl io::Write,
    partition: i32,
    record: &RecordView<'_>,
) -> io::Result<()> {
    write!(out, "{partition} {} {} ", record.offset, record.timestamp)?;
    for (key, value) in record.headers() {
        out.write_all(key)?;
        out.write_all(b"=")?;
        out.write_all(value.unwrap_or(b"null"))?;
        out.write_all(b" ")?;
    }
    out.write_all(record.key.unwrap_or(b"null"))?;
    out.write_all(b" ")?;
    out.write_all(record.value.unwrap_or(b"null"))?;
    out.write_all(b"\n")
}

#[cfg(test)]
pub(super) mod tests {
    use strandline_protocol::codec::Records;
    use strandline_protocol::compression::Codec;
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    pub(in crate::consume) fn printer(left: u64) -> Printer<Vec<u8>> {
        Printer::plain(Vec::new(), left)
    }

    pub(in crate::consume) fn three_records(base_offset: i64) -> Fetched {
        let mut batch = RecordBatchBuilder::new(Codec::None).base_offset(base_offset);
        for value in [b"a", b"b", b"c"] {
            batch.append(0, None, Some(value), &[]).unwrap();
        }
        Records::from(batch.build().unwrap()).into()
    }

    #[tokio::test]
    async fn next_offset_is_that_of_the_first_record_not_printed() {
        for (left, text, next) in [(1, "b\n", 12), (2, "b\nc\n", 13), (9, "b\nc\n", 13)] {
            let mut printer = printer(left);
            let after = printer.print(0, 11, &three_records(10)).await.unwrap().next;
            assert_eq!(String::from_utf8(printer.out).unwrap(), text);
            assert_eq!(after, next);
        }
    }

    #[tokio::test]
    async fn a_partition_ends_at_the_first_record_that_is_not_wanted() {
        for (until, text, is_finished) in
            [(11, "a\n", true), (13, "a\nb\nc\n", true), (14, "a\nb\nc\n", false)]
        {
            let mut printer = Printer { until_offset: Some(until), ..printer(9) };
            let printed = printer.print(0, 10, &three_records(10)).await.unwrap();
            assert_eq!(String::from_utf8(printer.out).unwrap(), text);
            assert_eq!(printed.is_finished, is_finished, "{until}");
        }
    }

    #[tokio::test]
    async fn an_interrupt_leaves_the_rest_of_a_response_for_the_next_reader() {
        let mut printer = printer(9);
        printer.interrupt.cancel();
        assert_eq!(printer.print(0, 11, &three_records(10)).await.unwrap().next, 11);
        assert!(printer.out.is_empty());
    }
}
