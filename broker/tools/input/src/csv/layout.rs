//! Finds the dialect and the beginning of the table in the sample of a CSV file.

use super::CsvOptions;
use super::header::{self, Header};
use super::rows::{Dialect, Quoting, Row, Rows, Spaces};
use super::sample::{End, Sample};

/// Of equally good ones, the last is taken.
const DELIMITERS: [u8; 4] = *b"|,;\t";

#[derive(Debug, Clone, Copy)]
pub(super) struct Layout {
    pub(super) dialect: Dialect,
    /// Whether the user or the sample has ruled out another escape character.
    pub(super) is_quoting_certain: bool,
    /// The lines before this one are a title.
    pub(super) first_line: u64,
    /// A later line that may be the header instead.
    pub(super) rival_line: Option<u64>,
    /// Another delimiter with which all rows match a header.
    pub(super) rival_delimiter: Option<u8>,
}

/// How well a delimiter divides the sample. The fields are compared in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Score {
    is_table: bool,
    /// The rows that match the header, less those that do not.
    balance: isize,
    /// The rows with exactly as many cells as the header.
    exact: usize,
    width: usize,
    matches_all: bool,
}

/// A header with a space after each delimiter shows that a person has typed the file. The search is
/// then repeated, because a quote can follow such a space.
pub(super) fn find(sample: &Sample, options: &CsvOptions) -> Layout {
    let layout = best(sample, options);
    if options.spaces.is_some() || !options.has_header() {
        return layout;
    }
    let mut rows = Rows::new(layout.dialect);
    let is_typed = |row: &Row| row.width > 1 && (1..row.width).all(|at| row.is_padded(at));
    let mut table = sample.lines.iter().skip_while(|line| line.number < layout.first_line);
    match table.find_map(|line| rows.push(line).map(is_typed)) {
        Some(true) => best(sample, &CsvOptions { spaces: Some(Spaces::Trim), ..options.clone() }),
        _ => layout,
    }
}

/// Takes the delimiter with which most rows match a header. Without one, there is one column.
fn best(sample: &Sample, options: &CsvOptions) -> Layout {
    let given = options.delimiter.or(sample.declared);
    let candidates = given.as_ref().map_or(&DELIMITERS[..], std::slice::from_ref);
    let judged = candidates.iter().filter_map(|delimiter| judge(sample, options, *delimiter));
    let mut judged: Vec<_> = judged.collect();
    judged.sort_by_key(|(score, _)| *score);
    match judged.pop() {
        Some((best, layout)) if best.is_table => {
            // Decimal commas divide the rows under a header too, but not the header itself.
            let rival = judged.iter().rfind(|(score, other)| {
                score.matches_all && (other.first_line <= layout.first_line || !best.matches_all)
            });
            Layout { rival_delimiter: rival.map(|(_, other)| other.dialect.delimiter), ..layout }
        }
        best => Layout {
            rival_line: best
                .filter(|(score, _)| score.balance > 1 && options.detects_header())
                .map(|(_, layout)| layout.rival_line.unwrap_or(layout.first_line)),
            ..split(sample, options, given.unwrap_or(b',')).0
        },
    }
}

fn judge(sample: &Sample, options: &CsvOptions, delimiter: u8) -> Option<(Score, Layout)> {
    let (mut layout, rows) = split(sample, options, delimiter);
    let header = if options.detects_header() { header::find(&rows)? } else { Header::default() };
    layout.first_line = rows.get(header.at)?.line;
    layout.rival_line = header.rival.map(|at| rows[at].line);
    let score = |at: usize| {
        let (above, table) = rows.split_at(at);
        let first = &table[0];
        let cells = if options.columns.is_empty() { first.len() } else { options.columns.len() };
        let matches = |row: &&Row| row.len() > 1 && row.width <= cells && !row.has_stray_quote;
        let matching = table.iter().filter(matches).count();
        let titles = above.iter().filter(|row| row.width == 1 && !header::is_comment(row)).count();
        let is_plain = matching == table.len() && header::names_values(first, &table[1..]);
        Score {
            is_table: 2 * matching >= titles + table.len()
                || at == 0 && first.width > 1
                || is_plain && first.follows_blank,
            balance: (2 * matching).cast_signed() - table.len().cast_signed(),
            exact: table.iter().filter(|row| row.len() == cells).count(),
            width: first.width,
            matches_all: matching == table.len(),
        }
    };
    // A doubt about the header must not count against the delimiter.
    Some((header.rival.into_iter().chain([header.at]).map(score).max()?, layout))
}

/// The rows of the whole sample. A backslash escapes quotes only if they are invalid otherwise.
fn split(sample: &Sample, options: &CsvOptions, delimiter: u8) -> (Layout, Vec<Row>) {
    let spaces = options.spaces.unwrap_or(Spaces::Keep);
    let parse = |quoting| {
        let mut reader = Rows::new(Dialect { delimiter, quoting, spaces });
        let rows = reader.push_all(&sample.lines);
        let is_unclosed = sample.end == End::Input && reader.open().is_some();
        let is_valid =
            !is_unclosed && !rows.iter().chain(reader.open()).any(|row| row.has_stray_quote);
        (rows, is_valid)
    };
    let mut quoting = options.quoting.unwrap_or(Quoting::DOUBLED);
    let mut is_quoting_certain = true;
    let (mut rows, is_valid) = parse(quoting);
    if options.quoting.is_none() {
        let (escaped, is_escaped_valid) = parse(Quoting::BACKSLASH);
        is_quoting_certain = is_valid != is_escaped_valid;
        if is_escaped_valid && !is_valid {
            quoting = Quoting::BACKSLASH;
            rows = escaped;
        }
    }
    let dialect = Dialect { delimiter, quoting, spaces };
    (
        Layout {
            dialect,
            is_quoting_certain,
            first_line: 0,
            rival_line: None,
            rival_delimiter: None,
        },
        rows,
    )
}
