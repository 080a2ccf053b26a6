//! Compares JSON by its meaning.

use crate::decimal::Number;
use crate::json_schema::read_exactly;
use crate::ordered_json::Json;

/// Equal to another one whatever its spaces, escapes, order of members and spelling of numbers. Numbers
/// are never rounded.
#[derive(Debug)]
pub struct JsonValue(Json);

impl JsonValue {
    /// `None` unless it is JSON within the limits of a record.
    pub fn parse(json: &[u8]) -> Option<Self> {
        read_exactly(json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json)).ok().map(Self)
    }
}

impl PartialEq for JsonValue {
    fn eq(&self, other: &Self) -> bool {
        are_equal(&self.0, &other.0)
    }
}

/// The parser has sorted the members of objects.
fn are_equal(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::Number(one), Json::Number(other)) if one != other => {
            Number::parse(one).is_some_and(|one| Some(one) == Number::parse(other))
        }
        (Json::List(one), Json::List(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(a, b)| are_equal(a, b))
        }
        (Json::Object(one), Json::Object(other)) => {
            one.len() == other.len()
                && one.iter().zip(other).all(|(a, b)| a.0 == b.0 && are_equal(&a.1, &b.1))
        }
        _ => one == other,
    }
}
