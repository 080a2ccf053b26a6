//! The first lines of a CSV file, from which its layout is decided.

use anyhow::Result;

use super::CsvOptions;
use crate::Sink;
use crate::lines::{Line, Lines};

const LINES_MAX: usize = 1_000;
const BYTES_MAX: usize = 1 << 20;

/// Why a sample ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Input,
    Limit,
    Pause,
}

pub(super) struct Sample {
    /// Without those that the options skip.
    pub(super) lines: Vec<Line<'static>>,
    /// The delimiter that Excel's first line `sep=;` names.
    pub(super) declared: Option<u8>,
    pub(super) end: End,
}

impl Sample {
    pub(super) fn read(
        lines: &mut Lines<'_>,
        options: &CsvOptions,
        sink: &mut dyn Sink,
    ) -> Result<Self> {
        let mut sample = Self { lines: Vec::new(), declared: None, end: End::Limit };
        let mut bytes = 0;
        // Until the first record has arrived, waiting delays nothing.
        let mut awaited = 1 + usize::from(options.has_header());
        while sample.lines.len() < LINES_MAX && bytes < BYTES_MAX {
            if awaited == 0 && !lines.has_buffered_line() && sink.is_input_slow() {
                return Ok(Self { end: End::Pause, ..sample });
            }
            let Some(line) = lines.next_text()? else {
                return Ok(Self { end: End::Input, ..sample });
            };
            let mut text = &*line.text;
            if line.number == 1 {
                // Some programs add a byte order mark to text that has one.
                text = text.trim_start_matches('\u{feff}');
                sample.declared = declared(text);
            }
            let skipped = options.skip_lines.max(sample.declared.is_some().into());
            let is_skipped =
                options.header_line.map_or(line.number <= skipped, |header| line.number < header);
            if is_skipped || sample.lines.is_empty() && text.is_empty() {
                continue;
            }
            let is_first = awaited > usize::from(options.has_header());
            let is_comment = is_first && text.starts_with("# ");
            if !is_comment && text.contains(char::is_alphanumeric) {
                awaited = awaited.saturating_sub(1);
            }
            bytes += text.len();
            sample.lines.push(Line { text: text.to_owned().into(), ..line });
        }
        Ok(sample)
    }
}

fn declared(line: &str) -> Option<u8> {
    match line.trim_matches('"').as_bytes() {
        [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', delimiter] => Some(*delimiter),
        _ => None,
    }
}
