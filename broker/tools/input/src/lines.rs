//! Splits an input at LF, CRLF or CR.

use std::borrow::Cow;
use std::io::{BufRead as _, BufReader};

use anyhow::{Context as _, Result};

use crate::check_size;
use crate::source::{BUFFER_BYTES, Source, as_text};

/// Whether a CR without an LF ends a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoneCr {
    Ends,
    /// It belongs to the line.
    Stays,
    /// It ends lines unless the beginning of the input has an LF.
    Undecided,
}

/// A line of text, without its end.
pub(crate) struct Line<'a> {
    pub(crate) text: Cow<'a, str>,
    pub(crate) number: u64,
    /// The end of the previous line. Its own is not known yet, because an LF may follow a CR.
    pub(crate) break_before: &'static str,
}

pub(crate) struct Lines<'a> {
    input: BufReader<Source<'a>>,
    line: Vec<u8>,
    number: u64,
    lone_cr: LoneCr,
    /// Whether the last line ended with CR, so that an LF may follow.
    is_after_cr: bool,
    /// Whether an LF has then followed, before the current line.
    is_after_crlf: bool,
    has_ended: bool,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(input: Source<'a>, lone_cr: LoneCr) -> Self {
        let input = BufReader::with_capacity(BUFFER_BYTES, input);
        Self {
            input,
            line: Vec::new(),
            number: 0,
            lone_cr,
            is_after_cr: false,
            is_after_crlf: false,
            has_ended: false,
        }
    }

    /// Whether the next line is complete without another read.
    pub(crate) fn has_buffered_line(&self) -> bool {
        let buffered = self.input.buffer();
        let rest = buffered.strip_prefix(b"\n").filter(|_| self.is_after_cr).unwrap_or(buffered);
        memchr::memchr2(b'\n', b'\r', rest).is_some()
    }

    /// The next line, which must be UTF-8. Only for [`LoneCr::Ends`].
    pub(crate) fn next_text(&mut self) -> Result<Option<Line<'_>>> {
        let lone_break = if self.is_after_cr { "\r" } else { "\n" };
        self.is_after_crlf = false;
        let Some((_, number)) = self.next()? else { return Ok(None) };
        let break_before = if self.is_after_crlf { "\r\n" } else { lone_break };
        Ok(Some(Line { text: as_text(&self.line, number)?.into(), number, break_before }))
    }

    /// The next line without its end, and its number from 1.
    pub(crate) fn next(&mut self) -> Result<Option<(&[u8], u64)>> {
        self.line.clear();
        self.number += 1;
        while !self.has_ended {
            let buffered =
                self.input.fill_buf().with_context(|| format!("line {}", self.number))?;
            if std::mem::take(&mut self.is_after_cr) && buffered.starts_with(b"\n") {
                self.input.consume(1);
                self.is_after_crlf = true;
                continue;
            }
            if self.lone_cr == LoneCr::Undecided {
                if buffered.contains(&b'\n') {
                    self.lone_cr = LoneCr::Stays;
                } else if buffered.contains(&b'\r') {
                    self.lone_cr = LoneCr::Ends;
                }
            }
            let end = match self.lone_cr {
                LoneCr::Ends => memchr::memchr2(b'\n', b'\r', buffered),
                _ => memchr::memchr(b'\n', buffered),
            };
            let taken = end.unwrap_or(buffered.len());
            self.has_ended = buffered.is_empty();
            self.is_after_cr = buffered.get(taken) == Some(&b'\r');
            self.line.extend_from_slice(&buffered[..taken]);
            self.input.consume(taken + usize::from(end.is_some()));
            check_size(self.line.len(), self.number)?;
            if end.is_some() {
                break;
            }
        }
        let line = self.line.strip_suffix(b"\r").unwrap_or(&self.line);
        Ok((!self.has_ended || !self.line.is_empty()).then_some((line, self.number)))
    }
}
