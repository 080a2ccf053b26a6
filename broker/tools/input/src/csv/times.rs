//! Reads the cells for dates and timestamps, and finds numbers that probably have another unit.

use std::ops::Range;

use anyhow::Result;

use super::CellType;
use crate::dates::{self, DateOrder, MINUTE_DIGITS};

/// The years 1982 to 2064 as spreadsheets count days. Counted from 1970, they are 2052 to 2134.
const SERIAL_DAYS: Range<i64> = 30_000..60_000;

const SECONDS_PER_DAY: i64 = 86_400;

/// The years 2200 to 9998 in seconds. Databases use the year 9999 for "no end".
const FAR_FUTURE: Range<i64> = 7_258_118_400..253_370_764_800;
const YEAR_10000: i64 = 253_402_300_800;

/// In seconds. A time of our age is earlier than this if its unit is taken 1000 times too small.
const MARCH_1970: i64 = 59 * SECONDS_PER_DAY;

/// The cell in ISO 8601. `None` if it is no date, or may be a count since 1970.
pub(super) fn to_iso(
    cell: &str,
    kind: CellType,
    order: Option<DateOrder>,
) -> Result<Option<String>> {
    let trimmed = cell.trim();
    if dates::is_date(trimmed) {
        return Ok(Some(dates::to_iso(cell, order)?.into_owned()));
    }
    // As a count, such digits would be centuries ahead.
    let is_no_count = kind == CellType::Date
        || kind == CellType::Timestamp { per_second: 1_000 } && trimmed.len() > MINUTE_DIGITS;
    Ok(dates::from_digits(trimmed).filter(|_| is_no_count || order == Some(DateOrder::YearFirst)))
}

/// Why a cell that is read as a count since 1970 may mean another time, and what to do then.
pub(super) fn doubt(cell: &str, kind: CellType) -> Option<&'static str> {
    let number: i64 = cell.parse().ok()?;
    let seconds = match kind {
        CellType::Timestamp { per_second } => number.checked_div(per_second)?,
        _ => number.saturating_mul(SECONDS_PER_DAY),
    };
    if dates::from_digits(cell).is_some() {
        Some("it looks like a date without separators; if it is one, pass --date-order ymd")
    } else if SERIAL_DAYS.contains(&number) {
        Some("spreadsheets count from 1900; if it comes from one, format its column as a date")
    } else if kind != CellType::Date && (1..MARCH_1970).contains(&seconds) {
        Some(
            "in the schema's unit that is early 1970; if it counts seconds or another unit, \
             convert its column",
        )
    } else {
        (FAR_FUTURE.contains(&seconds) || seconds >= YEAR_10000).then_some(
            "in the schema's unit that is after the year 2199; if it means another time, convert \
             its column",
        )
    }
}
