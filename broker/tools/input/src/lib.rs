//! Reads files and pipes as records, for `strandline produce`.
//!
//! ```text
//! bytes ──> source: gzip, zstd, UTF-16 ──> one file per Format ──> Sink
//! ```
//!
//! It holds one record at a time, and the first lines of a CSV file. The user chooses the format; an
//! input that looks like another one gets a warning.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod csv;
mod dates;
mod doubts;
mod exports;
mod fields;
mod json_values;
mod lines;
mod source;
#[cfg(test)]
mod tests;
mod text;

use std::borrow::Cow;
use std::io::Read;

use anyhow::{Result, ensure};

pub use self::csv::{CellType, CsvOptions, DecimalMark, Quoting, Spaces};
pub use self::dates::DateOrder;
pub use self::fields::Fields;
pub use self::source::{Encoding, encoding};
pub use self::text::unescaped;

/// The largest batch that a broker stores. Below it, the topic decides what it accepts.
const RECORD_BYTES_MAX: usize = 128 << 20;

#[derive(Debug, Clone)]
pub enum Format {
    /// Each line is a value, or a key and a value with this separator between them.
    Text(Option<Vec<u8>>),
    /// The lines that `consume --output json` prints.
    Export,
    /// The lines that `kcat -J` prints.
    Kcat,
    /// JSON values one after the other, or in one array.
    JsonValues(Fields),
    /// Each row becomes a JSON object.
    Csv(Fields, CsvOptions),
    /// The input is one value, byte for byte.
    Whole,
}

pub type Bytes<'a> = Cow<'a, [u8]>;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Record<'a> {
    /// Where it begins, from 1.
    pub line: u64,
    pub partition: Option<i32>,
    pub timestamp: Option<i64>,
    pub key: Option<Bytes<'a>>,
    pub value: Option<Bytes<'a>>,
    pub headers: Vec<(Bytes<'a>, Option<Bytes<'a>>)>,
    /// Whether the export marks it as aborted or pending.
    pub is_uncommitted: bool,
}

/// Takes what is read. Its error ends the reading.
pub trait Sink {
    fn record(&mut self, record: Record<'_>) -> Result<()>;

    fn warn(&mut self, text: String);

    /// Says how the input is read.
    fn note(&mut self, text: String);

    /// Takes the cells of a CSV file's header, before its records.
    fn header(&mut self, _names: &[&str]) {}

    /// Waits a limited time for more input, and returns whether none has arrived. It is called
    /// while records are held back as a sample.
    fn is_input_slow(&mut self) -> bool;
}

/// Reads all of `input`. `encoding` applies to text without a byte order mark; the default is UTF-8.
///
/// # Errors
/// If the input is invalid. The message names the line, and `sink` has got all records before it,
/// or none if the line is in the sample of a CSV file.
pub fn read(
    input: &mut dyn Read,
    format: &Format,
    encoding: Option<Encoding>,
    sink: &mut dyn Sink,
) -> Result<()> {
    let open = |input| source::open(input, encoding);
    match format {
        Format::Text(separator) => text::read(open(input)?, separator.as_deref(), sink),
        Format::Export => exports::read_own(open(input)?, sink),
        Format::Kcat => exports::read_kcat(open(input)?, sink),
        Format::JsonValues(fields) => json_values::read(open(input)?, fields, sink),
        Format::Csv(fields, options) => csv::read(open(input)?, fields, options, sink),
        Format::Whole => {
            let mut value = Vec::new();
            input.take(RECORD_BYTES_MAX as u64 + 1).read_to_end(&mut value)?;
            check_size(value.len(), 1)?;
            sink.record(Record { line: 1, value: Some(value.into()), ..Record::default() })
        }
    }
}

fn check_size(bytes: usize, line: u64) -> Result<()> {
    ensure!(
        bytes <= RECORD_BYTES_MAX,
        "line {line}: the record is longer than {} MiB",
        RECORD_BYTES_MAX >> 20
    );
    Ok(())
}

/// The error for JSON that begins in `line`. Serde counts lines and columns from there.
fn invalid_json(json: &[u8], line: u64, error: &serde_json::Error, hint: &str) -> anyhow::Error {
    let text = error.to_string();
    let reason = text.rsplit_once(" at line ").map_or(&*text, |(reason, _)| reason);
    let mut lines = json.split(|byte| *byte == b'\n').take(error.line());
    let hint = match lines.find_map(source::encoding_problem) {
        Some(problem) => format!("; {problem}"),
        None => hint.to_owned(),
    };
    anyhow::anyhow!("line {}: {reason}{hint}", line + error.line().saturating_sub(1) as u64)
}
