//! Debezium's change events. Each has the row `after` the change, the kind of change in `op`, and its
//! place in the database's log in `source`.

use strandline_schema::rows::{Datum, Member, Shape};

use crate::version::{Kind, LogPoint};

/// What an event has for a large value that has not changed, unless the database logs whole rows.
const UNAVAILABLE: &str = "__debezium_unavailable_value";

/// The same as the only item of a `uuid[]`, and as an `hstore` in JSON.
const UNAVAILABLE_UUID: &str = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";
const UNAVAILABLE_HSTORE: &str =
    r#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#;

/// The members of an event that a table needs.
pub(crate) const USED: [&str; 2] = ["after", "source"];

/// The members of `source` that order the events of PostgreSQL, MySQL, SQL Server and Oracle, the
/// most significant first.
const POSITIONS: [&[&str]; 4] = [&["lsn"], &["file", "pos", "row"], &["change_lsn"], &["scn"]];

/// Where the events of one schema have their parts.
#[derive(Debug)]
pub(crate) struct Events {
    op: usize,
    after: usize,
    source: Option<usize>,
    /// Within `source`.
    position: Vec<usize>,
    time: Option<usize>,
}

impl Events {
    /// Returns the members of the rows too. An error is the reason to reject the records.
    pub(crate) fn of(shape: &Shape) -> Result<(Self, Vec<Member>), String> {
        let (Some((op, _)), Some((after, Shape::Struct(row)))) =
            (member(shape, "op"), member(shape, "after"))
        else {
            return Err("the value is no change event, because it lacks `op` or `after`".to_owned());
        };
        let (source, of_source) = member(shape, "source").unzip();
        let place = |name: &&str| Some(member(of_source?, name)?.0);
        let position = POSITIONS.iter().find_map(|names| names.iter().map(place).collect());
        let (position, time) = (position.unwrap_or_default(), place(&"ts_ms"));
        Ok((Self { op, after, source, position, time }, row.clone()))
    }

    /// The new row, which is null after a deletion, and the place of the event in the log.
    pub(crate) fn unwrap<'a>(&self, event: Datum<'a>) -> Result<(Datum<'a>, LogPoint), String> {
        let Datum::Struct(mut members) = event else { return Ok(Default::default()) };
        let part = |at: usize| match &members[self.source?] {
            Datum::Struct(source) => number(&source[at]),
            _ => None,
        };
        let position = self
            .position
            .iter()
            .try_fold(0_u128, |high, at| high.checked_mul(1 << 48)?.checked_add(part(*at)?));
        let time_ms = self.time.and_then(|at| part(at)?.try_into().ok());
        let (position, time_ms) = (position.unwrap_or(0), time_ms.unwrap_or(0));
        let row = std::mem::take(&mut members[self.after]);
        let op = if let Datum::Text(op) = &members[self.op] { &**op } else { "" };
        let kind = match op {
            _ if (position, time_ms) == (0, 0) => Kind::Unknown,
            "r" => Kind::Snapshot,
            "d" => Kind::Deletion,
            _ => Kind::Write,
        };
        let point = LogPoint { position, time_ms, kind };
        match (op, &row) {
            ("d", _) => Ok((Datum::Null, point)),
            ("c" | "r" | "u", Datum::Struct(_)) => Ok((row, point)),
            _ => Err(format!("an event with op={op:.10} and without a row cannot be applied")),
        }
    }
}

fn member<'a>(shape: &'a Shape, name: &str) -> Option<(usize, &'a Shape)> {
    let Shape::Struct(members) = shape else { return None };
    members.iter().enumerate().find(|(_, of)| of.name == name).map(|(at, of)| (at, &of.shape))
}

/// A number, also as `mysql-bin.000003` or as `00000027:00000758:0005`.
fn number(datum: &Datum<'_>) -> Option<u128> {
    match datum {
        Datum::Int(number) => (*number).try_into().ok(),
        Datum::Long(number) => (*number).try_into().ok(),
        Datum::Text(text) if text.contains(':') => {
            u128::from_str_radix(&text.replace(':', ""), 16).ok()
        }
        Datum::Text(text) => text.rsplit('.').next()?.parse().ok(),
        _ => None,
    }
}

/// Whether a value stands for "unchanged".
pub(crate) fn is_unavailable(datum: &Datum<'_>) -> bool {
    match datum {
        Datum::Text(text) => text == UNAVAILABLE || text == UNAVAILABLE_HSTORE,
        Datum::List(items) if matches!(&items[..], [Datum::Text(only)] if only == UNAVAILABLE_UUID) => {
            true
        }
        Datum::Bytes(bytes) => **bytes == *UNAVAILABLE.as_bytes(),
        // An array of numbers has one for each byte of the text.
        Datum::List(items) if matches!(items.first(), Some(Datum::Int(_) | Datum::Long(_))) => {
            items.iter().map(number).eq(UNAVAILABLE.bytes().map(|byte| Some(byte.into())))
        }
        Datum::List(inner) | Datum::Struct(inner) => inner.iter().any(is_unavailable),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unwrap(op: &str, value: &str, file: &str, pos: i64) -> Result<(bool, u128), String> {
        let of = |names: &[&str]| {
            Shape::Struct(names.iter().map(|name| Member::new(name, Shape::Text)).collect())
        };
        let shapes =
            [("after", of(&["a"])), ("op", Shape::Text), ("source", of(&["pos", "file", "row"]))];
        let shape = Shape::Struct(shapes.map(|(name, shape)| Member::new(name, shape)).into());
        let source = Datum::Struct(vec![Datum::Long(pos), Datum::Text(file.into()), Datum::Int(0)]);
        let after = Datum::Struct(vec![Datum::Text(value.into())]);
        let event = Datum::Struct(vec![after, Datum::Text(op.into()), source]);
        Events::of(&shape)?.0.unwrap(event).map(|(row, at)| (row != Datum::Null, at.position))
    }

    #[test]
    fn events_are_ordered_by_their_place_in_the_log() {
        let (update, deletion) =
            (unwrap("u", "x", "bin.000009", 1 << 40), unwrap("d", "", "bin.000010", 4));
        let ((has_row, earlier), (has_none, later)) = (update.unwrap(), deletion.unwrap());
        assert!(has_row && !has_none && earlier > 0 && earlier < later);

        assert!(unwrap("t", "", "", 0).is_err());
    }
}
