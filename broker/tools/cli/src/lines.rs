//! Lines of standard input as records.

use std::borrow::Cow;
use std::io::{BufRead, BufReader, Read};

use anyhow::{Context as _, Result, bail, ensure};

use super::json_record::{Data, JsonRecord};

/// Bytes of one read; at least the buffer size of the standard library.
const INPUT_BYTES: usize = 256 << 10;

/// Maximum length of a line.
const LINE_BYTES_MAX: usize = 1 << 20;

/// Maximum length of a JSON line. Escaping can make a record several times as large.
const JSON_BYTES_MAX: usize = 16 << 20;

/// The byte order mark that some editors write at the start of UTF-8 files.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The format of input lines.
#[derive(Debug, Clone)]
pub(super) enum Format {
    /// A value, or key and value with this between them.
    Text(Option<String>),
    Json,
}

type Bytes<'a> = Cow<'a, [u8]>;

/// A line as a record.
#[derive(Debug, Default, PartialEq)]
pub(super) struct LineRecord<'a> {
    pub(super) partition: Option<i32>,
    pub(super) timestamp: Option<i64>,
    pub(super) key: Option<Bytes<'a>>,
    pub(super) value: Option<Bytes<'a>>,
    pub(super) headers: Vec<(Bytes<'a>, Option<Bytes<'a>>)>,
}

impl<'a> LineRecord<'a> {
    fn text(key: Option<&'a [u8]>, value: &'a [u8]) -> Self {
        let (key, value) = (key.map(Cow::Borrowed), Some(Cow::Borrowed(value)));
        Self { key, value, ..Self::default() }
    }
}

impl From<JsonRecord> for LineRecord<'_> {
    fn from(record: JsonRecord) -> Self {
        let bytes = |data: Data| Cow::Owned(data.into_bytes());
        let headers = record.headers.into_iter();
        Self {
            partition: record.partition,
            timestamp: record.timestamp,
            key: record.key.map(bytes),
            value: record.value.map(bytes),
            headers: headers.map(|(key, value)| (bytes(key), value.map(bytes))).collect(),
        }
    }
}

pub(super) struct Lines<R> {
    input: BufReader<R>,
    is_json: bool,
    separator: Option<Vec<u8>>,
    text: Vec<u8>,
    /// The number of the last line, from 1.
    number: u64,
    /// Whether CR alone ends a line, which the beginning of the input decides. Otherwise a CR within
    /// a line belongs to its record.
    has_cr_ends: bool,
    /// Whether the last line ended with CR, so that an LF may follow.
    is_after_cr: bool,
    /// The records that were left out because they are marked as not committed.
    pub(super) uncommitted: u64,
}

impl<R: Read> Lines<R> {
    pub(super) fn new(input: R, format: &Format) -> Self {
        let (is_json, separator) = match format {
            Format::Text(separator) => (false, separator.as_deref().map(unescaped)),
            Format::Json => (true, None),
        };
        let separator = separator.filter(|separator| !separator.is_empty());
        let input = BufReader::with_capacity(INPUT_BYTES, input);
        Self {
            input,
            is_json,
            separator,
            text: Vec::new(),
            number: 0,
            has_cr_ends: false,
            is_after_cr: false,
            uncommitted: 0,
        }
    }

    /// Whether reading the next line may block.
    pub(super) fn may_wait(&self) -> bool {
        let is_end = |byte: &u8| *byte == b'\n' || (*byte == b'\r' && self.has_cr_ends);
        let buffered = self.input.buffer();
        // The next record comes after what is skipped.
        let skipped = match self.is_json {
            true => buffered.len() - buffered.trim_ascii_start().len(),
            false => usize::from(self.is_after_cr && buffered.starts_with(b"\n")),
        };
        !buffered[skipped..].iter().any(is_end)
    }

    /// Reads a line into `text`, without its end. Returns whether there was one.
    fn read_line(&mut self) -> Result<bool> {
        self.text.clear();
        if self.number == 0 {
            let start = self.input.fill_buf()?;
            self.has_cr_ends = start.contains(&b'\r') && !start.contains(&b'\n');
        }
        let bytes_max = if self.is_json { JSON_BYTES_MAX } else { LINE_BYTES_MAX };
        let (has_cr_ends, number) = (self.has_cr_ends, self.number + 1);
        loop {
            let buffered = self.input.fill_buf()?;
            if std::mem::take(&mut self.is_after_cr) && buffered.starts_with(b"\n") {
                self.input.consume(1);
                continue;
            }
            if buffered.is_empty() && self.text.is_empty() {
                return Ok(false);
            }
            let end = match has_cr_ends {
                true => memchr::memchr2(b'\n', b'\r', buffered),
                false => memchr::memchr(b'\n', buffered),
            };
            let (is_complete, taken) =
                (end.is_some() || buffered.is_empty(), end.unwrap_or(buffered.len()));
            self.is_after_cr = buffered.get(taken) == Some(&b'\r');
            self.text.extend_from_slice(&buffered[..taken]);
            self.input.consume(taken + usize::from(end.is_some()));
            ensure!(self.text.len() <= bytes_max, "line {number} is longer than {bytes_max} bytes");
            if is_complete {
                break;
            }
        }
        if number == 1 {
            if matches!(self.text[..], [0xff, 0xfe, _, 0, ..] | [0xfe, 0xff, 0, ..]) {
                bail!("the input is UTF-16; convert it to UTF-8 with: iconv -f UTF-16 -t UTF-8");
            }
            if self.text.starts_with(BYTE_ORDER_MARK) {
                self.text.drain(..BYTE_ORDER_MARK.len());
            }
        }
        self.text.pop_if(|last| *last == b'\r');
        self.number = number;
        Ok(true)
    }

    /// The next line; `None` at the end.
    ///
    /// # Errors
    /// If the line is invalid. The message has the line number.
    pub(super) fn next(&mut self) -> Result<Option<LineRecord<'_>>> {
        loop {
            if !self.read_line()? {
                return Ok(None);
            }
            if !self.is_json {
                break;
            }
            // A blank line is an empty value in text, but no record in JSON.
            if !self.text.trim_ascii().is_empty() {
                let record: JsonRecord = serde_json::from_slice(&self.text)
                    .with_context(|| format!("line {}", self.number))?;
                if record.transaction.is_none() {
                    return Ok(Some(record.into()));
                }
                self.uncommitted += 1;
            }
        }
        let (line, number) = (&self.text[..], self.number);
        let Some(separator) = &self.separator else {
            return Ok(Some(LineRecord::text(None, line)));
        };
        match line.windows(separator.len()).position(|window| window == separator) {
            Some(at) => {
                let value = &line[at + separator.len()..];
                Ok(Some(LineRecord::text(Some(&line[..at]), value)))
            }
            None => bail!(
                "line {number} has no separator `{}`: `{}`",
                String::from_utf8_lossy(separator).escape_debug(),
                String::from_utf8_lossy(line)
            ),
        }
    }
}

/// Replaces `\t`, `\n`, `\0` and `\\`, which a shell leaves as they are.
fn unescaped(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        let next = bytes.clone().next();
        let replaced = match (byte, next) {
            (b'\\', Some(b't')) => Some(b'\t'),
            (b'\\', Some(b'n')) => Some(b'\n'),
            (b'\\', Some(b'0')) => Some(0),
            (b'\\', Some(b'\\')) => Some(b'\\'),
            _ => None,
        };
        if replaced.is_some() {
            bytes.next();
        }
        out.push(replaced.unwrap_or(byte));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    type Owned = (Option<String>, String);

    fn all(input: &[u8], separator: Option<&str>) -> Result<Vec<Owned>> {
        let text = |bytes: Bytes<'_>| String::from_utf8_lossy(&bytes).into_owned();
        let format = Format::Text(separator.map(str::to_owned));
        let (mut lines, mut all) = (Lines::new(input, &format), Vec::new());
        while let Some(record) = lines.next()? {
            all.push((record.key.map(text), text(record.value.unwrap())));
        }
        Ok(all)
    }

    fn pair(key: &str, value: &str) -> Owned {
        (Some(key.to_owned()), value.to_owned())
    }

    #[test]
    fn lines_are_split_at_the_first_separator() {
        assert_eq!(all(b"k:v:w\r\n", Some(":")).unwrap(), [pair("k", "v:w")]);
        assert_eq!(all(b"plain", None).unwrap(), [(None, "plain".to_owned())]);
        assert_eq!(all(b"k\tv\n", Some("\\t")).unwrap(), [pair("k", "v")]);
    }

    #[test]
    fn files_of_editors_read_like_clean_ones() {
        let marked = [BYTE_ORDER_MARK, b"k;v\r\nl;w"].concat();
        assert_eq!(all(&marked, Some(";")).unwrap(), [pair("k", "v"), pair("l", "w")]);
        assert_eq!(all(b"k;v\rl;w\r", Some(";")).unwrap(), [pair("k", "v"), pair("l", "w")]);
        assert_eq!(all(b"k;v\rw\n", Some(";")).unwrap(), [pair("k", "v\rw")]);
        let error = all(b"\xff\xfek\0;\0v\0\n\0", Some(";")).unwrap_err();
        assert!(error.to_string().contains("UTF-16"));
    }

    #[test]
    fn json_has_everything_of_a_record() {
        let line = br#"{"partition":3,"timestamp":5,"key":{"base64":"/w=="},"value":null,"headers":[["h","v"]]}"#;
        let mut lines = Lines::new(&line[..], &Format::Json);
        let record = lines.next().unwrap().unwrap();
        assert_eq!((record.partition, record.timestamp), (Some(3), Some(5)));
        assert_eq!((record.key.as_deref(), record.value), (Some(&[0xff][..]), None));
        assert_eq!(record.headers, [(Cow::Borrowed(&b"h"[..]), Some(Cow::Borrowed(&b"v"[..])))]);
    }

    #[test]
    fn blank_lines_are_no_json_records() {
        let mut lines = Lines::new(&b"\n{\"value\":{\"n\":1}}\r\n \r\n\n"[..], &Format::Json);
        assert_eq!(lines.next().unwrap().unwrap().value.as_deref(), Some(&br#"{"n":1}"#[..]));
        assert_eq!(lines.next().unwrap(), None);
    }

    #[test]
    fn errors_name_the_line() {
        let error = all(b"k:v\nnone\n", Some(":")).unwrap_err().to_string();
        assert_eq!(error, "line 2 has no separator `:`: `none`");
        let long = vec![b'x'; LINE_BYTES_MAX + 1];
        assert!(all(&long, None).unwrap_err().to_string().starts_with("line 1 is longer"));
    }
}
