//! CSV as spreadsheets and databases save it. Each row under the header becomes a JSON object.
//!
//! ```text
//! sample ──> layout, header ──> columns ──> report
//! lines ──> rows ──> table, numbers ──> Sink
//! ```
//!
//! The layout is decided once, from the sample. A later row that contradicts it is an error.

mod columns;
mod header;
mod layout;
mod numbers;
mod report;
mod rows;
mod sample;
mod table;
mod times;

use anyhow::{Result, bail};

pub use self::columns::CellType;
use self::layout::Layout;
pub use self::numbers::DecimalMark;
pub use self::rows::{Quoting, Spaces};
use self::rows::{Row, Rows};
use self::sample::{End, Sample};
use self::table::{Table, quote_advice};
use crate::lines::{Lines, LoneCr};
use crate::source::Source;
use crate::{Fields, Sink, check_size};

/// What is `None` is detected.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CsvOptions {
    /// An ASCII character.
    pub delimiter: Option<u8>,
    pub quoting: Option<Quoting>,
    pub spaces: Option<Spaces>,
    pub decimal_mark: Option<DecimalMark>,
    /// A cell with this text and without quotes is null.
    pub null: Option<String>,
    /// From 1. The lines before it are left out.
    pub header_line: Option<u64>,
    /// The lines to leave out if there is no `header_line`.
    pub skip_lines: u64,
    pub no_header: bool,
    /// Names for the columns. The file then has no header, unless `header_line` says so.
    pub columns: Vec<String>,
    /// The columns that values leave out. They can still be the key or the timestamp.
    pub ignored: Vec<String>,
    /// The fields of the schema, if there is one.
    pub schema: Vec<(String, CellType)>,
}

impl CsvOptions {
    fn has_header(&self) -> bool {
        self.header_line.is_some() || self.detects_header()
    }

    fn detects_header(&self) -> bool {
        self.header_line.is_none() && !self.no_header && self.columns.is_empty()
    }
}

pub(crate) fn read(
    input: Source<'_>,
    fields: &Fields,
    options: &CsvOptions,
    sink: &mut dyn Sink,
) -> Result<()> {
    let mut lines = Lines::new(input, LoneCr::Ends);
    let sample = Sample::read(&mut lines, options, sink)?;
    let layout = layout::find(&sample, options);
    report::delimiter_doubt(&layout, sink);
    let mut reader = Reader { lines, rows: Rows::new(layout.dialect), layout };
    let mut rows = reader.rows.push_all(&sample.lines);
    rows.retain(|row| row.line >= layout.first_line);
    // This finds a quote that the input leaves open, or a first row that outlasts the sample.
    if sample.end == End::Input || rows.is_empty() {
        rows.extend(reader.next(|row| Ok(row.clone()))?);
    }
    let Some((first, under)) = rows.split_first() else {
        return options
            .header_line
            .map_or(Ok(()), |line| bail!("there is no header in line {line}"));
    };
    let sampled = if options.has_header() { under } else { &rows };
    let mut table = Table::new(layout, first, sampled, fields, options)?;
    sink.note(report::decisions(&table));
    report::header_doubts(&table, &sample, first, under, sink)?;
    table.check_spaces(sampled)?;
    if options.has_header() {
        sink.header(&first.trimmed().collect::<Vec<_>>());
    }
    table.check(first, sink)?;
    // Nothing is written unless the layout holds for the whole sample.
    sampled.iter().try_for_each(|row| table.record(row, sink).map(drop))?;
    for (at, row) in sampled.iter().enumerate() {
        let sent = table.record(row, sink).and_then(|record| sink.record(record));
        if at == 0 && sent.is_err() {
            report::unknown_columns(&table, sink);
        }
        sent?;
    }
    while let Some(record) = reader.next(|row| table.record(row, sink))? {
        sink.record(record)?;
    }
    let is_in_table = |line: &u64| *line > first.line || !options.has_header();
    if let Some(line) = reader.rows.last_empty_line.filter(is_in_table) {
        sink.warn(format!("rows with only empty cells are left out; the last is line {line}"));
    }
    Ok(())
}

/// The rows after the sample.
struct Reader<'a> {
    lines: Lines<'a>,
    rows: Rows,
    layout: Layout,
}

impl Reader<'_> {
    /// Converts the next row. `None` at the end of the input.
    fn next<T>(&mut self, convert: impl FnOnce(&Row) -> Result<T>) -> Result<Option<T>> {
        while let Some(line) = self.lines.next_text()? {
            if let Some(row) = self.rows.push(&line) {
                return convert(row).map(Some);
            }
            if let Some(row) = self.rows.open()
                && let Err(error) = check_size(row.bytes(), row.line)
            {
                bail!("{error}; {}", quote_advice(row, &self.layout));
            }
        }
        let Some(row) = self.rows.open() else { return Ok(None) };
        bail!("line {}: a quote is never closed; {}", row.line, quote_advice(row, &self.layout))
    }
}
