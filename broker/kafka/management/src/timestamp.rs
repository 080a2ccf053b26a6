//! Parses times that users enter.

use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_text::dates;

/// Numbers in this range are seconds since 1970, from 1973 to 5138. In ms they would be days of
/// 1970 to 1973.
const SECONDS: std::ops::Range<i64> = 100_000_000..100_000_000_000;

/// Milliseconds since 1970: from a number of ms or s, an age such as `1h`, or a date, which is in
/// UTC unless it has an offset.
///
/// # Errors
/// What is accepted.
pub fn timestamp(text: &str) -> Result<i64, String> {
    timestamp_at(text, SystemClock::default().unix_millis())
}

fn timestamp_at(text: &str, now_ms: i64) -> Result<i64, String> {
    let text = text.trim().trim_start_matches('@');
    if let Ok(number) = text.parse::<i64>() {
        return Ok(of_number(number));
    }
    if text.eq_ignore_ascii_case("now") {
        return Ok(now_ms);
    }
    if let Ok(age) = humantime::parse_duration(text.strip_prefix('-').unwrap_or(text)) {
        let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
        return Ok(now_ms.saturating_sub(age).max(0));
    }
    instant(text).ok_or_else(|| {
        "expected an age (1h, 2days), a date (2026-12-24, 2026-12-24T08:30:00Z, 2026-12-24 \
         09:30+01:00; in UTC without an offset), or ms since 1970"
            .to_owned()
    })
}

/// A time in data: a date, or seconds or ms since 1970. Seconds may have a fraction.
pub fn instant(text: &str) -> Option<i64> {
    let text = text.trim();
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let Ok(number) = whole.parse::<i64>() else { return date(text) };
    let ms: u16 = format!("{fraction:0<3.3}").parse().ok()?;
    // A smaller number is more likely a year or a date without hyphens than a day in 1970.
    let time = of_number(number) + if SECONDS.contains(&number) { ms.into() } else { 0 };
    (SECONDS.end..SECONDS.end * 1_000).contains(&time).then_some(time)
}

/// Whether a timestamp in ms is probably one in seconds.
pub fn looks_like_seconds(timestamp: i64) -> bool {
    SECONDS.contains(&timestamp)
}

fn of_number(number: i64) -> i64 {
    if SECONDS.contains(&number) { number * 1_000 } else { number }
}

/// Kafka has no timestamps before 1970, but an offset can move the first day there.
fn date(text: &str) -> Option<i64> {
    Some(dates::parse(text).filter(|_| text >= "1970")?.millis().max(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_dates_seconds_and_milliseconds_are_understood() {
        let now = 1_800_000_000_000;
        let cases = [
            ("1h", now - 3_600_000),
            ("@-1h", now - 3_600_000),
            ("now", now),
            (" 2days ", now - 172_800_000),
            ("2026-12-24", 1_798_070_400_000),
            ("2026-12-24T08:30:00Z", 1_798_101_000_000),
            ("2026-12-24 08:30:00", 1_798_101_000_000),
            ("2026-12-24T09:30:00+01:00", 1_798_101_000_000),
            ("2026-12-24 03:00 -0530", 1_798_101_000_000),
            ("2026-12-24t08:30:00.250z", 1_798_101_000_250),
            ("2026-12-24 08:30:00.000 UTC", 1_798_101_000_000),
            ("1798070400", 1_798_070_400_000),
            ("1798070400.25", 1_798_070_400_250),
            ("1798070400000", 1_798_070_400_000),
            ("0", 0),
            ("-1", -1),
        ];
        for (text, expected) in cases {
            assert_eq!(timestamp_at(text, now), Ok(expected), "{text}");
        }
        for text in [
            "yesterday",
            "1969-12-31",
            "2026-12-24T08:30+25:00",
            "2026-12-24T08:30+1",
            "2026-12-2ä",
        ] {
            assert!(timestamp_at(text, now).is_err(), "{text}");
        }
    }
}
