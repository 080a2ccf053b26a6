//! Keys, values and headers, which may be any bytes, as text.

use std::fmt::Write as _;

use maud::{Markup, Render, html};
use serde::de::IgnoredAny;
use strandline_admin::encoding::{Encoding, is_text, number_or_uuid};

use super::format::clip;

/// The beginning of some bytes: as text if they are text, and else as an integer, a UUID or in hex.
#[derive(Debug)]
pub(crate) struct Excerpt {
    text: String,
    encoding: Encoding,
    /// Of all the bytes.
    pub(crate) len: usize,
}

impl Excerpt {
    pub(crate) fn new(bytes: &[u8], bytes_max: usize) -> Self {
        if let Some(text) = number_or_uuid(bytes) {
            return Self { text, encoding: Encoding::guess(bytes), len: bytes.len() };
        }
        // A character may be cut at the end.
        let start = &bytes[..bytes.len().min(bytes_max + 4)];
        let last = start.utf8_chunks().last().filter(|_| start.len() < bytes.len());
        let start = &start[..start.len() - last.map_or(0, |chunk| chunk.invalid().len())];
        let (encoding, text) = match Encoding::guess(start) {
            encoding @ (Encoding::Text | Encoding::Escaped) => (encoding, encoding.decode(start)),
            _ => (Encoding::Hex, None),
        };
        let hex = || start.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ");
        Self { text: clip(&text.unwrap_or_else(hex), bytes_max), encoding, len: bytes.len() }
    }
}

impl Render for Excerpt {
    fn render(&self) -> Markup {
        html! {
            @if self.encoding != Encoding::Text { span.muted { (self.encoding.name()) " " } }
            @if self.len == 0 { span.muted { "empty" } } @else { code { (self.text) } }
        }
    }
}

/// An excerpt, or that there are no bytes at all.
pub(crate) fn nullable(excerpt: Option<&Excerpt>) -> Markup {
    excerpt.map_or_else(|| html! { span.muted { "null" } }, Render::render)
}

pub(crate) fn is_json(bytes: &[u8]) -> bool {
    is_text(bytes) && serde_json::from_slice::<IgnoredAny>(bytes).is_ok()
}

/// JSON with indentation, until it is longer than `bytes_max`. Only white space changes: a parser
/// would reorder keys and round numbers.
pub(crate) fn indented(json: &str, bytes_max: usize) -> String {
    let (mut text, mut depth) = (String::new(), 0_usize);
    let (mut in_string, mut is_escaped, mut previous) = (false, false, ' ');
    for c in json.chars() {
        if text.len() > bytes_max {
            break;
        }
        if in_string {
            (in_string, is_escaped) = (is_escaped || c != '"', !is_escaped && c == '\\');
        } else if c.is_ascii_whitespace() {
            continue;
        } else {
            let (has_opened, closes) = (matches!(previous, '{' | '['), matches!(c, '}' | ']'));
            depth = (depth + usize::from(has_opened)).saturating_sub(usize::from(closes));
            if has_opened != closes || previous == ',' {
                text.push('\n');
                text.push_str(&"  ".repeat(depth));
            } else if previous == ':' {
                text.push(' ');
            }
            (in_string, previous) = (c == '"', c);
        }
        text.push(c);
    }
    text
}

/// Lines as `hexdump -C` has them, until they are longer than `bytes_max`.
pub(crate) fn hex_dump(bytes: &[u8], bytes_max: usize) -> String {
    let mut text = String::new();
    for (line, chunk) in bytes.chunks(16).enumerate() {
        if text.len() > bytes_max {
            break;
        }
        let hex: String = chunk.iter().map(|byte| format!("{byte:02x} ")).collect();
        let shown = |byte: &u8| if (b' '..=b'~').contains(byte) { char::from(*byte) } else { '.' };
        let _ = writeln!(
            text,
            "{:08x}  {hex:<48} {}",
            line * 16,
            chunk.iter().map(shown).collect::<String>()
        );
    }
    text
}
