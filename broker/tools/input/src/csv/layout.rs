//! Finds the delimiter and the header row in the first lines of a CSV file.

use super::CsvOptions;
use super::rows::{Row, Rows};

/// Of equally good ones, the last is taken.
const DELIMITERS: [u8; 4] = [b'|', b',', b';', b'\t'];

#[derive(Debug, Clone, Copy)]
pub(super) struct Layout {
    pub(super) delimiter: u8,
    pub(super) header_line: u64,
}

/// The delimiter that Excel's first line `sep=;` names.
pub(super) fn declared(line: &str) -> Option<u8> {
    match line.trim_matches('"').as_bytes() {
        [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', delimiter] => Some(*delimiter),
        _ => None,
    }
}

/// Takes the delimiter with which most rows fit under a header. Without one, there is one column.
pub(super) fn find(lines: &[String], options: &CsvOptions) -> Layout {
    let declared = lines.first().and_then(|line| declared(line));
    let first_line = options.header_line.unwrap_or_else(|| 1 + u64::from(declared.is_some()));
    let given = options.delimiter.or(declared);
    let judge = |delimiter| {
        let mut reader = Rows::new(delimiter);
        let lines = lines.iter().zip(1..).filter(|(_, number)| *number >= first_line);
        let rows: Vec<Row> = lines.filter_map(|(line, at)| reader.push(line, at)).collect();
        // A title has only a first cell.
        let is_title = |row: &&Row| options.header_line.is_none() && row.width() == 1;
        let table = &rows[rows.iter().take_while(is_title).count()..];
        let header = table.first()?;
        let fits = |row: &&Row| row.cells.len() > 1 && row.width() <= header.cells.len();
        let fitting = table.iter().filter(fits).count();
        let exact = table.iter().filter(|row| row.cells.len() == header.cells.len()).count();
        let layout = Layout { delimiter, header_line: header.line };
        (2 * fitting >= rows.len() || header.line == rows[0].line && header.width() > 1)
            .then_some(((fitting, exact, header.width()), layout))
    };
    let candidates = given.as_ref().map_or(&DELIMITERS[..], std::slice::from_ref);
    let best = candidates.iter().copied().filter_map(judge).max_by_key(|(score, _)| *score);
    let one_column = Layout { delimiter: given.unwrap_or(b','), header_line: first_line };
    best.map_or(one_column, |(_, layout)| layout)
}
