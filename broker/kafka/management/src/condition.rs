//! Conditions on the fields of records, such as `value.total > 100 and key ~ north`.
//!
//! ```text
//! condition  = all { "or" all }
//! all        = comparison { "and" comparison }
//! comparison = path ("=" | "!=" | "<" | "<=" | ">" | ">=" | "~") literal
//! path       = ("key" | "value") { "." name | "[" index "]" | "[" quoted "]" }
//!            | "header." name | "header[" quoted "]" | "offset" | "timestamp"
//! literal    = number | quoted | word | "true" | "false" | "null"
//! ```

mod parser;

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::HashMap;

use anyhow::Result;
use serde_json::value::RawValue;
use strandline_protocol::record_batch::RecordView;

use crate::encoding::possible_number;

#[derive(Debug, Clone)]
pub struct Condition {
    /// It holds if all comparisons of any entry do.
    any: Vec<Vec<Comparison>>,
    ignores_case: bool,
}

#[derive(Debug, Clone)]
struct Comparison {
    source: Source,
    steps: Vec<Step>,
    operator: Operator,
    literal: Literal,
}

#[derive(Debug, Clone)]
enum Source {
    Key,
    Value,
    Header(String),
    Offset,
    Timestamp,
}

#[derive(Debug, Clone)]
enum Step {
    Field(String),
    Index(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Less,
    AtMost,
    Greater,
    AtLeast,
    Contains,
}

#[derive(Debug, Clone)]
enum Literal {
    Null,
    Number(String),
    Text(String),
}

impl Condition {
    /// # Errors
    /// What is expected, and where.
    pub fn parse(text: &str, ignores_case: bool) -> Result<Self> {
        Ok(Self { any: parser::parse(text)?, ignores_case })
    }

    pub(crate) fn reads_key(&self) -> bool {
        self.any.iter().flatten().any(|comparison| matches!(comparison.source, Source::Key))
    }

    pub(crate) fn reads_value(&self) -> bool {
        self.any.iter().flatten().any(|comparison| matches!(comparison.source, Source::Value))
    }

    pub fn holds(&self, record: &RecordView<'_>) -> bool {
        let holds = |comparison: &Comparison| comparison.holds(record, self.ignores_case);
        self.any.iter().any(|all| all.iter().all(holds))
    }
}

impl Comparison {
    /// A field that is missing or null only equals `null`, as in SQL.
    fn holds(&self, record: &RecordView<'_>, ignores_case: bool) -> bool {
        let fold = |text: &str| if ignores_case { text.to_lowercase() } else { text.to_owned() };
        let order = match (self.field(record), &self.literal) {
            (field, Literal::Null) => return field.is_none() == (self.operator == Operator::Equal),
            (None, _) => return false,
            (Some(field), Literal::Number(text) | Literal::Text(text))
                if self.operator == Operator::Contains =>
            {
                return fold(&field).contains(&fold(text));
            }
            // Protobuf's JSON has 64-bit integers as strings, so strings count as numbers too.
            (Some(field), Literal::Number(number)) => compare_numbers(field.trim(), number),
            (Some(field), Literal::Text(text)) => Some(fold(&field).cmp(&fold(text))),
        };
        match self.operator {
            Operator::Equal | Operator::Contains => order.is_some_and(Ordering::is_eq),
            Operator::NotEqual => order.is_none_or(Ordering::is_ne),
            Operator::Less => order.is_some_and(Ordering::is_lt),
            Operator::AtMost => order.is_some_and(Ordering::is_le),
            Operator::Greater => order.is_some_and(Ordering::is_gt),
            Operator::AtLeast => order.is_some_and(Ordering::is_ge),
        }
    }

    /// The text of the field: that of a JSON string, or else the JSON itself.
    fn field<'a>(&self, record: &RecordView<'a>) -> Option<Cow<'a, str>> {
        let bytes = match &self.source {
            Source::Key => record.key?,
            Source::Value => record.value?,
            Source::Header(name) => {
                record.headers().filter(|of| of.0 == name.as_bytes()).last()?.1?
            }
            Source::Offset => return Some(record.offset.to_string().into()),
            Source::Timestamp => return Some(record.timestamp.to_string().into()),
        };
        if self.steps.is_empty() {
            let string = || serde_json::from_slice::<String>(bytes).ok();
            let decoded = possible_number(bytes).or_else(string);
            return Some(decoded.map_or_else(|| String::from_utf8_lossy(bytes), Cow::Owned));
        }
        // Raw values keep all digits of numbers, and build no tree.
        let mut json = str::from_utf8(bytes).ok()?;
        for step in &self.steps {
            let found: &RawValue = match step {
                Step::Field(name) => {
                    serde_json::from_str::<HashMap<String, _>>(json).ok()?.remove(name)?
                }
                Step::Index(at) => {
                    serde_json::from_str::<Vec<_>>(json).ok()?.into_iter().nth(*at)?
                }
            };
            json = found.get();
        }
        (json != "null")
            .then(|| serde_json::from_str::<String>(json).map_or_else(|_| json.into(), Cow::Owned))
    }
}

/// Integers are compared exactly. `None` unless both are numbers.
fn compare_numbers(one: &str, other: &str) -> Option<Ordering> {
    match (one.parse::<i128>(), other.parse::<i128>()) {
        (Ok(one), Ok(other)) => Some(one.cmp(&other)),
        _ => finite(one)?.partial_cmp(&finite(other)?),
    }
}

fn finite(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use strandline_protocol::codec::Records;
    use strandline_protocol::compression::Codec;
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    const ORDER: &str = r#"{"total": 120.5, "id": 9007199254740993, "big": "77", "paid": true,
        "note": null, "to": {"city": "Köln", "zip code": "50667"}, "items": [{"sku": "Kelp"}]}"#;

    fn holds(text: &str, ignores_case: bool, value: Option<&[u8]>) -> bool {
        let mut batch = RecordBatchBuilder::new(Codec::None).base_offset(7);
        let headers: [(&[u8], Option<&[u8]>); 1] = [(b"trace.id", Some(b"abc"))];
        batch.append(5, Some(&42_i64.to_be_bytes()), value, &headers).unwrap();
        let records = Records::from(batch.build().unwrap());
        let records = records.batches().next().unwrap().unwrap().records(1 << 10).unwrap();
        let record = records.iter().next().unwrap().unwrap();
        Condition::parse(text, ignores_case).unwrap().holds(&record)
    }

    #[test]
    fn fields_are_compared_by_their_kind() {
        for (text, expected) in [
            ("value.total > 100", true),
            ("value.total>=120.5 AND value.total<=120.5", true),
            ("value.total < 99", false),
            ("value.id = 9007199254740992", false),
            ("value.big > 8", true),
            ("value.paid == true", true),
            ("value.to.city = Köln", true),
            ("value.to.city = 'köln'", false),
            ("value.to.city > 5", false),
            (r#"value.to["zip code"] = "50667""#, true),
            ("value.items[0].sku ~ elp", true),
            ("value.items[1].sku != x", false),
            ("value.note = null and value.missing = null and value != null", true),
            ("key = 1 and offset = 7 or key = 42 and timestamp < 6", true),
            ("header.trace.id = abc", true),
            ("timestamp < 1970-01-02 and timestamp < 1h", true),
            ("timestamp > 1970-01-02", false),
        ] {
            assert_eq!(holds(text, false, Some(ORDER.as_bytes())), expected, "{text}");
        }
        assert!(holds("value.to.city = KÖLN and value ~ kELP", true, Some(ORDER.as_bytes())));
        assert!(holds("value = null", false, None));
        assert!(!holds("value.total > 1", false, Some(b"not JSON")));
    }

    #[test]
    fn an_error_says_what_is_expected_and_where() {
        for (text, expected) in [
            ("total > 1", "value.total"),
            ("value.total", "an operator"),
            ("value.total >", "a value"),
            ("value.a = 'b", "closing quote"),
            ("value.a = b c", "`and` or `or` at `c`"),
            ("offset > x", "a number"),
            ("timestamp < banana", "a date"),
            ("value.a > null", "= or !="),
        ] {
            let error = Condition::parse(text, false).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    proptest! {
        #[test]
        fn any_text_is_parsed_or_refused(text in r#"(value|key|header|and|or|[.\[\]'"\\ =<>!~0-9aä]){0,12}"#) {
            if Condition::parse(&text, false).is_ok() {
                holds(&text, true, Some(ORDER.as_bytes()));
            }
        }
    }
}
