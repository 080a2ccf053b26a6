//! Reads and writes dates with a time of day.

use std::fmt::Display;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The year 10000 in ms since 1970. RFC 3339 cannot write it.
pub const END_MS: i64 = 253_402_300_800_000;

/// Formats ms since 1970 as `2026-12-24T08:30:00Z`. Producers choose any timestamp, so a time before
/// 1970 or after 9999 becomes the nearest one in between.
#[must_use]
pub fn date(ms: i64) -> impl Display {
    humantime::format_rfc3339_seconds(clamped(ms))
}

/// As [`date`], but `2026-12-24T08:30:00.250Z`.
#[must_use]
pub fn date_with_millis(ms: i64) -> impl Display {
    humantime::format_rfc3339_millis(clamped(ms))
}

fn clamped(ms: i64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(ms.clamp(0, END_MS - 1).unsigned_abs())
}

/// A time that was read from text.
#[derive(Debug, Clone, Copy)]
pub struct Parsed {
    /// Nanoseconds since 1970.
    pub nanos: i128,
    /// Whether the text has an offset or names UTC. Otherwise it was taken as UTC.
    pub has_zone: bool,
}

impl Parsed {
    /// Milliseconds since 1970, rounded down.
    #[must_use]
    pub fn millis(self) -> i64 {
        // It fits, because a year has four digits.
        self.nanos.div_euclid(1_000_000) as i64
    }
}

/// Accepts only RFC 3339.
#[must_use]
pub fn parse_rfc3339(text: &str) -> Option<Parsed> {
    let nanos = OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos();
    Some(Parsed { nanos, has_zone: true })
}

/// Also accepts the other spellings of ISO 8601 and of databases: without a time, seconds or a zone,
/// and with a zone such as `UTC`, `+01` or `+0100`.
#[must_use]
pub fn parse(text: &str) -> Option<Parsed> {
    let (day, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, "00:00"));
    let zone_at = time.find(|character| !matches!(character, '0'..='9' | ':' | '.'));
    let (time, zone) = time.split_at(zone_at.unwrap_or(time.len()));
    let zone = zone.trim_start().to_ascii_uppercase();
    let offset = match zone.as_str() {
        "" | "Z" | "UTC" => "Z".to_owned(),
        offset => match offset.split_at_checked("+01".len())? {
            (hours, "") => format!("{hours}:00"),
            (hours, minutes) => format!("{hours}:{}", minutes.strip_prefix(':').unwrap_or(minutes)),
        },
    };
    let seconds = if time.len() == "08:30".len() { ":00" } else { "" };
    let parsed = parse_rfc3339(&format!("{day}T{time}{seconds}{offset}"))?;
    Some(Parsed { has_zone: !zone.is_empty(), ..parsed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_has_a_date_that_can_be_read_again() {
        for (ms, text) in [
            (1_798_101_000_250, "2026-12-24T08:30:00.250Z"),
            (i64::MIN, "1970-01-01T00:00:00.000Z"),
            (i64::MAX, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(date_with_millis(ms).to_string(), text);
            assert_eq!(date(ms).to_string(), format!("{}Z", &text[..19]));
            assert_eq!(parse(text).unwrap().millis(), ms.clamp(0, END_MS - 1));
        }
    }
}
