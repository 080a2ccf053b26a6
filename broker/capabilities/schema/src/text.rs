//! Schemas as people read them.

use std::fmt::Write as _;
use std::time::Duration;

use similar::{ChangeTag, TextDiff};

use crate::Format;
use crate::limits::JSON_BYTES_MAX;
use crate::ordered_json::Json;

/// The unchanged lines that a diff shows around a change.
const CONTEXT_LINES: usize = 3;

/// After this time, a diff is completed with more lines than necessary.
const DIFF_TIMEOUT: Duration = Duration::from_millis(500);

/// A list or object up to this length stays on one line.
const INLINE_BYTES_MAX: usize = 72;

/// A line of a diff.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Line {
    Same(String),
    Removed(String),
    Added(String),
    /// Stands for unchanged lines between two changes.
    Gap,
}

/// The text of a schema with line breaks and indentation, unless those would make it too large.
pub fn readable(format: Format, text: &str) -> String {
    let json = (format != Format::Protobuf).then(|| Json::parse(text).ok()).flatten();
    let mut out = String::new();
    if json.and_then(|json| indent(&json, 0, &mut out)).is_none() {
        out = text.trim_end().to_owned();
    }
    out + "\n"
}

/// The changes between two [`readable`] texts; empty if they are equal.
pub fn diff(old: &str, new: &str) -> Vec<Line> {
    let diff = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(old, new);
    let mut lines = Vec::new();
    for group in diff.grouped_ops(CONTEXT_LINES) {
        if !lines.is_empty() {
            lines.push(Line::Gap);
        }
        for change in group.iter().flat_map(|operation| diff.iter_changes(operation)) {
            let text = change.value().trim_end_matches('\n').to_owned();
            lines.push(match change.tag() {
                ChangeTag::Equal => Line::Same(text),
                ChangeTag::Delete => Line::Removed(text),
                ChangeTag::Insert => Line::Added(text),
            });
        }
    }
    lines
}

impl std::fmt::Display for Line {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Same(text) => write!(f, "  {text}"),
            Self::Removed(text) => write!(f, "- {text}"),
            Self::Added(text) => write!(f, "+ {text}"),
            Self::Gap => f.write_str("  ..."),
        }
    }
}

fn indent(json: &Json, depth: usize, out: &mut String) -> Option<()> {
    let key = |key: &str| format!("{}: ", Json::from(key));
    let (brackets, entries): (_, Vec<_>) = match json {
        Json::List(items) => (['[', ']'], items.iter().map(|of| (String::new(), of)).collect()),
        Json::Object(members) => (['{', '}'], members.iter().map(|(k, of)| (key(k), of)).collect()),
        other => return write!(out, "{other}").ok(),
    };
    // One field per line makes the shortest diffs.
    let is_inline = entries.is_empty()
        || (depth > 0
            && entries.iter().all(|(_, of)| !has_object(of))
            && json.to_string().len() <= INLINE_BYTES_MAX);
    let line_break = |depth| format!("\n{}", "  ".repeat(depth));
    out.push(brackets[0]);
    for (at, (key, value)) in entries.into_iter().enumerate() {
        if at > 0 {
            out.push_str(if is_inline { ", " } else { "," });
        }
        if !is_inline {
            out.push_str(&line_break(depth + 1));
        }
        out.push_str(&key);
        indent(value, depth + 1, out).filter(|()| out.len() <= JSON_BYTES_MAX)?;
    }
    if !is_inline {
        out.push_str(&line_break(depth));
    }
    out.push(brackets[1]);
    Some(())
}

fn has_object(json: &Json) -> bool {
    match json {
        Json::Object(_) => true,
        Json::List(items) => items.iter().any(has_object),
        _ => false,
    }
}
