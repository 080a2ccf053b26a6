//! One record per line. Its bytes are sent as they are.

use anyhow::{Result, bail};
use serde::de::IgnoredAny;

use crate::lines::{Lines, LoneCr};
use crate::source::{Source, container, encoding_problem};
use crate::{Record, Sink};

/// The lines that are examined for signs of another format.
const EXAMINED_LINES: u64 = 1_000;

/// How much of a line an error shows.
const SHOWN_BYTES: usize = 200;

pub(crate) fn read(input: Source<'_>, separator: Option<&[u8]>, sink: &mut dyn Sink) -> Result<()> {
    let separator = separator.filter(|separator| !separator.is_empty());
    let (mut lines, mut has_warned) = (Lines::new(input, LoneCr::Undecided), false);
    while let Some((line, number)) = lines.next()? {
        if !has_warned && let Some(hint) = other_format(line, number) {
            sink.warn(format!("each line becomes a record, but {hint}"));
            has_warned = true;
        }
        let (key, value) = match separator.map(|it| (it, memchr::memmem::find(line, it))) {
            None => (None, line),
            Some((separator, Some(at))) => (Some(&line[..at]), &line[at + separator.len()..]),
            Some((separator, None)) => bail!(
                "line {number} has no separator `{}`: `{}`",
                String::from_utf8_lossy(separator).escape_debug(),
                String::from_utf8_lossy(&line[..line.len().min(SHOWN_BYTES)])
            ),
        };
        let (key, value) = (key.map(Into::into), Some(value.into()));
        sink.record(Record { line: number, key, value, ..Record::default() })?;
    }
    Ok(())
}

/// What the input looks like, if not like lines of UTF-8, and the option for that.
fn other_format(line: &[u8], number: u64) -> Option<String> {
    const JSON: &str = "the input looks like JSON; --input json-values reads one record per value";
    if number > EXAMINED_LINES {
        return None;
    }
    let trimmed = line.trim_ascii();
    let is_control = |byte: &u8| matches!(byte, 1..=6 | 14..=26);
    if number == 1 {
        let is_open = || serde_json::from_slice::<IgnoredAny>(line).is_err_and(|it| it.is_eof());
        if trimmed.starts_with(b"[{") || (matches!(trimmed.first(), Some(b'[' | b'{')) && is_open())
        {
            return Some(JSON.to_owned());
        }
        if trimmed.starts_with(br#"{"partition":"#) {
            return Some("the input looks like an export; --input json reads that".to_owned());
        }
        if trimmed.starts_with(br#"{"topic":"#)
            && memchr::memmem::find(line, b"\"payload\":").is_some()
        {
            return Some(
                "the input looks like that of kcat -J; --input kcat reads that".to_owned(),
            );
        }
    }
    if line.iter().any(is_control) && container(line).is_none() && !line.contains(&0) {
        return Some("the input is binary; --input whole sends it as one record".to_owned());
    }
    encoding_problem(line)
}

/// Replaces `\t`, `\n`, `\0` and `\\`, which a shell leaves as they are.
pub fn unescaped(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        let replaced = match (byte, bytes.clone().next()) {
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
