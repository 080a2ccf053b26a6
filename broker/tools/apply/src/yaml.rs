//! Reads YAML with the line of each item, and writes it.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::str::FromStr;

use anyhow::Result;
use serde::de::{DeserializeOwned, Error as _, IntoDeserializer as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_saphyr::{Options, Spanned};

/// The keys, values and brackets that aliases may add: enough for 10,000 topics with 10 configs.
const REPLAYED_EVENTS_MAX: usize = 250_000;

/// An item of a list.
#[derive(Debug)]
pub(crate) struct Item<T> {
    pub(crate) line: u64,
    pub(crate) value: T,
}

/// An entry of a mapping.
#[derive(Debug)]
pub(crate) struct Entry<T> {
    pub(crate) line: u64,
    pub(crate) name: String,
    pub(crate) value: T,
}

/// A mapping, sorted by name. An entry without a value has the default.
#[derive(Debug)]
pub(crate) struct Entries<T>(Vec<Entry<T>>);

/// A choice, also in Kafka's spelling, such as `TRANSACTIONAL_ID`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Word<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Word<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let word = String::deserialize(deserializer)?.to_lowercase().replace('_', "-");
        T::deserialize(word.into_deserializer()).map(Self)
    }
}

/// A number, with or without quotes, which templates tend to add.
pub(crate) fn number<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: FromStr<Err: fmt::Display>,
{
    let parse = |text: String| {
        text.parse().map_err(|error| D::Error::custom(format!("invalid number `{text}`: {error}")))
    };
    Option::deserialize(deserializer)?.map(parse).transpose()
}

pub(crate) fn read<T: DeserializeOwned>(text: &str) -> Result<T, serde_saphyr::Error> {
    let mut options = Options::default();
    // A quoted line could show a password that was written into the file by mistake.
    options.with_snippet = false;
    // What counts is the size with all aliases expanded, and not their number.
    if let Some(budget) = &mut options.budget {
        budget.enforce_alias_anchor_ratio = false;
    }
    options.alias_limits.max_total_replayed_events = REPLAYED_EVENTS_MAX;
    serde_saphyr::from_str_with_options(text, options)
}

/// Omits the fields that are null.
pub(crate) fn write(mut value: Value) -> Result<String> {
    remove_nulls(&mut value);
    Ok(serde_saphyr::to_string(&value)?)
}

fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

impl<T> Entries<T> {
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|entry| &mut entry.value)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.binary_search_by(|entry| entry.name.as_str().cmp(name)).is_ok()
    }
}

impl<T> Default for Entries<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Deref for Entries<T> {
    type Target = [Entry<T>];

    fn deref(&self) -> &[Entry<T>] {
        &self.0
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Item<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<T>::deserialize(deserializer)?;
        Ok(Self { line: spanned.referenced.line(), value: spanned.value })
    }
}

impl<'de, T: Deserialize<'de> + Default> Deserialize<'de> for Entries<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(EntriesVisitor(PhantomData))
    }
}

struct EntriesVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de> + Default> Visitor<'de> for EntriesVisitor<T> {
    type Value = Entries<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping by name")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Entries<T>, A::Error> {
        let mut entries = Vec::new();
        while let Some(Item { line, value: name }) = map.next_key::<Item<String>>()? {
            let value = map.next_value::<Option<T>>()?.unwrap_or_default();
            entries.push(Entry { line, name, value });
        }
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(Entries(entries))
    }
}
