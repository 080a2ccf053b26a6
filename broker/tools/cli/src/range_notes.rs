//! Says how `consume` and `replay` have understood a range.

use strandline_text::dates::date;

use super::arguments::Position;
use super::output::note;

/// A number up to this that is read as milliseconds was probably meant as a year or a date.
const DATE_MAX: i64 = 99_991_231;

/// Names the ends of a range, if it has any.
pub(super) fn note_range(from: Option<Position>, to: Option<Position>) {
    if from.or(to).is_some() {
        note(describe(from, to));
    }
}

fn describe(from: Option<Position>, to: Option<Position>) -> String {
    let name = |position: Option<Position>, default: &str| match position {
        Some(Position::Offset(offset)) => format!("offset {offset}"),
        Some(Position::Time(ms @ 0..)) => date(ms).to_string(),
        Some(Position::Time(ms)) => format!("timestamp {ms}"),
        None => default.to_owned(),
    };
    let is_like_date = |position| matches!(position, Position::Time(1..=DATE_MAX) | Position::Offset(1970..=2100 | 19_700_101..=21_001_231));
    let hint = match [from, to].into_iter().flatten().any(is_like_date) {
        true => "; if you meant a date, write it as YYYY-MM-DD",
        false => "",
    };
    format!(
        "reading each partition from {} up to {}{hint}",
        name(from, "its start"),
        name(to, "its end")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_numbers_that_look_like_dates_get_a_hint() {
        for (to, named, has_hint) in [
            (Position::Offset(2026), "offset 2026", true),
            (Position::Offset(500), "offset 500", false),
            (Position::Time(20_991_231), "1970-01-01T05:49:51Z", true),
            (Position::Time(1_798_070_400_000), "2026-12-24T00:00:00Z", false),
        ] {
            let text = describe(None, Some(to));
            assert!(text.contains(named) && text.contains("YYYY") == has_hint, "{text}");
        }
    }
}
