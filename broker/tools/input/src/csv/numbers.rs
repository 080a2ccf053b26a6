//! Reads numbers with a decimal point or a decimal comma. The other mark may separate thousands.
//!
//! Most numbers have one meaning. `1.250` has two, and is read like the other numbers of its column,
//! or else like those of the file.

use std::borrow::Cow;

use anyhow::{Result, bail, ensure};

use crate::Sink;

const CHOICE: &str = "pass --decimal-mark ',' or --decimal-mark '.'";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    Point,
    Comma,
}

impl DecimalMark {
    pub(super) fn character(self) -> char {
        if self == Self::Point { '.' } else { ',' }
    }

    fn other(self) -> Self {
        if self == Self::Point { Self::Comma } else { Self::Point }
    }

    /// The number as JSON. `007` is none, because it would lose its zeros.
    fn read(self, cell: &str) -> Option<Cow<'_, str>> {
        let separator = self.other().character();
        let (sign, rest) = cell.split_at(cell.starts_with('-').into());
        let (leading, mut rest) = split_digits(rest);
        let mut groups = String::new();
        while let Some((group, after)) = rest.strip_prefix(separator).map(split_digits) {
            if group.len() != 3 || !(1..=3).contains(&leading.len()) || leading == "0" {
                return None;
            }
            groups.push_str(group);
            rest = after;
        }
        let marked = rest.strip_prefix(self.character());
        let (fraction, exponent) = marked.map_or(("", rest), split_digits);
        let is_valid = leading.len() + fraction.len() > 0
            && (leading.len() == 1 || !leading.starts_with('0'))
            && (exponent.is_empty() || groups.is_empty() && is_exponent(exponent));
        let is_json = groups.is_empty()
            && !leading.is_empty()
            && (marked.is_none() || self == Self::Point && !fraction.is_empty());
        is_valid.then(|| match is_json {
            true => cell.into(),
            false => {
                let leading = if leading.is_empty() { "0" } else { leading };
                let point = if fraction.is_empty() { "" } else { "." };
                [sign, leading, &groups, point, fraction, exponent].concat().into()
            }
        })
    }
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().position(|byte| !byte.is_ascii_digit()).unwrap_or(text.len()))
}

fn is_exponent(text: &str) -> bool {
    text.strip_prefix(['e', 'E']).is_some_and(|power| power.parse::<i32>().is_ok())
}

/// `5` for the JSON `5.0`, which pandas writes in a column of integers that has missing values.
pub(super) fn to_integer(json: Cow<'_, str>, given: Option<DecimalMark>) -> Result<Cow<'_, str>> {
    let parts = json.split_once('.').filter(|(_, zeros)| zeros.bytes().all(|byte| byte == b'0'));
    let Some((whole, zeros)) = parts else { return Ok(json) };
    ensure!(
        zeros.len() != 3 || given.is_some(),
        "the integer may be {whole} or {whole}000; {CHOICE}"
    );
    ensure!(
        whole.parse::<i64>().is_ok_and(|it| it.unsigned_abs() < 1 << f64::MANTISSA_DIGITS),
        "`{json:.40}` was saved as a float and may have been rounded; save its column as integers"
    );
    Ok(whole.to_owned().into())
}

pub(super) fn is_number(cell: &str) -> bool {
    let is_code = !cell.is_empty() && split_digits(cell).1.is_empty();
    is_code || !matches!(Meaning::new(cell), Meaning::Text)
}

enum Meaning<'a> {
    Text,
    /// The same with either mark.
    Whole,
    /// A number only with this mark, and its JSON.
    Only(DecimalMark, Cow<'a, str>),
    Ambiguous,
}

impl<'a> Meaning<'a> {
    fn new(cell: &'a str) -> Self {
        match (DecimalMark::Point.read(cell), DecimalMark::Comma.read(cell)) {
            (None, None) => Self::Text,
            (Some(json), None) => Self::Only(DecimalMark::Point, json),
            (None, Some(json)) => Self::Only(DecimalMark::Comma, json),
            (Some(one), Some(other)) if one == other => Self::Whole,
            _ => Self::Ambiguous,
        }
    }
}

/// The marks of the numbers that have one meaning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Seen {
    #[default]
    Neither,
    Only(DecimalMark),
    Both,
}

impl Seen {
    fn add(&mut self, mark: DecimalMark) {
        let agrees = *self == Self::Neither || *self == Self::Only(mark);
        *self = if agrees { Self::Only(mark) } else { Self::Both };
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Column {
    seen: Seen,
    /// The mark with which its first ambiguous number was read, and the line of that.
    assumed: Option<(DecimalMark, u64)>,
}

pub(super) struct Numbers {
    given: Option<DecimalMark>,
    /// The mark that usually goes with the delimiter.
    usual: Option<DecimalMark>,
    seen: Seen,
    columns: Vec<Column>,
    has_warned: bool,
}

impl Numbers {
    pub(super) fn new(given: Option<DecimalMark>, delimiter: u8, columns: usize) -> Self {
        let usual = match delimiter {
            b',' => Some(DecimalMark::Point),
            b';' => Some(DecimalMark::Comma),
            _ => None,
        };
        let columns = vec![Column::default(); columns];
        Self { given, usual, seen: Seen::Neither, columns, has_warned: false }
    }

    /// The mark of the whole file, if it is known.
    pub(super) fn mark(&self) -> Option<DecimalMark> {
        match self.seen {
            Seen::Only(mark) if self.given.is_none() => Some(mark),
            _ => self.given,
        }
    }

    /// Learns from a cell of the column `at`, ahead of reading it.
    pub(super) fn observe(&mut self, at: usize, cell: &str) {
        if let Meaning::Only(mark, _) = Meaning::new(cell) {
            self.add(at, mark);
        }
    }

    fn add(&mut self, at: usize, mark: DecimalMark) {
        self.seen.add(mark);
        self.columns[at].seen.add(mark);
    }

    /// The JSON of a cell of the column `at`, or `None` if it is no number.
    pub(super) fn read<'a>(
        &mut self,
        at: usize,
        cell: &'a str,
        line: u64,
        sink: &mut dyn Sink,
    ) -> Result<Option<Cow<'a, str>>> {
        let (mark, json) = match Meaning::new(cell) {
            Meaning::Text => return Ok(None),
            Meaning::Whole => return Ok(Some(cell.into())),
            Meaning::Only(mark, json) => {
                ensure!(
                    self.given != Some(mark.other()),
                    "`{cell:.40}` is not a number with --decimal-mark '{}'",
                    mark.other().character()
                );
                self.add(at, mark);
                (mark, Some(json))
            }
            Meaning::Ambiguous => {
                let (mark, is_certain) = self.choose(at, cell)?;
                let json = mark.read(cell);
                if !is_certain && !std::mem::replace(&mut self.has_warned, true) {
                    sink.warn(format!(
                        "line {line}: `{cell}` is read as {}; if it means {}, pass --decimal-mark '{}'",
                        json.as_deref().unwrap_or_default(),
                        mark.other().read(cell).unwrap_or_default(),
                        mark.other().character()
                    ));
                }
                self.columns[at].assumed.get_or_insert((mark, line));
                (mark, json)
            }
        };
        match self.columns[at].assumed {
            Some((assumed, since)) if assumed != mark => bail!(
                "`{cell:.40}` has the decimal mark '{}', but from line {since} on, numbers were \
                 read with '{}' and may be wrong by a factor of 1000; {CHOICE}",
                mark.character(),
                assumed.character()
            ),
            _ => Ok(json),
        }
    }

    /// The mark for an ambiguous number, and whether that is certain enough to need no warning.
    fn choose(&self, at: usize, cell: &str) -> Result<(DecimalMark, bool)> {
        let own = if cell.contains('.') { DecimalMark::Point } else { DecimalMark::Comma };
        let is_usual = self.usual == Some(own);
        Ok(match (self.given, self.columns[at].seen, self.seen) {
            (Some(mark), ..) | (_, Seen::Only(mark), _) => (mark, true),
            (_, Seen::Both, _) => {
                bail!(
                    "`{cell}` has two meanings, because its column has both decimal marks; correct the cells that --decimal-mark refuses"
                )
            }
            (.., Seen::Only(mark)) if mark == own || !is_usual => (mark, mark == own),
            _ if is_usual || own == DecimalMark::Point => {
                (own, is_usual && self.seen == Seen::Neither)
            }
            _ => bail!("the comma in `{cell}` may mark decimals or thousands; {CHOICE}"),
        })
    }
}
