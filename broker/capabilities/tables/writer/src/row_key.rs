//! What identifies a row of an upsert table, and which of two records of a key is the later one.
//! `docs/formats/tables.md` describes the stored form.

use std::hash::Hasher as _;

use siphasher::sip128::{Hasher128 as _, SipHasher13};
use strandline_schema::decimal::Number;
use strandline_schema::rows::{Datum, Member, Shape};

/// The size of a key with its version.
pub(crate) const STATE_BYTES: usize = 44;

/// A hash that is wide enough to stand for the key. It is part of the stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RowKey(pub(crate) u128);

/// The place of a record among those of its key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) partition: i32,
    /// That of a change event in its database, or 0.
    pub(crate) position: u128,
    pub(crate) timestamp_ms: i64,
}

/// What counts of a key's schema.
#[derive(Debug)]
pub(crate) struct KeyForm {
    type_name: Option<String>,
    shape: Shape,
}

impl KeyForm {
    pub(crate) fn new(type_name: Option<&str>, mut shape: Shape, is_debezium: bool) -> Self {
        // Debezium has no aliases for renamed columns, but keeps those of a key in their order.
        if let (Shape::Struct(members), true) = (&mut shape, is_debezium) {
            (1..).zip(members).for_each(|(at, member)| member.name = format!("column {at}"));
        }
        // As in Avro, the namespace does not count.
        let type_name = type_name.filter(|_| !is_debezium).and_then(|of| of.rsplit('.').next());
        Self { type_name: type_name.map(str::to_owned), shape }
    }
}

/// Keys whose forms differ in this text may be meant to be the same, and yet have several rows.
impl std::fmt::Display for KeyForm {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let members = if let Shape::Struct(members) = &self.shape { &members[..] } else { &[] };
        let mut names: Vec<&str> = members.iter().map(|member| &*member.name).collect();
        names.sort_unstable();
        write!(f, "{}({})", self.type_name.as_deref().unwrap_or_default(), names.join(", "))
    }
}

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

    /// The same for all keys with this value and type, whatever the widths of their numbers.
    pub(crate) fn of_value(key: &Datum<'_>, KeyForm { type_name, shape }: &KeyForm) -> Self {
        let mut hasher = KeyHasher::default();
        type_name.iter().for_each(|name| hasher.part(b't', name.as_bytes()));
        hasher.value(key, shape);
        hasher.finish()
    }

    pub(crate) fn state(self, version: Version) -> [u8; STATE_BYTES] {
        let mut state = [0; STATE_BYTES];
        state[..16].copy_from_slice(&self.0.to_be_bytes());
        state[16..20].copy_from_slice(&version.partition.to_be_bytes());
        state[20..36].copy_from_slice(&version.position.to_be_bytes());
        state[36..].copy_from_slice(&version.timestamp_ms.to_be_bytes());
        state
    }

    pub(crate) fn of_state(state: &[u8]) -> Option<(Self, Version)> {
        let (key, rest) = state.split_first_chunk()?;
        let (partition, rest) = rest.split_first_chunk()?;
        let (position, timestamp_ms) = rest.split_first_chunk()?;
        let version = Version {
            partition: i32::from_be_bytes(*partition),
            position: u128::from_be_bytes(*position),
            timestamp_ms: i64::from_be_bytes(timestamp_ms.try_into().ok()?),
        };
        Some((Self(u128::from_be_bytes(*key)), version))
    }
}

impl Version {
    /// The version that a key has after this record; `None` if the record is older than `current`.
    ///
    /// Within a partition, the record that is read later always wins. It inherits the highest position
    /// and timestamp, so that the result does not depend on the order in which partitions are read.
    pub(crate) fn after(self, current: Self) -> Option<Self> {
        if self.partition == current.partition {
            let position = self.position.max(current.position);
            let timestamp_ms = self.timestamp_ms.max(current.timestamp_ms);
            return Some(Self { position, timestamp_ms, ..self });
        }
        let both_have_positions = self.position.min(current.position) > 0;
        let rank = |of: Self| {
            (both_have_positions.then_some(of.position), of.timestamp_ms, of.position, of.partition)
        };
        (rank(self) > rank(current)).then_some(self)
    }

    /// Whether the positions in two partitions give another order than the timestamps.
    pub(crate) fn contradicts(self, other: Self) -> bool {
        let orders =
            [self.position.cmp(&other.position), other.timestamp_ms.cmp(&self.timestamp_ms)];
        self.partition != other.partition
            && self.position.min(other.position) > 0
            && orders[0] == orders[1]
            && orders[0].is_ne()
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
            // Avro reads a string as bytes, and bytes as a string.
            (Datum::Text(text), _) => self.part(b'b', text.as_bytes()),
            (Datum::Bytes(bytes), _) => self.part(b'b', bytes),
            (Datum::Struct(values), Shape::Struct(members)) => {
                let mut present: Vec<_> = members.iter().zip(values).filter(is_present).collect();
                present.sort_by_key(|(member, _)| &member.name);
                for (member, value) in present {
                    self.part(b'.', member.name.as_bytes());
                    self.value(value, &member.shape);
                }
                self.part(b'}', &[]);
            }
            (Datum::List(items), Shape::List(inner) | Shape::Map(inner)) => {
                self.part(b'[', &[]);
                for item in items {
                    match (item, shape) {
                        (Datum::Struct(entry), Shape::Map(_)) => {
                            self.value(&entry[0], &Shape::Text);
                            self.value(&entry[1], inner);
                        }
                        _ => self.value(item, inner),
                    }
                }
                self.part(b']', &[]);
            }
            (Datum::List(_) | Datum::Struct(_), _) => unreachable!("a datum has its shape"),
        }
    }

    fn finish(self) -> RowKey {
        RowKey(self.0.finish128().as_u128())
    }
}

/// A member that a newer schema adds must not change the keys that do not use it. In Protobuf, those
/// have its zero value.
fn is_present((member, value): &(&Member, &Datum<'_>)) -> bool {
    let is_zero = match value {
        Datum::Null => return false,
        Datum::Boolean(false) | Datum::Int(0) | Datum::Long(0) | Datum::Decimal(0) => true,
        Datum::Text(text) => text.is_empty(),
        Datum::Bytes(bytes) => bytes.is_empty(),
        Datum::List(items) => items.is_empty(),
        _ => false,
    };
    !is_zero || member.number.is_none()
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{Rng as _, SeedableRng as _};

    use super::*;

    fn key(members: &[(&str, Shape, Datum<'_>)]) -> RowKey {
        let shape = members.iter().map(|(name, shape, _)| Member::new(name, shape.clone()));
        let values = members.iter().map(|(.., value)| value.clone());
        let form = KeyForm::new(None, Shape::Struct(shape.collect()), false);
        RowKey::of_value(&Datum::Struct(values.collect()), &form)
    }

    #[test]
    fn names_count_except_for_debezium() {
        let key = |type_name, member, is_debezium| {
            let shape = Shape::Struct(vec![Member::new(member, Shape::Int)]);
            let form = KeyForm::new(Some(type_name), shape, is_debezium);
            (RowKey::of_value(&Datum::Struct(vec![Datum::Int(1)]), &form), form.to_string())
        };
        let own = key("a.User", "id", false);
        assert_eq!(own, key("b.User", "id", false));
        for other in [key("a.Order", "id", false), key("a.User", "number", false)] {
            assert!(own.0 != other.0 && own.1 != other.1);
        }
        assert_eq!(key("a.Key", "id", true), key("b.Id", "order_id", true));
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

    #[test]
    fn the_order_in_which_partitions_are_read_does_not_matter() {
        let mut rng = SmallRng::seed_from_u64(1);
        for round in 0..2_000 {
            let mut version = |partition| Version {
                partition,
                position: if round % 2 == 0 { rng.random_range(1..6) } else { 0 },
                timestamp_ms: if round % 2 == 0 { 0 } else { rng.random_range(0..6) },
            };
            let logs = [0, 1, 2].map(|partition| [(); 3].map(|()| version(partition)));
            let winners = [(); 8].map(|()| {
                let (mut next, mut winner) = ([0; 3], None::<(Version, usize)>);
                while next != [3; 3] {
                    let at = rng.random_range(0..3);
                    let Some(record) = logs[at].get(next[at]) else { continue };
                    let after = winner.map_or(Some(*record), |(current, _)| record.after(current));
                    winner = after.map(|version| (version, next[at])).or(winner);
                    next[at] += 1;
                }
                winner
            });
            assert!(winners.iter().all(|winner| *winner == winners[0]), "{logs:?}");
        }
    }
}
