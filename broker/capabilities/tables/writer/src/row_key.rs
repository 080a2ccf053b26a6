//! What identifies a row of an upsert table. `docs/formats/tables.md` describes the stored form.

use std::collections::BTreeMap;
use std::hash::Hasher as _;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use siphasher::sip128::{Hasher128 as _, SipHasher13};
use strandline_schema::decimal::Number;
use strandline_schema::rows::{Datum, Member, Shape};

use crate::version::{VERSION_BYTES, Version};

/// The size of a key with its version.
pub(crate) const STATE_BYTES: usize = 16 + VERSION_BYTES;

/// JSON that is nested more deeply counts as text.
const JSON_DEPTH_MAX: usize = 16;

/// A hash that is wide enough to stand for the key. It is part of the stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct RowKey(pub(crate) u128);

#[derive(Default)]
struct KeyHasher(SipHasher13);

impl RowKey {
    /// With a `partition`, the key counts only within it.
    pub(crate) fn of_bytes(partition: Option<i32>, key: &[u8]) -> Self {
        let mut hasher = KeyHasher::default();
        hasher.0.write(&partition.unwrap_or(-1).to_be_bytes());
        hasher.part(b'b', key);
        hasher.finish()
    }

    /// The same for all keys with these values, whatever the widths of their numbers.
    pub(crate) fn of_fields<'a>(fields: impl Iterator<Item = (&'a Member, &'a Datum<'a>)>) -> Self {
        let mut hasher = KeyHasher::default();
        hasher.fields(fields);
        hasher.finish()
    }

    pub(crate) fn state(self, version: Version) -> [u8; STATE_BYTES] {
        let mut state = [0; STATE_BYTES];
        state[..16].copy_from_slice(&self.0.to_be_bytes());
        state[16..].copy_from_slice(&version.to_bytes());
        state
    }

    pub(crate) fn of_state(state: &[u8]) -> Option<(Self, Version)> {
        let (key, rest) = state.split_first_chunk()?;
        Some((Self(u128::from_be_bytes(*key)), Version::of_bytes(rest)?))
    }
}

impl KeyHasher {
    fn part(&mut self, kind: u8, bytes: &[u8]) {
        self.0.write(&[kind]);
        self.0.write(&(bytes.len() as u64).to_be_bytes());
        self.0.write(bytes);
    }

    fn number(&mut self, text: &str, scale: u32) {
        let number = Number::parse(text).map(|number| number.scaled(scale).to_string());
        self.part(b'n', number.as_deref().unwrap_or(text).as_bytes());
    }

    fn fields<'a>(&mut self, fields: impl Iterator<Item = (&'a Member, &'a Datum<'a>)>) {
        let mut present: Vec<_> = fields.filter(|(member, value)| is_set(member, value)).collect();
        present.sort_by_key(|(member, _)| &member.name);
        for (member, value) in present {
            self.part(b'.', member.name.as_bytes());
            self.value(value, &member.shape);
        }
        self.part(b'}', &[]);
    }

    fn value(&mut self, datum: &Datum<'_>, shape: &Shape) {
        match (datum, shape) {
            (Datum::Null, _) => self.part(b'0', &[]),
            (Datum::Boolean(value), _) => self.part(b'?', &[(*value).into()]),
            (Datum::Int(number), _) => self.number(&number.to_string(), 0),
            (Datum::Long(number), _) => self.number(&number.to_string(), 0),
            (Datum::Float(number), _) => self.number(&f64::from(*number).to_string(), 0),
            (Datum::Double(number), _) => self.number(&number.to_string(), 0),
            (Datum::Decimal(number), _) => {
                let scale = if let Shape::Decimal { scale, .. } = shape { *scale } else { 0 };
                self.number(&number.to_string(), scale);
            }
            (Datum::Text(text), Shape::DecimalText) => self.number(text, 0),
            (Datum::Text(text), Shape::Json) => self.json(text, 0),
            // Avro reads a string as bytes, and bytes as a string.
            (Datum::Text(text), _) => self.part(b'b', text.as_bytes()),
            (Datum::Bytes(bytes), _) => self.part(b'b', bytes),
            (Datum::Struct(values), Shape::Struct(members)) => {
                self.fields(members.iter().zip(values))
            }
            (Datum::List(items), Shape::List(inner)) => {
                self.sequence(items, |hasher, item| hasher.value(item, inner));
            }
            (Datum::List(entries), Shape::Map(inner)) => {
                let entries = entries.iter().map(|entry| match entry {
                    Datum::Struct(entry) if let [Datum::Text(name), value] = &entry[..] => {
                        (name, value)
                    }
                    _ => unreachable!("a datum has its shape"),
                });
                self.map(entries.collect(), |hasher, value| hasher.value(value, inner));
            }
            (Datum::List(_) | Datum::Struct(_), _) => unreachable!("a datum has its shape"),
        }
    }

    /// Spaces, escapes and the order of properties do not count.
    fn json(&mut self, text: &str, depth: usize) {
        let inner = |hasher: &mut Self, value: &RawValue| hasher.json(value.get(), depth + 1);
        match text.as_bytes().first().filter(|_| depth < JSON_DEPTH_MAX) {
            Some(b'{') if let Ok(all) = serde_json::from_str(text) => {
                self.map::<String, _>(all, inner)
            }
            Some(b'[') if let Ok(all) = serde_json::from_str::<Vec<_>>(text) => {
                self.sequence(all, inner)
            }
            Some(b'"') if let Ok(text) = serde_json::from_str::<String>(text) => {
                self.part(b'b', text.as_bytes())
            }
            _ => self.number(text, 0),
        }
    }

    fn map<K: AsRef<str>, T>(&mut self, entries: BTreeMap<K, T>, hash: impl Fn(&mut Self, T)) {
        self.part(b'{', &[]);
        self.sequence(entries, |hasher, (name, value)| {
            hasher.part(b'.', name.as_ref().as_bytes());
            hash(hasher, value);
        });
    }

    fn sequence<T>(&mut self, items: impl IntoIterator<Item = T>, hash: impl Fn(&mut Self, T)) {
        self.part(b'[', &[]);
        items.into_iter().for_each(|item| hash(self, item));
        self.part(b']', &[]);
    }

    fn finish(self) -> RowKey {
        RowKey(self.0.finish128().as_u128())
    }
}

/// A member that a newer schema adds must not change the keys that do not set it.
pub(crate) fn is_set(member: &Member, value: &Datum<'_>) -> bool {
    let is_zero = match value {
        Datum::Null => return false,
        Datum::Boolean(false) | Datum::Int(0) | Datum::Long(0) | Datum::Decimal(0) => true,
        Datum::Float(0.0) | Datum::Double(0.0) => true,
        Datum::Text(text) => text.is_empty(),
        Datum::Bytes(bytes) => bytes.is_empty(),
        Datum::List(items) => items.is_empty(),
        _ => false,
    };
    !is_zero || !member.is_implicit
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(members: &[(&str, Shape, Datum<'_>)]) -> RowKey {
        let fields: Vec<_> = members
            .iter()
            .map(|(name, shape, value)| (Member::new(name, shape.clone()), value))
            .collect();
        RowKey::of_fields(fields.iter().map(|(member, value)| (member, *value)))
    }

    #[test]
    fn the_order_of_properties_and_of_map_entries_does_not_count() {
        let json = |text: &'static str| key(&[("id", Shape::Json, Datum::Text(text.into()))]);
        assert_eq!(json(r#"{"a":[1,"x"],"b":{}}"#), json(r#"{"b": {}, "a": [1.0, "\u0078"]}"#));
        for [one, other] in [["1", r#""1""#], ["{}", "[]"], ["[1,2]", "[2,1]"], ["true", "false"]] {
            assert_ne!(json(one), json(other));
        }
        let map = |entries: [(&'static str, i32); 2]| {
            let entries = entries
                .map(|(name, n)| Datum::Struct(vec![Datum::Text(name.into()), Datum::Int(n)]));
            key(&[("id", Shape::Map(Box::new(Shape::Int)), Datum::List(entries.into()))])
        };
        assert_eq!(map([("a", 1), ("b", 2)]), map([("b", 2), ("a", 1)]));
        assert_ne!(map([("a", 1), ("b", 2)]), map([("b", 1), ("a", 2)]));
    }

    #[test]
    fn a_key_counts_by_its_value() {
        let (id, unset) = (("id", Shape::Int, Datum::Int(70)), ("at", Shape::Int, Datum::Null));
        let own = key(std::slice::from_ref(&id));
        for same in [
            ("id", Shape::Long, Datum::Long(70)),
            ("id", Shape::Decimal { precision: 9, scale: 2 }, Datum::Decimal(7_000)),
            ("id", Shape::DecimalText, Datum::Text("70.0".into())),
        ] {
            assert_eq!(key(&[unset.clone(), same]), own);
        }
        for other in [("id", Shape::Text, Datum::Text("70".into())), ("at", Shape::Int, id.2)] {
            assert_ne!(key(&[other]), own);
        }
        assert_eq!(
            own,
            RowKey(198_702_856_533_898_199_955_246_394_107_335_565_956),
            "stored tables have this hash"
        );
    }
}
