//! Tells the header of a table from the titles above it and the records under it.
//!
//! The header is the first row with several cells, unless two independent signs point to a later
//! one. With one sign, the later row is only suggested, because the rows above it may be records.

use super::numbers::is_number;
use super::rows::Row;
use crate::dates::is_date;

/// The most rows above a header that have several cells and are no comments.
const PREAMBLE_ROWS_MAX: usize = 20;

/// What programs write for a missing value.
const MISSING: [&str; 8] = ["", "-", "?", "na", "n/a", "nan", "null", "\\n"];

/// Indexes of rows.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Header {
    pub(super) at: usize,
    /// A later row that may be the header instead.
    pub(super) rival: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Strong,
    /// It has more names than any row above it.
    Wider,
    Weak,
}

/// `None` if no row has several cells.
pub(super) fn find(rows: &[Row]) -> Option<Header> {
    let first = rows.iter().position(|row| row.width > 1)?;
    let later = (first + 1..rows.len()).filter(|at| rows[*at].width > 1 && !is_comment(&rows[*at]));
    let weigh = |at| Some((evidence(&rows[first..at], &rows[at], &rows[at + 1..])?, at));
    Some(match later.take(PREAMBLE_ROWS_MAX).filter_map(weigh).min() {
        Some((Evidence::Strong, at)) => Header { at, rival: None },
        other => Header { at: first, rival: other.map(|(_, at)| at) },
    })
}

/// How much speaks for `row` as the header, although rows with several cells are `above` it.
fn evidence(above: &[Row], row: &Row, under: &[Row]) -> Option<Evidence> {
    let previous = above.last()?;
    let next = under.first()?;
    // Statistical offices have a column for each year.
    let is_year = |cell: &str| matches!(cell.parse(), Ok(1_800..=2_200_u16));
    let has_years = row.trimmed().filter(|cell| is_year(cell)).count() > 1;
    let is_name = |cell| !is_value(cell) || has_years && is_year(cell);
    if !row.trimmed().all(is_name) || filled(row) < row.width || next.width > row.len() {
        return None;
    }
    // NumPy writes the header as the last comment.
    let is_remark = |it: &Row| is_comment(it) && (it.line < previous.line || it.len() != row.len());
    let is_wider = above.iter().all(|it| is_remark(it) || filled(it) < row.width);
    let is_apart =
        row.follows_blank && !next.follows_blank || above.len() > 1 && is_remark(previous);
    let is_typed = names_values(row, under);
    let is_under_prose = 2 * above.iter().filter(|it| it.len() == 1).count() > above.len();
    let is_under_table =
        above.len() > 2 && !is_comment(previous) && names_values(&above[0], &above[1..]);
    if !is_under_table && (is_wider && (is_apart || is_typed) || is_under_prose && is_typed) {
        Some(Evidence::Strong)
    } else if is_wider {
        Some(Evidence::Wider)
    } else {
        (is_typed || is_apart).then_some(Evidence::Weak)
    }
}

/// Whether `row` has text above a column of numbers or dates.
pub(super) fn names_values(row: &Row, under: &[Row]) -> bool {
    row.trimmed().enumerate().any(|(at, name)| {
        let cells = under.iter().map(|row| row.cell(at).trim());
        let mut cells = cells.filter(|cell| !is_missing(cell)).peekable();
        !is_missing(name) && !is_value(name) && cells.peek().is_some() && cells.all(is_value)
    })
}

/// Whether `row` has a number, a date, or a cell that occurs again in its column.
pub(super) fn resembles_record(row: &Row, under: &[Row]) -> bool {
    let recurs = |(at, cell): (usize, &str)| {
        !cell.is_empty() && under.iter().any(|row| row.cell(at).trim() == cell)
    };
    row.trimmed().any(is_value)
        || !names_values(row, under) && row.trimmed().enumerate().any(recurs)
}

pub(super) fn is_comment(row: &Row) -> bool {
    row.cell(0).starts_with('#')
}

/// The cells that are not blank. The first always counts, because pandas and R leave it unnamed.
pub(super) fn filled(row: &Row) -> usize {
    1 + row.trimmed().skip(1).filter(|cell| !cell.is_empty()).count()
}

fn is_value(cell: &str) -> bool {
    is_number(cell) || is_date(cell)
}

fn is_missing(cell: &str) -> bool {
    MISSING.iter().any(|word| word.eq_ignore_ascii_case(cell))
}
