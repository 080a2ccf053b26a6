//! Draws which offsets of a partition are on its leader's disk, and which are in the bucket.

use maud::{Markup, html};

use super::format::count;
use crate::usage::Replica;

/// The classes of the parts of a bar, in the order of their offsets, with their meanings.
const PARTS: [(&str, &str); 3] = [
    ("bucket", "only in the bucket"),
    ("both", "local and in the bucket"),
    ("local", "only local"),
];

/// A bar from the start of the log to its high watermark.
pub(crate) fn bar(leader: &Replica) -> Markup {
    let (start, end) = (leader.start, leader.high_watermark);
    if start >= end {
        return html! {};
    }
    let local_start = leader.local_start.clamp(start, end);
    let borders = [start, local_start, leader.tiered_end.clamp(local_start, end), end];
    let parts = PARTS.iter().zip(borders.windows(2)).filter(|(_, part)| part[0] < part[1]);
    let texts =
        parts.clone().map(|((_, text), part)| format!("{} {text}", count(part[1] - part[0])));
    let percent = |offsets: i64| format!("{:.2}", 100.0 * offsets as f64 / (end - start) as f64);
    html! {
        svg.placement viewBox="0 0 100 1" preserveAspectRatio="none" role="img" {
            title { "Offsets: " (texts.collect::<Vec<_>>().join(", ")) }
            @for ((class, _), part) in parts {
                rect class=(class) x=(percent(part[0] - start)) width=(percent(part[1] - part[0])) height="1" {}
            }
        }
    }
}

pub(crate) fn legend() -> Markup {
    html! { p.muted.legend { @for (class, text) in PARTS { span class=(class) { (text) } " " } } }
}
