//! Joins lines into the rows of a CSV file.
//!
//! The `csv` crates repair misplaced quotes without reporting them. Here they must be reported,
//! because they show that a file has another dialect.

use crate::lines::Line;

/// How a quoted cell holds a quote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quoting {
    /// The quote follows this ASCII character. In RFC 4180, that is another quote.
    Escape(u8),
    /// No cell is quoted, and quotes are ordinary text.
    Off,
}

impl Quoting {
    pub(super) const DOUBLED: Self = Self::Escape(b'"');
    pub(super) const BACKSLASH: Self = Self::Escape(b'\\');
}

/// What happens to the spaces around a cell. Those within its quotes always stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spaces {
    /// They belong to the cell, as in RFC 4180.
    Keep,
    /// They are left out, as people mean them who type `a, b`.
    Trim,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Dialect {
    /// An ASCII character.
    pub(super) delimiter: u8,
    pub(super) quoting: Quoting,
    pub(super) spaces: Spaces,
}

#[derive(Debug, Default, Clone)]
pub(super) struct Row {
    /// Where it begins.
    pub(super) line: u64,
    /// All cells, and where each of them ends.
    text: String,
    ends: Vec<usize>,
    /// The indexes of the quoted cells, in order.
    quoted: Vec<usize>,
    is_multiline: bool,
    /// The cells up to the last one that is not blank. Spreadsheets pad rows to one width.
    pub(super) width: usize,
    pub(super) follows_blank: bool,
    /// Whether text follows the closing quote of a cell.
    pub(super) has_stray_quote: bool,
    /// Whether a quoted cell has `\"` or `\\`, and the backslash was read as text.
    pub(super) has_backslash: bool,
}

impl Row {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.text.len() + self.ends.len()
    }

    /// Cells that a short row lacks are empty.
    pub(super) fn cell(&self, at: usize) -> &str {
        let Some(end) = self.ends.get(at) else { return "" };
        &self.text[at.checked_sub(1).map_or(0, |before| self.ends[before])..*end]
    }

    /// The cells within its width, without white space around them.
    pub(super) fn trimmed(&self) -> impl Iterator<Item = &str> {
        (0..self.width).map(|at| self.cell(at).trim())
    }

    pub(super) fn is_quoted(&self, at: usize) -> bool {
        self.quoted.binary_search(&at).is_ok()
    }

    /// Whether a space that no quote protects begins the cell.
    pub(super) fn is_padded(&self, at: usize) -> bool {
        self.cell(at).starts_with(' ') && !self.is_quoted(at)
    }

    pub(super) fn cells_with_backslash(&self) -> impl Iterator<Item = usize> {
        let count = memchr::memchr(b'\\', self.text.as_bytes()).map_or(0, |_| self.len());
        (0..count).filter(|at| self.cell(*at).contains('\\'))
    }

    /// Whether the first and the last line of a cell would be complete rows without its quotes.
    pub(super) fn may_be_several(&self, delimiter: u8) -> bool {
        let delimiters = |line: &str| line.matches(char::from(delimiter)).count();
        self.is_multiline
            && self.quoted.iter().any(|at| {
                let mut lines = self.cell(*at).split(['\r', '\n']).map(delimiters);
                lines.next() == Some(self.len() - 1 - at) && lines.next_back() == Some(*at)
            })
    }

    /// Adds quoted text to the current cell. Returns what follows the closing quote, if there is one.
    fn push_quoted<'a>(&mut self, mut rest: &'a str, escape: u8) -> Option<&'a str> {
        while let Some(at) = memchr::memchr3(b'"', b'\\', escape, rest.as_bytes()) {
            let found = rest.as_bytes()[at];
            self.text.push_str(&rest[..at]);
            rest = &rest[at + 1..];
            match rest.bytes().next() {
                Some(next) if found == escape && (next == b'"' || next == escape) => {
                    self.text.push(next.into());
                    rest = &rest[1..];
                }
                _ if found == b'"' => return Some(rest),
                next => {
                    self.has_backslash |= matches!(next, Some(b'"' | b'\\'));
                    self.text.push(found.into());
                }
            }
        }
        self.text.push_str(rest);
        None
    }
}

pub(super) struct Rows {
    dialect: Dialect,
    row: Row,
    /// Whether a quoted cell continues in the next line.
    is_open: bool,
    /// The last line that was left out because all its cells are empty. Blank lines do not count.
    pub(super) last_empty_line: Option<u64>,
}

impl Rows {
    pub(super) fn new(dialect: Dialect) -> Self {
        Self { dialect, row: Row::default(), is_open: false, last_empty_line: None }
    }

    /// The unfinished row.
    pub(super) fn open(&self) -> Option<&Row> {
        self.is_open.then_some(&self.row)
    }

    pub(super) fn push_all(&mut self, lines: &[Line<'_>]) -> Vec<Row> {
        lines.iter().filter_map(|line| self.push(line).cloned()).collect()
    }

    /// Returns the row that the line completes, unless that is blank.
    pub(super) fn push(&mut self, line: &Line<'_>) -> Option<&Row> {
        let row = &mut self.row;
        row.is_multiline = self.is_open;
        if self.is_open {
            row.text.push_str(line.break_before);
        } else {
            row.follows_blank = row.line > 0 && row.width == 0;
            row.line = line.number;
            row.text.clear();
            row.ends.clear();
            row.quoted.clear();
            row.has_stray_quote = false;
            row.has_backslash = false;
        }
        let mut rest = &*line.text;
        let trims = self.dialect.spaces == Spaces::Trim;
        loop {
            if trims && !self.is_open {
                rest = rest.trim_start_matches(' ');
            }
            let mut was_quoted = false;
            if let Quoting::Escape(escape) = self.dialect.quoting
                && let Some(inside) = if self.is_open { Some(rest) } else { rest.strip_prefix('"') }
            {
                let after = row.push_quoted(inside, escape);
                self.is_open = after.is_none();
                rest = after?;
                was_quoted = true;
                row.quoted.push(row.ends.len());
            }
            let end = memchr::memchr(self.dialect.delimiter, rest.as_bytes());
            let plain = &rest[..end.unwrap_or(rest.len())];
            let plain = if trims { plain.trim_end_matches(' ') } else { plain };
            row.has_stray_quote |= was_quoted && plain.bytes().any(|byte| byte != b' ');
            row.text.push_str(plain);
            row.ends.push(row.text.len());
            let Some(end) = end else { break };
            rest = &rest[end + 1..];
        }
        let last = (0..row.len()).rfind(|at| !row.cell(*at).trim().is_empty());
        row.width = last.map_or(0, |last| last + 1);
        if last.is_none() && (row.len() > 1 || row.is_quoted(0)) {
            self.last_empty_line = Some(row.line);
        }
        last.map(|_| &self.row)
    }
}
