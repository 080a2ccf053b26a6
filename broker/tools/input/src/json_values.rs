//! JSON values, one after the other or in one array. A record is the value's own text without the
//! white space between tokens, so numbers keep their digits and fields their order.

use std::io::Read as _;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Deserializer;
use serde_json::value::RawValue;

use crate::doubts::Doubts;
use crate::source::{BUFFER_BYTES, Source};
use crate::{Fields, Sink, check_size, invalid_json};

pub(crate) fn read(input: Source<'_>, fields: &Fields, sink: &mut dyn Sink) -> Result<()> {
    let mut values = Values {
        input,
        buffer: Vec::new(),
        start: 0,
        end: 0,
        line: 1,
        is_after_cr: false,
        has_ended: false,
    };
    let mut compact = String::new();
    let mut doubts = Doubts::default();
    let mut send = |json: &str, line| {
        let record = fields.record(minify(json, &mut compact), line, &mut doubts, sink)?;
        sink.record(record)
    };
    if values.peek()? != Some(b'[') {
        while values.peek()?.is_some() {
            values.value(&mut send)?;
        }
        return Ok(());
    }
    values.skip(1);
    let mut is_first = true;
    loop {
        match values.peek()? {
            None => bail!("line {}: the input ends before its array does", values.line),
            Some(b']') => break,
            Some(_) if is_first => is_first = false,
            Some(b',') => values.skip(1),
            Some(_) => bail!("line {}: expected `,` or `]`", values.line),
        }
        values.peek()?;
        values.value(&mut send)?;
    }
    values.skip(1);
    ensure!(
        values.peek()?.is_none(),
        "line {}: more follows the array whose items became records. If each line is an array and \
         one record, use --input text",
        values.line
    );
    Ok(())
}

struct Values<'a> {
    input: Source<'a>,
    buffer: Vec<u8>,
    /// `start..end` is what can be parsed. A number or word that may go on comes after `end`.
    start: usize,
    end: usize,
    line: u64,
    is_after_cr: bool,
    has_ended: bool,
}

impl Values<'_> {
    /// Skips white space, and returns the byte after it.
    fn peek(&mut self) -> Result<Option<u8>> {
        loop {
            let rest = &self.buffer[self.start..self.end];
            let found = rest.iter().position(|byte| !is_space(*byte));
            let next = found.map(|at| rest[at]);
            self.skip(found.unwrap_or(rest.len()));
            if next.is_some() || self.has_ended {
                return Ok(next);
            }
            self.fill()?;
        }
    }

    fn skip(&mut self, bytes: usize) {
        let skipped = &self.buffer[self.start..self.start + bytes];
        for at in memchr::memchr2_iter(b'\n', b'\r', skipped) {
            let is_after_cr = if at == 0 { self.is_after_cr } else { skipped[at - 1] == b'\r' };
            self.line += u64::from(!(is_after_cr && skipped[at] == b'\n'));
        }
        self.is_after_cr = skipped.last().map_or(self.is_after_cr, |last| *last == b'\r');
        self.start += bytes;
    }

    fn value(&mut self, send: &mut impl FnMut(&str, u64) -> Result<()>) -> Result<()> {
        loop {
            let rest = &self.buffer[self.start..self.end];
            match Deserializer::from_slice(rest).into_iter::<&RawValue>().next() {
                Some(Ok(value)) => {
                    send(value.get(), self.line)?;
                    self.skip(value.get().len());
                    return Ok(());
                }
                Some(Err(error)) if self.has_ended || !error.is_eof() => {
                    return Err(invalid_json(rest, self.line, &error, ""));
                }
                None if self.has_ended => bail!("line {}: expected a value", self.line),
                _ => self.fill()?,
            }
        }
    }

    fn fill(&mut self) -> Result<()> {
        self.buffer.drain(..self.start);
        let held = self.buffer.len();
        check_size(held, self.line)?;
        let read = if held < BUFFER_BYTES {
            self.buffer.resize(held + BUFFER_BYTES, 0);
            self.input.read(&mut self.buffer[held..])
        } else {
            // A large value is parsed again after each read, so its buffer doubles.
            self.input.by_ref().take(held as u64).read_to_end(&mut self.buffer)
        };
        let read = read.with_context(|| format!("line {}", self.line))?;
        self.buffer.truncate(held + read);
        self.has_ended = read == 0;
        let may_go_on = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
        let open = self.buffer.iter().rev().take_while(|it| !self.has_ended && may_go_on(it));
        (self.start, self.end) = (0, self.buffer.len() - open.count());
        Ok(())
    }
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

/// Valid JSON without the white space outside its strings.
fn minify<'a>(json: &'a str, out: &'a mut String) -> &'a str {
    // Unlike `any`, this is compiled to vector instructions.
    if !json.bytes().fold(false, |found, byte| found | (byte <= b' ')) {
        return json;
    }
    out.clear();
    let (mut kept, mut in_string, mut is_escaped) = (0, false, false);
    for (at, byte) in json.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => in_string = !in_string,
            _ if !in_string && is_space(byte) => {
                out.push_str(&json[kept..at]);
                kept = at + 1;
            }
            _ => {}
        }
    }
    out.push_str(&json[kept..]);
    out
}
