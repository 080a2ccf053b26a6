//! Rewrites the dates of spreadsheets in the order and with the separators of ISO 8601.

use std::borrow::Cow;

use anyhow::{Result, bail};

/// For dates that can be read in several ways.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::enum_variant_names, reason = "they are the values of --date-order")]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
    /// Digits such as `202612240830` are a date, and do not count from 1970.
    YearFirst,
}

struct Parts<'a> {
    /// As they are written. The first or the last is a year of four digits.
    numbers: [&'a str; 3],
    separator: char,
    time: &'a str,
}

impl<'a> Parts<'a> {
    fn new(text: &'a str) -> Option<Self> {
        let (day, time) = text.split_once([' ', 'T']).unwrap_or((text, ""));
        let separator = day.chars().find(|it| matches!(it, '-' | '/' | '.'))?;
        let mut numbers = day.splitn(3, separator);
        let numbers = [numbers.next()?, numbers.next()?, numbers.next()?];
        let is_date = matches!(numbers.map(str::len), [4, 1 | 2, 1 | 2] | [1 | 2, 1 | 2, 4])
            && numbers.iter().all(|number| number.bytes().all(|byte| byte.is_ascii_digit()));
        is_date.then_some(Self { numbers, separator, time })
    }
}

pub(crate) fn is_date(text: &str) -> bool {
    Parts::new(text).is_some()
}

/// Text that is no date, or is in ISO 8601 already, stays as it is. The caller checks the calendar.
pub(crate) fn to_iso(text: &str, order: Option<DateOrder>) -> Result<Cow<'_, str>> {
    let Some(Parts { numbers, separator, time }) = Parts::new(text.trim()) else {
        return Ok(text.into());
    };
    let hours = with_24_hours(time);
    if separator == '-' && numbers.map(str::len) == [4, 2, 2] && hours.is_none() {
        return Ok(text.into());
    }
    let [first, second, third] = numbers;
    let [year, month, day] = match order {
        _ if first.len() == 4 => numbers,
        Some(DateOrder::MonthFirst) => [third, first, second],
        None | Some(DateOrder::YearFirst) if separator != '.' => bail!(
            "dates such as `{text:.40}` may begin with the month or the day; pass --date-order mdy \
             or --date-order dmy"
        ),
        _ => [third, second, first],
    };
    let time = hours.as_deref().unwrap_or(time);
    let between = if time.is_empty() { "" } else { "T" };
    Ok(format!("{year}-{month:0>2}-{day:0>2}{between}{time}").into())
}

/// The length of `202612240830`. As milliseconds, such digits are a plausible time in 1976.
pub(crate) const MINUTE_DIGITS: usize = 12;

/// ISO 8601 for `20261224`, `202612240830` and `20261224083000`. The caller checks the calendar.
pub(crate) fn from_digits(text: &str) -> Option<String> {
    if !matches!(text.len(), 8 | 12 | 14) || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let year = &text[..4];
    let [month, day, hour, minute, second] =
        [4, 6, 8, 10, 12].map(|at| text.get(at..at + 2).unwrap_or("00"));
    // Databases use the year 9999 for "no end".
    let is_date = (("1800".."2200").contains(&year) || year == "9999")
        && ("01"..="12").contains(&month)
        && ("01"..="31").contains(&day)
        && hour < "24"
        && minute < "60"
        && second < "60";
    is_date.then(|| format!("{year}-{month}-{day}T{hour}:{minute}:{second}"))
}

/// `08:30` for `8:30`, and `20:30` for `8:30 PM`. `None` if there is nothing to change.
fn with_24_hours(time: &str) -> Option<String> {
    let (digits, rest) = time.split_once(':')?;
    let (hour, rest) = match (digits.parse::<u8>().ok()?, rest.split_once(' ')) {
        (hour @ 1..=12, Some((rest, "AM" | "am"))) => (hour % 12, rest),
        (hour @ 1..=12, Some((rest, "PM" | "pm"))) => (hour % 12 + 12, rest),
        (hour, _) if digits.len() == 1 => (hour, rest),
        _ => return None,
    };
    Some(format!("{hour:02}:{rest}"))
}
