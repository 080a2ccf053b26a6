//! CSV as spreadsheets save it. Each row under the header becomes a JSON object.

mod columns;
mod layout;
mod rows;

use anyhow::{Context as _, Result, bail};

pub use self::columns::CellType;
use self::columns::{Columns, named};
use self::layout::Layout;
use self::rows::Rows;
use crate::lines::{Lines, LoneCr};
use crate::source::{Source, as_text};
use crate::{Fields, Sink, check_size};

/// How much of the beginning the layout is taken from.
const SAMPLE_LINES: usize = 200;
const SAMPLE_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Default)]
pub struct CsvOptions {
    pub delimiter: Option<u8>,
    /// From 1. The lines before it are left out.
    pub header_line: Option<u64>,
    /// The fields of the schema, if there is one.
    pub schema: Vec<(String, CellType)>,
}

struct Table<'a> {
    layout: Layout,
    rows: Rows,
    /// `None` before the header.
    columns: Option<Columns>,
    fields: Fields,
    options: &'a CsvOptions,
    has_title: bool,
    has_short_row: bool,
}

pub(crate) fn read(
    input: Source<'_>,
    fields: &Fields,
    options: &CsvOptions,
    sink: &mut dyn Sink,
) -> Result<()> {
    let (mut lines, mut sample, mut bytes) = (Lines::new(input, LoneCr::Ends), Vec::new(), 0);
    while sample.len() < SAMPLE_LINES
        && bytes < SAMPLE_BYTES
        && let Some((line, number)) = lines.next()?
    {
        bytes += line.len();
        sample.push(as_text(line, number)?.to_owned());
    }
    let layout = layout::find(&sample, options);
    let mut table = Table {
        layout,
        rows: Rows::new(layout.delimiter),
        columns: None,
        fields: fields.clone(),
        options,
        has_title: false,
        has_short_row: false,
    };
    for (line, number) in sample.iter().zip(1..) {
        table.push(line, number, sink)?;
    }
    while let Some((line, number)) = lines.next()? {
        table.push(as_text(line, number)?, number, sink)?;
    }
    match (table.rows.open(), options.header_line) {
        (Some((line, _)), _) => bail!("line {line}: a quote is never closed"),
        (_, Some(line)) if table.columns.is_none() => bail!("there is no header in line {line}"),
        _ => Ok(()),
    }
}

impl Table<'_> {
    fn push(&mut self, line: &str, number: u64, sink: &mut dyn Sink) -> Result<()> {
        if number < self.layout.header_line {
            self.has_title |=
                layout::declared(line).is_none() && line.contains(char::is_alphanumeric);
            return Ok(());
        }
        let Some(row) = self.rows.push(line, number) else {
            return self.rows.open().map_or(Ok(()), |(line, bytes)| check_size(bytes, line));
        };
        let Some(columns) = &self.columns else {
            let columns = Columns::new(&row, &self.options.schema, self.layout.delimiter)?;
            return self.begin(columns, sink);
        };
        if row.cells.len() < columns.width && !std::mem::replace(&mut self.has_short_row, true) {
            sink.warn(format!(
                "line {} has fewer cells than the header; the others are empty",
                row.line
            ));
        }
        sink.record(self.fields.record(&columns.object(&row)?, row.line)?)
    }

    fn begin(&mut self, columns: Columns, sink: &mut dyn Sink) -> Result<()> {
        if self.has_title && self.options.header_line.is_none() {
            sink.warn(format!(
                "the text above line {} is left out as a title, and the columns are {}; \
                 --header-line names another header",
                columns.line,
                columns.names()
            ));
        }
        let is_number = |(name, _): &(String, _)| {
            name.starts_with(|c: char| c.is_ascii_digit()) && name.parse::<f64>().is_ok()
        };
        if self.options.header_line.is_none() && columns.columns.iter().any(is_number) {
            sink.warn(format!("line {} is taken as the header, although it has numbers: {}; if it is a row, put a header above it", columns.line, columns.names()));
        }
        for name in [&mut self.fields.key, &mut self.fields.timestamp].into_iter().flatten() {
            let found = named(&columns.columns, name).with_context(|| {
                format!("line {}: no column `{name}` among {}", columns.line, columns.names())
            })?;
            name.clone_from(&found.0);
        }
        self.columns = Some(columns);
        Ok(())
    }
}
