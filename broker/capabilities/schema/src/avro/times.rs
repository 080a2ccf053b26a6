//! Converts dates and times in ISO 8601 to the numbers of Avro's logical types.

use strandline_text::dates::{self, Parsed};

use super::{Kind, Type};
use crate::connect::Temporal;

const NANOS_PER_DAY: i64 = 86_400_000_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Date,
    TimeOfDay,
    /// In UTC, unless the text has an offset.
    Timestamp,
    LocalTimestamp,
}

/// What the integers of a type count.
#[derive(Debug, Clone, Copy)]
pub(super) struct TimeType {
    form: Form,
    unit_nanos: i64,
}

impl TimeType {
    pub(super) fn new(of_type: &Type) -> Option<Self> {
        let (form, unit_nanos) = match (of_type.temporal(), of_type.text("logicalType")) {
            (Some(Temporal::Days), _) => (Form::Date, NANOS_PER_DAY),
            (Some(Temporal::Time(micros)), _) => (Form::TimeOfDay, micros * 1_000),
            (Some(Temporal::Timestamp(micros)), _) => (Form::Timestamp, micros * 1_000),
            (Some(Temporal::LocalTimestamp(micros)), _) => (Form::LocalTimestamp, micros * 1_000),
            (None, Some("timestamp-nanos")) => (Form::Timestamp, 1),
            (None, Some("local-timestamp-nanos")) => (Form::LocalTimestamp, 1),
            _ => return None,
        };
        matches!(of_type.kind, Kind::Int | Kind::Long).then_some(Self { form, unit_nanos })
    }

    /// `None` also if the type would lose digits or the offset.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        let text = text.trim();
        let Parsed { nanos, has_zone } = match self.form {
            Form::TimeOfDay => dates::parse(&format!("1970-01-01T{text}"))?,
            _ => dates::parse(text)?,
        };
        if has_zone && self.form != Form::Timestamp {
            return None;
        }
        let unit = i128::from(self.unit_nanos);
        (nanos / unit).try_into().ok().filter(|_| nanos % unit == 0)
    }

    /// The text that it accepts, for an error.
    pub(super) fn expected(self) -> String {
        let example = match self.form {
            Form::Date => return "a date such as 2026-12-24".to_owned(),
            Form::TimeOfDay => "08:30:00",
            Form::Timestamp => "2026-12-24T08:30:00Z",
            Form::LocalTimestamp => "2026-12-24T08:30:00, without an offset and",
        };
        let digits = 9 - self.unit_nanos.ilog10();
        format!("a time such as {example} with at most {digits} digits after the point")
    }
}

#[cfg(test)]
mod tests {
    use crate::{Format, Framed, Part, Schema};

    fn stored(schema: &str, text: &str) -> Option<String> {
        let schema = Schema::parse(Format::Avro, schema, &[]).unwrap();
        let record = schema.encode(1, None, format!("{text:?}").as_bytes()).ok()?;
        Some(schema.decode(&Framed::read(Part::Value, &record, [].into_iter()).unwrap()).unwrap())
    }

    #[test]
    fn a_time_in_text_keeps_its_value_or_is_refused() {
        for (logical, text, number) in [
            ("date", "2026-12-24", Some(20_811_i64)),
            ("date", "1969-12-31 00:00:00", Some(-1)),
            ("date", "2026-12-24 08:30", None),
            ("date", "2026-02-30", None),
            ("time-millis", "08:30", Some(30_600_000)),
            ("time-micros", "00:00:01.000002", Some(1_000_002)),
            ("timestamp-millis", "2026-12-24T08:30:00Z", Some(1_798_101_000_000)),
            ("timestamp-millis", "2026-12-24 09:30:00.25+01", Some(1_798_101_000_250)),
            ("timestamp-millis", "2026-12-24 03:00 -0530", Some(1_798_101_000_000)),
            ("timestamp-millis", "2026-12-24T08:30:00.0001Z", None),
            ("timestamp-millis", "2026-12-24 08:30 CET", None),
            ("timestamp-micros", "1969-12-31T23:59:59.999999+00:00", Some(-1)),
            ("timestamp-nanos", "1970-01-01T00:00:00.000000007", Some(7)),
            ("timestamp-nanos", "9999-01-01", None),
            ("local-timestamp-millis", "2026-12-24 08:30", Some(1_798_101_000_000)),
            ("local-timestamp-millis", "2026-12-24 08:30+01", None),
            ("unknown", "2026-12-24", None),
        ] {
            let kind = if matches!(logical, "date" | "time-millis") { "int" } else { "long" };
            let schema = format!(r#"["null", {{"type": "{kind}", "logicalType": "{logical}"}}]"#);
            assert_eq!(
                stored(&schema, text),
                number.map(|it| it.to_string()),
                "{text} as {logical}"
            );
        }
    }

    #[test]
    fn text_stays_text_in_a_union_that_has_a_string() {
        let schema = r#"[{"type": "int", "logicalType": "date"}, "string"]"#;
        assert!(stored(schema, "2026-12-24").unwrap().contains("2026-12-24"));
    }
}
