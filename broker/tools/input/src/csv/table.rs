//! Turns the rows under the header into records, and refuses those that contradict the layout.

use std::borrow::Cow;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::value::RawValue;

use super::columns::{CellType, Columns};
use super::layout::Layout;
use super::numbers::{Numbers, to_integer};
use super::rows::{Quoting, Row, Spaces};
use super::{CsvOptions, times};
use crate::doubts::{Doubt, Doubts};
use crate::{Fields, Record, Sink};

/// As PostgreSQL and spreadsheets write them.
const TRUE: [&str; 6] = ["true", "t", "yes", "y", "1", "wahr"];
const FALSE: [&str; 6] = ["false", "f", "no", "n", "0", "falsch"];

pub(super) struct Table<'a> {
    pub(super) layout: Layout,
    pub(super) columns: Columns,
    pub(super) numbers: Numbers,
    pub(super) options: &'a CsvOptions,
    fields: &'a Fields,
    key_column: Option<usize>,
    timestamp_column: Option<usize>,
    /// The size of the last value, which the next one probably has too.
    value_bytes: usize,
    doubts: Doubts,
}

impl<'a> Table<'a> {
    /// `first` is the header, or else the first of the sample's `records`.
    pub(super) fn new(
        layout: Layout,
        first: &Row,
        records: &[Row],
        fields: &'a Fields,
        options: &'a CsvOptions,
    ) -> Result<Self> {
        check_quotes(first, &layout)?;
        let columns = Columns::new(first, options)?;
        let mut numbers =
            Numbers::new(options.decimal_mark, layout.dialect.delimiter, columns.all.len());
        for (at, column) in columns.all.iter().enumerate() {
            if matches!(column.kind, Some(CellType::Number | CellType::Integer))
                && !column.is_ignored
            {
                records.iter().for_each(|row| numbers.observe(at, row.cell(at).trim()));
            }
        }
        let find = |name| columns.find(name, first.line);
        Ok(Self {
            key_column: fields.key.as_deref().map(find).transpose()?,
            timestamp_column: fields.timestamp.as_deref().map(find).transpose()?,
            layout: Layout { first_line: first.line, ..layout },
            columns,
            numbers,
            options,
            fields,
            value_bytes: 0,
            doubts: Doubts::default(),
        })
    }

    /// Whether the user has named one of the columns in a flag, or the schema has them all.
    pub(super) fn has_expected_names(&self) -> bool {
        self.key_column.or(self.timestamp_column).is_some()
            || !self.options.ignored.is_empty()
            || self.columns.all[..self.columns.width].iter().all(|column| column.kind.is_some())
    }

    /// Refuses a column of text in which most cells begin with a space, unless the header or the
    /// user has said what such spaces mean. Numbers and dates are trimmed anyway.
    pub(super) fn check_spaces(&self, records: &[Row]) -> Result<()> {
        if self.options.spaces.is_some() || self.layout.dialect.spaces == Spaces::Trim {
            return Ok(());
        }
        for (at, column) in self.columns.all.iter().enumerate().skip(1) {
            let is_text = column.kind.is_none_or(|kind| {
                matches!(kind, CellType::Text | CellType::OptionalText | CellType::Symbol)
            });
            let is_used = !column.is_ignored || self.key_column == Some(at);
            let filled = records.iter().filter(|row| !row.cell(at).trim().is_empty());
            let mut padded = filled.clone().filter(|row| row.is_padded(at));
            if is_text
                && is_used
                && 2 * padded.clone().count() > filled.count()
                && let Some(row) = padded.next()
            {
                bail!(
                    "line {}: the cells of `{}` begin with a space; pass --spaces trim to leave out \
                     the spaces around cells, or --spaces keep if they belong to the text",
                    row.line,
                    column.name
                );
            }
        }
        Ok(())
    }

    /// `sink` gets only the warnings.
    pub(super) fn record(&mut self, row: &Row, sink: &mut dyn Sink) -> Result<Record<'static>> {
        self.check(row, sink)?;
        let mut json = Vec::with_capacity(self.value_bytes + 32);
        json.push(b'{');
        for at in 0..self.columns.width.max(row.width) {
            let column = &self.columns.all[at];
            if !column.is_ignored {
                if json.len() > 1 {
                    json.push(b',');
                }
                json.extend_from_slice(column.label.as_bytes());
                self.write_cell(row, at, &mut json, sink)?;
            }
        }
        json.push(b'}');
        self.value_bytes = json.len();
        let Self { fields, key_column, timestamp_column, .. } = *self;
        let mut cell = |at| {
            let mut json = Vec::new();
            self.write_cell(row, at, &mut json, sink)?;
            anyhow::Ok(String::from_utf8(json)?)
        };
        let key = key_column.map(&mut cell).transpose()?;
        let timestamp = timestamp_column.map(&mut cell).transpose()?;
        fields.assemble(
            json.into(),
            key.as_deref(),
            timestamp.as_deref(),
            row.line,
            &mut self.doubts,
            sink,
        )
    }

    /// Rejects a row with misplaced quotes or too many cells.
    pub(super) fn check(&mut self, row: &Row, sink: &mut dyn Sink) -> Result<()> {
        let Row { line, width, .. } = *row;
        check_quotes(row, &self.layout)?;
        if row.has_backslash && !self.layout.is_quoting_certain {
            self.doubts.warn(
                Doubt::QuotedBackslash,
                sink,
                format_args!(
                    "line {line}: backslashes within quotes are kept; if they escape the next \
                 character, as in files of Spark, pass --escape '\\'"
                ),
            );
        }
        if self.options.quoting.is_none() && row.may_be_several(self.layout.dialect.delimiter) {
            self.doubts.warn(
                Doubt::MergedRows,
                sink,
                format_args!(
                    "line {line}: quotes join several lines into one record, although they look \
                     like rows; if quotes are ordinary text, pass --no-quotes"
                ),
            );
        }
        self.warn_of_escapes(row, sink);
        let count = self.columns.all.len();
        if width > count {
            let first = self.layout.first_line;
            let (origin, flags) = match self.options.columns.is_empty() {
                false => ("--columns".to_owned(), "--skip-lines"),
                true if self.options.no_header => (format!("line {first}"), "--skip-lines"),
                true => (format!("the header in line {first}"), "--header-line, --columns"),
            };
            bail!(
                "line {line} has {width} cells, but {origin} has {count}; see {flags} and --delimiter"
            );
        }
        if row.len() < self.columns.width {
            self.doubts.warn(Doubt::ShortRow, sink, format_args!("line {line} has fewer cells than there are columns, so the others are empty; see \
                 --delimiter and --header-line"
            ));
        }
        Ok(())
    }

    fn warn_of_escapes(&mut self, row: &Row, sink: &mut dyn Sink) {
        let line = row.line;
        for at in row.cells_with_backslash() {
            let cell = row.cell(at);
            if cell == r"\N" && !row.is_quoted(at) && self.options.null.is_none() {
                self.doubts.warn(
                    Doubt::NullMarker,
                    sink,
                    format_args!(r"line {line}: `\N` is text; if it means null, pass --null '\N'"),
                );
            } else if has_only_escapes(cell) {
                self.doubts.warn(
                    Doubt::Escape,
                    sink,
                    format_args!(
                        "line {line}: backslashes stay in the cell; if they are escapes, as MySQL \
                         and PostgreSQL's text format write them, export the table as plain CSV"
                    ),
                );
            }
        }
    }

    fn write_cell(
        &mut self,
        row: &Row,
        at: usize,
        json: &mut Vec<u8>,
        sink: &mut dyn Sink,
    ) -> Result<()> {
        let typed = self.typed(row, at, sink);
        match typed
            .with_context(|| format!("line {}, column `{}`", row.line, self.columns.all[at].name))?
        {
            Some(typed) => json.extend_from_slice(typed.as_bytes()),
            None => serde_json::to_writer(json, row.cell(at))?,
        }
        Ok(())
    }

    /// `None` if the cell stays text. If the schema refuses that, it says what it expects.
    fn typed<'r>(
        &mut self,
        row: &'r Row,
        at: usize,
        sink: &mut dyn Sink,
    ) -> Result<Option<Cow<'r, str>>> {
        let line = row.line;
        let column = &self.columns.all[at];
        let name = &column.name;
        let is_bare = |text: &str| row.cell(at) == text && !row.is_quoted(at);
        if self.options.null.as_deref().is_some_and(is_bare) {
            return Ok(Some("null".into()));
        }
        let Some(kind) = column.kind.filter(|kind| *kind != CellType::Text) else {
            return Ok(None);
        };
        let cell = row.cell(at).trim();
        let is = |word: &str| word.eq_ignore_ascii_case(cell);
        let typed =
            match kind {
                CellType::OptionalText => {
                    if self.options.null.is_none() && is_bare("") {
                        self.doubts.warn(Doubt::EmptyText, sink, format_args!(
"line {line}: the empty cell in `{name}` is an empty string; if such \
                             cells mean null, as in files of PostgreSQL, pass --null ''"));
                    }
                    return Ok(None);
                }
                _ if cell.is_empty() => Some("null".into()),
                CellType::Symbol => return Ok(None),
                CellType::Number => self.numbers.read(at, cell, line, sink)?,
                CellType::Integer => {
                    let json = self.numbers.read(at, cell, line, sink)?;
                    json.map(|json| to_integer(json, self.options.decimal_mark)).transpose()?
                }
                CellType::Boolean if TRUE.into_iter().any(is) => Some("true".into()),
                CellType::Boolean if FALSE.into_iter().any(is) => Some("false".into()),
                CellType::Boolean if is("null") => Some("null".into()),
                CellType::Date | CellType::Timestamp { .. } => {
                    if let Some(iso) = times::to_iso(row.cell(at), kind, self.fields.date_order)? {
                        return Ok(Some(serde_json::to_string(&iso)?.into()));
                    }
                    if let Some(doubt) = times::doubt(cell, kind) {
                        self.doubts.warn(
                            Doubt::TimeNumber(at),
                            sink,
                            format_args!(
                                "line {line}: `{cell}` in `{name}` counts from 1970, but {doubt}"
                            ),
                        );
                    }
                    None
                }
                _ => None,
            };
        Ok(typed.or_else(|| serde_json::from_str::<&RawValue>(cell).is_ok().then(|| cell.into())))
    }
}

/// Whether each backslash begins an escape of MySQL. In most paths of Windows, some do not.
fn has_only_escapes(cell: &str) -> bool {
    let mut bytes = cell.bytes();
    while bytes.any(|byte| byte == b'\\') {
        // At the end of a cell, it may escape the delimiter or the line break.
        if bytes.next().is_some_and(|next| !b"0bnrtZ\\\t\r\n".contains(&next)) {
            return false;
        }
    }
    true
}

fn check_quotes(row: &Row, layout: &Layout) -> Result<()> {
    ensure!(
        !row.has_stray_quote,
        "line {}: text follows a closing quote; {}",
        row.line,
        quote_advice(row, layout)
    );
    Ok(())
}

/// What to do about a row whose quotes are invalid.
pub(super) fn quote_advice(row: &Row, layout: &Layout) -> &'static str {
    if layout.dialect.quoting != Quoting::DOUBLED {
        "if the quotes within cells are doubled, pass --escape '\"'"
    } else if row.has_backslash {
        "if a backslash escapes quotes, as in files of Spark, pass --escape '\\'"
    } else {
        "quote the whole cell and double the quotes in it, or pass --no-quotes if quotes are \
         ordinary text; see also --delimiter and --escape"
    }
}
