//! Which fields of a decoded key identify its row, and whether keys of several schemas are comparable.
//!
//! No schema says whether `{id: 1, region: "eu"}` replaces `{id: 1}`. So keys are comparable only while
//! each field that any of them sets is declared by all of them. That does not depend on the order of
//! the records, so a rebuild comes to the same result.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strandline_schema::rows::{Datum, Member, Shape};

use crate::row_key::{RowKey, is_set};

/// The name of a key's type counts as a field with this name.
const TYPE_FIELD: &str = "kafka_type";

/// The only field of a key that is no struct.
const ONLY_FIELD: &str = "key";

/// What the topic's configs say about the fields of keys.
#[derive(Debug)]
pub(crate) struct KeyRules<'a> {
    ignored: &'a [String],
    /// The name that counts for each name of a renamed field.
    names: BTreeMap<&'a String, &'a String>,
}

/// The fields of the keys of one schema.
#[derive(Debug)]
pub(crate) struct KeyForm {
    fields: Vec<Field>,
    /// The value of the first field, if the type counts.
    type_name: Option<Datum<'static>>,
}

#[derive(Debug)]
struct Field {
    member: Member,
    /// Values are comparable if their fields have the same label. An ignored field has none.
    label: Option<String>,
}

/// What a table knows about the keys that it has applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SeenKeys {
    /// The labels that all keys have declared; `None` before the first key.
    common: Option<BTreeSet<String>>,
    /// By name, the labels of the fields that some key has set.
    counted: BTreeMap<String, BTreeSet<String>>,
    /// The names of the ignored fields that some key has set.
    ignored: BTreeSet<String>,
}

impl KeyForm {
    pub(crate) fn new(type_name: Option<&str>, shape: Shape, rules: &KeyRules<'_>) -> Self {
        // As in Avro, the namespace does not count.
        let type_name = type_name.and_then(|of| of.rsplit('.').next());
        let of_type = type_name.map(|name| (name.to_owned(), Member::new(TYPE_FIELD, Shape::Text)));
        let members = match shape {
            Shape::Struct(members) => members,
            shape => vec![Member::new(ONLY_FIELD, shape)],
        };
        let members = members.into_iter().map(|member| (member_kind(&member), member));
        let fields = of_type.into_iter().chain(members).map(|(kind, mut member)| {
            let counts = !rules.ignored.contains(&member.name);
            if let Some(name) = rules.names.get(&member.name).copied().filter(|_| counts) {
                member.name.clone_from(name);
            }
            Field { label: counts.then(|| format!("{}: {kind}", member.name)), member }
        });
        let type_name = type_name.map(|name| Datum::Text(name.to_owned().into()));
        Self { fields: fields.collect(), type_name }
    }

    /// Whether all its keys would share one row.
    pub(crate) fn ignores_all(&self) -> bool {
        self.fields.iter().skip(self.type_name.iter().len()).all(|field| field.label.is_none())
    }

    pub(crate) fn row_key(&self, key: &Datum<'_>) -> RowKey {
        let counted = self.set_fields(key).filter(|(field, _)| field.label.is_some());
        RowKey::of_fields(counted.map(|(field, value)| (&field.member, value)))
    }

    fn set_fields<'a>(
        &'a self,
        key: &'a Datum<'a>,
    ) -> impl Iterator<Item = (&'a Field, &'a Datum<'a>)> {
        let values = if let Datum::Struct(all) = key { all } else { std::slice::from_ref(key) };
        let values = self.type_name.as_slice().iter().chain(values);
        self.fields.iter().zip(values).filter(|(field, value)| is_set(&field.member, value))
    }

    fn labels(&self) -> impl Iterator<Item = &String> {
        self.fields.iter().filter_map(|field| field.label.as_ref())
    }
}

impl SeenKeys {
    /// A renamed field keeps the name under which the table has hashed it.
    pub(crate) fn rules<'a>(
        &self,
        ignored: &'a [String],
        renamed: &'a [Vec<String>],
    ) -> KeyRules<'a> {
        let names = renamed.iter().flat_map(|names| {
            let known = names.iter().find(|name| self.counted.contains_key(*name));
            names.iter().map(move |name| (name, known.unwrap_or(&names[0])))
        });
        KeyRules { ignored, names: names.collect() }
    }

    /// What is known with one more key; `None` if that adds nothing.
    pub(crate) fn with(&self, form: &KeyForm, key: &Datum<'_>) -> Option<Self> {
        let mut next = None;
        let shared = || {
            form.labels().filter(|label| self.common.as_ref().is_none_or(|of| of.contains(*label)))
        };
        if self.common.as_ref().is_none_or(|common| shared().count() < common.len()) {
            next = Some(Self { common: Some(shared().cloned().collect()), ..self.clone() });
        }
        for (Field { member: Member { name, .. }, label }, _) in form.set_fields(key) {
            match label {
                Some(label) if self.counted.get(name).is_none_or(|of| !of.contains(label)) => {
                    let counted = &mut next.get_or_insert_with(|| self.clone()).counted;
                    counted.entry(name.clone()).or_default().insert(label.clone());
                }
                None if !self.ignored.contains(name) => {
                    next.get_or_insert_with(|| self.clone()).ignored.insert(name.clone());
                }
                _ => {}
            }
        }
        next
    }

    /// The names of the fields that only some keys have, or that have several types.
    pub(crate) fn conflicts(&self) -> Vec<&str> {
        let is_common = |labels| self.common.as_ref().is_none_or(|all| all.is_superset(labels));
        let differing = self.counted.iter().filter(|(_, labels)| !is_common(labels));
        differing.map(|(name, _)| name.as_str()).collect()
    }

    /// The conflicts that a key of this schema causes in `next`, and the remedies that can help.
    pub(crate) fn explain(&self, next: &Self, schema_id: i32, is_debezium: bool) -> String {
        let conflicts = next.conflicts();
        let known = conflicts.iter().filter(|name| self.counted.contains_key(**name)).count();
        let mut text = format!(
            "a key of schema {schema_id} cannot be matched with earlier keys, because these fields \
             were added, removed or changed: {:.200}. ",
            conflicts.join(",")
        );
        if (1..conflicts.len()).contains(&known) {
            text += "If one was renamed, add OLD:NEW to table.upsert.renamed.fields. ";
        }
        if next.counted.keys().any(|name| name != TYPE_FIELD && !conflicts.contains(&&**name)) {
            text += "If the other fields alone identify a row, add these to table.upsert.ignored.fields";
            text += if known > 0 { ", and drop the table to build it again. " } else { ". " };
        }
        text + match is_debezium {
            true => "For a different primary key, mirror the database's table into a new topic",
            false => "To give such keys separate rows, set table.upsert.mixed.keys=true",
        }
    }

    /// Whether the table has hashed one of the `renamed` fields under several names.
    pub(crate) fn has_separated(&self, renamed: &[Vec<String>]) -> bool {
        let is_counted = |name: &&String| self.counted.contains_key(*name);
        renamed.iter().any(|names| names.iter().filter(is_counted).count() > 1)
    }

    /// The value of `table.upsert.ignored.fields` that the rows were identified with, if `ignored`
    /// would identify them differently.
    pub(crate) fn formerly_ignored(&self, ignored: &[String]) -> Option<String> {
        let differs = ignored.iter().any(|name| self.counted.contains_key(name))
            || self.ignored.iter().any(|name| !ignored.contains(name));
        differs.then(|| self.ignored.iter().map(String::as_str).collect::<Vec<_>>().join(","))
    }
}

fn member_kind(member: &Member) -> String {
    let kind = member.unit.clone().unwrap_or_else(|| kind(&member.shape));
    if member.is_implicit { format!("implicit {kind}") } else { kind }
}

/// The same for all shapes in which equal values have equal hashes. Tables store this text.
fn kind(shape: &Shape) -> String {
    match shape {
        Shape::Boolean => "boolean".into(),
        Shape::Int
        | Shape::Long
        | Shape::Float
        | Shape::Double
        | Shape::Decimal { .. }
        | Shape::DecimalText => "number".into(),
        Shape::Date => "date".into(),
        Shape::Time => "time".into(),
        Shape::TimeText => "time as text".into(),
        Shape::Timestamp | Shape::LocalTimestamp => "timestamp".into(),
        Shape::NanosText => "timestamp as text".into(),
        Shape::Text | Shape::Bytes => "text".into(),
        Shape::Json => "json".into(),
        Shape::List(item) => format!("list<{}>", kind(item)),
        Shape::Map(value) => format!("map<{}>", kind(value)),
        Shape::Struct(members) => {
            let mut labels: Vec<_> =
                members.iter().map(|of| format!("{}: {}", of.name, member_kind(of))).collect();
            labels.sort_unstable();
            format!("struct<{}>", labels.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares two keys such as `Type id=1 name=a unset=`, in both orders. `id` was renamed to `uid`.
    /// Returns whether they share a row, or the fields that block the table.
    fn compare(keys: [&str; 2], ignored: &str) -> Result<bool, String> {
        let (list, renamed) = ([ignored.to_owned()], [vec!["id".to_owned(), "uid".to_owned()]]);
        let rules = SeenKeys::default().rules(&list, &renamed);
        let [one, other] = keys.map(|text| {
            let (type_name, words) = text.split_once(' ').unwrap();
            let field = |(name, value): (&str, &str)| match value.parse() {
                Ok(number) => (Member::new(name, Shape::Int), Datum::Int(number)),
                _ if value.is_empty() => (Member::new(name, Shape::Text), Datum::Null),
                _ => (Member::new(name, Shape::Text), Datum::Text(value.to_owned().into())),
            };
            let (members, values) =
                words.split(' ').filter_map(|word| word.split_once('=')).map(field).unzip();
            (KeyForm::new(Some(type_name), Shape::Struct(members), &rules), Datum::Struct(values))
        });
        let [seen, reversed] = [[&one, &other], [&other, &one]].map(|keys| {
            keys.iter()
                .fold(SeenKeys::default(), |seen, (form, key)| seen.with(form, key).unwrap_or(seen))
        });
        assert_eq!(seen, reversed);
        assert_eq!(seen.formerly_ignored(&list), None);
        assert_eq!(seen.formerly_ignored(&[]).unwrap_or_default(), ignored);
        match seen.conflicts().join(",") {
            names if names.is_empty() => Ok(one.0.row_key(&one.1) == other.0.row_key(&other.1)),
            names => Err(names),
        }
    }

    #[test]
    fn keys_are_comparable_while_all_declare_the_fields_that_any_sets() {
        for (other, ignored, expected) in [
            ("b.User id=1", "", Ok(true)),
            ("a.User id=2", "", Ok(false)),
            ("a.User uid=1", "", Ok(true)),
            ("a.User region= id=1", "", Ok(true)),
            ("a.User region=eu id=1", "", Err("region")),
            ("a.User region=eu id=1", "region", Ok(true)),
            ("a.User id=one", "", Err("id")),
            ("a.User number=1", "", Err("id,number")),
            ("a.Order id=1", "", Err("kafka_type")),
            ("a.Order id=1", "kafka_type", Ok(true)),
        ] {
            let found = compare(["a.User id=1", other], ignored);
            assert_eq!(found, expected.map_err(str::to_owned), "{other}");
        }
    }
}
