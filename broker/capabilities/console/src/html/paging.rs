//! Long lists, a page at a time.

use std::ops::Range;

use maud::{Markup, html};

use super::format::count;
use crate::context::Context;
use crate::error::Result;

pub(crate) const ROWS_MAX: usize = 50;

/// Maximum bytes of row text on a page. Names can be long, and each appears both escaped and in
/// links.
const TEXT_BYTES_MAX: usize = 6_000;

/// The rows from the parameter `from` on, and links to the others. `text_len` gives the bytes of a
/// row's own texts.
pub(crate) fn page<'a, T>(
    cx: &Context<'_>,
    rows: &'a [T],
    text_len: impl Fn(&T) -> usize,
) -> Result<(&'a [T], Markup)> {
    let from = cx.number("from")?.filter(|from| *from < rows.len()).unwrap_or(0);
    let mut bytes = 0;
    let fitting = rows[from..].iter().take(ROWS_MAX).take_while(|row| {
        bytes += text_len(row);
        bytes <= TEXT_BYTES_MAX
    });
    let end = (from + fitting.count().max(1)).min(rows.len());
    Ok((&rows[from..end], links(cx, from..end, Some(rows.len()), end < rows.len())))
}

/// Links to the rows before and after those that are shown.
pub(crate) fn links(
    cx: &Context<'_>,
    shown: Range<usize>,
    all: Option<usize>,
    has_more: bool,
) -> Markup {
    let Range { start: from, end } = shown;
    let url = |from: usize| cx.url_with(&[("from", &from.to_string())]);
    html! {
        @if from > 0 || has_more {
            nav.pager aria-label="Pages" {
                span { (count(from.saturating_add(1))) "–" (count(end)) @if let Some(all) = all { " of " (count(all)) } }
                @if from > 0 { a.button href=(url(from.saturating_sub(ROWS_MAX))) rel="prev" { "Previous" } }
                @if has_more { a.button href=(url(end)) rel="next" { "Next" } }
            }
        }
    }
}
