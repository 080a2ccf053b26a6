//! The names that Kafka Connect and Debezium give to dates, times and decimals.

use crate::Result;
use crate::error::refuse;
use crate::rows::{self, Datum, Shape, Types};

/// A string with a time and its offset.
pub(crate) const ZONED_TIMESTAMP: &str = "io.debezium.time.ZonedTimestamp";

/// A record with the fields `scale` and `value`.
pub(crate) const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

/// Bytes whose `scale` is a parameter.
pub(crate) const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
pub(crate) const PRECISION: &str = "connect.decimal.precision";

/// From here on, Debezium means PostgreSQL's `infinity`.
const INFINITE: u64 = 9_223_372_036_825_200_000;

/// The same as a date, which has overflowed. `-infinity` is the next number.
const INFINITE_DAYS: i64 = -2_147_472_692;

/// What an integer counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Temporal {
    Days,
    /// Each with the microseconds of one unit.
    Time(i64),
    Timestamp(i64),
    LocalTimestamp(i64),
}

impl Temporal {
    /// Nanoseconds stay numbers, because a table's types would round them.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "org.apache.kafka.connect.data.Date" | "io.debezium.time.Date" => Self::Days,
            "org.apache.kafka.connect.data.Time" | "io.debezium.time.Time" => Self::Time(1_000),
            "io.debezium.time.MicroTime" => Self::Time(1),
            "org.apache.kafka.connect.data.Timestamp" => Self::Timestamp(1_000),
            "io.debezium.time.Timestamp" => Self::LocalTimestamp(1_000),
            "io.debezium.time.MicroTimestamp" => Self::LocalTimestamp(1),
            _ => return None,
        })
    }

    pub(crate) fn shape(self, types: &Types) -> Shape {
        match self {
            Self::Days => Shape::Date,
            Self::Time(_) => types.time(),
            Self::Timestamp(_) => Shape::Timestamp,
            Self::LocalTimestamp(_) => Shape::LocalTimestamp,
        }
    }

    pub(crate) fn read(self, number: i64, shape: &Shape) -> Result<Datum<'static>> {
        match self {
            Self::Days if number == INFINITE_DAYS => Ok(rows::last_date(true)),
            Self::Days if number == INFINITE_DAYS + 1 => Ok(rows::last_date(false)),
            Self::Days => rows::date(number.try_into().unwrap_or(i32::MAX)),
            Self::Time(unit) => match number.checked_mul(unit) {
                Some(micros) => rows::time(micros, shape),
                None => refuse!("{number} is not a time of day"),
            },
            _ if number.unsigned_abs() >= INFINITE => Ok(rows::end_of_time(number > 0)),
            Self::Timestamp(unit) | Self::LocalTimestamp(unit) => {
                rows::zoned_timestamp(number.checked_mul(unit))
            }
        }
    }
}
