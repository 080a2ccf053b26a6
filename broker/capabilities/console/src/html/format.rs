//! Numbers with units, times, and texts of any length.

use maud::{Markup, html};
pub(crate) use strandline_admin::units::{byte_rate, duration, size};
use strandline_text::dates;

/// Stands for a value that is not known.
pub(crate) const UNKNOWN: &str = "–";

pub(crate) fn or_unknown<T>(value: Option<T>, format: impl FnOnce(T) -> String) -> String {
    value.map_or_else(|| UNKNOWN.to_owned(), format)
}

/// A whole number in groups of three digits.
pub(crate) fn count(number: impl ToString) -> String {
    let mut text = number.to_string();
    let first = usize::from(text.starts_with('-'));
    for at in (first + 1..text.len().saturating_sub(2)).rev().step_by(3) {
        text.insert(at, ',');
    }
    text
}

/// A number with its noun, such as `1 topic` and `2 topics`.
pub(crate) fn counted(number: impl ToString, noun: &str) -> String {
    strandline_admin_api::counted(count(number), noun)
}

pub(crate) fn record_rate(records: f64) -> String {
    count(records.abs().ceil()) + "/s"
}

/// A time in ms since 1970, if it is within the years that have four digits.
pub(crate) fn rfc3339(ms: i64) -> Option<String> {
    (0..dates::END_MS).contains(&ms).then(|| dates::date_with_millis(ms).to_string())
}

/// A time in ms since 1970.
pub(crate) fn time(ms: i64) -> Markup {
    rfc3339(ms).map_or_else(|| html! { (ms) }, |text| date(&text))
}

/// A time in UTC as RFC 3339 has it. The script shows it in the reader's zone.
pub(crate) fn date(text: &str) -> Markup {
    html! { time datetime=(text) { (text.replace('T', " ").replace('Z', " UTC")) } }
}

/// The beginning of a text.
pub(crate) fn clip(text: &str, bytes_max: usize) -> String {
    let end = text.floor_char_boundary(bytes_max);
    format!("{}{}", &text[..end], if end < text.len() { "…" } else { "" })
}

pub(crate) fn joined(numbers: &[i32]) -> String {
    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times_of_any_size_are_shown() {
        let counts = [0, 999, 1_000, -100, -123_456, 1_234_567].map(count);
        assert_eq!(counts, ["0", "999", "1,000", "-100", "-123,456", "1,234,567"]);
        assert_eq!([size(1_023.0), size(1_572_864.0)], ["1023 B", "1.5 MiB"]);
        assert_eq!(time(i64::MAX).into_string(), i64::MAX.to_string());
        assert!(time(0).into_string().contains("1970-01-01 00:00:00.000 UTC"));
    }
}
