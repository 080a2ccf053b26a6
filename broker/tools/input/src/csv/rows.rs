//! Joins lines into the rows of a CSV file.

use csv_core::{ReadFieldResult, Reader, ReaderBuilder, Terminator};

#[derive(Debug, Default, Clone)]
pub(super) struct Row {
    /// Where it begins.
    pub(super) line: u64,
    pub(super) cells: Vec<String>,
    /// Whether text follows the closing quote of a cell, whose quotes the reader has then dropped.
    pub(super) has_stray_quote: bool,
}

impl Row {
    /// The cells up to the last one that is not blank. Spreadsheets pad rows to one width.
    pub(super) fn width(&self) -> usize {
        self.cells.iter().rposition(|cell| !cell.trim().is_empty()).map_or(0, |last| last + 1)
    }
}

pub(super) struct Rows {
    reader: Box<Reader>,
    /// A row with a quoted cell that goes on in the next line.
    open: Option<Row>,
    open_bytes: usize,
    cell: Vec<u8>,
    /// The first and the last byte of the cell as it is written.
    ends: Option<(u8, u8)>,
}

impl Rows {
    pub(super) fn new(delimiter: u8) -> Self {
        let reader =
            ReaderBuilder::new().delimiter(delimiter).terminator(Terminator::Any(b'\n')).build();
        Self { reader: Box::new(reader), open: None, open_bytes: 0, cell: Vec::new(), ends: None }
    }

    /// The line in which the unfinished row begins, and its size so far.
    pub(super) fn open(&self) -> Option<(u64, usize)> {
        self.open.as_ref().map(|row| (row.line, self.open_bytes))
    }

    /// Takes a line without its end. Returns the row that it completes, unless that is blank.
    pub(super) fn push(&mut self, line: &str, number: u64) -> Option<Row> {
        if line.is_empty() && self.open.is_none() {
            return None;
        }
        let row = self.open.get_or_insert_with(|| Row { line: number, ..Row::default() });
        self.open_bytes += line.len() + 1;
        let mut output = [0; 256];
        for mut input in [line.as_bytes(), b"\n"] {
            while !input.is_empty() {
                let (result, read, written) = self.reader.read_field(input, &mut output);
                self.cell.extend_from_slice(&output[..written]);
                let own =
                    &input[..read - usize::from(matches!(result, ReadFieldResult::Field { .. }))];
                if let Some((first, last)) = own.first().zip(own.last()) {
                    self.ends = Some((self.ends.map_or(*first, |(first, _)| first), *last));
                }
                input = &input[read..];
                if let ReadFieldResult::Field { record_end } = result {
                    row.has_stray_quote |= self
                        .ends
                        .take()
                        .is_some_and(|(first, last)| first == b'"' && !matches!(last, b'"' | b' '));
                    row.cells.push(String::from_utf8_lossy(&self.cell).into_owned());
                    self.cell.clear();
                    if record_end {
                        self.open_bytes = 0;
                        return self.open.take().filter(|row| row.width() > 0);
                    }
                }
            }
        }
        None
    }
}
